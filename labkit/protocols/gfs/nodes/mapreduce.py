"""MapReduce: the work goes where the data is.

Jeffrey Dean and Sanjay Ghemawat, "MapReduce: Simplified Data Processing on Large Clusters", OSDI
2004, section 3. Each chunk of a file is mapped on a server that has it (3.4, locality). What comes
out stays there, in as many parts as there are reduce tasks, each of which fetches its part from
everywhere. If a server is lost, what it had mapped is mapped again (3.3).
"""

import asyncio
import zlib
from typing import Any

from labkit import Error, Message, RemoteError, on
from labkit.protocols.gfs.nodes.messages import ABSENT, MASTER, PAD, RETRY, Done, Locate, Machine
from labkit.protocols.gfs.nodes.servers import ChunkServer

COORDINATOR = "coordinator"
PARTS = 3  # reduce tasks


class Run(Message):
    """Do the job with this file."""

    file: str


class Result(Message):
    found: dict[str, Any]


class Map(Message):
    handle: int


class Fetch(Message):
    """Asks for one part of what was made of a chunk."""

    handle: int
    part: int


class Pairs(Message):
    values: dict[str, list[Any]]


class Reduce(Message):
    """Put together this part of what the servers have made of these chunks."""

    part: int
    sources: dict[int, str]


class Worker(ChunkServer):
    """A chunk server that also runs map and reduce tasks. A subclass supplies the two functions."""

    def map(self, text):
        """Makes pairs of a key and a value from the text of one chunk."""
        raise NotImplementedError

    def reduce(self, key, values):
        """Makes one result of all values that belong to a key."""
        raise NotImplementedError

    def start(self):
        self.mapped = {}  # handle: its pairs, in parts
        super().start()

    @on(Map)
    def do_map(self, msg, sender):
        if msg.handle not in self.chunks:
            return Error(RETRY, f"{self.id} doesn't have chunk {msg.handle}")
        parts = [{} for _ in range(PARTS)]
        for key, value in self.map(self.chunks[msg.handle].replace(PAD, "")):
            parts[zlib.crc32(str(key).encode()) % PARTS].setdefault(key, []).append(value)
        self.mapped = self.mapped | {msg.handle: parts}
        return Done()

    @on(Fetch)
    def fetch(self, msg, sender):
        if msg.handle not in self.mapped:
            return Error(RETRY, f"{self.id} has no map output for chunk {msg.handle}")
        return Pairs(self.mapped[msg.handle][msg.part])

    @on(Reduce)
    async def do_reduce(self, msg, sender):
        values = {}
        for handle, server in msg.sources.items():
            pairs = self.fetch(Fetch(handle, msg.part), self.id) if server == self.id else None
            pairs = pairs or await self.ask(server, Fetch(handle, msg.part))
            if not isinstance(pairs, Pairs):
                return Error(RETRY, server)
            for key, some in pairs.values.items():
                values.setdefault(key, []).extend(some)
        return Result({key: self.reduce(key, some) for key, some in sorted(values.items())})


class Coordinator(Machine):
    def start(self):
        self.mapped = {}  # handle: the server that has mapped this chunk
        self.reduced = {}  # part: its result

    @on(Run)
    async def run(self, msg, sender):
        """Map what isn't mapped, then reduce; until every part is there."""
        self.mapped = {}
        self.reduced = {}
        while chunks := await self.chunks(msg.file):
            await asyncio.gather(
                *(self.map(chunk) for chunk in chunks if chunk.handle not in self.mapped)
            )
            if len(self.mapped) == len(chunks):
                await asyncio.gather(
                    *(self.reduce(part) for part in range(PARTS) if part not in self.reduced)
                )
            if len(self.reduced) == PARTS:
                break
        return Result({key: value for part in self.reduced.values() for key, value in part.items()})

    async def chunks(self, file):
        found = []
        while True:
            try:
                found.append(await self.call(MASTER, Locate(file, len(found)), timeout=0.2))
            except TimeoutError:
                continue
            except RemoteError as error:
                if error.code == ABSENT:
                    return found

    async def map(self, chunk):
        """On a server that has the chunk, and not always on the first."""
        for place in range(len(chunk.servers)):
            server = chunk.servers[(chunk.handle + place) % len(chunk.servers)]
            if await self.ask(server, Map(chunk.handle)):
                self.mapped = self.mapped | {chunk.handle: server}
                return

    async def reduce(self, part):
        servers = sorted(set(self.mapped.values()))
        worker = servers[part % len(servers)]
        try:
            answer = await self.call(worker, Reduce(part, self.mapped), timeout=1.0)
            self.reduced = self.reduced | {part: answer.found}
        except (TimeoutError, RemoteError) as error:
            lost = error.text if isinstance(error, RemoteError) else worker
            self.mapped = {
                handle: server for handle, server in self.mapped.items() if server != lost
            }
