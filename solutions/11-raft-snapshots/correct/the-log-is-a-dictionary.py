class Raft(Node):
    """The log is a dictionary, so nobody has to count, and the disk holds one value, so nothing can
    be half written.
    """

    def start(self):
        self.role = "follower"
        self.leader = None
        self.votes = set()
        new = {"term": 0, "vote": None, "first": 0, "entries": {0: Entry(term=0)}, "state": None}
        self._kept = self.disk.get("kept", new)
        self.count = 0
        self.applied = []
        self.commit_index = self._done = self._kept["first"]
        self.show()
        self._next = {}
        self._has = {}
        self._due = {}
        self.timer = self.after(self.random.uniform(0.15, 0.3), self.stand)
        self.every(0.05, self.beat)
        if self.discarded:
            self.restore(self._kept["state"])

    def show(self):
        self.term, self.discarded = self._kept["term"], self._kept["first"]
        self.log = [
            entry
            for index, entry in sorted(self._kept["entries"].items())
            if index > self.discarded
        ]

    def keep(self, **changes):
        self._kept = self.disk["kept"] = self._kept | changes
        self.show()

    @property
    def last(self):
        return max(self._kept["entries"])

    def entry(self, index):
        return self._kept["entries"].get(index)

    # The service

    def propose(self, command):
        if self.role == "leader":
            self.keep(
                entries=self._kept["entries"]
                | {self.last + 1: Entry(term=self.term, command=command)}
            )
            index = self.last
            self.beat()
            return index

    def apply(self, index, command):
        self.count, self.applied = self.count + 1, self.applied[-9:] + [[index, command]]
        if index >= self.discarded + 25:
            self.compact(index, {"count": self.count, "applied": self.applied})

    def restore(self, state):
        vars(self).update(state)

    @on(Propose)
    def proposed(self, msg, sender):
        return Proposed(index=self.propose(msg.command))

    def compact(self, index, state):
        left = {place: entry for place, entry in self._kept["entries"].items() if place > index}
        self.keep(
            first=index, state=state, entries=left | {index: Entry(term=self.entry(index).term)}
        )

    @on(InstallSnapshot)
    def take(self, msg, sender):
        if self.listen(msg):
            if msg.last_index > self.commit_index:
                same = (
                    self.entry(msg.last_index) is not None
                    and self.entry(msg.last_index).term == msg.last_term
                )
                left = {
                    place: one
                    for place, one in self._kept["entries"].items()
                    if place > msg.last_index and same
                }
                left[msg.last_index] = Entry(term=msg.last_term)
                self.keep(first=msg.last_index, state=msg.state, entries=left)
                self.commit_index = self._done = msg.last_index
                self.restore(msg.state)
            return Appended(term=self.term, success=True, index=msg.last_index)

    def catch_up(self, commit_index):
        self.commit_index = max(self.commit_index, commit_index)
        while self._done < self.commit_index:
            self._done += 1
            if self.entry(self._done).command is not None:
                self.apply(self._done, self.entry(self._done).command)

    # Elections

    def stand(self):
        self.keep(term=self.term + 1, vote=self.id)
        self.role, self.leader, self.votes = "candidate", None, {self.id}
        self.timer.reset(self.random.uniform(0.15, 0.3))
        last = self.last
        self.broadcast(RequestVote(self.term, self.id, last, self.entry(last).term))

    def notice(self, term):
        if term > self.term:
            self.keep(term=term, vote=None)
            if self.role == "leader":
                self.timer.reset(self.random.uniform(0.15, 0.3))
            self.role = "follower"
            self.leader = None

    @on(RequestVote)
    def asked(self, msg, sender):
        self.notice(msg.term)
        mine = (self.entry(self.last).term, self.last)
        free = msg.term == self.term and self._kept["vote"] in (None, sender)
        if free and (msg.last_term, msg.last_index) >= mine:
            self.keep(vote=sender)
            self.timer.reset(self.random.uniform(0.15, 0.3))
            return Vote(self.term, True)
        return Vote(self.term, False)

    @on(Vote)
    def counted(self, msg, sender):
        self.notice(msg.term)
        if (self.role, self.term, True) == ("candidate", msg.term, msg.granted):
            self.votes = self.votes | {sender}
            if 2 * len(self.votes) > len(self.peers) + 1:
                self.role, self.leader = "leader", self.id
                self.timer.cancel()
                self._next = dict.fromkeys(self.peers, self.last + 1)
                self._has = dict.fromkeys(self.peers, 0)
                self.propose(None)

    # Replication: what a follower has not confirmed is sent again with each heartbeat

    def beat(self):
        for peer in self.peers if self.role == "leader" else ():
            before = max(self._next[peer] - 1, self.discarded)
            if self._next[peer] <= self.discarded and self.now >= self._due.get(peer, 0):
                self._due[peer] = self.now + 0.2  # until then, it gets heartbeats
                first = self.entry(before).term
                self.send(
                    peer, InstallSnapshot(self.term, self.id, before, first, self._kept["state"])
                )
            else:
                entries = [
                    self.entry(index)
                    for index in range(before + 1, min(self.last, before + 30) + 1)
                ]
                term = self.entry(before).term
                self.send(
                    peer,
                    AppendEntries(self.term, self.id, before, term, entries, self.commit_index),
                )

    @on(Appended)
    def confirmed(self, msg, sender):
        self.notice(msg.term)
        if self.role == "leader" and msg.term == self.term:
            if msg.success:
                self._has[sender] = max(msg.index, self._has[sender])
                self._next[sender] = self._has[sender] + 1
                common = sorted([self.last, *self._has.values()])[len(self.peers) // 2]
                if common > self.commit_index and self.entry(common).term == self.term:
                    self.catch_up(common)
            else:
                self._next[sender] = (
                    max(self._has[sender], min(self._next[sender] - 1, msg.index)) + 1
                )

    def listen(self, msg):
        self.notice(msg.term)
        if msg.term == self.term:
            self.role = "follower"
            self.leader = msg.leader
            self.timer.reset(self.random.uniform(0.15, 0.3))
        return msg.term == self.term

    @on(AppendEntries)
    def received(self, msg, sender):
        before = msg.previous_index
        if not self.listen(msg):
            return Appended(self.term, False, 0)
        if before >= self.discarded and (
            self.entry(before) is None or self.entry(before).term != msg.previous_term
        ):
            return Appended(self.term, False, min(self.last, max(before - 5, self.commit_index)))
        entries = dict(self._kept["entries"])
        for index, entry in enumerate(msg.entries, before + 1):
            if index > self.discarded and (
                index not in entries or entries[index].term != entry.term
            ):
                entries = {place: old for place, old in entries.items() if place < index} | {
                    index: entry
                }
        if entries != self._kept["entries"]:
            self.keep(entries=entries)
        self.catch_up(min(msg.commit_index, before + len(msg.entries)))
        return Appended(self.term, True, before + len(msg.entries))
