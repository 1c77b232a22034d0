"""Mutants of the bully algorithm."""

from labkit.authoring.variants import Mutant
from labkit.protocols.bully import Bully


class NeverProbes(Bully):
    def watch(self):
        pass


class NeverStepsDown(Bully):
    def obey(self, msg, sender):
        if self.role != "leader":
            super().obey(msg, sender)


MUTANTS = (
    Mutant("never probes", NeverProbes, {"adversary": "Highest node leads"}, seed=2),
    Mutant("never steps down", NeverStepsDown, {"adversary": "One leader"}, seed=8),
)
