"""`labkit grade`: adds submissions, grades what is new or has changed, and writes the reports."""

import hashlib
import sys
import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path
from typing import Any

import click
import msgspec
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeRemainingColumn

from labkit.authoring.seeds import Seeds, read_key, recorded_seeds
from labkit.catalog import Course, Lab, current_course
from labkit.cli.options import course_option, out_option, reporting_errors
from labkit.course.publish.handout import KEY
from labkit.errors import LabkitError
from labkit.grade.grades import INFRASTRUCTURE, MISSING, PENDING, Submission
from labkit.grade.judging.grader import earlier_answers
from labkit.grade.judging.workers import SandboxSettings, open_pool
from labkit.grade.results.batch import GradingJob, grade_all, stale
from labkit.grade.results.gradebook import FILE, Gradebook, ReportedMark, StoredAttempt
from labkit.grade.results.marks import (
    Mark,
    count_statuses,
    left_out_of_zip,
    penalty_warnings,
    policies_of,
    provisional_warning,
    read_marks,
    unknown_time_warning,
)
from labkit.grade.results.reports import write_reports
from labkit.grade.results.undo import take_back
from labkit.grade.review.internals import exposure_warning
from labkit.grade.sandboxing import sandbox
from labkit.grade.submissions.collect import Notebook, code_digest, collect
from labkit.grade.submissions.directory import Directory
from labkit.grade.submissions.identities import are_for_different_assignments, moved_aliases
from labkit.grade.submissions.policies import Policies, create_policy_files, parse_time
from labkit.grade.submissions.roster import Roster
from labkit.grade.submissions.sheets import CONTROL_CHARACTERS

INTERRUPTED = 130  # the shell's own status for Ctrl-C
# The summary should fit on a terminal's screen. review.html has everything.
MAX_LISTED_STUDENTS = 15
MAX_LINE_LENGTH = 200
LIST_IMPORTS = 0  # --undo without a number. The imports are numbered from 1.
PATH = click.Path(path_type=Path)


@dataclass(frozen=True)
class GradeOptions:
    """The arguments and options of `labkit grade`."""

    submissions: Path | None
    out: Path | None
    exercise: str | None
    roster: Path | None
    column: str | None
    handed_in: str | None
    student: str | None
    undo: int | None
    jobs: int | None
    scheduler: str | None
    seeds: int | None
    key: Path | None
    replay: Path | None
    sandbox: str | None
    unsafe: bool


def _refuse_due(context: click.Context, option: click.Parameter, value: str | None) -> None:
    if value is not None:
        raise click.UsageError(
            "--due has moved to course.toml. Add a line such as `due = 2027-03-01T23:59:59+01:00` "
            "to the lab's entry there."
        )


@click.command("grade")
@click.argument("submissions", type=PATH, required=False)
@out_option
@click.option(
    "--exercise",
    "--lab",
    help="The assignment that was handed in.  [default: the one that the notebooks name]",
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
    "--handed-in",
    metavar="TIME",
    help="When SUBMISSIONS arrived, as in '2027-03-01 18:30', if no LMS says so.",
)
@click.option("--due", hidden=True, expose_value=False, callback=_refuse_due)
@click.option(
    "--student", metavar="ID", help="Whose notebook it is, if SUBMISSIONS is a single file."
)
@click.option(
    "--undo",
    type=int,
    is_flag=False,
    flag_value=LIST_IMPORTS,
    metavar="[NUMBER]",
    help="Take back an import, as after a wrong --student. Without a number, list the imports.",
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
    do that after you correct a lab, or edit course.toml, adjustments.csv, extensions.csv or
    groups.csv.

    After an interruption, the same command resumes. Exits with 1 if a failure of the machine has
    left work undone.
    """
    options = GradeOptions(**arguments)
    course = current_course()
    out = options.out or course.root / "grades"
    if options.exercise is not None:
        course.assignment(options.exercise)  # raises if there is none
    if options.submissions is None and not (out / FILE).is_file():
        raise LabkitError(
            f"{out} holds no gradebook yet. Give the submissions: labkit grade submissions.zip"
        )

    with Gradebook(out) as book:
        create_policy_files(out)  # An error below may ask for a row in one of them.
        # These are read now so that a mistake is reported before grading, not an hour later.
        policies = policies_of(book, course)
        seeds = _choose_seeds(course, options, book.attempts())
        _remember_unreported_marks(book, course)
        if options.undo is not None:
            _undo(book, course, options)
        attempts = _import_submissions(book, course, options, policies)
        tasks = stale(attempts, seeds, options.seeds)
        finished = _grade_tasks(book, course, options, tasks)
        marks, warnings = write_reports(book, course)
        reported_marks = book.reported()
        shown_labs = {attempt.submission.lab for attempt in attempts}
        warnings += penalty_warnings(book, marks, shown_labs)
        for lab in sorted(shown_labs):
            warnings += _excuse_warnings(book, lab, marks)
            warnings.append(unknown_time_warning(marks, lab))
        warnings += [exposure_warning(course, lab) for lab in course.labs if lab.name in shown_labs]
        # A new rule changes the marks of other assignments too.
        changed_labs = {mark.lab for mark in marks if _change(mark, reported_marks)}
        shown_labs |= changed_labs
        warnings.append(_moodle_warning(book, changed_labs))
        _summarize([mark for mark in marks if mark.lab in shown_labs], reported_marks, out)
        book.set_reported(_as_reported(marks))
        attempt_ids = {attempt.id for attempt in attempts}
        attempts = [attempt for attempt in book.attempts() if attempt.id in attempt_ids]

    graded_count, unchanged_count = _count_graded(attempts, tasks)
    _print(f"{graded_count} graded, {unchanged_count} unchanged. Review: {out / 'review.html'}")
    _print(f"For the projector, without names: {out / 'overview.html'}")
    for warning in (*warnings, provisional_warning(marks)):
        if warning:
            _warn(warning)
    if not finished:
        _print("Interrupted. Run the same command to resume.")
        sys.exit(INTERRUPTED)
    work_undone = any(each.verdict and each.verdict.status == INFRASTRUCTURE for each in attempts)
    sys.exit(1 if work_undone else 0)


def _remember_unreported_marks(book: Gradebook, course: Course) -> None:
    """Record the marks of an earlier labkit, which had no rule, so that changes can be listed."""
    if not book.reported():
        marks, _ = read_marks(book, replace(course, late_share=None))
        book.set_reported(_as_reported(marks))


def _as_reported(marks: Sequence[Mark]) -> dict[tuple[str, str], ReportedMark]:
    """Return what to remember of each mark. A pending one is later compared with the one before."""
    return {
        (mark.student, mark.lab): ReportedMark(
            score=mark.score, max=mark.verdict.max, status=mark.status
        )
        for mark in marks
        if mark.status != PENDING
    }


def _excuse_warnings(book: Gradebook, lab: str, marks: Sequence[Mark]) -> list[str]:
    """Warn if students are excused from a lab whose sheet of marks cannot say so."""
    roster = book.class_list(lab)
    students = [mark.label for mark in marks if mark.lab == lab and mark.excused]
    if not students or roster is None or roster.excused_mark:
        return []
    warning = (
        f"the sheet for {roster.kind.title()} has an empty mark for an excused student. Exempt "
        f"{'; '.join(students)} from {lab} in the LMS itself"
    )
    return [warning]


def _moodle_warning(book: Gradebook, changed_labs: set[str]) -> str:
    """Warn that Moodle may skip changed marks: to it, an earlier upload is a newer change."""
    rosters = filter(None, map(book.roster, changed_labs))
    if not any(roster.kind == "moodle" for roster, _ in rosters):
        return ""
    return (
        "when you upload changed marks, tick Moodle's \"Allow updating records that have been "
        'modified more recently". Otherwise it may keep those that you have uploaded before'
    )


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
    """Add the submissions, store the roster, and return the attempts to grade."""
    roster = book.read_roster(options.roster) if options.roster else None
    class_list = roster or book.class_list(options.exercise)
    directory = Directory(class_list, policies.memberships) if class_list else None
    collected = _collect_submissions(course, options, directory)
    submissions = [submission for submission, _ in collected]
    handed_in = None if options.handed_in is None else parse_time(options.handed_in, "--handed-in")

    labs = {submission.lab for submission in submissions}
    if not labs and options.exercise:
        labs = {options.exercise}
    _check_labs_are_unambiguous(labs, roster)
    if not labs:
        return _attempts_to_grade(book, {each.name for each in course.assignments}, [], options)

    for lab in labs:
        if isinstance(assignment := course.assignment(lab), Lab):
            earlier_answers(assignment)  # raises if an answer that the lab needs is missing
        _check_against_roster(book, lab, submissions, roster)
        policies.groups(lab, roster or book.class_list(lab))  # raises if a student is in two groups

    import_id = _begin_import(book, options, labs, collected, roster)
    if roster is not None:
        names = [assignment.name for assignment in course.assignments]
        columns = {lab: roster.column(lab, options.column, course_names=names) for lab in labs}
        _warn_of_moved_aliases(book, roster)
        for lab, column in columns.items():
            book.set_roster(lab, roster, column, import_id)
    _add_times(submissions, roster, handed_in)
    book.identify(submissions)
    book.add(collected, import_id)
    if handed_in is not None:
        _warn_of_other_times(book, submissions)
    return _attempts_to_grade(book, labs, submissions, options)


def _collect_submissions(
    course: Course, options: GradeOptions, directory: Directory | None
) -> list[tuple[Submission, Notebook]]:
    if directory is not None and options.student is not None:
        _check_student_is_unambiguous(options.student, directory.roster)
    if options.submissions is not None:
        return collect(options.submissions, course, options.exercise, directory, options.student)
    if options.student is not None:
        raise LabkitError("--student is for a single notebook: give its file")
    if options.handed_in is not None:
        raise LabkitError("--handed-in says when submissions arrived: give their file or folder")
    return []


def _add_times(
    submissions: list[Submission], roster: Roster | None, handed_in: datetime | None
) -> None:
    """Add the times from a worksheet that came with the download, and from the instructor."""
    if roster is not None:
        roster.add_times(submissions)
    for submission in submissions:
        if submission.time is None and submission.late is not False:
            submission.time = handed_in


def _begin_import(
    book: Gradebook,
    options: GradeOptions,
    labs: set[str],
    collected: Sequence[tuple[Submission, Notebook]],
    roster: Roster | None,
) -> int:
    """Record the command, so that the instructor can recognize it in the list of --undo."""
    stated = {
        "--roster": options.roster,
        "--column": options.column,
        "--student": options.student,
        "--handed-in": options.handed_in,
    }
    words = [f"{', '.join(sorted(labs))}:", str(options.submissions or "")]
    words += [f"{option} {value}" for option, value in stated.items() if value is not None]
    command = click.format_filename(" ".join(filter(None, words)))

    files = [(submission.file, code_digest(notebook)) for submission, notebook in collected]
    content = msgspec.json.encode([command, files, roster and roster.data])
    return book.begin_import(command, hashlib.sha256(content).hexdigest())


def _undo(book: Gradebook, course: Course, options: GradeOptions) -> None:
    """Take an import back, or list the imports to choose from and exit."""
    imports = {each.id: each for each in book.imports()}
    also_imports = options.submissions or options.roster or options.student or options.handed_in
    if options.undo in imports and not also_imports:
        warnings = take_back(book, course, options.undo)
        _print(f"Taken back: {imports[options.undo].command}. Upload the marks again.")
        for warning in warnings:
            _warn(warning)
        return

    for each in imports.values():
        time = datetime.fromtimestamp(each.time)
        _print(
            f"{each.id:3}  {time:%d %b %H:%M}  {each.command}{' (undone)' if each.undone else ''}"
        )
    advice = "To take an import back, run `labkit grade --undo NUMBER` with its number from above."
    if not imports:
        raise LabkitError("the gradebook has no import that can be undone")
    if options.undo != LIST_IMPORTS or also_imports:
        raise LabkitError(f"this command has undone nothing. {advice}")
    _print(advice)
    sys.exit(0)


def _warn_of_moved_aliases(book: Gradebook, roster: Roster) -> None:
    """Say so if a roster corrects another, since stored work stays with the id that it got then."""
    previous = book.last_given_roster()
    if previous and (aliases := moved_aliases(previous, roster)):
        _warn(
            f"{roster.name} gives {', '.join(aliases)} to other students than an earlier roster. "
            "If that was wrong, take the imports since then back with --undo, and repeat them"
        )


def _warn_of_other_times(book: Gradebook, submissions: list[Submission]) -> None:
    """Say so if a stated time looks like a correction, since it does not replace another."""
    for attempt in book.attempts():
        times = {str(each.time) for each in attempt.submissions if each.time}
        if len(times) > 1 and any(each in attempt.submissions for each in submissions):
            _warn(
                f"this code of {attempt.submission.student} now has the times "
                f"{' and '.join(sorted(times))}, and the earliest counts. To remove a wrong one, "
                "run `labkit grade --undo`"
            )


def _check_student_is_unambiguous(text: str, roster: Roster) -> None:
    namesakes = roster.find_all(text)
    if len(namesakes) > 1:
        ids = " or ".join(student.id for student in namesakes)
        raise LabkitError(f"several students are called {text!r}: give --student {ids}")


def _check_labs_are_unambiguous(labs: set[str], roster: Roster | None) -> None:
    """Refuse a roster if it is unclear which assignment it is for."""
    if roster is None:
        return
    # Canvas's export has a column for each lab, but Moodle's worksheet is for one assignment.
    if not labs or (roster.kind == "moodle" and len(labs) > 1):
        raise LabkitError("--roster is for one assignment: name it with --exercise")


def _check_against_roster(
    book: Gradebook, lab: str, submissions: list[Submission], new_roster: Roster | None
) -> None:
    """Check submissions against a lab's roster, and one that comes alone against what is stored."""
    stored_roster, _ = book.roster(lab) or (None, "")
    is_alone = new_roster is not None and not submissions
    if is_alone and stored_roster is None:
        submissions = [attempt.submission for attempt in book.attempts()]
    if roster := new_roster or stored_roster:
        roster.check(submission for submission in submissions if submission.lab == lab)
    if not is_alone or new_roster is None or stored_roster is None:
        return
    if are_for_different_assignments(new_roster, stored_roster):
        raise LabkitError(
            f"{new_roster.name} has other participant numbers than the last worksheet of {lab}. "
            "Give the worksheet of the same assignment. If the last one was wrong, take it back "
            "with --undo first."
        )


def _attempts_to_grade(
    book: Gradebook, labs: set[str], submissions: list[Submission], options: GradeOptions
) -> list[StoredAttempt]:
    """Return all attempts at these assignments.

    Even one that earns nothing is graded, so that a new rule or an extension needs no grading.
    """
    attempts = [attempt for attempt in book.attempts() if attempt.submission.lab in labs]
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


def _warn(warning: str) -> None:
    _print(f"WARNING: {warning}.", fg="red")


def _print_list(title: str, lines: Sequence[str]) -> None:
    if not lines:
        return
    _print(f"  {title} ({len(lines)}):")
    for line in lines[:MAX_LISTED_STUDENTS]:
        _print(f"    {textwrap.shorten(line, MAX_LINE_LENGTH, placeholder=' ...')}")
    if len(lines) > MAX_LISTED_STUDENTS:
        _print("    ... and more, in review.html")


def _format_score(score: float | None) -> str:
    return "no score" if score is None else f"{score:g}"


def _summarize(
    marks: Sequence[Mark], reported_marks: Mapping[tuple[str, str], ReportedMark], out: Path
) -> None:
    for lab in sorted({mark.lab for mark in marks}):
        lab_marks = [mark for mark in marks if mark.lab == lab]
        status_counts = count_statuses(lab_marks)
        statuses = ", ".join(f"{count} {status}" for status, count in status_counts.items())
        _print(f"{lab}: {statuses}", bold=True)
        for change in dict.fromkeys(_change(mark, reported_marks) for mark in lab_marks):
            if change:
                _print(f"  changed: {change}")
        _print_special_cases(lab_marks)
        _print_files(lab, lab_marks, out)


def _print_files(lab: str, marks: Sequence[Mark], out: Path) -> None:
    """Say what to upload, and which pages have to reach their students in another way."""
    for name in ("marks.csv", "feedback.zip"):
        upload = out / "upload" / f"{lab}-{name}"
        if upload.exists():
            _print(f"  to upload: {upload}")
    if any(mark.path_in_zip for mark in marks):
        pages = [f"{mark.label}: {out / mark.page}" for mark in left_out_of_zip(marks)]
        _print_list("not in that zip, so send them yourself", pages)
    elif any(mark.page for mark in marks):
        _print(f"  feedback pages to send yourself: {out / 'feedback' / lab}")


def _change(mark: Mark, reported_marks: Mapping[tuple[str, str], ReportedMark]) -> str:
    """Describe how a mark differs from the one that was last reported, or return ""."""
    old = reported_marks.get((mark.student, mark.lab))
    if old is None or old.status == MISSING or (old.score is None and mark.score is None):
        return ""
    total = mark.verdict.max
    if old.score is not None and mark.score is not None:
        if (old.score, old.max) == (mark.score, total):
            return ""
        # Each of the two scores was rounded to hundredths.
        rounding = 0.01 * max(old.max, total)
        if old.max != total and abs(old.score * total - mark.score * old.max) <= rounding:
            return f"the points: {old.max:g} -> {total:g}. Unlisted marks keep their share"

    before = old.status if old.score is None else f"{old.score:g}"
    if old.score is not None and old.max != total:
        before += f" of {old.max:g}"
    after = mark.status if mark.score is None else f"{mark.score:g} of {total:g}"
    return f"{mark.label}: {before} -> {after}"


def _print_special_cases(marks: Sequence[Mark]) -> None:
    review_lines = [f"{mark.label}: {'; '.join(mark.review)}" for mark in marks if mark.review]
    for number in sorted({mark.cluster for mark in marks if mark.cluster}):
        students = [mark.label for mark in marks if mark.cluster == number]
        review_lines.append(f"similar code, cluster {number}: {'; '.join(students)}")
    adjustment_lines = []
    late_lines = []
    for mark in marks:
        if mark.excused:
            continue
        if mark.adjustments:
            rows = "; ".join(row.describe(mark.verdict.max) for row in mark.adjustments)
            scores = f"{_format_score(mark.earned)} -> {_format_score(mark.score)}"
            adjustment_lines.append(f"{mark.label}: {scores} ({rows})")
        if mark.late:
            scores = f"{_format_score(mark.verdict.score)} -> {_format_score(mark.earned)}"
            is_unchanged = mark.earned == mark.verdict.score
            late_lines.append(mark.label if is_unchanged else f"{mark.label}: {scores}")
    _print_list("to review", review_lines)
    _print_list("adjusted", adjustment_lines)
    _print_list("late", late_lines)
    _print_list("missing", [mark.label for mark in marks if mark.status == MISSING])
    _print_list("excused", [mark.label for mark in marks if mark.excused])
    extension_lines = [
        f"{mark.label}: until {mark.extended_until}" for mark in marks if mark.extension
    ]
    _print_list("extensions", extension_lines)


def _count_graded(
    attempts: Sequence[StoredAttempt], tasks: Sequence[GradingJob]
) -> tuple[int, int]:
    """Return how many attempts this command has graded, and how many needed no grading."""
    wanted_keys = {task.attempt.id: task.key for task in tasks}
    graded_count = sum(wanted_keys.get(attempt.id) == attempt.key for attempt in attempts)
    readable_count = sum(not attempt.submission.error for attempt in attempts)
    return graded_count, readable_count - len(tasks)
