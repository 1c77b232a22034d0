"""Finds each student's submission in a download from Canvas, Moodle or nbgrader, or in a folder.

| layout | path of a file |
|---|---|
| canvas | `NAME[_LATE]_USERID_FILEID_ORIGINAL`, or `[LATE_]anon_ID_FILEID_ORIGINAL` |
| moodle | `Full Name_ID_assignsubmission_file[_]/ORIGINAL`, or the same with `_` for the `/` |
| nbgrader | `STUDENT/ASSIGNMENT/ORIGINAL`, beside `timestamp.txt` |
| plain | `STUDENT.ipynb` or `STUDENT/.../ORIGINAL` |
"""

import hashlib
import io
import json
import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path, PurePosixPath
from typing import Any

from msgspec.structs import replace

from labkit.catalog import Course, CourseError, cells
from labkit.course.program import PLACEHOLDER, lab_of, read_notebook
from labkit.errors import LabkitError
from labkit.grade.archives import File, UnreadableFile, files_in, members, on_disk
from labkit.grade.grades import Submission

CANVAS_FILE_NAME = re.compile(
    r"(?P<prefix>(?:(?P<anonymous_late>LATE_)?anon_(?P<anonymous>\w+?)|(?P<name>.*?)_(?P<late>LATE_)?(?P<id>\d+))_"
    r"(?:(?P<file>\d+)_|(?=(?:text|link)\.html$)))(?P<original>.+)"
)
MOODLE_FILE_NAME = re.compile(
    r"(?P<prefix>(?P<name>.*)_(?P<id>\d+)_assignsubmission_)[a-z]+(?P<end>_?)(?P<original>.*)"
)
# The suffix that browsers, Jupyter and file managers add to the name of a copy.
COPY_SUFFIX = re.compile(r"(?: ?\((\d+)\)|-Copy(\d+)| - Copy| copy(?: (\d+))?)$")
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
TIMESTAMP_FILE = "timestamp.txt"  # nbgrader puts it beside each submission
MAX_DEFENCE_CODES = 20  # how many of a cell's last defence codes are kept
MAX_OTHER_FILES = 10  # how many of a student's ungraded files are named

Notebook = dict[str, Any]


@dataclass
class _Candidate:
    """A file that may be a student's submission.

    Attributes:
        assignment: Groups the files that were handed in for the same lab. It is nbgrader's folder,
            "" in a download from an LMS, or None in a plain folder, which may mix labs.
        lab: The lab that the notebook says it is for, if any.
    """

    submission: Submission
    assignment: str | None
    notebook: Notebook = field(default_factory=lambda: {"cells": []})
    lab: str = ""


def collect(
    source: Path, course: Course, lab: str | None = None
) -> list[tuple[Submission, Notebook]]:
    """Return each student's newest submission for each lab, and its notebook without outputs.

    Args:
        source: A zip, a folder or a single notebook.
        course: The course whose labs they are for.
        lab: The lab that they were handed in for. By default, it is read from the notebooks.

    Raises:
        LabkitError: There is nothing to grade, the archive is refused, or no notebook names a lab
            of the course.
    """
    if not source.exists():
        raise LabkitError(
            f"{source} does not exist: give the downloaded zip, a folder of submissions, or a "
            "notebook"
        )
    labs = [course_lab.name for course_lab in course.labs]
    if source.is_dir() or _is_download(source):
        files = files_in(source)
    else:
        files = _single_submission(source.resolve(), labs)

    candidates: list[_Candidate] = []
    for file, candidate in _identify_students(files, labs):
        candidates += _read_notebooks(file, candidate, labs)
    if not candidates:
        raise LabkitError(
            f"{source} holds no submissions: give the downloaded zip, or the folder of the "
            "notebooks"
        )

    groups: dict[tuple[str, str, str], list[_Candidate]] = defaultdict(list)
    for candidate in _assign_labs(candidates, labs, lab):
        submission = candidate.submission
        groups[submission.student, submission.lms_id, submission.lab].append(candidate)
    return [_choose_submission(group) for _, group in sorted(groups.items())]


def _is_download(file: Path) -> bool:
    """Whether a file is the zip of a whole class, rather than one student's upload."""
    is_upload = CANVAS_FILE_NAME.fullmatch(file.name) or MOODLE_FILE_NAME.fullmatch(file.name)
    return file.suffix.lower() == ".zip" and not is_upload


def _single_submission(file: Path, labs: Sequence[str]) -> list[File]:
    """List one file, with as much of its path as identifies the student."""
    timestamp_file = file.parent / TIMESTAMP_FILE
    if timestamp_file.is_file():
        return [on_disk(path, "/".join(path.parts[-3:])) for path in (file, timestamp_file)]
    if MOODLE_FILE_NAME.fullmatch(file.parent.name) or _stem(file.name) in labs:
        return [on_disk(file, "/".join(file.parts[-2:]))]  # The folder names the student.
    return [on_disk(file, file.name)]


def _stem(name: str) -> str:
    """Return a file's name without its extensions and without the suffix of a copy."""
    stem = re.sub(r"(\.ipynb)+(\.\w+)?$|\.\w{1,5}$", "", name, flags=re.IGNORECASE)
    return COPY_SUFFIX.sub("", stem).strip() or name


# -- identifying the students


def _identify_students(files: list[File], labs: Sequence[str]) -> Iterator[tuple[File, _Candidate]]:
    """Recognize the layout of each file's path, and derive the student from it."""
    timestamps = {
        file.path.parent: _read_timestamp(file)
        for file in files
        if file.path.name == TIMESTAMP_FILE and len(file.path.parts) > 2
    }
    files = [file for file in files if file.path.name != TIMESTAMP_FILE]
    depth = _count_wrapper_folders([file.path for file in files], labs)

    # A plain name can match Canvas's pattern by chance, so most of the names must match.
    top_names = {file.path.parts[depth] for file in files}
    canvas_names = [name for name in top_names if CANVAS_FILE_NAME.fullmatch(name)]
    is_canvas = len(canvas_names) > len(top_names) / 2

    for file in files:
        plain_submission = Submission(
            student="", lab="", file=str(file.path), order=file.time, time=file.time
        )
        top_name, *inner_parts = file.path.parts[depth:]
        stamped_folders = [folder for folder in file.path.parents if folder in timestamps]
        if moodle := _match_moodle(file.path):
            yield file, _Candidate(_from_moodle(plain_submission, moodle), assignment="")
        elif is_canvas and (canvas := CANVAS_FILE_NAME.fullmatch(top_name)):
            yield file, _Candidate(_from_canvas(plain_submission, canvas), assignment="")
        elif stamped_folders:
            folder = stamped_folders[0]
            submission = _from_nbgrader(plain_submission, folder, timestamps[folder])
            yield file, _Candidate(submission, assignment=folder.name)
        else:
            student = top_name if inner_parts else _stem(top_name)
            yield file, _Candidate(replace(plain_submission, student=student), assignment=None)


def _count_wrapper_folders(paths: Sequence[PurePosixPath], labs: Sequence[str]) -> int:
    """Count the outer folders that hold the whole class, as when a folder was zipped."""
    depth = 0
    while _is_wrapper_folder(paths, depth, labs):
        depth += 1
    return depth


def _is_wrapper_folder(paths: Sequence[PurePosixPath], depth: int, labs: Sequence[str]) -> bool:
    """Whether all paths share one folder at this depth, and it is not a single student's."""
    if not paths or any(len(path.parts) <= depth + 1 for path in paths):
        return False
    folders = {path.parts[depth] for path in paths}
    if len(folders) > 1:
        return False

    entries = [path.parts[depth + 1] for path in paths]
    stems = {_stem(entry) for entry in entries}
    if not stems.isdisjoint([*labs, "exercises"]):  # These are the names inside a student's folder.
        return False
    looks_like_class = len(stems) > 2 or all(CANVAS_FILE_NAME.fullmatch(entry) for entry in entries)
    return looks_like_class or "submi" in folders.pop().lower()  # "submissions" or "submitted"


def _match_moodle(path: PurePosixPath) -> re.Match[str] | None:
    for part in path.parts:
        if match := MOODLE_FILE_NAME.fullmatch(part):
            return match
    return None


def _from_canvas(plain_submission: Submission, match: re.Match[str]) -> Submission:
    id = match["id"] or match["anonymous"]
    return replace(
        plain_submission,
        student=id,
        name=match["name"] or "",
        layout="canvas",
        lms_id=id,
        feedback=f"{match['prefix']}feedback.html" if match["file"] else "",
        late=bool(match["late"] or match["anonymous_late"]),
        order=float(match["file"] or 0),  # A later upload has a higher file id.
        time=None,
    )


def _from_moodle(plain_submission: Submission, match: re.Match[str]) -> Submission:
    return replace(
        plain_submission,
        student=match["name"],
        name=match["name"],
        layout="moodle",
        lms_id=match["id"],
        feedback=f"{match['prefix']}file{match['end']}/feedback.html",
    )


def _from_nbgrader(
    plain_submission: Submission, folder: PurePosixPath, time: float | None
) -> Submission:
    student = folder.parent.name
    return replace(
        plain_submission,
        student=student,
        layout="nbgrader",
        feedback=f"{student}/{folder.name}/{PurePosixPath(plain_submission.file).stem}.html",
        order=time or 0,
        time=time,
    )


def _read_timestamp(file: File) -> float | None:
    """Parse nbgrader's time of submission, such as `2030-01-30 10:30:47.524219 UTC`."""
    with suppress(LabkitError, ValueError):
        text = file.read().decode().strip()
        # ISO 8601 allows neither a zone's name nor a space before an offset.
        submitted_at = datetime.fromisoformat(re.sub(r" +[A-Za-z]+$| +(?=[+-])", "", text))
        if submitted_at.tzinfo is None:
            submitted_at = submitted_at.replace(tzinfo=UTC)
        return submitted_at.timestamp()
    return None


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
                member_candidate = _Candidate(submission, candidate.assignment)
                yield from _read_notebooks(member, member_candidate, labs, is_in_zip=True)
            return
        notebook = read_notebook(data)
        candidate.notebook = _without_outputs(notebook)
        candidate.lab = lab_of(notebook)
    except (UnreadableFile, CourseError) as error:
        candidate.submission.error = str(error)

    stem = _stem(file.path.name)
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
    """Keep only the cells' types, roles and sources, and the outputs with the code of a defence."""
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
    return {"cells": kept_cells}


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


def _choose_submission(group: list[_Candidate]) -> tuple[Submission, Notebook]:
    """Choose which of one student's files counts, and note the others that hold different code."""
    best_candidate = max(group, key=_rank)
    other_files = [
        candidate.submission.file
        for candidate in group
        if candidate is not best_candidate
        and ".ipynb" in candidate.submission.file
        and candidate.lab in ("", best_candidate.lab)
        and code_digest(candidate.notebook) != code_digest(best_candidate.notebook)
    ]
    return replace(
        best_candidate.submission, others=other_files[:MAX_OTHER_FILES]
    ), best_candidate.notebook


def _rank(candidate: _Candidate) -> tuple[Any, ...]:
    """Return a key that is highest for the newest readable notebook that answers the lab."""
    submission = candidate.submission
    name = PurePosixPath(submission.file).name
    text = "\n".join(cell["source"] for cell in candidate.notebook["cells"])
    is_readable = not submission.error
    names_lab = bool(candidate.lab)
    is_answer = names_lab and not PLACEHOLDER.search(text)
    return (
        is_readable,
        names_lab,
        is_answer,
        ".ipynb" in name,
        submission.order // 1,  # Files from the same second count as equally new.
        _copy_number(name),
        len(text),
    )


def _copy_number(name: str) -> int:
    """Return 2 for "lab (2).ipynb", 1 for "lab - Copy.ipynb", and 0 for "lab.ipynb"."""
    match = COPY_SUFFIX.search(name.partition(".ipynb")[0])
    if match is None:
        return 0
    numbers = [group for group in match.groups() if group]
    return int(numbers[0]) if numbers else 1
