import asyncio


class Bully(Elector):
    """Runs one loop. Each phase waits for messages until its deadline."""

    async def start(self):
        self._start_election()
        while True:
            time_left = None if self._deadline is None else max(0, self._deadline - self.now)
            try:
                async with asyncio.timeout(time_left):
                    msg, sender = await self.receive()
            except TimeoutError:
                self._on_timeout()
            else:
                self._on_message(msg, sender)

    def _enter(self, phase, seconds):
        self._phase = phase
        self._deadline = None if seconds is None else self.now + seconds

    def _start_election(self):
        self.take(None)
        for peer in self.higher():
            self.send(peer, Election())
        self._enter("asking", T if self.higher() else 0)

    def _on_timeout(self):
        if self._phase == "asking":
            self.take(self.id)
            for peer in self.lower():
                self.send(peer, Coordinator())
            self._enter("leading", None)
        elif self._phase == "following":
            self.send(self.leader, Ping())
            self._enter("pinging", T)
        else:
            self._start_election()

    def _on_message(self, msg, sender):
        match msg:
            case Election():
                self.send(sender, Answer())
                if self._phase == "leading":
                    self.send(sender, Coordinator())
                elif self._phase in ("following", "pinging"):
                    self._start_election()
            case Answer() if self._phase in ("asking", "waiting"):
                self._enter("waiting", 2 * T)
            case Coordinator() if sender < self.id:
                self._start_election()
            case Coordinator():
                self.take(sender)
                self._enter("following", 0.1)
            case Ping() if self._phase == "leading":
                self.send(sender, Pong())
            case Pong() if self._phase == "pinging" and sender == self.leader:
                self._enter("following", 0.1)
