"""`labkit grade`: adds submissions to the gradebook, grades what is new or has changed, and writes
the reports.
"""

import sys
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

import click
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeRemainingColumn

from labkit.authoring.seeds import Seeds, read_key, recorded_seeds
from labkit.catalog import Course, current_course
from labkit.cli.options import course_option, out_option, reporting_errors
from labkit.course.handout import KEY
from labkit.errors import LabkitError
from labkit.grade import sandbox
from labkit.grade.adjustments import read_adjustments
from labkit.grade.batch import Task, grade_all, stale
from labkit.grade.collect import collect
from labkit.grade.gradebook import FILE, Attempt, Gradebook
from labkit.grade.grader import earlier_answers, lowered_runs
from labkit.grade.grades import INFRASTRUCTURE, STATUSES, Verdict
from labkit.grade.marks import ADJUSTMENTS, Mark
from labkit.grade.reports import write_reports
from labkit.grade.roster import Roster
from labkit.grade.sheets import CONTROL
from labkit.grade.workers import Isolation, open_pool

INTERRUPTED = 130  # the shell's own status for Ctrl-C
LISTED = 15  # students in one list on the terminal
PATH = click.Path(path_type=Path)


@dataclass(frozen=True)
class Options:
    """The command line."""

    submissions: Path | None
    out: Path | None
    exercise: str | None
    roster: Path | None
    column: str | None
    due: str | None
    student: str | None
    jobs: int | None
    scheduler: str | None
    seeds: int | None
    key: Path | None
    replay: Path | None
    sandbox: str | None
    unsafe: bool


@click.command("grade")
@click.argument("submissions", type=PATH, required=False)
@out_option
@click.option(
    "--exercise",
    "--lab",
    help="The lab that was handed in.  [default: the one that the notebooks name]",
)
@click.option(
    "--roster",
    type=PATH,
    help="Canvas's gradebook export, Moodle's grading worksheet, or a CSV of ids.",
)
@click.option(
    "--column",
    help="The assignment in Canvas's export.  [default: the one whose title names the lab]",
)
@click.option(
    "--due",
    metavar="TIME",
    help="The deadline, as in '2027-03-01 23:59', for downloads that have times.",
)
@click.option(
    "--student", metavar="ID", help="Whose notebook it is, if SUBMISSIONS is a single file."
)
@course_option
@click.option(
    "--jobs",
    type=click.IntRange(1),
    help="How many to grade at once.  [default: one for each core]",
)
@click.option("--scheduler", metavar="ADDRESS", help="Grade on the workers of this Dask scheduler.")
@click.option(
    "--seeds",
    type=click.IntRange(1),
    help="At most this many runs for each part: quick, provisional marks.",
)
@click.option(
    "--key",
    type=PATH,
    help="The secret that decides the runs.  [default: course.key in the course]",
)
@click.option(
    "--replay",
    type=PATH,
    help="A grades.json: use the runs that are recorded there, instead of a key.",
)
@click.option("--sandbox", type=click.Choice(sandbox.NAMES), help="Use this sandbox and no other.")
@click.option(
    "--unsafe",
    is_flag=True,
    help="Grade even where no sandbox works: submissions can then read your files.",
)
@reporting_errors()
def grade(**arguments: Any) -> None:
    """Grade a class.

    SUBMISSIONS is the zip from Canvas or Moodle, nbgrader's submitted/, a folder with a notebook or
    a folder for each student, or one notebook. They are added to the gradebook, and whatever is new
    or out of date in their lab is graded. Without SUBMISSIONS, the gradebook is brought up to date:
    do that after you correct a lab or edit adjustments.csv.

    After an interruption, the same command resumes. Exits with 1 if an infrastructure error has
    left work undone.
    """
    options = Options(**arguments)
    course = current_course()
    out = options.out or course.root / "grades"
    if options.exercise is not None:
        course.lab(options.exercise)
    if options.submissions is None and not (out / FILE).is_file():
        raise LabkitError(
            f"{out} holds no gradebook yet. Give the submissions: labkit grade submissions.zip"
        )
    with Gradebook(out) as book:
        before = book.current()
        labs = {*(lab.name for lab in course.labs), *(one.submission.lab for one in before)}
        # a mistake in it shows now, not after an hour
        read_adjustments(out / ADJUSTMENTS, sorted(labs))
        seeds = _seeds(course, options, before)
        wanted = _import(book, course, options)
        tasks = stale(wanted, seeds, options.seeds)
        finished = _grade(book, course, options, tasks)
        marks, warnings = write_reports(book, course)
    graded = {one.submission.lab for one in wanted}
    marks = [mark for mark in marks if mark.lab in graded]
    _summarize(marks, before, out, tasks)
    for warning in filter(None, [*warnings, lowered_runs(options.seeds)]):
        _say(f"WARNING: {warning}.", fg="red")
    if not finished:
        _say("Interrupted. Run the same command to resume.")
        sys.exit(INTERRUPTED)
    sys.exit(int(any(mark.verdict.status == INFRASTRUCTURE for mark in marks)))


def _seeds(course: Course, options: Options, attempts: Sequence[Attempt]) -> Seeds:
    if options.replay is not None:
        return recorded_seeds(options.replay)
    file = options.key or course.root / KEY
    if (
        options.key is None
        and not file.exists()
        and any(one.verdict and one.verdict.secret for one in attempts)
    ):
        raise LabkitError(
            f"{file} is missing, and a new key would regrade everyone with other runs. Copy the "
            "key here from where the class was graded, or name its file with --key; `--key "
            f"{file}` makes a new one."
        )
    return Seeds(read_key(file))


def _import(book: Gradebook, course: Course, options: Options) -> list[Attempt]:
    """Add the submissions, the roster and the deadline.

    Returns the attempts that this command is about.
    """
    roster = options.roster and Roster(options.roster.read_bytes(), str(options.roster))
    collected = (
        []
        if options.submissions is None
        else collect(options.submissions, course, options.exercise)
    )
    submissions = [submission for submission, _ in collected]
    labs = {one.lab for one in submissions} or ({options.exercise} if options.exercise else set())
    if (roster or options.due) and (
        not labs or (len(labs) > 1 and (options.due or (roster and roster.kind == "moodle")))
    ):
        raise LabkitError("--roster and --due are for one lab: name it with --exercise")
    if options.student is not None:
        if len(submissions) != 1:
            raise LabkitError(
                "--student is for a single notebook, but SUBMISSIONS holds several or none"
            )
        submissions[0].student = options.student
        submissions[0].lms_id = ""
    for lab in labs:
        earlier_answers(course.lab(lab))
        if options.due is not None:
            book.set_due(lab, _deadline(options.due))
        if sheet := roster or (book.roster(lab) or [None])[0]:
            sheet.check(one for one in submissions if one.lab == lab)
        if roster:
            book.set_roster(lab, roster, roster.column(lab, options.column))
    book.identify(submissions)
    book.add(collected)
    labs = labs or {lab.name for lab in course.labs}
    imported = {(one.student, one.lab) for one in submissions}
    # which must not replace the grades of the others
    is_trial = imported and (options.seeds or options.replay)
    attempts = [one for one in book.current() if one.submission.lab in labs]
    return [
        one
        for one in attempts
        if not is_trial or (one.submission.student, one.submission.lab) in imported
    ]


def _deadline(text: str) -> float:
    try:
        return datetime.fromisoformat(text if ":" in text else f"{text} 23:59:59").timestamp()
    except ValueError:
        raise LabkitError(
            f"--due {text!r} is not a time. Write '2027-03-01 23:59', or add a zone, as in '+01:00'"
        ) from None


def _grade(book: Gradebook, course: Course, options: Options, tasks: Sequence[Task]) -> bool:
    """Grade with a progress bar. Returns False if that is interrupted."""
    if not tasks:
        return True
    isolation = Isolation(options.sandbox, options.unsafe)
    if options.scheduler is None:
        where = isolation.probe()
        _say(f"Sandbox: {where.name} ({where.detail})")
    columns = (TextColumn("Grading"), BarColumn(), MofNCompleteColumn(), TimeRemainingColumn())
    try:
        with (
            open_pool(course, isolation, options.jobs, options.scheduler) as pool,
            Progress(*columns, console=Console(stderr=True)) as bar,
        ):
            for _ in bar.track(grade_all(book, tasks, pool), len(tasks)):
                pass
    except KeyboardInterrupt:
        return False
    return True


# -- output


def _say(text: str, **style: Any) -> None:
    click.secho(CONTROL.sub(" ", text), err=True, **style)


def _list(title: str, lines: Sequence[str]) -> None:
    if lines:
        _say(f"  {title} ({len(lines)}):")
        for line in [*lines[:LISTED], *["... and more, in class.html"] * (len(lines) > LISTED)]:
            _say(f"    {line:.200}")


def _who(mark: Mark) -> str:
    return f"{mark.name} ({mark.student})" if mark.name not in ("", mark.student) else mark.student


def _points(score: float | None) -> str:
    return "no score" if score is None else f"{score:g}"


def _outcome(verdict: Verdict) -> str:
    return verdict.status if verdict.score is None else f"{verdict.score:g}"


def _summarize(
    marks: Sequence[Mark], before: Sequence[Attempt], out: Path, tasks: Sequence[Task]
) -> None:
    earlier = {
        (one.submission.student, one.submission.lab): one
        for one in before
        if one.verdict or one.submission.error
    }
    for lab in sorted({mark.lab for mark in marks}):
        those = [mark for mark in marks if mark.lab == lab]
        counts = Counter(mark.verdict.status for mark in those)
        _say(
            f"{lab}: "
            + ", ".join(f"{counts[status]} {status}" for status in STATUSES if counts[status]),
            bold=True,
        )
        for mark in those:
            old = earlier.get((mark.student, lab))
            was = old and _outcome(old.verdict or Verdict(status="unreadable"))
            if old and mark.attempt and was != _outcome(mark.verdict):
                cause = "regraded" if old.id == mark.attempt.id else "new submission"
                _say(f"  changed: {_who(mark)}: {was} -> {_outcome(mark.verdict)} ({cause})")
        _list(
            "to review",
            [f"{_who(mark)}: {'; '.join(mark.review)}" for mark in those if mark.review],
        )
        adjusted = (mark for mark in those if mark.adjustments)
        _list(
            "adjusted",
            [f"{_who(one)}: {_outcome(one.verdict)} -> {_points(one.score)}" for one in adjusted],
        )
        _list("late", [_who(mark) for mark in those if mark.late])
        _list("missing", [_who(mark) for mark in those if mark.attempt is None])
        for upload in (out / "upload" / f"{lab}-{name}" for name in ("marks.csv", "feedback.zip")):
            if upload.exists():
                _say(f"  to upload: {upload}")
    ids = {task.attempt.id for task in tasks}
    attempts = [
        (mark.attempt.id in ids, mark)
        for mark in marks
        if mark.attempt and not mark.submission.error
    ]
    done = sum(
        is_task and mark.verdict.status != "pending" and not mark.stale
        for is_task, mark in attempts
    )
    _say(
        f"{done} graded, {sum(not is_task for is_task, _ in attempts)} unchanged. Overview: "
        f"{out / 'class.html'}"
    )
