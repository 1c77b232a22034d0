"""Mutants of two-phase commit."""

from __future__ import annotations

from labkit.authoring.variants import Mutant
from labkit.protocols.two_phase_commit import (
    Acknowledged,
    Coordinator,
    Decision,
    Outcome,
    Participant,
    Vote,
)


class TellsBeforeItWrites(Coordinator):
    """The coordinator tells the decision to commit before it is on its log: after a crash, it
    presumes abort.
    """

    WRITE = 0.05

    def decide(self, transaction, decision):
        if decision == "abort":
            return super().decide(transaction, decision)
        self.votes = {other: votes for other, votes in self.votes.items() if other != transaction}
        self.unacknowledged = self.unacknowledged | {transaction: set(self.peers)}
        self.decision = self.decision | {transaction: decision}
        self.broadcast(Decision(transaction=transaction, decision=decision))
        self.answer(self._waiting.pop(transaction), Outcome(result=decision))
        self.after(self.WRITE, self.write_log, transaction, "commit")


class CommitsWithAMajority(Coordinator):
    """The coordinator commits when most have voted Yes, not all."""

    def all_voted_yes(self, transaction):
        return len(self.votes[transaction]) > len(self.peers) / 2


class PresumesCommit(Coordinator):
    """Of a transaction that it does not know, the coordinator says commit; its log is made to
    presume abort.
    """

    def decision_request(self, msg, sender):
        answer = super().decision_request(msg, sender)
        if answer is not None and msg.transaction not in self.decision:
            return Decision(transaction=msg.transaction, decision="commit")
        return answer


class ForgetsTooSoon(Coordinator):
    """The coordinator forgets a commit at the first acknowledgement: who asks later hears abort."""

    def acknowledged(self, msg, sender):
        if msg.transaction in self.unacknowledged:
            self.unacknowledged = {
                t: who for t, who in self.unacknowledged.items() if t != msg.transaction
            }
            self.log = {t: record for t, record in self.log.items() if t != msg.transaction}
            self.disk["log"] = self.log


class TellsOnce(Coordinator):
    """The decision is told once and never again: a participant that missed it may be blocked for
    ever.
    """

    def tell_again(self):
        pass

    def decision_request(self, msg, sender):
        return None


class AbortsAlone(Participant):
    """A participant that has voted Yes and hears nothing aborts by itself."""

    def ask(self, transaction):
        if self.log.get(transaction) == "yes":
            self.decide(transaction, "abort")


class CommitsAlone(Participant):
    """A participant that has voted Yes and hears nothing commits by itself."""

    def ask(self, transaction):
        if self.log.get(transaction) == "yes":
            self.decide(transaction, "commit")


class ForgetsItsVote(Participant):
    """The vote is not on the log: after a restart, the participant believes that it has not voted,
    and aborts.
    """

    def write_log(self, transaction, record):
        self.log = self.log | {transaction: record}
        if record != "yes":
            self.disk["log"] = {t: r for t, r in self.log.items() if r != "yes"}


class PromisesNothing(Participant):
    """A participant that is asked by another aborts and says so, though it has voted Yes itself."""

    def decision_request(self, msg, sender):
        if self.log.get(msg.transaction) == "yes":
            self.decide(msg.transaction, "abort")
        return super().decision_request(msg, sender)


class AbortsWithoutARecord(Participant):
    """Before it has voted, it says abort to one that asks, forgets it, and votes Yes when the
    request comes at last.
    """

    def decision_request(self, msg, sender):
        if msg.transaction not in self.log:
            return Decision(transaction=msg.transaction, decision="abort")
        return super().decision_request(msg, sender)


class NeverAsks(Participant):
    """An uncertain participant does not ask: of an abort, the coordinator never speaks again."""

    def ask(self, transaction):
        pass


class LetsDecisionsChange(Participant):
    """A vote request that comes twice is answered with No the second time."""

    def decided(self, msg, sender):
        if msg.transaction in self.writes:
            self.decide(msg.transaction, msg.decision)
        if msg.decision == "commit":
            self.send(self.coordinator(), Acknowledged(transaction=msg.transaction))

    def vote_request(self, msg, sender):
        if self.log.get(msg.transaction) == "yes":
            self.decide(msg.transaction, "abort")
            return Vote(transaction=msg.transaction, yes=False)
        return super().vote_request(msg, sender)


MUTANTS = (
    Mutant(
        "tells before it writes", TellsBeforeItWrites, {"adversary": "AC1, one decision"}, seed=55
    ),
    Mutant(
        "commits with a majority",
        CommitsWithAMajority,
        {"adversary": "AC3, commit needs every Yes"},
    ),
    Mutant("presumes commit", PresumesCommit, {"adversary": "AC1, one decision"}),
    Mutant("forgets too soon", ForgetsTooSoon, {"adversary": "AC1, one decision"}, seed=32),
    Mutant("tells once", TellsOnce, {"one client": "AC5, all decide"}, seed=2),
    Mutant("aborts alone", AbortsAlone, {"adversary": "AC1, one decision"}, seed=10),
    Mutant("commits alone", CommitsAlone, {"adversary": "AC3, commit needs every Yes"}),
    Mutant("forgets its vote", ForgetsItsVote, {"adversary": "AC1, one decision"}, seed=18),
    Mutant("promises nothing", PromisesNothing, {"adversary": "AC1, one decision"}, seed=10),
    Mutant(
        "aborts without a record", AbortsWithoutARecord, {"adversary": "AC1, one decision"}, seed=54
    ),
    Mutant("never asks", NeverAsks, {"one client": "AC5, all decide"}, seed=2),
    Mutant(
        "lets decisions change", LetsDecisionsChange, {"adversary": "AC1, one decision"}, seed=10
    ),
)
