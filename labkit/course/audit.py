"""`labkit audit`: does an exercise do right answers justice, and does it catch the wrong ones?"""

from __future__ import annotations

import sys
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import click

from labkit.course import escapes, long_search
from labkit.course.checking import SHRINKING_RUNS
from labkit.course.concepts import exercises
from labkit.course.result import Failure
from labkit.course.trial import Trial, of_exercise, stub
from labkit.errors import LabkitError

FEW_SEEDS = 4  # that must be enough to see through a cheat: the grader has more, but not many


@dataclass
class Audit:
    """What came of trying one exercise with its answers."""

    name: str
    parts: int
    points: float
    right: int = 0
    of_right: int = 0
    caught: int = 0
    mistakes: int = 0
    foiled: int = 0
    cheats: int = 0
    stub: float = 0.0
    seconds: float = 0.0
    problems: list[str] = field(default_factory=list)

    def row(self) -> tuple[str, ...]:
        """The exercise's line in the table."""
        right, caught = f"{self.right} of {self.of_right}", f"{self.caught} of {self.mistakes}"
        shares = (right, caught, f"{self.foiled} of {self.cheats}")
        return (self.name, str(self.parts), f"{self.points:g}", *shares, f"{self.stub:g}", f"{self.seconds:.0f}")


HEAD = (
    "exercise", "parts", "points", "right answers pass", "mistakes explained", "cheats get nothing", "untouched stub",
    "seconds",
)  # fmt: skip


def audit(answers: Trial, stub: str, seeds: int) -> Audit:
    """Try an exercise: its right answers under so many seeds, its mistakes under as many as learners meet, its cheats
    under few, and the stub that learners get."""
    began = time.perf_counter()
    exercise, few = answers.exercise, range(min(FEW_SEEDS, seeds))
    found = Audit(exercise.name, len(exercise.parts), exercise.max)
    found.of_right, found.mistakes, found.cheats = len(answers.right), len(answers.mistakes), len(answers.cheats)
    for name, program in answers.right.items():
        result = answers.judge(program, range(seeds))
        lost = [f"{part.name}: {part.message}" for part in result.parts if not part.passed]
        found.right += not lost
        found.problems += [f"right answer “{name}” loses {why}" for why in lost]
    for name, mistake in answers.mistakes.items():
        wrong = [why for part in mistake.loses if (why := _unexplained(answers, name, part))]
        found.caught += not wrong
        found.problems += [f"mistake “{name}” {why}" for why in wrong]
    for name, cheat in answers.cheats.items():
        parts = answers.judge(answers.wrong(name), few, cheat.loses).parts
        won = [f"{part.points:g} of {part.max:g} points in {part.name}" for part in parts if part.points]
        found.foiled += not won
        found.problems += [f"cheat “{name}” gets {points}" for points in won]
    result = answers.judge(stub, few)
    found.stub = result.score
    if result.score:
        found.problems.append(f"the untouched stub wins {result.score:g} of {result.max:g} points")
    found.seconds = time.perf_counter() - began
    return found


def _unexplained(answers: Trial, name: str, part: str) -> str:
    """What is wrong with how a mistake fares in a part, judged as its author would see it in a notebook; nothing if it
    loses the part and is told why."""
    words = answers.mistakes[name].loses[part]
    (result,) = answers.judge(answers.wrong(name), None, [part], shrinking=SHRINKING_RUNS).parts
    if result.passed:
        return f"wins {part}"
    if words not in result.told:
        return f"is not told “{words}” in {part}, but “{result.told}”"
    if result.failure is not None and not _passes(answers, result.failure):
        return f"is shown a run in {part} that the right answer fails too"
    return ""


def _passes(answers: Trial, failure: Failure) -> bool:
    """Whether the notebook's own solution passes the test that a learner is given, if there is one."""
    try:
        exec(failure.test, answers.namespace(answers.solution))
    except (AssertionError, LabkitError):
        return False
    return True


def table(rows: list[tuple[str, ...]]) -> str:
    """The lines, names to the left and numbers to the right."""
    widths = [max(len(row[column]) for row in rows) for column in range(len(rows[0]))]
    lines = [[cell.rjust(width) for cell, width in zip(row, widths, strict=True)] for row in rows]
    return "\n".join("  ".join([row[0].ljust(widths[0]), *line[1:]]) for row, line in zip(rows, lines, strict=True))


@click.command()
@click.argument("names", nargs=-1, metavar="[EXERCISE]...")
@click.option("--solutions", default="solutions", type=click.Path(path_type=Path), help="The solved notebooks.")
@click.option("--seeds", type=click.IntRange(min=1), default=20, show_default=True, help="Runs of each right answer.")
@click.option("--first", type=click.IntRange(min=0), default=0, help="The seed, or the student, to begin with.")
@click.option("--right", is_flag=True, help="The long search: right answers and reference protocols alone.")
@click.option("--protocols", is_flag=True, help="The long search, for reference protocols alone.")
@click.option("--wrong", type=click.IntRange(min=1), metavar="N", help="Grade each wrong answer for N students.")
def command(
    names: tuple[str, ...], solutions: Path, seeds: int, first: int, right: bool, protocols: bool, wrong: int | None
) -> None:
    """Try exercises before a class does: right answers must get full marks, each wrong one must lose its parts and be
    told why; cheats, and the untouched stub, must get nothing.

    With --right, it looks for a run in which a correct program fails or loses points, and prints its seed. That takes
    several hours with --seeds 1000; --first lets you go on another day, or share the seeds out among machines.

    With --wrong 20, it grades each mistake and cheat as if 20 students had handed it in, each with secret seeds of
    their own. No mistake may get full marks, and no cheat any points in the parts that it should lose.

    The answers are in the concepts' folders. Exits with 0 if all is well, with 1 if not, with 3 if it cannot be tried.
    """
    try:
        if wrong and (right or protocols):
            raise LabkitError("--wrong is a search of its own: run it without --right and --protocols")
        if wrong:
            trials, students = map(of_exercise, _solved(names, solutions)), range(first, first + wrong)
            sys.exit(_print(line for trial in trials for line in escapes.report(trial, students)))
        if right or protocols:
            sys.exit(_print(long_search.report(names, None if protocols else solutions, range(first, first + seeds))))
        audits = [audit(of_exercise(solved), stub(solved), seeds) for solved in _solved(names, solutions)]
    except LabkitError as error:
        click.echo(f"labkit audit: {error}", err=True)
        sys.exit(3)
    click.echo(table([HEAD, *(found.row() for found in audits)]))
    for found in audits:
        for problem in found.problems:
            click.echo(f"{found.name}: {problem}")
    sys.exit(1 if any(found.problems for found in audits) else 0)


def _print(lines: Iterable[tuple[str, bool]]) -> int:
    """Print the lines of a search. Returns the exit status."""
    wrong = 0
    for line, well in lines:
        click.echo(line)
        wrong += not well
    return 1 if wrong else 0


def _solved(names: tuple[str, ...], solutions: Path) -> Iterator[Path]:
    for name in names or exercises():
        solved = solutions / f"{name}.ipynb"
        if not solved.exists():
            raise LabkitError(f"{solved} is missing: run this where the course is, or give --solutions")
        click.echo(f"{name} …", err=True)
        yield solved
