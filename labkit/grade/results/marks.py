"""The marks of a class: each student's best attempt, with the staff's policies applied."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta

from labkit.authoring.labs import load
from labkit.authoring.parts import RUNS_VARIABLE
from labkit.catalog import Assignment, Course, CourseError
from labkit.catalog.schedule import check_time_zone, is_past
from labkit.course.files.versions import mark_version
from labkit.grade.grades import GRADED, MISSING, STATUS_OF, UNSCORED, UNUSABLE, Grade, Submission
from labkit.grade.results.attempts import (
    Deadline,
    RatedAttempt,
    counting,
    eligible,
    has_outdated_worksheet,
    rate,
)
from labkit.grade.results.gradebook import Defence, Gradebook, StoredAttempt
from labkit.grade.submissions.adjustments import ADJUSTMENTS, EXCUSED, Adjustment, adjusted
from labkit.grade.submissions.policies import (
    EXTENSIONS,
    GROUPS,
    Policies,
    read_policies,
)

MAX_NAMED_STUDENTS = 5  # in a warning
SUMMER_TIME_SHIFT = timedelta(hours=1)
STATUSES = (*dict.fromkeys(STATUS_OF.values()), EXCUSED)


@dataclass
class Mark:
    """One student's mark for one assignment.

    Attributes:
        verdict: The grade of the attempt that counts, scaled to the present points.
        counted: That attempt, or None if nothing was handed in.
        attempts: The attempts of the student or their group among which it was chosen.
        group: The name of the student's group in this lab, if any.
        deadline: The student's deadline, and the rule for late work.
        on_roster: Whether the roster lists the student, or None if there is no roster.
        stale: Whether the lab or labkit has changed since the attempt was graded.
        cluster: The number, from 1, of the lab's cluster of similar code that this code is in.
        findings: Reasons for review that the verdict does not show. Only staff see them.
        page: The feedback page's path within the gradebook's folder.
        path_in_zip: Its path in the zip for the LMS, or "" if the LMS has no place for it.
    """

    student: str
    name: str
    lab: str
    verdict: Grade
    counted: RatedAttempt | None = None
    attempts: list[RatedAttempt] = field(default_factory=list)
    group: str = ""
    deadline: Deadline = field(default_factory=Deadline)
    on_roster: bool | None = None
    stale: bool = False
    adjustments: list[Adjustment] = field(default_factory=list)
    defences: list[Defence] = field(default_factory=list)
    cluster: int | None = None
    findings: list[str] = field(default_factory=list)
    page: str = ""
    path_in_zip: str = ""

    @property
    def label(self) -> str:
        """The student's name and id, as messages to the staff give them."""
        return self.student if self.name in ("", self.student) else f"{self.name} ({self.student})"

    @property
    def has_page_to_send(self) -> bool:
        """Whether there is a feedback page, and its student has not left the class."""
        return bool(self.page) and self.on_roster is not False

    @property
    def attempt(self) -> StoredAttempt | None:
        """The attempt that counts, as the gradebook holds it."""
        return self.counted.stored if self.counted else None

    @property
    def late(self) -> bool:
        """Whether the attempt that counts is known to be late."""
        return self.counted is not None and bool(self.counted.late) and not self.excused

    @property
    def extension(self) -> datetime | None:
        """The deadline that the student was granted, if any."""
        return self.deadline.extension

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
        """One of `STATUSES`."""
        return EXCUSED if self.excused else STATUS_OF[self.verdict.status]

    @property
    def extended_until(self) -> str:
        """The extension as tables and pages show it, or ""."""
        return self.extension.isoformat(" ", "minutes") if self.extension else ""

    @property
    def earned(self) -> float | None:
        """The score after the rule for late work, and before the adjustments."""
        return self.counted.points if self.counted else self.verdict.score

    @property
    def score(self) -> float | None:
        """The score after the adjustments. An excused student has none."""
        if self.excused:
            return None
        return adjusted(self.earned, self.adjustments, self.verdict.max)

    @property
    def best_defence(self) -> tuple[int, int] | None:
        """The right answers and the questions of the defence that counts, if one was marked."""
        scores = [
            (defence.correct or 0, defence.asked) for defence in self.defences if defence.asked
        ]
        return max(scores, key=lambda score: (score[0] / score[1], score), default=None)

    @property
    def defence(self) -> str:
        """The best defence, as in "4 of 5", or ""."""
        return "{} of {}".format(*self.best_defence) if self.best_defence else ""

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
            reasons.append("the student is not on the roster, so no upload has this mark or page")
        for file in self.submission.uncertain:
            outcome = "was graded" if self.submission.file.startswith(file) else "was not graded"
            reasons.append(f"the file {file} {outcome}: check whether it is this student's")
        if self.stale:
            reasons.append("the lab or labkit has changed since it was graded")

        overrides = [adjustment for adjustment in self.adjustments if adjustment.is_override]
        if not overrides:
            return reasons + self._doubts_about_score()
        autograded_score = self.earned or 0
        if (adjusted(None, overrides, self.verdict.max) or 0) < autograded_score:
            reasons.append(f"the override is below the autograder's {autograded_score:g}")
        return reasons

    def _doubts_about_score(self) -> list[str]:
        verdict = self.verdict
        reasons = []
        if verdict.status not in ("ok", "wrong", MISSING):
            prefix = "" if self.status == GRADED else f"{self.status}: "
            reasons.append(prefix + verdict.message)
        if verdict.search_failed:
            reasons.append(
                "the adversary's points were awarded, but its search broke or reported a failure "
                "that no strict run confirmed: see the notes on the feedback page"
            )
        for other in self.attempts:
            if other is self.counted:
                continue
            file = other.stored.submission.file
            if other.may_earn_more_than(self.earned or 0):
                reasons.append(f"another attempt, {file}, has no score: {other.verdict.message}")
            elif other.points and self.earned is None:
                reasons.append(f"another attempt, {file}, earned {other.points:g}")
        if self.attempt is None or verdict.status == "ok":
            return reasons

        if verdict.ambiguous:
            # The first note of a provisional grade only says that it is provisional.
            reasons += verdict.notes[1:] if verdict.provisional else verdict.notes
        reasons += [f"{file} was not graded" for file in self.submission.others]
        return reasons


def count_statuses(marks: Sequence[Mark]) -> dict[str, int]:
    """Return how many marks have each status that occurs, in the order of the reports."""
    counts = Counter(mark.status for mark in marks)
    return {status: counts[status] for status in STATUSES if counts[status]}


def left_out_of_zip(marks: Sequence[Mark]) -> list[Mark]:
    """Return the marks whose pages an assignment's zip lacks, as for work that came by email."""
    if not any(mark.path_in_zip for mark in marks):
        return []  # There is no zip.
    return [mark for mark in marks if mark.has_page_to_send and not mark.path_in_zip]


def policies_of(book: Gradebook, course: Course) -> Policies:
    """Read a gradebook's policies. They may name a graded lab that has since left the course."""
    check_time_zone(course)
    labs = {assignment.name for assignment in course.assignments}
    labs |= {attempt.submission.lab for attempt in book.attempts()}
    labs |= {defence.lab for defence in book.defences()}
    policies = read_policies(book.folder, sorted(labs))
    adjusted_labs = {row.lab for row in policies.adjustments}
    points = {lab: _max_points(course, lab) for lab in adjusted_labs}
    return replace(policies, adjustments=book.with_totals(policies.adjustments, points))


def read_marks(book: Gradebook, course: Course) -> tuple[list[Mark], list[str]]:
    """Compute the marks for all labs that have a submission or a defence.

    Returns:
        The marks, and warnings, such as one for each row of the policies that names nobody.

    Raises:
        LabkitError: A file of the policies is not valid.
    """
    policies = policies_of(book, course)
    attempts: dict[str, list[StoredAttempt]] = defaultdict(list)
    for attempt in book.attempts():
        attempts[attempt.submission.lab].append(attempt)
    labs = {*attempts, *(defence.lab for defence in book.defences())}

    marks = []
    warnings = []
    for lab in sorted(labs):
        marking = _LabMarking(book, course, lab, policies)
        marks += marking.compute(attempts[lab])
        warnings += [warning for warning in marking.warnings if warning not in warnings]
    # An extension or an excuse is often granted in advance. Points in advance suggest a wrong lab.
    for row in policies.adjustments:
        if row.lab not in labs and row.points != EXCUSED:
            warnings.append(
                f"{ADJUSTMENTS}, line {row.line}, is not used: {row.lab} has no submissions yet"
            )
    return sorted(marks, key=lambda mark: (mark.student, mark.lab)), warnings


def _max_points(course: Course, name: str) -> float:
    """Return an assignment's present points, or 0 if it is broken or has left the course."""
    try:
        return course.assignment(name).points or load(name).max
    except CourseError:
        return 0.0


class _LabMarking:
    """Computes the marks of one assignment, and collects warnings."""

    def __init__(self, book: Gradebook, course: Course, lab: str, policies: Policies):
        self._book = book
        self._lab = lab
        self._assignment: Assignment | None = None
        with suppress(CourseError):  # It may have left the course.
            self._assignment = course.assignment(lab)
        self._max_points = _max_points(course, lab)
        due = self._assignment.due if self._assignment else None
        self._deadline = Deadline(due=due, late_share=course.late_share, time_zone=course.time_zone)
        self._policies = policies
        self._names = book.names()
        self._roster = book.class_list(lab)
        self._leavers: dict[str, str] = {}  # their ids, by what the policies call them
        self._groups: dict[str, list[str]] = {}
        self._marks: dict[str, Mark] = {}
        self._attempts: dict[str, list[StoredAttempt]] = defaultdict(list)  # by student
        self.warnings: list[str] = []

    def compute(self, attempts: list[StoredAttempt]) -> list[Mark]:
        """Return a mark for each student who has handed something in, or is expected to."""
        if self._roster is not None:
            for student in self._roster.students:
                self._names[student.id] = student.name  # Another roster may spell it differently.
                self._mark_of(student.id).on_roster = True
        for attempt in attempts:
            self._mark_of(attempt.submission.student)
            self._attempts[attempt.submission.student].append(attempt)
        for defence in self._book.defences():
            if defence.lab == self._lab:
                self._mark_of(defence.student).defences.append(defence)

        self._find_leavers()
        self._groups = self._policies.groups(self._lab, self._roster, self._leavers)
        self._warn_of_unknown_members()
        self._share_attempts_in_groups()
        self._note_files_with_two_authors(attempts)
        self._apply_adjustments()
        self._apply_extensions()
        self._choose_attempts()
        self._warn_of_former_due()
        return list(self._marks.values())

    def _mark_of(self, student: str) -> Mark:
        """Return a student's mark, creating it if need be."""
        if student not in self._marks:
            name = self._names.get(student, "")
            verdict = Grade(status=MISSING, message="nothing was handed in", max=self._max_points)
            mark = Mark(student, name, self._lab, verdict, deadline=self._deadline)
            if self._roster is not None:
                mark.on_roster = False
            self._marks[student] = mark
        return self._marks[student]

    def _find_leavers(self) -> None:
        """Note who has left the class, if a group's mark may rest on their work or extension."""
        if self._roster is None:
            return

        def known_id(text: str) -> str:
            return self._book.id_on_any_roster(text) or text

        policies = self._policies
        members = {self._book.id_on_any_roster(row.student) for row in policies.memberships}
        extended = {known_id(row.student) for row in policies.extensions if row.lab == self._lab}
        ids_in_lab = {id: id for id in extended if id in members}
        # Work that came before any roster is stored under a name.
        ids_in_lab |= {known_id(id): id for id in self._attempts if id not in self._roster.ids}

        texts = {row.student for row in policies.memberships}
        texts |= {row.student for row in policies.extensions}
        texts |= {row.student for row in policies.adjustments}
        for text in texts:
            if not self._roster.find_all(text) and known_id(text) in ids_in_lab:
                self._leavers[text] = ids_in_lab[known_id(text)]

    def _warn_of_unknown_members(self) -> None:
        if self._roster is None:
            return
        newest_roster = self._book.class_list(None) or self._roster
        for row in self._policies.memberships:
            if row.lab not in ("", self._lab) or self._roster.find(row.student):
                continue
            # The row of a student who has left must stay, for the labs that they have handed in.
            was_in_class = row.student in self._leavers or self._book.id_on_any_roster(row.student)
            has_left = was_in_class and not newest_roster.find_all(row.student)
            if not has_left:
                self._warn_of_unused_row(row.student, f"{GROUPS}, line {row.line}")

    def _share_attempts_in_groups(self) -> None:
        for group, members in self._groups.items():
            attempts = [attempt for member in members for attempt in self._attempts[member]]
            if group in self._marks and group not in members:
                del self._marks[group]  # It was handed in under the group's name.
                attempts += self._attempts[group]
            for member in members:
                self._mark_of(member).group = group
                self._attempts[member] = attempts

    def _note_files_with_two_authors(self, attempts: list[StoredAttempt]) -> None:
        """List a file that was imported again for another student, without undoing the first."""
        students_by_file: dict[tuple[str, str], set[str]] = defaultdict(set)
        for attempt in attempts:
            for submission in attempt.submissions:
                students_by_file[submission.file, attempt.digest].add(submission.student)

        for (file, _), students in sorted(students_by_file.items()):
            marks = [self._marks[id] for id in sorted(students) if id in self._marks]
            authors = dict.fromkeys(mark.group or mark.student for mark in marks)
            if len(authors) > 1:
                for mark in marks:
                    mark.findings.append(
                        f"the file {file} was imported for {' and for '.join(authors)}: take a "
                        "wrong import back with --undo"
                    )

    def _apply_adjustments(self) -> None:
        for row in self._policies.adjustments:
            if row.lab == self._lab:
                for mark in self._find_marks(row.student, f"{ADJUSTMENTS}, line {row.line}"):
                    mark.adjustments.append(row)

    def _apply_extensions(self) -> None:
        rows = [row for row in self._policies.extensions if row.lab == self._lab]
        # In this order, the latest deadline wins.
        for row in sorted(rows, key=lambda row: self._deadline.with_zone(row.due)):
            deadline = replace(self._deadline, extension=self._deadline.with_zone(row.due))
            for mark in self._find_marks(row.student, f"{EXTENSIONS}, line {row.line}"):
                # A group has one submission, and therefore one deadline.
                for member in self._groups.get(mark.group, [mark.student]):
                    self._marks[member].deadline = deadline

    def _find_marks(self, who: str, place: str) -> list[Mark]:
        """Return the marks of the student or group that the row at `place` names, or else warn."""
        if who not in self._groups:
            who = self._leavers.get(who, who)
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
        newest_roster = self._book.class_list(None)
        if ids:
            problem = f"write the student's id, {' or '.join(ids)}"
        elif newest_roster is not None and newest_roster.find(who):
            problem = (
                f"{who!r} is not on the roster of {self._lab}. Give a new one: "
                f"labkit grade --lab {self._lab} --roster FILE"
            )
        else:
            problem = f"{self._lab} has no student {who!r}"
        self.warnings.append(f"{place}, is not used: {problem}")

    def _choose_attempts(self) -> None:
        version = ""
        with suppress(CourseError):  # The lab may be broken, or may have left the course.
            version = mark_version(self._lab)

        for mark in self._marks.values():
            attempts = eligible(self._attempts[mark.student], mark.deadline)
            mark.attempts = rate(attempts, mark.deadline, self._assignment, self._max_points)
            mark.counted = counting(mark.attempts)
            if mark.counted is None:
                continue
            mark.verdict = mark.counted.verdict
            mark.stale = any(
                each.verdict.status not in UNSCORED and version not in ("", each.verdict.version)
                for each in mark.attempts
            )
            if not mark.excused:
                mark.findings += _doubts_about_time(mark.counted, mark.deadline, attempts)
                mark.findings += _doubts_about_summer_time(mark.attempts, mark.deadline)
            for attempt in self._attempts[mark.student]:
                if attempt.submission.is_uncertain and attempt not in attempts:
                    mark.findings.append(
                        f"the file {attempt.submission.file} does not count: if it is this "
                        "student's, grade it with --student"
                    )

    def _warn_of_former_due(self) -> None:
        due = self._book.former_due(self._lab)
        if due and self._assignment and self._assignment.due is None:
            self.warnings.append(
                f"the --due that was given for {self._lab} is no longer used. Add "
                f"`due = {due.isoformat()}` to its entry in course.toml"
            )


def penalty_warnings(book: Gradebook, marks: Sequence[Mark], shown_labs: set[str]) -> list[str]:
    """Warn of adjustments that may repeat the rule for late work, once for each row and rule.

    If a row's reason blames lateness, the warning recurs whenever its lab is among `shown_labs`.
    """
    suspects: dict[str, Adjustment] = {}
    for mark in marks:
        late_share = mark.deadline.late_share
        if late_share is None:
            continue
        has_late_work = any(attempt.late for attempt in mark.attempts)
        for row in mark.adjustments:
            may_lower_mark = row.is_deduction or row.is_override
            if (row.is_deduction and has_late_work) or (may_lower_mark and row.blames_lateness):
                suspects[f"{row.key} {late_share}"] = row

    new_keys = book.replace_doubts(set(suspects))
    warnings = []
    for key, row in suspects.items():
        if key in new_keys or (row.blames_lateness and row.lab in shown_labs):
            effect = "is deducted in addition to" if row.is_deduction else "takes the place of"
            warnings.append(
                f"{ADJUSTMENTS}, line {row.line} ({row.student}, {row.lab}, {row.points}) may be "
                f"a late penalty, and it {effect} the rule in course.toml. If the rule suffices, "
                "delete it"
            )
    return warnings


def provisional_warning(marks: Sequence[Mark]) -> str:
    """Return one warning for all marks that rest on too few runs, or "" if there are none."""
    labs = sorted({mark.lab for mark in marks if mark.verdict.provisional})
    if not labs:
        return ""
    return (
        f"marks for {', '.join(labs)} are provisional, because the runs were limited. Before you "
        f"upload them, run `labkit grade` without --seeds or {RUNS_VARIABLE}"
    )


def unknown_time_warning(marks: Sequence[Mark], lab: str) -> str:
    """Return one warning for all work on an assignment that may be late, or "" if there is none."""
    students = []
    for mark in marks:
        has_deadline = mark.lab == lab and mark.deadline.due and not mark.excused
        if has_deadline and mark.status != UNUSABLE and mark.counted and _has_no_time(mark.counted):
            students.append(mark.student)
    if not students:
        return ""
    names = ", ".join(students[:MAX_NAMED_STUDENTS])
    if len(students) > MAX_NAMED_STUDENTS:
        names += f" and {len(students) - MAX_NAMED_STUDENTS} more"
    return (
        f"it is unknown when {lab} was handed in by {names}, so that work counts as on time. To "
        "state the time, grade it again with --handed-in, or Moodle's download together with its "
        "English worksheet"
    )


def _has_no_time(attempt: RatedAttempt) -> bool:
    """Whether nothing at all is known about when an attempt was handed in."""
    return attempt.late is None and not any(each.late for each in attempt.stored.submissions)


def _doubts_about_time(
    counted: RatedAttempt, deadline: Deadline, attempts: Sequence[StoredAttempt]
) -> list[str]:
    """Return the reasons to check in the LMS when the attempt that counts was handed in."""
    doubts = []
    is_late_for_lms = counted.late is None and not _has_no_time(counted)
    imported = datetime.fromtimestamp(counted.stored.imported, UTC)
    if is_late_for_lms and deadline.end and is_past(deadline.end, imported):
        doubts.append(
            "the download has no times, so this counts as within the extension: check in the LMS "
            f"that it arrived by {deadline.end.isoformat(' ', 'minutes')}"
        )
    if has_outdated_worksheet(attempts):
        doubts.append(
            "two versions have the same time: download Moodle's worksheet again, and grade the "
            "latest download with it"
        )
    return doubts


def _doubts_about_summer_time(attempts: Sequence[RatedAttempt], deadline: Deadline) -> list[str]:
    """Without the course's zone, an extension that has the due date's offset may be an hour off."""
    extension = deadline.extension
    if extension is None or deadline.time_zone:
        return []
    times = [attempt.time for attempt in attempts if attempt.time]
    if not any(abs(time - extension) <= SUMMER_TIME_SHIFT for time in times):
        return []
    doubt = (
        "it arrived within an hour of the extension's end, and the clocks may have changed since "
        'the due date: add a line such as `time_zone = "Europe/Berlin"` at the top of course.toml'
    )
    return [doubt]
