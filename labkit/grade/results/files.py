"""Writes the grader's files, under names that every file system accepts."""

import hashlib
import re
import tempfile
from pathlib import Path

from labkit.course.files.work import write_atomically
from labkit.errors import LabkitError

MAX_NAME_LENGTH = 50  # Windows limits a whole path to 260 characters.
WINDOWS_DEVICE = re.compile(r"(con|prn|aux|nul|com\d|lpt\d) *(\..*)?", re.IGNORECASE)


def write_file(path: Path, content: bytes | str) -> None:
    """Replace a file in one step. A text is written as UTF-8.

    Only its owner can read the file, because it may hold marks or secret seeds.

    Raises:
        LabkitError: The file cannot be written.
    """
    if isinstance(content, str):
        content = content.encode(errors="replace")
    try:
        write_atomically(path, content, is_private=True)
    except OSError as error:
        raise _cannot_change(path, error) from None


def make_writable_folder(folder: Path) -> None:
    """Create a folder if it is missing, and raise `LabkitError` unless it accepts new files."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
        tempfile.TemporaryFile(dir=folder).close()
    except OSError as error:
        raise _cannot_change(folder, error) from None


def remove_file(path: Path) -> None:
    """Remove a file if it exists, or raise `LabkitError`."""
    try:
        path.unlink(missing_ok=True)
    except OSError as error:
        raise _cannot_change(path, error) from None


def _cannot_change(path: Path, error: OSError) -> LabkitError:
    return LabkitError(
        f"{path} cannot be written ({error.strerror}). Close it if a spreadsheet has it open, or "
        "check the folder and the disk's space. Then run the same command again."
    )


def file_name(student: str) -> str:
    """Return a name for a student's file that no other id gets, even where case is ignored."""
    name = re.sub(r"[^\w.@ -]", "_", student).strip(". ")[:MAX_NAME_LENGTH]
    if WINDOWS_DEVICE.fullmatch(name):
        name = f"_{name}"
    if name and name == student == student.casefold():
        return name
    digest = hashlib.sha256(student.encode(errors="replace")).hexdigest()
    return f"{name}-{digest[:6]}"
