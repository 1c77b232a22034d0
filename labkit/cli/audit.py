"""`labkit audit`: tests a course's labs with the programs in `solutions/`."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator

import click

from labkit.authoring import mutate, soak
from labkit.authoring.audit import HEAD, audit
from labkit.authoring.mutation import MutationSuite
from labkit.catalog import current_course
from labkit.cli.options import course_option, reporting_errors
from labkit.errors import LabkitError


@click.command("audit")
@click.argument("names", nargs=-1, metavar="[LAB]...")
@course_option
@click.option(
    "--seeds",
    type=click.IntRange(min=1),
    default=20,
    show_default=True,
    help="Runs of each scripted part.",
)
@click.option(
    "--depth",
    type=click.FloatRange(min=0),
    default=1.0,
    help="The adversary's runs, as a multiple.",
)
@click.option(
    "--first",
    type=click.IntRange(min=0),
    default=0,
    help="The first seed or class, or the sample's seed.",
)
@click.option(
    "--right", is_flag=True, help="Run only the correct programs, and list every seed that fails."
)
@click.option(
    "--wrong",
    type=click.IntRange(min=1),
    metavar="N",
    help="Judge each mutant and cheat for N classes.",
)
@click.option(
    "--mutate",
    "mutates",
    is_flag=True,
    help="Generate mutants of the reference, and list the survivors.",
)
@click.option(
    "--sample",
    type=click.IntRange(min=1),
    default=40,
    show_default=True,
    help="Mutants that --mutate judges.",
)
@reporting_errors(status=3)
def command(
    names: tuple[str, ...],
    seeds: int,
    depth: float,
    first: int,
    right: bool,
    wrong: int | None,
    mutates: bool,
    sample: int,
) -> None:
    """Test labs before a class does.

    Correct solutions must get full marks, each mutant must lose its parts with the expected rule
    and diagnosis, and cheats and the untouched stub must get nothing.

    With --right --seeds 200 --depth 5, it searches for a run in which a correct program loses
    points. That can take hours; use --first to continue later, or to divide the seeds among
    machines.

    With --wrong 20, it judges each mutant and cheat with the secret seeds of 20 classes. None may
    get full marks.

    With --mutate, it negates conditions, drops conditions and statements, and makes off-by-one
    errors in the reference answer. A mutant that keeps full marks is either a correct program or
    shows a gap in the lab.

    Exits with 0 if all is well, with 1 if it finds a problem, and with 3 if the labs cannot be
    loaded.
    """
    if bool(wrong) + right + mutates > 1:
        raise LabkitError("--right, --wrong and --mutate are separate searches: choose one of them")
    suites = _suites(names)
    chosen = range(first, first + (wrong or seeds))
    if right:
        sys.exit(
            _print(line for suite in suites for line in soak.false_positives(suite, chosen, depth))
        )
    if wrong:
        sys.exit(_print(line for suite in suites for line in soak.false_negatives(suite, chosen)))
    if mutates:
        sys.exit(_print(line for suite in suites for line in mutate.report(suite, sample, first)))
    audits = [audit(suite, chosen, depth) for suite in suites]
    click.echo(_table([HEAD, *(found.row() for found in audits)]))
    sys.exit(
        _print(
            (f"{one.suite.exercise.name}: {problem}", False)
            for one in audits
            for problem in one.problems
        )
    )


def _suites(names: tuple[str, ...]) -> Iterator[MutationSuite]:
    course = current_course()
    if not (names or course.labs):
        raise LabkitError(f"{course.file} lists no labs. Add one with `labkit lab new NAME`.")
    for lab in [course.lab(name) for name in names] or course.labs:
        click.echo(f"{lab.name} …", err=True)
        yield MutationSuite.of_lab(lab.name)


def _print(lines: Iterable[tuple[str, bool]]) -> int:
    """Print lines, each paired with whether it is good news. Returns the exit status."""
    status = 0
    for line, good in lines:
        click.echo(line)
        status |= not good
    return status


def _table(rows: list[tuple[str, ...]]) -> str:
    widths = [max(len(row[column]) for row in rows) for column in range(len(rows[0]))]
    lines = [[cell.rjust(width) for cell, width in zip(row, widths, strict=True)] for row in rows]
    return "\n".join(
        "  ".join([row[0].ljust(widths[0]), *line[1:]])
        for row, line in zip(rows, lines, strict=True)
    )
