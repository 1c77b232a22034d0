"""Lets the answer in the record go on counting, where a new download must not replace it."""

from collections.abc import Collection as Names
from collections.abc import Mapping, Sequence
from dataclasses import replace

from labkit.catalog import Assignment, Course, UnitAssignment
from labkit.grade.grades import UNUSABLE, round_points
from labkit.grade.results.marks import Mark
from labkit.grade.results.record import CountedAttempt, Record
from labkit.grade.submissions.attempts import Attempt
from labkit.grade.submissions.collect import Collection
from labkit.grade.submissions.precedence import despite, despite_stray_file, with_texts_of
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
        attempts[student] = _counting(attempts[student], counted[student], later_labs)
    return replace(collection, attempts=attempts)


def _counting(attempt: Attempt, counted: CountedAttempt, later_labs: Sequence[str]) -> Attempt:
    earlier = counted.attempt
    submission = attempt.first.submission
    for answer in earlier.answers:
        answer.submission.student = submission.student
        answer.submission.name = submission.name

    if attempt.work < earlier.work:
        return despite_stray_file(earlier, attempt)
    labs = later_answers(attempt, later_labs)
    if labs and counted.status != UNUSABLE and not is_within(attempt, earlier):
        reason = (
            f"the changed {_changed_file(attempt, earlier)} does not count, because it came beside "
            f"an answer to {' and '.join(labs)}"
        )
        return despite(earlier, attempt, reason, is_held=True)
    if labs and counted.status != UNUSABLE and not is_within(earlier, attempt):
        return replace(earlier, passed_over="", is_held=False)  # The best file may be gone.
    return with_texts_of(attempt, earlier)


def later_answers(attempt: Attempt, later_labs: Sequence[str]) -> list[str]:
    """Return the later labs that were answered beside an attempt, unless the staff has given it."""
    if attempt.first.submission.source:
        return []
    return [lab for lab in later_labs if lab in attempt.answered_labs]


def is_within(attempt: Attempt, other: Attempt) -> bool:
    """Return whether the other attempt has each of an attempt's files, unchanged."""
    return not _changed_file(attempt, other)


def _changed_file(attempt: Attempt, other: Attempt) -> str:
    for answer in attempt.answers:
        is_known = any(
            answer.notebook["cells"] == each.notebook["cells"]
            and answer.texts.items() <= each.texts.items()
            for each in other.answers
        )
        if not is_known:
            return answer.submission.file
    return ""


def labs_after(course: Course, lab: str) -> list[str]:
    """Return the assignments that follow one in the course's schedule."""
    order = [assignment.name for assignment in sorted(course.assignments, key=_week_of)]
    return order[order.index(lab) + 1 :]


def _week_of(assignment: Assignment) -> int:
    if isinstance(assignment, UnitAssignment):
        return max(unit.week for unit in assignment.units)
    return assignment.week


def count_marks(
    counted: Mapping[str, CountedAttempt], collection: Collection, marks: Sequence[Mark]
) -> dict[str, CountedAttempt]:
    """Return what counts after a grading, and note on a mark if better work came before it.

    Work with a mark stays in the record while the answer that has replaced it is unusable.
    """
    new_counted = dict(counted)
    for mark in marks:
        if mark.submission is None:
            continue
        earlier = counted.get(mark.student)
        if mark.status == UNUSABLE and earlier is not None and earlier.points:
            file = earlier.attempt.first.submission.file
            mark.findings.append(f"the earlier {file} earned {earlier.points}")
            continue
        has_score = mark.score is not None
        points = f"{round_points(mark.score or 0):g} of {mark.verdict.max:g}" if has_score else ""
        new_counted[mark.student] = CountedAttempt(
            attempt=collection.attempts[mark.student], status=mark.status, points=points
        )
    return new_counted
