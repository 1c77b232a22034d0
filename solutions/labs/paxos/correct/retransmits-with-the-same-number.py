# When messages are lost, a proposer keeps its number and resends them to the servers that have not
# replied. It gives up only when it is outbid. Acceptors repeat a promise, and use one disk key per
# slot. The three schedules are those of the model answer.
schedules = {
    "crash": """
        ann asks alpha and beta
        bob asks beta and gamma
        beta restarts
        ann proposes to alpha and beta
        bob proposes to beta and gamma
    """,
    "first": """
        ann asks alpha and beta
        ann proposes to alpha
        bob asks beta and gamma
        bob proposes to beta and gamma
        cho asks alpha and beta
        cho proposes to alpha and beta
    """,
    "uninvited": """
        ann asks alpha and beta
        bob asks alpha and gamma
        bob proposes to beta and gamma
        ann proposes to beta
        cho asks alpha and beta
        cho proposes to alpha and beta
    """,
}


class Paxos(Node):
    def start(self):
        self.floor = self.disk.get("floor", -1)  # the highest forgotten slot
        self.promised = self.disk.get("promised", 0)
        self.taken = {}  # slot -> the accepted proposal
        self.known = {}  # slot -> the chosen value
        for key in list(self.disk):
            if key.startswith("slot "):
                proposal = self.disk[key]
                if proposal.slot > self.floor:
                    self.taken[proposal.slot] = proposal
                else:
                    del self.disk[key]
        self.phase = "idle"
        self.ballot = None
        self.highest = 0
        self.defeats = 0
        self.backers = set()  # the servers that have promised this ballot
        self.history = {}  # slot -> the newest proposal that they have reported
        self.flying = {}  # slot -> (Accept, who has accepted it)
        self._asked = {}  # slot -> (the requested value, the deferred replies)
        self._timer = self.after(1, self.ring)
        self._timer.cancel()

    def is_majority(self, servers):
        return len(servers) > (len(self.peers) + 1) // 2

    # acceptor

    def raise_promise(self, n):
        if n > self.promised:
            self.disk["promised"] = n
            self.promised = n
            self.outbid(n)

    def keep(self, msg):
        self.disk[f"slot {msg.slot}"] = msg
        self.taken[msg.slot] = msg

    @on(Prepare)
    def on_prepare(self, msg, sender):
        if msg.n < self.promised:
            return Refused(n=self.promised)
        self.raise_promise(msg.n)
        return Promise(n=msg.n, accepted=[self.taken[slot] for slot in sorted(self.taken)])

    @on(Accept)
    def on_accept(self, msg, sender):
        if msg.n < self.promised:
            return Refused(n=self.promised)
        if msg.slot <= self.floor:
            return None
        self.raise_promise(msg.n)
        self.keep(msg)
        return Accepted(slot=msg.slot, n=msg.n)

    # clients

    @on(Propose)
    def on_propose(self, msg, sender):
        if msg.slot <= self.floor:
            return None
        if msg.slot in self.known:
            return Chosen(slot=msg.slot, value=self.known[msg.slot])
        later = self.later()
        _, waiting = self._asked.setdefault(msg.slot, (msg.value, []))
        waiting.append(later)
        if self.phase == "idle":
            self.bid()
        self.launch()
        if self._asked and not self._timer.pending:
            self._timer.reset(0.15)
        return later

    @on(Chosen)
    def on_chosen(self, msg, sender):
        if msg.slot > self.floor:
            self.known[msg.slot] = msg.value
        self.flying.pop(msg.slot, None)
        if msg.slot in self._asked:
            self.defeats = 0
            _, waiting = self._asked.pop(msg.slot)
            for later in waiting:
                self.answer(later, msg)
        if not self._asked:
            self._timer.cancel()
            if self.phase == "resting":
                self.phase = "idle"

    @on(Forget)
    def on_forget(self, msg, sender):
        if msg.slot > self.floor:
            self.disk["floor"] = msg.slot
            self.floor = msg.slot
            for table in (self.taken, self.known, self.history, self.flying, self._asked):
                for slot in [slot for slot in table if slot <= self.floor]:
                    del table[slot]
                    if table is self.taken:
                        del self.disk[f"slot {slot}"]
        return Forgotten(slot=msg.slot)

    # proposer

    def bid(self):
        names = sorted([self.id, *self.peers])
        n = max(self.promised, self.highest) + 1
        n += (names.index(self.id) - n) % len(names)
        self.disk["promised"] = n
        self.promised = n
        self.ballot = n
        self.backers = {self.id}
        self.history = dict(self.taken)
        self.flying = {}
        self.phase = "leading" if self.is_majority(self.backers) else "asking"
        self.broadcast(Prepare(n=n))

    def outbid(self, n):
        self.highest = max(self.highest, n)
        if self.ballot is not None and n > self.ballot:
            self.ballot = None
            self.flying = {}
            self.history = {}
            self.phase = "resting" if self._asked else "idle"
            if self._asked:
                self.defeats += 1
                self._timer.reset(self.random.uniform(0.06, 0.18) * min(self.defeats, 3))

    @on(Refused)
    def on_refused(self, msg, sender):
        self.outbid(msg.n)

    @on(Promise)
    def on_promise(self, msg, sender):
        if self.phase == "asking" and msg.n == self.ballot:
            self.backers.add(sender)
            for proposal in msg.accepted:
                is_newest = (
                    proposal.slot not in self.history or proposal.n > self.history[proposal.slot].n
                )
                if proposal.slot > self.floor and is_newest:
                    self.history[proposal.slot] = proposal
            if self.is_majority(self.backers):
                self.phase = "leading"
                self.launch()

    def launch(self):
        if self.phase != "leading":
            return
        for slot in list(self._asked):
            if slot not in self.flying:
                value = self.history[slot].value if slot in self.history else self._asked[slot][0]
                msg = Accept(slot=slot, n=self.ballot, value=value)
                self.keep(msg)  # while it leads, its promise is its own number
                self.flying[slot] = (msg, set())
                self.broadcast(msg)
                self.on_accepted(Accepted(slot=slot, n=self.ballot), self.id)

    @on(Accepted)
    def on_accepted(self, msg, sender):
        if msg.n == self.ballot and msg.slot in self.flying:
            proposal, voters = self.flying[msg.slot]
            voters.add(sender)
            if self.is_majority(voters):
                chosen = Chosen(slot=msg.slot, value=proposal.value)
                self.broadcast(chosen)
                self.on_chosen(chosen, self.id)

    def ring(self):
        if not self._asked:
            if self.phase == "resting":
                self.phase = "idle"
            return
        self._timer.reset(0.15)
        if self.phase in ("idle", "resting"):
            self.bid()
            self.launch()
            return
        for peer in self.peers:
            if self.phase == "asking" and peer not in self.backers:
                self.send(peer, Prepare(n=self.ballot))
            for proposal, voters in self.flying.values():
                if peer not in voters:
                    self.send(peer, proposal)
