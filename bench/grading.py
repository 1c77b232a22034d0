"""`python -m bench.grading [EXERCISE ...]`: what grading takes, in seconds of processor time.

For each exercise, a small class hands in the notebook's own solution and some of the mistakes that are kept with the
exercise, and `labkit grade` grades it. Machines differ, so the bare heap loop is measured before and after each class.
The start of the sandbox is not in these figures: each worker pays for it once, whatever the number of submissions.

With `--class 500`, one command grades a mixed class instead, and everything counts: the start, the feedback pages, the
gradebook. The students are spread evenly over the exercises. Half of them hand in a right answer, four in ten a
mistake, one in twenty a cheat, and one in twenty the exercise as they got it.
"""

import argparse
import json
import random
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import fmean, median
from typing import Any

import nbformat

from bench.peers import bare
from labkit.authoring.mutation import MutationSuite
from labkit.catalog import cells, current_course

ROOT = Path(__file__).parents[1]
KINDS = ["right"] * 10 + ["mistake"] * 8 + ["cheat", "untouched"]


def hand_in(exercise: str, program: str, path: Path) -> None:
    """Write the exercise's notebook with this program in its last solution cell, and nothing in the others."""
    notebook = nbformat.read(current_course().lab(exercise).notebook, as_version=4)
    *others, last = [cell for cell in notebook.cells if cells.role(cell) == "solution"]
    for cell in others:
        cell.source = "pass"
    last.source = program
    nbformat.write(notebook, path)


def graded(programs: Mapping[str, tuple[str, str]]) -> tuple[dict[str, Any], float]:
    """Run `labkit grade` on each student's exercise and program. Returns the grades, and the real seconds it took."""
    with tempfile.TemporaryDirectory() as folder:
        submissions, out = Path(folder, "submissions"), Path(folder, "out")
        submissions.mkdir()
        for student, (exercise, program) in programs.items():
            hand_in(exercise, program, submissions / f"{student}.ipynb")
        command = [sys.executable, "-m", "labkit.cli", "grade", str(submissions), "--out", str(out)]
        began = time.perf_counter()
        subprocess.run(command, check=True, capture_output=True, cwd=ROOT)
        seconds = time.perf_counter() - began
        grades = {grade["student"]: grade for grade in json.loads((out / "grades.json").read_text())["grades"]}
    for student, grade in grades.items():
        if student.startswith("right") and (grade["status"] != "ok" or grade["notes"]):
            said = "; ".join([grade["message"], *grade["notes"]])
            print(f"A right answer to {grade['exercise']}, seeds {grade['seeds']}: {said}", file=sys.stderr)
    return grades, seconds


def grade(exercise: str, wrong: int) -> tuple[float, list[float]]:
    """Processor seconds for the right answer, and for so many wrong ones, spread evenly over the list of mistakes."""
    suite = MutationSuite.of_lab(exercise)
    names, programs = list(suite.mutants), {"right": (exercise, suite.solution)}
    for number in range(wrong):
        programs[f"wrong-{number}"] = exercise, str(suite.wrong(names[int((number + 0.5) * len(names) / wrong)]))
    grades, _ = graded(programs)
    return grades.pop("right")["cpu"], [grade["cpu"] for grade in grades.values()]


def mixed_class(labs: Sequence[str], size: int) -> dict[str, tuple[str, str]]:
    """Each student's exercise and program. A student's name begins with the kind of program."""
    draw, programs = random.Random(0), {}
    for first, lab in enumerate(labs):
        suite = MutationSuite.of_lab(lab)
        choices = {
            "right": list(suite.correct.values()),
            "mistake": [str(suite.wrong(name)) for name in suite.mutants],
            "cheat": [str(suite.wrong(name)) for name in suite.cheats],
            "untouched": [suite.stub],
        }
        for number in range(first, size, len(labs)):
            kind = KINDS[len(programs) % len(KINDS)]
            programs[f"{kind}-{number}"] = lab, draw.choice(choices[kind])
    return programs


def grade_class(labs: Sequence[str], size: int) -> None:
    """Grade a mixed class, and print what that took."""
    before = pace()
    grades, seconds = graded(mixed_class(labs, size))
    print(f"{'exercise':<20} {'right, median':>14} {'wrong, median':>14} {'slowest':>8}")
    for lab in labs:
        times = {student: grade["cpu"] for student, grade in grades.items() if grade["exercise"] == lab}
        right = [cpu for student, cpu in times.items() if student.startswith("right")]
        wrong = [cpu for student, cpu in times.items() if not student.startswith("right")]
        if right and wrong:
            print(f"{lab:<20} {median(right):12.1f} s {median(wrong):12.1f} s {max(times.values()):6.1f} s")
    statuses = Counter(grade["status"] for grade in grades.values())
    print(f"{size} submissions in {seconds:.0f} s:", ", ".join(f"{n} {status}" for status, n in statuses.most_common()))
    print(f"the bare loop: {fmean([before, pace()]):.1f} million/s")


def pace() -> float:
    """Millions of events that the bare loop handles in a second of processor time."""
    work, began = bare(5, 200_000), time.process_time()
    return work() / (time.process_time() - began) / 1e6


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.grading", description=__doc__)
    parser.add_argument("exercises", nargs="*", metavar="EXERCISE", help="default: all")
    parser.add_argument("--wrong", type=int, default=3, help="wrong answers for each exercise (default 3)")
    parser.add_argument("--class", dest="size", type=int, metavar="N", help="grade one mixed class of N students")
    options = parser.parse_args()
    labs = options.exercises or [lab.name for lab in current_course().labs]
    if options.size:
        grade_class(labs, options.size)
        return
    print(f"{'exercise':<20} {'right':>8} {'wrong, median':>14} {'slowest':>8} {'bare loop':>14}")
    for exercise in labs:
        before = pace()
        right, wrong = grade(exercise, max(1, options.wrong))
        times = f"{right:6.1f} s {median(wrong):12.1f} s {max(wrong):6.1f} s"
        print(f"{exercise:<20} {times} {fmean([before, pace()]):4.1f} million/s", flush=True)


if __name__ == "__main__":
    main()
