"""Where a learner's handout comes from if no instructor provides one."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from labkit.catalog import CourseError, stock_folder, use_course
from labkit.catalog.course import FILE
from labkit.catalog.stock import PACKAGED
from labkit.course.files.generated import Files
from labkit.course.files.manifest import read_manifest
from labkit.course.publish import handout
from labkit.course.publish.folders import enclosing_course, is_source
from labkit.course.updates.state import SELF_STUDY


def default_source(folder: Path) -> str:
    """Return the source of a new copy: the course that contains it, or else the stock course."""
    course = enclosing_course(folder)
    if course and is_source(course):
        return f"{SELF_STUDY}{course}"
    return SELF_STUDY


def course_folder(source: str) -> Path:
    """Return the folder of the course that a self-study copy's source names."""
    path = source.removeprefix(SELF_STUDY)
    return Path(path).resolve() if path else stock_folder()


def is_packaged(source: str) -> bool:
    """Return whether a copy's source is the course inside an installed labkit.

    A learner is never sent to that folder, which may be in a cache that uv can delete.
    """
    return source.startswith(SELF_STUDY) and course_folder(source) == PACKAGED


def build(source: str, folder: Path) -> Files:
    """Build the handout for the self-study copy in `folder`.

    Raises:
        CourseError: The course is missing or unusable.
    """
    course = course_folder(source)
    if not (course / FILE).is_file():
        raise CourseError("That course no longer exists.")
    # Building runs the course's code, so a folder that someone sent must not supply its own.
    if source != SELF_STUDY and course.is_relative_to(folder):
        raise CourseError("A folder cannot be updated from a course inside it.")
    previous = None
    with suppress(CourseError):  # The update replaces a damaged manifest.
        previous = read_manifest(folder)
    return handout.build(
        use_course(course),
        self_study=True,
        hide_answers=True,
        worked_answers=is_packaged(source),
        previous=previous,
    )
