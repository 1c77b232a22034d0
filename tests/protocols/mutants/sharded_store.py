"""Mutants of a sharded store."""

from __future__ import annotations

from msgspec.structs import replace

from labkit.authoring.variants import Mutant
from labkit.protocols.sharded_store import Server


class ForgetsWhatWasDone(Server):
    """A shard moves without the votes on its clients' latest transactions: its new owner does a
    retry again.
    """

    def install(self, command):
        super().install(replace(command, content=replace(command.content, votes={})))


class LeavesLocksBehind(Server):
    """A shard moves without the locks on its keys: what was promised is forgotten."""

    def install(self, command):
        super().install(replace(command, content=replace(command.content, prepared={})))


class AnswersUntilItIsGone(Server):
    """The old owner of a shard answers for it until the new one has it: what is written meanwhile
    is lost.
    """

    def apply(self, command):
        answer = super().apply(command)
        self.owns = list(self._shards)
        return answer


class CommitsAnyway(Server):
    """The coordinator does not listen: it commits where the votes are yes, and leaves out the
    others.
    """

    def decide(self, number, transaction, commit):
        return super().decide(number, transaction, True)


class LocksNothing(Server):
    """What was promised isn't locked: others read and write between the two phases."""

    def prepare(self, number, transaction):
        shard = self._shards[number]
        self._shards[number] = replace(shard, prepared={})
        vote = super().prepare(number, transaction)
        after = self._shards[number]
        self._shards[number] = replace(after, prepared=shard.prepared | after.prepared)
        return vote


class NobodyGoesOn(Server):
    """If the coordinator crashes, nobody finishes its transactions: their keys stay locked."""

    def abandoned(self):
        return []


MUTANTS = (
    Mutant(
        "forgets what was done",
        ForgetsWhatWasDone,
        {"everything": "Strict serializability"},
        seed=6,
    ),
    Mutant(
        "leaves locks behind", LeavesLocksBehind, {"everything": "Strict serializability"}, seed=1
    ),
    Mutant("answers until it is gone", AnswersUntilItIsGone, {"quiet": "One owner"}),
    Mutant("commits anyway", CommitsAnyway, {"quiet": "Strict serializability"}, seed=1),
    Mutant("locks nothing", LocksNothing, {"quiet": "Strict serializability"}, seed=2),
    Mutant("nobody goes on", NobodyGoesOn, {"everything": "Progress"}, seed=1),
)
