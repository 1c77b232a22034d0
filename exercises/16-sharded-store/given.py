"""The given cells of sharded-store.ipynb. `labkit release` generates this file."""

from typing import Any

from msgspec import json

from labkit import Cluster, Message, Node, on
from labkit.course import check, earlier

Raft = earlier("raft-log", "Raft")
Controller, Config, GetConfig, Join, Leave, Move, NOBODY, SHARDS, shard_of = earlier(
    "shards", "Controller", "Config", "GetConfig", "Join", "Leave", "Move", "NOBODY", "SHARDS", "shard_of"
)

GROUPS = {"a": ("a1", "a2", "a3"), "b": ("b1", "b2", "b3"), "c": ("c1", "c2", "c3")}


class Get(Message):  # read a key
    key: str


class Append(Message):  # write a word at its end
    key: str
    value: str


class Claim(Message):  # write a word into it, if nothing is there yet
    key: str
    value: str


class Transact(Message):  # a customer to any server: do all of this, or nothing
    serial: int  # Ann's transactions are 1, 2, 3, ... If she asks again, it's the same number
    commands: list[Get | Append | Claim]


class Outcome(Message):  # the answer
    committed: bool  # False: somebody else had claimed a key before
    answers: list[str]  # what each command's key holds now; none if it's off


def execute(data, command):
    """Do one command to a dict. Returns what the key holds now; or None if the key was claimed before."""
    if isinstance(command, Claim) and data.get(command.key):
        return None
    if not isinstance(command, Get):
        data[command.key] = data.get(command.key, "") + command.value
    return data.get(command.key, "")


class Do(Message):  # to a server: put this into your group's log
    command: str


class Done(Message):  # the answer: it is done, and this is what `apply` returned
    result: Any


class Elsewhere(Message):  # the answer of a server that doesn't lead
    leader: str | None


class Log(Raft):
    """Your Raft, as a part of a server."""

    def apply(self, index, entry):
        self.server.carry_out(index, *entry.split(" ", 1))


class Replica(Node):
    """A server of a group, with the log that the group keeps."""

    drawn = {"role": "raft.role"}

    def start(self):
        self.group = self.id[0]
        self.index = 0  # so much of the log is done here
        self._leaders = {}
        self._waiting = {}
        self.raft = self.part("raft", Log, peers=GROUPS[self.group], server=self)

    async def ask(self, group, command):
        """Put a command into the log of a group. Returns what `apply` returned for it there; None if no answer came."""
        for _ in range(3):
            server = self._leaders.get(group) or self.random.choice(GROUPS[group])
            try:
                answer = await self.call(server, Do(command=json.encode(command).decode()), timeout=0.15)
            except TimeoutError:
                answer = Elsewhere(leader=None)
            if isinstance(answer, Done):
                return answer.result
            self._leaders[group] = answer.leader

    @on(Do)
    def do(self, msg, sender):
        name = f"{self.id}/{self.random.random()}"
        if self.raft.propose(f"{name} {msg.command}") is None:
            return Elsewhere(leader=self.raft.leader)
        self._waiting[name] = later = self.later()
        return later

    def carry_out(self, index, name, command):
        result = self.apply(json.decode(command, type=self.COMMANDS))
        self.index = index
        if name in self._waiting:
            self.answer(self._waiting.pop(name), Done(result=result))
