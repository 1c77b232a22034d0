"""Shared-memory programs behave in a cluster as they do in the model checker."""

import pytest

from labkit.protocols.mutual_exclusion import Peterson
from labkit.shared_memory import play, run_together, search
from tests.shared_memory.programs import FromCompareAndSwap, SafeBakery


@pytest.mark.usefixtures("slow")
def test_peterson_keeps_mutual_exclusion_in_a_cluster():
    cluster = run_together(Peterson, 2, seed=3)
    cluster.run(5.0)
    phases = {}
    entered = 0
    for event in cluster.trace.select("state"):
        phases[event.node] = event.data.get("phase", phases.get(event.node))
        assert list(phases.values()).count("critical") < 2
        entered += event.data.get("phase") == "critical"
    assert entered > 10


@pytest.mark.parametrize("seed", range(5))
def test_memory_node_keeps_serving_when_a_flush_overtakes_the_timer_of_a_step(seed):
    cluster = run_together(Peterson, 2, seed=seed, buffered=True)
    cluster.run(3.0)
    assert not list(cluster.trace.select("error"))
    late_senders = {event.node for event in cluster.trace.select("send") if event.time > 2.5}
    assert late_senders == {"p0", "p1", "memory"}


def test_memory_node_exposes_the_objects_as_attributes():
    cluster = run_together(Peterson, 2, seed=1)
    cluster.run(1.0)
    memory = cluster.nodes["memory"]
    assert set(map(type, memory.flag)) == {bool}
    assert memory.turn in (0, 1)


def test_a_run_is_the_same_for_the_same_seed():
    digests = []
    for _ in range(2):
        cluster = run_together(SafeBakery, 3, seed=5, rounds=1)
        cluster.run(5.0)
        digests.append(cluster.trace.digest())
    assert digests[0] == digests[1]


def test_surviving_processes_agree_after_a_crash():
    cluster = run_together(FromCompareAndSwap, 3, seed=2)
    cluster.run(0.005)
    cluster.crash("p0")
    cluster.run(1.0)
    assert cluster.nodes["p1"].result == cluster.nodes["p2"].result


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("program", "n"), [(Peterson, 2), (SafeBakery, 2), (FromCompareAndSwap, 3)]
)
@pytest.mark.parametrize("seed", range(3))
def test_a_schedule_is_followed_by_the_cluster(program, n, seed):
    import random

    rng = random.Random(seed)
    schedule = []
    for _ in range(25):
        run = play(program, n, schedule, rounds=1)
        runnable = [me for me in range(n) if run.locals[me].step is not None]
        if not runnable:
            break
        schedule.append(rng.choice(runnable))
    run = play(program, n, schedule, rounds=1)
    cluster = run.cluster()
    assert (
        cluster.nodes["memory"]._model.values_by_name(cluster.nodes["memory"]._memory) == run.memory
    )
    assert [cluster.nodes[f"p{me}"].phase for me in range(n)] == run.phases


@pytest.mark.usefixtures("slow")
def test_cluster_replays_counterexamples_with_flushes_and_chosen_outcomes():
    class SafeTurn(Peterson):
        turn = SafeBakery.number.of

    for found in (
        search(Peterson, 2, buffered=True).counterexample,
        search(SafeTurn, 2).counterexample,
    ):
        cluster = found.run.cluster()
        assert [cluster.nodes[f"p{me}"].phase for me in range(2)] == ["critical", "critical"]
