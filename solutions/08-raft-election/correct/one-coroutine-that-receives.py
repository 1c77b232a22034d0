import asyncio


class Raft(Node):
    """One loop, no handlers, no timers."""

    async def start(self):
        self.role, self.term = "follower", self.disk.get("term", 0)
        self._vote = self.disk.get("vote")
        self._yes = set()
        self._wait()
        while True:
            try:
                async with asyncio.timeout(max(0.0, self._deadline - self.now)):
                    msg, sender = await self.receive()
            except TimeoutError:
                self._beat() if self.role == "leader" else self._stand()
                continue
            if msg.term > self.term:
                self._enter(msg.term, None)
                if self.role == "leader":
                    self._wait()
                self.role = "follower"
            match msg:
                case RequestVote(term, candidate):
                    yes = term == self.term and self._vote in (None, candidate)
                    if yes:
                        self._enter(term, candidate)
                        self._wait()
                    self.send(sender, Vote(self.term, yes))
                case Vote(term, True) if term == self.term and self.role == "candidate":
                    self._yes.add(sender)
                    if len(self._yes) > (len(self.peers) + 1) // 2:
                        self.role = "leader"
                        self._beat()
                case AppendEntries(term, leader):
                    if term == self.term:
                        self.role = "follower"
                        self._wait()
                    self.send(sender, Appended(self.term, term == self.term))

    def _wait(self):
        self._deadline = self.now + self.random.uniform(0.150, 0.300)

    def _enter(self, term, vote):
        self.disk.update(term=term, vote=vote)
        self.term = term
        self._vote = vote

    def _stand(self):
        self._enter(self.term + 1, self.id)
        self.role, self._yes = "candidate", {self.id}
        self._wait()
        self.broadcast(RequestVote(self.term, self.id))

    def _beat(self):
        self._deadline = self.now + 0.050
        self.broadcast(AppendEntries(self.term, self.id))
