"""A student who makes a stage's edit never gets a lower mark for it."""

import json
import subprocess
import sys

import pytest

from tests.harness.suites import REPOSITORY, STAGED_LABS, lab_suite
from tests.labs.test_stages import program_after


def marks_after_each_edit(lab: str) -> list[float]:
    """Return the whole mark of the starter, and of the program after each stage."""
    suite = lab_suite(lab)
    stages = range(len(suite.exercise.stages) + 1)
    return [suite.judge(program_after(lab, stage)).score for stage in stages]


@pytest.mark.audit
@pytest.mark.timeout(1800)  # Each of the later programs may survive a whole adversary.
@pytest.mark.usefixtures("subprocesses")
@pytest.mark.parametrize("lab", STAGED_LABS)
def test_no_edit_lowers_the_whole_mark(lab: str, monkeypatch: pytest.MonkeyPatch) -> None:
    # This process has loaded the labs with a few adversarial runs. A mark depends on all of them.
    monkeypatch.delenv("LABKIT_ADVERSARY_RUNS")
    command = [sys.executable, "-m", "tests.labs.test_ladders", lab]
    marks = json.loads(subprocess.check_output(command, cwd=REPOSITORY))
    assert marks == sorted(marks), f"the marks, from the starter on, are {marks}"
    assert marks[-1] == lab_suite(lab).exercise.max


if __name__ == "__main__":
    print(json.dumps(marks_after_each_edit(sys.argv[1])))
