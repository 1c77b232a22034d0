import asyncio
import hashlib


class Balancer(Node):
    """One loop that receives, a task for each order; rendezvous hashing; the shortest expected
    wait.
    """

    async def start(self):
        self.servers = [id for id in self.peers if id.startswith("s")]
        self.open = {id: 0 for id in self.servers}
        self.bad = {}  # server -> failures in a row
        self._until = {}  # server -> it is left out until then
        self._pace = {id: 0.1 for id in self.servers}  # seconds for an order, as far as seen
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
        while True:
            server = self.choose(msg, tried)
            if server is None:
                self.send(sender, Busy(number=msg.number))
                return
            tried = [server]
            if await self.ask(server, msg):
                self.send(sender, Done(number=msg.number))
                return

    async def ask(self, server, msg):
        self.open[server] += 1
        ahead = self.open[server]
        begin = self.now
        try:
            reply = await self.call(server, msg, timeout=1.1)
            well = isinstance(reply, Done)
        except TimeoutError:
            well = False
        self.open[server] -= 1
        if well:
            self.bad[server] = 0
            self._pace[server] += 0.05 * ((self.now - begin) / ahead - self._pace[server])
        else:
            self.bad[server] = self.bad.get(server, 0) + 1
            if self.bad[server] >= 2:
                self._until[server] = self.now + 0.9
        return well

    def choose(self, msg, tried):
        able = [
            id for id in self.servers if self._until.get(id, 0.0) <= self.now and id not in tried
        ]
        able = able or self.servers
        if msg.customer:
            limit = room(sum(self.open[id] for id in self.servers), len(self.servers))
            free = [id for id in able if self.open[id] < limit]
            return max(
                free,
                key=lambda id: hashlib.md5(f"{msg.customer} at {id}".encode()).digest(),
                default=None,
            )
        for id in able:
            if not self.open[id]:
                # else a server that was slow once never gets to show that it has recovered
                self._pace[id] *= 0.98
        best = min(able, key=lambda id: (self.open[id] + 1) * self._pace[id])
        if self.open[best] < 5 or tried:
            return best
        best = min(self.servers, key=self.open.get)
        return None if self.open[best] >= 3 else best
