"""The guarantees of the unit "All or nothing"."""

from labkit.authoring import Adversary, Scenario
from labkit.explore import Delays, NodeLoss, Pauses, SystemModel
from labkit.protocols.three_phase_commit import Participant
from notebooks.support.atomic_commit.steps import all_decide, both_or_none, decided, one_decision

# The unit's two-phase commit has neither a log nor retries. Those are the subject of its lab.
SLOW_NETWORK = SystemModel(
    clusters={"agency": "Careful", "airline": "Holding", "hotel": "Holding"},
    faults=(Delays(), Pauses()),
)
CRASH_STOP = SystemModel(
    clusters={"agency": "ThreePhaseAgency", "airline": "Cooperative", "hotel": "Cooperative"},
    faults=(NodeLoss(at_most=2),),
)


def slow_summer(s: Scenario) -> None:
    """Book all trips while their messages overtake each other."""
    s.attack(seconds=0.3)
    s.wait(3.0)


def early_crashes(s: Scenario) -> None:
    """Crash the coordinator, and perhaps a company, before a termination protocol can begin.

    The moments are drawn here, so that most of them fall within the short transaction.
    """
    victims = ["agency", s.random.choice([None, None, "airline", "hotel"])]
    s.random.shuffle(victims)
    for victim in victims:
        s.wait(0.0, up_to=Participant.DECISION_TIMEOUT / 3)
        s.crash(victim)
    s.wait(2.0)


GUARANTEES = (
    Adversary(1, CRASH_STOP, early_crashes, (one_decision, all_decide), runs=2000),
    Adversary(1, SLOW_NETWORK, slow_summer, (both_or_none, decided), runs=150),
)
