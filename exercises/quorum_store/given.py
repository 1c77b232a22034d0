"""The given cells of quorum-store.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages. Click here to read them.
import asyncio

from labkit import Cluster, Message, Node, on

SERVERS = ["n1", "n2", "n3"]


class Read(Message):  # a user asks a client to read a key
    key: str


class Value(Message):  # the reply to Read
    value: str


class Write(Message):  # a user asks a client to write a key
    key: str
    value: str


class Written(Message):  # the reply to Write
    pass


class Query(Message):  # a client asks a server for its copy of a key
    key: str
    number: int = 0


class Update(Message):  # a client asks a server to store a value, unless it has a newer version
    key: str
    value: str
    version: tuple
    number: int = 0


class Copy(Message):  # the reply to Query and Update: the server's current copy
    key: str
    value: str
    version: tuple
    number: int = 0
