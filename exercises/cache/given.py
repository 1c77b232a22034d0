"""The given cells of cache.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the clients' messages. Click here to read them.
import asyncio

from labkit import Cluster, Message, Node, on

STORE = "store"
DRIFT = 0.1  # in one real second, a clock advances by 0.9 to 1.1 seconds


class Read(Message):  # a client asks a cache for the value of a key
    key: str


class Value(Message):  # the reply to Read; a key that was never written has the value ""
    value: str


class Write(Message):  # a client asks a cache to change the value of a key
    key: str
    value: str


class Written(Message):  # the reply to Write
    pass
