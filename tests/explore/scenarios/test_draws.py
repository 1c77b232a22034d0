"""Tests of `Scenario.draw`, and of the kinds of an adversary's runs."""

from collections import Counter
from contextlib import suppress
from itertools import product
from typing import Any

import pytest

from labkit import Cluster, Fault, Faults, Message, Node, on
from labkit.authoring import attack_models, is_old, is_wide
from labkit.check.histories.runner import collector_paused
from labkit.errors import LabkitError
from labkit.explore import (
    Crashes,
    Experiment,
    NodeLoss,
    Partitions,
    Plan,
    Range,
    Scenario,
    SystemModel,
    explore,
    retry,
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
    assert (sum(map(is_wide, runs)), sum(map(is_old, runs))) == (2, 1)
    for s in runs:
        *earlier_models, last_model = attack_models(s, model)
        assert last_model is model
        assert bool(earlier_models) == is_old(s)
        assert all(earlier.faults == (Crashes(),) for earlier in earlier_models)


@pytest.mark.parametrize(
    ("nemesis", "allows_long_fault"),
    [
        (Partitions(), True),
        (Crashes(), True),
        (Crashes(downtime=(0.0, 0.5)), False),
        (Crashes(at_once=1), False),
    ],
)
def test_some_runs_have_a_long_fault_if_the_model_allows_it(
    nemesis: Crashes | Partitions, allows_long_fault: bool
) -> None:
    usual_run, long_run = (Scenario(Cluster(Node, size=3, seed=seed), "test") for seed in (21, 22))
    for s in (usual_run, long_run):
        (model,) = attack_models(s, SystemModel(faults=(nemesis,)))
        s.attack(model, seconds=1.0)

    assert usual_run.now == pytest.approx(1.0)
    if allows_long_fault:
        *_, struck_at, repaired_at = sorted({fault.time for fault in long_run.cluster.faults})
        assert 2.0 <= round(repaired_at - struck_at, 6) <= 30.0
        assert long_run.running() == long_run.nodes()
    else:
        assert long_run.now == pytest.approx(1.0)


class Ping(Message):
    pass


class PilesUp(Node):
    """Starts one more loop of retransmissions twenty times a second, while its peer is silent."""

    def start(self) -> None:
        self.every(0.05, self.request)

    async def request(self) -> None:
        while True:
            with suppress(TimeoutError):
                await self.call(self.peers[0], Ping(), timeout=0.03)
                return

    @on(Ping)
    def answer(self, msg: Ping, sender: str) -> Ping:
        return msg


@pytest.mark.usefixtures("slow")
@collector_paused()  # as in a search: a collection of the tests' heap can look like an endless step
def test_a_long_fault_ends_before_piled_up_retries_exhaust_the_budget() -> None:
    model = SystemModel(faults=(Partitions(),), long_fault=30.0)

    def workload(s: Scenario) -> None:
        s.attack(model, seconds=0.5)
        s.wait(8.0)

    experiment = Experiment(
        {"n1": PilesUp, "n2": PilesUp}, workload, [], model=model, steps=100_000
    )
    run = experiment.run(Plan(0))
    assert (run.violation, run.ended) == (None, "")
    assert 10.0 < run.seconds < 30.0

    replay = experiment.run(Plan(0, faults=run.faults, scripted=True))
    assert replay.trace.digest() == run.trace.digest()

    # A quieter program could have recorded the fault at its full length.
    full_length = Faults([Fault(0.5, "partition", ["n1"], ["n2"]), Fault(30.5, "heal")])
    retrial = retry(experiment, Plan(0, faults=full_length, scripted=True), runs=0)
    assert retrial.violation is None
    assert retrial.account.startswith("The run that failed before could not be judged (it used up")
