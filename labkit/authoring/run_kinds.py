"""The kinds of an adversary's runs: usual, wide and old.

Most bugs show soonest in short runs with a few clients on a key or two. But a table of a fixed size
overflows only under a wide workload, and a counter that is never reset does harm only in a cluster
that has been through many faults. So in each seven runs, one is wide, and one is wide and old.
"""

from __future__ import annotations

from dataclasses import replace

from labkit.explore.scenarios.attack import MIN_LONG_FAULT
from labkit.explore.scenarios.draws import Range
from labkit.explore.scenarios.nemeses import NodeLoss
from labkit.explore.scenarios.scenario import Scenario
from labkit.explore.scenarios.system_model import SystemModel

# Seven is prime, so each kind meets every value of a workload's shorter choices.
KINDS = ("usual", "usual", "usual", "wide", "usual", "usual", "old")
OLD_ATTACKS = Range(3, 6)
REPEATED_ATTACKS = (
    f"One cluster may be attacked up to {OLD_ATTACKS.high} times, with calm periods in between."
)
# A fault of so many virtual seconds exposes a node that gives up, and a backoff without a limit.
LONG_FAULT = Range(MIN_LONG_FAULT, 30.0)
# One usual run in 23 has such a fault, which makes a search hardly any longer. The number is prime,
# so that the fault meets every value of a workload's shorter choices.
HAS_LONG_FAULT = (*[False] * 22, True)


def is_wide(s: Scenario) -> bool:
    """Return whether this run of an adversary should draw its workload from the lab's ranges."""
    return s.draw(kind=KINDS) in ("wide", "old")


def is_old(s: Scenario) -> bool:
    """Return whether this run of an adversary attacks its cluster several times."""
    return bool(s.draw(kind=KINDS) == "old")


def attack_models(s: Scenario, model: SystemModel) -> list[SystemModel]:
    """Return the model for each attack of this run: several if it `is_old`, and otherwise one.

    Only the last attack may lose nodes for good, since a cluster without them cannot grow old.
    In a few of the usual runs, the attack ends with a `LONG_FAULT`, if the model allows one.
    A lab that calls this lists `REPEATED_ATTACKS` in `Assumptions.adversary`.
    """
    # A wide run has too many open requests for a long fault: retrying them all could use up the
    # run's budget of steps, even in a correct program.
    if not is_wide(s) and s.draw(has_long_fault=HAS_LONG_FAULT):
        return [replace(model, long_fault=LONG_FAULT.draw(s.rng("long fault's length")))]
    if not is_old(s):
        return [model]

    passing_faults = tuple(fault for fault in model.faults if not isinstance(fault, NodeLoss))
    earlier_attacks = s.draw(attacks=OLD_ATTACKS) - 1
    return [*[replace(model, faults=passing_faults)] * earlier_attacks, model]
