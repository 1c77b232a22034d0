"""The lab fenced-lock: independent parts, malformed programs, and shrunk counterexamples."""

import re

import pytest

from labkit.authoring.result_view import result_text
from tests.harness.suites import lab_suite

LOCK = lab_suite("fenced-lock")


@pytest.mark.usefixtures("slow")
def test_a_lock_without_fencing_passes_the_parts_that_need_none():
    unfenced = LOCK.wrong("lets-in-everybody")
    points = {part.name: part.points for part in LOCK.judge(unfenced, range(2)).parts}
    assert points["exclusion"] == 2 and points["crash"] == 1.5 and points["fence"] == 0


def test_an_idle_program_earns_no_points():
    silent = """
class LockServer(Node):
    pass

class Storage(Node):
    def start(self):
        self.lines = []

class Worker(Node):
    @on(Job)
    def job(self, msg, sender):
        pass
"""
    assert LOCK.judge(silent, range(2)).score == 0


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    "lines", ["7", "[7]", "[['one', 'line']]", "[[1, 'line', 2]]", "{'1': 'line'}"]
)
def test_a_malformed_lines_attribute_fails_every_part(lines):
    malformed = LOCK.solution.replace(
        'self.disk["lines"] = self.lines', f'self.disk["lines"] = self.lines = {lines}'
    )
    result = LOCK.judge(malformed, range(1))
    assert {part.name for part in result.parts if part.passed} == set(), result_text(result)


@pytest.mark.usefixtures("slow")
def test_a_counterexample_is_shrunk_and_exports_a_regression_test():
    unfenced = LOCK.wrong("lets-in-everybody")
    (part,) = LOCK.judge(unfenced, range(2), {"fence"}, shrinking=50_000).parts
    assert len(part.counterexample.steps) < part.counterexample.original_length
    with pytest.raises(AssertionError, match=re.escape(part.counterexample.violation.message)):
        exec(part.counterexample.test, LOCK.namespace(unfenced))
    exec(part.counterexample.test, LOCK.namespace(LOCK.solution))  # without the bug it passes


def test_a_worker_class_under_another_name_still_gets_jobs():
    idle = (
        "\nclass Idle(Node):\n    def start(self):\n        self.holding = False\n\nWorker = Idle\n"
    )
    assert LOCK.judge(LOCK.solution + idle, range(1)).score == 0
