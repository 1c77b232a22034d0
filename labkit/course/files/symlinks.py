"""Keeps symbolic links from redirecting what is copied out of a course, or written into a folder.

A link in a course could publish any file of the instructor's, and a link in a target folder could
overwrite one. So no link below either folder is followed. The folder itself may be a link.
"""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from labkit.catalog import CourseError


def refuse_links(root: Path, paths: Iterable[Path]) -> None:
    """Raise `CourseError` if one of these paths, or a folder between it and `root`, is a link."""
    checked_paths = {root}
    for path in paths:
        for step in (path, *path.parents):
            if step in checked_paths:
                break
            checked_paths.add(step)
            if step.is_symlink():
                raise CourseError(
                    f"{step} is a symbolic link to {step.readlink()}, and labkit does not follow "
                    "links. Remove it, or replace it with a copy."
                )


def refuse_links_in(root: Path, names: Iterable[str]) -> None:
    """Raise `CourseError` if these files or folders of `root` are links, or contain one."""
    for name in names:
        top = root / name
        refuse_links(root, [top])
        # Hidden files are never copied, and some editors mark an open file with a hidden link.
        links = [path for path in top.rglob("*") if path.is_symlink()]
        refuse_links(root, (link for link in links if not _is_hidden(link.relative_to(top))))


def _is_hidden(path: Path) -> bool:
    return any(name.startswith(".") for name in path.parts)
