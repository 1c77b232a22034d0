"""When faults happen in a run of a search.

A workload that injects faults, with `s.attack` or otherwise, is run as it is written. Any other
workload is attacked from its start. Then the faults are repaired, and a calm period follows.

The search tells the two apart by rehearsing the workload with fixed seeds and without faults. So a
run remains a function of the program, the workload, the model and its own seed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any

from labkit.check.runs.rules import Rule
from labkit.engine.trace.trace import Trace
from labkit.explore.runs.properties import Property
from labkit.explore.scenarios.scenario import Activity, Condition, Scenario
from labkit.explore.scenarios.script import Script
from labkit.explore.scenarios.system_model import SystemModel

Workload = Callable[[Scenario], Any] | Script

# A workload may inject faults with only some seeds, so it is rehearsed with several.
REHEARSAL_SEEDS = range(4)
# One seed in so many gets no faults: some bugs need a long undisturbed run, and the first run of a
# search should show a bug that needs no fault without any.
FAULT_FREE_PERIOD = 10

# The following are in virtual seconds.
# Attacks of these lengths suit protocols whose timeouts are a few tenths of a second. Other attacks
# are as long as the program was busy in the rehearsal, so that faults also hit a short exchange.
STANDARD_ATTACKS = (2.0, 4.0)
SHORTEST_ATTACK = 0.05  # a round trip at the default latency
# After the repair, the workload's activities get this long to finish. Then they are stopped, and
# the cluster gets as long again to settle. It is ten election timeouts of a typical Raft.
CALM = 3.0
# How often a rehearsal checks that activities get their turn.
HEARTBEAT_INTERVAL = 0.05


@dataclass(frozen=True)
class Rehearsal:
    """What runs of a workload without added faults have shown.

    Attributes:
        attacks_with: The model that the workload passed to `s.attack`, if it called that.
        injects_faults: Whether it attacked, or injected a fault in another way.
        busy_seconds: The virtual time of the last change of a node's state or reply to a client.
        bypasses_scenario: Whether it let time pass without the scenario, as `s.cluster.run` does.
    """

    attacks_with: SystemModel | None = None
    injects_faults: bool = False
    busy_seconds: float = 0.0
    bypasses_scenario: bool = False


class AttackReached(BaseException):
    """Ends a rehearsal at the workload's first attack."""

    def __init__(self, model: SystemModel | None):
        self.model = model


class RehearsedScenario(Scenario):
    """A scenario that stops at `attack`, and notices time that passes without its activities."""

    was_bypassed = False

    def attack(self, model: Any = None, *args: Any, **options: Any) -> None:
        """Raise `AttackReached`."""
        raise AttackReached(model if isinstance(model, SystemModel) else self.model)

    def attacking(self, model: Any = None, *args: Any, **options: Any) -> Any:
        """Raise `AttackReached`."""
        self.attack(model)

    def heartbeat(self) -> Activity:
        """Set `was_bypassed` if this activity is ever resumed late."""
        due = 0.0
        while self.now <= due:
            due = self.now + HEARTBEAT_INTERVAL
            yield HEARTBEAT_INTERVAL
        self.was_bypassed = True


class AttackedScenario(Scenario):
    """A scenario whose workload does not know when the faults end, so its expectations must wait.

    Attributes:
        recovered_at: The virtual time by which a correct program has recovered from the attack.
    """

    recovered_at = 0.0

    def wait_until(self, condition: Condition, timeout: float, **options: Any) -> Any:
        """Like `Scenario.wait_until`, but an expectation's time runs only from `recovered_at`."""
        if options.get("expecting") is not None:
            timeout += max(0.0, self.recovered_at - self.now)
        return super().wait_until(condition, timeout, **options)


def busy_seconds(trace: Trace) -> float:
    """Return the time of the last change of a node's state or reply to a client."""
    return max((event.time for event in trace.select("state", "ok")), default=0.0)


def attack_seconds(s: Scenario, rehearsal: Rehearsal) -> float:
    """Draw the length of the attack on a workload that injects no faults. 0 means no attack."""
    if s.cluster.seed % FAULT_FREE_PERIOD == 0:
        return 0.0
    busy = max(round(rehearsal.busy_seconds, 3), SHORTEST_ATTACK)
    return s.rng("length of the attack").choice([busy, busy, 2 * busy, *STANDARD_ATTACKS])


def calm_seconds(properties: Iterable[Property]) -> float:
    """Return how long a cluster is left to settle: long enough for every `on_stable` handler."""
    stable_periods = []
    for rule in properties:
        if isinstance(rule, Rule):
            stable_periods += [
                handler.key for handler in rule.handlers if handler.trigger == "stable"
            ]
    # A period is stable only once delayed messages have arrived, which is soon after the repair.
    return max([CALM, *(seconds + CALM / 2 for seconds in stable_periods)])
