"""Rules of the lab raft-log."""

import pytest

from labkit.course.program.assembly import saved_program
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing.processes import Child
from labkit.grade.sandboxing.sandbox import probe
from tests.harness.courses import notebook
from tests.harness.suites import COURSE, lab_suite


@pytest.mark.usefixtures("slow")
def test_a_follower_may_crash_just_after_it_has_saved_a_later_leaders_entries() -> None:
    suite = lab_suite("raft-log")
    run = suite.run(suite.correct["correct/task-per-follower"], "adversary", 536)

    # In this run, n1 replaces three acknowledged entries by one, and crashes in that step.
    crash = next(event for event in run.trace.select("crash") if event.time > 1.9)
    last_write = run.trace[crash.seq - 1]
    assert (last_write.node, len(last_write.data["log"])) == ("n1", 1)
    assert run.violation is None


@pytest.mark.usefixtures("slow")
def test_a_raft_without_a_no_op_loses_only_the_takeover_and_still_faces_the_adversary() -> None:
    suite = lab_suite("raft-log")
    result = suite.judge(suite.wrong("no-no-op"), [0])
    assert [part.name for part in result.parts if not part.passed] == ["takeover"]


def test_the_given_service_needs_the_learners_raft_and_cannot_be_replaced() -> None:
    cell = {"cell_type": "code", "source": "class ServiceOnRaft(Node):\n    pass"}
    program = saved_program(COURSE.lab("raft-log"), ["ServiceOnRaft"], {"cells": [cell]})
    assert program.missing == program.names == ["Raft"]
    assert not program.own


@pytest.mark.usefixtures("sandbox")
def test_the_given_service_runs_the_learners_raft_in_the_sandbox() -> None:
    suite = lab_suite("raft-log")
    answer = str(suite.correct["correct/one-coroutine-that-receives"])
    cells = [("given", suite.given), ("solution", answer)]
    with Child(cells, suite.exercise.nodes, probe(), given=["given"]) as child:
        child.load()
        (part,) = suite.only(["service"]).evaluate(builder(child), [0]).parts
    assert part.passed, part.message


@pytest.mark.usefixtures("slow")
def test_the_given_service_runs_the_notebooks_latest_raft() -> None:
    suite = lab_suite("raft-log")
    with notebook() as session:
        session.run(suite.given)
        session.run(suite.wrong("never-calls-apply"))
        assert not session.run('check("raft-log", part="service")').passed
        session.run(suite.solution)
        assert session.run('check("raft-log", part="service")').passed
