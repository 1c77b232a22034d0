"""`labkit grade`: adds submissions, grades what is new or has changed, and writes the reports."""

import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import click
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeRemainingColumn

from labkit.authoring.seeds import Seeds, read_key, recorded_seeds
from labkit.catalog import Course, current_course
from labkit.cli.options import course_option, out_option, reporting_errors
from labkit.course.publish.handout import KEY
from labkit.errors import LabkitError
from labkit.grade.grades import INFRASTRUCTURE, Grade, Submission
from labkit.grade.judging.grader import earlier_answers, lowered_runs
from labkit.grade.judging.workers import SandboxSettings, open_pool
from labkit.grade.results.batch import GradingJob, grade_all, stale
from labkit.grade.results.gradebook import FILE, Gradebook, StoredAttempt
from labkit.grade.results.marks import Mark, count_statuses, policies_of
from labkit.grade.results.reports import write_reports
from labkit.grade.review.internals import exposure_warning
from labkit.grade.sandboxing import sandbox
from labkit.grade.submissions.collect import collect
from labkit.grade.submissions.directory import Directory
from labkit.grade.submissions.policies import Policies, create_policy_files, parse_deadline
from labkit.grade.submissions.roster import Roster
from labkit.grade.submissions.sheets import CONTROL_CHARACTERS

INTERRUPTED = 130  # the shell's own status for Ctrl-C
# The summary should fit on a terminal's screen. class.html has everything.
MAX_LISTED_STUDENTS = 15
MAX_LINE_LENGTH = 200
PATH = click.Path(path_type=Path)


@dataclass(frozen=True)
class GradeOptions:
    """The arguments and options of `labkit grade`."""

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
    help="Your LMS's gradebook export, Moodle's grading worksheet, or a CSV of ids.",
)
@click.option(
    "--column",
    help="The assignment in the LMS's export.  [default: the one whose title names the lab]",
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
    help="At most this many standard and secret runs each, per part: quick, provisional marks.",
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

    SUBMISSIONS is the zip from your LMS, nbgrader's submitted/, a folder with a notebook or
    a folder for each student, or one notebook. They are added to the gradebook, and whatever is new
    or out of date in their lab is graded. Without SUBMISSIONS, the gradebook is brought up to date:
    do that after you correct a lab or edit adjustments.csv, extensions.csv or groups.csv.

    After an interruption, the same command resumes. Exits with 1 if an infrastructure error has
    left work undone.
    """
    options = GradeOptions(**arguments)
    course = current_course()
    out = options.out or course.root / "grades"
    if options.exercise is not None:
        course.lab(options.exercise)  # raises if there is no such lab
    if options.submissions is None and not (out / FILE).is_file():
        raise LabkitError(
            f"{out} holds no gradebook yet. Give the submissions: labkit grade submissions.zip"
        )

    with Gradebook(out) as book:
        create_policy_files(out)  # An error below may ask for a row in one of them.
        earlier_attempts = book.current()
        # These are read now so that a mistake is reported before grading, not an hour later.
        policies = policies_of(book, course)
        seeds = _choose_seeds(course, options, earlier_attempts)
        attempts = _import_submissions(book, course, options, policies)
        tasks = stale(attempts, seeds, options.seeds)
        finished = _grade_tasks(book, course, options, tasks)
        marks, warnings = write_reports(book, course)
        graded_labs = {attempt.submission.lab for attempt in attempts}
        marks = [mark for mark in marks if mark.lab in graded_labs]
        for lab in sorted(graded_labs):
            warnings += _excuse_warnings(book, lab, marks)
            warnings.append(exposure_warning(course, course.lab(lab)))

    _summarize(marks, earlier_attempts, out, tasks)
    for warning in (*warnings, lowered_runs(options.seeds)):
        if warning:
            _print(f"WARNING: {warning}.", fg="red")
    if not finished:
        _print("Interrupted. Run the same command to resume.")
        sys.exit(INTERRUPTED)
    work_undone = any(mark.verdict.status == INFRASTRUCTURE for mark in marks)
    sys.exit(1 if work_undone else 0)


def _excuse_warnings(book: Gradebook, lab: str, marks: Sequence[Mark]) -> list[str]:
    """Warn if students are excused from a lab whose sheet of marks cannot say so."""
    roster = book.class_list(lab)
    students = [_student_label(mark) for mark in marks if mark.lab == lab and mark.excused]
    if not students or roster is None or roster.excused_mark:
        return []
    warning = (
        f"the sheet for {roster.kind.title()} has an empty mark for an excused student. Exempt "
        f"{'; '.join(students)} from {lab} in the LMS itself"
    )
    return [warning]


def _choose_seeds(
    course: Course, options: GradeOptions, attempts: Sequence[StoredAttempt]
) -> Seeds:
    """Return the class's secret seeds, refusing to replace a lost key without being asked to."""
    if options.replay is not None:
        return recorded_seeds(options.replay)
    if options.key is not None:
        return Seeds(read_key(options.key))

    file = course.root / KEY
    had_key = any(attempt.verdict and attempt.verdict.secret for attempt in attempts)
    if had_key and not file.exists():
        raise LabkitError(
            f"{file} is missing, and a new key would regrade everyone with other runs. Copy the "
            "key here from where the class was graded, or name its file with --key; `--key "
            f"{file}` makes a new one."
        )
    return Seeds(read_key(file))


def _import_submissions(
    book: Gradebook, course: Course, options: GradeOptions, policies: Policies
) -> list[StoredAttempt]:
    """Add the submissions, the roster and the deadline, and return the attempts to grade."""
    roster = None
    if options.roster is not None:
        roster = Roster(options.roster.read_bytes(), str(options.roster))
    collected = []
    if options.submissions is not None:
        class_list = roster or book.class_list(options.exercise)
        directory = Directory(class_list, policies.memberships) if class_list else None
        collected = collect(
            options.submissions, course, options.exercise, directory, options.student
        )
    elif options.student is not None:
        raise LabkitError("--student is for a single notebook: give its file")
    submissions = [submission for submission, _ in collected]

    labs = {submission.lab for submission in submissions}
    if not labs and options.exercise:
        labs = {options.exercise}
    _check_labs_are_unambiguous(labs, roster, options.due)
    for lab in labs:
        earlier_answers(course.lab(lab))  # raises if an answer that the lab needs is missing
        if options.due is not None:
            book.set_due(lab, parse_deadline(options.due, "--due").timestamp())
        lab_submissions = [submission for submission in submissions if submission.lab == lab]
        _apply_roster(book, lab, lab_submissions, roster, options.column)
        policies.groups(lab, book.class_list(lab))  # raises if a student is in two groups

    book.identify(submissions)
    book.add(collected)
    return _attempts_to_grade(book, labs or {lab.name for lab in course.labs}, submissions, options)


def _check_labs_are_unambiguous(labs: set[str], roster: Roster | None, due: str | None) -> None:
    """Refuse a roster or a deadline if it is unclear which lab it is for."""
    if not (roster or due):
        return
    # Canvas's export has a column for each lab, but Moodle's worksheet is for one assignment.
    is_for_one_lab = due or (roster and roster.kind == "moodle")
    if not labs or (is_for_one_lab and len(labs) > 1):
        raise LabkitError("--roster and --due are for one lab: name it with --exercise")


def _apply_roster(
    book: Gradebook,
    lab: str,
    submissions: list[Submission],
    roster: Roster | None,
    column: str | None,
) -> None:
    """Check a lab's submissions against its roster. A new roster replaces the stored one."""
    if roster:
        roster.check(submissions)
        book.set_roster(lab, roster, roster.column(lab, column))
    elif roster_and_column := book.roster(lab):
        stored_roster, _ = roster_and_column
        stored_roster.check(submissions)


def _attempts_to_grade(
    book: Gradebook, labs: set[str], submissions: list[Submission], options: GradeOptions
) -> list[StoredAttempt]:
    attempts = [attempt for attempt in book.current() if attempt.submission.lab in labs]
    is_trial = submissions and (options.seeds or options.replay)
    if not is_trial:
        return attempts
    # A trial with --seeds or --replay must not replace the grades of the rest of the class.
    imported_keys = {(submission.student, submission.lab) for submission in submissions}
    return [
        attempt
        for attempt in attempts
        if (attempt.submission.student, attempt.submission.lab) in imported_keys
    ]


def _grade_tasks(
    book: Gradebook, course: Course, options: GradeOptions, tasks: Sequence[GradingJob]
) -> bool:
    """Grade with a progress bar. Returns False if that is interrupted."""
    if not tasks:
        return True
    isolation = SandboxSettings(options.sandbox, options.unsafe)
    if options.scheduler is None:
        chosen_sandbox = isolation.probe()
        _print(f"Sandbox: {chosen_sandbox.name} ({chosen_sandbox.detail})")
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


# --- The summary on the terminal


def _print(text: str, **style: Any) -> None:
    """Print a line, without any control characters that a submission may have put into it."""
    click.secho(CONTROL_CHARACTERS.sub(" ", text), err=True, **style)


def _print_list(title: str, lines: Sequence[str]) -> None:
    if not lines:
        return
    _print(f"  {title} ({len(lines)}):")
    for line in lines[:MAX_LISTED_STUDENTS]:
        _print(f"    {line[:MAX_LINE_LENGTH]}")
    if len(lines) > MAX_LISTED_STUDENTS:
        _print("    ... and more, in class.html")


def _student_label(mark: Mark) -> str:
    if mark.name in ("", mark.student):
        return mark.student
    return f"{mark.name} ({mark.student})"


def _format_score(score: float | None) -> str:
    return "no score" if score is None else f"{score:g}"


def _format_outcome(verdict: Grade) -> str:
    return verdict.status if verdict.score is None else f"{verdict.score:g}"


def _summarize(
    marks: Sequence[Mark],
    earlier_attempts: Sequence[StoredAttempt],
    out: Path,
    tasks: Sequence[GradingJob],
) -> None:
    for lab in sorted({mark.lab for mark in marks}):
        lab_marks = [mark for mark in marks if mark.lab == lab]
        status_counts = count_statuses(lab_marks)
        statuses = ", ".join(f"{count} {status}" for status, count in status_counts.items())
        _print(f"{lab}: {statuses}", bold=True)
        _print_changes(lab_marks, earlier_attempts)
        _print_special_cases(lab_marks)
        for name in ("marks.csv", "feedback.zip"):
            upload = out / "upload" / f"{lab}-{name}"
            if upload.exists():
                _print(f"  to upload: {upload}")

    graded_count, unchanged_count = _count_graded(marks, tasks)
    _print(f"{graded_count} graded, {unchanged_count} unchanged. Overview: {out / 'class.html'}")


def _print_changes(marks: Sequence[Mark], earlier_attempts: Sequence[StoredAttempt]) -> None:
    """List the students whose outcome differs from the one before this command."""
    earlier_attempt_of = {
        (attempt.submission.student, attempt.submission.lab): attempt
        for attempt in earlier_attempts
        if attempt.verdict or attempt.submission.error
    }
    for mark in marks:
        old_attempt = earlier_attempt_of.get((mark.submission.student, mark.lab))
        if old_attempt is None or mark.attempt is None or mark.excused:
            continue
        old_outcome = _format_outcome(old_attempt.verdict or Grade(status="unreadable"))
        new_outcome = _format_outcome(mark.verdict)
        if old_outcome != new_outcome:
            cause = "regraded" if old_attempt.id == mark.attempt.id else "new submission"
            _print(f"  changed: {_student_label(mark)}: {old_outcome} -> {new_outcome} ({cause})")


def _print_special_cases(marks: Sequence[Mark]) -> None:
    review_lines = [
        f"{_student_label(mark)}: {'; '.join(mark.review)}" for mark in marks if mark.review
    ]
    for number in sorted({mark.cluster for mark in marks if mark.cluster}):
        students = [_student_label(mark) for mark in marks if mark.cluster == number]
        review_lines.append(f"similar code, cluster {number}: {'; '.join(students)}")
    adjustment_lines = [
        f"{_student_label(mark)}: {_format_outcome(mark.verdict)} -> {_format_score(mark.score)}"
        for mark in marks
        if mark.adjustments and not mark.excused
    ]
    _print_list("to review", review_lines)
    _print_list("adjusted", adjustment_lines)
    _print_list("late", [_student_label(mark) for mark in marks if mark.late])
    _print_list("missing", [_student_label(mark) for mark in marks if mark.status == "missing"])
    _print_list("excused", [_student_label(mark) for mark in marks if mark.excused])
    extension_lines = [
        f"{_student_label(mark)}: until {mark.extended_until}" for mark in marks if mark.extension
    ]
    _print_list("extensions", extension_lines)


def _count_graded(marks: Sequence[Mark], tasks: Sequence[GradingJob]) -> tuple[int, int]:
    """Return how many attempts this command has graded, and how many needed no grading."""
    task_ids = {task.attempt.id for task in tasks}
    graded_count = 0
    unchanged_count = 0
    # The members of a group share an attempt, which is counted once.
    mark_of_attempt = {mark.attempt.id: mark for mark in marks if mark.attempt}
    for attempt_id, mark in mark_of_attempt.items():
        if mark.submission.error:
            continue
        if attempt_id not in task_ids:
            unchanged_count += 1
        elif mark.verdict.status != "pending" and not mark.stale:
            graded_count += 1
    return graded_count, unchanged_count
