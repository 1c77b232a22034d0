# loses = ["cut", "told", "channels", "several", "overtaking"]


class Bank(Branch):
    """Everybody records at the same time by the clock."""

    def begin(self, snapshot):
        for peer in self.peers:
            self.send(peer, Marker(round(1000 * self.now) + 350, snapshot))
        self.after(0.35, self.record, snapshot)

    @on(Marker)
    def marker(self, msg, sender):
        self.after(max(0, msg.number / 1000 - self.now), self.record, msg.snapshot)

    @on(Transfer)
    def transfer(self, msg, sender):
        self.take(msg, sender)
