"""A group of servers that keep a common log: a state machine replicated by Raft, for any state
machine.
"""

from functools import cache
from string import digits

from msgspec import json
from msgspec.structs import replace

from labkit import Node
from labkit.protocols.raft import Entry, Raft
from labkit.protocols.sessions import Refused

decoder = cache(json.Decoder)


def group_of(id):
    """The servers of a group have its name and a number: a1, a2 and a3."""
    return id.rstrip(digits)


class Log(Raft):
    """The Raft in a server.

    It leaves the state machine to that server, and keeps commands and snapshots as text.
    """

    SNAPSHOT_AFTER = 16
    TRAILING = 4

    def apply_entry(self, entry):
        return self.server.apply(decoder(self.server.COMMANDS).decode(entry.command))

    def snapshot(self):
        return replace(
            super().snapshot(), store={"state": json.encode(self.server.state()).decode()}
        )

    def restore(self):
        super().restore()
        self.server.restore(self.store.pop("state", "{}"))


class Replica(Node):
    """A server of a group.

    `COMMANDS` are what its state machine takes, `apply(command)` applies one and returns the
    answer; `state()` is all that it knows, and `restore(state)` goes back to that, given as JSON;
    at first to "{}".
    """

    drawn = {"role": "raft.role"}

    def start(self):
        """On boot, and after every restart."""
        self._servers = {}  # group: its servers
        for id in sorted([self.id, *self.peers]):
            self._servers.setdefault(group_of(id), []).append(id)
        self._group = group_of(self.id)
        self.raft = self.part("raft", Log, peers=self._servers[self._group], server=self)

    def propose(self, command):
        """Append a command to the group's log. The answer comes when it is applied."""
        if self.raft.role != "leader":
            return Refused(leader=self.raft.leader)
        return self.raft.append_entry(
            Entry(term=self.raft.term, command=json.encode(command).decode())
        )
