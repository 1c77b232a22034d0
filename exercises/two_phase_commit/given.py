"""The given cells of two-phase-commit.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages. Click here to read them.
from asyncio import gather

from labkit import Cluster, Message, Node, on

OPENING = {"ann": 500, "bob": 500, "eve": 500}  # the opening balances at every bank


class Transfer(Message):
    # a client asks the coordinator to change all these accounts, or none of them
    changes: dict[str, dict[str, int]]  # bank -> account -> amount to add


class Outcome(Message):  # the reply to Transfer
    committed: bool


class Prepare(Message):  # the coordinator asks a participant for its vote
    transaction: str  # a unique id, which is never reused
    changes: dict[str, dict[str, int]]  # for all banks, so that each knows the other participants


class Vote(Message):  # the reply to Prepare; a yes vote is a promise
    transaction: str
    yes: bool


class Decision(Message):  # the outcome of a transaction
    transaction: str
    commit: bool


class Acknowledged(Message):  # a bank has applied the decision, and will never ask about it again
    transaction: str


class DecisionRequest(Message):  # a bank asks the coordinator or another bank for the decision
    transaction: str
