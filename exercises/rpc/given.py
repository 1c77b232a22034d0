"""The given cells of rpc.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages. Click here to read them.
from labkit import Cluster, Message, Node, on


class Get(Message):  # from a user to a client: read a key
    key: str


class Put(Message):  # set the key's value
    key: str
    value: str


class Append(Message):  # add this to the end of the key's value
    key: str
    value: str


class Request(Message):  # from a client to the server
    client: str
    number: int
    command: Get | Put | Append
    done: int = 0  # this client will never retry a request up to this number


class Reply(Message):  # from the server to a client, and from the client to its user
    number: int
    answer: str  # the key's value just after the command
