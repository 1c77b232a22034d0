"""A run that depends on its process is reported with the line, and no other run is."""

import dataclasses
import enum
import random

import pytest

from labkit import Cluster, Message, Node
from labkit.engine.stdlib.reproducibility import why_irreproducible
from labkit.explore import SystemModel, explore

NAMES = {"ada", "bob", "cy"}


class Colour(enum.Enum):
    RED = 1
    BLUE = 2


class Vote(Message):
    term: int


@dataclasses.dataclass(frozen=True)
class Key:
    value: object


def verdict_on(compute):
    class Computing(Node):
        def start(self):
            self.names = set(NAMES)
            self.harmless = sorted(name for name in self.names)
            self.result = compute()
            self.also_harmless = max(self.names)

    def run():
        cluster = Cluster(Computing, size=2, seed=1)
        cluster.run(1.0)
        assert not list(cluster.trace.select("error"))
        return cluster.trace.digest()

    return why_irreproducible(run)


ORDER_MATTERS = {
    "loop": lambda: [name.title() for name in NAMES],
    "list": lambda: random.choice([list(NAMES)]),
    "join": lambda: "".join(frozenset(NAMES)),
    "pop": lambda: set(NAMES).pop(),
    "tie": lambda: max({"ab", "cd"}, key=len),
    "tuples": lambda: next(iter({(1, "a"), (2, "b")})),
    "enums": lambda: tuple({Colour.RED, Colour.BLUE}),
    "messages": lambda: tuple({Vote(1), Vote(2)}),
    "dataclasses": lambda: tuple({Key("a"), Key("b")}),
}


@pytest.mark.parametrize("compute", ORDER_MATTERS.values(), ids=ORDER_MATTERS)
def test_a_set_whose_order_matters_is_reported_with_its_line(compute):
    verdict = verdict_on(compute)
    assert f"the order of a set (line {compute.__code__.co_firstlineno}, " in verdict
    assert "lambda: " in verdict and "sorted(...)" in verdict


HARMLESS = {
    "sorted": lambda: sorted(NAMES),
    "sum": lambda: sum(len(name) for name in NAMES),
    "another set": lambda: {name.upper() for name in NAMES},
    "numbers": lambda: list({3, 1, 2}),
    "dataclasses of numbers": lambda: list({Key(1), Key(2)}),
    "one item": lambda: list({"ada"}),
    "hash of a number": lambda: hash((1, 2)) % 7,
    "seeded modules": lambda: random.random(),
}


@pytest.mark.parametrize("compute", HARMLESS.values(), ids=HARMLESS)
def test_a_reproducible_run_is_not_reported(compute):
    assert verdict_on(compute) is None


def test_the_hash_of_a_string_is_reported():
    assert "the value of hash()" in verdict_on(lambda: hash("key") % 3)


def test_a_generator_from_outside_the_nodes_is_not_blamed_on_a_set():
    assert verdict_on(random.Random().random).startswith("Two runs with the same seed differ")


def test_sets_and_hashes_are_restored_after_an_error():
    def fail():
        raise ValueError

    before = (set.__iter__, set.pop, list.__init__, hash)
    with pytest.raises(ValueError):
        why_irreproducible(fail, outcome="digest")
    assert (set.__iter__, set.pop, list.__init__, hash) == before


@pytest.mark.parametrize("strategy", ["auto", "exhaustive"])
@pytest.mark.parametrize(("order", "warns"), [(list, True), (sorted, False)])
def test_a_search_warns_only_if_the_order_of_a_set_changes_a_run(strategy, order, warns):
    class Chooser(Node):
        def start(self):
            self.leader = order(NAMES)[0]

    options = {"strategy": strategy, "runs": 3, "workers": 1, "progress": False}
    report = explore(Chooser, model=SystemModel(asynchronous=True), **options)
    assert report.outcome == "holds"
    assert ("`self.leader = order(NAMES)[0]`" in report.text()) is warns
