"""The messages of the Google File System, and the base class of its servers."""

from labkit import Message, Node, RemoteError

CHUNK = 64  # the size of a chunk, in characters
PAD = "\0"  # fills the gap where a replica missed a write, and the rest of a chunk that is closed
MASTER = "master"  # "Clients use only the canonical name of the master" (section 5.1.3)
RPC_TIMEOUT = 0.2  # seconds for one round trip between two servers

# Error codes.
ABSENT = 20  # the file or chunk does not exist
RETRY = 11  # the request may succeed later


class Create(Message):
    """Asks the master to create a file, unless it exists."""

    name: str


class Delete(Message):
    """Asks the master to delete a file, if it exists."""

    name: str


class Done(Message):
    """The reply to a request that succeeded and has no result."""


class Locate(Message):
    """Asks the master where a chunk of a file is. An index of -1 means the last chunk.

    A writer may name the index after the last one, which creates that chunk.
    """

    name: str
    index: int
    write: bool = False


class Chunk(Message):
    """The location of a chunk. In a reply to a writer, the first server is the primary."""

    index: int
    handle: int
    version: int
    servers: list[str]


class Push(Message):
    """Data for a later write, which the receiver buffers and forwards to the servers in `then`."""

    id: str
    data: str
    then: list[str]


class Write(Message):
    """Asks the primary to write pushed data. An offset of None means a record append."""

    handle: int
    version: int
    id: str
    offset: int | None


class Written(Message):
    """Every replica has the data at this offset."""

    offset: int


class Full(Message):
    """The record does not fit, so the client must try the next chunk."""


class Apply(Message):
    """The primary tells a secondary what to write, and where. `serial` orders these writes."""

    handle: int
    version: int
    serial: int
    id: str
    offset: int


class Read(Message):
    """Asks a chunk server for a chunk, in this version or a later one."""

    handle: int
    version: int


class Data(Message):
    """The contents of a chunk."""

    text: str


class HeartBeat(Message):
    """A chunk server tells the master that it is alive, and the version of each of its chunks."""

    chunks: dict[int, int]


class Garbage(Message):
    """Tells a chunk server to delete these chunks, unless it has a newer version."""

    chunks: dict[int, int]


class Advance(Message):
    """Tells a chunk server to give its replica a new version, if it has at least the old one."""

    handle: int
    old: int
    new: int


class Lease(Message):
    """Makes the receiver the primary of a chunk for some seconds."""

    handle: int
    version: int
    secondaries: list[str]
    seconds: float


class Clone(Message):
    """Tells a chunk server to copy a chunk from another server."""

    handle: int
    version: int
    source: str


class Machine(Node):
    """The base class of the master, the chunk servers and the coordinator of MapReduce."""

    drawn = {"protocol": "gfs"}

    async def ask(self, server, msg, timeout=RPC_TIMEOUT):
        """Call `server` and return its reply; None after an error or `timeout` seconds."""
        try:
            return await self.call(server, msg, timeout=timeout)
        except TimeoutError, RemoteError:
            return None
