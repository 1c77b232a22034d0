"""Mutants of Paxos."""

from __future__ import annotations

from labkit.authoring.variants import Mutant
from tests.protocols.nodes.paxos import Accepted, Paxos, Promise


class IgnoresWhatWasAccepted(Paxos):
    """A proposer proposes its own value, whatever the promises report."""

    def value_to_propose(self):
        return self.wish


class TakesAnyAcceptedValue(Paxos):
    """A proposer takes the first accepted value that it hears of, not that of the highest-numbered
    proposal.
    """

    def value_to_propose(self):
        accepted = [value for n, value in self.promises.values() if n]
        return accepted[0] if accepted else self.wish


class TakesTheLowestBallot(Paxos):
    """A proposer takes the value of the lowest-numbered proposal among the promises."""

    def value_to_propose(self):
        accepted = [proposal for proposal in self.promises.values() if proposal[0]]
        return min(accepted)[1] if accepted else self.wish


class ForgetsItsPromise(Paxos):
    """The promise is not on stable storage, so a restarted acceptor accepts an old proposal."""

    def start(self):
        self.disk.pop("promised", None)
        super().start()


class ForgetsWhatItAccepted(Paxos):
    """What an acceptor accepted is not on stable storage: after a restart, it tells of nothing."""

    def start(self):
        self.disk.pop("accepted", None)
        super().start()


class ReusesNumbers(Paxos):
    """A proposer forgets in a crash which numbers it has tried, and proposes another value under an
    old one.
    """

    def start(self):
        super().start()
        self.tried = 0

    def next_number(self):
        everyone = sorted([*self.peers, self.id])
        return (self.tried // len(everyone) + 1) * len(everyone) + everyone.index(self.id)

    def prepare_request(self, msg, sender):
        if msg.n < self.promised:
            return None
        self.promised = self.disk["promised"] = msg.n
        return Promise(n=msg.n, accepted_n=self.accepted_n, accepted_value=self.accepted_value)


class SharesNumbers(Paxos):
    """Two proposers may choose the same number, and each counts the promises as its own."""

    def next_number(self):
        return max(self.tried, self.promised) + 1

    def prepare_request(self, msg, sender):
        if msg.n < self.promised:
            return None
        self.promised = self.disk["promised"] = msg.n
        return Promise(n=msg.n, accepted_n=self.accepted_n, accepted_value=self.accepted_value)


class BreaksItsPromise(Paxos):
    """An acceptor accepts a proposal although it has promised a greater number."""

    def accept_request(self, msg, sender):
        self.accepted_n, self.accepted_value = self.disk["accepted"] = msg.n, msg.value
        self.send_to_all(Accepted(n=msg.n, value=msg.value))


class HalfIsEnough(Paxos):
    """n // 2 is taken for a majority: two halves of four acceptors choose two values."""

    def majority(self):
        return (len(self.peers) + 1) // 2


class CountsOldPromises(Paxos):
    """Promises for a proposer's earlier number count for its next one."""

    def prepare(self):
        old = self.promises
        super().prepare()
        self.promises = old


class MixesProposals(Paxos):
    """A learner counts acceptances of different proposals together."""

    def learn(self, msg, sender):
        super().learn(Accepted(n=0, value=msg.value), sender)


MUTANTS = (
    Mutant("ignores what was accepted", IgnoresWhatWasAccepted, {"adversary": "Agreement"}),
    Mutant("takes any accepted value", TakesAnyAcceptedValue, {"two values": "Agreement"}, seed=6),
    Mutant("takes the lowest ballot", TakesTheLowestBallot, {"two values": "Agreement"}, seed=1),
    Mutant("forgets its promise", ForgetsItsPromise, {"adversary": "Agreement"}, seed=308),
    Mutant("forgets what it accepted", ForgetsWhatItAccepted, {"reboots": "Agreement"}),
    Mutant("reuses numbers", ReusesNumbers, {"reboots": "Agreement"}, seed=23),
    Mutant("shares numbers", SharesNumbers, {"adversary": "Agreement"}, seed=19),
    Mutant("breaks its promise", BreaksItsPromise, {"adversary": "Agreement"}, seed=10),
    Mutant("half is enough", HalfIsEnough, {"adversary": "Agreement"}, seed=2),
    Mutant("counts old promises", CountsOldPromises, {"adversary": "Agreement"}, seed=162),
    Mutant("mixes proposals", MixesProposals, {"adversary": "Agreement"}, seed=86),
)
