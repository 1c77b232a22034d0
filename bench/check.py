"""What a passing `check` takes on one core and on two, and the memory of its workers."""

import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import median
from typing import Any

import psutil
from IPython.core.interactiveshell import InteractiveShell

from labkit.catalog import cells, current_course

ROOT = Path(__file__).parents[1]
LAB = "raft-log"
MAX_ROUNDS = 3  # A round takes most of a minute.


def measure(rounds: int) -> None:
    """Print the real time of a first check in a new process, which has to start its workers."""
    if not hasattr(os, "sched_getaffinity") or len(os.sched_getaffinity(0)) < 2:
        print("The table `check` needs Linux and two cores.")
        return
    results: dict[int, list[dict[str, Any]]] = {1: [], 2: []}
    for _ in range(min(rounds, MAX_ROUNDS)):
        for core_count, earlier_results in results.items():
            earlier_results.append(_check_in_new_process(core_count))

    print(f"A passing check of {LAB}")
    print(f"{'cores':>5} {'real time':>10} {'speed-up':>9}  peak memory of each worker")
    seconds = {count: median(result["seconds"] for result in results[count]) for count in results}
    for count in results:
        memory = ", ".join(f"{size:.0f} MB" for size in results[count][-1]["megabytes"])
        print(f"{count:5} {seconds[count]:8.1f} s {seconds[1] / seconds[count]:9.2f}  {memory}")


def _check_in_new_process(core_count: int) -> dict[str, Any]:
    with tempfile.TemporaryDirectory() as progress_folder:
        # As a solved notebook, the answer is not saved for later labs.
        environment = os.environ | {"LABKIT_PROGRESS": progress_folder, "LABKIT_SOLVED": "1"}
        environment.pop("LABKIT_WORKERS", None)
        command = [sys.executable, "-m", "bench.check", str(core_count)]
        output = subprocess.check_output(command, cwd=ROOT, env=environment, text=True)
    result: dict[str, Any] = json.loads(output.splitlines()[-1])
    return result


def _check_here(core_count: int) -> dict[str, Any]:
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:core_count])
    shell = InteractiveShell.instance()
    given, solution = cells.read_sources(current_course().lab(LAB).solved)
    for cell in (given, solution, "from labkit.course import check"):
        shell.run_cell(cell, store_history=True).raise_error()

    start_time = time.perf_counter()
    shell.run_cell(f"result = check({LAB!r})", store_history=True).raise_error()
    seconds = time.perf_counter() - start_time
    result = shell.user_ns["result"]
    assert result.score == result.max and not result.texts("note"), result.texts("note")
    workers = psutil.Process().children()
    return {"seconds": seconds, "megabytes": [_peak_megabytes(worker.pid) for worker in workers]}


def _peak_megabytes(process_id: int) -> float:
    words = Path(f"/proc/{process_id}/status").read_text().split()
    return int(words[words.index("VmHWM:") + 1]) * 1024 / 1e6


if __name__ == "__main__":
    print(json.dumps(_check_here(int(sys.argv[1]))))
