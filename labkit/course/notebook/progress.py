"""The learner's progress: scores, passed tasks, reached goals, and answers to questions.

It is stored in `.progress/` in the course's folder, or in the folder that `LABKIT_PROGRESS` names.
Each record is a file of its own and is replaced atomically, so kernels need no lock and a damaged
file loses one record. Records that cannot be stored are kept in memory until the kernel stops.

A file that cannot be read is reported, and is moved into `unreadable/` before a new record takes
its name. A class's name and its fields are part of the stored format: see tests/stored.

In a course whose default plan has changed, the plan is recorded before any work. So work without a
recorded plan was done under the former default.
"""

from __future__ import annotations

import hashlib
import os
import re
import sys
import threading
import time
import uuid
from collections.abc import Container, Iterable
from contextlib import suppress
from pathlib import Path
from typing import ClassVar

import msgspec

from labkit.catalog import Course, find_course
from labkit.catalog.course import SOLUTIONS
from labkit.course.files import sealed
from labkit.course.files.stored import UnreadableFile, read_stored
from labkit.course.files.work import write_atomically
from labkit.course.notebook.attacks import SavedAttack
from labkit.course.program.kernel import is_notebook

FOLDER = ".progress"
UNREADABLE = "unreadable"  # within that folder
FOLDER_VARIABLE = "LABKIT_PROGRESS"  # an environment variable that names another folder
# Globals that are not a notebook's have this variable if they stand for a learner's own work.
RECORDING_VARIABLE = "_labkit_records_progress"
PLAN_RECORD = "plan"  # the name of the only `ChosenPlan`


class Record(msgspec.Struct, frozen=True, kw_only=True):
    """One fact about the learner's work, identified by its class, its `name` and its `key`.

    `time` is the Unix time at which it was recorded.
    """

    is_cache: ClassVar[bool] = False  # An unreadable file of a cache is replaced in silence.

    name: str
    key: str = ""
    time: float = msgspec.field(default_factory=time.time)


class PartScore(Record, frozen=True):
    """What a program has earned in a part. `name` is the lab's name, and `key` the part's.

    Attributes:
        share: The fraction of the part's points, from 0 to 1.
        code: The program's digest.
        version: The versions of labkit and of the lab that judged it.
        is_rare: Whether points were lost in a run that a plain check of the part does not make.
    """

    share: float
    code: str
    version: str
    is_rare: bool = False


class PassedStep(Record, frozen=True):
    """Records that the step called `name` has passed.

    `version` is the `lab_version` of its unit at that time, or "" if that was not recorded.
    """

    version: str = ""


class ReachedGoal(Record, frozen=True):
    """Records that the learner has reached a goal. `name` is its challenge, and `key` its text."""

    attack: SavedAttack  # the latest win


class BrokenFix(Record, frozen=True):
    """The learner's latest win against their own code. `name` is the challenge, `key` that code."""

    attack: SavedAttack


class Answer(Record, frozen=True):
    """The learner's answer to a prediction. `name` is its question, and `key` lists its options."""

    given: str


class Choice(msgspec.Struct, frozen=True, kw_only=True):
    """An answer to a prediction, with the options that were offered and the correct one."""

    given: str
    options: list[str]
    answer: str


class FirstVote(Record, frozen=True):
    """The learner's first answer to the prediction whose question is `name`. It is never reset."""

    choice: Choice


class TriedChallenge(Record, frozen=True):
    """Records that the learner has played the challenge called `name`. It is never reset."""


class ChosenPlan(Record, frozen=True):
    """Records the name of the plan that the learner follows."""

    plan: str


_RECORD_FILE = re.compile(r"\w+-[0-9a-f]{16}\.json")  # as `_file_name` makes them
# Any other record shows that the learner has begun. Notices do not, because an update writes them.
_NOT_WORK = ("ChosenPlan-", "Notices-")
# The changes that could not be written, by folder and file name. None stands for a deletion.
_unsaved: dict[tuple[Path | None, str], Record | None] = {}
# Threads that save different records all write the plan first, and all change `_unsaved`.
_lock = threading.RLock()
# The unwritable folders that the learner has already been warned about.
_warned_folders: set[Path] = set()
# The unreadable files that the learner has already been warned about.
_warned_files: set[Path] = set()


def is_learners(namespace: Container[str]) -> bool:
    """Return whether these are the globals of a learner's work, and not of an audit or a test."""
    return is_notebook(namespace) or RECORDING_VARIABLE in namespace


def save_if_learners(record: Record, namespace: Container[str]) -> None:
    """Store a record if these are the globals of a learner's work, and print any warning."""
    if is_learners(namespace) and (warning := save(record)):
        print(warning)


def save(record: Record) -> str:
    """Store a record.

    Returns:
        A warning for the learner the first time that this fails, and otherwise "".
    """
    with _lock:
        warning = _record_plan_before(_file_name(type(record), record.name, record.key))
        return _write(record) or warning


def _record_plan_before(changed_file: str) -> str:
    """Record the learner's plan, if saving or deleting this file could otherwise change it."""
    course = find_course()
    if course is None or course.former_default_plan is None or not _is_work(changed_file):
        return ""
    file_name = _file_name(ChosenPlan, PLAN_RECORD, key="")
    if unsaved_plan := _unsaved.get((_folder(), file_name)):
        return _write(unsaved_plan)  # The work must not reach the disk without it.
    # One listing answers both questions, because another kernel may be saving its first work.
    file_names = _file_names(_folder())
    if file_name in file_names:
        return ""
    return _write(ChosenPlan(_implied_plan(course, file_names), name=PLAN_RECORD))


def plan_name(course: Course) -> str:
    """Return the name of the learner's plan, which the course may have removed, or else ""."""
    record = load(ChosenPlan, PLAN_RECORD)
    return record.plan if record else _implied_plan(course, _file_names(_folder()))


def _implied_plan(course: Course, file_names: Iterable[str]) -> str:
    """Return the name of the plan of a learner who has these files, and no recorded plan."""
    if course.former_default_plan and any(map(_is_work, file_names)):
        return course.former_default_plan.name
    return course.default_plan.name if course.default_plan else ""


def _is_work(file_name: str) -> bool:
    return _RECORD_FILE.fullmatch(file_name) is not None and not file_name.startswith(_NOT_WORK)


def _write(record: Record) -> str:
    folder = _folder()
    file_name = _file_name(type(record), record.name, record.key)
    _unsaved[folder, file_name] = record
    if folder is None:
        return ""

    try:
        if not folder.is_dir():
            # The course's folder may be a Git repository, which the records should stay out of.
            write_atomically(folder / ".gitignore", b"*\n")
        _keep_if_unreadable(type(record), folder / file_name)
        write_atomically(folder / file_name, msgspec.json.encode(record))
    except OSError as error:
        if folder in _warned_folders:
            return ""
        _warned_folders.add(folder)
        return (
            f"Your progress is not being saved, because {folder} cannot be written "
            f"({error.strerror}). To save it, work in a copy of the course in a folder of your "
            "own."
        )
    del _unsaved[folder, file_name]
    return ""


def as_files(record: Record) -> dict[str, bytes]:
    """Return the file that stores a record, by its path in a course's folder."""
    file_name = _file_name(type(record), record.name, record.key)
    return {f"{FOLDER}/{file_name}": msgspec.json.encode(record)}


def save_first(record: Record) -> str:
    """Store a record like `save`, unless there is one with its class, name and key."""
    return "" if load(type(record), record.name, record.key) else save(record)


def load[R: Record](kind: type[R], name: str, key: str = "") -> R | None:
    """Return the record of this class, name and key, or None. An unreadable one is reported."""
    return _read_record(kind, _folder(), _file_name(kind, name, key))


def load_all[R: Record](kind: type[R]) -> list[R]:
    """Return all readable records of this class, and report the others."""
    folder = _folder()
    prefix = f"{kind.__name__}-"
    records = [
        _read_record(kind, folder, name) for name in _file_names(folder) if name.startswith(prefix)
    ]
    return [record for record in records if record is not None]


def _file_names(folder: Path | None) -> list[str]:
    """List the files in the folder of the records, and those that could not be written there."""
    with _lock:
        file_names = {name for unsaved_folder, name in _unsaved if unsaved_folder == folder}
    if folder is not None:
        with suppress(OSError):
            file_names.update(os.listdir(folder))
    return sorted(file_names)


def damaged_files(*kinds: type[Record]) -> list[Path]:
    """Return the files of the records of these classes that cannot be read."""
    folder = _folder()
    if folder is None:
        return []
    return [
        file
        for kind in kinds
        for file in sorted(folder.glob(f"{kind.__name__}-*"))
        if _read_record(kind, folder, file.name) is None
    ]


def delete(kind: type[Record], name: str, key: str = "") -> None:
    """Delete a record, if it exists. In a read-only folder it is hidden until the kernel stops."""
    folder = _folder()
    file_name = _file_name(kind, name, key)
    with _lock:
        if warning := _record_plan_before(file_name):
            print(warning)
        _unsaved[folder, file_name] = None
        if folder is not None:
            with suppress(OSError):
                _keep_if_unreadable(kind, folder / file_name)
                (folder / file_name).unlink(missing_ok=True)
                del _unsaved[folder, file_name]


def is_kept() -> bool:
    """Return whether there is a folder for the records, so that they may outlive the kernel."""
    return _folder() is not None


def _folder() -> Path | None:
    """Return the folder of the records, or None outside a course and in a solved notebook."""
    course = find_course()
    if course is None or sealed.solved() or Path.cwd().is_relative_to(course.root / SOLUTIONS):
        return None
    return Path(os.environ.get(FOLDER_VARIABLE) or course.root / FOLDER)


def _file_name(kind: type[Record], name: str, key: str) -> str:
    digest = hashlib.sha256(msgspec.json.encode([name, key])).hexdigest()
    return f"{kind.__name__}-{digest[:16]}.json"


def _read_record[R: Record](kind: type[R], folder: Path | None, file_name: str) -> R | None:
    if folder is None or (folder, file_name) in _unsaved:
        record = _unsaved.get((folder, file_name))
        return record if isinstance(record, kind) else None
    file = folder / file_name
    try:
        return _read_file(kind, file)
    except UnreadableFile as error:
        if not kind.is_cache and file not in _warned_files:
            _warned_files.add(file)
            print(error, file=sys.stderr)
        return None


def _read_file[R: Record](kind: type[R], file: Path) -> R | None:
    remedy = (
        "This record of your progress is kept, but does not count. Restore it from a backup, "
        "update labkit, or do that step again."
    )
    return read_stored(file, kind, remedy)


def _keep_if_unreadable(kind: type[Record], file: Path) -> None:
    """Move an unreadable file out of the way of a change, or raise `OSError`."""
    if kind.is_cache:
        return
    try:
        _read_file(kind, file)
    except UnreadableFile:
        kept_file = file.parent / UNREADABLE / f"{file.name}.{uuid.uuid4().hex[:8]}"
        kept_file.parent.mkdir(exist_ok=True)
        file.rename(kept_file)
        print(
            f"labkit cannot read the record {file}, and keeps it as {kept_file}.", file=sys.stderr
        )
