"""Tests of `Scenario.draw`, and of the kinds of an adversary's runs."""

from collections import Counter
from itertools import product
from typing import Any

import pytest

from labkit import Cluster, Node
from labkit.authoring import attack_models, is_long, is_old, is_wide
from labkit.errors import LabkitError
from labkit.explore import (
    Crashes,
    Experiment,
    NodeLoss,
    Plan,
    Range,
    Scenario,
    SystemModel,
    explore,
)


def scenarios(count: int) -> list[Scenario]:
    return [Scenario(Cluster(Node, size=1, seed=seed), "draws") for seed in range(count)]


def test_consecutive_runs_cover_every_combination_of_choices() -> None:
    drawn = [s.draw(victim=("a", "b"), keys=Range(3, 3), outage=range(3)) for s in scenarios(6)]
    assert sorted(drawn) == list(product("ab", [3], range(3)))


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("numbers", [Range(1, 1000), Range(0.0, 0.5)])
def test_a_range_gives_both_bounds_often_and_numbers_between_them(numbers: Range) -> None:
    counts = Counter(s.draw(size=numbers) for s in scenarios(100))
    assert min(counts[numbers.low], counts[numbers.high], len(counts)) > 10
    assert all(numbers.low <= size <= numbers.high for size in counts)
    assert {type(size) for size in counts} == {type(numbers.low)}


@pytest.mark.usefixtures("slow")
def test_replays_and_variations_draw_the_same() -> None:
    drawn = []

    def workload(s: Scenario) -> None:
        if s.cluster.scripted:
            s.draw(other=Range(0.0, 1.0), unrelated=(1, 2))
            s.random.random()
        drawn.append(s.draw(case=range(11), size=Range(0.0, 1.0)))

    experiment = Experiment(Node, workload, as_written=True)
    for seed in range(8):
        for plan in (Plan(seed), Plan(seed, scripted=True), Plan(seed, variation=1)):
            experiment.run(plan)
        assert drawn[-3] == drawn[-2] == drawn[-1]


def test_a_counterexample_shows_the_numbers_that_were_drawn() -> None:
    def workload(s: Scenario) -> None:
        assert s.draw(keys=Range(24, 24)) < 24

    report = explore(Node, workload, runs=1)
    assert "Seed 0 (keys=24)" in repr(report)


@pytest.mark.parametrize("option", [(), "xy", {1, 2}, 3, range(1000)])
def test_what_cannot_take_turns_is_refused(option: Any) -> None:
    with pytest.raises(LabkitError, match=r"s\.draw.*keys"):
        scenarios(1)[0].draw(keys=option)


@pytest.mark.parametrize("bounds", [(2, 1), (0, float("inf")), ("a", "b")])
def test_a_range_needs_two_finite_numbers_in_order(bounds: Any) -> None:
    with pytest.raises(LabkitError, match="two finite numbers"):
        Range(*bounds)


def test_only_an_old_run_attacks_several_times_and_it_loses_nodes_last() -> None:
    model = SystemModel(faults=(Crashes(), NodeLoss()))
    runs = scenarios(7)
    assert [sum(map(has_kind, runs)) for has_kind in (is_wide, is_long, is_old)] == [2, 1, 1]
    for s in runs:
        *earlier_models, last_model = attack_models(s, model)
        assert last_model.faults == model.faults
        assert bool(last_model.long_fault) == is_long(s)
        assert bool(earlier_models) == is_old(s)
        assert all(earlier.faults == (Crashes(),) for earlier in earlier_models)
