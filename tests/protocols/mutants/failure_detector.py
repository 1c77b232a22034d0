"""Mutants of the eventually perfect failure detector."""

from labkit.authoring.variants import Mutant
from tests.protocols.nodes.failure_detector import EventuallyPerfect


class NeverSuspects(EventuallyPerfect):
    def time_out(self, q):
        pass


class NeverRepents(EventuallyPerfect):
    def repent(self, q):
        pass


MUTANTS = (
    Mutant("never suspects", NeverSuspects, {"adversary": "Completeness"}),
    Mutant("never repents", NeverRepents, {"adversary": "Eventual accuracy"}, seed=1),
)
