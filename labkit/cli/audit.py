"""`labkit audit`: tests a course's labs and units with the programs in `solutions/`."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator
from itertools import chain

import click

from labkit.authoring import mutate, soak
from labkit.authoring.audit import Audit, audit, refresh_seeds
from labkit.authoring.mutation import MutationSuite
from labkit.catalog import Unit, cells, current_course
from labkit.cli.options import course_option, reporting_errors
from labkit.course.publish.edits.declaration import declaration_file, read_declaration
from labkit.course.publish.edits.marks import EditAudit
from labkit.course.publish.guarantees import audit_unit
from labkit.course.publish.lab_mistakes import invariant_problems, name_problems
from labkit.errors import LabkitError


@click.command("audit")
@click.argument("names", nargs=-1, metavar="[LAB]...")
@course_option
@click.option(
    "--unit",
    "unit_names",
    multiple=True,
    metavar="NAME",
    help="Search the model answers of this unit. May be repeated.",
)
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
@click.option(
    "--find-seeds",
    is_flag=True,
    help="Only search for the seeds with which mutants and cheats fail, and save them.",
)
@click.option(
    "--edits",
    is_flag=True,
    help="Only test that harmless edits change no mark, and list every difference.",
)
@reporting_errors(status=3)
def command(
    *,
    names: tuple[str, ...],
    unit_names: tuple[str, ...],
    seeds: int,
    depth: float,
    first: int,
    right: bool,
    wrong: int | None,
    mutates: bool,
    sample: int,
    find_seeds: bool,
    edits: bool,
) -> None:
    """Test labs and units before a class does.

    Correct solutions must get full marks, each mutant must lose its parts with the expected rule
    and diagnosis, and cheats and the untouched stub must get nothing. The names that rules
    use must exist in the reference answer, and handlers that never ran are listed.

    If a lab has an edits.toml beside its solved notebook, its reference, mutants and cheats are
    also judged after harmless edits, such as renaming attributes. No mark may change. With --edits,
    the audit does only that, and also lists the seeds that have moved.

    A unit's model answers are searched with the parts of its steps, and with those in
    solutions/units/NAME/guarantees.py. If you name no lab and no unit, all are audited.

    The audit searches each part's runs for a seed with which a mutant fails. With --find-seeds, it
    saves those seeds in mutants/seeds.toml, so that later audits and tests need only one run.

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
    if sum([right, bool(wrong), mutates, find_seeds, edits]) > 1:
        raise LabkitError(
            "--right, --wrong, --mutate, --find-seeds and --edits are separate searches: choose "
            "one of them"
        )
    is_about_mutants = wrong or mutates or find_seeds or edits
    if unit_names and is_about_mutants:
        raise LabkitError(
            "a unit has no mutants: omit --unit, or --wrong, --mutate, --find-seeds and --edits"
        )

    course = current_course()
    units = tuple(course.unit(name) for name in unit_names)
    if not (names or unit_names or is_about_mutants):
        units = course.units
    seed_range = range(first, first + seeds)
    unit_status = _audit_units(units, seed_range, depth)
    if not names and (unit_names or (units and not course.labs)):
        sys.exit(unit_status)

    suites = _load_suites(names)
    if right:
        reports = (soak.false_positives(suite, seed_range, depth) for suite in suites)
    elif wrong:
        reports = (soak.false_negatives(suite, range(first, first + wrong)) for suite in suites)
    elif mutates:
        reports = (mutate.report(suite, sample, first) for suite in suites)
    elif find_seeds:
        reports = (refresh_seeds(suite) for suite in suites)
    elif edits:
        reports = (_report_of_edits(suite) for suite in suites)
    else:
        sys.exit(_audit_all(suites, seed_range, depth) or unit_status)
    sys.exit(_print_report(chain.from_iterable(reports)) or unit_status)


def _audit_units(units: Iterable[Unit], seeds: range, depth: float) -> int:
    """Print the outcome of each search of the units. Return the exit status."""
    return _print_report(line for unit in units for line in audit_unit(unit, seeds, depth))


def _load_suites(names: tuple[str, ...]) -> Iterator[MutationSuite]:
    """Load the labs with these names, or all labs, one at a time."""
    course = current_course()
    if not (names or course.labs):
        raise LabkitError(f"{course.file} lists no labs. Add one with `labkit lab new NAME`.")
    labs = [course.lab(name) for name in names] or course.labs
    for lab in labs:
        click.echo(f"{lab.name} …", err=True)
        yield MutationSuite.of_lab(lab.name)


def _audit_all(suites: Iterable[MutationSuite], seeds: range, depth: float) -> int:
    """Print a table of the labs' audits, and then their findings. Return the exit status."""
    audits = [audit(suite, seeds, depth) for suite in suites]
    rows = [result.row() for result in audits]
    headings = [heading for heading in rows[0] if any(row[heading] for row in rows)]
    table = [[row[heading] for heading in headings] for row in rows]
    click.echo(_format_table([headings, *table]))
    return _print_report(
        (f"{result.suite.exercise.name}: {finding}", is_good)
        for result in audits
        for finding, is_good in _findings(result)
    )


def _findings(result: Audit) -> Iterator[tuple[str, bool]]:
    """Yield a lab's notes, problems and verdict, each paired with whether it is good news."""
    suite = result.suite
    course = current_course()
    lab = course.lab(suite.exercise.name)
    problems = [
        *invariant_problems(suite.exercise),
        *name_problems(cells.texts(lab.solved, "code")),
        *result.problems,
    ]
    notes = list(result.idle_handlers)
    declaration = read_declaration(declaration_file(lab.name))
    # An edit can be judged only against a program that is judged correctly without it.
    if declaration is not None and not result.problems:
        edit_audit = EditAudit(suite, declaration)
        findings = list(edit_audit.findings())
        problems += [text for kind, text in findings if kind == "problem"]
        notes += [text for kind, text in findings if kind == "note"]
        notes.append(edit_audit.summary())
    for sentence in notes:
        yield f"note: {sentence}", True
    for problem in problems:
        yield problem, False

    if result.reference_failures:
        checks = lab.folder.relative_to(course.root) / "checks.py"
        advice = (
            f"The mistake may also be in {checks}: compare its names with the notebook's, and its "
            "system model with what your algorithm assumes, such as FIFO links."
        )
        yield f"your own solution fails. {advice}", False
    if problems:
        return
    yield "passed the audit.", True
    if not (suite.mutants or suite.cheats):
        mutant = lab.solved.parent.relative_to(course.root) / "mutants" / "NAME.py"
        advice = f"To try one, save your solution cells with a bug as {mutant}, and audit again."
        yield f"no wrong program was tried, except the untouched stub. {advice}", True


def _report_of_edits(suite: MutationSuite) -> Iterator[tuple[str, bool]]:
    """Yield every finding about a lab's harmless edits, paired with whether it is good news."""
    lab = suite.exercise.name
    file = declaration_file(lab)
    declaration = read_declaration(file)
    if declaration is None:
        yield f"{lab}: no edit was tested, because there is no {file}", True
        return
    edit_audit = EditAudit(suite, declaration)
    has_passed = True
    for kind, text in edit_audit.findings():
        if kind == "problem":
            has_passed = False
            yield f"{lab}: {text}", False
        else:
            yield f"{lab}: note: {text}", True
    yield f"{lab}: note: {edit_audit.summary()}", True
    if has_passed:
        yield f"{lab}: passed the audit of edits.", True


def _print_report(lines: Iterable[tuple[str, bool]]) -> int:
    """Print lines, each paired with whether it is good news. Return the exit status."""
    status = 0
    for line, is_good in lines:
        click.echo(line)
        if not is_good:
            status = 1
    return status


def _format_table(rows: list[list[str]]) -> str:
    """Align the first column to the left, and the others to the right."""
    name_width, *widths = (max(map(len, column)) for column in zip(*rows, strict=True))
    lines = []
    for name, *values in rows:
        aligned_cells = [cell.rjust(width) for cell, width in zip(values, widths, strict=True)]
        lines.append("  ".join([name.ljust(name_width), *aligned_cells]))
    return "\n".join(lines)
