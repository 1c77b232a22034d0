import asyncio
import hashlib


class Balancer(Node):
    """Runs a task for each order, uses rendezvous hashing, and picks the shortest expected wait."""

    async def start(self):
        self.servers = [id for id in self.peers if id.startswith("s")]
        self.open = {id: 0 for id in self.servers}
        self.bad = {}  # server -> its consecutive failures
        self._ejected_until = {}  # server -> time
        self._pace = {id: 0.1 for id in self.servers}  # a moving average of seconds per order
        self._tasks = set()
        while True:
            msg, sender = await self.receive()
            if isinstance(msg, Servers):
                self.servers = list(msg.ids)
            elif isinstance(msg, Order):
                task = asyncio.create_task(self.handle(msg, sender))
                self._tasks.add(task)
                task.add_done_callback(self._tasks.discard)

    async def handle(self, msg, sender):
        tried = []
        began = self.now
        while True:
            server = self.choose(msg, tried)
            if server is None:
                self.send(sender, Busy(number=msg.number))
                return
            tried = [server]
            # An order that has waited long suggests long queues, which a retry would lengthen.
            timeout = min(1.1 + 2 * (self.now - began), 7.0)
            if await self.ask(server, msg, timeout):
                self.send(sender, Done(number=msg.number))
                return

    async def ask(self, server, msg, timeout):
        self.open[server] += 1
        ahead = self.open[server]
        begin = self.now
        try:
            reply = await self.call(server, msg, timeout=timeout)
            succeeded = isinstance(reply, Done)
        except TimeoutError:
            succeeded = False
        self.open[server] -= 1
        if succeeded:
            self.bad[server] = 0
            self._pace[server] += 0.05 * ((self.now - begin) / ahead - self._pace[server])
        else:
            self.bad[server] = self.bad.get(server, 0) + 1
            if self.bad[server] >= 2:
                self._ejected_until[server] = self.now + 0.9
        return succeeded

    def choose(self, msg, tried):
        candidates = [
            id
            for id in self.servers
            if self._ejected_until.get(id, 0.0) <= self.now and id not in tried
        ]
        candidates = candidates or self.servers
        if msg.customer:
            limit = room(sum(self.open[id] for id in self.servers), len(self.servers))
            free = [id for id in candidates if self.open[id] < min(limit, 5)]
            if free:
                return max(
                    free, key=lambda id: hashlib.md5(f"{msg.customer} at {id}".encode()).digest()
                )
        for id in candidates:
            if not self.open[id]:
                # Otherwise a server that was slow once could never show that it has recovered.
                self._pace[id] *= 0.98
        best = min(candidates, key=lambda id: (self.open[id] + 1) * self._pace[id])
        if self.open[best] < 5 and not msg.customer:
            return best
        best = min((id for id in self.servers if id not in tried), key=self.open.get)
        return None if self.open[best] >= 3 and not tried else best
