"""Mutants of the elections in a ring."""

from labkit import on
from labkit.authoring.variants import Mutant
from labkit.protocols.ring_election.nodes import Elected, Election
from tests.protocols.scenarios.ring_election import ChangRoberts


class WinsTooSoon(ChangRoberts):
    @on(Election)
    def election(self, msg, sender):
        if msg.number < self.number:
            self.role = "leader"
        super().election(msg, sender)


class KeepsTheNews(ChangRoberts):
    @on(Elected)
    def elected(self, msg, sender):
        pass


MUTANTS = (
    Mutant("wins too soon", WinsTooSoon, {"adversary": "Unique leader"}, seed=1),
    Mutant("keeps the news", KeepsTheNews, {"adversary": "Termination"}, seed=2),
)
