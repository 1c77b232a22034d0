"""Mutants of chain replication."""

from __future__ import annotations

from labkit.authoring.variants import Mutant
from labkit.protocols.chain_replication import Copy, Master, Server
from labkit.protocols.sessions import execute, execute_once


class RepliesTooEarly(Server):
    """The head replies before the tail has the update: a query that comes later may not find it."""

    def update(self, msg, sender):
        reply = super().update(msg, sender)
        return self._waiting.pop(self.number)[1] if self.number in self._waiting else reply


class AnswersQueriesAnywhere(Server):
    """Every server answers queries ("weak-chain" in section 5.1): one hears of an update, and the
    next one doesn't.
    """

    def query(self, msg, sender):
        return super().query(msg, sender) if self.role == "new" else execute(self.store, msg)


class ForgetsWhatItSent(Server):
    """There is no Sent list: what a server in the middle had received when it crashed never reaches
    its successor.
    """

    def forward(self, update):
        super().forward(update)
        self.sent = {}


class AcknowledgesTooEarly(Server):
    """A server acknowledges an update when it has it, not when the tail has."""

    def forward(self, update):
        super().forward(update)
        self.acknowledge(update.number)


class ProcessesOutOfOrder(Server):
    """A server processes updates in the order in which they arrive, not in the head's."""

    def updated(self, msg, sender):
        if sender == self.predecessor and self.role != "new":
            self.number = max(self.number, msg.number)
            execute_once(self.store, self.sessions, msg.client, msg.command)
            self.forward(msg)


class StaysTail(Server):
    """The old tail gives a new server a copy, and goes on as the tail: what comes later never
    reaches the new one.
    """

    def copy(self):
        super().copy()
        self.successor = None
        self.take_role()


class CopiesNoSessions(Server):
    """A new server gets the store without the sessions, so as the head it applies retries again."""

    def copy(self):
        self.send(self.successor, Copy(number=self.number, store=self.store, sessions={}))


class ReturnsToItsPlace(Server):
    """After a crash, a server resumes its old place in the chain, as if it had missed nothing."""

    def start(self):
        self.disk.clear()
        super().start()


class TakesSlowForFailed(Master):
    """The master removes servers that are only slow to tell that they live.

    They don't know, and go on.
    """

    FAILURE_TIMEOUT = 0.06


MUTANTS = (
    Mutant("replies too early", RepliesTooEarly, {"adversary": "Linearizability"}, seed=1),
    Mutant("answers queries anywhere", AnswersQueriesAnywhere, {"new tail": "Linearizability"}),
    Mutant("forgets what it sent", ForgetsWhatItSent, {"adversary": "Progress"}, seed=3),
    Mutant(
        "acknowledges too early", AcknowledgesTooEarly, {"adversary": "Linearizability"}, seed=1
    ),
    Mutant(
        "processes out of order", ProcessesOutOfOrder, {"adversary": "Update Propagation"}, seed=1
    ),
    Mutant("stays tail", StaysTail, {"new tail": "Linearizability"}),
    Mutant("copies no sessions", CopiesNoSessions, {"adversary": "Update Propagation"}, seed=5),
    Mutant("returns to its place", ReturnsToItsPlace, {"adversary": "Update Propagation"}, seed=2),
    Mutant("takes slow for failed", TakesSlowForFailed, {"adversary": "Linearizability"}, seed=11),
)
