"""`Processes` takes a node's code from a notebook."""

import pytest

from tests.harness.courses import notebook

CELL = """
from labkit import Message, Node, on
from labkit.course import Processes

class Visit(Message):
    count: int = 0

class Counter(Node):
    @on(Visit)
    def visit(self, msg, sender):
        self.disk["count"] = self.disk.get("count", 0) + 1
        return Visit(self.disk["count"])
"""
VISITS = """
with Processes(Counter, size=1) as cluster:
    for _ in range(2):
        reply = cluster.client("ann").call("n1", Visit(), timeout=60)
        cluster.restart("n1")
reply.count
"""


@pytest.mark.usefixtures("subprocesses")
def test_a_notebooks_class_runs_as_a_process() -> None:
    with notebook() as session:
        session.run(CELL)
        assert session.run(VISITS) == 2
