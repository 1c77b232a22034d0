"""`python -m bench.grading [EXERCISE ...]`: what grading takes, in seconds of processor time.

For each exercise, a small class hands in the notebook's own solution and some of the mistakes that are kept with the
exercise, and `labkit grade` grades it. Machines differ, so the bare heap loop is measured before and after each class.
The start of the sandbox is not in these figures: each worker pays for it once, whatever the number of submissions.
"""

import argparse
import json
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import fmean, median

import nbformat

from bench.peers import bare
from labkit.course import cells
from labkit.course.concepts import exercises
from labkit.course.trial import of_exercise

ROOT = Path(__file__).parents[1]


def hand_in(exercise: str, program: str, path: Path) -> None:
    """Write the exercise's notebook with this program in its last solution cell, and nothing in the others."""
    notebook = nbformat.read(ROOT / "exercises" / f"{exercise}.ipynb", as_version=4)
    *others, last = [cell for cell in notebook.cells if cells.role(cell) == "solution"]
    for cell in others:
        cell.source = "pass"
    last.source = program
    nbformat.write(notebook, path)


def grade(exercise: str, wrong: int) -> tuple[float, list[float]]:
    """Processor seconds for the right answer, and for so many wrong ones, spread evenly over the list of mistakes."""
    trial = of_exercise(ROOT / "solutions" / f"{exercise}.ipynb")
    names = list(trial.mistakes)
    with tempfile.TemporaryDirectory() as folder:
        submissions, out = Path(folder, "submissions"), Path(folder, "out")
        submissions.mkdir()
        hand_in(exercise, trial.solution, submissions / "right.ipynb")
        for number in range(wrong):
            program = trial.wrong(names[int((number + 0.5) * len(names) / wrong)])
            hand_in(exercise, str(program), submissions / f"wrong-{number}.ipynb")
        command = [sys.executable, "-m", "labkit.cli", "grade", str(submissions), "--out", str(out)]
        subprocess.run(command, check=True, capture_output=True, cwd=ROOT)
        grades = {grade["student"]: grade for grade in json.loads((out / "grades.json").read_text())["grades"]}
    right = grades.pop("right")
    if right["status"] != "ok":
        raise SystemExit(f"{exercise}: the right answer did not pass: {right['message']}")
    return right["cpu"], [grade["cpu"] for grade in grades.values()]


def pace() -> float:
    """Millions of events that the bare loop handles in a second of processor time."""
    work, began = bare(5, 200_000), time.process_time()
    return work() / (time.process_time() - began) / 1e6


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.grading", description=__doc__)
    parser.add_argument("exercises", nargs="*", metavar="EXERCISE", help="default: all")
    parser.add_argument("--wrong", type=int, default=3, help="wrong answers for each exercise (default 3)")
    options = parser.parse_args()
    print(f"{'exercise':<20} {'right':>8} {'wrong, median':>14} {'slowest':>8} {'bare loop':>14}")
    for exercise in options.exercises or exercises():
        before = pace()
        right, wrong = grade(exercise, max(1, options.wrong))
        times = f"{right:6.1f} s {median(wrong):12.1f} s {max(wrong):6.1f} s"
        print(f"{exercise:<20} {times} {fmean([before, pace()]):4.1f} million/s", flush=True)


if __name__ == "__main__":
    main()
