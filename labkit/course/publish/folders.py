"""Finds the copy of a course that a learner already has, so that they never get a second one."""

import os
from contextlib import suppress
from pathlib import Path

import click

from labkit.catalog import CourseError
from labkit.catalog.course import FILE
from labkit.course.files.generated import RELEASE_MANIFEST
from labkit.course.files.manifest import MANIFEST
from labkit.course.files.work import write_atomically
from labkit.course.updates.state import STATE

DEFAULT_FOLDER = "labkit-work"
CONFIG_VARIABLE = "LABKIT_CONFIG_DIR"
# From a home folder, this reaches Documents/my-course, and still takes no noticeable time.
_SEARCH_DEPTH = 2


def default_folder(here: Path, handout: Path | None = None) -> Path:
    """Return the folder that `labkit start` opens if it is given none.

    That is the copy around `here`, or else the one below it, or else the one that was opened last.
    Only a learner who has none gets a new one. In a course's source, only copies inside it count.

    Args:
        here: The working directory.
        handout: What `--from` names, which is not the learner's copy.

    Raises:
        CourseError: There are several copies below `here`.
    """
    course = enclosing_course(here)
    if course is not None and not is_source(course):
        return course

    top = course or here
    last = _last_opened()
    below = [folder for folder in _subfolders(top) if folder != handout]
    started = set(filter(is_started, below))
    if last is not None and last.is_relative_to(top):
        started.add(last)
    if started:
        return _only_one(sorted(started))
    if course is not None:
        return course / DEFAULT_FOLDER
    if last is not None:
        return last
    # A learner may work in a handout that they have unzipped. One near a source is being published.
    unzipped = list(filter(_is_handout, below))
    if unzipped and not any(map(is_source, below)):
        return _only_one(unzipped)
    return here / DEFAULT_FOLDER


def _only_one(copies: list[Path]) -> Path:
    if len(copies) > 1:
        commands = "".join(f'\n  labkit start "{folder}"' for folder in copies)
        raise CourseError(f"There are several courses here. Name the one to open:{commands}")
    return copies[0]


def _subfolders(top: Path) -> list[Path]:
    """List the visible folders down to `_SEARCH_DEPTH`, except those inside a course."""
    folders: list[Path] = []
    parents = [top]
    for _ in range(_SEARCH_DEPTH):
        children = [child for parent in parents for child in _children(parent)]
        folders += children
        parents = [child for child in children if not os.path.isfile(child / FILE)]
    return sorted({folder.resolve() for folder in folders})


def _children(folder: Path) -> list[Path]:
    try:
        paths = list(folder.iterdir())
    except OSError:
        return []
    return [path for path in paths if not path.name.startswith(".") and os.path.isdir(path)]


# Unlike the methods of `Path`, `os.path.isfile` accepts a folder that the user may not read.
def _is_handout(folder: Path) -> bool:
    return os.path.isfile(folder / MANIFEST) or is_started(folder)


def is_started(folder: Path) -> bool:
    """Return whether `labkit start` has made or updated a folder."""
    return os.path.isfile(folder / STATE)


def remember(folder: Path) -> None:
    """Note the copy that is being opened, if the user's settings can be written."""
    if is_source(folder):
        return
    with suppress(OSError):
        write_atomically(_last_opened_file(), os.fsencode(folder))


def _last_opened() -> Path | None:
    try:
        folder = Path(os.fsdecode(_last_opened_file().read_bytes()))
    except OSError, ValueError:
        return None
    return folder if folder.is_absolute() and _is_handout(folder) else None


def _last_opened_file() -> Path:
    return Path(os.environ.get(CONFIG_VARIABLE) or click.get_app_dir("labkit"), "last-course")


def enclosing_course(folder: Path) -> Path | None:
    """Return the nearest folder with a course, from `folder` upwards."""
    for candidate in (folder, *folder.parents):
        if (candidate / FILE).is_file():
            return candidate
    return None


def is_source(course: Path) -> bool:
    """Return whether a course's folder is the author's original rather than a copy for learners."""
    return os.path.isfile(course / RELEASE_MANIFEST) and not os.path.isfile(course / MANIFEST)
