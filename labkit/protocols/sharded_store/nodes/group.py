"""A group of servers that replicates any state machine with Raft."""

from functools import cache
from string import digits

from msgspec import json
from msgspec.structs import replace

from labkit import Node
from labkit.protocols.raft import Entry, Raft
from labkit.protocols.sessions import Refused

decoder = cache(json.Decoder)  # creating a decoder is slow, so there is one for each type


def group_of(id):
    """Return a server's group. The servers of the group "a" are called a1, a2 and a3."""
    return id.rstrip(digits)


class Log(Raft):
    """The Raft part of a server.

    It leaves the state machine to that server, and keeps commands and snapshots as JSON text.
    """

    # Lower than Raft's defaults, so that short runs take and install snapshots too.
    SNAPSHOT_AFTER = 16
    TRAILING = 4

    def apply_entry(self, entry):
        command = decoder(self.server.COMMANDS).decode(entry.command)
        return self.server.apply(command)

    def snapshot(self):
        snapshot = super().snapshot()
        state = json.encode(self.server.state()).decode()
        return replace(snapshot, store={"state": state})

    def restore(self):
        super().restore()
        self.server.restore(self.store.pop("state", "{}"))


class Replica(Node):
    """A server of a group. A subclass supplies the state machine.

    - `COMMANDS` is the union of the types of its commands.
    - `apply(command)` applies one, and returns the answer.
    - `state()` returns the whole state, for a snapshot.
    - `restore(state)` loads such a state from JSON. A new server gets "{}".
    """

    drawn = {"role": "raft.role"}

    def start(self):
        self._servers = {}  # group -> its servers
        for id in sorted([self.id, *self.peers]):
            self._servers.setdefault(group_of(id), []).append(id)
        self._group = group_of(self.id)
        self.raft = self.part("raft", Log, peers=self._servers[self._group], server=self)

    def propose(self, command):
        """Append a command to the group's log. The answer comes when it is applied."""
        if self.raft.role != "leader":
            return Refused(leader=self.raft.leader)
        entry = Entry(term=self.raft.term, command=json.encode(command).decode())
        return self.raft.append_entry(entry)
