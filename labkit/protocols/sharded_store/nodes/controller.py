"""The shard controller: a replicated state machine that says which group owns which shard."""

from msgspec import json

from labkit import Message, on
from labkit.protocols.sharded_store.nodes.group import Replica

SHARDS = range(10)


class Configuration(Message):
    """An assignment of shards to groups. Configurations are numbered from 1."""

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
    """Asks for the configuration with this number, or for the newest one."""

    number: int | None = None


class Configurations(Message):
    """The controller's state: every configuration so far."""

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
        """Answer without consulting the log: it is harmless if a group learns of a change late."""
        if msg.number is None or msg.number >= len(self.configurations):
            return self.configurations[-1]
        return self.configurations[msg.number]

    def apply(self, command):
        """Create the next configuration if `command` changes anything. Commands are idempotent."""
        current = self.configurations[-1]
        groups = current.groups
        owners = current.owners
        match command:
            case Join(group):
                groups = sorted({*groups, group})
                owners = balanced(owners, groups)
            case Leave(group):
                groups = [other for other in groups if other != group] or groups
                owners = balanced(owners, groups)
            case Move(shard, to) if to in groups and shard in owners:
                owners = owners | {shard: to}
        if (groups, owners) != (current.groups, current.owners):
            new_config = Configuration(number=current.number + 1, groups=groups, owners=owners)
            self.configurations = [*self.configurations, new_config]
        return self.configurations[-1]


def balanced(owners, groups):
    """Assign the shards to the groups as evenly as possible, moving as few as possible."""
    shares = {group: [shard for shard in owners if owners[shard] == group] for group in groups}
    unassigned = [shard for shard in SHARDS if owners.get(shard) not in groups]
    while True:
        smallest = min(shares.values(), key=len)
        largest = max(shares.values(), key=len)
        if unassigned:
            smallest.append(unassigned.pop())
        elif len(largest) > len(smallest) + 1:
            smallest.append(largest.pop())
        else:
            break
    return {shard: group for group in groups for shard in shares[group]}
