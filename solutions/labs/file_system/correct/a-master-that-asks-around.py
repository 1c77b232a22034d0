class WhatHaveYou(Message):
    pass


class These(Message):
    chunks: list[int]


class Take(Message):
    chunk: int
    source: str


class Forget(Message):
    chunk: int


class Master(Node):
    """Polls each chunk server, and repairs its chunks as soon as it replies.

    The chunk servers send no heartbeats.
    """

    def start(self):
        self.table = self.disk.get("table", {})
        self.shelf = {}  # live server -> its chunks
        self._wait = {}  # chunk -> the earliest time for the next order about it
        self._ready = self.now + 0.25  # by then, all servers have been polled
        for server in self.peers:
            self.after(0.0, self.look_after, server)

    async def look_after(self, server):
        while True:
            try:
                answer = await self.call(server, WhatHaveYou(), timeout=0.1)
                self.shelf = self.shelf | {server: set(answer.chunks)}
                self.repair(server)
            except TimeoutError:
                self.shelf = {
                    other: chunks for other, chunks in self.shelf.items() if other != server
                }
            await self.sleep(0.08)

    def repair(self, server):
        if self.now < self._ready:
            return
        wanted = {chunk for chunk, _ in self.table.values()}
        for chunk in sorted(self.shelf[server]):
            owners = [other for other in self.shelf if chunk in self.shelf[other]]
            if chunk not in wanted or (len(owners) > 3 and self.may_order(chunk)):
                self.send(server, Forget(chunk))
                self.shelf[server].discard(chunk)
            elif len(owners) < 3 and self.may_order(chunk):
                free = sorted(
                    set(self.shelf) - set(owners), key=lambda other: (len(self.shelf[other]), other)
                )
                if free:
                    self.send(free[0], Take(chunk, server))

    def may_order(self, chunk):
        """Allow at most one order about a chunk in 0.25 s, which gives it time to take effect."""
        ready = self.now >= self._wait.get(chunk, 0.0)
        if ready:
            self._wait[chunk] = self.now + 0.25
        return ready

    @on(Place)
    async def place(self, msg, sender):
        await self.sleep(max(0.0, self._ready - self.now))
        number = self.disk["number"] = self.disk.get("number", 0) + 1
        self.table = self.disk["table"] = self.table | {(msg.file, msg.piece): (number, sender)}
        self._wait[number] = self.now + 0.5
        best = sorted(self.shelf, key=lambda server: (len(self.shelf[server]), server))[:3]
        for server in best:
            self.shelf[server].add(number)
        return Chunk(number, best)

    @on(Find)
    def find(self, msg, sender):
        number, _ = self.table.get((msg.file, msg.piece), (0, None))
        owners = sorted(server for server in self.shelf if number in self.shelf[server])
        if owners:
            return Chunk(number, owners)

    @on(Remove)
    def remove(self, msg, sender):
        self.table = {key: value for key, value in self.table.items() if key[0] != msg.file}
        self.disk["table"] = self.table
        return Removed()


class ChunkServer(Node):
    async def start(self):
        self.chunks = {}
        for name, value in self.disk.items():
            if value[0] == zlib.adler32(value[1].encode()):
                self.chunks[name] = value[1]
        while True:
            msg, sender = await self.receive()
            if isinstance(msg, Forget):
                self.chunks = {
                    name: text for name, text in self.chunks.items() if name != msg.chunk
                }
                self.disk.pop(msg.chunk, None)

    def put(self, chunk, text):
        self.disk[chunk] = [zlib.adler32(text.encode()), text]
        self.chunks = {**self.chunks, chunk: text}

    @on(WhatHaveYou)
    def tell(self, msg, sender):
        return These(sorted(self.chunks))

    @on(Store)
    async def store(self, msg, sender):
        if msg.others:
            try:
                await self.call(
                    msg.others[0], Store(msg.chunk, msg.text, msg.others[1:]), timeout=0.2
                )
            except TimeoutError:
                return None
        self.put(msg.chunk, msg.text)
        return Stored()

    @on(Fetch)
    def fetch(self, msg, sender):
        return Text(self.chunks[msg.chunk]) if msg.chunk in self.chunks else None

    @on(Take)
    async def take(self, msg, sender):
        try:
            answer = await self.call(msg.source, Fetch(msg.chunk), timeout=0.2)
            self.put(msg.chunk, answer.text)
        except TimeoutError:
            self.note(f"{msg.source} doesn't answer")
