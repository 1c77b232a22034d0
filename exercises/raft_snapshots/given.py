"""The given cells of raft-snapshots.ipynb. `labkit release` generates this file."""

# Run this cell: it defines raft-log's messages, and InstallSnapshot. Click here to read them.
from typing import Any

from labkit import Cluster, Message, Node, on
from labkit.course import check, debug, why


class Entry(Message):  # one entry of the log
    term: int  # the term in which the entry was created
    command: Any = None  # plain data: text, a number, a dict. None is a no-op


class RequestVote(Message):  # a candidate asks for a vote
    term: int
    candidate: str
    last_index: int  # the index of its last entry; 0 if it is empty
    last_term: int  # the term of its last entry; 0 if there is none


class Vote(Message):  # the reply to RequestVote
    term: int
    granted: bool


class AppendEntries(Message):  # the leader asks a follower to store entries
    term: int
    leader: str
    previous_index: int  # the index of the entry just before these; 0 if they are the first
    previous_term: int  # the term of that entry
    entries: list[Entry]
    commit_index: int  # the leader's log is committed up to here


class Appended(Message):  # the reply to AppendEntries
    term: int
    success: bool
    # on success, the logs match up to this index; on failure, resend the entries after it
    index: int


class Propose(Message):  # a client asks a server to append a command
    command: Any


class Proposed(Message):
    # the reply: the command's index if it commits, or None if this server is not the leader
    index: int | None


class InstallSnapshot(Message):  # from the leader to a follower that needs discarded entries
    term: int
    leader: str
    last_index: int  # the snapshot includes all commands up to this index
    last_term: int  # the term of the entry at that index
    state: Any  # the state that the service passed to compact
