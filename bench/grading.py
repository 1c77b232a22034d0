"""`python -m bench.grading [LAB ...]`: what grading takes, in seconds of processor time.

For each lab, `labkit grade` grades the reference answer. The start of the sandbox is not included:
each worker pays for it once, whatever the number of submissions. Then a sample of the lab's mutants
is judged as in a notebook, up to the first counterexample. Machines differ, so the bare heap loop
is measured too.

With `--class 500`, a mixed class is graded instead, and everything counts: the start, the
feedback pages, the tables. The students are spread evenly over the exercises. Half of them hand
in a right answer, four in ten a mistake, one in twenty a cheat, and one in twenty the exercise as
they got it.
"""

import argparse
import json
import math
import random
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from statistics import fmean, median
from typing import Any

from bench.peers import bare
from bench.submissions import hand_in
from labkit.authoring.mutation import MutationSuite
from labkit.authoring.seeds import read_key
from labkit.catalog import current_course

ROOT = Path(__file__).parents[1]
KINDS = ["right"] * 10 + ["mistake"] * 8 + ["cheat", "untouched"]


def graded(programs: Mapping[str, tuple[str, str]]) -> tuple[dict[str, Any], float]:
    """Run `labkit grade` on each student's exercise and program.

    Returns the grades, and the real seconds it took.
    """
    with tempfile.TemporaryDirectory() as folder:
        out = Path(folder, "out")
        read_key(out / "course.key")  # That creates it.
        for student, (exercise, program) in programs.items():
            Path(folder, exercise).mkdir(exist_ok=True)
            hand_in(exercise, program, Path(folder, exercise, f"{student}.ipynb"))
        grades = {}
        began = time.perf_counter()
        for exercise in sorted({exercise for exercise, _ in programs.values()}):
            command = [sys.executable, "-m", "labkit.cli", "grade", str(Path(folder, exercise))]
            command += ["--out", str(out), "--key", str(out / "course.key")]
            subprocess.run(command, check=True, capture_output=True, cwd=ROOT)
            rows = json.loads((out / exercise / "grades.json").read_bytes())["grades"]
            grades |= {grade["student"]: grade for grade in rows}
        seconds = time.perf_counter() - began
    for student, grade in grades.items():
        if student.startswith("right") and (
            grade["status"] != "graded" or any("search" in note for note in grade["notes"])
        ):
            said = "; ".join([grade["message"], *grade["notes"]])
            print(
                f"A right answer to {grade['exercise']}, secret {grade['secret']}: {said}",
                file=sys.stderr,
            )
    return grades, seconds


class _Found(Exception):
    """Ends the judging of a mutant at its first violation."""


def _stop(violation: object) -> None:
    raise _Found


def first_counterexample(suite: MutationSuite, mutant: str) -> float:
    """Processor seconds until a part fails, without shrinking; infinite if the mutant gets full
    marks.
    """
    judge = suite.exercise.judge(suite.build(suite.wrong(mutant)), shrinking=0, alert=_stop)
    began = time.process_time()
    with suppress(_Found):
        if all(part.judge(judge, range(part.runs)).passed for part in suite.exercise.parts):
            return math.inf
    return time.process_time() - began


def measure(rounds: int, labs: Sequence[str] = ()) -> None:
    """Print a line for each of these labs (by default all).

    rounds: how many mutants of each to judge.
    """
    print(
        f"{'lab':<20} {'grading':>8} {'strict':>7} {'search':>7} {'first counterexample':>21} "
        f"{'bare loop':>14}"
    )
    costs = []
    for lab in labs or [lab.name for lab in current_course().labs]:
        suite = MutationSuite.of_lab(lab)
        grade = graded({"right": (lab, suite.solution)})[0]["right"]
        sample = random.Random(0).sample(list(suite.mutants), min(rounds, len(suite.mutants)))
        first = median([first_counterexample(suite, mutant) for mutant in sample] or [math.nan])
        costs.append(grade["cpu"])
        runs = f"{grade['strict_runs']:7} {grade['search_runs']:7}"
        print(
            f"{lab:<20} {grade['cpu']:6.1f} s {runs} {first:19.2f} s {pace():4.1f} million/s",
            flush=True,
        )
    print(
        f"Grading a reference answer takes {median(costs):.0f} s in the median lab and "
        f"{max(costs):.0f} s at most."
    )
    print(
        "strict, search: the adversary's runs. First counterexample: the median of a sample of "
        "the lab's mutants."
    )


def mixed_class(labs: Sequence[str], size: int) -> dict[str, tuple[str, str]]:
    """Each student's exercise and program. A student's name begins with the kind of program."""
    draw = random.Random(0)
    programs: dict[str, tuple[str, str]] = {}
    for first, lab in enumerate(labs):
        suite = MutationSuite.of_lab(lab)
        choices = {
            "right": [str(program) for program in suite.correct.values()],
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
        times = {
            student: grade["cpu"] for student, grade in grades.items() if grade["exercise"] == lab
        }
        right = [cpu for student, cpu in times.items() if student.startswith("right")]
        wrong = [cpu for student, cpu in times.items() if not student.startswith("right")]
        if right and wrong:
            print(
                f"{lab:<20} {median(right):12.1f} s {median(wrong):12.1f} s "
                f"{max(times.values()):6.1f} s"
            )
    statuses = Counter(grade["status"] for grade in grades.values())
    print(
        f"{size} submissions in {seconds:.0f} s:",
        ", ".join(f"{n} {status}" for status, n in statuses.most_common()),
    )
    print(f"the bare loop: {fmean([before, pace()]):.1f} million/s")


def pace() -> float:
    """Millions of events that the bare loop handles in a second of processor time."""
    work = bare(5, 200_000)
    began = time.process_time()
    return work() / (time.process_time() - began) / 1e6


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.grading", description=__doc__)
    parser.add_argument("exercises", nargs="*", metavar="LAB", help="default: all")
    parser.add_argument(
        "--mutants", type=int, default=7, help="mutants to judge in each lab (default 7)"
    )
    parser.add_argument(
        "--class", dest="size", type=int, metavar="N", help="grade one mixed class of N students"
    )
    options = parser.parse_args()
    labs = options.exercises or [lab.name for lab in current_course().labs]
    if options.size:
        grade_class(labs, options.size)
        return
    measure(max(1, options.mutants), labs)


if __name__ == "__main__":
    main()
