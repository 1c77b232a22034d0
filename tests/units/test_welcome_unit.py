"""The tasks, guarantees and problems of the unit "Welcome"."""

from itertools import permutations, product
from statistics import mean

import pytest

from labkit import Cluster
from tests.harness.units import rejection, solved, violations

BURST = """
class Chatterbox(Villager):
    def tell(self):
        for _ in range(15):
            super().tell()
"""
COUNTS = """
class Considerate(Villager):
    async def tell(self):
        for _ in range(10):
            super().tell()
            await self.sleep(0.5)

    @on(Rumour)
    async def listen(self, msg, sender):
        if not self.heard:
            await self.tell()
"""
THANKS_ONCE = """
class Considerate(Considerate):
    @on(Rumour)
    def listen(self, msg, sender):
        if not self.heard:
            return super().listen(msg, sender)
"""
HASTY = "class Ada(Ada):\n    def start(self):\n        super().start()\n        self.give_up()"


@pytest.mark.usefixtures("sweep")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [
        ("rumour", BURST, "never heard"),
        ("patience", HASTY, "before even a healthy Bob"),
        ("peace and quiet", COUNTS, "n5 never heard"),
        ("peace and quiet", THANKS_ONCE, "still sends Rumour"),
    ],
    ids=["burst", "hasty", "counts", "thanks once"],
)
def test_a_wrong_answer_is_told_what_happened(step, code, expected):
    assert expected in rejection("welcome", step, code)


@pytest.mark.usefixtures("sweep")
def test_the_searches_catch_villagers_who_stop_too_early_or_never():
    assert "never heard" in violations("welcome", "class Chatterbox(Villager): pass")
    assert "still sends" in violations("welcome", THANKS_ONCE, depth=0.01)


def test_three_villagers_all_hear_in_half_of_the_patterns_of_loss():
    villager = solved("welcome")["Villager"]
    links = list(permutations(("n1", "n2", "n3"), 2))
    outcomes = []
    for losses in product((False, True), repeat=len(links)):
        village = Cluster(villager, size=3)
        for link, is_lost in zip(links, losses, strict=True):
            village.link(*link, cut=is_lost, one_way=True)
        village.run(0.5)
        outcomes.append(all(node.heard for node in village.nodes.values()))
    assert mean(outcomes) == 0.5


@pytest.mark.parametrize(("name", "hears"), [("Considerate", False), ("Chatterbox", True)])
def test_only_chatterboxes_tell_a_restarted_villager_again(name, hears):
    village = Cluster(solved("welcome")[name], size=3, seed=1)
    village.run(1.0)
    village.restart("n3")
    village.run(1.0)
    assert village.nodes["n3"].heard == hears
