"""The guarantees of the unit "Sharding"."""

from labkit.authoring import Adversary, Past, Rule, Scenario, Violation
from labkit.explore import Delays, Duplicates, MessageLoss, Partitions, SystemModel
from notebooks.support.shards.steps import BASKET_ITEMS, nothing_missing, one_owner

# The boss gives the order once and never retries, so only the other links are unreliable.
UNRELIABLE = ("old", "new", "ann")
MODEL = SystemModel(
    clusters={"old": "Mover", "new": "Mover", "ann": "Ann", "boss": "Boss"},
    faults=tuple(fault(of=UNRELIABLE) for fault in (MessageLoss, Duplicates, Delays, Partitions)),
)

all_arrive = Rule("Progress", "In the end, new has each of Ann's items once.", "liveness")


@all_arrive.on_end
def _find_wrong_basket(past: Past) -> Violation | None:
    basket = past.state["new"]["basket"] or []
    if sorted(basket) == list(range(1, BASKET_ITEMS + 1)):
        return None
    return Violation(f"new has {len(basket)} items", ["new"])


def stormy_move(s: Scenario) -> None:
    """Attack the migration, and then give Ann the time to add all her items."""
    s.wait(0.4)
    s.attack(seconds=1.0)
    s.wait(6.0)


GUARANTEES = (Adversary(1, MODEL, stormy_move, (one_owner, nothing_missing, all_arrive), runs=300),)
