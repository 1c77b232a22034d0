"""Builds the site.

Everything is made from a handout, so the site cannot reveal what a handout would not.
"""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Callable, Collection
from pathlib import Path

from labkit.catalog import Course, CourseError, Lab, Unit, read_course
from labkit.course import handout
from labkit.site import book, execution, links, lite, pyodide

MARKER = ".labkit-site"  # in a folder that the next build may replace


def build(
    course: Course,
    target: Path,
    cache: Path,
    *,
    only: Collection[str] = (),
    week: int | None = None,
    self_study: bool = False,
    distribution: Path | None = None,
    report: Callable[[str], None] = print,
) -> None:
    """Build the site of the current course in the folder `target`, replacing an earlier site there.

    cache: the folder for downloads and executed notebooks. only: the numbers of the units and the
    names of the labs to include; by default all. week, self_study: as for a handout. distribution:
    the folder of Pyodide's full distribution, which has matplotlib. report: is called with a line
    of progress. Raises `CourseError`, and leaves `target` as it was, if that holds other files, a
    download or a notebook fails, or the book has a warning or a dead link.
    """
    _check_target(course, target)
    chosen = _selection(course, only, week)
    with tempfile.TemporaryDirectory(prefix="labkit-site-") as folder:
        work = Path(folder).resolve()
        site = work / "site"
        sources = work / "book"
        report("Collecting Python and its packages for the browser")
        pyodide.assemble(work / "pyodide", cache, distribution)
        handout.write(course, work / "handout", week=week, self_study=self_study, hide_answers=True)
        public = read_course(work / "handout")
        entries = [entry for entry in public.entries if entry.package in chosen]
        executed = execution.executed_units(public, entries, cache / "notebooks", report)
        for entry in public.entries:
            if entry not in entries:
                entry.notebook.unlink(missing_ok=True)
        report("Building the book")
        figures = book.write_sources(public, entries, executed, sources)
        book.render(sources, site, course.title)
        report("Building JupyterLite")
        lite.build(public, figures, site / "lite", work, cache)
        links.resolve(site, sources, course.root)
        _install(site, target)


def _selection(course: Course, only: Collection[str], week: int | None) -> set[str]:
    """The packages of the units and labs that the site includes."""
    due: dict[str, Unit | Lab] = {
        str(entry.number) if isinstance(entry, Unit) else entry.name: entry
        for entry in course.entries
        if week is None or entry.week <= week
    }
    names = [str(int(name)) if name.isdecimal() else name for name in only]
    if unknown := [name for name in names if name not in due]:
        until = f" up to week {week}" if week else ""
        raise CourseError(
            f"there is no unit or lab {unknown[0]!r}{until}. Choose among: {', '.join(due)}."
        )
    return {due[name].package for name in names or due}


def _check_target(course: Course, target: Path) -> None:
    published = [course.root / name for name in (*handout.FOLDERS, *course.include)]
    if course.root.is_relative_to(target.resolve()) or any(
        map(target.resolve().is_relative_to, published)
    ):
        raise CourseError(
            f"{target} overlaps with the course's own files. Choose a separate folder for the site."
        )
    if target.exists() and not (
        target.is_dir() and ((target / MARKER).exists() or not _replaceable(target))
    ):
        raise CourseError(
            f"{target} exists and is not a site that labkit has built. Choose a new or empty "
            "folder."
        )


def _replaceable(target: Path) -> list[Path]:
    """What a folder holds, except what belongs to its host: a repository and a custom domain."""
    return [path for path in target.iterdir() if path.name not in (".git", "CNAME")]


def _install(site: Path, target: Path) -> None:
    target.mkdir(parents=True, exist_ok=True)
    for path in _replaceable(target):
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink()
    (target / MARKER).touch()
    shutil.copytree(site, target, dirs_exist_ok=True)
