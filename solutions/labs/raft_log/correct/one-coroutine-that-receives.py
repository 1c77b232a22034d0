import asyncio


class Raft(Node):
    """Receives in a loop, without handlers.

    While a follower is catching up, it gets more entries only when it has confirmed the last ones.
    """

    async def start(self):
        self.role = "follower"
        self.term = self.disk.get("term", 0)
        self.leader = None
        self.log = self.disk.get("log", [])
        self.commit_index = 0
        self.applied = []
        self._voted_for = self.disk.get("vote")
        self._votes = set()
        self._last_applied = 0
        self._reset_deadline()
        while True:
            try:
                async with asyncio.timeout(max(0.0, self._deadline - self.now)):
                    msg, sender = await self.receive()
            except TimeoutError:
                if self.role == "leader":
                    self._heartbeat()
                else:
                    self._stand()
                continue
            if isinstance(msg, Propose):
                self.send(sender, Proposed(index=self.propose(msg.command)))
                continue
            if msg.term > self.term:
                self._persist(msg.term, None)
                if self.role == "leader":
                    self._reset_deadline()
                self.role = "follower"
                self.leader = None
            handlers = {
                RequestVote: self._on_request_vote,
                Vote: self._on_vote,
                AppendEntries: self._on_append_entries,
                Appended: self._on_appended,
            }
            reply = handlers[type(msg)](msg, sender)
            if reply is not None:
                self.send(sender, reply)

    def propose(self, command):
        if self.role != "leader":
            return None
        self._save_log(self.log + [Entry(self.term, command)])
        for peer in self.peers:
            if self._sent[peer] < len(self.log) - 1 and self._sent[peer] > self._match_index[peer]:
                continue  # entries are in flight, and their confirmation will trigger the next ones
            self._replicate(peer)
        self._advance_commit_index()
        return len(self.log)

    def apply(self, index, command):
        self.applied = self.applied + [(index, command)]

    def _reset_deadline(self):
        self._deadline = self.now + self.random.uniform(0.150, 0.300)

    def _persist(self, term, vote):
        self.disk.update(term=term, vote=vote)
        self.term = term
        self._voted_for = vote

    def _save_log(self, log):
        self.disk["log"] = log
        self.log = log

    def _term_at(self, index):
        return self.log[index - 1].term if index > 0 else 0

    def _stand(self):
        self._persist(self.term + 1, self.id)
        self.role = "candidate"
        self.leader = None
        self._votes = {self.id}
        self._reset_deadline()
        end = len(self.log)
        self.broadcast(RequestVote(self.term, self.id, end, self._term_at(end)))

    def _on_request_vote(self, msg, sender):
        up_to_date = (msg.last_term, msg.last_index) >= (
            self._term_at(len(self.log)),
            len(self.log),
        )
        granted = up_to_date and msg.term == self.term and self._voted_for in (None, msg.candidate)
        if granted:
            self._persist(self.term, msg.candidate)
            self._reset_deadline()
        return Vote(self.term, granted)

    def _on_vote(self, msg, sender):
        if msg.granted and msg.term == self.term and self.role == "candidate":
            self._votes.add(sender)
            if len(self._votes) > (len(self.peers) + 1) // 2:
                self.role = "leader"
                self.leader = self.id
                self._match_index = dict.fromkeys(
                    self.peers, 0
                )  # the last index that each has confirmed
                self._sent = dict.fromkeys(self.peers, len(self.log))  # the last one sent to each
                self._save_log(self.log + [Entry(self.term)])
                self._heartbeat()

    def _heartbeat(self):
        self._deadline = self.now + 0.050
        for peer in self.peers:
            self._replicate(peer)

    def _replicate(self, peer):
        previous = self._sent[peer]
        entries = self.log[previous : previous + 40]
        self._sent[peer] = previous + len(entries)
        request = AppendEntries(
            term=self.term,
            leader=self.id,
            previous_index=previous,
            previous_term=self._term_at(previous),
            entries=entries,
            commit_index=self.commit_index,
        )
        self.send(peer, request)

    def _on_appended(self, msg, sender):
        if self.role != "leader" or msg.term != self.term:
            return
        if msg.success:
            self._match_index[sender] = max(self._match_index[sender], msg.index)
            self._advance_commit_index()
            if self._match_index[sender] == self._sent[sender] < len(self.log):
                self._replicate(sender)
        elif msg.index < self._sent[sender]:
            self._sent[sender] = max(msg.index, self._match_index[sender])
            self._replicate(sender)

    def _advance_commit_index(self):
        for index in range(len(self.log), self.commit_index, -1):
            if self._term_at(index) != self.term:
                break
            replicas = 1 + sum(match >= index for match in self._match_index.values())
            if 2 * replicas > len(self.peers) + 1:
                self._commit_up_to(index)
                break

    def _on_append_entries(self, msg, sender):
        if msg.term < self.term:
            return Appended(self.term, False, 0)
        self.role = "follower"
        self.leader = msg.leader
        self._reset_deadline()
        previous = msg.previous_index
        if previous > len(self.log):
            return Appended(self.term, False, len(self.log))
        if self._term_at(previous) != msg.previous_term:
            while previous > 1 and self._term_at(previous - 1) == self._term_at(msg.previous_index):
                previous -= 1
            return Appended(self.term, False, previous - 1)
        end = previous + len(msg.entries)
        for offset, entry in enumerate(msg.entries):
            position = previous + offset
            if position == len(self.log) or self.log[position].term != entry.term:
                self._save_log(self.log[:position] + msg.entries[offset:])
                break
        self._commit_up_to(min(msg.commit_index, end))
        return Appended(self.term, True, end)

    def _commit_up_to(self, index):
        self.commit_index = max(self.commit_index, index)
        while self._last_applied < self.commit_index:
            self._last_applied += 1
            if self.log[self._last_applied - 1].command is not None:
                self.apply(self._last_applied, self.log[self._last_applied - 1].command)
