"""Lets the answer in the record go on counting, where a new download must not replace it."""

from collections.abc import Collection as Names
from collections.abc import Mapping, Sequence
from dataclasses import replace

from labkit.catalog import Assignment, Course, UnitAssignment
from labkit.grade.grades import UNUSABLE
from labkit.grade.results.feedback import points_text
from labkit.grade.results.marks import Mark
from labkit.grade.results.record import CountedAttempt, Record
from labkit.grade.submissions.attempts import Attempt
from labkit.grade.submissions.collect import Collection
from labkit.grade.submissions.precedence import (
    changed_file,
    kept_attempt,
    stray_file_reason,
    with_texts_of,
    without_new_refusal,
)
from labkit.grade.submissions.roster import Roster


def present_id(student: str, name: str, students: Names[str], roster: Roster | None) -> str:
    """Return the id that a student of an earlier command has now.

    Without a roster, the id of a student in Moodle is their name, and with one, their address.
    """
    if roster is not None:
        listed = roster.find(student)
        return listed.id if listed else student
    return name if student not in students and name in students else student


def counted_attempts(
    record: Record, collection: Collection, roster: Roster | None, *, replaces: bool
) -> dict[str, CountedAttempt]:
    """Return what has counted so far, by the students' present ids.

    If the command `replaces` the marks, it drops files that were given by themselves, which may
    have had a wrong `--student`, and the work of students whom it lacks.
    """
    counted = {}
    for student, entry in record.attempts.items():
        submission = entry.attempt.first.submission
        new_id = present_id(student, submission.name, collection.attempts, roster)
        if not replaces or (new_id in collection.attempts and not submission.source):
            counted[new_id] = entry
    return counted


def with_kept_work(
    collection: Collection, counted: Mapping[str, CountedAttempt], course: Course, *, replaces: bool
) -> Collection:
    """Return a collection in which each student has the attempt that counts.

    A whole folder also holds the earlier labs, which its student may have improved since their
    deadline. Such an answer counts only if the command `replaces` the marks.
    """
    later_labs = [] if replaces else labs_after(course, collection.lab)
    attempts = dict(collection.attempts)
    for student in attempts.keys() & counted.keys():
        earlier = counted[student].attempt
        attempt = _counting(attempts[student], earlier, later_labs)
        # After a wrong download or a wrong --student, the earlier texts are somebody else's.
        keeps_texts = not (replaces or earlier.first.submission.source)
        attempts[student] = with_texts_of(attempt, earlier) if keeps_texts else attempt
    return replace(collection, attempts=attempts)


def _counting(attempt: Attempt, earlier: Attempt, later_labs: Sequence[str]) -> Attempt:
    submission = attempt.first.submission
    for answer in earlier.answers:
        answer.submission.student = submission.student
        answer.submission.name = submission.name

    attempt = without_new_refusal(attempt, earlier)
    labs = " and ".join(later_answers(attempt, later_labs))
    if reason := stray_file_reason(attempt, earlier):
        kept = kept_attempt(earlier, attempt, reason)
        return kept if labs else with_texts_of(kept, attempt)
    if labs and (file := changed_file(attempt, earlier)):
        reason = f"the changed {file} does not count, because it came beside an answer to {labs}"
        return kept_attempt(earlier, attempt, reason, is_held=True)
    if labs and changed_file(earlier, attempt):  # The file that was the best may be gone.
        return kept_attempt(earlier, attempt, reason="")
    return attempt


def later_answers(attempt: Attempt, later_labs: Sequence[str]) -> list[str]:
    """Return the later labs that were answered beside an attempt, unless the staff has given it."""
    if attempt.first.submission.source:
        return []
    return [lab for lab in later_labs if lab in attempt.answered_labs]


def labs_after(course: Course, lab: str) -> list[str]:
    """Return the assignments that follow one in the course's schedule."""
    order = [assignment.name for assignment in sorted(course.assignments, key=_week_of)]
    return order[order.index(lab) + 1 :]


def _week_of(assignment: Assignment) -> int:
    if isinstance(assignment, UnitAssignment):
        return max(unit.week for unit in assignment.units)
    return assignment.week


def attempts_to_record(
    counted: Mapping[str, CountedAttempt], collection: Collection, marks: Sequence[Mark]
) -> dict[str, CountedAttempt]:
    """Return what counts after a grading, given what has `counted` before it.

    Work with a mark stays in the record while the answer that has replaced it is unusable.
    """
    attempts = dict(counted)
    for mark in marks:
        earlier = counted.get(mark.student)
        if mark.submission is None or (mark.status == UNUSABLE and earlier and earlier.points):
            continue
        points = f"{points_text(mark.score)} of {points_text(mark.verdict.max)}"
        attempts[mark.student] = CountedAttempt(
            attempt=collection.attempts[mark.student],
            points="" if mark.score is None else points,
            is_added=earlier.is_added if earlier else bool(counted),
        )
    return attempts


def add_findings(
    marks: Sequence[Mark], recorded: Mapping[str, CountedAttempt], later_labs: Sequence[str]
) -> None:
    """Note on each mark what only the result of `attempts_to_record` shows about it."""
    for mark in marks:
        entry = recorded.get(mark.student)
        if entry is None or mark.submission is None:
            continue
        if mark.status == UNUSABLE and entry.points:
            file = entry.attempt.first.submission.file
            mark.findings.append(f"the earlier {file} earned {entry.points}")
        if entry.is_added and (labs := later_answers(entry.attempt, later_labs)):
            mark.findings.append(
                "this answer was not in the first grading, and came beside an answer to "
                f"{' and '.join(labs)}, so it may be late"
            )
