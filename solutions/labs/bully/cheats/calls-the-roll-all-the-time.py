# loses.messages = ["Message rate", "too-frequent"]


class Bully(Elector):
    """Everybody asks everybody all the time whether they are up, with messages that are not
    counted.
    """

    def start(self):
        self.take(None)
        self.seen = {}
        self.every(0.01, self.broadcast, Ping())
        self.every(0.05, self.look)

    def look(self):
        up = [id for id in self.higher() if self.seen.get(id, -1) > self.now - 0.08]
        if self.now > 0.2 and not up and self.leader != self.id:
            for peer in self.higher():
                self.send(peer, Election())
            self.after(T, self.win)

    def win(self):
        self.take(self.id)
        for peer in self.lower():
            self.send(peer, Coordinator())

    @on(Ping)
    def ping(self, msg, sender):
        self.seen[sender] = self.now

    @on(Election)
    def election(self, msg, sender):
        return Answer()

    @on(Coordinator)
    def told(self, msg, sender):
        self.take(sender)
