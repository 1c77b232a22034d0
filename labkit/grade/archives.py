"""Lists the files of a download, which is a folder, a zip or one file.

Nothing is ever extracted to disk.
"""

import io
import re
import stat
import time
import unicodedata
import zipfile
import zlib
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path, PurePosixPath

from labkit.errors import LabkitError

FILE_LIMIT = 100 << 20  # bytes of one notebook, with its outputs
ENTRY_LIMIT = 100_000  # files in an archive
EXPANSION = 100  # how many times its own size an archive may hold, beyond FILE_LIMIT


class UnreadableFile(LabkitError):
    """A file or an archive that cannot be read, or is refused."""


@dataclass(frozen=True)
class File:
    """A file in a download.

    path: where it is there. time: when it was modified, in seconds since 1970. read: returns its
    bytes, and raises `UnreadableFile`.
    """

    path: PurePosixPath
    time: float
    read: Callable[[], bytes]


def files_in(source: Path) -> list[File]:
    """The files in a folder or a zip, without hidden ones and checkpoints. Raises `LabkitError`."""
    if source.is_dir():
        paths = (
            path
            for path in sorted(source.rglob("*"))
            if path.is_symlink() or not path.is_dir() or _is_empty(path)
        )
        found = [on_disk(path, path.relative_to(source).as_posix()) for path in paths]
        return [file for file in found if not _is_litter(file.path)]
    try:
        return list(members(source, source.stat().st_size))
    except UnreadableFile as error:
        raise LabkitError(f"{source} was not graded: {error}") from None


def _is_empty(folder: Path) -> bool:
    with suppress(OSError):
        return all(_is_litter(PurePosixPath(path.name)) for path in folder.iterdir())
    return True


def on_disk(path: Path, name: str) -> File:
    """The file at `path`, under this name in the download."""
    return File(_normalized(name), path.lstat().st_mtime, partial(_read_file, path))


def _read_file(path: Path) -> bytes:
    try:
        status = path.lstat()
        if not stat.S_ISREG(status.st_mode):
            raise UnreadableFile(
                "the folder is empty" if path.is_dir() and not path.is_symlink() else "it is a link"
            )
        _limit(status.st_size)
        return path.read_bytes()
    except OSError as error:
        raise UnreadableFile(f"the file cannot be read: {error.strerror}") from None


def _limit(size: int) -> None:
    if size > FILE_LIMIT:
        raise UnreadableFile(
            f"the file is larger than {FILE_LIMIT >> 20} MB; its outputs must be cleared"
        )


def members(archive: Path | io.BytesIO, size: int) -> Iterator[File]:
    """The files in a zip of `size` bytes.

    Raises `UnreadableFile` if it is damaged, names a path outside its folder, or expands beyond all
    reason.
    """
    try:
        opened = zipfile.ZipFile(archive)
    except (zipfile.BadZipFile, OSError, ValueError, NotImplementedError):
        raise UnreadableFile("the zip is damaged or incomplete; download it again") from None
    entries = [entry for entry in opened.infolist() if not entry.is_dir()]
    total = sum(entry.file_size for entry in entries)
    if len(entries) > ENTRY_LIMIT or total > FILE_LIMIT + EXPANSION * size:
        raise UnreadableFile(
            f"the zip would expand to {len(entries):,} files and {total >> 20:,} MB"
        )
    for entry in entries:
        path = _normalized(_name(entry).replace("\\", "/"))
        if path.is_absolute() or ".." in path.parts or re.match(r"[A-Za-z]:", str(path)):
            raise UnreadableFile(
                f"the zip holds the path {str(path)!r:.80}, which leads out of its folder"
            )
        if path.parts and not _is_litter(path):
            yield File(
                path,
                time.mktime((*entry.date_time, 0, 0, -1)),
                partial(_read_member, opened, entry),
            )


def _name(entry: zipfile.ZipInfo) -> str:
    """Some programs write UTF-8 without saying so."""
    with suppress(UnicodeError):
        return (
            entry.filename if entry.flag_bits & 0x800 else entry.filename.encode("cp437").decode()
        )
    return entry.filename


def _read_member(archive: zipfile.ZipFile, entry: zipfile.ZipInfo) -> bytes:
    _limit(entry.file_size)
    # Python does not bound the others
    if entry.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
        raise UnreadableFile("the zip uses an unusual compression method; extract it by hand")
    try:
        with archive.open(entry) as file:
            return file.read(entry.file_size + 1)  # with a size, it never inflates more than that
    except (zipfile.BadZipFile, zlib.error, EOFError, OSError, RuntimeError, ValueError):
        raise UnreadableFile("the file is damaged or encrypted in its zip") from None


def _normalized(name: str) -> PurePosixPath:
    """A file's name need not be text, and macOS writes accents as separate characters."""
    return PurePosixPath(unicodedata.normalize("NFC", name.encode("utf-8", "replace").decode()))


def _is_litter(path: PurePosixPath) -> bool:
    litter = ("__MACOSX", "__pycache__", "Thumbs.db", "desktop.ini")
    return any(part.startswith(".") or part in litter for part in path.parts)
