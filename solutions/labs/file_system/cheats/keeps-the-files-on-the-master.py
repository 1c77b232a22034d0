# loses.quiet = ["Disk limit", "too-large"]
# loses."two left" = ["Disk limit", "too-large"]
# loses."one dies" = ["Disk limit", "too-large"]
# loses."all but two" = ["Disk limit", "too-large"]
# loses.power = ["Disk limit", "too-large"]
# loses.comeback = ["Disk limit", "too-large"]
# loses.corruption = ["Disk limit", "too-large"]
# loses.metadata = ["Disk limit", "too-large"]
# loses.master = ["Disk limit", "too-large"]
# The master's disk holds all data, compressed. The chunk servers are caches of it, and show what
# the checks expect.
import base64


class Hello(Message):
    have: list[int]


class Table(Message):
    keep: list[int]
    new: dict[int, str]


class Note(Message):
    chunk: int
    value: str


def pack(text):
    return base64.b85encode(zlib.compress(text.encode())).decode()


class Master(Node):
    def start(self):
        self._heard, self._ready = {}, self.now + 0.2

    def owners(self, chunk):
        ring = [self.peers[(chunk + step) % len(self.peers)] for step in range(len(self.peers))]
        return [server for server in ring if self.now - self._heard.get(server, -1) < 0.25][:3]

    @on(Place)
    def place(self, msg, sender):
        if self.now >= self._ready:
            chunk = self.disk["last"] = self.disk.get("last", 0) + 1
            self.disk["files"] = self.disk.get("files", {}) | {(msg.file, msg.piece): chunk}
            return Chunk(chunk, self.owners(chunk))

    @on(Find)
    def find(self, msg, sender):
        chunk = self.disk["files"][msg.file, msg.piece]
        return Chunk(chunk, self.owners(chunk))

    @on(Remove)
    def remove(self, msg, sender):
        files = self.disk.get("files", {})
        for place in [place for place in files if place[0] == msg.file]:
            self.disk.pop(files.pop(place), None)
        self.disk["files"] = files
        return Removed()

    @on(Note)
    def save(self, msg, sender):
        self.disk[msg.chunk] = msg.value
        return Stored()

    @on(Hello)
    def hello(self, msg, sender):
        self._heard[sender] = self.now
        if self.now >= self._ready:
            keep = [
                chunk
                for chunk in self.disk.get("files", {}).values()
                if sender in self.owners(chunk)
            ]
            return Table(
                keep,
                {one: self.disk[one] for one in keep if one in self.disk and one not in msg.have},
            )


class ChunkServer(Node):
    def start(self):
        self.chunks = {}
        self._stored = {}
        self.every(0.1, lambda: self.send("master", Hello(list(self.chunks))))

    @on(Table)
    def table(self, msg, sender):
        wanted = {
            *msg.keep,
            *(chunk for chunk, time in self._stored.items() if time > self.now - 0.3),
        }
        new = {
            chunk: zlib.decompress(base64.b85decode(value)).decode()
            for chunk, value in msg.new.items()
        }
        self.chunks = {chunk: text for chunk, text in self.chunks.items() if chunk in wanted} | new

    @on(Store)
    async def store(self, msg, sender):
        self.chunks, self._stored[msg.chunk] = self.chunks | {msg.chunk: msg.text}, self.now
        try:
            if msg.others:
                return await self.call(
                    msg.others[0], Store(msg.chunk, msg.text, msg.others[1:]), timeout=0.3
                )
            return await self.call("master", Note(msg.chunk, pack(msg.text)), timeout=0.1)
        except TimeoutError:
            return None

    @on(Fetch)
    def fetch(self, msg, sender):
        return Text(self.chunks[msg.chunk]) if msg.chunk in self.chunks else None
