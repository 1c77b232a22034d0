"""The given cells of gossip.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the clients' messages. Click here to read them.
from labkit import Cluster, Message, Node, on


class Add(Message):
    element: int


class AddOk(Message):
    pass


class Remove(Message):  # has no effect if the replica lacks the element
    element: int


class RemoveOk(Message):
    pass


class Read(Message):
    pass


class ReadOk(Message):
    value: list[int]  # each element once, in any order
