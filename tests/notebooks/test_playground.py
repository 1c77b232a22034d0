"""The playground runs, and what its text promises is true."""

import re
import textwrap
from typing import Any

import pytest

from labkit.catalog import cells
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


@pytest.mark.parametrize("cell", ["commit", "quorums"])
def test_a_section_needs_no_earlier_cell(cell: str) -> None:
    run(SOURCES[cell])


def test_the_slider_loses_copies_but_no_requests() -> None:
    names = run(f"{SOURCES['store']}\n{SOURCES['play']}")
    client = names["cluster"].client("ann")
    client.call("n1", names["Put"]("x", 1))

    names["loss"].value = 1.0
    client.call("n1", names["Put"]("x", 2))
    names["cluster"].run(1.0)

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
