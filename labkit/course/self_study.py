"""A learner's own copy of a course, which `labkit start` creates and keeps up to date."""

from __future__ import annotations

from pathlib import Path

from labkit.catalog import stock_folder, use_course
from labkit.catalog.course import FILE
from labkit.course import handout, release
from labkit.course.generated import Changes

DEFAULT_FOLDER = "labkit-work"
# This file marks a folder as a self-study copy. It holds the path of the course that was copied,
# and is empty for the stock course.
ORIGIN = ".labkit-origin"


def default_folder(here: Path) -> Path:
    """Return the folder that `labkit start` opens from the working directory `here`.

    Inside a handout or a self-study copy, it is that folder. Otherwise it is `DEFAULT_FOLDER`, in
    the enclosing course's source or else in the working directory.
    """
    course = _enclosing_course(here)
    if course is None:
        return here / DEFAULT_FOLDER
    if _is_source(course):
        return course / DEFAULT_FOLDER
    return course


def prepare(folder: Path) -> Changes | None:
    """Create or update a self-study copy, without overwriting any file that the learner changed.

    A new copy is made from the course whose source contains `folder`, or else from the stock
    course.

    Returns:
        The changes, or None if `folder` was left alone because it is an instructor's handout or
        another course, or because its source has gone.

    Raises:
        CourseError: The folder holds other files.
        OSError: The folder cannot be written.
    """
    folder = folder.resolve()
    if (folder / ORIGIN).is_file():
        origin = (folder / ORIGIN).read_text("utf-8").strip()
    elif (folder / FILE).exists():
        return None
    else:
        course = _enclosing_course(folder)
        origin = str(course) if course and _is_source(course) else ""

    source = Path(origin) if origin else stock_folder()
    if not (source / FILE).is_file():
        return None
    return handout.write(
        use_course(source),
        folder,
        self_study=True,
        hide_answers=True,
        extra={ORIGIN: origin.encode()},
    )


def _enclosing_course(folder: Path) -> Path | None:
    for candidate in (folder, *folder.parents):
        if (candidate / FILE).is_file():
            return candidate
    return None


def _is_source(course: Path) -> bool:
    """Return whether a course's folder is the author's original rather than a copy for learners."""
    return (course / release.MANIFEST).exists()
