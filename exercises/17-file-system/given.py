"""The given cells of file-system.ipynb. `labkit release` generates this file."""

import zlib

from labkit import Cluster, Message, Node, on
from labkit.course import check


class Place(Message):  # to the master: where shall this piece go? Asked again if storing it didn't work
    file: str
    piece: int


class Find(Message):  # to the master: who has this piece?
    file: str
    piece: int


class Chunk(Message):  # the answer to both: its number, and the servers
    chunk: int
    servers: list[str]


class Remove(Message):  # to the master: nobody needs this file any more
    file: str


class Removed(Message):  # the answer
    pass


class Store(Message):  # to a server: keep this, and pass it on to the others
    chunk: int
    text: str
    others: list[str]


class Stored(Message):  # the answer: all of them have it
    pass


class Fetch(Message):  # to a server: what's in this chunk?
    chunk: int


class Text(Message):  # the answer. Whoever doesn't have it doesn't answer
    text: str
