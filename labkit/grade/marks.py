"""The marks of a class: each student's current result in the gradebook, with lateness, adjustments
and defences.
"""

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

    attempt: None if nothing was handed in. on_roster: None if there is no roster. stale: whether
    the lab or labkit has changed since it was graded. similar: a remark for the teaching staff.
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
    page: str = ""  # the feedback page's path below the gradebook's folder

    @property
    def submission(self) -> Submission:
        """What was handed in; an empty submission if nothing was."""
        return (
            self.attempt.submission
            if self.attempt
            else Submission(student=self.student, lab=self.lab, file="")
        )

    @property
    def score(self) -> float | None:
        """The score after the adjustments."""
        return adjusted(self.verdict.score, self.adjustments)

    @property
    def defence(self) -> str:
        """The latest marked defence, as in "4 of 5"."""
        return next(
            (f"{one.correct} of {one.asked}" for one in reversed(self.defences) if one.asked), ""
        )

    @property
    def review(self) -> list[str]:
        """The reasons why a person should look at it.

        An override settles those that concern the score.
        """
        verdict = self.verdict
        overridden = any(one.is_override for one in self.adjustments)
        reasons = ["the student is not on the roster"] * (self.on_roster is False)
        reasons += ["the lab or labkit has changed since it was graded"] * self.stale
        if overridden:
            is_lower = (
                adjusted(None, [one for one in self.adjustments if one.is_override]) or 0
            ) < (verdict.score or 0)
            return (
                reasons
                + [f"the override is below the autograder's {verdict.score or 0:g}"] * is_lower
            )
        if verdict.status not in ("ok", "wrong", "missing") or (
            verdict.status == "wrong" and not verdict.ran
        ):
            reasons.append(f"{verdict.status}: {verdict.message}")
        if self.attempt is not None and verdict.status != "ok":
            reasons += verdict.notes[verdict.provisional :] if verdict.ambiguous else []
            reasons += [f"{file} was not graded" for file in self.submission.others]
            if (earlier := self.attempt.best_earlier or 0) > (verdict.score or 0):
                reasons.append(f"an earlier attempt earned {earlier:g}")
        return reasons


def read_marks(book: Gradebook, course: Course) -> tuple[list[Mark], list[str]]:
    """The marks for all labs that have a submission or a defence, and warnings about adjustments
    that match none.

    Raises `LabkitError` if `adjustments.csv` is not valid.
    """
    attempts = defaultdict[str, list[Attempt]](list)
    defences = book.defences()
    names = book.names()
    for attempt in book.current():
        attempts[attempt.submission.lab].append(attempt)
    labs = sorted({*attempts, *(one.lab for one in defences)})
    rosters = {lab: (book.roster(lab) or book.roster() or (None,))[0] for lab in labs}
    marks: dict[tuple[str, str], Mark] = {}
    for lab in labs:
        others = [one.student for one in defences if one.lab == lab]
        marks |= {
            (one.student, lab): one
            for one in _marks_of(book, lab, attempts[lab], rosters[lab], names, others)
        }
    for defence in defences:
        marks[defence.student, defence.lab].defences.append(defence)
    warnings = []
    for one in read_adjustments(
        book.folder / ADJUSTMENTS, [*dict.fromkeys([*(lab.name for lab in course.labs), *labs])]
    ):
        listed = (roster := rosters.get(one.lab)) and roster.find(one.student)
        mark = marks.get((one.student, one.lab)) or marks.get(
            (listed.id if listed else "", one.lab)
        )
        if mark is None:
            ids = [
                id
                for id, name in names.items()
                if name.lower() == one.student.lower() and (id, one.lab) in marks
            ]
            problem = (
                f"write the student's id, {' or '.join(ids)}"
                if ids
                else f"{one.lab} has no student {one.student!r}"
            )
            warnings.append(f"{ADJUSTMENTS}, line {one.line}, is not used: {problem}")
        else:
            mark.adjustments.append(one)
    return sorted(marks.values(), key=lambda mark: (mark.student, mark.lab)), warnings


def _marks_of(
    book: Gradebook,
    lab: str,
    attempts: list[Attempt],
    roster: Roster | None,
    names: dict[str, str],
    others: list[str],
) -> Iterator[Mark]:
    total = 0.0
    version = ""
    due = book.due(lab)
    with suppress(CourseError):  # the lab may be broken, or may have left the course
        version = lab_version(lab)
        total = load(lab).max
    listed = {student.id: student for student in roster.students} if roster else {}
    has_own_roster = book.roster(lab) is not None
    by_student = {attempt.submission.student: attempt for attempt in attempts}
    for student in {*by_student, *listed, *others}:
        mark = Mark(
            student,
            names.get(student, ""),
            lab,
            Verdict(status="missing", message="nothing was handed in"),
        )
        mark.on_roster = student in listed if roster else None
        if (attempt := by_student.get(student)) is not None:
            handed_in = attempt.submission
            mark.attempt = attempt
            mark.verdict = attempt.verdict or Verdict(
                status="pending", message="it has not been graded yet"
            )
            if handed_in.error:
                mark.verdict = Verdict(status="unreadable", message=handed_in.error)
            mark.late = handed_in.late or (
                has_own_roster and student in listed and listed[student].late
            )
            mark.late |= due is not None and handed_in.time is not None and handed_in.time > due
            mark.stale = mark.verdict.status not in UNSCORED and version not in (
                "",
                mark.verdict.version,
            )
        mark.verdict.max = mark.verdict.max or total
        yield mark
