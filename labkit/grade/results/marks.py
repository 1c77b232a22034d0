"""The marks of a class: each student's current result, with the staff's policies applied."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime

from labkit.authoring.labs import load
from labkit.catalog import Course, CourseError
from labkit.course.files.versions import mark_version
from labkit.grade.grades import STATUSES, UNSCORED, Grade, Submission
from labkit.grade.results.gradebook import Defence, Gradebook, StoredAttempt
from labkit.grade.submissions.adjustments import EXCUSED, Adjustment, adjusted
from labkit.grade.submissions.policies import (
    ADJUSTMENTS,
    EXTENSIONS,
    GROUPS,
    Policies,
    read_policies,
)


@dataclass
class Mark:
    """One student's mark for one lab.

    Attributes:
        attempt: The attempt that counts, or None if nothing was handed in.
        group: The name of the student's group in this lab, if any.
        group_attempts: The current attempt of each member of that group who has one.
        extension: The deadline that replaces the lab's for this student, if any.
        on_roster: Whether the roster lists the student, or None if there is no roster.
        stale: Whether the lab or labkit has changed since the attempt was graded.
        cluster: The number, from 1, of the lab's cluster of similar code that this code is in.
        findings: Reasons for review that the verdict does not show. Only staff see them.
        page: The feedback page's path within the gradebook's folder.
    """

    student: str
    name: str
    lab: str
    verdict: Grade
    attempt: StoredAttempt | None = None
    group: str = ""
    group_attempts: list[StoredAttempt] = field(default_factory=list)
    extension: datetime | None = None
    late: bool = False
    on_roster: bool | None = None
    stale: bool = False
    adjustments: list[Adjustment] = field(default_factory=list)
    defences: list[Defence] = field(default_factory=list)
    cluster: int | None = None
    findings: list[str] = field(default_factory=list)
    page: str = ""

    @property
    def submission(self) -> Submission:
        """What was handed in; an empty submission if nothing was."""
        if self.attempt is None:
            return Submission(student=self.student, lab=self.lab, file="")
        return self.attempt.submission

    @property
    def result(self) -> int | None:
        """The id of the attempt's latest result in the gradebook, if there is one."""
        return self.attempt.result if self.attempt else None

    @property
    def excused(self) -> bool:
        """Whether the student is excused from the lab."""
        return any(adjustment.points == EXCUSED for adjustment in self.adjustments)

    @property
    def status(self) -> str:
        """The verdict's status, or "excused"."""
        return EXCUSED if self.excused else self.verdict.status

    @property
    def extended_until(self) -> str:
        """The extension as tables and pages show it, or ""."""
        return self.extension.isoformat(" ", "minutes") if self.extension else ""

    @property
    def score(self) -> float | None:
        """The score after the adjustments. An excused student has none."""
        if self.excused:
            return None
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
        reasons = list(self.findings)
        if self.verdict.internals:
            uses = ", ".join(self.verdict.internals)
            reasons.append(f"the code touches the internals of labkit or Python: {uses}")
        if self.excused:
            return reasons
        if self.on_roster is False:
            reasons.append("the student is not on the roster")
        for file in self.submission.uncertain:
            outcome = "was graded" if self.submission.file.startswith(file) else "was not graded"
            reasons.append(f"the file {file} {outcome}: check whether it is this student's")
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
        if verdict.status not in ("ok", "wrong", "missing"):
            reasons.append(f"{verdict.status}: {verdict.message}")
        if verdict.search_failed:
            reasons.append(
                "the adversary's points were awarded, but its search broke or reported a failure "
                "that no strict run confirmed: see the notes on the feedback page"
            )
        if self.attempt is None or verdict.status == "ok":
            return reasons

        if verdict.ambiguous:
            # The first note of a provisional grade only says that it is provisional.
            reasons += verdict.notes[1:] if verdict.provisional else verdict.notes
        reasons += [f"{file} was not graded" for file in self.submission.others]
        best_earlier = self.attempt.best_earlier or 0
        if best_earlier > (verdict.score or 0):
            reasons.append(f"an earlier attempt earned {best_earlier:g}")
        for attempt in self.group_attempts:
            other_score = _verdict(attempt).score or 0
            if other_score > (verdict.score or 0):
                reasons.append(f"the group's {attempt.submission.file} earned {other_score:g}")
        return reasons


def count_statuses(marks: Sequence[Mark]) -> dict[str, int]:
    """Return how many marks have each status that occurs, in the order of the reports."""
    counts = Counter(mark.status for mark in marks)
    return {status: counts[status] for status in (*STATUSES, EXCUSED) if counts[status]}


def policies_of(book: Gradebook, course: Course) -> Policies:
    """Read a gradebook's policies. They may name a graded lab that has since left the course."""
    labs = {lab.name for lab in course.labs}
    labs |= {attempt.submission.lab for attempt in book.current()}
    labs |= {defence.lab for defence in book.defences()}
    return read_policies(book.folder, sorted(labs))


def read_marks(book: Gradebook, course: Course) -> tuple[list[Mark], list[str]]:
    """Compute the marks for all labs that have a submission or a defence.

    Returns:
        The marks, and a warning for each row of the policies that names nobody.

    Raises:
        LabkitError: A file of the policies is not valid.
    """
    policies = policies_of(book, course)
    attempts: dict[str, list[StoredAttempt]] = defaultdict(list)
    for attempt in book.current():
        attempts[attempt.submission.lab].append(attempt)
    labs = {*attempts, *(defence.lab for defence in book.defences())}

    marks = []
    warnings = []
    for lab in sorted(labs):
        marking = _LabMarking(book, lab, policies)
        marks += marking.compute(attempts[lab])
        warnings += [warning for warning in marking.warnings if warning not in warnings]
    # An extension or an excuse is often granted in advance. Points in advance suggest a wrong lab.
    for row in policies.adjustments:
        if row.lab not in labs and row.points != EXCUSED:
            warnings.append(
                f"{ADJUSTMENTS}, line {row.line}, is not used: {row.lab} has no submissions yet"
            )
    return sorted(marks, key=lambda mark: (mark.student, mark.lab)), warnings


class _LabMarking:
    """Computes the marks of one lab, and collects warnings about rows that name nobody."""

    def __init__(self, book: Gradebook, lab: str, policies: Policies):
        self._book = book
        self._lab = lab
        self._policies = policies
        self._names = book.names()
        self._roster = book.class_list(lab)
        self._groups = policies.groups(lab, self._roster)
        self._marks: dict[str, Mark] = {}
        self.warnings: list[str] = []

    def compute(self, attempts: list[StoredAttempt]) -> list[Mark]:
        """Return a mark for each student who has handed something in, or is expected to."""
        if self._roster is not None:
            for student in self._roster.students:
                self._mark_of(student.id).on_roster = True
        for attempt in attempts:
            self._mark_of(attempt.submission.student).attempt = attempt
        for defence in self._book.defences():
            if defence.lab == self._lab:
                self._mark_of(defence.student).defences.append(defence)

        self._warn_of_unknown_members()
        self._share_attempts_in_groups()
        self._apply_adjustments()
        self._apply_extensions()
        self._set_verdicts()
        self._set_lateness()
        return list(self._marks.values())

    def _mark_of(self, student: str) -> Mark:
        """Return a student's mark, creating it if need be."""
        if student not in self._marks:
            name = self._names.get(student, "")
            mark = Mark(student=student, name=name, lab=self._lab, verdict=_verdict(None))
            if self._roster is not None:
                mark.on_roster = False
            self._marks[student] = mark
        return self._marks[student]

    def _warn_of_unknown_members(self) -> None:
        if self._roster is None:
            return
        for row in self._policies.memberships:
            if row.lab in ("", self._lab) and self._roster.find(row.student) is None:
                self._warn_of_unused_row(row.student, f"{GROUPS}, line {row.line}")

    def _share_attempts_in_groups(self) -> None:
        for group, members in self._groups.items():
            marks = [self._mark_of(member) for member in members]
            authors = list(marks)
            if group in self._marks and group not in members:
                authors.append(self._marks.pop(group))  # It was handed in under the group's name.
            attempts = [author.attempt for author in authors if author.attempt]
            for mark in marks:
                mark.group = group
                mark.group_attempts = attempts
                mark.attempt = _newest_attempt(attempts)

    def _apply_adjustments(self) -> None:
        for row in self._policies.adjustments:
            if row.lab == self._lab:
                for mark in self._find_marks(row.student, f"{ADJUSTMENTS}, line {row.line}"):
                    mark.adjustments.append(row)

    def _apply_extensions(self) -> None:
        rows = [row for row in self._policies.extensions if row.lab == self._lab]
        for row in sorted(rows, key=lambda row: row.due):  # so that the latest deadline wins
            for mark in self._find_marks(row.student, f"{EXTENSIONS}, line {row.line}"):
                # A group has one submission, and therefore one deadline.
                for member in self._groups.get(mark.group, [mark.student]):
                    self._marks[member].extension = row.due

    def _find_marks(self, who: str, place: str) -> list[Mark]:
        """Return the marks of the student or group that the row at `place` names, or else warn."""
        if who in self._marks:
            return [self._marks[who]]
        if who in self._groups:
            return [self._marks[member] for member in self._groups[who]]
        if self._roster is None:
            if who in self._names:  # The student has handed in another lab.
                return [self._mark_of(who)]
        elif student := self._roster.find(who):
            return [self._marks[student.id]]
        self._warn_of_unused_row(who, place)
        return []

    def _warn_of_unused_row(self, who: str, place: str) -> None:
        ids = [id for id, mark in self._marks.items() if mark.name.lower() == who.lower()]
        if ids:
            problem = f"write the student's id, {' or '.join(ids)}"
        else:
            problem = f"{self._lab} has no student {who!r}"
        self.warnings.append(f"{place}, is not used: {problem}")

    def _set_verdicts(self) -> None:
        max_points = 0.0
        version = ""
        with suppress(CourseError):  # The lab may be broken, or may have left the course.
            version = mark_version(self._lab)
            max_points = load(self._lab).max

        for mark in self._marks.values():
            verdict = _verdict(mark.attempt)
            verdict.max = verdict.max or max_points
            mark.verdict = verdict
            mark.stale = verdict.status not in UNSCORED and version not in ("", verdict.version)

    def _set_lateness(self) -> None:
        due = self._book.due(self._lab)
        late_on_roster: set[str] = set()
        # Another lab's roster says nothing about this deadline.
        if self._roster is not None and self._book.roster(self._lab) is not None:
            late_on_roster = {student.id for student in self._roster.students if student.late}

        for mark in self._marks.values():
            if mark.attempt is None or mark.excused:
                continue
            submission = mark.submission
            is_past_due = due is not None and submission.time is not None and submission.time > due
            is_late = submission.late or submission.student in late_on_roster or is_past_due
            if mark.extension is None:
                mark.late = is_late
            elif submission.time is not None:
                # An extension never brings the lab's own deadline forward.
                mark.late = submission.time > max(mark.extension.timestamp(), due or 0)
            elif is_late and mark.attempt.imported > mark.extension.timestamp():
                mark.findings.append(
                    "the download has no times: check in the LMS that it arrived within the "
                    f"extension, by {mark.extended_until}"
                )


def _newest_attempt(attempts: list[StoredAttempt]) -> StoredAttempt | None:
    """Return the attempt that counts for a group: the newest one that can be read."""
    candidates = [attempt for attempt in attempts if not attempt.submission.error] or attempts
    if not candidates:
        return None
    # `order` compares only within a layout. Between layouts, the last import decides.
    last_imported = max(candidates, key=lambda attempt: attempt.id)
    layout = last_imported.submission.layout
    comparable = [attempt for attempt in candidates if attempt.submission.layout == layout]
    return max(comparable, key=lambda attempt: (attempt.submission.order, attempt.id))


def _verdict(attempt: StoredAttempt | None) -> Grade:
    """Return an attempt's verdict, or one that says why it has none."""
    if attempt is None:
        return Grade(status="missing", message="nothing was handed in")
    if attempt.submission.error:
        return Grade(status="unreadable", message=attempt.submission.error)
    return attempt.verdict or Grade(status="pending", message="it has not been graded yet")
