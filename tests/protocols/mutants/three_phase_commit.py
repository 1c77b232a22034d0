"""Mutants of three-phase commit."""

from __future__ import annotations

from labkit.authoring.variants import Mutant
from labkit.protocols.three_phase_commit import Participant


class DecidesAlone(Participant):
    """Without the coordinator, a participant decides by its own state alone."""

    async def terminate(self):
        self.state = {"ready": "committed", "uncertain": "aborted"}.get(self.state, self.state)


class NeverTerminates(Participant):
    """A participant waits for the coordinator forever."""

    async def terminate(self):
        pass


MUTANTS = (
    Mutant("decides alone", DecidesAlone, {"adversary": "All or nothing"}, seed=1),
    Mutant("never terminates", NeverTerminates, {"adversary": "Non-blocking"}, seed=1),
)
