"""The guarantees of the unit "Two-phase and three-phase commit"."""

from labkit.authoring import Adversary, Scenario
from labkit.explore import Delays, NodeLoss, Pauses, SystemModel
from labkit.protocols.three_phase_commit import Participant
from notebooks.support.atomic_commit.steps import all_decide, both_or_none, decided, one_decision

# The unit's two-phase commit has neither a log nor retries. Those are the subject of its lab.
SLOW_NETWORK = SystemModel(
    clusters={"agency": "TwoPhaseAgency", "airline": "Holding", "hotel": "Holding"},
    faults=(Delays(), Pauses()),
)
CRASH_STOP = SystemModel(
    clusters={
        "agency": "ThreePhaseAgency",
        "airline": "ThreePhaseCompany",
        "hotel": "ThreePhaseCompany",
    },
    faults=(NodeLoss(at_most=2),),
)


def slow_summer(s: Scenario) -> None:
    """Book all trips while their messages overtake each other."""
    s.attack(seconds=0.3)
    s.wait(3.0)


def permitted_crashes(s: Scenario) -> None:
    """Crash the coordinator at any time, and perhaps a company before the first timeout expires."""
    timeout = Participant.DECISION_TIMEOUT
    deadlines = {"agency": 2 * timeout}
    if company := s.random.choice([None, "airline", "hotel"]):
        deadlines[company] = timeout
    # The transaction is short, so half of the crashes are aimed at the time that it takes.
    moments = {
        victim: s.random.uniform(0.0, s.random.choice([timeout / 3, deadline]))
        for victim, deadline in deadlines.items()
    }
    for victim in sorted(moments, key=moments.__getitem__):
        s.wait(max(0.0, moments[victim] - s.now))
        s.crash(victim)
    s.wait(2.0)


GUARANTEES = (
    Adversary(1, CRASH_STOP, permitted_crashes, (one_decision, all_decide), runs=2000),
    Adversary(1, SLOW_NETWORK, slow_summer, (both_or_none, decided), runs=150),
)
