"""What each student's notebook earns, and why a person should look at it."""

import posixpath
import shlex
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from labkit.catalog import Course, Lab
from labkit.grade.grades import (
    GRADED,
    MISSING,
    NEEDS_REVIEW,
    OUT_OF_TIME,
    STATUS_OF,
    UNSAFE,
    FeedbackDetails,
    Grade,
    PartGrade,
    Submission,
    WrittenAnswer,
    digest_of,
    student_label,
)
from labkit.grade.results.choice import deciding_store, describe_choice
from labkit.grade.results.files import file_name
from labkit.grade.results.store import ResultStore, read_result
from labkit.grade.review import similarity
from labkit.grade.stages import assignment_title, fails_by_exceptions, load_up_to, stop_of
from labkit.grade.submissions.attempts import Attempt
from labkit.grade.submissions.collect import Collection
from labkit.grade.submissions.roster import Roster
from labkit.grade.submissions.sheets import number

FEEDBACK = "feedback"  # the folder of the students' pages
REVIEW_ADVICE = (
    "the cause may be a bug in labkit. Read the code on the feedback page, and if it is an "
    "ordinary answer, get a second opinion from `labkit check LAB FILE --submit`, which runs it "
    "with your permissions. In any case enter a mark in the LMS, which may otherwise keep an "
    "earlier one or leave the assignment out of the total"
)
OUT_OF_TIME_ADVICE = (
    "the same command tries it again. If that fails on an idle machine too, the program is far "
    "slower than the lab expects: raise the lab's `budget`, or enter a mark in the LMS"
)
DRAFT_ADVICE = (
    "this is a draft, which the student has not submitted in Moodle. If drafts do not count, "
    "delete its row from the upload"
)


@dataclass
class Mark:
    """One student's mark for one assignment.

    Attributes:
        submission: What the student has handed in, if anything.
        result: The file of its result. The bulky evidence is read from there when it is needed.
        stage: The last stage of a checkpoint, or None for the whole assignment.
        digest: The digest of the notebook that counts.
        tokens: As in `GradingResult`.
        other_tokens: The same for the student's other answers, by their paths.
        choice: The note of the verdict that says which of several answers counts, or "".
        passed_over: As in `Attempt`.
        is_held: As in `Attempt`.
        similar_to: The share of common code with each mark that it is paired with, by label.
        findings: Reasons for review that the verdict does not show. Only staff see them.
        written: As in `Answer`.
        scaled: The score and the maximum as they are uploaded, if the LMS has another maximum.
    """

    student: str
    name: str
    lab: str
    verdict: Grade
    submission: Submission | None = None
    result: Path | None = None
    stage: int | None = None
    digest: str = ""
    tokens: str = ""
    other_tokens: dict[str, str] = field(default_factory=dict)
    choice: str = ""
    passed_over: str = ""
    is_held: bool = False
    similar_to: dict[str, float] = field(default_factory=dict)
    findings: list[str] = field(default_factory=list)
    written: dict[str, WrittenAnswer] = field(default_factory=dict)
    scaled: tuple[str, float] | None = None

    @property
    def label(self) -> str:
        """The student's name and id, as messages to the staff give them."""
        return student_label(self.student, self.name)

    @property
    def title(self) -> str:
        """The assignment's name, with the stages of a checkpoint."""
        return assignment_title(self.lab, self.stage)

    @property
    def status(self) -> str:
        """A value of `STATUS_OF`."""
        return STATUS_OF[self.verdict.status]

    @property
    def score(self) -> float | None:
        """What the notebook earns, or None if that is not known."""
        return self.verdict.score

    @property
    def stop(self) -> str:
        """Where the student has stopped in a lab with stages, as `stop_of` says."""
        return stop_of(self.verdict)

    @property
    def telling_parts(self) -> list[PartGrade]:
        """The parts whose failures show the student's mistakes.

        With stages, these are the parts of the stage at which the student has stopped. Failures in
        later stages, and those of the starter, mostly show work that was never begun.
        """
        return [part for part in self.verdict.parts if part.stage in ("", self.stop)]

    @property
    def late(self) -> bool:
        """Whether the LMS calls the submission late. That does not change the score."""
        return self.submission is not None and self.submission.late

    @property
    def group(self) -> str:
        """The group in the LMS that has handed in the submission, or ""."""
        return self.submission.group if self.submission else ""

    @property
    def is_unsafe(self) -> bool:
        """Whether it was made without a sandbox, so that the student's code could forge it."""
        return self.verdict.sandbox == UNSAFE

    @property
    def page(self) -> str:
        """The path of the feedback page within the folder of reports, or "" if there is none."""
        return f"{FEEDBACK}/{file_name(self.student)}.html" if self.submission else ""

    def evidence(self) -> FeedbackDetails:
        """Read the code and the counterexamples."""
        result = read_result(self.result) if self.result else None
        return result.evidence if result else FeedbackDetails()

    @property
    def review(self) -> list[str]:
        """The reasons why a person should look at this mark."""
        verdict = self.verdict
        reasons = [self.passed_over] if self.passed_over else []
        if self.is_held:
            student = shlex.quote(self.student)
            reasons.append(f"to accept it, add `FILE --student {student}` to your command")
        reasons += self.findings
        if verdict.internals:
            uses = ", ".join(verdict.internals)
            reasons.append(f"the code touches the internals of labkit or Python: {uses}")
        if verdict.status not in ("ok", "wrong", MISSING):
            prefix = "" if self.status == GRADED else f"{self.status}: "
            reasons.append(prefix + verdict.message)
        reasons += self._advice()
        reasons += self._doubts_about_score()
        if self.choice:
            reasons.append(self.choice)
        # After a wrong --student, even full marks may be a classmate's.
        if self.submission is not None and self.submission.replaced:
            file = self.submission.source or self.submission.file
            reasons.append(f"{file} counts, in place of {self.submission.replaced}")
        if self.submission is None or verdict.status == "ok":
            return reasons

        if verdict.ambiguous:
            # The first note of a provisional grade only says that it is provisional.
            notes = verdict.notes[1:] if verdict.provisional else verdict.notes
            reasons += [note for note in notes if note != self.choice]
        if self.submission.others and self.score is not None:
            reasons.append(_describe_other_answers(self.submission))
        return reasons

    def _advice(self) -> list[str]:
        """Return what the staff can do about a status without a score."""
        if self.verdict.status == NEEDS_REVIEW:
            return [REVIEW_ADVICE]
        if self.verdict.status == OUT_OF_TIME:
            return [OUT_OF_TIME_ADVICE]
        if self.verdict.status == "unreadable" and self.submission is not None:
            return [_how_to_grade_instead(self.submission)]
        return []

    def _doubts_about_score(self) -> list[str]:
        """Return the reasons why the score may be higher or lower than the program deserves."""
        verdict = self.verdict
        reasons = []
        if verdict.score is not None and verdict.is_untouched:
            reasons.append("the file has only the starter's code, so the work may be elsewhere")
        elif verdict.score is not None and fails_by_exceptions(verdict):
            reasons.append(
                "no part passes, and the program raises an exception in most or all of them, so "
                "one slip may have cost all its points. The feedback page shows the error"
            )
        if verdict.search_failed:
            reasons.append(
                "the adversary's points were awarded, but its search broke or reported a failure "
                "that no strict run confirmed: see the notes on the feedback page"
            )
        return reasons


def _describe_other_answers(submission: Submission) -> str:
    """Say which of a student's files counts, and how to grade another."""
    paths = [submission.file, *submission.others]
    folder = posixpath.commonpath(paths)
    graded, *others = (path.removeprefix(f"{folder}/") for path in paths)
    place = f"in {folder}, " if folder else ""
    advice = _how_to_grade_instead(submission)
    return f"{place}{graded} counts, and not {' or '.join(others)}; {advice}"


def _how_to_grade_instead(submission: Submission) -> str:
    student = shlex.quote(submission.student)
    return f"to grade another file instead, add `FILE --student {student}` to your command"


def marks_of(
    collection: Collection, course: Course, store: ResultStore, roster: Roster | None
) -> list[Mark]:
    """Return a mark for each submission, and one without a score for the rest of the roster.

    The collection is a result of `with_best_first`.
    """
    lab = collection.lab
    assignment = course.assignment(lab)
    total = load_up_to(lab, store.stage).max if isinstance(assignment, Lab) else assignment.points
    marks = [_mark_of(attempt, lab, store) for attempt in collection.attempts.values()]
    _keep_feedback_apart(marks)

    if roster is not None:
        drafts = {each.id for each in roster.students if each.is_draft}
        for mark in marks:
            is_uploaded = mark.score is not None and not collection.submissions[mark.student].source
            if mark.student in drafts and is_uploaded:
                mark.findings.append(DRAFT_ADVICE)
        absent = [each for each in roster.students if each.id not in collection.submissions]
        marks += [Mark(each.id, each.name, lab, verdict=Grade(status=MISSING)) for each in absent]
    for mark in marks:
        mark.verdict.max = total
        mark.stage = store.stage
    return sorted(marks, key=lambda mark: mark.label.casefold())


def _keep_feedback_apart(marks: Sequence[Mark]) -> None:
    """Give a group's one place for feedback only to the members with the same answer."""
    owners: dict[str, str] = {}
    for mark in sorted(marks, key=lambda mark: bool(mark.passed_over)):
        submission = mark.submission
        if submission and owners.setdefault(submission.feedback, mark.digest) != mark.digest:
            submission.feedback = ""


def _mark_of(attempt: Attempt, lab: str, store: ResultStore) -> Mark:
    submission = attempt.first.submission
    unreadable = Grade(status="unreadable", message=submission.error)
    mark = Mark(submission.student, submission.name, lab, verdict=unreadable, submission=submission)
    mark.written = attempt.first.written
    mark.digest = digest_of(attempt.first.notebook)
    mark.passed_over = attempt.passed_over
    mark.is_held = attempt.is_held
    if submission.error:
        return mark

    results = deciding_store(attempt, store)
    result = results.result_of(attempt.first.notebook)
    mark.tokens = result.tokens
    for answer in attempt.answers[1:]:
        mark.other_tokens[answer.submission.file] = store.standard.result_of(answer.notebook).tokens
    if attempt.refusal and result.verdict.score not in (None, result.verdict.max):
        unreadable.message = attempt.refusal  # That file may earn more.
        return mark

    mark.result = results.file_of(attempt.first.notebook)
    mark.verdict = result.verdict
    if attempt.damage and mark.verdict.status != "ok":
        mark.verdict.notes += attempt.damage
        mark.verdict.ambiguous = True
    if attempt.has_choice:
        mark.choice = describe_choice(attempt, store)
        mark.verdict.notes.append(mark.choice)
    return mark


def scale_marks(marks: Sequence[Mark], roster: Roster, column: str) -> None:
    """Record on each mark what it is worth in a column of the roster."""
    maximum = number(roster.maximum(column))
    for mark in marks:
        if maximum and maximum != mark.verdict.max and mark.score is not None:
            unrounded = mark.verdict.unrounded_score
            score = mark.score if unrounded is None else unrounded
            mark.scaled = (roster.scaled(score, mark.verdict.max, column), maximum)


def compare_programs(course: Course, lab: str, marks: Sequence[Mark]) -> similarity.Similarity:
    """Compare the programs for a lab, and record on each mark what its code resembles."""
    assignment = course.assignment(lab)
    if not isinstance(assignment, Lab):
        return similarity.Similarity(pairs=[], references={})

    # A program's key is its number. The path is "" for the answer that counts.
    programs = [
        (mark, path, tokens)
        for mark in marks
        for path, tokens in {"": mark.tokens, **mark.other_tokens}.items()
    ]
    tokens_by_key = {str(number): tokens for number, (_, _, tokens) in enumerate(programs)}
    similar = similarity.compare(course, assignment, tokens_by_key)
    references: dict[str, tuple[float, str]] = {}
    for key, (share, reference) in similar.references.items():
        mark, path, _ = programs[int(key)]
        place = f" in {path}" if path else ""
        mark.findings.append(f"{share:.0%} of the code{place} matches {reference}")
        references.setdefault(mark.student, (share, reference))

    pairs = []
    for pair in similar.pairs:
        (first, first_path, _), (second, second_path, _) = (programs[int(k)] for k in pair.students)
        are_partners = first.group and first.group == second.group
        if first is second or are_partners or second.label in first.similar_to:
            continue
        pairs.append(replace(pair, students=(first.student, second.student)))
        for mark, path, other in ((first, first_path, second), (second, second_path, first)):
            mark.similar_to[other.label] = pair.share
            if path:
                mark.findings.append(
                    f"the code in common with {other.label} is in {path}, which does not count"
                )
    return similarity.Similarity(pairs=pairs, references=references)


def count_statuses(marks: Sequence[Mark]) -> str:
    """Sum up the statuses, as in "10 graded, 2 missing"."""
    counts = Counter(mark.status for mark in marks)
    statuses = dict.fromkeys(STATUS_OF.values())
    return ", ".join(f"{counts[status]} {status}" for status in statuses if counts[status])


def left_out_of_zip(marks: Sequence[Mark]) -> list[Mark]:
    """Return the marks for whose pages the LMS has no place, as for work that came by email."""
    return [mark for mark in marks if mark.submission and not mark.submission.feedback]
