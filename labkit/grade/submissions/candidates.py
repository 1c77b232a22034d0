"""Reads the notebooks and source files among one student's uploads."""

import re
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cache, partial
from typing import IO, Any

from labkit.catalog import Course, CourseError, Unit, cells
from labkit.catalog.course import source_files
from labkit.course.notebook.hand_in import progress_in
from labkit.course.program import source_file
from labkit.course.program.assembly import lab_of, python_of, read_notebook
from labkit.course.program.definitions import Cell
from labkit.course.program.unit_outline import UnitRecognizer, unit_of_cell
from labkit.course.program.written_answers import Questionnaire, is_answer_cell
from labkit.course.program.written_comments import separate
from labkit.errors import LabkitError
from labkit.grade.submissions import limits
from labkit.grade.submissions.archives import File, UnreadableFile, members
from labkit.grade.submissions.contents import Content, claimed_content, content_of
from labkit.grade.submissions.layouts import Upload, file_stem
from labkit.grade.submissions.limits import Allowance, RefusedFile
from labkit.grade.submissions.returned import FEEDBACK_ERROR, is_feedback

# What messages call a source file. Its real name may contain the student's.
FILE_LABEL = "your file"
NOT_A_PROGRAM = "it is not a notebook or a Python file"
RELEASED_ANSWER = "it is the course's released answer"
# Older handouts do not mark their answers.
ANSWERS_FOLDER = re.compile(r"(^|/)solutions/labs/[^/]+/")
RETURNED_FOLDER = "Feedback Attachment(s)"  # In Sakai's download, it has the staff's files.

Notebook = dict[str, Any]


@dataclass(kw_only=True)
class Candidate:
    """A file that may be a student's submission.

    Attributes:
        upload: The file in the download, which may be a zip that contains this one.
        path: The file's path in the download.
        lab: The assignment that the notebook says it is for, if any.
        unit: The unit whose own notebook it is, if any. A file that `submit` wrote has none.
        error: Why the file cannot be graded, or "".
        may_hide_code: Whether it is a notebook, a source file or a zip that could not be read.
        is_refused: Whether it could be read after a person has converted or extracted it.
        is_answer: Whether it has the student's own work for `lab`.
        written: The answers to written questions, by their names. No answer is empty.
    """

    upload: Upload
    path: str
    notebook: Notebook = field(default_factory=lambda: {"cells": []})
    lab: str = ""
    unit: str = ""
    error: str = ""
    may_hide_code: bool = False
    is_refused: bool = False
    is_answer: bool = False
    written: dict[str, str] = field(default_factory=dict)

    @property
    def is_source_file(self) -> bool:
        """Whether it has been read as a Python file."""
        return bool(source_file.file_label(self.notebook))

    def error_for(self, lab: str) -> str:
        """Return why the file cannot be graded for an assignment, or ""."""
        if not self.error and self.lab not in ("", lab):
            return f"it is for {self.lab!r}, not for {lab!r}"
        return self.error

    def may_hide_answer(self, lab: str) -> bool:
        """Return whether the file cannot be read, and may hold an answer to an assignment."""
        return self.may_hide_code and self.lab in ("", lab)


@contextmanager
def refusing_on_failure(files: Sequence[Candidate]) -> Iterator[None]:
    """Let a bug of labkit that one student's code sets off withhold only that student's mark."""
    try:
        yield
    except LabkitError:
        raise
    except Exception as error:
        for file in files:
            if not file.error:
                file.error = (
                    f"labkit failed while it analysed this hand-in ({type(error).__name__}: "
                    f"{error}). That is labkit's fault, and not the student's"
                )
                file.may_hide_code = True
                file.is_refused = True
                file.is_answer = False


class CandidateReader:
    """Reads what students have handed in for a course."""

    def __init__(self, course: Course):
        self._labs = [assignment.name for assignment in course.assignments]
        self._recognizer = UnitRecognizer(course)
        self._questionnaire_of = cache(partial(_questionnaire_of, course))
        # A student's folder has the course's code too, in which a class may have a task's name.
        self._course_files = {
            path.parts[-2:]
            for folder in ("exercises", "notebooks")
            for path in source_files(course.root / folder)
            if path.suffix != ".ipynb"
        }

    def read(self, uploads: Sequence[Upload]) -> list[Candidate]:
        """Return at least one candidate for one student's uploads. Errors are recorded on them."""
        allowance = Allowance()
        candidates: list[Candidate] = []
        for upload in uploads:
            if not allowance.is_spent:
                candidate = Candidate(upload=upload, path=str(upload.file.path))
                candidates += self._read_file(candidate, upload.file, allowance, depth=0)
        return candidates

    def _read_file(
        self, candidate: Candidate, file: File, allowance: Allowance, depth: int
    ) -> list[Candidate]:
        """Fill in a file's candidate, or return those of its members if it is a zip."""
        content = claimed_content(file)
        try:
            content = content_of(file)
            is_courses = file.path.parts[-2:] in self._course_files
            if content == Content.OTHER or file.path.suffix == ".whl":
                candidate.error = NOT_A_PROGRAM
            elif ANSWERS_FOLDER.search(candidate.path):
                candidate.error = RELEASED_ANSWER
            elif RETURNED_FOLDER in file.path.parts:
                candidate.error = "it is a file that the staff has returned"
            elif content == Content.PYTHON and is_courses:
                candidate.error = "it is one of the course's own files"
            elif content == Content.ZIP:
                if inner_candidates := list(self._read_zip(candidate, file, allowance, depth + 1)):
                    return inner_candidates
                candidate.error = NOT_A_PROGRAM
                if claimed_content(file) == Content.ZIP:  # Office documents are zips too.
                    candidate.error = "the zip holds no notebook and no Python file"
            else:
                with refusing_on_failure([candidate]):
                    self._read_program(candidate, file, content, allowance)
        except (UnreadableFile, CourseError) as error:
            candidate.error = str(error)
            candidate.may_hide_code = content != Content.OTHER
            candidate.is_refused = isinstance(error, RefusedFile)
        is_program = candidate.may_hide_code or not candidate.error
        if is_program and not candidate.lab and file_stem(file.path.name) in self._labs:
            candidate.lab = "" if allowance.is_spent else file_stem(file.path.name)
        return [candidate]

    def _read_zip(
        self, archive: Candidate, file: File, allowance: Allowance, depth: int
    ) -> Iterator[Candidate]:
        limits.ZIP_DEPTH.check(depth)
        allowance.take(limits.STUDENT_FILES, 1)
        allowance.take(limits.STUDENT_ZIPS, file.size)
        # Within a compressed member, each step backwards would decompress it from its start.
        with tempfile.TemporaryFile() as copy:
            _copy(file, copy)
            for member in members(copy):
                if allowance.is_spent:
                    return
                inner = Candidate(upload=archive.upload, path=f"{archive.path}/{member.path}")
                for candidate in self._read_file(inner, member, allowance, depth):
                    if candidate.error != NOT_A_PROGRAM:
                        yield candidate

    def _read_program(
        self, candidate: Candidate, file: File, content: Content, allowance: Allowance
    ) -> None:
        if content == Content.OTHER_ARCHIVE:
            raise RefusedFile("labkit opens only zips. Extract the answer from this archive")
        limits.FILE_SIZE.check(file.size)
        allowance.take(limits.STUDENT_FILES, 1)
        allowance.take(limits.STUDENT_SIZE, file.size)
        data = file.read(file.size + 1)
        if content == Content.PYTHON:
            allowance.take(limits.STUDENT_CODE, len(data))
            _read_source_file(candidate, data, is_named_so=claimed_content(file) != Content.OTHER)
            self._separate_text(candidate, file, candidate.notebook)
            return

        notebook = read_notebook(data)
        candidate.lab = lab_of(notebook)
        graded_part = _without_outputs(notebook)
        code_length = sum(len(cell["source"]) + 1 for cell in graded_part["cells"])
        allowance.take(limits.STUDENT_CODE, code_length)
        candidate.notebook = graded_part
        if cells.is_released_answer(notebook):
            candidate.error = RELEASED_ANSWER
        elif is_feedback(notebook):
            candidate.error = FEEDBACK_ERROR
        elif unit := self._recognizer.unit_of(notebook):
            _label_as_unit(candidate, unit)
        self._separate_text(candidate, file, notebook)

    def _separate_text(self, candidate: Candidate, file: File, notebook: Notebook) -> None:
        """Read a file's written answers, and take those that are comments out of its code."""
        if candidate.error or candidate.unit:
            return
        questionnaire = self._questionnaire_of(candidate.lab or file_stem(file.path.name))
        candidate.written = questionnaire.answers_in(notebook)
        if questionnaire.questions or candidate.is_source_file:
            for cell in candidate.notebook["cells"]:
                cell["source"] = separate(cell["source"], questionnaire.questions).code


def _questionnaire_of(course: Course, name: str) -> Questionnaire:
    for lab in course.labs:
        if lab.name == name:
            return Questionnaire([lab.solved, lab.notebook])
    return Questionnaire()


def _copy(file: File, target: IO[bytes]) -> None:
    with file.open() as stream:
        while block := stream.read(limits.MB):
            try:
                target.write(block)
                target.flush()
            except OSError as error:  # The student must not be blamed for that.
                raise LabkitError(
                    f"nothing was graded: {file.path} cannot be copied into "
                    f"{tempfile.gettempdir()}: {error.strerror}. Make room there, or set TMPDIR."
                ) from None


def _read_source_file(candidate: Candidate, data: bytes, *, is_named_so: bool) -> None:
    try:
        notebook = source_file.as_notebook(data, FILE_LABEL)
    except CourseError as error:
        raise RefusedFile(str(error).rstrip(".")) from None
    (cell,) = notebook["cells"]
    cell["source"] = _valid_unicode(cell["source"])
    if not (is_named_so or lab_of(notebook)) and Cell.parse("", cell["source"]).error:
        candidate.error = NOT_A_PROGRAM  # It is a report, say, that quotes code.
        return
    candidate.notebook = notebook
    if is_feedback(notebook):
        candidate.error = FEEDBACK_ERROR
    # An exported notebook has no header line, but it has its call of `check`.
    candidate.lab = lab_of(notebook) or lab_of({"cells": [cell]})


def _label_as_unit(candidate: Candidate, unit: Unit) -> None:
    """Turn a unit's own notebook into a hand-in of that unit."""
    candidate.unit = unit.name
    candidate.lab = unit.assignment
    for cell in candidate.notebook["cells"]:
        cell["metadata"]["labkit"]["unit"] = unit.name
    if not unit.assignment:
        candidate.error = f"it is the unit {unit.name}, which has no `points` in course.toml"


def _without_outputs(notebook: Notebook) -> Notebook:
    """Keep only what is graded: the cells, and the progress in units."""
    kept_cells = []
    for cell in notebook["cells"]:
        role = cells.role(cell)
        is_code = cell.get("cell_type") == "code" and not is_answer_cell(cell)
        kept_cell: dict[str, Any] = {
            "cell_type": "code" if is_code else "markdown",
            "metadata": {"labkit": {"role": role}},
            "source": _valid_unicode(cells.source_of(cell)) if is_code or role else "",
        }
        if unit := unit_of_cell(cell):
            kept_cell["metadata"]["labkit"]["unit"] = _valid_unicode(unit)
        kept_cells.append(kept_cell)
    metadata = {"language_info": {"version": python_of(notebook)}}
    if (progress := progress_in(notebook)) is not None:
        metadata["labkit"] = {"progress": _valid_unicode(progress)}
    return {"cells": kept_cells, "metadata": metadata}


def _valid_unicode(text: str) -> str:
    """Replace lone surrogates, which JSON can hold but UTF-8 cannot."""
    return text.encode(errors="replace").decode()
