"""MapReduce: the work goes where the data is.

Jeffrey Dean and Sanjay Ghemawat, "MapReduce: Simplified Data Processing on Large Clusters", OSDI
2004, section 3. Each chunk of a file is mapped on a server that stores it (3.4, locality). The
output stays on that server, in one partition for each reduce task. A reduce task fetches its
partition from every server. If a server is lost, its map tasks are run again (3.3).
"""

import asyncio
import zlib
from typing import Any

from labkit import Error, Message, RemoteError, on
from labkit.protocols.gfs.nodes.messages import (
    ABSENT,
    MASTER,
    PAD,
    RETRY,
    RPC_TIMEOUT,
    Done,
    Locate,
    Machine,
)
from labkit.protocols.gfs.nodes.servers import ChunkServer

COORDINATOR = "coordinator"
PARTS = 3  # the number of reduce tasks, and so of partitions


class Run(Message):
    """Asks the coordinator to run the job on a file."""

    file: str


class Result(Message):
    """The reduced value of each key."""

    found: dict[str, Any]


class Map(Message):
    """Asks a worker to map a chunk that it stores."""

    handle: int


class Fetch(Message):
    """Asks a worker for one partition of a chunk's map output."""

    handle: int
    part: int


class Pairs(Message):
    """A partition of map output: the values of each key."""

    values: dict[str, list[Any]]


class Reduce(Message):
    """Asks a worker to reduce a partition. `sources` names the server that mapped each chunk."""

    part: int
    sources: dict[int, str]


class Worker(ChunkServer):
    """A chunk server that also runs map and reduce tasks. A subclass supplies the two functions."""

    def map(self, text):
        """Yield pairs of a key and a value for the text of one chunk."""
        raise NotImplementedError

    def reduce(self, key, values):
        """Combine all values of a key into one result."""
        raise NotImplementedError

    def start(self):
        self.mapped = {}  # handle -> the chunk's map output, by partition
        super().start()

    @on(Map)
    def do_map(self, msg, sender):
        if msg.handle not in self.chunks:
            return Error(RETRY, f"{self.id} doesn't have chunk {msg.handle}")
        partitions = [{} for _ in range(PARTS)]
        for key, value in self.map(self.chunks[msg.handle].replace(PAD, "")):
            # Unlike `hash`, a CRC is the same in every process.
            part = zlib.crc32(str(key).encode()) % PARTS
            partitions[part].setdefault(key, []).append(value)
        self.mapped = self.mapped | {msg.handle: partitions}
        return Done()

    @on(Fetch)
    def fetch(self, msg, sender):
        if msg.handle not in self.mapped:
            return Error(RETRY, f"{self.id} has no map output for chunk {msg.handle}")
        return Pairs(self.mapped[msg.handle][msg.part])

    @on(Reduce)
    async def do_reduce(self, msg, sender):
        values_by_key = {}
        for handle, server in msg.sources.items():
            request = Fetch(handle, msg.part)
            if server == self.id:
                pairs = self.fetch(request, self.id)
            else:
                pairs = await self.ask(server, request)
            if not isinstance(pairs, Pairs):
                return Error(RETRY, server)  # the coordinator runs this server's map tasks again
            for key, values in pairs.values.items():
                values_by_key.setdefault(key, []).extend(values)
        return Result({key: self.reduce(key, values_by_key[key]) for key in sorted(values_by_key)})


class Coordinator(Machine):
    """Assigns the map and reduce tasks of a job, and repeats those that fail."""

    def start(self):
        self.mapped = {}  # handle -> the server that has mapped the chunk
        self.reduced = {}  # partition -> its result

    @on(Run)
    async def run(self, msg, sender):
        """Run the missing map tasks and then the missing reduce tasks, until all have succeeded."""
        self.mapped = {}
        self.reduced = {}
        while chunks := await self.chunks(msg.file):
            unmapped = [chunk for chunk in chunks if chunk.handle not in self.mapped]
            await asyncio.gather(*(self.map(chunk) for chunk in unmapped))
            if len(self.mapped) == len(chunks):
                unreduced = [part for part in range(PARTS) if part not in self.reduced]
                await asyncio.gather(*(self.reduce(part) for part in unreduced))
            if len(self.reduced) == PARTS:
                break
        return Result({key: value for part in self.reduced.values() for key, value in part.items()})

    async def chunks(self, file):
        """Ask the master for one chunk of a file after another, until there is none."""
        chunks = []
        while True:
            try:
                chunks.append(
                    await self.call(MASTER, Locate(file, len(chunks)), timeout=RPC_TIMEOUT)
                )
            except TimeoutError:
                continue
            except RemoteError as error:
                if error.code == ABSENT:
                    return chunks

    async def map(self, chunk):
        """Map a chunk on one of its servers. The first choice varies by chunk, to spread load."""
        for attempt in range(len(chunk.servers)):
            server = chunk.servers[(chunk.handle + attempt) % len(chunk.servers)]
            if await self.ask(server, Map(chunk.handle)):
                self.mapped = self.mapped | {chunk.handle: server}
                return

    async def reduce(self, part):
        """Reduce a partition. If a server fails, forget its map output, so that it is redone."""
        servers = sorted(set(self.mapped.values()))
        worker = servers[part % len(servers)]
        try:
            answer = await self.call(worker, Reduce(part, self.mapped), timeout=1.0)
            self.reduced = self.reduced | {part: answer.found}
        except (TimeoutError, RemoteError) as error:
            lost_server = error.text if isinstance(error, RemoteError) else worker
            self.mapped = {
                handle: server for handle, server in self.mapped.items() if server != lost_server
            }
