"""The playground runs, and what its text promises is true."""

import re
import textwrap
from typing import Any

import pytest

from labkit.catalog import cells
from labkit.protocols.sessions import Put
from labkit.view.director import transcript
from tests.harness.suites import COURSE

pytestmark = pytest.mark.usefixtures("slow")

SOURCES = {cell.id: cell.source for cell in cells.read(COURSE.root / COURSE.playground).cells}


def run(source: str) -> dict[str, Any]:
    names: dict[str, Any] = {"__name__": "playground"}
    exec(source, names)
    return names


def report_on(store: str) -> Any:
    """Return the value of the cell that explores a store."""
    definitions, _, call = SOURCES["explore"].rpartition("\n")
    return eval(call, run(f"{store}\n{definitions}"))


@pytest.mark.parametrize(("cell", "name"), [("raft", "servers"), ("paxos", "paxos")])
def test_a_replicated_log_opens_with_the_first_node_leading(cell: str, name: str) -> None:
    nodes = run(SOURCES[cell])[name].nodes.values()
    assert [node.id for node in nodes if node.role == "leader"] == ["n1"]


def test_a_caption_tells_that_the_old_leaders_entry_is_overwritten() -> None:
    servers = run(SOURCES["raft"])["servers"]
    servers.partition({"n1", "n2"})
    servers.client("ann").invoke("n1", Put("x", 1))
    servers.run(1.0)
    servers.heal()
    servers.run(0.5)
    assert "n1 deletes x = 1 from its log." in transcript(servers.trace)


def test_a_caption_tells_how_a_paxos_server_catches_up() -> None:
    paxos = run(SOURCES["paxos"])["paxos"]
    paxos.crash("n2")
    paxos.client("ann").call("n1", Put("x", 1))
    paxos.restart("n2")
    paxos.run(0.5)
    assert "n2 catches up to command 1." in transcript(paxos.trace)


def test_a_caption_tells_that_the_restarted_coordinator_presumes_an_abort() -> None:
    names = run(SOURCES["commit"])
    database = names["database"]
    database.client("ann").invoke("n1", names["Transact"]("x", "1"))
    database.run(until=lambda cluster: bool(cluster.nodes["n1"].votes))
    database.restart("n1")
    database.run(1.0)
    assert "n1 has no record of a commit" in transcript(database.trace)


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


def test_the_slider_loses_copies_but_no_requests() -> None:
    names = run(f"{SOURCES['store']}\n{SOURCES['play']}")
    client = names["replicas"].client("ann")
    client.call("n1", names["Put"]("x", 1))

    names["loss"].value = 1.0
    client.call("n1", names["Put"]("x", 2))
    names["replicas"].run(1.0)

    assert [client.call(node, names["Get"]("x")).value for node in ("n1", "n2")] == [2, 1]


def test_explore_finds_the_stale_read_and_the_suggested_edit_removes_it() -> None:
    store = SOURCES["store"]
    assert report_on(store).counterexample

    (loop,) = re.findall(r"```python\n(.*?)```", SOURCES["next"], re.DOTALL)
    indentation = " " * 8
    store = store.replace("def put", "async def put")
    store = re.sub(r" +self\.broadcast.*\n", textwrap.indent(loop, indentation), store)
    store = store.replace("\n    @on(Get)", f"{indentation}return Done()\n\n    @on(Get)")
    assert report_on(store).counterexample is None
