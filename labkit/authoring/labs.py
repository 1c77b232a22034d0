"""Loads the checks and the reference answer of a lab in the current course."""

from __future__ import annotations

import hashlib
import os
import re
import sys
import traceback
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from labkit.authoring.exercise import Exercise
from labkit.catalog import Course, CourseError, Lab, Unit, cells, current_course, import_file
from labkit.catalog.course import public_files


def load(name: str) -> Exercise:
    """The checks of the lab `name`, with its parts scaled to the points that `course.toml` gives
    it.

    Raises `CourseError` if there is no such lab, or its `checks.py` is missing or cannot be
    imported.
    """
    lab = current_course().lab(name)
    file = lab.folder / "checks.py"
    if not file.is_file():
        raise CourseError(
            f"{file} is missing. The lab {name!r} is handed out in week {lab.week}: if you are a "
            "student, get the latest handout. If you wrote the course, restore the file or "
            "correct the lab's entry in course.toml."
        )
    exercise = getattr(import_file(lab, "checks"), "exercise", None)
    if not isinstance(exercise, Exercise):
        raise CourseError(
            f"{file} does not define `exercise`. End it with `exercise = Exercise(title, nodes, "
            "parts)`."
        )
    return replace(exercise if lab.points is None else exercise.scaled(lab.points), name=name)


def reference_source(lab: Lab) -> str:
    """The given cells and the solution cells of the solved notebook.

    Raises `CourseError` if it is missing.
    """
    return "\n\n\n".join(cells.read_sources(lab.solved))


def version(name: str) -> str:
    """A digest of what decides a lab's grades: its points, the files that it uses, and the answers
    to earlier labs.
    """
    course = current_course()
    lab = course.lab(name)
    earlier = course.prerequisites(lab)
    digest = hashlib.sha256(repr(lab.points).encode())
    for file in (
        file for one in with_imported(course, [*earlier, lab]) for file in public_files(one)
    ):
        digest.update(file.name.encode() + b"\0" + file.read_bytes())
    for one in earlier:
        digest.update(reference_source(one).encode() if one.solved.is_file() else b"")
    return digest.hexdigest()[:12]


def with_imported(course: Course, labs: Sequence[Lab]) -> list[Unit | Lab]:
    """These labs, and the labs and units from whose folders they may import, directly or
    indirectly.
    """
    found: list[Unit | Lab] = list(labs)
    for owner in found:  # it grows meanwhile
        text = "".join(
            file.read_text("utf-8", "replace")
            for file in public_files(owner)
            if file.suffix == ".py"
        )
        imports = " ".join(re.findall(r"(?:from|import) +(?:\.\.|labkit\.(?:labs|units)).*", text))
        names = set(re.findall(r"\w+", imports))
        found += [
            one
            for one in course.entries
            if one not in found and one.package.rpartition(".")[2] in names
        ]
    return found


def place_in_lab(error: BaseException) -> str:
    """The innermost line of a lab or of a protocol's invariants on the way to an exception; else
    its own line.
    """
    frames = traceback.extract_tb(error.__traceback__)
    package = Path(__file__).resolve().parents[1]
    while error.__cause__ is not None:
        error = error.__cause__
        frames += traceback.extract_tb(error.__traceback__)
    library = (f"{package}{os.sep}", sys.prefix, sys.base_prefix, "<")
    protocols = str(package / "protocols")
    own = [
        one
        for one in frames
        if one.filename.startswith(protocols) or not one.filename.startswith(library)
    ]
    frame = (own or frames)[-1]
    return f"{'/'.join(Path(frame.filename).parts[-2:])}, line {frame.lineno}"
