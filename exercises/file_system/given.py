"""The given cells of file-system.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the clients' messages. Click here to read them.
import zlib

from labkit import Cluster, Message, Node, on
from labkit.course import check, debug, why


class Place(Message):  # to the master: where should this piece go? Sent again if storing it failed
    file: str
    piece: int


class Find(Message):  # to the master: which servers have this piece?
    file: str
    piece: int


class Chunk(Message):  # the reply to Place and Find: the chunk's number and its servers
    chunk: int
    servers: list[str]


class Remove(Message):  # to the master: delete this file
    file: str


class Removed(Message):  # the reply to Remove
    pass


class Store(Message):  # to a server: store this chunk, and forward it to the others
    chunk: int
    text: str
    others: list[str]


class Stored(Message):  # the reply, once all of them have stored it
    pass


class Fetch(Message):  # to a server: read this chunk
    chunk: int


class Text(Message):  # the reply; a server without the chunk does not reply
    text: str
