# Coroutines with a lock for each key. A fetch waits behind a write, a read is only ever answered
# from a valid copy, and the store keeps its leases on disk, so that a restart delays no write.
LEASE = 2.0
LONGEST_LEASE = LEASE * (1 + DRIFT) / (1 - DRIFT)
TIMEOUT = 0.3


class Borrow(Message):
    key: str


class Recall(Message):
    key: str


class Commit(Message):
    id: str
    key: str
    value: str


class Ok(Message):
    pass


class Store(Node):
    def start(self):
        self.data, self._done = self.disk.get("state", ({}, []))
        self.leases = self.disk.get("leases", {})
        self._locks = {}
        self._writers = []  # the key of each write that holds a lock or waits for one

    @on(Borrow)
    async def borrow(self, msg, sender):
        async with self._locks.setdefault(msg.key, asyncio.Lock()):
            if msg.key in self._writers:
                return None  # the sender may be dead by now, and its lease would delay that write
            self.leases.setdefault(msg.key, {})[sender] = self.now + LONGEST_LEASE
            self.disk["leases"] = self.leases
            return Value(self.data.get(msg.key, ""))

    @on(Commit)
    async def commit(self, msg, sender):
        self._writers.append(msg.key)
        async with self._locks.setdefault(msg.key, asyncio.Lock()):
            if msg.id not in self._done:
                holders = self.leases.get(msg.key, {})
                await asyncio.gather(*(self.recall(msg.key, cache) for cache in holders))
                holders.clear()
                self.data[msg.key] = msg.value
                self._done.append(msg.id)
                self.disk["state"] = (self.data, self._done)
            self._writers.remove(msg.key)
            return Ok()

    async def recall(self, key, cache):
        while (remaining := self.leases[key][cache] - self.now) > 0:
            try:
                await self.call(cache, Recall(key), timeout=min(TIMEOUT, remaining + 0.001))
                return
            except TimeoutError:
                pass


class Cache(Node):
    def start(self):
        self.copies = {}
        self.recalls = {}
        self._locks = {}

    @on(Read)
    async def read(self, msg, sender):
        async with self._locks.setdefault(msg.key, asyncio.Lock()):
            while msg.key not in self.copies or self.copies[msg.key][1] <= self.now:
                await self.borrow(msg.key)
            return Value(self.copies[msg.key][0])

    async def borrow(self, key):
        asked = self.now
        recalls = self.recalls.get(key)
        try:
            reply = await self.call(STORE, Borrow(key), timeout=TIMEOUT)
        except TimeoutError:
            return
        if self.recalls.get(key) == recalls:
            self.copies[key] = (reply.value, asked + LEASE)

    @on(Recall)
    def recall(self, msg, sender):
        self.copies.pop(msg.key, None)
        self.recalls[msg.key] = self.recalls.get(msg.key, 0) + 1
        return Ok()

    @on(Write)
    async def write(self, msg, sender):
        commit = Commit(f"{self.random.getrandbits(64):x}", msg.key, msg.value)
        while True:
            try:
                await self.call(STORE, commit, timeout=TIMEOUT)
                return Written()
            except TimeoutError:
                pass
