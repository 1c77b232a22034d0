"""The messages of the Google File System, and the base class of its servers."""

from labkit import Message, Node, RemoteError

CHUNK = 64  # characters
# stands where a replica has missed something, and at the end of a chunk that was too full
PAD = "\0"
MASTER = "master"  # "Clients use only the canonical name of the master" (section 5.1.3)
# codes of errors: there is no such thing; not now
ABSENT = 20
RETRY = 11


class Create(Message):
    name: str


class Delete(Message):
    name: str


class Done(Message):
    pass


class Locate(Message):
    """Where is this chunk of the file? -1 means the last one.

    For writing, the one after the last is made.
    """

    name: str
    index: int
    write: bool = False


class Chunk(Message):
    """Who has it. If it's for writing, the first server is the primary."""

    index: int
    handle: int
    version: int
    servers: list[str]


class Push(Message):
    """Data on its way along a chain of servers. Nothing is written yet."""

    id: str
    data: str
    then: list[str]


class Write(Message):
    """Asks the primary to write what was pushed; at this offset, or (None) at the end: a record
    append.
    """

    handle: int
    version: int
    id: str
    offset: int | None


class Written(Message):
    offset: int


class Full(Message):
    """The record doesn't fit: try the next chunk."""


class Apply(Message):
    """The primary tells its secondaries what to write, and where. It numbers these orders."""

    handle: int
    version: int
    serial: int
    id: str
    offset: int


class Read(Message):
    handle: int
    version: int


class Data(Message):
    text: str


class HeartBeat(Message):
    """A chunk server lives, and has these chunks, in these versions."""

    chunks: dict[int, int]


class Garbage(Message):
    """Chunks that nobody needs any more, up to these versions."""

    chunks: dict[int, int]


class Advance(Message):
    """Your replica gets a new version, if it has at least the old one."""

    handle: int
    old: int
    new: int


class Lease(Message):
    """For so many seconds, you are the primary of this chunk."""

    handle: int
    version: int
    secondaries: list[str]
    seconds: float


class Clone(Message):
    """Copy this chunk from another server."""

    handle: int
    version: int
    source: str


class Machine(Node):
    async def ask(self, server, msg, timeout=0.2):
        """Call `server` and return its reply; None after an error or `timeout` seconds."""
        try:
            return await self.call(server, msg, timeout=timeout)
        except (TimeoutError, RemoteError):
            return None
