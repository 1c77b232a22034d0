"""Finds the students' attempts in a download. `layouts` says whose each file is."""

import dataclasses
import hashlib
import io
import json
import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath
from typing import Any

from msgspec.structs import replace

from labkit.catalog import Course, CourseError, Unit, cells
from labkit.course.notebook.hand_in import progress_in
from labkit.course.program.assembly import lab_of, python_of, read_notebook
from labkit.course.program.unit_outline import UnitRecognizer, unit_of_cell
from labkit.errors import LabkitError
from labkit.grade.grades import Submission
from labkit.grade.submissions.archives import File, UnreadableFile, members
from labkit.grade.submissions.directory import Directory
from labkit.grade.submissions.layouts import (
    file_stem,
    identify_students,
    list_files,
)

NON_NOTEBOOK_SUFFIXES = (
    ".pdf",
    ".py",
    ".html",
    ".htm",
    ".docx",
    ".doc",
    ".md",
    ".png",
    ".jpg",
    ".pyc",
    ".toml",
    ".csv",
)
MAX_DEFENCE_CODES = 20  # how many of a cell's last defence codes are kept
MAX_OTHER_FILES = 10  # how many of a student's ungraded files are named
MAX_FILES = 10  # how many files of one hand-in are graded, since each takes minutes
# A student's folder may also hold a released answer, or a notebook that the staff has returned.
STAFF_FILE = re.compile(r"/(solutions/(labs/)?\w+|[Ff]eedback[^/]*)/[^/]+$")

Notebook = dict[str, Any]


@dataclass
class _Candidate:
    """A file that may be a student's submission.

    Attributes:
        assignment: As in `layouts.Upload`.
        partners: As in `directory.Match`.
        lab: The lab that the notebook says it is for, if any.
        unit: The unit whose own notebook it is, if any. A file that `submit` wrote has none.
    """

    submission: Submission
    assignment: str | None
    partners: tuple[str, ...]
    notebook: Notebook = field(default_factory=lambda: {"cells": []})
    lab: str = ""
    unit: str = ""


def collect(
    source: Path,
    course: Course,
    lab: str | None = None,
    directory: Directory | None = None,
    student: str | None = None,
) -> list[tuple[Submission, Notebook]]:
    """Return each student's submissions, the oldest first, and their notebooks without outputs.

    Args:
        source: A zip, a folder or a single notebook.
        course: The course whose labs they are for.
        lab: The lab that they were handed in for. By default, it is read from the notebooks.
        directory: The students and groups to look for in the paths, if there is a roster.
        student: Whose work it is, whatever its path says.

    Raises:
        LabkitError: There is nothing to grade, the archive is refused, the layout is not
            understood, no notebook names a lab of the course, or they are for another than `lab`.
    """
    if not source.exists():
        raise LabkitError(
            f"{source} does not exist: give the downloaded zip, a folder of submissions, or a "
            "notebook"
        )
    labs = [assignment.name for assignment in course.assignments]
    recognizer = UnitRecognizer(course)
    files = list_files(source, labs)
    candidates: list[_Candidate] = []
    for upload in identify_students(files, labs, directory, is_named=student is not None):
        candidate = _Candidate(upload.submission, upload.assignment, upload.partners)
        candidates += _read_notebooks(upload.file, candidate, labs, recognizer)
    if not candidates:
        raise LabkitError(
            f"{source} holds no submissions: give the downloaded zip, or the folder of the "
            "notebooks"
        )

    if lab is not None:
        _check_is_for(lab, source, candidates)

    groups: dict[tuple[str, str, str], list[_Candidate]] = defaultdict(list)
    for candidate in _assign_labs(candidates, labs, lab):
        if directory is not None:
            _check_partners(candidate, directory)
        submission = candidate.submission
        groups[submission.student, submission.lms_id, submission.lab].append(candidate)
    collected = []
    for _, group in sorted(groups.items()):
        collected += _attempts_among(_with_other_units(group))

    if student is not None:
        if len(collected) != 1:
            raise LabkitError(f"--student is for a single notebook, but {source} holds several")
        submission, _ = collected[0]
        submission.student = student
        submission.lms_id = ""
        submission.feedback = ""  # That path is the uploader's, who may be somebody else.
        # The student may have chosen the file's name, so only an admission of lateness is believed.
        submission.time = None
        submission.late = submission.late or None
    return collected


# -- reading the notebooks


def _read_notebooks(
    file: File,
    candidate: _Candidate,
    labs: Sequence[str],
    recognizer: UnitRecognizer,
    is_in_zip: bool = False,
) -> Iterator[_Candidate]:
    """Yield the candidate with its notebook, or with the reason why it cannot be read.

    A student's zip yields one candidate for each of its notebooks.
    """
    suffix = file.path.suffix.lower()
    try:
        if suffix in NON_NOTEBOOK_SUFFIXES and ".ipynb" not in file.path.name:
            raise UnreadableFile("it is not a notebook (.ipynb)")
        data = file.read()
        if suffix == ".zip" and not is_in_zip:
            for member in _notebooks_in_zip(data):
                submission = replace(candidate.submission, file=f"{file.path}/{member.path}")
                member_candidate = _Candidate(submission, candidate.assignment, candidate.partners)
                yield from _read_notebooks(
                    member, member_candidate, labs, recognizer, is_in_zip=True
                )
            return
        notebook = read_notebook(data)
        candidate.notebook = _without_outputs(notebook)
        candidate.lab = lab_of(notebook)
        if unit := recognizer.unit_of(notebook):
            _label_as_unit(candidate, unit)
    except (UnreadableFile, CourseError) as error:
        candidate.submission.error = str(error)

    stem = file_stem(file.path.name)
    if not candidate.lab and stem in labs:
        candidate.lab = stem
    yield candidate


def _label_as_unit(candidate: _Candidate, unit: Unit) -> None:
    """Turn a unit's own notebook into a hand-in of that unit."""
    candidate.unit = unit.name
    candidate.lab = unit.assignment
    for cell in candidate.notebook["cells"]:
        cell["metadata"]["labkit"]["unit"] = unit.name
    if not unit.assignment:
        raise UnreadableFile(f"it is the unit {unit.name}, which has no `points` in course.toml")


def _notebooks_in_zip(data: bytes) -> list[File]:
    files = members(io.BytesIO(data), len(data))
    notebooks = [file for file in files if file.path.suffix == ".ipynb"]
    if not notebooks:
        raise UnreadableFile("the zip holds no notebook")
    return notebooks


def _without_outputs(notebook: Notebook) -> Notebook:
    """Keep only what is graded: the cells, the defences' codes, and the progress in units."""
    kept_cells = []
    for cell in notebook["cells"]:
        role = cells.role(cell)
        is_code = cell.get("cell_type") == "code"
        kept_cell: dict[str, Any] = {
            "cell_type": "code" if is_code else "markdown",
            "metadata": {"labkit": {"role": role}},
            "source": _valid_unicode(cells.source_of(cell)) if is_code or role else "",
        }
        if unit := unit_of_cell(cell):
            kept_cell["metadata"]["labkit"]["unit"] = _valid_unicode(unit)
        with suppress(RecursionError):
            kept_cell["outputs"] = _defence_outputs(cell)
        kept_cells.append(kept_cell)
    metadata = {"language_info": {"version": python_of(notebook)}}
    if (progress := progress_in(notebook)) is not None:
        metadata["labkit"] = {"progress": _valid_unicode(progress)}
    return {"cells": kept_cells, "metadata": metadata}


def _defence_outputs(cell: dict[str, Any]) -> list[dict[str, Any]]:
    all_outputs = json.dumps(cell.get("outputs"), ensure_ascii=False)
    codes = re.findall(r'Defence of [^"<]{1,200}', all_outputs)
    return [
        {"output_type": "display_data", "data": {"text/plain": _valid_unicode(code)}}
        for code in codes[-MAX_DEFENCE_CODES:]
    ]


def _valid_unicode(text: str) -> str:
    """Replace lone surrogates, which JSON can hold but UTF-8 cannot."""
    return text.encode(errors="replace").decode()


def code_digest(notebook: Notebook) -> str:
    """Return a digest of everything in a collected notebook that its grade depends on."""
    content: list[object] = [
        (cell["cell_type"], cell["metadata"], cell["source"]) for cell in notebook["cells"]
    ]
    if (progress := progress_in(notebook)) is not None:
        content.append(progress)
    return hashlib.sha256(json.dumps(content).encode()).hexdigest()


# -- assigning labs, and choosing each student's files


def _check_is_for(lab: str, source: Path, candidates: list[_Candidate]) -> None:
    """Refuse a download for another assignment, which would make all its work unusable."""
    students = {candidate.submission.student for candidate in candidates}
    if source.is_dir() and len(students) == 1:
        return  # Gradescope passes such a folder. The mistake is the student's, who needs feedback.
    # A readable notebook that names no lab may be for this one.
    votes = Counter(each.lab for each in candidates if each.lab or not each.submission.error)
    other_lab = max(votes, key=votes.__getitem__, default="")
    if lab not in votes and votes[other_lab] > votes[""]:
        raise LabkitError(
            f"nothing was imported: {source} is for {other_lab!r}, not for {lab!r}. Give the "
            f"submissions for {lab}, or leave out --exercise (--lab)."
        )


def _assign_labs(
    candidates: list[_Candidate], labs: Sequence[str], wanted_lab: str | None
) -> Iterator[_Candidate]:
    """Set the lab of each candidate's submission, and skip those that are not to be graded.

    A notebook for another lab becomes an error, so that a student who uploads last week's file does
    not replace last week's grade.
    """
    majority_lab = _majority_labs(candidates, labs)
    students_with_notebook = {
        candidate.submission.student for candidate in candidates if candidate.lab in labs
    }
    for candidate in candidates:
        submission = candidate.submission
        assignment = candidate.assignment
        # nbgrader's folder holds all assignments. If one is for the wanted lab, skip the others.
        if (
            assignment
            and wanted_lab in majority_lab.values()
            and majority_lab[assignment] != wanted_lab
        ):
            continue

        lab = wanted_lab or majority_lab[assignment]
        if assignment is None and not wanted_lab:  # In a plain folder, each notebook names its lab.
            if candidate.lab in labs:
                lab = candidate.lab
            elif submission.student in students_with_notebook:
                continue
        if not lab and candidate.unit:
            raise LabkitError(f"{submission.file} cannot be graded: {submission.error}. Add them.")
        if not lab:
            raise LabkitError(
                f"{submission.file} does not say which lab it is for: name the lab with --exercise"
            )

        if candidate.lab not in ("", lab) and not submission.error:
            submission.error = f"it is for {candidate.lab!r}, not for {lab!r}"
        submission.lab = lab
        yield candidate


def _majority_labs(candidates: list[_Candidate], labs: Sequence[str]) -> dict[str | None, str]:
    """Return, for each assignment, the lab that most of its notebooks name, or ""."""
    votes: dict[str | None, Counter[str]] = defaultdict(Counter)
    for candidate in candidates:
        lab_counts = votes[candidate.assignment]
        if candidate.lab in labs:
            lab_counts[candidate.lab] += 1
    return {
        assignment: max(lab_counts, key=lab_counts.__getitem__, default="")
        for assignment, lab_counts in votes.items()
    }


def _with_other_units(files: list[_Candidate]) -> list[_Candidate]:
    """Add to each unit's own notebook those of the assignment's other units that came no later."""

    def lateness(file: _Candidate) -> tuple[bool, float]:
        time = file.submission.time
        return bool(file.submission.late), time.timestamp() if time else 0

    def is_bare(file: _Candidate) -> bool:
        return bool(file.unit) and not file.submission.error and not file.submission.uncertain

    bare_files = sorted(
        filter(is_bare, files),
        key=lambda file: (lateness(file), file.submission.order, file.submission.file),
    )
    completed_files = [file for file in files if not is_bare(file)]
    for file in bare_files:
        latest_of = {other.unit: other for other in bare_files if lateness(other) <= lateness(file)}
        parts = [part for _, part in sorted((latest_of | {file.unit: file}).items())]
        names = ", ".join(part.submission.file for part in parts)
        notebook = file.notebook | {
            "cells": [cell for part in parts for cell in part.notebook["cells"]]
        }
        submission = replace(file.submission, file=names)
        completed_files.append(dataclasses.replace(file, submission=submission, notebook=notebook))
    return completed_files


def _check_partners(candidate: _Candidate, directory: Directory) -> None:
    """Refuse a file that names several students, unless they are a group in its lab."""
    submission = candidate.submission
    if candidate.partners and not directory.share_group(candidate.partners, submission.lab):
        raise LabkitError(
            f"nothing was graded: {submission.file!r} may be by {' or '.join(candidate.partners)}, "
            f"who are not a group in the lab {submission.lab}. Declare the group for that lab in "
            "groups.csv, or rename the file or its folder to the student's id."
        )


def _attempts_among(files: list[_Candidate]) -> list[tuple[Submission, Notebook]]:
    """Choose which of one student's files are graded, and note the others with different code."""
    files = sorted(files, key=lambda file: (file.submission.order, file.submission.file))
    uncertain_files = [name for file in files for name in file.submission.uncertain]
    if any(not (file.submission.uncertain or file.submission.error) for file in files):
        files = [file for file in files if not file.submission.uncertain]

    hand_ins: dict[object, list[_Candidate]] = defaultdict(list)
    for file in files:
        hand_ins[file.submission.time, file.submission.late].append(file)

    attempts = []
    for hand_in in hand_ins.values():
        answers = _answers_among(hand_in)
        digests = {code_digest(answer.notebook) for answer in answers}
        other_files = [
            file.submission.file
            for file in hand_in
            if ".ipynb" in file.submission.file
            and file.lab in ("", file.submission.lab)
            and code_digest(file.notebook) not in digests
        ]
        for answer in answers:
            submission = replace(
                answer.submission,
                others=other_files[:MAX_OTHER_FILES],
                uncertain=uncertain_files[:MAX_OTHER_FILES],
            )
            attempts.append((submission, answer.notebook))
    return attempts


def _answers_among(hand_in: list[_Candidate]) -> list[_Candidate]:
    """Return the different files that are most likely to be the student's answer."""
    best_suitability = max(map(_suitability, hand_in))
    answers = {
        code_digest(file.notebook): file
        for file in hand_in
        if _suitability(file) == best_suitability
    }
    return list(answers.values())[-MAX_FILES:]


def _suitability(candidate: _Candidate) -> tuple[bool, ...]:
    """Return a key that is highest for a student's readable notebook for the lab."""
    submission = candidate.submission
    is_readable = not submission.error
    is_own = not STAFF_FILE.search(submission.file)
    is_notebook = ".ipynb" in PurePosixPath(submission.file).name
    return is_readable, bool(candidate.lab), is_own, is_notebook
