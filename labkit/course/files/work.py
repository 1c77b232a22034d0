"""Lists and replaces the files in a student's folder."""

import os
import uuid
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

from labkit.catalog.course import FILE

BACKUPS = "backups"  # not hidden, because JupyterLab neither lists nor opens hidden files
# A subfolder with one of these is another course or a Python environment.
_MARKS_OF_FOREIGN_FOLDERS = (FILE, "pyvenv.cfg", "conda-meta")


def files_in(root: Path) -> Iterator[Path]:
    """Yield the files in a course's visible folders, except for the backups."""
    for folder, subfolders, names in os.walk(root):
        subfolders[:] = sorted(name for name in subfolders if not _is_set_apart(Path(folder, name)))
        for name in sorted(names):
            yield Path(folder, name)


def notebooks_in(root: Path) -> list[Path]:
    """Return the visible notebooks among `files_in(root)`."""
    return [file for file in files_in(root) if file.match("[!.]*.ipynb")]


def _is_set_apart(folder: Path) -> bool:
    if folder.name.startswith(".") or folder.name == BACKUPS:
        return True
    return any(os.path.exists(folder / name) for name in _MARKS_OF_FOREIGN_FOLDERS)


def short_path(file: Path, root: Path) -> str:
    """Return how a message names a file: relative to the course's folder, if it is in there."""
    return file.relative_to(root).as_posix() if file.is_relative_to(root) else str(file)


def url_of(file: Path, folder: Path) -> str:
    """Return the address with which a notebook in `folder` links to a file."""
    try:
        return quote(os.path.relpath(file, folder).replace(os.sep, "/"))
    except ValueError:  # On Windows, no relative path leads to another drive.
        return file.as_uri()


def write_atomically(file: Path, content: bytes, *, is_private: bool = False) -> None:
    """Replace a file in one step, or raise `OSError` and leave it as it is.

    Args:
        file: The file. Its folder is created if it is missing.
        content: The new content.
        is_private: Whether only the file's owner may read it.
    """
    file.parent.mkdir(parents=True, exist_ok=True)
    draft = file.with_name(f".{uuid.uuid4().hex}")  # unique, as kernels may write at the same time
    try:
        if is_private:
            draft.touch(mode=0o600)
        draft.write_bytes(content)
        os.replace(draft, file)
    except OSError as error:  # It names the draft, or on a full disk no file at all.
        raise OSError(error.errno, error.strerror, str(file)) from None
    finally:
        draft.unlink(missing_ok=True)
