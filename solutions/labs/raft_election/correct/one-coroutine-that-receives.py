import asyncio


class Raft(Node):
    """One loop, no handlers, no timers."""

    async def start(self):
        self.role = "follower"
        self.term = self.disk.get("term", 0)
        self._voted_for = self.disk.get("vote")
        self._votes = set()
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
            if msg.term > self.term:
                self._persist(msg.term, None)
                if self.role == "leader":
                    self._reset_deadline()
                self.role = "follower"
            match msg:
                case RequestVote(term, candidate):
                    granted = term == self.term and self._voted_for in (None, candidate)
                    if granted:
                        self._persist(term, candidate)
                        self._reset_deadline()
                    self.send(sender, Vote(self.term, granted))
                case Vote(term, True) if term == self.term and self.role == "candidate":
                    self._votes.add(sender)
                    if len(self._votes) > (len(self.peers) + 1) // 2:
                        self.role = "leader"
                        self._heartbeat()
                case AppendEntries(term, leader):
                    if term == self.term:
                        self.role = "follower"
                        self._reset_deadline()
                    self.send(sender, Appended(self.term, term == self.term))

    def _reset_deadline(self):
        self._deadline = self.now + self.random.uniform(0.150, 0.300)

    def _persist(self, term, vote):
        self.disk.update(term=term, vote=vote)
        self.term = term
        self._voted_for = vote

    def _stand(self):
        self._persist(self.term + 1, self.id)
        self.role = "candidate"
        self._votes = {self.id}
        self._reset_deadline()
        self.broadcast(RequestVote(self.term, self.id))

    def _heartbeat(self):
        self._deadline = self.now + 0.050
        self.broadcast(AppendEntries(self.term, self.id))
