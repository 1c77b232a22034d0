"""How a run grows with its writes: `python -m bench.growth [TABLE ...] [--shapes SHAPE ...]`.

Each figure comes from a forked process, so that its memory is its own. Times are processor time,
as the median of five. The tables need Linux.
"""

import argparse
import asyncio
import multiprocessing
import os
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from statistics import median
from typing import Any

import nbformat
import psutil

from bench import growth_loads as loads
from bench.measure import describe_machine, show
from bench.submissions import hand_in
from labkit import Trace
from labkit.authoring.mutation import MutationSuite
from labkit.explore import Scenario, SystemModel, explore, invariant
from labkit.grade.judging.grader import graded_program
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing.processes import Child
from labkit.grade.sandboxing.sandbox import probe
from labkit.view.live import LiveView

ROOT = Path(__file__).parents[1]
ROUNDS = 5
# More than 400,000 events, so that the trace archives its oldest ones.
ARCHIVED_RAFT_ENTRIES = 12_000
MEGABYTE = 1e6


def _forked[T](action: Callable[..., T], *arguments: Any) -> T:
    with ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
        return pool.submit(action, *arguments).result()


def _timed[T](action: Callable[..., T], *arguments: Any) -> tuple[T, float]:
    start = time.process_time()
    result = action(*arguments)
    return result, time.process_time() - start


def _with_memory[T](action: Callable[..., T], *arguments: Any) -> tuple[T, float]:
    """Return an action's result, and the megabytes by which it has raised the peak of memory."""
    before = psutil.Process().memory_info().rss
    result = action(*arguments)
    return result, (resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024 - before) / MEGABYTE


# --- memory


def _run_and_save(shape: str, write_count: int, path: Path) -> tuple[float, float]:
    (cluster, seconds), megabytes = _with_memory(_timed, loads.run, shape, write_count)
    cluster.trace.save(path)
    return megabytes, seconds


def _opened_megabytes(path: Path) -> float:
    return _with_memory(Trace.open, path)[1]


def _sizes(shape: str, write_count: int) -> tuple[list[float], float]:
    """Return the megabytes of a run, of its file and of the opened trace, and the run's time."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "run.jsonl")
        in_memory, seconds = _forked(_run_and_save, shape, write_count, path)
        return [
            in_memory,
            path.stat().st_size / MEGABYTE,
            _forked(_opened_megabytes, path),
        ], seconds


def measure_memory(shapes: Sequence[str]) -> None:
    rows = []
    for shape in shapes:
        small, _ = _sizes(shape, 1_000)
        large, seconds = _sizes(shape, 10_000)
        rows.append([shape, *map(_growth, small, large), f"{seconds:.0f}"])
    if "raft" in shapes:
        sizes, seconds = _sizes("raft", ARCHIVED_RAFT_ENTRIES)
        name = f"raft, {ARCHIVED_RAFT_ENTRIES:,}"
        rows.append([name, *(f"{size:.0f}" for size in sizes), f"{seconds:.0f}"])
    headings = ["shape", "the run", "its file", "opened", "the longer run, s"]
    show("From 1,000 to 10,000 writes, in MB", headings, rows, "Three nodes hold each write.")


def _growth(small: float, large: float) -> str:
    return f"{small:.3g} to {large:.3g} ({large / small:.1f})"


# --- time


def _search(shape: str, write_count: int, *, fails: bool) -> None:
    """Make one run under an invariant that reads the growing value, and show its report."""

    def clients(s: Scenario) -> None:
        s.wait(1)
        node = s.leader() if shape == "raft" else "n1"
        for number in range(write_count):
            s.call("c1", node, loads.request(shape, number))

    @invariant
    def lacks_last_write(moment: Any) -> bool:
        counts = [loads.writes_in(shape, state) for state in moment.state.values()]
        return not fails or max(counts) < write_count

    model = SystemModel(clusters=3, latency=0.01)
    program = loads.SHAPES[shape]
    report = explore(program, clients, [lacks_last_write], model, runs=1, workers=1, progress=False)
    assert report.outcome == ("violated" if fails else "holds")
    report._repr_mimebundle_()


def _times(shape: str, write_count: int) -> list[float]:
    _search(shape, 3, fails=True)  # The first run of a process has a fixed cost.
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "run.jsonl")
        cluster, running = _timed(loads.run, shape, write_count)
        _, saving = _timed(cluster.trace.save, path)
        del cluster
        _, opening = _timed(Trace.open, path)
    _, searching = _timed(lambda: _search(shape, write_count, fails=False))
    _, reporting = _timed(lambda: _search(shape, write_count, fails=True))
    return [running, saving, opening, searching, reporting]


def measure_times(shapes: Sequence[str]) -> None:
    rows = []
    for shape in shapes:
        print(f"Measuring {shape}", flush=True)
        rounds = [[_forked(_times, shape, count) for count in (100, 1_000)] for _ in range(ROUNDS)]
        small, large = (
            map(median, zip(*times, strict=True)) for times in zip(*rounds, strict=True)
        )
        cells = (
            f"{new * 1_000:.0f} ({new / old:.1f})" for old, new in zip(small, large, strict=True)
        )
        rows.append([shape, *cells])
    headings = ["shape", "the run", "saving", "opening", "a search", "a failure's report"]
    note = "In brackets: how many times as long as for 100 writes."
    show("1,000 writes, in milliseconds", headings, rows, note)


def _view(shape: str, write_count: int) -> tuple[float, float]:
    """Return what `cluster.view()` takes in a cell: seconds, and megabytes of the notebook."""
    cluster = loads.run(shape, write_count)

    def show_view() -> str:
        view = LiveView(cluster, asyncio.new_event_loop(), speed=None)
        return view.recording()._repr_mimebundle_()["text/html"]

    html, seconds = _timed(show_view)
    return seconds, len(html) / MEGABYTE


def measure_views(shapes: Sequence[str]) -> None:
    rows = []
    for shape in shapes:
        _view(shape, 3)
        seconds, megabytes = _forked(_view, shape, 1_000)
        rows.append([shape, f"{seconds:.1f}", f"{megabytes:.2f}"])
    show("`view()` after 1,000 writes", ["shape", "seconds", "MB saved"], rows, "One run each.")


# --- a lab


def _tester(suite: MutationSuite, attribute: str) -> str:
    """Return a tester for bug-hunt that keeps its history in an attribute, and fails part f."""
    edits = {
        " or len(set(reply.values)) < len(reply.values)": "",
        "        self._count = 0\n": f"        self._count = 0\n        self.{attribute} = {{}}\n",
        "        began = self.now\n": (
            "        began = self.now\n"
            f"        self.{attribute}[op] = "
            "{'key': key, 'began': began, 'required': sorted(required)}\n"
        ),
    }
    source = suite.solution
    for old, new in edits.items():
        assert old in source
        source = source.replace(old, new)
    return source


def _check_seconds(suite: MutationSuite, source: str, folder: Path) -> float:
    file = folder / "tester.py"
    file.write_text(f"{suite.given}\n\n{source}", encoding="utf-8")
    command = [sys.executable, "-m", "labkit.cli", "check", "bug-hunt", str(file), "--part", "f"]
    environment = os.environ | {"LABKIT_WORKERS": "1", "LABKIT_PROGRESS": str(folder / "progress")}
    start = time.perf_counter()
    result = subprocess.run(
        [*command, "--course", str(ROOT)], cwd=folder, env=environment, capture_output=True
    )
    assert result.returncode == 1, result.stderr
    return time.perf_counter() - start


def _sandbox_seconds(suite: MutationSuite, source: str, folder: Path) -> float:
    exercise = suite.exercise
    hand_in("bug-hunt", source, folder / "tester.ipynb")
    program = graded_program(exercise, nbformat.read(folder / "tester.ipynb", as_version=4))
    (part,) = (part for part in exercise.parts if part.name == "f")
    with Child(program.cells, exercise.nodes, probe(), given=program.given) as child:
        start = time.perf_counter()
        part.judge(exercise.judge(builder(child), shrinking=0), range(part.runs))
        return time.perf_counter() - start


def measure_lab(_: Sequence[str]) -> None:
    suite = MutationSuite.of_lab("bug-hunt")
    rows = []
    for name, seconds_of in (("check", _check_seconds), ("the sandbox", _sandbox_seconds)):
        seconds = []
        for attribute in ("_history", "history"):
            with tempfile.TemporaryDirectory() as folder:
                seconds.append(seconds_of(suite, _tester(suite, attribute), Path(folder)))
        rows.append([name, _growth(*seconds)])
    title = "Part f of bug-hunt, from a private history to a public one"
    show(title, ["in", "real seconds"], rows, "One run each.")


TABLES = {
    "memory": measure_memory,
    "times": measure_times,
    "views": measure_views,
    "lab": measure_lab,
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tables", nargs="*", choices=list(TABLES), help="by default, all")
    parser.add_argument("--shapes", nargs="+", choices=list(loads.SHAPES), default=loads.SHAPES)
    options = parser.parse_args()
    print(describe_machine())
    for name in options.tables or TABLES:
        TABLES[name](list(options.shapes))


if __name__ == "__main__":
    main()
