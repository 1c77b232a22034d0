class Raft(Node):
    """The log is a dictionary by index, so no index needs an offset.

    All durable state is one value on the disk, so a crash cannot leave it half written.
    """

    def start(self):
        self.role = "follower"
        self.leader = None
        self.votes = set()
        # "first" is the last index in the snapshot. Its entry stays, for the sake of its term.
        empty = {"term": 0, "vote": None, "first": 0, "entries": {0: Entry(term=0)}, "state": None}
        self._durable = self.disk.get("kept", empty)
        self.count = 0
        self.applied = []
        self.commit_index = self._durable["first"]
        self._last_applied = self.commit_index
        self.expose()
        self._next = {}
        self._match_index = {}
        self._snapshot_due = {}
        self.timer = self.after(self.random.uniform(0.15, 0.3), self.stand)
        self.every(0.05, self.beat)
        if self.discarded:
            self.restore(self._durable["state"])

    def expose(self):
        """Derive the attributes that the checks read from the durable state."""
        self.term = self._durable["term"]
        self.discarded = self._durable["first"]
        self.log = [
            entry
            for index, entry in sorted(self._durable["entries"].items())
            if index > self.discarded
        ]

    def persist(self, **changes):
        self._durable = self._durable | changes
        self.disk["kept"] = self._durable
        self.expose()

    @property
    def last(self):
        return max(self._durable["entries"])

    def entry(self, index):
        return self._durable["entries"].get(index)

    # The service

    def propose(self, command):
        if self.role == "leader":
            index = self.last + 1
            entry = Entry(term=self.term, command=command)
            self.persist(entries=self._durable["entries"] | {index: entry})
            self.beat()
            return index

    def apply(self, index, command):
        self.count += 1
        self.applied = self.applied[-9:] + [[index, command]]
        if index >= self.discarded + 25:
            self.compact(index, {"count": self.count, "applied": self.applied})

    def restore(self, state):
        vars(self).update(state)

    @on(Propose)
    def proposed(self, msg, sender):
        return Proposed(index=self.propose(msg.command))

    def entries_after(self, last):
        return {index: entry for index, entry in self._durable["entries"].items() if index > last}

    def has_entry(self, index, term):
        return self.entry(index) is not None and self.entry(index).term == term

    def compact(self, index, state):
        entries = self.entries_after(index)
        entries[index] = Entry(term=self.entry(index).term)
        self.persist(first=index, state=state, entries=entries)

    @on(InstallSnapshot)
    def install_snapshot(self, msg, sender):
        if self.follow(msg):
            if msg.last_index > self.commit_index:
                matches = self.has_entry(msg.last_index, msg.last_term)
                entries = self.entries_after(msg.last_index) if matches else {}
                entries[msg.last_index] = Entry(term=msg.last_term)
                self.persist(first=msg.last_index, state=msg.state, entries=entries)
                self.commit_index = msg.last_index
                self._last_applied = msg.last_index
                self.restore(msg.state)
            return Appended(term=self.term, success=True, index=msg.last_index)

    def catch_up(self, commit_index):
        self.commit_index = max(self.commit_index, commit_index)
        while self._last_applied < self.commit_index:
            self._last_applied += 1
            if self.entry(self._last_applied).command is not None:
                self.apply(self._last_applied, self.entry(self._last_applied).command)

    # Elections

    def stand(self):
        self.persist(term=self.term + 1, vote=self.id)
        self.role = "candidate"
        self.leader = None
        self.votes = {self.id}
        self.timer.reset(self.random.uniform(0.15, 0.3))
        last = self.last
        self.broadcast(RequestVote(self.term, self.id, last, self.entry(last).term))

    def observe(self, term):
        if term > self.term:
            self.persist(term=term, vote=None)
            if self.role == "leader":
                self.timer.reset(self.random.uniform(0.15, 0.3))
            self.role = "follower"
            self.leader = None

    @on(RequestVote)
    def request_vote(self, msg, sender):
        self.observe(msg.term)
        mine = (self.entry(self.last).term, self.last)
        may_vote = msg.term == self.term and self._durable["vote"] in (None, sender)
        if may_vote and (msg.last_term, msg.last_index) >= mine:
            self.persist(vote=sender)
            self.timer.reset(self.random.uniform(0.15, 0.3))
            return Vote(self.term, True)
        return Vote(self.term, False)

    @on(Vote)
    def count_vote(self, msg, sender):
        self.observe(msg.term)
        if self.role == "candidate" and msg.term == self.term and msg.granted:
            self.votes = self.votes | {sender}
            if 2 * len(self.votes) > len(self.peers) + 1:
                self.role = "leader"
                self.leader = self.id
                self.timer.cancel()
                self._next = dict.fromkeys(self.peers, self.last + 1)
                self._match_index = dict.fromkeys(self.peers, 0)
                self.propose(None)

    # Replication: what a follower has not confirmed is sent again with each heartbeat

    def beat(self):
        if self.role == "leader":
            for peer in self.peers:
                self.replicate(peer)

    def replicate(self, peer):
        previous = max(self._next[peer] - 1, self.discarded)
        term = self.entry(previous).term
        if self._next[peer] <= self.discarded and self.now >= self._snapshot_due.get(peer, 0):
            self._snapshot_due[peer] = self.now + 0.2  # until then, it gets heartbeats
            self.send(
                peer, InstallSnapshot(self.term, self.id, previous, term, self._durable["state"])
            )
            return
        end = min(self.last, previous + 30)
        entries = [self.entry(index) for index in range(previous + 1, end + 1)]
        request = AppendEntries(
            term=self.term,
            leader=self.id,
            previous_index=previous,
            previous_term=term,
            entries=entries,
            commit_index=self.commit_index,
        )
        self.send(peer, request)

    @on(Appended)
    def confirmed(self, msg, sender):
        self.observe(msg.term)
        if self.role == "leader" and msg.term == self.term:
            if msg.success:
                self._match_index[sender] = max(msg.index, self._match_index[sender])
                self._next[sender] = self._match_index[sender] + 1
                common = sorted([self.last, *self._match_index.values()])[len(self.peers) // 2]
                if common > self.commit_index and self.entry(common).term == self.term:
                    self.catch_up(common)
            else:
                resume_after = min(self._next[sender] - 1, msg.index)
                self._next[sender] = max(self._match_index[sender], resume_after) + 1

    def follow(self, msg):
        self.observe(msg.term)
        if msg.term == self.term:
            self.role = "follower"
            self.leader = msg.leader
            self.timer.reset(self.random.uniform(0.15, 0.3))
        return msg.term == self.term

    @on(AppendEntries)
    def append_entries(self, msg, sender):
        previous = msg.previous_index
        if not self.follow(msg):
            return Appended(self.term, False, 0)
        if previous >= self.discarded and not self.has_entry(previous, msg.previous_term):
            return Appended(self.term, False, min(self.last, max(previous - 5, self.commit_index)))
        entries = dict(self._durable["entries"])
        for index, entry in enumerate(msg.entries, previous + 1):
            is_new = index not in entries or entries[index].term != entry.term
            if index > self.discarded and is_new:
                entries = {earlier: entries[earlier] for earlier in entries if earlier < index}
                entries[index] = entry
        if entries != self._durable["entries"]:
            self.persist(entries=entries)
        self.catch_up(min(msg.commit_index, previous + len(msg.entries)))
        return Appended(self.term, True, previous + len(msg.entries))
