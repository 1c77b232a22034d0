"""What a group of servers replicates: its shards, and its part in transactions.

All of this is deterministic.

A shard moves as a whole, with the locks on its keys and the votes on its clients' latest
transactions: so what was done once isn't done again by the next owner. It goes from hand to hand
like a token, and nobody takes it over twice.
"""

from typing import Any
from zlib import crc32

from msgspec import json
from msgspec.structs import replace

from labkit import Message
from labkit.protocols.sessions import Answer, Command, Done, Refused, execute
from labkit.protocols.sharded_store.nodes.controller import SHARDS, Configuration
from labkit.protocols.sharded_store.nodes.group import Replica


def shard_of(key):
    """The shard that a key is in."""
    return crc32(key.encode()) % len(SHARDS)


class Transaction(Message):
    """A client does one transaction at a time, and counts them: that's its name."""

    client: str
    serial: int
    commands: list[Command]

    def shards(self):
        return sorted({shard_of(command.key) for command in self.commands})

    def keys(self):
        return {command.key for command in self.commands}


class Prepare(Message):
    """To the owner of a shard, first phase: can you do your part?"""

    shard: int
    transaction: Transaction


class Vote(Message):
    """The answer. A yes is a promise.

    `answers`: those to the commands on this shard, by their places.
    """

    serial: int
    yes: bool
    answers: dict[int, Answer] = {}


class Decision(Message):
    """Second phase: do it, or forget it."""

    shard: int
    transaction: Transaction
    commit: bool


class Shard(Message):
    """Everything about a shard."""

    data: dict[str, Any] = {}
    votes: dict[str, Vote] = {}  # client: the vote on its latest transaction here
    prepared: dict[str, Transaction] = {}  # client: what was promised and is not decided yet


class Install(Message):
    """From a shard's old owner to the new one: it's yours, by the configuration of this number."""

    number: int
    shard: int
    content: Shard


class Remove(Message):
    """The new owner has it."""

    number: int
    shard: int


class State(Message):
    """All that a group knows. `taken`: the number under which it last took over each shard."""

    config: Configuration = Configuration()
    shards: dict[int, Shard] = {}
    taken: dict[int, int] = {}


class Owner(Replica):
    """A server of a group that owns shards.

    It answers for those that it `owns`, by the configuration `config`.
    """

    COMMANDS = Configuration | Install | Remove | Prepare | Decision

    def state(self):
        """The state for a snapshot: the configuration and the shards."""
        return State(config=self.config, shards=self._shards, taken=self._taken)

    def restore(self, state):
        """Restore the configuration and the shards from the JSON `state` of a snapshot."""
        known = json.decode(state, type=State)
        self.config = known.config
        self._shards = dict(known.shards)
        self._taken = dict(known.taken)
        self.owns = sorted(self._shards.keys() - self.leaving())

    def leaving(self):
        """The shards that now belong to other groups but are still stored here."""
        return [shard for shard in self._shards if self.config.owners[shard] != self._group]

    def apply(self, command):
        """Apply a command that is in the log of this group. `Refused`: not now, ask again."""
        match command:
            case Prepare() | Decision() if command.shard not in self.owns:
                return Refused(leader=self.id)
            case Prepare():
                return self.prepare(command.shard, command.transaction)
            case Decision():
                return self.decide(command.shard, command.transaction, command.commit)
            case Install() if command.number > self.config.number:
                return Refused(leader=self.id)
            case Install():
                self.install(command)
            case Remove(number, shard) if self._taken[shard] < number:
                self._shards.pop(shard, None)
            case Configuration(number) if number > self.config.number and not self.leaving():
                self.configure(command)
        self.owns = sorted(self._shards.keys() - self.leaving())
        return Done()

    # --- shards

    def configure(self, config):
        """Adopt a newer configuration. The first one creates the shards."""
        self.config = config
        if config.number == 1:
            for shard, group in config.owners.items():
                if group == self._group:
                    self.install(Install(number=1, shard=shard, content=Shard()))

    def install(self, command):
        """Install the shard in `command`, unless it is a duplicate."""
        if command.number > self._taken.get(command.shard, 0):
            self._shards[command.shard] = command.content
            self._taken[command.shard] = command.number

    # --- transactions

    def prepare(self, number, transaction):
        """Vote once on `transaction` for shard `number`.

        A yes vote keeps its keys locked until the decision.
        """
        shard = self._shards[number]
        client = transaction.client
        serial = transaction.serial
        vote = shard.votes.get(client)
        if vote is not None and serial <= vote.serial:
            # nobody waits for it any more
            return vote if serial == vote.serial else Vote(serial=serial, yes=False)
        if any(transaction.keys() & other.keys() for other in shard.prepared.values()):
            return Refused(leader=self.id)
        data, answers = self.execute(number, transaction)
        vote = Vote(serial=serial, yes=Done(result=False) not in answers.values(), answers=answers)
        shard = replace(shard, votes=shard.votes | {client: vote})
        if vote.yes and transaction.shards() == [number]:
            shard = replace(shard, data=data)  # nobody else has a vote
        elif vote.yes:
            shard = replace(shard, prepared=shard.prepared | {client: transaction})
        self._shards[number] = shard
        return vote

    def decide(self, number, transaction, commit):
        """Apply `transaction` to shard `number` if `commit` is true, and unlock its keys in either
        case.
        """
        shard = self._shards[number]
        if shard.prepared.get(transaction.client) == transaction:
            data = self.execute(number, transaction)[0] if commit else shard.data
            prepared = {
                client: other for client, other in shard.prepared.items() if other != transaction
            }
            self._shards[number] = replace(shard, data=data, prepared=prepared)
        return Done()

    def execute(self, number, transaction):
        """The data that shard `number` would hold after its part of `transaction`, and the answers."""
        data = dict(self._shards[number].data)
        parts = [
            (place, each)
            for place, each in enumerate(transaction.commands)
            if shard_of(each.key) == number
        ]
        return data, {place: execute(data, command) for place, command in parts}
