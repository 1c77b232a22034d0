"""The guarantees of the unit "Global snapshots".

Its Chandy-Lamport algorithm is the library's, which the tests of the protocols search.
"""

from labkit.authoring import Adversary, Scenario
from labkit.explore import Delays, Pauses, SystemModel
from notebooks.support.snapshots.steps import BRANCHES, not_early

MODEL = SystemModel(
    clusters=dict.fromkeys(BRANCHES, "Clearing") | {"auditor": "Closing"},
    faults=(Delays(), Pauses()),
)


def slow_evening(s: Scenario) -> None:
    """Any message may be late, so the auditor has a deadline only once the delays have ended."""
    s.attack(seconds=2.0)
    s.wait_until(lambda: s.state("auditor")["closed"], timeout=10.0, expecting="the auditor closes")


GUARANTEES = (Adversary(1, MODEL, slow_evening, (not_early,), runs=200),)
