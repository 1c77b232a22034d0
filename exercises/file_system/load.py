"""The clients for `labkit load-test file-system`, which runs the nodes as real processes."""

from labkit.authoring import Load
from labkit.check import KeyValueSpec
from labkit.protocols.gfs import MASTER

from .given import Fetch, Find, Place, Store

SERVERS = ("n1", "n2", "n3", "n4", "n5")
RETRY_PAUSE = 0.05  # seconds between a failed attempt and the next one
WRITE_SHARE = 0.3  # the share of the requests that store a file


class Workload(Load):
    """Clients that store files, and read files that have been stored."""

    nodes = {MASTER: "Master"} | dict.fromkeys(SERVERS, "ChunkServer")
    servers = (MASTER, *SERVERS)
    victims = ("n1", MASTER)
    model = KeyValueSpec()

    def start(self):
        super().start()
        self.files = []  # the files whose storage has been acknowledged

    def choose(self, number):
        if not self.files or self.random.random() < WRITE_SHARE:
            return "put", f"file {number}", f"This is what file {number} says."
        return "get", self.random.choice(self.files), None

    async def ask(self, f, key, value):
        while True:
            try:
                if f == "get":
                    return await self.read(key)
                return await self.store(key, value)
            except (TimeoutError, LookupError):
                await self.sleep(RETRY_PAUSE)

    async def store(self, file, text):
        place = await self.call(MASTER, Place(file=file, piece=0), timeout=0.5)
        if not place.servers:
            raise LookupError
        first, *others = place.servers
        await self.call(first, Store(chunk=place.chunk, text=text, others=others), timeout=0.5)
        self.files.append(file)
        return text

    async def read(self, file):
        """Read a file from any server that has it."""
        location = await self.call(MASTER, Find(file=file, piece=0), timeout=0.5)
        server = self.random.choice(location.servers)
        return (await self.call(server, Fetch(chunk=location.chunk), timeout=0.5)).text
