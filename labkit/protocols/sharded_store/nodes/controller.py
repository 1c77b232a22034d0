"""The shard controller: a replicated state machine that says which group owns which shard."""

from msgspec import json

from labkit import Message, on
from labkit.protocols.sharded_store.nodes.group import Replica

SHARDS = range(10)


class Configuration(Message):
    """Who owns what. The controller counts its configurations, from 1."""

    number: int = 0
    groups: list[str] = []
    owners: dict[int, str] = {}  # shard: group


class Join(Message):
    """From an administrator: this group takes its share of the shards from now on."""

    group: str


class Leave(Message):
    """From an administrator: this group gives all of its shards away."""

    group: str


class Move(Message):
    """From an administrator: this shard belongs to this group from now on."""

    shard: int
    to: str


class Query(Message):
    """From anybody: the configuration of this number; the newest if it has none."""

    number: int | None = None


class Configurations(Message):
    """All that the controller knows."""

    all: list[Configuration] = []


class Controller(Replica):
    """A server of the shard controller."""

    COMMANDS = Join | Leave | Move

    def state(self):
        """The state for a snapshot: all configurations."""
        return Configurations(all=self.configurations)

    def restore(self, state):
        """Restore the configurations from the JSON `state` of a snapshot."""
        self.configurations = json.decode(state, type=Configurations).all or [Configuration()]

    @on(Join, Leave, Move)
    def change(self, msg, sender):
        """Replicate an administrator's request, and answer with the new configuration."""
        return self.propose(msg)

    @on(Query)
    def query(self, msg, sender):
        """Any server of the controller may answer: it does no harm if a group hears of a
        configuration late.
        """
        known = self.configurations
        return known[-1 if msg.number is None else min(msg.number, len(known) - 1)]

    def apply(self, command):
        """Create the next configuration if `command` changes anything. Commands are idempotent."""
        now = self.configurations[-1]
        groups = now.groups
        owners = now.owners
        match command:
            case Join(group):
                groups = sorted({*groups, group})
                owners = balanced(owners, groups)
            case Leave(group):
                groups = [other for other in groups if other != group] or groups
                owners = balanced(owners, groups)
            case Move(shard, to) if to in groups and shard in owners:
                owners = owners | {shard: to}
        if (groups, owners) != (now.groups, now.owners):
            new = Configuration(number=now.number + 1, groups=groups, owners=owners)
            self.configurations = [*self.configurations, new]
        return self.configurations[-1]


def balanced(owners, groups):
    """Assign the shards to the groups as evenly as possible, moving as few as possible."""
    shares = {group: [shard for shard in owners if owners[shard] == group] for group in groups}
    homeless = [shard for shard in SHARDS if owners.get(shard) not in groups]
    while homeless or max(map(len, shares.values())) > min(map(len, shares.values())) + 1:
        poorest = min(groups, key=lambda group: len(shares[group]))
        richest = max(groups, key=lambda group: len(shares[group]))
        shares[poorest].append((homeless or shares[richest]).pop())
    return {shard: group for group in groups for shard in shares[group]}
