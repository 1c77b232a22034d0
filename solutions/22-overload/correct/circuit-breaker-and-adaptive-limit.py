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
        self.failing = 0.9 * self.failing + 0.1 * failed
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
        self._open = []  # when it was sent, its number, and the deferred reply

    @on(Order)
    def order(self, msg, sender):
        self._open = [one for one in self._open if self.now - one[0] < 1.5]
        if len(self._open) >= int(self.limit):
            return Busy(number=msg.number)
        self._open.append((self.now, msg.number, self.later()))
        self.send("db", msg)
        return self._open[-1][2]

    @on(Done)
    def done(self, msg, sender):
        for one in [one for one in self._open if one[1] == msg.number]:
            self._open.remove(one)
            self.limit = (
                max(2.0, self.limit * 0.8)
                if self.now - one[0] > 0.33
                else min(7.0, self.limit + 0.2)
            )
            self.answer(one[2], msg)
