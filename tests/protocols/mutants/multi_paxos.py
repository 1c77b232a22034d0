"""Mutants of Multi-Paxos."""

from __future__ import annotations

from labkit.authoring.variants import Mutant
from labkit.protocols.multi_paxos import Accepted, Entry, MultiPaxos
from labkit.protocols.sessions import Done, Refused


class BeginsAnew(MultiPaxos):
    """A new leader proposes nothing again: what its predecessor had got accepted may be chosen, and
    is overwritten.
    """

    def entry_to_propose(self, accepted):
        return Entry()


class TakesTheLowestNumber(MultiPaxos):
    """Of several proposals for the same instance, a new leader takes the lowest-numbered one."""

    def entry_to_propose(self, accepted):
        return min(accepted, key=lambda proposal: proposal.n).entry if accepted else Entry()


class LeavesGaps(MultiPaxos):
    """A new leader puts no no-ops into the gaps: whatever comes after one is never executed."""

    def propose(self, index, entry):
        if entry.command is not None:
            super().propose(index, entry)


class BreaksItsPromise(MultiPaxos):
    """An acceptor accepts a proposal although it has promised a greater number."""

    def accept_request(self, msg, sender):
        if msg.proposal.n >= self.promised:
            return super().accept_request(msg, sender)
        self.accept(msg.proposal)
        return Accepted(n=msg.proposal.n, index=msg.proposal.index)


class BelievesWhatItAccepted(MultiPaxos):
    """A server takes for chosen what it has accepted, though maybe from another leader."""

    def heard(self, msg, sender):
        accepted = {index: one for index, one in self.accepted.items() if index <= msg.chosen}
        self.accepted = self.accepted | {
            index: type(one)(index=index, n=msg.n, entry=one.entry)
            for index, one in accepted.items()
        }
        return super().heard(msg, sender)


class AnswersAtOnce(MultiPaxos):
    """The leader answers before the command is chosen."""

    def command(self, msg, sender):
        answer = super().command(msg, sender)
        return answer if isinstance(answer, Refused) or type(msg).__name__ == "Get" else Done()


class ReadsAlone(MultiPaxos):
    """A leader answers reads from its own store, though another may lead by now."""

    def command(self, msg, sender):
        if self.role == "leader" and type(msg).__name__ == "Get":
            return self.execute(Entry(command=msg, client=sender))
        return super().command(msg, sender)


MUTANTS = (
    Mutant("begins anew", BeginsAnew, {"gaps": "One command per index"}, seed=1),
    Mutant(
        "takes the lowest number", TakesTheLowestNumber, {"two entries": "One command per index"}
    ),
    Mutant("leaves gaps", LeavesGaps, {"gaps": "Progress"}, seed=11),
    Mutant("breaks its promise", BreaksItsPromise, {"gaps": "One command per index"}, seed=16),
    Mutant(
        "believes what it accepted",
        BelievesWhatItAccepted,
        {"adversary": "One command per index"},
        seed=2,
    ),
    Mutant("answers at once", AnswersAtOnce, {"gaps": "Linearizability"}),
    Mutant("reads alone", ReadsAlone, {"gaps": "Linearizability"}, seed=2),
)
