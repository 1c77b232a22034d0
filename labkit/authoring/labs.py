"""Loads the checks of a lab in the current course."""

from __future__ import annotations

import os
import sys
import traceback
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from types import ModuleType
from weakref import WeakKeyDictionary

from labkit.authoring.exercise import Exercise
from labkit.catalog import CourseError, current_course, import_file
from labkit.engine.data.course_modules import COURSE_PACKAGES

_imported_content: WeakKeyDictionary[ModuleType, bytes] = WeakKeyDictionary()


def load(name: str) -> Exercise:
    """Load the checks of a lab, with its parts scaled to the points given in `course.toml`.

    Raises:
        CourseError: There is no such lab, or its `checks.py` is missing or cannot be imported.
    """
    points = current_course().lab(name).points
    exercise = load_unscaled(name)
    return exercise if points is None else exercise.scaled(points)


def load_unscaled(name: str) -> Exercise:
    """Load the checks of a lab with the parts' own points, or raise what `load` does."""
    lab = current_course().lab(name)
    file = lab.folder / "checks.py"
    if not file.is_file():
        raise CourseError(
            f"{file} is missing. The lab {name!r} is handed out in week {lab.week}: if you are a "
            "student, get the latest handout. If you wrote the course, restore the file or "
            "correct the lab's entry in course.toml."
        )
    exercise = getattr(import_file(lab, "checks"), "exercise", None)
    imported_files()  # Note their content now, before an update can change it.
    if not isinstance(exercise, Exercise):
        raise CourseError(
            f"{file} does not define `exercise`. End it with `exercise = Exercise(title, nodes, "
            "parts)`."
        )
    return replace(exercise, name=name)


def imported_files() -> dict[Path, bytes]:
    """Return the course's files that this process has imported, with the content they had then.

    Python does not keep that content, so it is noted by the first call after the import.
    """
    prefixes = tuple(f"{package}." for package in COURSE_PACKAGES)
    files = {}
    for name, module in list(sys.modules.items()):
        if not name.startswith(prefixes) or not module.__file__:
            continue
        file = Path(module.__file__)
        with suppress(OSError):  # An update may have removed the file.
            if module not in _imported_content:
                _imported_content[module] = file.read_bytes()
            files[file] = _imported_content[module]
    return files


def place_in_lab(error: BaseException) -> str:
    """Return the file and line of a lab's code that led to an exception.

    The invariants of a protocol count as the lab's code. If the traceback has no such line, the
    result is the line that raised the exception.
    """
    frames = traceback.extract_tb(error.__traceback__)
    while error.__cause__ is not None:
        error = error.__cause__
        frames += traceback.extract_tb(error.__traceback__)

    lab_frames = [frame for frame in frames if _is_lab_code(frame.filename)]
    innermost_frame = (lab_frames or frames)[-1]
    short_path = "/".join(Path(innermost_frame.filename).parts[-2:])
    return f"{short_path}, line {innermost_frame.lineno}"


def _is_lab_code(filename: str) -> bool:
    library = Path(__file__).resolve().parents[1]
    if filename.startswith(str(library / "protocols")):
        return True
    # Code without a file, such as a cell, has a name in angle brackets.
    return not filename.startswith((f"{library}{os.sep}", sys.prefix, sys.base_prefix, "<"))
