"""The cell of "Moves as Python" repeats a run, or says that it does not."""

import math
from random import Random
from typing import Any

import networkx as nx
import pytest

from labkit import Cluster, Fault, LabkitError, Message, Node, latency, on
from labkit.engine.faults.message_faults import in_flight
from labkit.protocols import raft, sessions
from labkit.view.moves import WARNING, moves_as_python
from labkit.view.player_faults import PlayerFault, fork_at, fork_with_fault, inject_now


class Parcel(Message):
    contents: Any = 0


class Depot(Node):
    @on(Parcel)
    def parcel(self, msg, sender):
        self.contents = repr(msg.contents)
        assert msg.contents != "broken"


def assert_is_repeated(cluster: Cluster, **names: Any) -> None:
    code = moves_as_python(cluster)
    exec(code.removesuffix("scene.view(at=0)"), names)
    assert names["scene"].trace.digest() == cluster.trace.digest(), code
    assert WARNING not in code


def random_click(cluster: Cluster, rng: Random) -> PlayerFault:
    node, other, third = rng.sample(["n1", "n2", "n3"], 3)
    node_actions = ("crash", "restart", "pause", "resume", "expire_timer")
    clicks = [PlayerFault(action, [node], {}) for action in node_actions]
    clicks += [
        PlayerFault("partition", [[node], [other, third]], {}),
        PlayerFault("heal", [], {}),
        PlayerFault("link", [node, other], {"clog": True, "one_way": True}),
        PlayerFault("slow", [node], {"seconds": 0.01}),
    ]
    for message in in_flight(cluster.network)[:1]:
        clicks += [PlayerFault(action, [message.id], {}) for action in ("drop", "deliver")]
        clicks.append(PlayerFault("delay", [message.id], {"seconds": 0.1}))
    return rng.choice(clicks)


def run_random_cell(cluster: Cluster, rng: Random) -> None:
    node = rng.choice(cluster.ids)
    client = cluster.client(f"c{rng.randrange(4)}")
    length = len(cluster.trace) + rng.randrange(20)
    cells = [
        lambda: cluster.run(until=lambda _: len(cluster.trace) > length, limit=0.5),
        lambda: client.invoke(node, sessions.Put("x", length), timeout=None),
        lambda: client.call(node, sessions.Get("x"), timeout=0.1),
        lambda: cluster.link(client.id, latency=latency.Exponential(mean=0.02)),
        lambda: cluster.link(latency=(0.0, 0.01), loss=0.1),
        lambda: cluster.clock(node, drift=0.1),
        lambda: cluster.inject([Fault(cluster.now + rng.choice([0, 0.05]), "restart", node)]),
        lambda: cluster.inject([Fault(cluster.now, "crash", node, when=("send", node, 2))]),
        cluster.keep_messages,
    ]
    rng.choice(cells)()


def random_move(cluster: Cluster, rng: Random) -> Cluster:
    """Make a move, and return the cluster that is then on screen."""
    match rng.choice(["play", "click", "cell", "cell", "rewind"]):
        case "play":
            cluster.advance(cluster.now + rng.uniform(0, 0.3))
        case "click":
            inject_now(cluster, random_click(cluster, rng))
        case "cell":
            run_random_cell(cluster, rng)
        case "rewind" if len(cluster.trace):
            count = max(1, len(cluster.trace) - rng.randrange(20))
            time = cluster.trace[count - 1].time
            fork = fork_at(cluster, time, count)
            if rng.random() < 0.5:
                return fork
            return fork_with_fault(cluster, time, count, random_click(fork, rng))
    return cluster


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("delay", [0.0, 0.01, latency.DEFAULT])  # Constants make steps coincide.
def test_random_clicks_cells_and_rewinds_are_repeated(delay):
    for seed in range(30):
        rng = Random(seed)
        cluster = Cluster(raft.RaftLog, size=3, seed=seed, latency=delay)
        for _ in range(25):
            try:
                cluster = random_move(cluster, rng)
            except (LabkitError, TimeoutError) as error:  # A refused move must leave no mark.
                assert "cannot be forked" not in str(error)
        assert_is_repeated(cluster)


def test_the_cell_reads_like_one_written_by_hand():
    cluster = Cluster(raft.RaftLog, size=3, seed=7)
    cluster.run(0)
    cluster.link(loss=0.1)
    cluster.run(0.1)
    cluster.expire_timer("n2")
    cluster.client("c1").invoke("n2", sessions.Put("x", 1))
    cluster.run(0.2)
    assert moves_as_python(cluster).splitlines() == [
        "from labkit import Cluster",
        "from labkit.protocols import raft, sessions",
        "",
        "scene = Cluster(raft.RaftLog, size=3, seed=7)",
        "scene.run(0.0)",
        "scene.link(loss=0.1)",
        "scene.run(0.1)",
        'scene.expire_timer("n2")',
        'scene.client("c1").invoke("n2", sessions.Put(key="x", value=1), timeout=1.0)',
        "scene.run(0.2)",
        "scene.view(at=0)",
    ]


@pytest.mark.parametrize(
    "contents",
    [False, -math.inf, 'a "b"\n', b"\0", (1,), {1: {2}}, frozenset(), [Parcel(1)], "broken"],
    ids=repr,
)
def test_the_values_in_a_message_and_a_nodes_exception_are_repeated(contents):
    cluster = Cluster(Depot, size=2)
    cluster.run(0)
    cluster.send("n1", "n2", Parcel(contents))
    cluster.advance(1.0)
    assert_is_repeated(cluster, Depot=Depot, Parcel=Parcel)


def test_the_cell_lists_the_names_that_it_cannot_define():
    cluster = Cluster(Depot, topology=nx.path_graph(3))
    cluster.run(1.0)
    assert "# Define these first, as in this run: Depot, topology" in moves_as_python(cluster)
    assert_is_repeated(cluster, Depot=Depot, topology=nx.path_graph(3))


def test_a_direct_change_to_a_node_gets_a_warning():
    cluster = Cluster(Depot, size=2)
    cluster.run(0)
    cluster.nodes["n1"].send("n2", Parcel())
    assert moves_as_python(cluster).startswith(WARNING)
    cluster.drop("n1", "n2")
    assert moves_as_python(cluster).startswith(WARNING)


def test_going_further_back_undoes_a_fault_between_two_steps_of_an_instant():
    cluster = Cluster(raft.RaftLog, size=3, seed=1, latency=0.01)
    cluster.run(0.5)
    _, second, *_ = cluster.trace.select("deliver")
    fork = fork_with_fault(cluster, second.time, second.seq, PlayerFault("crash", ["n1"], {}))
    assert fork.trace[second.seq].kind == "crash"
    earlier_fork = fork_at(fork, 0.1, fork.trace.count(0.1))
    earlier_fork.advance(0.5)
    assert earlier_fork.trace.digest() == cluster.trace.digest()
