"""`check` and the grader run the same top-level statements, and name those that fail."""

import json
import os
import time
from pathlib import Path

import pytest

from labkit.catalog import current_course
from labkit.course.program.answer import answer
from labkit.course.program.unrun_edits import find_deleted_statement
from labkit.grade.grades import Job
from labkit.grade.judging import grader
from labkit.grade.sandboxing.sandbox import NO_SANDBOX
from labkit.run_times import run_times
from tests.grade.echo import GIVEN, SEEDS, SOLUTION, checked, graded
from tests.grade.echo import notebook as saved_notebook
from tests.harness.courses import notebook

pytestmark = pytest.mark.usefixtures("echo_course", "slow")

DISPATCHING = """
import functools

@functools.singledispatch
def number_in(item):
    return -9
""" + SOLUTION.replace("msg.items[0].n", "number_in(msg.items[0])")
REGISTRATION = """
@number_in.register
def _(item: Item):
    return item.n
"""
EXPERIMENTS = """
import logging.config, os, random
logging.config.dictConfig({"version": 1, "disable_existing_loggers": False})
logging.getLogger("echo").addHandler(logging.FileHandler("debug.log"))
print(number_in(Item(1)), numbr_in)
for n in range(20):
    assert number_in(Item(n)) == n
if random.random() < 0.5:
    raise ValueError(Echo)
"""


@pytest.mark.usefixtures("sandbox")
def test_a_registration_counts_and_tests_cost_nothing(tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    verdict, page = graded(DISPATCHING + REGISTRATION + EXPERIMENTS)
    assert (verdict.score, verdict.notes) == (4, [])
    assert "raises" not in page
    assert checked(DISPATCHING + REGISTRATION).score == 4


@pytest.mark.usefixtures("sandbox")
def test_a_failing_report_names_a_statement_that_raises() -> None:
    solution = f"{DISPATCHING}\nif 'In' not in dir():  # The kernel goes on.\n"
    solution += "    number_in.registr(Item, lambda item: item.n)"
    note = "raises AttributeError"
    verdict, page = graded(solution)
    assert verdict.score == 0 and note in page
    result = checked(solution)
    assert result.score == 0 and note in str(result)


@pytest.mark.usefixtures("sandbox")
def test_only_a_setting_that_lacks_a_module_withholds_the_score() -> None:
    verdict, _ = graded(f"{DISPATCHING}\nimport absent\nprint(absent.name)")
    assert verdict.score == 0
    verdict, _ = graded(f"{DISPATCHING}\nimport absent\nnumber_in.register(Item, absent.number)")
    assert verdict.score is None and "No module named 'absent'" in verdict.message


@pytest.mark.usefixtures("subprocesses")
def test_ordinary_processes_run_the_same_statements() -> None:
    solution = f"{DISPATCHING}\nEcho.nothing()\n{REGISTRATION}"
    job = Job("echo", saved_notebook(solution), SEEDS.secret("echo"))
    assert grader.grade(job, NO_SANDBOX).verdict.score == 4


def test_only_the_latest_run_of_each_cell_counts(tmp_path: Path) -> None:
    runs = [
        ("given", GIVEN),
        ("list", "SEEN = []\nSEEN.append(0)"),
        ("answer", "class Echo(Node):\n    seen = SEEN\nSEEN.append(99)"),
        ("list", "SEEN = []\nSEEN.append(0)"),
        ("answer", "class Echo(Node):\n    seen = SEEN\nSEEN.append(1)"),
        ("experiment", "SEEN.append(97)"),
        ("deleted", "SEEN.append(98)"),
        ("unreported", "SEEN.append(96)"),
    ]
    file = tmp_path / "echo.ipynb"
    sources = dict(runs[:-2]) | {"answer": runs[2][1]}
    cells = [{"cell_type": "code", "source": source} for source in sources.values()]
    with notebook() as session:
        namespace = session.shell.user_ns
        run_times(namespace)
        for cell_id, source in runs:
            session.shell.run_cell(source, store_history=True, cell_id=cell_id).raise_error()
        session.shell.parent_header = {"metadata": {"deletedCells": ["deleted"]}}
        session.run("pass")
        file.write_text(json.dumps({"cells": cells}))
        os.utime(file, (time.time() + 1,) * 2)
        find, program = answer(current_course().lab("echo"), ["Echo"], namespace, file)
        warning = find_deleted_statement(current_course().lab("echo"), ["Echo"], namespace, file)
    assert find("Echo").seen == [0, 1]
    assert program.judged == "judged the cells with `SEEN` (In [4]) and `Echo` (In [5])"
    (note,) = program.notes
    assert note.startswith("`SEEN.append(97)` in line 1 of In [6] may change `SEEN`")
    assert "`SEEN.append(1)` in line 3 of In [5], which the notebook no longer has" in warning
