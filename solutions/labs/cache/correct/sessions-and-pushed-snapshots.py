# Each cache has one lease for all keys, which it renews in the background. The store does not know
# who reads what. It pushes a snapshot that locks a key before a write, and another one afterwards.
SESSION = 1.5
SAFE_SESSION = SESSION * (1 - DRIFT) / (1 + DRIFT)  # here the cache allows for the drift
TIMEOUT = 0.2


class Renew(Message):
    pass


class Snapshot(Message):
    stamp: int
    data: dict
    locked: list
    wants_reply: bool = False


class Commit(Message):
    id: str
    key: str
    value: str


class Ok(Message):
    pass


class Store(Node):
    def start(self):
        self.data, self._done = self.disk.get("state", ({}, []))
        self.sessions = dict.fromkeys(self.peers, self.now + SESSION)
        self.locked = []
        self._commits = {}

    def snapshot(self, wants_reply=False):
        self.disk["stamp"] = self.disk.get("stamp", 0) + 1
        return Snapshot(self.disk["stamp"], dict(self.data), list(self.locked), wants_reply)

    @on(Renew)
    def renew(self, msg, sender):
        self.sessions[sender] = self.now + SESSION
        return self.snapshot()

    @on(Read)
    def read(self, msg, sender):
        return Value(self.data.get(msg.key, ""))

    @on(Commit)
    async def commit(self, msg, sender):
        if msg.id not in self._done:
            if msg.id not in self._commits:
                self._commits[msg.id] = asyncio.create_task(self.apply(msg))
            await self._commits[msg.id]
        return Ok()

    async def apply(self, msg):
        self.locked.append(msg.key)
        await asyncio.gather(*(self.lock(cache) for cache in self.peers))
        self.data[msg.key] = msg.value
        self._done.append(msg.id)
        self.disk["state"] = (self.data, self._done)
        self.locked.remove(msg.key)
        self.broadcast(self.snapshot())

    async def lock(self, cache):
        expiry = self.sessions[cache]  # any later renewal carries the lock
        while self.now < expiry:
            try:
                await self.call(cache, self.snapshot(wants_reply=True), timeout=TIMEOUT)
                return
            except TimeoutError:
                pass


class Cache(Node):
    async def start(self):
        self._snapshot = Snapshot(0, {}, [])
        self.expiry = self.now
        while True:
            asked = self.now
            try:
                snapshot = await self.call(STORE, Renew(), timeout=2 * TIMEOUT)
            except TimeoutError:
                continue
            self.adopt(snapshot, STORE)
            self.expiry = asked + SAFE_SESSION
            await self.sleep(SESSION / 2)

    @on(Snapshot)
    def adopt(self, msg, sender):
        if msg.stamp > self._snapshot.stamp:
            self._snapshot = msg
        return Ok() if msg.wants_reply else None

    async def ask(self, request):
        while True:
            try:
                return await self.call(STORE, request, timeout=TIMEOUT)
            except TimeoutError:
                pass

    @on(Read)
    async def read(self, msg, sender):
        if self.now < self.expiry and msg.key not in self._snapshot.locked:
            return Value(self._snapshot.data.get(msg.key, ""))
        return await self.ask(msg)

    @on(Write)
    async def write(self, msg, sender):
        await self.ask(Commit(f"{self.random.getrandbits(64):x}", msg.key, msg.value))
        return Written()
