"""The given cells of raft-election.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages. Click here to read them.
from labkit import Cluster, Message, Node, on


class RequestVote(Message):  # a candidate asks for a vote
    term: int
    candidate: str


class Vote(Message):  # the reply to RequestVote
    term: int
    granted: bool


class AppendEntries(Message):  # the leader's heartbeat
    term: int
    leader: str


class Appended(Message):  # the reply to a heartbeat
    term: int
    success: bool
