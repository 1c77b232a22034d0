"""`check` takes the grader's program from a kernel, in whatever order the cells have run."""

import json
import os
import random
import time
from functools import partial

import pytest

from labkit.catalog import CourseError
from labkit.course.program.answer import executed_program, run_program
from labkit.course.program.assembly import saved_program
from labkit.course.program.given import given_source
from labkit.course.program.unrun_edits import find_deleted_statement, find_hidden_answer
from labkit.run_times import run_times
from tests.harness.courses import notebook
from tests.harness.suites import COURSE

LAB = COURSE.lab("bully")
ANSWER = "class Bully(Node):\n    state = lambda: (GAP, WIDE, STEPS, one(), two())"
CELLS = {
    "constants": "GAP = 1",
    "table": "STEPS = []\ndef step(f):\n    STEPS.append(f.__name__)\n    return f",
    "one": "@step\ndef one(): return 1",
    "two": "@step\ndef two(): return 2",
    "answer": f"WIDE = 2 * GAP\n{ANSWER}",
    "what if": "GAP = 9\nWIDE = 9",
    "patch": "Bully.state = None\nSTEPS.clear()",
    "sweep": "for GAP in (3, 4):\n    Cluster(Bully, size=1)",
}
STATE = (1, 2, ["one", "two"], 1, 2)


def save(file, sources):
    cells = [{"id": id, "cell_type": "code", "source": text} for id, text in sources.items()]
    file.write_text(json.dumps({"cells": cells}))
    os.utime(file, (time.time(),) * 2)  # The file system's own clock is coarser than the kernel's.
    return {"cells": cells}


def program_in(namespace, file):
    return executed_program(LAB, ["Bully"], namespace, file)


def warning_in(namespace, file):
    return find_deleted_statement(LAB, ["Bully"], namespace, file)


def checked(file, *steps, has_ids=True, result=program_in):
    """Run each pair of an id and a text, save each dict of those, and return the `result`."""
    with notebook() as session:
        run_times(session.shell.user_ns)
        for step in [("given", given_source(LAB)), *steps]:
            if isinstance(step, dict):
                save(file, step)
            else:
                cell_id = step[0] if has_ids else None
                session.shell.run_cell(step[1], store_history=True, cell_id=cell_id).raise_error()
        return result(session.shell.user_ns, file)


def state_of(program):
    return run_program(program)("Bully").state()


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("has_ids", [True, False])
@pytest.mark.parametrize("seed", range(5))
def test_running_cells_again_changes_nothing(seed, has_ids, tmp_path):
    file = tmp_path / "bully.ipynb"
    reruns = random.Random(seed).choices(list(CELLS.items()), k=8)
    program = checked(file, *CELLS.items(), *reruns, CELLS, has_ids=has_ids)
    graded = saved_program(LAB, ["Bully"], save(file, CELLS))
    assert state_of(program) == state_of(graded) == STATE
    assert program.fingerprint == graded.fingerprint


PROGRAM = dict(list(CELLS.items())[:5])


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("has_ids", [True, False])
def test_an_unsaved_edit_of_a_constant_counts(has_ids, tmp_path):
    steps = [*PROGRAM.items(), PROGRAM, ("constants", "GAP = 5")]
    program = checked(tmp_path / "bully.ipynb", *steps, has_ids=has_ids)
    assert state_of(program)[:2] == (5, 10) and not program.notes


@pytest.mark.usefixtures("slow")
def test_an_unsaved_cell_stays_an_experiment_when_the_answer_runs_again(tmp_path):
    steps = [*PROGRAM.items(), PROGRAM, ("new", "GAP = 5"), ("answer", CELLS["answer"])]
    program = checked(tmp_path / "bully.ipynb", *steps)
    assert state_of(program) == STATE and "`GAP = 5` in line 1 of In [7]" in program.notes[0]
    assert program.notes[0].endswith("If it stands above your classes, save the notebook")


@pytest.mark.usefixtures("slow")
def test_the_half_of_a_split_cell_that_has_not_run_again_keeps_its_settings(tmp_path):
    upper = "TABLE = []\nTABLE.append(1)"
    lower = "class Bully(Node):\n    state = lambda: TABLE"
    steps = [("answer", f"{upper}\n{lower}"), {"new": upper, "answer": lower}, ("answer", lower)]
    assert state_of(checked(tmp_path / "bully.ipynb", *steps)) == [1]


USER = "class Bully(Node):\n    state = lambda: helper"
CONSTANTS = "x = 1\nhelper = x"
HELPERS = ["helper = 1", "def helper(): pass", "from math import pi as helper"]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("has_ids", [True, False])
@pytest.mark.parametrize("helper", HELPERS)
def test_a_definition_that_the_saved_notebook_has_lost_is_refused(helper, has_ids, tmp_path):
    steps = [("helper", helper), ("answer", USER), {"answer": USER}]
    with pytest.raises(CourseError, match=r"uses the `helper` that ran as In \[2\], but"):
        checked(tmp_path / "bully.ipynb", *steps, has_ids=has_ids, result=warning_in)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("steps", "warns"),
    [
        ([{"answer": USER}, ("helper", "helper = 1"), ("answer", USER)], False),
        ([("helper", "helper = 1"), ("answer", USER), {"a": f"helper = 1\n{USER}"}], False),
        ([("helper", "helper = 1"), ("answer", USER), {"answer": "print(1)"}], False),
        ([{"answer": USER}, ("helper", "helper = 1"), ("helper", "1"), ("answer", USER)], True),
        ([{"a": USER}, ("h", "helper = 1"), ("a", USER), ("b", f"{USER} + 1"), ("b", "1")], True),
        (
            [("a", f"from math import e as helper\n{USER}"), {"a": f"from os import *\n{USER}"}],
            False,
        ),
        ([("h", CONSTANTS), ("a", USER), {"h": CONSTANTS, "a": USER}, ("new", "x = 2")], False),
    ],
    ids=["unsaved", "merged", "another file", "overwritten", "old version", "star", "what if"],
)
def test_a_definition_that_may_still_be_there_is_not_refused(steps, warns, tmp_path):
    assert bool(checked(tmp_path / "bully.ipynb", *steps, result=warning_in)) == warns


@pytest.mark.usefixtures("slow")
def test_a_loop_that_only_the_grader_would_run_is_named(tmp_path):
    cells = {"h": "helper = 1", "loop": "for helper in (1, 2):\n    pass", "a": USER}
    steps = [*cells.items(), ("h", cells["h"]), cells]
    problem = checked(
        tmp_path / "bully.ipynb", *steps, result=partial(find_hidden_answer, LAB, ["Bully"])
    )
    assert "also runs `for helper in (1, 2):`" in problem


@pytest.mark.usefixtures("slow")
def test_other_ids_than_those_in_the_file_are_placed_by_their_text(tmp_path):
    runs = [("answer", "class Bully(Node): pass"), *CELLS.items()]
    steps = [*((f"vscode:{id}", text) for id, text in runs), CELLS]
    assert state_of(checked(tmp_path / "bully.ipynb", *steps)) == STATE


@pytest.mark.usefixtures("slow")
def test_a_result_for_a_cell_that_is_deleted_but_not_yet_saved_says_so(tmp_path):
    def after_deleting(namespace, file):
        namespace["get_ipython"]().parent_header = {"metadata": {"deletedCells": ["copy"]}}
        namespace["get_ipython"]().run_cell("pass", store_history=True, cell_id="check")
        return warning_in(namespace, file)

    cells = {"h": "helper = 1", "a": USER}
    steps = [*cells.items(), cells, ("copy", f"{USER} + 1")]
    warning = checked(tmp_path / "bully.ipynb", *steps, result=after_deleting)
    assert "`class Bully(Node):` in line 1 of In [4], which the notebook no longer has" in warning
