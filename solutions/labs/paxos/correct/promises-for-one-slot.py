import asyncio


class Prepare(Prepare):
    slot: int


class Paxos(Node):
    """Runs single-decree Paxos for each slot, so a promise says nothing about the other slots.

    To save messages, a first attempt sends its proposal only to the servers that have promised.
    """

    def start(self):
        self.promised = self.disk.get("promised", {})  # slot -> number
        self.accepted = self.disk.get("accepted", {})  # slot -> proposal
        self.forgotten = self.disk.get("forgotten", 0)
        self.chosen = {}
        self._highest = self.disk.get("highest", 0)
        self._turns = {}  # slot -> the lock that its requests share

    @on(Propose)
    async def propose(self, msg, sender):
        async with self._turns.setdefault(msg.slot, asyncio.Lock()):
            is_retry = False
            while msg.slot not in self.chosen:
                if msg.slot <= self.forgotten:
                    return None
                if not await self.attempt(msg.slot, msg.value, is_retry):
                    is_retry = True
                    await self.sleep(self.random.uniform(0.02, 0.3))
            return Chosen(slot=msg.slot, value=self.chosen[msg.slot])

    async def attempt(self, slot, wish, is_retry):
        tens = max(self._highest, self.promised.get(slot, 0)) // 10 + 1
        n = self.disk["highest"] = self._highest = 10 * tens + int(self.id[1:])
        promises = await self.ask_majority(self.peers, Prepare(n=n, slot=slot))
        if promises is None:
            return False
        reported = [vote for promise in promises.values() for vote in promise.accepted]
        value = max(reported, key=lambda vote: vote.n).value if reported else wish
        acceptors = [server for server in self.peers if is_retry or server in promises]
        if await self.ask_majority(acceptors, Accept(slot=slot, n=n, value=value)) is None:
            return False
        decision = Chosen(slot=slot, value=value)
        self.learn(decision, self.id)
        for acceptor in acceptors:
            self.send(acceptor, decision)
        return True

    async def ask_majority(self, others, request):
        """Return the replies of a majority that includes this server, by id, or else None."""
        replies = {self.id: self.answer_request(request, self.id)}
        if not isinstance(replies[self.id], Promise | Accepted):
            return None

        async def ask(server):
            return server, await self.call(server, request, timeout=0.2)

        for next_reply in asyncio.as_completed([asyncio.create_task(ask(id)) for id in others]):
            try:
                server, reply = await next_reply
            except TimeoutError:
                return None
            if isinstance(reply, Refused):
                self._highest = max(self._highest, reply.n)
                return None
            replies[server] = reply
            if 2 * len(replies) > len(self.peers) + 1:
                break
        return replies

    @on(Prepare, Accept)
    def answer_request(self, msg, sender):
        if msg.slot <= self.forgotten:
            return None
        if msg.n < self.promised.get(msg.slot, 0):
            return Refused(n=self.promised[msg.slot])
        self.promised[msg.slot] = msg.n
        self.disk["promised"] = self.promised
        if isinstance(msg, Prepare):
            vote = self.accepted.get(msg.slot)
            return Promise(n=msg.n, accepted=[vote] if vote else [])
        self.accepted[msg.slot] = msg
        self.disk["accepted"] = self.accepted
        return Accepted(slot=msg.slot, n=msg.n)

    @on(Chosen)
    def learn(self, msg, sender):
        if msg.slot > self.forgotten:
            self.chosen[msg.slot] = msg.value

    @on(Forget)
    def forget(self, msg, sender):
        self.disk["forgotten"] = self.forgotten = max(self.forgotten, msg.slot)
        for table in (self.promised, self.accepted, self.chosen, self._turns):
            for slot in [slot for slot in table if slot <= self.forgotten]:
                del table[slot]
        self.disk["accepted"] = self.accepted
        self.disk["promised"] = self.promised
        return Forgotten(slot=msg.slot)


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
