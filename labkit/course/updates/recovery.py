"""Restores the files that an interrupted save has damaged.

Jupyter saves NAME by copying it to `.~NAME`, overwriting NAME in place, and deleting the copy. A
killed server or a full disk can leave either file empty or truncated. Later saves overwrite both
that copy and the checkpoint, so recovery moves them to the backups.

This is not part of an update's transaction, because it must succeed without a handout and on a full
disk. Each step is a renaming, or falls back on one, so it is safe to interrupt.
"""

import glob
import os
import time
from itertools import count
from pathlib import Path

from labkit.course.files.manifest import Manifest, digest
from labkit.course.files.work import BACKUPS, files_in, short_path, write_atomically
from labkit.course.updates.notebooks import parse_notebook
from labkit.course.updates.state import State

_SAFETY_PREFIX = ".~"
# What students edit in Jupyter. Other programs, such as LibreOffice, use that prefix for locks.
_EDITED_SUFFIXES = (".ipynb", ".py", ".md", ".txt")
# A save that a running server is still making looks like an interrupted one. It gets this many
# seconds to finish, of which a notebook of the course needs a fraction.
_SAVE_DURATION = 1.0


class Recovery:
    """Recovers the files of a folder, which the caller has locked.

    Args:
        folder: The student's folder.
        manifest: The manifest of its handout, if it has one.
        state: The folder's state.
    """

    def __init__(self, folder: Path, manifest: Manifest | None, state: State):
        self._folder = folder
        self._former_paths = state.former_paths
        self._released_digests = set(manifest.files.values()) if manifest else set()
        notebooks = manifest.editable_notebooks() if manifest else {}
        self._id_of = {folder / path: notebook_id for notebook_id, path in notebooks.items()}

    def run(self) -> list[str]:
        """Recover the course's notebooks and the student's own files, and return the notices."""
        files = set(self._id_of)
        for file in files_in(self._folder):
            if file.name.startswith(_SAFETY_PREFIX) and file.suffix in _EDITED_SUFFIXES:
                files.add(file.with_name(file.name.removeprefix(_SAFETY_PREFIX)))
            elif file.suffix == ".ipynb":
                files.add(file)

        notices = []
        for file in sorted(files):
            try:
                notices.append(self._recover(file))
            except OSError as error:
                if os.path.exists(_safety_copy(file)):
                    notices.append(
                        f"A save of {self._name(file)} was interrupted, and recovery has failed: "
                        f"{error.strerror}. Before you open it, copy the hidden file "
                        f"{self._name(_safety_copy(file))}, which may hold your work."
                    )
        return [notice for notice in notices if notice]

    def _recover(self, file: Path) -> str:
        """Recover one file if it needs that, and return a notice or ""."""
        if file.is_symlink() or file.is_dir():
            return ""
        _wait_for_save(file)
        safety_copy = _safety_copy(file)
        if not safety_copy.exists():
            if not file.exists():  # Removing a notebook is how a student asks for a fresh one.
                return self._keep_copies(file, {"checkpoint": _checkpoint(file)})
            if self._is_readable(file):
                return ""

        if self._is_readable(file) and not _is_cut_short(file, safety_copy):
            # Jupyter was stopped before it began to overwrite the file, or after it had finished.
            if _content(file).startswith(_content(safety_copy)):
                safety_copy.unlink(missing_ok=True)
            newest = self._newest([file, safety_copy])
        else:
            newest = self._newest([safety_copy, *self._earlier_copies(file)])
        if newest is None or newest == file:
            return self._keep_copies(file, {"last-save": safety_copy})
        return self._restore(file, newest)

    def _earlier_copies(self, file: Path) -> list[Path]:
        """List a file's checkpoints and backups, including those from before a renumbering."""
        paths = [self._name(file)]
        for path, former in self._former_paths.items():
            if former.notebook_id == self._id_of.get(file):
                paths.append(path)
        copies = []
        for path in paths:
            copies.append(_checkpoint(self._folder / path))
            copies += sorted(self._folder.glob(f"{BACKUPS}/*/{glob.escape(path)}"), reverse=True)
        return copies

    def _newest(self, copies: list[Path]) -> Path | None:
        """Return the newest readable copy, the first among equals. An untouched one comes last."""
        return max(
            filter(self._is_readable, copies),
            key=lambda copy: (self._may_hold_work(copy), copy.stat().st_mtime),
            default=None,
        )

    def _restore(self, file: Path, source: Path) -> str:
        descriptions = {
            _safety_copy(file): "your last complete save",
            _checkpoint(file): "Jupyter's checkpoint",
        }
        if not self._may_hold_work(source):
            descriptions[source] = "a blank copy, because no readable copy held any work"
        kept_files = self._set_aside(file, {"replaced": file})
        try:
            write_atomically(file, source.read_bytes())
        except OSError:  # The disk is full.
            source.replace(file)
        jupyters_copies = {"last-save": _safety_copy(file), "checkpoint": _checkpoint(file)}
        kept_files += self._set_aside(file, jupyters_copies)
        _safety_copy(file).unlink(missing_ok=True)  # If it is still there, it holds no work.

        notice = (
            f"Your {self._name(file)} was damaged or incomplete, so it was restored from "
            f"{descriptions.get(source, self._name(source))}. Check it for your latest changes."
        )
        if kept_files:
            notice += f" Its copies are kept: {', '.join(kept_files)}."
        return notice

    def _keep_copies(self, file: Path, copies: dict[str, Path]) -> str:
        kept_files = self._set_aside(file, copies)
        if not kept_files:
            return ""
        return (
            f"Jupyter had another copy of your {self._name(file)}. If you miss some work, look in "
            f"{', '.join(kept_files)}."
        )

    def _set_aside(self, file: Path, copies: dict[str, Path]) -> list[str]:
        """Move labelled copies of a file out of Jupyter's reach, and return their new paths."""
        return [
            self._name(copy.replace(self._place_for(file, label)))
            for label, copy in copies.items()
            if self._may_hold_work(copy)
        ]

    def _place_for(self, file: Path, label: str) -> Path:
        """Return a free path in the backups, or beside the file if no folder can be created."""
        first_name = f"{time.strftime('%Y-%m-%d-%H%M%S')}-{label}"
        name = first_name
        numbers = count(2)
        while True:
            place = self._folder / BACKUPS / name / self._name(file)
            try:
                place.parent.mkdir(parents=True, exist_ok=True)
            except OSError:
                place = file.with_stem(f"{file.stem}-{name}")
            if not place.exists():
                return place
            name = f"{first_name}_{next(numbers)}"

    def _is_readable(self, file: Path) -> bool:
        content = _content(file)
        if file.suffix == ".ipynb" and digest(content) not in self._released_digests:
            return parse_notebook(content) is not None
        return bool(content)

    def _may_hold_work(self, file: Path) -> bool:
        content = _content(file)
        return bool(content) and digest(content) not in self._released_digests

    def _name(self, file: Path) -> str:
        return short_path(file, self._folder)


def _is_cut_short(file: Path, complete_file: Path) -> bool:
    """Return whether a file is only the beginning of another. A text file can be read even so."""
    content = _content(file)
    complete_content = _content(complete_file)
    return content != complete_content and complete_content.startswith(content)


def _wait_for_save(file: Path) -> None:
    if _safety_copy(file).exists() and file.exists():
        age = abs(time.time() - file.stat().st_mtime)  # A file server's clock may be ahead.
        time.sleep(max(_SAVE_DURATION - age, 0))


def _safety_copy(file: Path) -> Path:
    return file.with_name(_SAFETY_PREFIX + file.name)


def _checkpoint(file: Path) -> Path:
    return file.parent / ".ipynb_checkpoints" / f"{file.stem}-checkpoint{file.suffix}"


def _content(file: Path) -> bytes:
    return file.read_bytes() if file.is_file() else b""
