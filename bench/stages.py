"""How long a learner waits for a check on four cores, after an edit that fails and one that passes.

`python -m bench.stages rpc` measures only that lab, and `--last` only the round that completes it.

The wait is estimated from processor times, so that the machine may be busy, or have fewer cores: it
is the time of the notebook's process, plus that of the busiest worker from when it is waited for.
Each round starts new workers, as it does after a few minutes of editing.
"""

import argparse
import io
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent import futures
from contextlib import contextmanager, redirect_stdout, suppress
from operator import attrgetter
from pathlib import Path
from types import SimpleNamespace
from typing import Any, NamedTuple
from unittest import mock

import psutil
from IPython.core.interactiveshell import InteractiveShell

from labkit.authoring.labs import load
from labkit.authoring.mutation import MutationSuite
from labkit.authoring.result import ExerciseResult
from labkit.authoring.variants import patched
from labkit.catalog import Lab, current_course
from labkit.course.notebook import track_page
from labkit.explore.runs.repeatability import HASH_SEED
from labkit.explore.searches import fingerprints, pool, workers

ROOT = Path(__file__).parents[1]
CORES = 4


class Round(NamedTuple):
    """The check after an edit at a stage. All times are in processor seconds.

    Attributes:
        stage: The stage's number.
        until_report: The estimated wait until the check shows a report.
        until_end: The estimated wait until it ends.
        serial: The time of the notebook's process.
        total: The time of all processes.
        result: What the check has returned.
    """

    stage: int
    until_report: float
    until_end: float
    serial: float
    total: float
    result: ExerciseResult


class _Stopwatch:
    """Estimates how long a check has taken so far. It must be created when there are no workers."""

    def __init__(self) -> None:
        self._start_time = time.process_time()
        self._added_seconds = 0.0  # by the workers, except in the wait that is going on
        # Of the team that is working: the times when it first got runs, and was first waited for.
        self._serial_and_total_when_asked: tuple[float, float] | None = None
        self._seconds_when_awaited: dict[int, float] | None = None

    def note_request(self) -> None:
        if self._serial_and_total_when_asked is None:
            self._serial_and_total_when_asked = (self.serial(), self.total())

    def note_wait(self) -> None:
        if self._seconds_when_awaited is not None:
            return
        self._seconds_when_awaited = _seconds_of_workers()
        # Workers that have run ahead have shared the cores with the notebook's process.
        assert self._serial_and_total_when_asked is not None
        serial, total = self._serial_and_total_when_asked
        self._added_seconds += max(0.0, (self.total() - total) / CORES - (self.serial() - serial))

    def note_closed_team(self) -> None:
        self._added_seconds += self._busiest_worker()
        self._serial_and_total_when_asked = None
        self._seconds_when_awaited = None

    def serial(self) -> float:
        return time.process_time() - self._start_time

    def total(self) -> float:
        return self.serial() + sum(_seconds_of_workers().values())

    def wait(self) -> float:
        return self.serial() + self._added_seconds + self._busiest_worker()

    def _busiest_worker(self) -> float:
        before = self._seconds_when_awaited
        if before is None:
            return 0.0
        now = _seconds_of_workers()
        return max((seconds - before.get(pid, 0.0) for pid, seconds in now.items()), default=0.0)


def measure(rounds: int) -> None:
    """Print the slowest rounds of each lab. Its stages take the place of `rounds`."""
    subprocess.run([sys.executable, "-m", "bench.stages"], cwd=ROOT, check=True)


def _print_slowest_rounds(labs: list[Lab]) -> None:
    print(f"Each lab's slowest rounds: the seconds on {CORES} cores until the report, and the end.")
    print("A passing round includes the next stage, or the adversary after the last one.")
    print("A lab without stages counts as one stage, from its starter to its reference.")
    print(f"{'':18} {'failing':>34} {'passing':>34}")
    print(f"{'lab':18} {_HEADINGS} {_HEADINGS}")
    for lab in labs:
        failing, passing = _rounds(lab)
        slowest = [max(rounds, key=attrgetter("until_end")) for rounds in (failing, passing)]
        columns = " ".join(map(_columns, slowest))
        print(f"{lab.name:18} {columns}{_doubts(passing[-1].result)}", flush=True)


def _print_last_rounds(labs: list[Lab]) -> None:
    print(f"The round that completes each lab: the seconds on {CORES} cores until its end.")
    print(f"{'lab':18} {_HEADINGS}")
    for lab in labs:
        last = _last_round(lab)
        print(f"{lab.name:18} {_columns(last)}{_doubts(last.result)}", flush=True)


_HEADINGS = " ".join(f"{heading:>6}" for heading in ("stage", "report", "end", "serial", "total"))


def _columns(timed: Round) -> str:
    seconds = (timed.until_report, timed.until_end, timed.serial, timed.total)
    return " ".join([f"{timed.stage:6}", *(f"{value:6.1f}" for value in seconds)])


def _doubts(final_result: ExerciseResult) -> str:
    """Return what makes a lab's figures untypical, such as a note that its workers have failed."""
    doubts = final_result.texts("note")
    if not final_result.passed:
        doubts.append("the last round does not pass")
    return "".join(f"  ({doubt})" for doubt in doubts)


def _rounds(lab: Lab) -> tuple[list[Round], list[Round]]:
    """At each stage, time an edit that changes nothing, and then the prescribed edit."""
    suite = MutationSuite.of_lab(lab.name)
    code, *later_programs = _programs(lab, suite)
    call = f"check({lab.name!r})"
    _open_notebook(suite, code)
    _check(call)

    failing = []
    passing = []
    for stage, next_code in enumerate(later_programs, start=1):
        _run(_edited(code))
        failing.append(_timed_check(call, stage))
        code = next_code
        _run(code)
        passing.append(_timed_check(call, stage))
    return failing, passing


def _last_round(lab: Lab) -> Round:
    """Time the last prescribed edit, after a check that leaves the failure which it repairs."""
    suite = MutationSuite.of_lab(lab.name)
    *_, code, last_code = _programs(lab, suite)
    stages = list(suite.exercise.stages.values())
    _open_notebook(suite, code)
    if stages:
        for part in stages[-1]:
            if not _check(f"check({lab.name!r}, part={part!r})").passed:
                break
        call = f"check({lab.name!r}, stage={len(stages)})"  # This judges the earlier ones too.
    else:
        call = f"check({lab.name!r})"
        _check(call)
    _run(last_code)
    return _timed_check(call, stage=len(stages) or 1)


def _programs(lab: Lab, suite: MutationSuite) -> list[str]:
    """Return the starter, and the program after each stage."""
    if not suite.exercise.stages:
        return [suite.stub, suite.solution]
    programs = [suite.stub]
    for stage in range(1, len(suite.exercise.stages) + 1):
        edit = (lab.solved.parent / "stages" / f"{stage}.diff").read_text("utf-8")
        programs.append(patched(programs[-1], edit))
    return programs


def _timed_check(call: str, stage: int) -> Round:
    _end_workers()
    stopwatch = _Stopwatch()
    shown_times = []
    show_stage = track_page.TrackPage.show_stage

    def show_and_note(page: track_page.TrackPage) -> None:
        show_stage(page)
        shown_times.append(stopwatch.wait())

    with (
        _watching_workers(stopwatch),
        mock.patch.object(track_page.TrackPage, "show_stage", show_and_note),
    ):
        result = _check(call)
    until_end = stopwatch.wait()
    return Round(
        stage=stage,
        until_report=shown_times[-1] if shown_times else until_end,  # A finished lab shows none.
        until_end=until_end,
        serial=stopwatch.serial(),
        total=stopwatch.total(),
        result=result,
    )


@contextmanager
def _watching_workers(stopwatch: _Stopwatch) -> Iterator[None]:
    class WatchedTeam(pool.LocalTeam):
        def submit(self, runs: Any) -> Any:
            stopwatch.note_request()
            return super().submit(runs)

        def close(self) -> None:
            stopwatch.note_closed_team()
            super().close()

    def note_and_wait(*arguments: Any) -> Any:
        stopwatch.note_wait()
        return futures.wait(*arguments)

    def fingerprints_without_patches() -> dict[str, fingerprints.Fingerprint]:
        loaded = fingerprints.loaded_fingerprints()
        for patched_module in (pool, workers, track_page):
            del loaded[patched_module.__name__]
        return loaded

    # On a busy machine, the real time would make every search seem long enough for workers.
    clock = SimpleNamespace(monotonic=time.process_time, get_clock_info=time.get_clock_info)
    with (
        mock.patch.multiple(workers, time=clock, wait=note_and_wait),
        mock.patch.object(pool, "LocalTeam", WatchedTeam),
        mock.patch.object(pool, "loaded_fingerprints", fingerprints_without_patches),
    ):
        yield


def _seconds_of_workers() -> dict[int, float]:
    """Return the processor time of each worker, by its process id."""
    seconds = {}
    for worker in psutil.Process().children():
        with suppress(psutil.NoSuchProcess):
            times = worker.cpu_times()
            seconds[worker.pid] = times.user + times.system
    return seconds


def _end_workers() -> None:
    for worker in psutil.Process().children():
        with suppress(psutil.NoSuchProcess):
            worker.kill()
    while pool.running_count():
        time.sleep(0.01)


def _open_notebook(suite: MutationSuite, code: str) -> None:
    InteractiveShell.instance().reset()
    _run(suite.given, "from labkit.course import check", code)


def _check(call: str) -> ExerciseResult:
    _run(f"result = {call}")
    return InteractiveShell.instance().user_ns["result"]


def _run(*sources: str) -> None:
    with redirect_stdout(io.StringIO()):
        for source in sources:
            InteractiveShell.instance().run_cell(source, store_history=True).raise_error()


def _edited(code: str) -> str:
    """Return a program that does the same, but for which `check` has no passed runs yet."""
    return re.sub(r"^class .*:\n", r"\g<0>    pass\n", code, flags=re.MULTILINE)


def _main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("labs", nargs="*", help="by default, all labs that are simulated")
    parser.add_argument("--last", action="store_true", help="measure only each lab's last round")
    arguments = parser.parse_args()
    if os.environ.get("PYTHONHASHSEED") != HASH_SEED:  # as in a learner's kernel
        os.execve(sys.executable, sys.orig_argv, os.environ | {"PYTHONHASHSEED": HASH_SEED})

    course = current_course()
    labs = [course.lab(name) for name in arguments.labs]
    labs = labs or [lab for lab in course.labs if load(lab.name).has_simulated_runs]
    with tempfile.TemporaryDirectory() as progress_folder:
        # As a solved notebook, the code is not kept in the course's folder.
        os.environ |= {"LABKIT_PROGRESS": progress_folder, "LABKIT_SOLVED": "1"}
        os.environ["LABKIT_WORKERS"] = str(CORES)
        if arguments.last:
            _print_last_rounds(labs)
        else:
            _print_slowest_rounds(labs)


if __name__ == "__main__":
    _main()
