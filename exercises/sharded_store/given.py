"""The given cells of sharded-store.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages, Controller and Replica. Click here to read them.
from hashlib import sha256
from typing import Any

from msgspec import json

from labkit import Cluster, Message, Node, on
from labkit.course import check, debug, why
from labkit.protocols.raft.nodes.part import RaftPart as Raft

SHARDS = 10


def shard_of(key):
    """The shard that a key is in, from 0 to 9."""
    return int.from_bytes(sha256(key.encode()).digest()[:8]) % SHARDS


class Join(Message):  # from the administrator: give this group its share of the shards
    server: str


class Leave(Message):  # this group will be switched off: give its shards to the others
    server: str


class Move(Message):  # assign one shard to the given group
    shard: int
    to: str


class GetConfig(Message):  # any node asks the controller for a configuration
    number: int | None = None  # None means the latest configuration


class Config(Message):  # the controller's reply to all of these
    number: int  # 1, 2, 3, ...
    servers: list[str]  # the groups that have joined and not left
    owners: list[str | None]  # indexed by shard


NOBODY = Config(number=0, servers=[], owners=[None] * SHARDS)  # before the first group joins


class Controller(Node):
    """Decides which group owns which shard. In its messages, a "server" is a whole group."""

    drawn = {"show": []}

    def start(self):
        self.configs = self.disk.get("configs", [NOBODY])  # indexed by their numbers

    @on(Join)
    def join(self, msg, sender):
        groups = self.configs[-1].servers
        if msg.server not in groups:
            self.deal(sorted([*groups, msg.server]))
        return self.configs[-1]

    @on(Leave)
    def leave(self, msg, sender):
        groups = self.configs[-1].servers
        if msg.server in groups:
            self.deal([group for group in groups if group != msg.server])
        return self.configs[-1]

    @on(Move)
    def move(self, msg, sender):
        owners = list(self.configs[-1].owners)
        if owners[msg.shard] != msg.to:
            owners[msg.shard] = msg.to
            self.add_config(self.configs[-1].servers, owners)
        return self.configs[-1]

    @on(GetConfig)
    def get_config(self, msg, sender):
        if msg.number is None or msg.number >= len(self.configs):
            return self.configs[-1]
        return self.configs[msg.number]

    def deal(self, groups):
        """Deal out all shards anew, like cards. This moves more of them than is necessary."""
        if groups:
            owners = [groups[shard % len(groups)] for shard in range(SHARDS)]
        else:
            owners = [None] * SHARDS
        self.add_config(groups, owners)

    def add_config(self, groups, owners):
        self.configs.append(Config(number=len(self.configs), servers=groups, owners=owners))
        self.disk["configs"] = self.configs


GROUPS = {"a": ("a1", "a2", "a3"), "b": ("b1", "b2", "b3"), "c": ("c1", "c2", "c3")}


class Get(Message):  # read a key
    key: str


class Append(Message):  # append a word to a key's value
    key: str
    value: str


class Claim(Message):  # write a word to a key, provided that the key is empty
    key: str
    value: str


class Transact(Message):  # a client asks any server to execute these commands atomically
    serial: int  # each client numbers its transactions 1, 2, 3, ...; a retry has the same number
    commands: list[Get | Append | Claim]


class Outcome(Message):  # the reply to Transact
    committed: bool  # False if a key was already claimed
    answers: list[str]  # the value of each command's key; empty if the transaction aborted


def execute(data, command):
    """Apply one command to a dict.

    Returns the key's new value, or None if the key was already claimed.
    """
    if isinstance(command, Claim) and data.get(command.key):
        return None
    if not isinstance(command, Get):
        data[command.key] = data.get(command.key, "") + command.value
    return data.get(command.key, "")


class Do(Message):  # asks a server to append a command to its group's log
    command: str


class Done(Message):  # the reply to Do, with the result of `apply`
    result: Any


class Elsewhere(Message):  # the reply from a server that is not the leader
    leader: str | None


class Log(Raft):
    """Raft, as a part of a server."""

    def apply(self, index, entry):
        """Pass a committed command to the server, with the name that `Replica.do` gave it."""
        name, command = entry.split(" ", 1)
        self.server.carry_out(index, name, command)


class Replica(Node):
    """A member of a replica group, with its copy of the group's log."""

    drawn = {"role": "raft.role", "show": []}

    def start(self):
        self.group = self.id[0]
        self.index = 0  # the index of the last applied entry
        self._leaders = {}
        self._waiting = {}
        self.raft = self.part("raft", Log, peers=GROUPS[self.group], server=self)

    async def ask(self, group, command):
        """Append a command to a group's log.

        Returns the result of `apply` there, or None if no reply arrived.
        """
        for _ in range(3):
            server = self._leaders.get(group) or self.random.choice(GROUPS[group])
            try:
                request = Do(command=json.encode(command).decode())
                answer = await self.call(server, request, timeout=0.15)
            except TimeoutError:
                answer = Elsewhere(leader=None)
            if isinstance(answer, Done):
                return answer.result
            self._leaders[group] = answer.leader

    @on(Do)
    def do(self, msg, sender):
        name = f"{self.id}/{self.random.random()}"  # identifies the entry when it is applied
        if self.raft.propose(f"{name} {msg.command}") is None:
            return Elsewhere(leader=self.raft.leader)
        later = self.later()
        self._waiting[name] = later
        return later

    def carry_out(self, index, name, command):
        result = self.apply(json.decode(command, type=self.COMMANDS))
        self.index = index
        if name in self._waiting:
            self.answer(self._waiting.pop(name), Done(result=result))
