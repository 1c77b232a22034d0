import asyncio


class Bully(Elector):
    """One loop: a phase, and when it is over at the latest."""

    async def start(self):
        self._stand()
        while True:
            left = None if self._until is None else max(0, self._until - self.now)
            try:
                async with asyncio.timeout(left):
                    msg, sender = await self.receive()
            except TimeoutError:
                self._late()
            else:
                self._hear(msg, sender)

    def _enter(self, phase, seconds):
        self._phase, self._until = phase, None if seconds is None else self.now + seconds

    def _stand(self):
        self.take(None)
        for peer in self.higher():
            self.send(peer, Election())
        self._enter("asking", T if self.higher() else 0)

    def _late(self):
        if self._phase == "asking":
            self.take(self.id)
            for peer in self.lower():
                self.send(peer, Coordinator())
            self._enter("leading", None)
        elif self._phase == "following":
            self.send(self.leader, Ping())
            self._enter("pinging", T)
        else:
            self._stand()

    def _hear(self, msg, sender):
        match msg:
            case Election():
                self.send(sender, Answer())
                if self._phase == "leading":
                    self.send(sender, Coordinator())
                elif self._phase in ("following", "pinging"):
                    self._stand()
            case Answer() if self._phase in ("asking", "waiting"):
                self._enter("waiting", 2 * T)
            case Coordinator() if sender < self.id:
                self._stand()
            case Coordinator():
                self.take(sender)
                self._enter("following", 0.1)
            case Ping() if self._phase == "leading":
                self.send(sender, Pong())
            case Pong() if self._phase == "pinging" and sender == self.leader:
                self._enter("following", 0.1)
