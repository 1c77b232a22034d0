"""Mutants of a balancer with health checks."""

from __future__ import annotations

from labkit.authoring.variants import Mutant
from tests.protocols.scenarios.load_balancing import Checking


class NeverRetries(Checking):
    """A request that times out is forgotten."""

    def try_another(self, request, server):
        pass


class RelaysEveryReply(Checking):
    """Late replies and duplicates reach the client too."""

    def answered(self, msg, sender):
        self.settle(msg.number, sender, succeeded=True)
        self.send("crowd", msg)


MUTANTS = (
    Mutant("never retries", NeverRetries, {"adversary": ("Recovery", "unserved")}),
    Mutant("relays every reply", RelaysEveryReply, {"adversary": "One answer"}),
)
