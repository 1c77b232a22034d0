"""Mutants of the replicas of CRDTs."""

from __future__ import annotations

from labkit.authoring.variants import Mutant
from labkit.protocols.crdt import SetReplica


class SkipsPresentElements(SetReplica):
    """An add of an element that is present gets no tag, so a concurrent remove wins."""

    def add(self, msg, sender):
        return self.keep(self.payload) if msg.element in self.value else super().add(msg, sender)


class Silent(SetReplica):
    """There is no anti-entropy."""

    def gossip(self):
        pass


MUTANTS = (
    Mutant("skips present elements", SkipsPresentElements, {"adversary": "Specification"}, seed=2),
    Mutant("silent", Silent, {"adversary": "Convergence"}, seed=1),
)
