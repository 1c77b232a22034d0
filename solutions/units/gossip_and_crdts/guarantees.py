"""The guarantees of the unit "Gossip and CRDTs"."""

from labkit.authoring import Activity, Adversary, Past, Rule, Scenario, Step, Violation
from labkit.explore import Delays, Duplicates, MessageLoss, Partitions, SystemModel
from notebooks.support.gossip_and_crdts.steps import DOORS, ROUNDS, all_know

FAULTS = (MessageLoss(), Duplicates(), Delays(), Partitions())
MUSEUM = SystemModel(clusters=dict.fromkeys(DOORS, "CountingDoor"), faults=FAULTS)
GUIDES = SystemModel(clusters=dict.fromkeys(("n1", "n2", "n3", "n4"), "Puller"), faults=FAULTS)
ATTACK_SECONDS = 8.0


def visitors(s: Scenario) -> Activity:
    rng = s.rng("visitors")
    while True:
        s.invoke(s.idle_client(), rng.choice(DOORS), "Visitor")
        yield rng.uniform(0, 1.0)


def morning(s: Scenario) -> None:
    arrivals = s.spawn(visitors(s))
    s.attack(seconds=ATTACK_SECONDS)
    s.stop(arrivals)
    s.wait(ROUNDS)


def announcement(s: Scenario) -> None:
    s.invoke("desk", "n1", "Rumour", text="closing early")
    s.attack(seconds=ATTACK_SECONDS)
    s.wait(2 * ROUNDS)


counted_once = Rule("Counted once", "A count never falls, and never exceeds the visitors so far.")
all_counted = Rule("Convergence", "In the end, every door counts every visitor.", "liveness")


@counted_once.on_change("visitors")
def _find_wrong_count(past: Past, step: Step) -> Violation | None:
    old_count = step.before["visitors"] or 0
    count = step.after["visitors"]
    if old_count <= count <= len(past.calls):
        return None
    text = f"{step.node} goes from {old_count} to {count} of {len(past.calls)} visitors"
    return Violation(text, [step.node])


@all_counted.on_end
def _find_missed_visitor(past: Past) -> Violation | None:
    for door in DOORS:
        if past.state[door]["visitors"] != len(past.calls):
            return Violation(f"{door} does not count all {len(past.calls)} visitors", [door])
    return None


GUARANTEES = (
    Adversary(1, MUSEUM, morning, (counted_once, all_counted), runs=300),
    Adversary(1, GUIDES, announcement, (all_know,), runs=200),
)
