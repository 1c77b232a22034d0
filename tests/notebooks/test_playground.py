"""The playground runs, and what its text promises is true."""

import re
import textwrap
from typing import Any

import networkx as nx
import pytest

from labkit.catalog import cells
from labkit.protocols.sessions import Get, Put
from labkit.site import film
from labkit.view.director import transcript
from tools.playground_opening import PLAYGROUND, opening_output

pytestmark = pytest.mark.usefixtures("slow")

SOURCES = {cell.id: cell.source for cell in cells.read(PLAYGROUND).cells}
WAITING_LOOP, SECOND_READ = re.findall(r"```python\n(.*?)```", SOURCES["next"], re.DOTALL)


def run(source: str) -> dict[str, Any]:
    names: dict[str, Any] = {"__name__": "playground"}
    exec(source, names)
    return names


def report_on(store: str, search: str = SOURCES["explore"]) -> Any:
    """Return the value of the cell that explores a store."""
    definitions, _, call = search.rpartition("\n")
    return eval(call, run(f"{store}\n{definitions}"))


@pytest.mark.parametrize(("cell", "name"), [("opening", "servers"), ("paxos", "paxos")])
def test_a_replicated_log_opens_with_the_first_node_leading(cell: str, name: str) -> None:
    nodes = run(SOURCES[cell])[name].nodes.values()
    assert [node.id for node in nodes if node.role == "leader"] == ["n1"]


def leaders(cluster: Any) -> list[str]:
    return [id for id in cluster.ids if cluster.up(id) and cluster.nodes[id].role == "leader"]


def test_the_stored_picture_shows_the_sites_film() -> None:
    (output,) = cells.read(PLAYGROUND).cells[1].outputs
    advice = "Run `python -m tools.playground_opening`."
    assert output.data["text/plain"] == opening_output().data["text/plain"], advice


def test_the_film_continues_the_first_cluster_and_its_write_survives() -> None:
    servers = run(SOURCES["opening"])["servers"]
    filmed = film.run()
    event_count = len(servers.trace)
    assert servers.now == film.START
    assert servers.trace.columns(0, event_count) == filmed.trace.columns(0, event_count)

    (successor,) = leaders(filmed)
    assert filmed.client("ann").call(successor, Get("x")).value == 1


def test_four_candidates_split_the_vote_and_a_later_term_has_a_leader() -> None:
    servers = run(SOURCES["opening"])["servers"]
    for follower in ("n2", "n3", "n4", "n5"):
        servers.expire_timer(follower)
    servers.run(1.0)
    assert "becomes leader in term 2" not in transcript(servers.trace)
    assert "becomes leader in term 3" in transcript(servers.trace)


def test_a_caption_tells_that_the_old_leaders_entry_is_overwritten() -> None:
    servers = run(SOURCES["opening"])["servers"]
    servers.partition({"n1", "n2"})
    servers.client("ann").invoke("n1", Put("x", 1))
    servers.run(1.0)
    servers.heal()
    servers.run(0.5)
    assert "n1 deletes x = 1 from its log." in transcript(servers.trace)


def test_an_interrupted_paxos_write_survives_and_the_old_leader_catches_up() -> None:
    paxos = run(SOURCES["paxos"])["paxos"]
    paxos.crash("n1")
    paxos.run(1.0)
    assert [operation.outcome for operation in paxos.history] == ["pending"]
    (successor,) = leaders(paxos)
    assert paxos.client("ann").call(successor, Get("x")).value == 1

    paxos.restart("n1")
    paxos.run(0.5)
    assert "n1 catches up to command" in transcript(paxos.trace)


def test_two_phase_commit_opens_where_a_crash_blocks_it_until_the_restart() -> None:
    names = run(SOURCES["commit"])
    database = names["database"]
    database.crash("n1")
    database.run(2.0)
    assert all(database.nodes[id].log == {1: "yes"} for id in ("n2", "n3", "n4"))

    database.restart("n1")
    database.run(1.0)
    assert "n1 has no record of a commit" in transcript(database.trace)
    assert database.client("ann").call("n1", names["Transact"]("x", "2")).result == "commit"


def test_a_read_at_a_server_that_is_cut_off_waits_and_then_gets_the_latest_value() -> None:
    names = run(SOURCES["quorums"])
    quorums = names["quorums"]
    quorums.partition({"n3"})
    quorums.client("ann").call("n1", names["abd"].Write("x", "1"))
    quorums.client("ann").invoke("n3", names["abd"].Read("x"), timeout=None)
    quorums.run(1.0)
    assert list(quorums.history)[-1].outcome == "pending"

    quorums.heal()
    quorums.run(1.0)
    assert list(quorums.trace.select("ok"))[-1].data.value == "1"


def settled_grid(source: str = SOURCES["tree"]) -> Any:
    grid = run(source)["grid"]
    assert leaders(grid) == list(grid.ids)
    grid.run(1.0)
    assert leaders(grid) == ["n1"]
    return grid


def assert_shortest_paths(grid: Any, graph: nx.Graph, root: str) -> None:
    assert leaders(grid) == [root]
    distances = nx.shortest_path_length(graph, root)
    for id in set(graph) - {root}:
        node = grid.nodes[id]
        assert graph.has_edge(id, node.parent)
        assert node.hops == distances[id] == distances[node.parent] + 1


def test_the_tree_finds_shortest_paths_again_after_a_cut_and_after_its_root_crashes() -> None:
    grid = settled_grid()
    graph = nx.Graph(grid.trace.graph())
    assert_shortest_paths(grid, graph, "n1")

    grid.link("n1", "n2", cut=True)
    graph.remove_edge("n1", "n2")
    grid.run(1.0)
    assert_shortest_paths(grid, graph, "n1")

    grid.crash("n1")
    graph.remove_node("n1")
    grid.run(0.5)
    assert not leaders(grid)
    grid.run(1.5)
    assert_shortest_paths(grid, graph, "n2")


def test_without_a_bound_on_hops_the_nodes_count_to_infinity() -> None:
    grid = settled_grid(SOURCES["tree"].replace("len(GRAPH) - 1", 'float("inf")'))
    grid.crash("n1")
    grid.run(5.0)
    assert not leaders(grid)
    assert grid.nodes["n2"].root == "n1"
    assert grid.nodes["n2"].hops > 40


def test_the_slider_loses_copies_but_no_requests() -> None:
    names = run(f"{SOURCES['store']}\n{SOURCES['play']}")
    client = names["replicas"].client("ann")
    client.call("n1", names["Put"]("x", 1))

    names["loss"].value = 1.0
    client.call("n1", names["Put"]("x", 2))
    names["replicas"].run(1.0)

    assert [client.call(node, names["Get"]("x")).value for node in ("n1", "n2")] == [2, 1]


def repaired_store() -> str:
    store = SOURCES["store"]
    indentation = " " * 8
    store = store.replace("def put", "async def put")
    store = re.sub(r" +self\.broadcast.*\n", textwrap.indent(WAITING_LOOP, indentation), store)
    return store.replace("\n    @on(Get)", f"{indentation}return Done()\n\n    @on(Get)")


def test_the_suggested_edit_passes_the_search_until_that_reads_twice() -> None:
    assert report_on(SOURCES["store"]).counterexample
    assert report_on(repaired_store()).counterexample is None

    last_read = 'scenario.call("ann", "n2"'
    search = SOURCES["explore"].replace(last_read, f"{SECOND_READ}    {last_read}")
    assert report_on(repaired_store(), search).counterexample


def test_after_the_edit_a_write_waits_while_reads_get_the_new_value_and_then_the_old() -> None:
    names = run(f"{repaired_store()}\n{SOURCES['play']}")
    replicas = names["replicas"]
    reader = replicas.client("ann")
    reader.call("n1", Put("x", 1))
    names["loss"].value = 1.0
    replicas.client("bob").invoke("n1", Put("x", 2), timeout=None)
    replicas.run(10.0)

    assert list(replicas.history)[-1].outcome == "pending"
    assert [reader.call(node, Get("x")).value for node in ("n1", "n2")] == [2, 1]
