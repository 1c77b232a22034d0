"""What `labkit start` costs a learner who runs it every day, in a clone."""

import os
import resource
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import median

from bench.measure import show


def measure(rounds: int) -> None:
    """Print the processor time of the first start, and of one that finds nothing new."""
    with tempfile.TemporaryDirectory() as home:
        start = ["start", "--no-lab", str(Path(home, "work"))]
        first = _seconds(start, home)
        later = median(_seconds(start, home) for _ in range(rounds))
        baseline = median(_seconds(["start", "--help"], home) for _ in range(rounds))
    rows = [
        [name, f"{seconds:.1f}", f"{seconds / baseline:.1f}"]
        for name, seconds in (("first", first), ("nothing new", later), ("--help", baseline))
    ]
    headings = ["start", "processor seconds", "times the baseline"]
    show("labkit start", headings, rows, "The baseline is --help, which only imports labkit.")


def _seconds(arguments: list[str], home: str) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    environment = os.environ | {"LABKIT_CONFIG_DIR": home}
    command = [sys.executable, "-m", "labkit.cli", *arguments]
    subprocess.run(command, env=environment, check=True, stdout=subprocess.DEVNULL)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
