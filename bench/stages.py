"""How long a learner waits for a check, at worst, after an edit that fails and one that passes.

`python -m bench.stages rpc` measures only that lab.
"""

import io
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import redirect_stdout
from operator import attrgetter
from pathlib import Path
from typing import NamedTuple
from unittest import mock

from IPython.core.interactiveshell import InteractiveShell

from labkit.authoring.mutation import MutationSuite
from labkit.authoring.parts import Adversary
from labkit.authoring.variants import patched
from labkit.catalog import Lab, current_course
from labkit.course.notebook.track_page import TrackPage

ROOT = Path(__file__).parents[1]


class Round(NamedTuple):
    """An edit at a stage, and the processor seconds until its check shows a report, and ends."""

    stage: int
    until_report: float
    until_end: float


def measure(rounds: int) -> None:
    """Print the slowest rounds of each lab. Its stages take the place of `rounds`."""
    subprocess.run([sys.executable, "-m", "bench.stages"], cwd=ROOT, check=True)


def _print_table(names: list[str]) -> None:
    print("Each lab's slowest rounds, in processor seconds until the report and the cell's end.")
    print("A passing round includes the next stage, or the adversary after the last one.")
    print("A lab without stages counts as one stage, from its starter to its reference.")
    print("The baseline is the time of all scripted runs of the reference.")
    print(f"{'':18} {'failing':>20} {'passing':>20}")
    headings = f"{'stage':>6} {'report':>6} {'end':>6}"
    print(f"{'lab':18} {headings} {headings} {'baseline':>9}")
    course = current_course()
    for lab in [course.lab(name) for name in names] or course.labs:
        failing, passing = _rounds(lab)
        columns = f"{_slowest(failing)} {_slowest(passing)}"
        print(f"{lab.name:18} {columns} {_baseline(lab):9.1f}", flush=True)


def _slowest(rounds: list[Round]) -> str:
    slowest = max(rounds, key=attrgetter("until_end"))
    return f"{slowest.stage:6} {slowest.until_report:6.1f} {slowest.until_end:6.1f}"


def _rounds(lab: Lab) -> tuple[list[Round], list[Round]]:
    """At each stage, time an edit that changes nothing, and then the prescribed edit."""
    suite = MutationSuite.of_lab(lab.name)
    code = suite.stub
    call = f"result = check({lab.name!r})"
    InteractiveShell.instance().reset()
    _run(suite.given, "from labkit.course import check", code, call)

    failing = []
    passing = []
    for stage, next_code in enumerate(_programs(lab, suite), start=1):
        _run(_edited(code))
        failing.append(_timed_check(call, stage))
        code = next_code
        _run(code)
        passing.append(_timed_check(call, stage))
    return failing, passing


def _programs(lab: Lab, suite: MutationSuite) -> Iterator[str]:
    """Yield the program after each stage."""
    if not suite.exercise.stages:
        yield suite.solution
    code = suite.stub
    for stage in range(1, len(suite.exercise.stages) + 1):
        code = patched(code, (lab.solved.parent / "stages" / f"{stage}.diff").read_text("utf-8"))
        yield code


def _timed_check(call: str, stage: int) -> Round:
    show_stage = TrackPage.show_stage
    shown_times = []

    def show_and_note(page: TrackPage) -> None:
        show_stage(page)
        shown_times.append(time.process_time())

    start_time = time.process_time()
    with mock.patch.object(TrackPage, "show_stage", show_and_note):
        _run(call)
    end_time = time.process_time()
    report_time = shown_times[-1] if shown_times else end_time  # A finished lab shows no stage.
    return Round(
        stage=stage, until_report=report_time - start_time, until_end=end_time - start_time
    )


def _run(*sources: str) -> None:
    with redirect_stdout(io.StringIO()):
        for source in sources:
            InteractiveShell.instance().run_cell(source, store_history=True).raise_error()


def _edited(code: str) -> str:
    """Return a program that does the same, but for which `check` has no passed runs yet."""
    return re.sub(r"^class .*:\n", r"\g<0>    pass\n", code, flags=re.MULTILINE)


def _baseline(lab: Lab) -> float:
    suite = MutationSuite.of_lab(lab.name)
    exercise = suite.exercise
    scripted_names = [part.name for part in exercise.parts if not isinstance(part, Adversary)]
    start_time = time.process_time()
    exercise.only(*scripted_names).evaluate(suite.build(suite.solution))
    return time.process_time() - start_time


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as progress_folder:
        # As a solved notebook, the code is not kept in the course's folder.
        os.environ |= {"LABKIT_PROGRESS": progress_folder, "LABKIT_SOLVED": "1"}
        os.environ["LABKIT_WORKERS"] = "1"  # A worker's processor time would not be counted.
        _print_table(sys.argv[1:])
