"""Finds each student's submission in a download from Canvas, Moodle or nbgrader, or in a plain
folder.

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

CANVAS = re.compile(
    r"(?P<prefix>(?:(?P<anonymous_late>LATE_)?anon_(?P<anonymous>\w+?)|(?P<name>.*?)_(?P<late>LATE_)?(?P<id>\d+))_"
    r"(?:(?P<file>\d+)_|(?=(?:text|link)\.html$)))(?P<original>.+)"
)
MOODLE = re.compile(
    r"(?P<prefix>(?P<name>.*)_(?P<id>\d+)_assignsubmission_)[a-z]+(?P<end>_?)(?P<original>.*)"
)
# as browsers, Jupyter and desktops add
COPY = re.compile(r"(?: ?\((\d+)\)|-Copy(\d+)| - Copy| copy(?: (\d+))?)$")
NOT_NOTEBOOKS = (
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
STAMP = "timestamp.txt"

Notebook = dict[str, Any]


@dataclass
class _Candidate:
    """A file that may be a student's submission.

    assignment: files with the same one were handed in for the same lab; None if each notebook
    speaks for itself. lab: the one that the notebook is for.
    """

    submission: Submission
    assignment: str | None
    notebook: Notebook = field(default_factory=lambda: {"cells": []})
    lab: str = ""


def collect(
    source: Path, course: Course, lab: str | None = None
) -> list[tuple[Submission, Notebook]]:
    """The newest submission of each student for each lab in `source`, with its notebook without
    outputs.

    lab: the lab that they were handed in for; by default the notebooks say. Raises `LabkitError` if
    there is nothing to grade, the archive is refused, or no notebook names a lab of the course.
    """
    if not source.exists():
        raise LabkitError(
            f"{source} does not exist: give the downloaded zip, a folder of submissions, or a "
            "notebook"
        )
    labs = [one.name for one in course.labs]
    files = (
        files_in(source)
        if source.is_dir() or _is_download(source)
        else _single(source.resolve(), labs)
    )
    candidates = [
        opened for file, one in _identified(files, labs) for opened in _opened(file, one, labs)
    ]
    if not candidates:
        raise LabkitError(
            f"{source} holds no submissions: give the downloaded zip, or the folder of the "
            "notebooks"
        )
    groups: dict[tuple[str, str, str], list[_Candidate]] = defaultdict(list)
    for one in _with_labs(candidates, labs, lab):
        groups[one.submission.student, one.submission.lms_id, one.submission.lab].append(one)
    return [_best(group) for _, group in sorted(groups.items())]


def _is_download(file: Path) -> bool:
    return file.suffix.lower() == ".zip" and not (
        CANVAS.fullmatch(file.name) or MOODLE.fullmatch(file.name)
    )


def _single(file: Path, labs: Sequence[str]) -> list[File]:
    """One file, with as much of its path as identifies the student."""
    if (file.parent / STAMP).is_file():
        return [on_disk(path, "/".join(path.parts[-3:])) for path in (file, file.parent / STAMP)]
    in_folder = MOODLE.fullmatch(file.parent.name) or _stem(file.name) in labs
    return [on_disk(file, "/".join(file.parts[-2:]) if in_folder else file.name)]


def _stem(name: str) -> str:
    """A file's name without its suffixes and without the mark of a copy."""
    stem = re.sub(r"(\.ipynb)+(\.\w+)?$|\.\w{1,5}$", "", name, flags=re.IGNORECASE)
    return COPY.sub("", stem).strip() or name


# -- whose is it?


def _identified(files: list[File], labs: Sequence[str]) -> Iterator[tuple[File, _Candidate]]:
    stamps = {
        file.path.parent: _stamp(file)
        for file in files
        if file.path.name == STAMP and len(file.path.parts) > 2
    }
    files = [file for file in files if file.path.name != STAMP]
    skipped = _wrappers([file.path for file in files], labs)
    tops = {file.path.parts[skipped] for file in files}
    is_canvas = 2 * sum(bool(CANVAS.fullmatch(top)) for top in tops) > len(tops)
    for file in files:
        plain = Submission(student="", lab="", file=str(file.path), order=file.time, time=file.time)
        top, *below = file.path.parts[skipped:]
        folder = next((parent for parent in file.path.parents if parent in stamps), None)
        if moodle := next(filter(None, map(MOODLE.fullmatch, file.path.parts)), None):
            yield file, _Candidate(_from_moodle(plain, moodle), "")
        elif is_canvas and (canvas := CANVAS.fullmatch(top)):
            yield file, _Candidate(_from_canvas(plain, canvas), "")
        elif folder is not None:
            student = folder.parent.name
            when = stamps[folder]
            feedback = f"{student}/{folder.name}/{file.path.stem}.html"
            found = replace(
                plain,
                student=student,
                layout="nbgrader",
                feedback=feedback,
                order=when or 0,
                time=when,
            )
            yield file, _Candidate(found, folder.name)
        else:
            yield file, _Candidate(replace(plain, student=top if below else _stem(top)), None)


def _wrappers(paths: Sequence[PurePosixPath], labs: Sequence[str]) -> int:
    """The number of outer folders that hold the whole class, as when a folder was zipped."""
    depth = 0
    while (
        paths
        and all(len(path.parts) > depth + 1 for path in paths)
        and len({p.parts[depth] for p in paths}) == 1
    ):
        inside = {_stem(path.parts[depth + 1]) for path in paths}
        is_class = len(inside) > 2 or all(CANVAS.fullmatch(path.parts[depth + 1]) for path in paths)
        if not inside.isdisjoint([*labs, "exercises"]) or not (
            is_class or "submi" in paths[0].parts[depth].lower()
        ):
            break
        depth += 1
    return depth


def _from_canvas(plain: Submission, found: re.Match[str]) -> Submission:
    id = found["id"] or found["anonymous"]
    late = bool(found["late"] or found["anonymous_late"])
    feedback = f"{found['prefix']}feedback.html" if found["file"] else ""
    return replace(
        plain,
        student=id,
        name=found["name"] or "",
        layout="canvas",
        lms_id=id,
        feedback=feedback,
        late=late,
        order=float(found["file"] or 0),
        time=None,
    )


def _from_moodle(plain: Submission, found: re.Match[str]) -> Submission:
    feedback = f"{found['prefix']}file{found['end']}/feedback.html"
    return replace(
        plain,
        student=found["name"],
        name=found["name"],
        layout="moodle",
        lms_id=found["id"],
        feedback=feedback,
    )


def _stamp(file: File) -> float | None:
    """Nbgrader's time of submission, such as `2030-01-30 10:30:47.524219 UTC`."""
    with suppress(LabkitError, ValueError):
        when = datetime.fromisoformat(
            re.sub(r" +[A-Za-z]+$| +(?=[+-])", "", file.read().decode().strip())
        )
        return (when if when.tzinfo else when.replace(tzinfo=UTC)).timestamp()
    return None


# -- what is in it?


def _opened(
    file: File, one: _Candidate, labs: Sequence[str], nested: bool = False
) -> Iterator[_Candidate]:
    """The candidate with its notebook or its error.

    A student's zip yields one for each of its notebooks.
    """
    suffix = file.path.suffix.lower()
    try:
        if suffix in NOT_NOTEBOOKS and ".ipynb" not in file.path.name:
            raise UnreadableFile("it is not a notebook (.ipynb)")
        data = file.read()
        if suffix == ".zip" and not nested:
            inside = [
                member
                for member in members(io.BytesIO(data), len(data))
                if member.path.suffix == ".ipynb"
            ]
            if not inside:
                raise UnreadableFile("the zip holds no notebook")
            for member in inside:
                inner = _Candidate(
                    replace(one.submission, file=f"{file.path}/{member.path}"), one.assignment
                )
                yield from _opened(member, inner, labs, nested=True)
            return
        notebook = read_notebook(data)
        one.notebook = _without_outputs(notebook)
        one.lab = lab_of(notebook)
    except (UnreadableFile, CourseError) as error:
        one.submission.error = str(error)
    one.lab = one.lab or next((lab for lab in labs if _stem(file.path.name) == lab), "")
    yield one


def _without_outputs(notebook: Notebook) -> Notebook:
    """The cells' types, roles and sources, and the outputs that hold the code of a defence."""
    kept: list[dict[str, Any]] = []
    for cell in notebook["cells"]:
        role = cells.role(cell)
        kind = "code" if cell.get("cell_type") == "code" else "markdown"
        source = (
            cells.source_of(cell).encode(errors="replace").decode()
            if kind == "code" or role
            else ""
        )
        kept.append({"cell_type": kind, "metadata": {"labkit": {"role": role}}, "source": source})
        with suppress(RecursionError):
            codes = re.findall(
                r'Defence of [^"<]{1,200}', json.dumps(cell.get("outputs"), ensure_ascii=False)
            )
            texts = [code.encode(errors="replace").decode() for code in codes[-20:]]
            kept[-1]["outputs"] = [
                {"output_type": "display_data", "data": {"text/plain": text}} for text in texts
            ]
    return {"cells": kept}


def code_digest(notebook: Notebook) -> str:
    """A digest of all in a collected notebook that its grade depends on."""
    content = [(cell["cell_type"], cell["metadata"], cell["source"]) for cell in notebook["cells"]]
    return hashlib.sha256(json.dumps(content).encode()).hexdigest()


# -- which lab is it for, and which file counts?


def _with_labs(
    candidates: list[_Candidate], labs: Sequence[str], wanted: str | None
) -> Iterator[_Candidate]:
    """The candidates that belong to a lab, with that lab.

    A notebook for another lab becomes an error, so that a student who uploads last week's file does
    not replace last week's grade.
    """
    votes: dict[str | None, Counter[str]] = defaultdict(Counter)
    for one in candidates:
        votes[one.assignment].update([one.lab] if one.lab in labs else [])
    usual = {
        assignment: "".join(lab for lab, _ in count.most_common(1))
        for assignment, count in votes.items()
    }
    is_shared = wanted in usual.values()  # nbgrader's folder holds all assignments
    with_notebook = {one.submission.student for one in candidates if one.lab in labs}
    for one in candidates:
        lab = wanted or usual[one.assignment]
        if one.assignment and is_shared and usual[one.assignment] != wanted:
            continue
        if one.assignment is None and not wanted:
            if one.lab not in labs and one.submission.student in with_notebook:
                continue
            lab = one.lab if one.lab in labs else lab
        if not lab:
            raise LabkitError(
                f"{one.submission.file} does not say which lab it is for: name the lab with "
                "--exercise"
            )
        if one.lab not in ("", lab):
            one.submission.error = (
                one.submission.error or f"it is for the lab {one.lab!r}, not for {lab!r}"
            )
        one.submission.lab = lab
        yield one


def _best(group: list[_Candidate]) -> tuple[Submission, Notebook]:
    """Of one student's files, the newest readable one that names the lab and is not a stub."""

    def rank(one: _Candidate) -> tuple[Any, ...]:
        found = one.submission
        name = PurePosixPath(one.submission.file).name
        text = "\n".join(cell["source"] for cell in one.notebook["cells"])
        is_answer = bool(one.lab) and not PLACEHOLDER.search(text)
        copy = COPY.search(name.partition(".ipynb")[0])
        number = 0 if copy is None else int(next(filter(None, copy.groups()), "1"))
        return (
            not found.error,
            bool(one.lab),
            is_answer,
            ".ipynb" in name,
            found.order // 1,
            number,
            len(text),
        )

    best = max(group, key=rank)
    rivals = [
        one
        for one in group
        if one is not best and ".ipynb" in one.submission.file and one.lab in ("", best.lab)
    ]
    others = [
        one.submission.file
        for one in rivals
        if code_digest(one.notebook) != code_digest(best.notebook)
    ]
    return replace(best.submission, others=others[:10]), best.notebook
