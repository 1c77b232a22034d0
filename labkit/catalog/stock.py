"""Locates the installed library and the stock course, which is the course that ships with it."""

from pathlib import Path

from labkit.catalog.course import FILE, CourseError, source_files

PACKAGED = Path(__file__).resolve().parents[1] / "stock"  # exists only in an installed wheel


def library_files() -> dict[str, Path]:
    """Return the library's files, keyed by their paths in a wheel, without the stock course."""
    package = PACKAGED.parent
    files = [path for path in source_files(package) if not path.is_relative_to(PACKAGED)]
    return {path.relative_to(package.parent).as_posix(): path for path in files}


def stock_folder() -> Path:
    """Return the folder that holds the stock course and `docs/`.

    This is a data folder in an installed wheel, and otherwise the root of the clone. Only commands
    that are asked for the stock course call this; `find_course` never falls back on it.

    Raises:
        CourseError: This installation has no stock course.
    """
    clone = PACKAGED.parents[1]
    if (PACKAGED / FILE).is_file():
        return PACKAGED
    if (clone / FILE).is_file() and (clone / "hatch_build.py").is_file():
        return clone
    raise CourseError(
        "this installation of labkit has no stock course. Install it from a complete clone or "
        "its wheel."
    )
