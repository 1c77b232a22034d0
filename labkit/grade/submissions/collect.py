"""Finds each student's newest submission in a download. `layouts` says whose each file is."""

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

from labkit.catalog import Course, CourseError, cells
from labkit.course.program.assembly import PLACEHOLDER, lab_of, python_of, read_notebook
from labkit.errors import LabkitError
from labkit.grade.grades import Submission
from labkit.grade.submissions.archives import File, UnreadableFile, members
from labkit.grade.submissions.directory import Directory
from labkit.grade.submissions.layouts import (
    COPY_SUFFIX,
    DATED,
    file_stem,
    identify_students,
    list_files,
)
from labkit.grade.submissions.path_times import attempt_numbers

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

Notebook = dict[str, Any]


@dataclass
class _Candidate:
    """A file that may be a student's submission.

    Attributes:
        assignment: As in `layouts.Upload`.
        partners: As in `directory.Match`.
        lab: The lab that the notebook says it is for, if any.
    """

    submission: Submission
    assignment: str | None
    partners: tuple[str, ...]
    notebook: Notebook = field(default_factory=lambda: {"cells": []})
    lab: str = ""


def collect(
    source: Path,
    course: Course,
    lab: str | None = None,
    directory: Directory | None = None,
    student: str | None = None,
) -> list[tuple[Submission, Notebook]]:
    """Return each student's newest submission for each lab, and its notebook without outputs.

    Args:
        source: A zip, a folder or a single notebook.
        course: The course whose labs they are for.
        lab: The lab that they were handed in for. By default, it is read from the notebooks.
        directory: The students and groups to look for in the paths, if there is a roster.
        student: Whose work it is, whatever its path says.

    Raises:
        LabkitError: There is nothing to grade, the archive is refused, the layout is not
            understood, or no notebook names a lab of the course.
    """
    if not source.exists():
        raise LabkitError(
            f"{source} does not exist: give the downloaded zip, a folder of submissions, or a "
            "notebook"
        )
    labs = [course_lab.name for course_lab in course.labs]
    files = list_files(source, labs)
    candidates: list[_Candidate] = []
    for upload in identify_students(files, labs, directory, is_named=student is not None):
        candidate = _Candidate(upload.submission, upload.assignment, upload.partners)
        candidates += _read_notebooks(upload.file, candidate, labs)
    if not candidates:
        raise LabkitError(
            f"{source} holds no submissions: give the downloaded zip, or the folder of the "
            "notebooks"
        )

    groups: dict[tuple[str, str, str], list[_Candidate]] = defaultdict(list)
    for candidate in _assign_labs(candidates, labs, lab):
        if directory is not None:
            _check_partners(candidate, directory)
        submission = candidate.submission
        groups[submission.student, submission.lms_id, submission.lab].append(candidate)
    collected = [_choose_submission(group) for _, group in sorted(groups.items())]

    if student is not None:
        if len(collected) != 1:
            raise LabkitError(f"--student is for a single notebook, but {source} holds several")
        submission, _ = collected[0]
        submission.student = student
        submission.lms_id = ""
    return collected


# -- reading the notebooks


def _read_notebooks(
    file: File, candidate: _Candidate, labs: Sequence[str], is_in_zip: bool = False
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
                yield from _read_notebooks(member, member_candidate, labs, is_in_zip=True)
            return
        notebook = read_notebook(data)
        candidate.notebook = _without_outputs(notebook)
        candidate.lab = lab_of(notebook)
    except (UnreadableFile, CourseError) as error:
        candidate.submission.error = str(error)

    stem = file_stem(file.path.name)
    if not candidate.lab and stem in labs:
        candidate.lab = stem
    yield candidate


def _notebooks_in_zip(data: bytes) -> list[File]:
    files = members(io.BytesIO(data), len(data))
    notebooks = [file for file in files if file.path.suffix == ".ipynb"]
    if not notebooks:
        raise UnreadableFile("the zip holds no notebook")
    return notebooks


def _without_outputs(notebook: Notebook) -> Notebook:
    """Keep only the cells' types, roles and sources, Python's version, and the defences' codes."""
    kept_cells = []
    for cell in notebook["cells"]:
        role = cells.role(cell)
        is_code = cell.get("cell_type") == "code"
        kept_cell: dict[str, Any] = {
            "cell_type": "code" if is_code else "markdown",
            "metadata": {"labkit": {"role": role}},
            "source": _valid_unicode(cells.source_of(cell)) if is_code or role else "",
        }
        with suppress(RecursionError):
            kept_cell["outputs"] = _defence_outputs(cell)
        kept_cells.append(kept_cell)
    return {"cells": kept_cells, "metadata": {"language_info": {"version": python_of(notebook)}}}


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
    content = [(cell["cell_type"], cell["metadata"], cell["source"]) for cell in notebook["cells"]]
    return hashlib.sha256(json.dumps(content).encode()).hexdigest()


# -- assigning labs, and choosing each student's file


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
        if not lab:
            raise LabkitError(
                f"{submission.file} does not say which lab it is for: name the lab with --exercise"
            )

        if candidate.lab not in ("", lab) and not submission.error:
            submission.error = f"it is for the lab {candidate.lab!r}, not for {lab!r}"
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


def _check_partners(candidate: _Candidate, directory: Directory) -> None:
    """Refuse a file that names several students, unless they are a group in its lab."""
    submission = candidate.submission
    if candidate.partners and not directory.share_group(candidate.partners, submission.lab):
        raise LabkitError(
            f"nothing was graded: {submission.file!r} may be by {' or '.join(candidate.partners)}, "
            f"who are not a group in the lab {submission.lab}. Declare the group for that lab in "
            "groups.csv, or rename the file or its folder to the student's id."
        )


def _choose_submission(group: list[_Candidate]) -> tuple[Submission, Notebook]:
    """Choose which of one student's files counts, and note the others that hold different code."""
    best_candidate = _newest_answer(group)
    other_files = [
        candidate.submission.file
        for candidate in group
        if candidate is not best_candidate
        and not _is_earlier_attempt(candidate.submission, best_candidate.submission)
        and not candidate.submission.uncertain
        and ".ipynb" in candidate.submission.file
        and candidate.lab in ("", best_candidate.lab)
        and code_digest(candidate.notebook) != code_digest(best_candidate.notebook)
    ]
    uncertain_files = [file for candidate in group for file in candidate.submission.uncertain]
    submission = replace(
        best_candidate.submission,
        others=other_files[:MAX_OTHER_FILES],
        uncertain=uncertain_files[:MAX_OTHER_FILES],
    )
    return submission, best_candidate.notebook


def _is_earlier_attempt(submission: Submission, newest: Submission) -> bool:
    """Whether the download itself says that a submission has been superseded."""
    return submission.layout == newest.layout == DATED and submission.order < newest.order


def _newest_answer(group: list[_Candidate]) -> _Candidate:
    """Return the newest of the files that are most likely to be the student's answer."""
    best_suitability = max(map(_suitability, group))
    answers = [candidate for candidate in group if _suitability(candidate) == best_suitability]

    # The times of plain files may be those of the download, so a higher number says more. But only
    # the times tell whether `rpc.ipynb` came before or after `rpc_v1.ipynb`.
    highest_numbers = max(map(_numbers_of, answers))
    contenders = []
    for candidate in answers:
        numbers = _numbers_of(candidate)
        if numbers == highest_numbers[: len(numbers)]:
            contenders.append(candidate)
    return max(contenders, key=_recency)


def _numbers_of(candidate: _Candidate) -> list[int]:
    """Return the attempt's numbers in a file's path, unless the download itself gives the order."""
    submission = candidate.submission
    return attempt_numbers(submission.file) if submission.layout == "plain" else []


def _suitability(candidate: _Candidate) -> tuple[bool, ...]:
    """Return a key that is highest for a readable notebook that answers the lab."""
    submission = candidate.submission
    name = PurePosixPath(submission.file).name
    text = "\n".join(cell["source"] for cell in candidate.notebook["cells"])
    is_readable = not submission.error
    names_lab = bool(candidate.lab)
    is_answer = names_lab and not PLACEHOLDER.search(text)
    return is_readable, names_lab, is_answer, ".ipynb" in name, not submission.uncertain


def _recency(candidate: _Candidate) -> tuple[Any, ...]:
    """Return a key that is highest for the newest file."""
    submission = candidate.submission
    return (
        submission.order // 1,  # Files from the same second count as equally new.
        _numbers_of(candidate),
        _copy_number(PurePosixPath(submission.file).name),
        sum(len(cell["source"]) for cell in candidate.notebook["cells"]),
    )


def _copy_number(name: str) -> int:
    """Return 2 for "lab (2).ipynb", 1 for "lab - Copy.ipynb", and 0 for "lab.ipynb"."""
    match = COPY_SUFFIX.search(name.partition(".ipynb")[0])
    if match is None:
        return 0
    numbers = [group for group in match.groups() if group]
    return int(numbers[0]) if numbers else 1
