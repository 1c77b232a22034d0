"""Finds the different answers among the files that one student has in one download.

Which of them counts is decided by running them: see `labkit.grade.results.choice`.
"""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from enum import IntEnum
from functools import partial
from itertools import islice, product

from labkit.course.notebook.hand_in import progress_in
from labkit.course.notebook.kept_code import KEPT_FILE
from labkit.grade.grades import Submission, WrittenAnswer
from labkit.grade.submissions.answers import BlankAssignment
from labkit.grade.submissions.candidates import Candidate, Notebook

MAX_ANSWERS = 5  # Each costs about half as much as grading a student.
MAX_LISTED_FILES = 5  # in a message


class Work(IntEnum):
    """How much of an answer an attempt has. It never replaces one that has more."""

    NONE = 0  # such as a report, feedback, or another lab's answer
    BLANK = 1  # the starter, other code, or a file that cannot be read
    ANSWER = 2  # even a draft that still has all its gaps


@dataclass(frozen=True, kw_only=True)
class Answer:
    """A file that may count for a student.

    Attributes:
        notebook: The file's notebook, without outputs and text.
        written: By each question's name, this file's answer, or else that of another file.
    """

    submission: Submission
    notebook: Notebook
    written: dict[str, WrittenAnswer] = field(default_factory=dict)

    @property
    def texts(self) -> dict[str, str]:
        """The written answers, whichever files they are from."""
        return {name: each.text for name, each in self.written.items()}


@dataclass(frozen=True, kw_only=True)
class Attempt:
    """All that a student has handed in for one assignment in one download.

    Attributes:
        answers: The different programs, the preferred one first. If there are none or too many,
            it has one file, whose submission may have an error.
        paths: The paths of the different programs, even if there are too many.
        refusal: Why a file that may hold a better answer has not been read, or "".
        damage: Why each further file that may have held an answer cannot be read.
        answered_labs: All assignments that the student's files answer.
        passed_over: Why a later attempt does not count, or "".
        is_held: Whether that later attempt is a changed answer, which the staff may accept.
    """

    answers: list[Answer]
    paths: list[str]
    work: Work
    refusal: str = ""
    damage: Sequence[str] = ()
    answered_labs: Sequence[str] = ()
    passed_over: str = ""
    is_held: bool = False

    @property
    def first(self) -> Answer:
        """The preferred answer."""
        return self.answers[0]

    @property
    def has_choice(self) -> bool:
        """Whether there are several answers."""
        return len(self.answers) > 1


def is_answer(file: Candidate, lab: str, blank: BlankAssignment) -> bool:
    """Return whether a file has the student's own work for an assignment."""
    return not file.error_for(lab) and blank.is_answered_in(file.notebook)


def attempt_of(files: Sequence[Candidate], lab: str, blank: BlankAssignment) -> Attempt:
    """Find the answers to an assignment among one student's files. There must be a file."""
    # The order decides only among equally good answers. A notebook records its version of Python.
    files = sorted(
        files,
        key=lambda file: (file.upload.order, not file.is_source_file, file.path),
        reverse=True,
    )
    unread_files = [file for file in files if file.may_hide_answer(lab)]
    files = _with_units_joined(files, lab, blank)
    answers = [file for file in files if _may_earn_points(file, lab, blank)]
    own_answers = [file for file in answers if not _kept_number(file)]
    # Kept files are earlier versions of the student's own files, and the last one is the best.
    last_kept = sorted(filter(_kept_number, answers), key=_kept_number)[-1:]

    different_answers = _different(own_answers + last_kept, blank)
    contenders = [file for file in different_answers if not _kept_number(file)] or different_answers
    work = Work.ANSWER
    if not (contenders or unread_files):  # Even with all of its gaps, a draft may earn points.
        drafts = [file for file in files if _is_draft(file, lab, blank)]
        contenders = _different(drafts, blank)
    if not contenders:
        nearest = max(files, key=partial(_nearness_to_answer, lab=lab, blank=blank))
        contenders = [nearest]
        has_code = nearest.may_hide_answer(lab) or not nearest.error_for(lab)
        work = Work.BLANK if has_code else Work.NONE
    answered_labs = sorted({file.lab for file in files if file.is_answer})
    paths = [file.path for file in contenders]
    others = [file for file in different_answers + unread_files if file.path not in paths]
    other_paths = [file.path for file in others[:MAX_LISTED_FILES]]

    if len(contenders) > MAX_ANSWERS:
        answer = _as_answer(contenders[0], lab, other_paths, files)
        answer.submission.error = _too_many_answers(paths)
        return Attempt(answers=[answer], paths=paths, work=work, answered_labs=answered_labs)
    refusals = (_why_unread(file) for file in others if file.is_refused)
    damage = [_why_unread(file) for file in others if file.error and not file.is_refused]
    return Attempt(
        answers=[_as_answer(file, lab, other_paths, files) for file in contenders],
        paths=paths,
        work=work,
        answered_labs=answered_labs,
        refusal=next(refusals, ""),
        damage=damage[:MAX_LISTED_FILES],
    )


def _why_unread(file: Candidate) -> str:
    return f"{file.path} was not read: {file.error}"


def _may_earn_points(file: Candidate, lab: str, blank: BlankAssignment) -> bool:
    # In units, predictions and challenges earn points without any code.
    has_progress = progress_in(file.notebook) is not None and not file.error_for(lab)
    return has_progress or is_answer(file, lab, blank)


def _is_draft(file: Candidate, lab: str, blank: BlankAssignment) -> bool:
    return not file.error_for(lab) and blank.has_draft_in(file.notebook)


def _kept_number(file: Candidate) -> int:
    """Return the number of a file that `check` has kept, or 0 for any other."""
    kept = KEPT_FILE.search(file.path)
    return int(kept[1]) if kept else 0


def _different(files: Sequence[Candidate], blank: BlankAssignment) -> list[Candidate]:
    """Return the first file with each program."""
    if len(files) < 2:
        return list(files)
    first_files: dict[str, Candidate] = {}
    for file in files:
        if program := blank.program_in(file.notebook):
            first_files.setdefault(program, file)
    return list(first_files.values())


def _nearness_to_answer(file: Candidate, lab: str, blank: BlankAssignment) -> tuple[bool, ...]:
    """Return a sort key for files without an answer. The highest gets the student's row."""
    is_readable = not file.error_for(lab)
    return (
        # If a blank copy counted instead, work that nobody has seen would get a zero.
        file.may_hide_answer(lab),
        is_readable,
        file.lab == lab,
        not file.unit,
        _is_draft(file, lab, blank),
        is_readable and blank.is_changed_in(file.notebook),
        bool(file.notebook["cells"]),
        not file.upload.file.is_placeholder,
    )


def _too_many_answers(paths: Sequence[str]) -> str:
    listing = ", ".join(paths[: MAX_ANSWERS + 1])
    return (
        f"there are more than {MAX_ANSWERS} different answers, such as {listing}. Choose one, and "
        "have that file graded by itself"
    )


def _as_answer(
    file: Candidate, lab: str, other_paths: list[str], all_files: Sequence[Candidate]
) -> Answer:
    submission = Submission(
        student=file.upload.student,
        name=file.upload.name,
        file=file.path,
        feedback=file.upload.feedback,
        time=file.upload.time,
        late=file.upload.late,
        group=file.upload.group,
        error=file.error_for(lab),
        others=other_paths,
    )
    written: dict[str, WrittenAnswer] = {}
    for each in (file, *all_files):
        if each.lab in ("", lab):
            for name, text in each.written.items():
                written.setdefault(name, WrittenAnswer(text, each.path))
    return Answer(submission=submission, notebook=file.notebook, written=written)


def _with_units_joined(
    files: Sequence[Candidate], lab: str, blank: BlankAssignment
) -> list[Candidate]:
    """Join the units' own notebooks, which a student has handed in without `submit`.

    If a unit is answered in several copies, each combination of copies is one answer.
    """
    copies_of_unit = defaultdict(list)
    other_files = []
    for file in files:
        if file.unit and not file.error_for(lab):
            copies_of_unit[file.unit].append(file)
        else:
            other_files.append(file)
    if not copies_of_unit:
        return other_files

    choices = []
    for _, copies in sorted(copies_of_unit.items()):
        answers = [copy for copy in copies if is_answer(copy, lab, blank)]
        nearest = max(copies, key=partial(_nearness_to_answer, lab=lab, blank=blank))
        choices.append(_different(answers, blank) or [nearest])
    return [*other_files, *map(_joined, islice(product(*choices), MAX_ANSWERS + 1))]


def _joined(parts: Sequence[Candidate]) -> Candidate:
    last = parts[-1]
    all_cells = [cell for part in parts for cell in part.notebook["cells"]]
    return replace(
        last,
        path=", ".join(part.path for part in parts),
        notebook=last.notebook | {"cells": all_cells},
    )
