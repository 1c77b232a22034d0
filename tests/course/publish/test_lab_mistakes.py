"""The author of a lab learns of a slip before any student does."""

import csv
import re
import shutil
from functools import wraps

import pytest

from labkit.authoring import Exercise, Part, invariant
from labkit.catalog import cells, use_course
from labkit.course.publish.lab_mistakes import invariant_problems, name_problems
from labkit.engine.data.tracebacks import compile_cell
from labkit.grade.judging.referee import as_submission_error
from tests.harness.courses import labkit, replace_in
from tests.harness.suites import COURSE

AUDIT = ("audit", "--seeds", 1, "--depth", 0.01)


@pytest.mark.parametrize(
    ("body", "problem"),
    [
        ("assert moment", ""),
        ("if moment: raise AssertionError", ""),
        ("assert moment\n    if moment: return", ""),
        ("if moment: return True\nholds = wraps(holds)(lambda _: False)", ""),
        ("helper(moment)", ""),
        ("for check in CHECKS: check(moment)", ""),
        ("leader = helpers.only_leader(moment); return True", ""),
        ("import numpy; numpy.testing.assert_equal(moment, 1)", ""),
        ("moment and helper(moment)", ""),
        ("moment and leaders(moment) <= LIMIT", ".*always holds.*"),
        ("list(map(helper, moment))", ""),
        ("tracker.update(moment)", ""),
        ("pass", ".*always holds.*"),
        ("ok = len(moment.nodes.values()) <= LIMIT", ".*always holds.*"),
        ("if moment: print('two leaders')", ".*always holds.*"),
        ("bool(moment)", ".*always holds.*"),
        ("if moment: return True", ".*always holds.*"),
        ("if moment: return False", ""),
        ("return bool(moment)", ""),
    ],
)
def test_an_invariant_is_refused_if_it_ignores_its_condition(body, problem):
    names = {"wraps": wraps}
    exec(compile_cell("checks.py", f"def holds(moment):\n    {body}"), names)
    rules = (invariant(names["holds"]), invariant(lambda moment: False))
    exercise = Exercise("Lab", ("Site",), tuple(Part(name, "", 1, print, rules) for name in "ab"))
    assert re.fullmatch(problem, "\n".join(invariant_problems(exercise)))


@pytest.mark.parametrize(
    "source",
    [
        "%run helper.py\nhelper",
        "%time display(later)",
        "from math import *\npi",
        "class Clerk:\n    WAIT = 1\n    def get(self, wait=WAIT): pass",
        "try: pass\nexcept OSError as error: print(error)",
        "def count():\n    global total\n    total = 1\ntotal",
        "from typing import Literal\nrole: Literal['leader']",
    ],
)
def test_a_name_that_may_be_defined_is_not_reported(source):
    assert not list(name_problems([source, "later = 1"]))


@pytest.mark.usefixtures("slow")
def test_the_stock_labs_use_no_undefined_name():
    for lab in use_course(COURSE.root).labs:
        assert not list(name_problems(cells.texts(lab.solved, "code"))), lab.name


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("command", "old", "new", "status", "output"),
    [
        (AUDIT, "(in_range,)", "(in_range)", 0, r"passed the audit.\n.*no wrong.*mutants/NAME"),
        (AUDIT, "return all", "assert all", 0, "passed the audit"),
        (["release"], "return all", "all", 2, "in_range .* always holds"),
        (AUDIT, '"Add"', '"Dad"', 1, "may also be in exercises/first/checks.py"),
        (AUDIT, '"Replica"', '"Site"', 3, "`nodes` in checks.py lists 'Site'"),
        (AUDIT, "(in_range,)", '("in_range",)', 3, r"line \d+: .*is not a rule"),
        (AUDIT, "parts=PARTS", "parts=PARTS[0]", 3, r"line \d+: .*needs a comma"),
    ],
)
def test_a_slip_in_the_checks_is_explained(course, command, old, new, status, output):
    replace_in(course.lab("first").folder / "checks.py", old, new)
    use_course(COURSE.root)  # so that the edited file is imported anew
    result = labkit(*command, "--course", course.root)
    assert result.exit_code == status
    assert len(re.findall(output, result.output)) == 1
    assert ("passed" in result.output) == (status == 0)
    assert "mutants explained" not in result.output


@pytest.mark.usefixtures("slow")
def test_the_audit_reports_a_stale_name_in_a_cell_that_is_not_graded(course):
    replace_in(course.lab("first").solved, "Cluster(Replica", "Cluster(Site")
    result = labkit(*AUDIT)
    assert result.exit_code == 1
    assert "code cell 3 of the solved notebook uses Site" in result.output


def test_a_long_error_of_the_lab_shows_where_it_was_cut():
    with pytest.raises(ValueError, match="state") as raised:
        raise ValueError("state " * 100)
    assert re.search(r"state ?…\)$", str(as_submission_error(raised.value)))


@pytest.mark.usefixtures("sandbox")
def test_the_grader_marks_a_program_that_fails_the_assertion_of_an_invariant(course, tmp_path):
    lab = course.lab("first")
    assertion = 'assert moment.state.get("n1", {}).get("largest", 0) < 1, "n1 has grown"'
    replace_in(lab.folder / "checks.py", "return all", f"{assertion}\n    assert all")
    use_course(COURSE.root)  # so that the edited file is imported anew
    assert labkit("release", "--course", course.root).exit_code == 0
    submissions = tmp_path / "submissions"
    submissions.mkdir()
    shutil.copy(lab.solved, submissions / "ann.ipynb")

    result = labkit("grade", submissions, "--lab", "first", "--out", tmp_path / "grades")
    assert result.exit_code == 0, result.output
    (marks,) = (tmp_path / "grades").rglob("grades.csv")
    (row,) = csv.DictReader(marks.read_text("utf-8-sig").splitlines())
    assert float(row["score"]) == 0, row
    (page,) = (tmp_path / "grades").rglob("ann.html")
    feedback = page.read_text("utf-8")
    assert "n1 has grown" in feedback
    assert "<iframe" in feedback
