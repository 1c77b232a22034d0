# The holders of a chunk push its copies, the rarest chunks first and only a few on each link.
# A server reports each new chunk at once.
class Inventory(Message):
    life: int  # a random id of the server's current boot
    serial: int
    complete: bool  # False if it lists only new chunks
    chunks: list[int]


class Push(Message):
    chunk: int
    to: str


class Replica(Message):
    chunk: int
    text: str


class Erase(Message):
    chunks: list[int]


class Master(Node):
    def start(self):
        self.issued, table = self.disk.get("table", (0, []))
        self._files = {(file, piece): chunk for file, piece, chunk in table}
        self._has = {}  # server -> its chunks
        self._seen = {}  # server -> the time of its last Inventory
        self._stamp = {}  # server -> (life, serial) of its last Inventory
        self._coming = {}  # (chunk, server) -> (deadline, source) of a copy in progress
        self._going = {}  # (chunk, server) -> deadline of a deletion in progress
        self._booted_at = self.now
        self.every(0.05, self.tend)

    def save(self):
        self.disk["table"] = (
            self.issued,
            [[file, piece, chunk] for (file, piece), chunk in self._files.items()],
        )

    def has_heard_from_all(self):
        return self.now - self._booted_at >= 0.25

    def alive(self):
        return sorted(server for server, when in self._seen.items() if self.now - when < 0.26)

    def load(self, server):
        return len(self._has[server]) + sum(to == server for _, to in self._coming)

    def holders(self, chunk, alive):
        return [
            server
            for server in alive
            if chunk in self._has[server] and (chunk, server) not in self._going
        ]

    @on(Inventory)
    def inventory(self, msg, sender):
        life, serial = self._stamp.get(sender, (None, 0))
        if (life == msg.life and msg.serial <= serial) or (life != msg.life and not msg.complete):
            return
        self._stamp[sender] = (msg.life, msg.serial)
        self._seen[sender] = self.now
        if msg.complete:
            self._has[sender] = set()
        self._has[sender].update(msg.chunks)
        for chunk in msg.chunks:
            self._coming.pop((chunk, sender), None)

    @on(Place)
    def place(self, msg, sender):
        servers = sorted(self.alive(), key=self.load)[:3]
        if not self.has_heard_from_all() or not servers:
            return None
        self.issued += 1
        self._files[msg.file, msg.piece] = self.issued
        self.save()
        for server in servers:
            self._coming[self.issued, server] = (self.now + 0.5, None)
        return Chunk(chunk=self.issued, servers=servers)

    @on(Find)
    def find(self, msg, sender):
        chunk = self._files.get((msg.file, msg.piece))
        alive = self.alive()
        servers = sorted(self.holders(chunk, alive), key=self._seen.get, reverse=True)
        servers = servers or [server for server in alive if (chunk, server) in self._coming]
        return Chunk(chunk=chunk, servers=servers) if servers else None

    @on(Remove)
    def remove(self, msg, sender):
        self._files = {where: chunk for where, chunk in self._files.items() if where[0] != msg.file}
        self.save()
        return Removed()

    def tend(self):
        if not self.has_heard_from_all():
            return
        alive = self.alive()
        needed = set(self._files.values())
        self._going = {pair: until for pair, until in self._going.items() if until > self.now}
        self._coming = {
            (chunk, to): (until, source)
            for (chunk, to), (until, source) in self._coming.items()
            if until > self.now
            and chunk in needed
            and to in alive
            and (source is None or source in alive)
        }
        erase = {
            server: [
                chunk
                for chunk in sorted(self._has[server] - needed)
                if (chunk, server) not in self._going
            ]
            for server in alive
        }
        holders = {chunk: self.holders(chunk, alive) for chunk in needed}
        for chunk in sorted(needed, key=lambda chunk: (len(holders[chunk]), chunk)):
            having = holders[chunk]
            if len(having) > 3:
                if all(self.now - self._seen[server] < 0.15 for server in having):
                    fullest = max(having, key=lambda server: self.load(server) - len(erase[server]))
                    erase[fullest].append(chunk)
            elif 0 < len(having) < 3:
                self.replenish(chunk, having, alive)
        for server, chunks in erase.items():
            if chunks:
                self.send(server, Erase(chunks=chunks))
                self._going.update({(chunk, server): self.now + 0.3 for chunk in chunks})

    def replenish(self, chunk, having, alive):
        expected = [
            server for server in alive if (chunk, server) in self._coming and server not in having
        ]
        free = [
            server
            for server in alive
            if server not in having + expected and (chunk, server) not in self._going
        ]
        for to in sorted(free, key=self.load)[: max(0, 3 - len(having) - len(expected))]:
            busy = [source for (_, target), (_, source) in self._coming.items() if target == to]
            source = min(having, key=busy.count)
            if busy.count(source) < 4:
                self._coming[chunk, to] = (self.now + 0.35, source)
                self.send(source, Push(chunk=chunk, to=to))


class ChunkServer(Node):
    def start(self):
        self.chunks = {}
        for chunk in list(self.disk):
            record = self.disk[chunk]
            if record["sum"] == zlib.crc32(record["text"].encode()):
                self.chunks[chunk] = record["text"]
            else:
                del self.disk[chunk]
        self._life = self.random.getrandbits(24)
        self._serial = 0
        self.tell()
        self.every(0.1, self.tell)

    def tell(self, new=None):
        self._serial += 1
        chunks = sorted(self.chunks) if new is None else [new]
        self.send(
            "master",
            Inventory(life=self._life, serial=self._serial, complete=new is None, chunks=chunks),
        )

    @on(Replica)
    def keep(self, msg, sender):
        self.disk[msg.chunk] = {"text": msg.text, "sum": zlib.crc32(msg.text.encode())}
        self.chunks[msg.chunk] = msg.text
        self.tell(msg.chunk)

    @on(Store)
    async def store(self, msg, sender):
        self.keep(msg, sender)
        if msg.others:
            try:
                await self.call(
                    msg.others[0],
                    Store(chunk=msg.chunk, text=msg.text, others=msg.others[1:]),
                    timeout=0.4,
                )
            except TimeoutError:
                return None
        return Stored()

    @on(Fetch)
    def fetch(self, msg, sender):
        return Text(text=self.chunks[msg.chunk]) if msg.chunk in self.chunks else None

    @on(Push)
    def push(self, msg, sender):
        if msg.chunk in self.chunks:
            self.send(msg.to, Replica(chunk=msg.chunk, text=self.chunks[msg.chunk]))

    @on(Erase)
    def erase(self, msg, sender):
        for chunk in msg.chunks:
            if chunk in self.chunks:
                del self.disk[chunk], self.chunks[chunk]
