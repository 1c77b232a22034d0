"""No budget, no queue and no coroutines.

The client stops retrying while many attempts are overdue, and accepts late replies. The server
adapts its limit to the database's response times, and rejects the rest at once.
"""


class Client(Node):
    def start(self):
        self.failing = 0.0  # a moving average of the share of attempts that fail
        self._open = {}

    @on(Order)
    def order(self, msg, sender):
        self._open[msg.number] = self.later()
        self.attempt(msg)
        return self._open[msg.number]

    def attempt(self, msg):
        self.send("server", msg)
        self.after(0.7, self.review, msg)

    def review(self, msg):
        failed = msg.number in self._open
        self.failing = 0.9 * self.failing + (0.1 if failed else 0.0)
        if failed and self.failing < 0.4 and self.now < msg.deadline - 0.3:
            self.attempt(msg)

    @on(Done)
    def done(self, msg, sender):
        if msg.number in self._open:
            self.answer(self._open.pop(msg.number), msg)

    @on(Busy)
    def busy(self, msg, sender):
        pass  # `review` decides


class Server(Node):
    def start(self):
        self.limit = 6.0
        self._open = []  # (the time it was sent, its number, the deferred reply)

    @on(Order)
    def order(self, msg, sender):
        # An order that is open for 1.5 s counts as lost.
        self._open = [entry for entry in self._open if self.now - entry[0] < 1.5]
        if len(self._open) >= int(self.limit):
            return Busy(number=msg.number)
        later = self.later()
        self._open.append((self.now, msg.number, later))
        self.send("db", msg)
        return later

    @on(Done)
    def done(self, msg, sender):
        for entry in list(self._open):
            sent_at, number, later = entry
            if number != msg.number:
                continue
            self._open.remove(entry)
            if self.now - sent_at > 0.33:  # additive increase, multiplicative decrease
                self.limit = max(2.0, self.limit * 0.8)
            else:
                self.limit = min(7.0, self.limit + 0.2)
            self.answer(later, msg)
