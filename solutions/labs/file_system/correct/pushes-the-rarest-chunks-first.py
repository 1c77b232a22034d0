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


COPIES = 3
REPORT_INTERVAL = 0.1
# The next three are multiples of the report interval, with some room for delays.
FRESH_FOR = 0.15  # a server that was heard this recently has missed no report
WARM_UP = 0.25  # after a boot, each server has had two chances to report
DEAD_AFTER = 0.26  # two reports in a row are missing
# How long the master waits for the report of an order's effect, before it plans anew.
STORE_TIMEOUT = 0.5
PUSH_TIMEOUT = 0.35
ERASE_TIMEOUT = 0.3
MAX_PUSHES_PER_LINK = 4  # More would queue up, and delay the reports and the clients.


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
        table = [[file, piece, chunk] for (file, piece), chunk in self._files.items()]
        self.disk["table"] = (self.issued, table)

    def has_heard_from_all(self):
        return self.now - self._booted_at >= WARM_UP

    def silence(self, server):
        return self.now - self._seen[server]

    def alive(self):
        return sorted(server for server in self._seen if self.silence(server) < DEAD_AFTER)

    def sources(self, server):
        """Return the source of each copy that is on its way to a server; None is a client."""
        sources = []
        for (_, target), (_, source) in self._coming.items():
            if target == server:
                sources.append(source)
        return sources

    def load(self, server):
        return len(self._has[server]) + len(self.sources(server))

    def holders(self, chunk, alive):
        return [
            server
            for server in alive
            if chunk in self._has[server] and (chunk, server) not in self._going
        ]

    @on(Inventory)
    def inventory(self, msg, sender):
        life, serial = self._stamp.get(sender, (None, 0))
        if life == msg.life and msg.serial <= serial:
            return  # a newer report has overtaken it
        if life != msg.life and not msg.complete:
            return  # after a restart, we need the whole list first
        self._stamp[sender] = (msg.life, msg.serial)
        self._seen[sender] = self.now
        if msg.complete:
            self._has[sender] = set()
        self._has[sender].update(msg.chunks)
        for chunk in msg.chunks:
            self._coming.pop((chunk, sender), None)

    @on(Place)
    def place(self, msg, sender):
        servers = sorted(self.alive(), key=self.load)[:COPIES]
        if not self.has_heard_from_all() or not servers:
            return None
        self.issued += 1
        self._files[msg.file, msg.piece] = self.issued
        self.save()
        for server in servers:
            self._coming[self.issued, server] = (self.now + STORE_TIMEOUT, None)
        return Chunk(chunk=self.issued, servers=servers)

    @on(Find)
    def find(self, msg, sender):
        chunk = self._files.get((msg.file, msg.piece))
        alive = self.alive()
        servers = sorted(self.holders(chunk, alive), key=self._seen.get, reverse=True)
        if not servers:
            servers = [server for server in alive if (chunk, server) in self._coming]
        if not servers:
            return None
        return Chunk(chunk=chunk, servers=servers)

    @on(Remove)
    def remove(self, msg, sender):
        for file, piece in list(self._files):
            if file == msg.file:
                del self._files[file, piece]
        self.save()
        return Removed()

    def tend(self):
        """Order the copies and deletions that bring every chunk to the right number of holders."""
        if not self.has_heard_from_all():
            return
        alive = self.alive()
        needed = set(self._files.values())
        self.forget_stale_orders(needed, alive)

        to_erase = {server: self.garbage(server, needed) for server in alive}
        holders = {chunk: self.holders(chunk, alive) for chunk in needed}
        rarest_first = sorted(needed, key=lambda chunk: (len(holders[chunk]), chunk))
        for chunk in rarest_first:
            if len(holders[chunk]) > COPIES:
                self.trim(chunk, holders[chunk], to_erase)
            elif 0 < len(holders[chunk]) < COPIES:
                self.replenish(chunk, holders[chunk], alive)

        for server, chunks in to_erase.items():
            if chunks:
                self.send(server, Erase(chunks=chunks))
            for chunk in chunks:
                self._going[chunk, server] = self.now + ERASE_TIMEOUT

    def forget_stale_orders(self, needed, alive):
        for (chunk, server), deadline in list(self._going.items()):
            if deadline <= self.now:
                del self._going[chunk, server]
        for (chunk, target), (deadline, source) in list(self._coming.items()):
            source_died = source is not None and source not in alive
            if deadline <= self.now or chunk not in needed or target not in alive or source_died:
                del self._coming[chunk, target]

    def garbage(self, server, needed):
        """Return a server's chunks that no file needs and that it has not been told to erase."""
        unneeded = sorted(self._has[server] - needed)
        return [chunk for chunk in unneeded if (chunk, server) not in self._going]

    def trim(self, chunk, holders, to_erase):
        """Plan to erase the copy on the fullest server, unless a holder may have just died."""
        if all(self.silence(server) < FRESH_FOR for server in holders):
            fullest = max(holders, key=lambda server: self.load(server) - len(to_erase[server]))
            to_erase[fullest].append(chunk)

    def replenish(self, chunk, holders, alive):
        """Have the missing copies pushed to the emptiest servers, over the least busy links."""
        missing = COPIES - len(holders)
        candidates = []
        for server in alive:
            if server in holders:
                continue
            if (chunk, server) in self._coming:
                missing -= 1
            elif (chunk, server) not in self._going:
                candidates.append(server)
        if missing <= 0:
            return

        for target in sorted(candidates, key=self.load)[:missing]:
            busy_sources = self.sources(target)
            source = min(holders, key=busy_sources.count)
            if busy_sources.count(source) < MAX_PUSHES_PER_LINK:
                self._coming[chunk, target] = (self.now + PUSH_TIMEOUT, source)
                self.send(source, Push(chunk=chunk, to=target))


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
        self.every(REPORT_INTERVAL, self.tell)

    def tell(self, new=None):
        """Report one new chunk to the master, or else all chunks."""
        self._serial += 1
        complete = new is None
        chunks = sorted(self.chunks) if complete else [new]
        report = Inventory(life=self._life, serial=self._serial, complete=complete, chunks=chunks)
        self.send("master", report)

    @on(Replica)
    def keep(self, msg, sender):
        self.disk[msg.chunk] = {"text": msg.text, "sum": zlib.crc32(msg.text.encode())}
        self.chunks[msg.chunk] = msg.text
        self.tell(msg.chunk)

    @on(Store)
    async def store(self, msg, sender):
        self.keep(msg, sender)
        if msg.others:
            next_server, *others = msg.others
            request = Store(chunk=msg.chunk, text=msg.text, others=others)
            try:
                await self.call(next_server, request, timeout=0.4)
            except TimeoutError:
                return None
        return Stored()

    @on(Fetch)
    def fetch(self, msg, sender):
        if msg.chunk not in self.chunks:
            return None
        return Text(text=self.chunks[msg.chunk])

    @on(Push)
    def push(self, msg, sender):
        if msg.chunk in self.chunks:
            self.send(msg.to, Replica(chunk=msg.chunk, text=self.chunks[msg.chunk]))

    @on(Erase)
    def erase(self, msg, sender):
        for chunk in msg.chunks:
            if chunk in self.chunks:
                del self.disk[chunk]
                del self.chunks[chunk]
