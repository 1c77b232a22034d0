# loses.storm = ["Correct answers", "needless-refusal"]
import hashlib


class Balancer(Node):
    def start(self):
        self.servers = [id for id in self.peers if id.startswith("s")]
        self.open = dict.fromkeys(self.servers, 0)
        self.bad_until = {}

    @on(Servers)
    def servers_change(self, msg, sender):
        self.servers = msg.ids
        for s in msg.ids:
            self.open.setdefault(s, 0)

    def pick(self, msg):
        good = [s for s in self.servers if self.bad_until.get(s, 0) <= self.now]
        if not good:
            good = self.servers
        if msg.customer:
            home = max(
                self.servers, key=lambda s: hashlib.sha256((s + msg.customer).encode()).hexdigest()
            )
            if home in good and self.open[home] < room(sum(self.open.values()), len(self.servers)):
                return home
        return min(good, key=lambda s: self.open[s])

    @on(Order)
    async def order(self, msg, sender):
        while True:
            s = self.pick(msg)
            if self.open[s] >= 6:
                return Busy(msg.number)
            self.open[s] += 1
            try:
                reply = await self.call(s, msg, timeout=1.0)
            except TimeoutError:
                reply = None
            self.open[s] -= 1
            if isinstance(reply, Done):
                return reply
            self.bad_until[s] = self.now + 1
