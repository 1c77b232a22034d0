"""Mutants of the replicas of CRDTs."""

from __future__ import annotations

from labkit.authoring.variants import Mutant
from labkit.protocols.crdt import CounterReplica, LWWMap, MapReplica, SetReplica


class SharesOneCount(CounterReplica):
    """All replicas increment the same entry, so a merge keeps only the larger of two concurrent
    increments.
    """

    def increment(self, msg, sender):
        return self.keep(self.payload.increment("all", msg.amount))


class TrustsItsClock(MapReplica):
    """A write can get an earlier timestamp than the one that it replaces."""

    def assign(self, msg, sender):
        return self.keep(self.payload.merge(LWWMap({msg.key: (self.now, self.id, msg.value)})))


class SkipsPresentElements(SetReplica):
    """An add of an element that is present gets no tag, so a concurrent remove wins."""

    def add(self, msg, sender):
        return self.keep(self.payload) if msg.element in self.value else super().add(msg, sender)


class Silent(SetReplica):
    """There is no anti-entropy."""

    def gossip(self):
        pass


MUTANTS = (
    Mutant("shares one count", SharesOneCount, {"adversary": "Specification"}),
    Mutant("trusts its clock", TrustsItsClock, {"adversary": "Specification"}, seed=4),
    Mutant("skips present elements", SkipsPresentElements, {"adversary": "Specification"}, seed=2),
    Mutant("silent", Silent, {"adversary": "Convergence"}, seed=1),
)
