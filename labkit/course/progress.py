"""The learner's progress: scores, passed tasks, and answers to questions.

It is stored in `.progress/` in the course's folder, or in the folder that `LABKIT_PROGRESS` names.
Each record is a file of its own and is replaced atomically, so kernels need no lock and a damaged
file loses one record. Records that cannot be stored are kept in memory until the kernel stops.
"""

from __future__ import annotations

import hashlib
import os
import time
import uuid
from collections.abc import Container
from contextlib import suppress
from pathlib import Path
from typing import TypeVar

import msgspec

from labkit.authoring.result import ExerciseResult
from labkit.catalog import find_course
from labkit.course import sealed

FOLDER = ".progress"
VARIABLE = "LABKIT_PROGRESS"


class Record(msgspec.Struct, frozen=True, kw_only=True):
    """One fact about the learner's work.

    Its class, `name` and `key` identify it; `time` is when it was made.
    """

    name: str
    key: str = ""
    time: float = msgspec.field(default_factory=time.time)


class PartScore(Record, frozen=True):
    """The share of its points, from 0 to 1, that the part `key` of the lab `name` earned in its
    latest check.
    """

    share: float


class PassedStep(Record, frozen=True):
    """The step `name` has passed."""


class Answer(Record, frozen=True):
    """The learner's answer to the prediction whose question is `name` and whose options are `key`."""

    given: str


class DefenceState(Record, frozen=True):
    """A defence of the lab `name` with the word `key`: the seed of its questions, and a code for
    each answer.
    """

    seed: str
    codes: tuple[str, ...] = ()
    finished: bool = False


R = TypeVar("R", bound=Record)

# by folder and file name; None if it was deleted
_unsaved: dict[tuple[Path | None, str], Record | None] = {}
_warned: set[Path] = set()


def record_lab(result: ExerciseResult, notebook: Container[str], *, all_runs: bool = True) -> None:
    """Record the score of each part that `check` has judged in the namespace `notebook`.

    all_runs: False if the learner chose the seeds. Such a result is not a score, and is not
    recorded.
    """
    for part in result.parts if all_runs else ():
        share = part.points / part.max if part.max else 1.0
        _record(PartScore(share, name=result.exercise, key=part.name), notebook)


def record_step(name: str, passed: bool, notebook: Container[str]) -> None:
    """Record the verdict on the step `name` in the namespace `notebook`.

    A step that has passed once stays passed.
    """
    if passed:
        _record(PassedStep(name=name), notebook)


def _record(record: Record, notebook: Container[str]) -> None:
    # only IPython's namespace has `_ih`; an audit's does not
    if "_ih" in notebook and (warning := save(record)):
        print(warning)


def save(record: Record) -> str:
    """Store a record.

    Returns a warning for the learner the first time that this fails, and otherwise "".
    """
    folder = _folder()
    name = _file_name(type(record), record.name, record.key)
    _unsaved[folder, name] = record
    if folder is None:
        return ""
    try:
        _write(folder / name, msgspec.json.encode(record))
    except OSError as error:
        if folder in _warned:
            return ""
        _warned.add(folder)
        return (
            f"Your progress is not being saved, because {folder} cannot be written "
            f"({error.strerror}). To save it, work in a copy of the course in a folder of your "
            "own."
        )
    del _unsaved[folder, name]
    return ""


def load(kind: type[R], name: str, key: str = "") -> R | None:
    """The record of this class with this name and key; None if there is none, or its file is
    damaged.
    """
    return _read(kind, _folder(), _file_name(kind, name, key))


def load_all(kind: type[R]) -> list[R]:
    """All readable records of this class."""
    folder = _folder()
    names = {name for place, name in _unsaved if place == folder}
    with suppress(OSError):
        names.update(os.listdir(folder) if folder else ())
    records = (
        _read(kind, folder, name) for name in sorted(names) if name.startswith(f"{kind.__name__}-")
    )
    return [record for record in records if record is not None]


def delete(kind: type[Record], name: str, key: str = "") -> None:
    """Delete a record, if it exists. In a read-only folder it is hidden until the kernel stops."""
    folder = _folder()
    file = _file_name(kind, name, key)
    _unsaved[folder, file] = None
    if folder is not None:
        with suppress(OSError):
            (folder / file).unlink(missing_ok=True)
            del _unsaved[folder, file]


def _folder() -> Path | None:
    """Where records are stored; None outside a course and in a solved notebook."""
    course = find_course()
    if course is None or sealed.solved() or Path.cwd().is_relative_to(course.root / "solutions"):
        return None
    return Path(os.environ.get(VARIABLE) or course.root / FOLDER)


def _file_name(kind: type[Record], name: str, key: str) -> str:
    return (
        f"{kind.__name__}-{hashlib.sha256(msgspec.json.encode([name, key])).hexdigest()[:16]}.json"
    )


def _read(kind: type[R], folder: Path | None, name: str) -> R | None:
    if folder is None or (folder, name) in _unsaved:
        record = _unsaved.get((folder, name))
        return record if isinstance(record, kind) else None
    try:
        return msgspec.json.decode((folder / name).read_bytes(), type=kind)
    except (OSError, ValueError, msgspec.MsgspecError):
        return None


def _write(file: Path, content: bytes) -> None:
    if not file.parent.is_dir():
        file.parent.mkdir(parents=True, exist_ok=True)
        (file.parent / ".gitignore").write_text("*\n")  # a handout may be a repository, too
    draft = file.with_name(f".{uuid.uuid4().hex}")
    try:
        draft.write_bytes(content)
        os.replace(draft, file)
    finally:
        draft.unlink(missing_ok=True)
