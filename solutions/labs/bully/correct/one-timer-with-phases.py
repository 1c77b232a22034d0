# A state machine with a single timer, whose meaning depends on the phase.
class Bully(Elector):
    def start(self):
        self._timer = self.after(T, self.ring)
        self.elect()

    def enter(self, phase, seconds=None):
        self.phase = phase
        if seconds is None:
            self._timer.cancel()
        else:
            self._timer.reset(seconds)

    def elect(self):
        self.take(None)
        self.enter("asking", T if self.higher() else 0)
        for peer in self.higher():
            self.send(peer, Election())

    def ring(self):
        if self.phase == "asking":
            self.enter("leading")
            self.take(self.id)
            for peer in self.lower():
                self.send(peer, Coordinator())
        elif self.phase == "following":
            self._pinged = self.now
            self.enter("pinging", T)
            self.send(self.leader, Ping())
        else:  # no Coordinator, or no Pong
            self.elect()

    @on(Election, Answer, Coordinator, Ping, Pong)
    def hear(self, msg, sender):
        match msg, self.phase:
            case Election(), phase:
                self.send(sender, Answer())
                if phase == "leading":
                    self.send(sender, Coordinator())
                elif phase in ("following", "pinging"):
                    self.elect()
            case Answer(), "asking":
                self.enter("waiting", 2.5 * T)
            case Coordinator(), _ if sender > self.id:
                self.take(sender)
                self.enter("following", 0.1)
            case Ping(), "leading":
                self.send(sender, Pong())
            case Pong(), "pinging" if sender == self.leader:
                self.enter("following", max(0.0, self._pinged + 0.1 - self.now))
