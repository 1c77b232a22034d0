from functools import partial

from hypothesis import given, settings
from hypothesis import strategies as st

from labkit import Cluster
from labkit.engine.descriptions import describe
from labkit.engine.faults import Fault, Faults
from labkit.engine.timetable import Timetable
from labkit.explore.candidates import minimal
from labkit.explore.causes import FAULTS, is_liveness, loop, past, steps
from labkit.explore.experiment import Experiment, Plan
from labkit.explore.shrinking import shrink
from labkit.explore.strategies import FirstRun, choose
from labkit.protocols.raft.invariants import election_safety
from tests.explore.samples import Forgetful, TellsOnce, all_learn, decide, elect

subsets = st.sets(st.integers(0, 40), max_size=6)


@given(st.integers(0, 41), subsets)
def test_minimal_keeps_exactly_the_needed_items(size, needed):
    needed = {item for item in needed if item < size}
    assert minimal(range(size), lambda items: needed <= set(items)) == sorted(needed)


@given(st.integers(1, 25), st.lists(subsets, min_size=1, max_size=4), st.integers(0, 3))
def test_the_result_fails_and_removing_any_one_item_makes_it_pass(size, causes, parity):
    """The condition has several causes and is not monotonic: a subset of a passing set may fail."""
    everything = list(range(size))

    def fails(items):
        return items == everything or (
            any(cause <= set(items) for cause in causes) and len(items) % 4 != parity
        )

    kept = minimal(everything, fails)
    assert fails(kept)
    assert kept == sorted(kept)
    assert not any(fails(kept[:n] + kept[n + 1 :]) for n in range(len(kept))) or kept == []


@given(st.integers(0, 200))
@settings(max_examples=20)
def test_finding_one_needed_item_among_many_takes_few_tries(place):
    tries = []

    def fails(items):
        tries.append(len(items))
        return place in items

    assert minimal(range(201), fails) == [place]
    assert len(tries) < 40


def experiment():
    return Experiment(partial(Cluster, Forgetful, 3), elect, [election_safety])


def first_violation():
    made = experiment()
    strategy = choose(
        "random", FirstRun.of(made.run(Plan(0, Faults()))), 0, ["crash", "partition", "delay"], 3
    )
    return next(
        run for n in range(2000) if (run := made.run(strategy.plan(n))).violation is not None
    )


def test_removing_any_fault_or_delivery_from_a_shrunk_run_makes_it_pass():
    run = first_violation()
    shrunk = shrink(experiment(), run, seconds=60)
    assert shrunk.complete
    plan = shrunk.plan
    assert isinstance(plan.schedule, Timetable)
    assert (
        len(steps(shrunk.run.trace, shrunk.run.violation))
        <= 14
        < len(steps(run.trace, run.violation))
    )
    until = shrunk.run.violation.time * 1.5 + 0.5

    def violated(plan):
        violation = experiment().run(plan, until).violation
        return violation is not None and violation.property == run.violation.property

    assert violated(plan)
    for n in range(len(plan.faults)):
        assert not violated(plan._replace(faults=Faults([*plan.faults[:n], *plan.faults[n + 1 :]])))
    given = plan.schedule.deliveries
    for n in range(len(given)):
        fewer = Timetable([*given[:n], *given[n + 1 :]], plan.schedule.rest)
        assert not violated(plan._replace(schedule=fewer))


def test_shrinking_stops_at_its_limits_and_keeps_the_best():
    run = first_violation()
    shrunk = shrink(experiment(), run, runs=10)
    assert not shrunk.complete and shrunk.runs == 10
    assert shrunk.run.violation.property == run.violation.property


def test_the_past_of_a_violation_is_closed_under_causes():
    run = first_violation()
    events = past(run.trace, run.violation)
    chosen = {event.seq for event in events}
    sent = {event.id: event for event in run.trace.select("send", "duplicate")}
    for event in events:
        if event.kind == "deliver":
            assert sent[event.id].seq in chosen
        if (
            event.node is not None
            and event.kind not in FAULTS
            and not (event.kind == "start" and event.id > 1)
        ):
            earlier = {
                e.seq
                for e in run.trace.select(node=event.node)
                if e.seq < event.seq and e.kind != "link"
            }
            assert earlier <= chosen
    assert {event.seq for event in steps(run.trace, run.violation)} <= chosen


def missed_decision():
    faults = Faults([Fault(0.14, "crash", "n2"), Fault(0.3, "restart", "n2")])
    run = Experiment(partial(Cluster, TellsOnce, 2), decide, [all_learn]).run(Plan(0, faults))
    return run.trace, run.violation


def test_a_crash_counts_as_a_step_even_if_it_only_prevents_a_delivery():
    trace, violation = missed_decision()
    told = [describe(event, trace) for event in steps(trace, violation)]
    assert "n2 crashes" in told and told[-1] == "n2 restarts"


def test_the_idle_loop_of_a_liveness_violation_is_not_counted_as_steps():
    trace, violation = missed_decision()
    assert is_liveness(trace, violation)
    stem = steps(trace, violation)
    idle = loop(trace, violation)
    assert {event.kind for event in idle} == {"deliver", "timer"}
    assert stem[-1].seq < idle[0].seq
    assert not any(event.kind == "timer" for event in stem), "heartbeats lead to no change"


def test_a_violation_of_safety_has_no_loop():
    run = first_violation()
    assert not is_liveness(run.trace, run.violation) and not loop(run.trace, run.violation)


def test_faults_injected_by_the_scenario_are_shrunk_too():
    def stormy(cluster):
        for one, other in (("n1", "n2"), ("n2", "n3"), ("n1", "n3")):
            cluster.run(0.3)
            cluster.restart(one)
            cluster.restart(other)
        cluster.run(0.5)

    made = Experiment(partial(Cluster, Forgetful, 3), stormy, [election_safety])
    run = next(
        run for seed in range(300) if (run := made.run(Plan(seed, Faults()))).violation is not None
    )
    shrunk = shrink(made, run, seconds=60)
    assert shrunk.plan.script is not None
    assert len(shrunk.plan.faults) < 4
    assert made.run(shrunk.plan).violation.property == run.violation.property
