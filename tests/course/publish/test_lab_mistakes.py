"""The author of a lab learns of a slip before any student does."""

import re
from pathlib import Path

import pytest

from labkit.authoring import Exercise, Part, invariant
from labkit.catalog import cells, use_course
from labkit.course.publish.lab_mistakes import invariant_problems, name_problems
from labkit.engine.data.tracebacks import compile_cell
from labkit.grade.judging.referee import as_submission_error
from tests.harness.courses import labkit, replace_in
from tests.harness.suites import COURSE

AUDIT = ("audit", "--seeds", 1, "--depth", 0.01)
HELPERS = """
import functools, json, statistics
class Helpers:
    @classmethod
    def inner(cls, node):
        assert node
    def method(self, node):
        return self.inner(node)
    def harmless(self, node):
        return bool(node)
    @property
    def value(self):
        return self.inner(0)
helpers = Helpers()
bound = functools.partial(helpers.method)
def outer(node):
    return Helpers.inner(node)
"""


@pytest.mark.parametrize(
    ("body", "problem"),
    [
        ("assert moment; return bool(moment)", r".*line 2\) may reach an `assert`.*"),
        ("return all(outer(node) for node in moment)", r".*line 7\) may reach an `assert`.*"),
        ("return Helpers.inner(moment)", r".*line 7\) may reach an `assert`.*"),
        ("return helpers.method(moment)", r".*line 7\) may reach an `assert`.*"),
        ("return Helpers().method(moment)", r".*line 7\) may reach an `assert`.*"),
        ("return helpers.value", r".*line 7\) may reach an `assert`.*"),
        ("return bound(moment)", r".*line 7\) may reach an `assert`.*"),
        ("return helpers.harmless(moment)", ""),
        ("return holds(json.dumps(moment)) or statistics.variance(moment)", ""),
        ("try: outer(moment)\n    except AssertionError: return False", ""),
        ("bool(moment)", ".*always holds.*"),
        ("if moment: return True", ".*always holds.*"),
        ("if moment: return False", ""),
        ("return bool(moment)", ""),
    ],
)
def test_an_invariant_must_return_its_violation(body, problem):
    names = {}
    exec(compile_cell("checks.py", f"def holds(moment):\n    {body}{HELPERS}"), names)
    rules = (invariant(names["holds"]), invariant(lambda moment: False))
    exercise = Exercise("Lab", ("Site",), tuple(Part(name, "", 1, print, rules) for name in "ab"))
    assert re.fullmatch(problem, "\n".join(invariant_problems(exercise, Path())))


@pytest.mark.parametrize(
    "source",
    [
        "%run helper.py\nhelper",
        "%time display(later)",
        "from math import *\npi",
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
        (AUDIT, "return all", "assert all", 1, "in_range .* may reach an `assert`"),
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
