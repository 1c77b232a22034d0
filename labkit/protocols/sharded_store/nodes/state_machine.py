"""The deterministic state machine of a group: its shards, and its part in transactions.

A shard moves as a whole, with the locks on its keys and the votes on its clients' latest
transactions. So its next owner does not repeat what was already done. Only one group has a shard at
a time, and a group installs each move only once.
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
    """A transaction, identified by its client and serial number. A client runs one at a time."""

    client: str
    serial: int
    commands: list[Command]

    def shards(self):
        return sorted({shard_of(command.key) for command in self.commands})

    def keys(self):
        return {command.key for command in self.commands}


class Prepare(Message):
    """Phase 1: asks the owner of a shard whether it can do its part."""

    shard: int
    transaction: Transaction


class Vote(Message):
    """The answer to `Prepare`. A yes is a promise.

    `answers` holds the answers to the commands on this shard, by their position in the transaction.
    """

    serial: int
    yes: bool
    answers: dict[int, Answer] = {}


class Decision(Message):
    """Phase 2: tells the owner of a shard to commit or abort."""

    shard: int
    transaction: Transaction
    commit: bool


class Shard(Message):
    """A shard's data, and the state of the transactions on it."""

    data: dict[str, Any] = {}
    votes: dict[str, Vote] = {}  # client -> the vote on its latest transaction here
    prepared: dict[str, Transaction] = {}  # client -> its transaction that awaits a decision


class Install(Message):
    """Hands a shard to the group that owns it in the configuration `number`."""

    number: int
    shard: int
    content: Shard


class Remove(Message):
    """Deletes the old owner's copy of a shard, once the new owner has it."""

    number: int
    shard: int


class State(Message):
    """A group's state. `taken` has the number of the configuration in which it got each shard."""

    config: Configuration = Configuration()
    shards: dict[int, Shard] = {}
    taken: dict[int, int] = {}


class Owner(Replica):
    """A server of a group that owns shards.

    It serves the shards in `owns`: those that it has, and that `config` assigns to its group.
    """

    COMMANDS = Configuration | Install | Remove | Prepare | Decision

    def state(self):
        """The state for a snapshot: the configuration and the shards."""
        return State(config=self.config, shards=self._shards, taken=self._taken_in)

    def restore(self, state):
        """Restore the configuration and the shards from the JSON `state` of a snapshot."""
        snapshot = json.decode(state, type=State)
        self.config = snapshot.config
        self._shards = dict(snapshot.shards)
        self._taken_in = dict(snapshot.taken)
        self.owns = sorted(self._shards.keys() - self.leaving())

    def leaving(self):
        """The shards that now belong to other groups but are still stored here."""
        return [shard for shard in self._shards if self.config.owners[shard] != self._group]

    def apply(self, command):
        """Apply a command from the group's log. `Refused` tells the sender to try again later."""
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
            case Remove(number, shard) if self._taken_in[shard] < number:
                self._shards.pop(shard, None)
            case Configuration(number) if number > self.config.number and not self.leaving():
                self.configure(command)
        self.owns = sorted(self._shards.keys() - self.leaving())
        return Done()

    # --- Shards

    def configure(self, config):
        """Adopt a newer configuration. The first one creates the shards."""
        self.config = config
        if config.number == 1:
            for shard, group in config.owners.items():
                if group == self._group:
                    self.install(Install(number=1, shard=shard, content=Shard()))

    def install(self, command):
        """Install the shard in `command`, unless it is a duplicate."""
        if command.number > self._taken_in.get(command.shard, 0):
            self._shards[command.shard] = command.content
            self._taken_in[command.shard] = command.number

    # --- Transactions

    def prepare(self, number, transaction):
        """Vote once on `transaction` for shard `number`.

        A yes vote keeps its keys locked until the decision.
        """
        shard = self._shards[number]
        client = transaction.client
        serial = transaction.serial
        vote = shard.votes.get(client)
        if vote is not None and serial == vote.serial:
            return vote
        if vote is not None and serial < vote.serial:
            return Vote(serial=serial, yes=False)  # an old transaction, for which nobody waits
        if any(transaction.keys() & other.keys() for other in shard.prepared.values()):
            return Refused(leader=self.id)
        data, answers = self.execute(number, transaction)
        comparison_failed = Done(result=False) in answers.values()
        vote = Vote(serial=serial, yes=not comparison_failed, answers=answers)
        shard = replace(shard, votes=shard.votes | {client: vote})
        if vote.yes and transaction.shards() == [number]:
            shard = replace(shard, data=data)  # no other shard votes, so it commits at once
        elif vote.yes:
            shard = replace(shard, prepared=shard.prepared | {client: transaction})
        self._shards[number] = shard
        return vote

    def decide(self, number, transaction, commit):
        """Commit or abort a transaction on shard `number`, and unlock its keys."""
        shard = self._shards[number]
        if shard.prepared.get(transaction.client) == transaction:
            data = self.execute(number, transaction)[0] if commit else shard.data
            prepared = {
                client: other for client, other in shard.prepared.items() if other != transaction
            }
            self._shards[number] = replace(shard, data=data, prepared=prepared)
        return Done()

    def execute(self, number, transaction):
        """Run a transaction's commands on a copy of shard `number`. Return its data and answers."""
        data = dict(self._shards[number].data)
        answers = {}
        for position, command in enumerate(transaction.commands):
            if shard_of(command.key) == number:
                answers[position] = execute(data, command)
        return data, answers
