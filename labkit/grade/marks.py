"""The marks of a class: each student's current result, with lateness, adjustments and defences."""

from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field

from labkit.authoring.labs import load
from labkit.catalog import Course, CourseError
from labkit.grade.adjustments import Adjustment, adjusted, read_adjustments
from labkit.grade.gradebook import Attempt, Defence, Gradebook
from labkit.grade.grader import lab_version
from labkit.grade.grades import UNSCORED, Submission, Verdict
from labkit.grade.roster import Roster

ADJUSTMENTS = "adjustments.csv"


@dataclass
class Mark:
    """One student's mark for one lab.

    Attributes:
        attempt: The attempt that counts, or None if nothing was handed in.
        on_roster: Whether the roster lists the student, or None if there is no roster.
        stale: Whether the lab or labkit has changed since the attempt was graded.
        similar: A remark for the teaching staff if the code resembles a reference answer.
        page: The feedback page's path within the gradebook's folder.
    """

    student: str
    name: str
    lab: str
    verdict: Verdict
    attempt: Attempt | None = None
    late: bool = False
    on_roster: bool | None = None
    stale: bool = False
    adjustments: list[Adjustment] = field(default_factory=list)
    defences: list[Defence] = field(default_factory=list)
    similar: str = ""
    page: str = ""

    @property
    def submission(self) -> Submission:
        """What was handed in; an empty submission if nothing was."""
        if self.attempt is None:
            return Submission(student=self.student, lab=self.lab, file="")
        return self.attempt.submission

    @property
    def score(self) -> float | None:
        """The score after the adjustments."""
        return adjusted(self.verdict.score, self.adjustments)

    @property
    def defence(self) -> str:
        """The latest marked defence, as in "4 of 5"."""
        for defence in reversed(self.defences):
            if defence.asked:
                return f"{defence.correct} of {defence.asked}"
        return ""

    @property
    def review(self) -> list[str]:
        """The reasons why a person should look at this mark.

        If the score was overridden by hand, doubts about the autograder's score are left out.
        """
        reasons = []
        if self.on_roster is False:
            reasons.append("the student is not on the roster")
        if self.stale:
            reasons.append("the lab or labkit has changed since it was graded")

        overrides = [adjustment for adjustment in self.adjustments if adjustment.is_override]
        if not overrides:
            return reasons + self._doubts_about_score()
        autograded_score = self.verdict.score or 0
        if (adjusted(None, overrides) or 0) < autograded_score:
            reasons.append(f"the override is below the autograder's {autograded_score:g}")
        return reasons

    def _doubts_about_score(self) -> list[str]:
        verdict = self.verdict
        reasons = []
        does_not_run = verdict.status == "wrong" and not verdict.ran
        if does_not_run or verdict.status not in ("ok", "wrong", "missing"):
            reasons.append(f"{verdict.status}: {verdict.message}")
        if self.attempt is None or verdict.status == "ok":
            return reasons

        if verdict.ambiguous:
            # The first note of a provisional grade only says that it is provisional.
            reasons += verdict.notes[1:] if verdict.provisional else verdict.notes
        reasons += [f"{file} was not graded" for file in self.submission.others]
        best_earlier = self.attempt.best_earlier or 0
        if best_earlier > (verdict.score or 0):
            reasons.append(f"an earlier attempt earned {best_earlier:g}")
        return reasons


def read_marks(book: Gradebook, course: Course) -> tuple[list[Mark], list[str]]:
    """Compute the marks for all labs that have a submission or a defence.

    Returns:
        The marks, and a warning for each adjustment that matches none of them.

    Raises:
        LabkitError: `adjustments.csv` is not valid.
    """
    defences = book.defences()
    names = book.names()
    attempts: dict[str, list[Attempt]] = defaultdict(list)
    for attempt in book.current():
        attempts[attempt.submission.lab].append(attempt)
    labs = sorted({*attempts, *(defence.lab for defence in defences)})
    rosters = {lab: _roster_for(book, lab) for lab in labs}

    marks: dict[tuple[str, str], Mark] = {}
    for lab in labs:
        defenders = [defence.student for defence in defences if defence.lab == lab]
        for mark in _lab_marks(book, lab, attempts[lab], roster=rosters[lab], defenders=defenders):
            mark.name = names.get(mark.student, "")
            marks[mark.student, lab] = mark
    for defence in defences:
        marks[defence.student, defence.lab].defences.append(defence)

    warnings = []
    known_labs = [lab.name for lab in course.labs]
    known_labs += [lab for lab in labs if lab not in known_labs]
    for adjustment in read_adjustments(book.folder / ADJUSTMENTS, known_labs):
        if target := _find_mark(adjustment, marks, rosters.get(adjustment.lab)):
            target.adjustments.append(adjustment)
        else:
            warnings.append(_unused_adjustment_warning(adjustment, marks, names))
    return sorted(marks.values(), key=lambda mark: (mark.student, mark.lab)), warnings


def _roster_for(book: Gradebook, lab: str) -> Roster | None:
    """Return the lab's own roster, or else the latest one of any lab."""
    roster_and_column = book.roster(lab) or book.roster()
    return roster_and_column[0] if roster_and_column else None


def _find_mark(
    adjustment: Adjustment, marks: dict[tuple[str, str], Mark], roster: Roster | None
) -> Mark | None:
    """Find the mark that an adjustment is for, by the student's id or an alias in the roster."""
    if mark := marks.get((adjustment.student, adjustment.lab)):
        return mark
    student = roster.find(adjustment.student) if roster else None
    return marks.get((student.id if student else "", adjustment.lab))


def _unused_adjustment_warning(
    adjustment: Adjustment, marks: dict[tuple[str, str], Mark], names: dict[str, str]
) -> str:
    ids_with_that_name = [
        id
        for id, name in names.items()
        if name.lower() == adjustment.student.lower() and (id, adjustment.lab) in marks
    ]
    if ids_with_that_name:
        problem = f"write the student's id, {' or '.join(ids_with_that_name)}"
    else:
        problem = f"{adjustment.lab} has no student {adjustment.student!r}"
    return f"{ADJUSTMENTS}, line {adjustment.line}, is not used: {problem}"


def _lab_marks(
    book: Gradebook,
    lab: str,
    attempts: list[Attempt],
    *,
    roster: Roster | None,
    defenders: list[str],
) -> Iterator[Mark]:
    """Yield a mark for each student who has an attempt or a defence, or is on the roster."""
    max_points = 0.0
    version = ""
    with suppress(CourseError):  # The lab may be broken, or may have left the course.
        version = lab_version(lab)
        max_points = load(lab).max

    due = book.due(lab)
    roster_students = {student.id: student for student in roster.students} if roster else {}
    late_on_roster: set[str] = set()
    if book.roster(lab) is not None:  # Another lab's roster says nothing about this deadline.
        late_on_roster = {id for id, student in roster_students.items() if student.late}

    attempt_of = {attempt.submission.student: attempt for attempt in attempts}
    for student in {*attempt_of, *roster_students, *defenders}:
        attempt = attempt_of.get(student)
        verdict = _verdict(attempt)
        verdict.max = verdict.max or max_points
        mark = Mark(student=student, name="", lab=lab, verdict=verdict, attempt=attempt)
        mark.on_roster = student in roster_students if roster else None
        if attempt is not None:
            submitted_at = attempt.submission.time
            is_past_due = due is not None and submitted_at is not None and submitted_at > due
            mark.late = attempt.submission.late or student in late_on_roster or is_past_due
            mark.stale = verdict.status not in UNSCORED and version not in ("", verdict.version)
        yield mark


def _verdict(attempt: Attempt | None) -> Verdict:
    """Return an attempt's verdict, or one that says why it has none."""
    if attempt is None:
        return Verdict(status="missing", message="nothing was handed in")
    if attempt.submission.error:
        return Verdict(status="unreadable", message=attempt.submission.error)
    return attempt.verdict or Verdict(status="pending", message="it has not been graded yet")
