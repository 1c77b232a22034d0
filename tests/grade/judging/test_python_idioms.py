"""`check`, the grader and a lab's audit treat ordinary Python alike."""

import pytest

from labkit import Cluster
from labkit.authoring.mutation import MutationSuite
from labkit.course.notebook.lab_task import PartRun
from labkit.course.program.answer import run_program
from labkit.course.program.assembly import Program
from labkit.explore.scenarios.requests import request
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing.processes import Child
from tests.grade.echo import SOLUTION, checked, graded, wrong
from tests.harness.pool import workers_at_once

pytestmark = pytest.mark.usefixtures("echo_course", "slow")

HIDING = """
    async def start(self):
        import asyncio
        await asyncio.wait([asyncio.create_task(self.prepare())])

    async def prepare(self):
        self.pik()
"""
PICKLING = """
    def start(self):
        import pickle
        self.disk["items"] = pickle.dumps((Item(n=1), Box([Item(n=2)])))
        self.send(self.id, pickle.loads(self.disk["items"])[1])

    @on(Box)
    def box(self, msg, sender):
        pass
"""
BOX = """from __future__ import annotations

class Box(Message):
    items: list[Item]
"""


@pytest.mark.usefixtures("sandbox")
@pytest.mark.parametrize(("solution", "score"), [(SOLUTION, 4), (wrong("True"), 0)])
def test_a_hidden_exception_is_shown_with_its_line_and_costs_nothing(solution, score):
    result = checked(solution + HIDING)
    verdict, page = graded(solution + HIDING)
    assert result.score == verdict.score == score
    assert str(result).count("in prepare: `self.pik()`") == 1
    assert "in prepare: <code>self.pik()</code>" in result._repr_mimebundle_()["text/html"]
    assert "in prepare: <code>self.pik()</code>" in page


@pytest.mark.usefixtures("subprocesses")
def test_a_hidden_exception_in_the_run_of_a_worker_is_shown(monkeypatch):
    monkeypatch.setenv("LABKIT_WORKERS", "2")
    hiding_in_one_run = SOLUTION.replace(
        "        return await",
        "        if msg.n == 107:\n            await self.hide()\n        return await",
    )
    with workers_at_once() as runs_given:
        result = checked(hiding_in_one_run + HIDING.replace("start", "hide"))
    (note,) = result.texts("note")
    assert result.passed and "in prepare: `self.pik()`" in note
    assert PartRun("adversary", seed=7) in runs_given


@pytest.mark.usefixtures("sandbox")
def test_the_grader_does_not_mention_an_exception_that_is_retrieved_later():
    retrieving = HIDING.replace("await asyncio.wait(", "done, _ = await asyncio.wait(").replace(
        "())])\n", "())])\n        await self.sleep(1e-6)\n        done.pop().exception()\n"
    )
    _, page = graded(wrong("True") + retrieving)
    assert "a task of" not in page


@pytest.mark.usefixtures("sandbox")
def test_a_hidden_exception_that_cannot_be_printed_costs_nothing():
    refused = """
class Refused(Exception):
    def __str__(self):
        return 404
"""
    program = refused + SOLUTION + HIDING.replace("self.pik()", "raise Refused")
    assert checked(program).score == graded(program)[0].score == 4


@pytest.mark.usefixtures("sandbox")
def test_pickle_and_postponed_annotations_work_everywhere():
    program = BOX + SOLUTION + PICKLING
    assert checked(program).score == graded(program)[0].score == 4

    suite = MutationSuite.of_lab("echo")
    build = suite.build(program)
    suite.build(SOLUTION)  # It takes the place of the first program's module.
    assert suite.exercise.evaluate(build).score == 4


GIVEN = """
from labkit import Message, Node, on

Limits = dict[str, list[float | None]]

class Slow(Message):
    times: float
    limits: Limits

class Batch(Message):
    requests: list[Slow]
"""
OWN = """
class Slow(Slow):
    pause: float = 0

class Worker(Node):
    @on(Slow)
    def slow(self, msg, sender):
        return msg
"""


@pytest.mark.parametrize("header", ["", "from __future__ import annotations"])
def test_an_int_in_a_float_field_of_a_request_gives_the_same_digest(sandbox, header):
    def digest(cluster):
        cluster.client("c1").call("n1", request(cluster, "Slow", times=20, limits={"a": [1, None]}))
        return cluster.trace.digest()

    cells = [("given", header + GIVEN), ("cell", OWN)]
    find = run_program(Program(cells))
    with Child(cells, ["Worker"], sandbox, given=["given"]) as child:
        child.load()
        assert digest(builder(child)(size=1)) == digest(Cluster(find("Worker"), size=1))
