"""The given cells of paxos.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages. Click here to read them.
from typing import Any

from labkit import Cluster, Message, Node, on


class Propose(Message):  # a client proposes a value for a slot, and asks which value was chosen
    slot: int
    value: Any  # plain data: text, a number, a dict


class Chosen(Message):  # the reply. Servers may also send it to each other
    slot: int
    value: Any


class Forget(Message):
    # from a client: this slot and all earlier ones will never be requested again
    slot: int


class Forgotten(Message):  # the reply to Forget
    slot: int


class Prepare(Message):  # phase 1: promise to accept no proposal below this number, in any slot
    n: int


class Accept(Message):  # phase 2: accept this value for this slot
    slot: int
    n: int
    value: Any


class Promise(Message):  # the reply to Prepare: the promise, and the proposals accepted so far
    n: int
    accepted: list[Accept]  # the highest-numbered proposal for each slot


class Accepted(Message):  # the reply to Accept
    slot: int
    n: int


class Refused(Message):
    # rejects a Prepare or an Accept; n is the number that the acceptor has promised
    n: int
