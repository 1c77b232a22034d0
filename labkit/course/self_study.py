"""A learner's own copy of a course, which `labkit start` creates and keeps up to date."""

from __future__ import annotations

from pathlib import Path

from labkit.catalog import stock_folder, use_course
from labkit.catalog.course import FILE
from labkit.course import handout, release
from labkit.course.generated import Changes

DEFAULT = "labkit-work"
# marks a copy, and holds the folder of its course; empty for the stock course
ORIGIN = ".labkit-origin"


def default_folder(here: Path) -> Path:
    """The folder to open from the working directory `here`: the handout or copy around it, or else
    `DEFAULT`.
    """
    around = _course_around(here)
    if around is None:
        return here / DEFAULT
    return around / DEFAULT if (around / release.MANIFEST).exists() else around


def prepare(folder: Path) -> Changes | None:
    """Create or update a self-study copy in `folder`.

    A file that the learner has changed is never overwritten.

    A new copy is made of the course whose source contains `folder`, or else of the stock course.
    Returns None, and changes nothing, if `folder` is an instructor's handout or another course, or
    if its source has gone. Raises `CourseError` if it holds other files, and `OSError` if it cannot
    be written.
    """
    folder = folder.resolve()
    if (folder / ORIGIN).is_file():
        origin = (folder / ORIGIN).read_text("utf-8").strip()
    elif (folder / FILE).exists():
        return None
    else:
        around = _course_around(folder)
        origin = str(around) if around and (around / release.MANIFEST).exists() else ""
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


def _course_around(folder: Path) -> Path | None:
    return next((one for one in (folder, *folder.parents) if (one / FILE).is_file()), None)
