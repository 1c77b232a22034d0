"""How long a learner waits for the verdict on an edit that still fails its stage."""

import io
import os
import re
import subprocess
import sys
import tempfile
import time
from contextlib import redirect_stdout
from pathlib import Path
from statistics import median
from typing import NamedTuple
from unittest import mock

from IPython.core.interactiveshell import InteractiveShell

from labkit.authoring.labs import load
from labkit.authoring.mutation import MutationSuite
from labkit.authoring.variants import patched
from labkit.catalog import Lab, current_course
from labkit.course.notebook.track_page import TrackPage

ROOT = Path(__file__).parents[1]


class Wait(NamedTuple):
    """The processor seconds until a check shows its failure, and from then until it ends."""

    verdict: float
    earlier_stages: float


def measure(rounds: int) -> None:
    """Print the waits in each staged lab. Its stages take the place of `rounds`."""
    with tempfile.TemporaryDirectory() as progress_folder:
        # As a solved notebook, the code is not kept in the course's folder.
        environment = os.environ | {"LABKIT_PROGRESS": progress_folder, "LABKIT_SOLVED": "1"}
        environment["LABKIT_WORKERS"] = "1"  # A worker's processor time would not be counted.
        command = [sys.executable, "-m", "bench.stages"]
        subprocess.run(command, cwd=ROOT, env=environment, check=True)


def _print_table() -> None:
    print("From a failing edit to its verdict, in processor seconds: the median and the maximum")
    print("The baseline is the time of all scripted runs of the reference.")
    print(f"{'lab':18} {'verdict':>11} {'earlier stages':>15} {'baseline':>9} {'verdict/base':>13}")
    all_waits = []
    for lab in current_course().labs:
        if load(lab.name).stages:
            waits = _waits(lab)
            all_waits += waits
            baseline = _baseline(lab)
            ratio = median(wait.verdict for wait in waits) / baseline
            print(f"{lab.name:18} {_columns(waits)} {baseline:9.1f} {ratio:13.2f}", flush=True)
    print(f"{'all stages':18} {_columns(all_waits)}")


def _columns(waits: list[Wait]) -> str:
    verdicts, rests = zip(*waits, strict=True)
    return f"{median(verdicts):5.1f} {max(verdicts):5.1f} {median(rests):9.1f} {max(rests):5.1f}"


def _waits(lab: Lab) -> list[Wait]:
    """Arrive at each stage by the prescribed edits, and then time an edit that changes nothing."""
    suite = MutationSuite.of_lab(lab.name)
    code = suite.stub
    shell = InteractiveShell.instance()

    def run(*sources: str) -> None:
        with redirect_stdout(io.StringIO()):
            for source in sources:
                shell.run_cell(source, store_history=True).raise_error()

    shell.reset()
    run(suite.given, "from labkit.course import check")
    call = f"result = check({lab.name!r})"
    show_stage = TrackPage.show_stage
    shown_times = []

    def show_and_note(page: TrackPage) -> None:
        show_stage(page)
        shown_times.append(time.process_time())

    waits = []
    for number in range(1, len(load(lab.name).stages) + 1):
        run(code, call)
        run(_edited(code))
        start_time = time.process_time()
        with mock.patch.object(TrackPage, "show_stage", show_and_note):
            run(call)
        waits.append(Wait(shown_times[-1] - start_time, time.process_time() - shown_times[-1]))
        code = patched(code, (lab.solved.parent / "stages" / f"{number}.diff").read_text("utf-8"))
    return waits


def _edited(code: str) -> str:
    """Return a program that does the same, but for which `check` has no passed runs yet."""
    return re.sub(r"^class .*:\n", r"\g<0>    pass\n", code, flags=re.MULTILINE)


def _baseline(lab: Lab) -> float:
    suite = MutationSuite.of_lab(lab.name)
    exercise = suite.exercise
    scripted_names = [name for names in exercise.stages.values() for name in names]
    start_time = time.process_time()
    exercise.only(*scripted_names).evaluate(suite.build(suite.solution))
    return time.process_time() - start_time


if __name__ == "__main__":
    _print_table()
