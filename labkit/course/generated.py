"""Writes generated files without overwriting anyone's work.

A manifest in the target folder records the digest of each file as it was generated. A file is
replaced or removed only while it still has that digest.
"""

from __future__ import annotations

import json
import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from labkit.catalog import CourseError
from labkit.course.manifest import digest

Files = dict[str, bytes]  # contents by POSIX path, relative to the course's folder
# The digest of each file as it was generated. None marks a file that is no longer generated.
_Digests = dict[str, str | None]


class Changes(NamedTuple):
    """The paths that an update affects.

    Attributes:
        written: The files that were created or replaced.
        removed: The files that are no longer generated.
        edited: The files that were changed by hand, and for which no update was due.
        conflicts: The files that were changed by hand, and so did not get their update.
    """

    written: list[str]
    removed: list[str]
    edited: list[str]
    conflicts: list[str]


def update(
    folder: Path,
    files: Mapping[str, bytes],
    manifest: str,
    *,
    prune: bool = True,
    dry_run: bool = False,
) -> Changes:
    """Bring the generated files in a folder up to date.

    Args:
        folder: The target folder.
        files: The contents that the files should have.
        manifest: The manifest's file name. A handout has its own manifest among `files`.
        prune: Whether to remove the files that were generated earlier and are not among `files`.
        dry_run: Only report the changes, without making them.

    Raises:
        CourseError: The manifest is damaged.
        OSError: A file cannot be written.
    """
    digests = _read_manifest(folder / manifest)
    names = {*files, *digests} if prune else set(files)
    names.discard(manifest)

    changes = Changes(written=[], removed=[], edited=[], conflicts=[])
    for name in sorted(names):
        path = folder / name
        previous_digest = digests.get(name)
        wanted_digest = digest(files[name]) if name in files else None
        current_digest = digest(path.read_bytes()) if path.exists() else None

        if current_digest == wanted_digest:
            digests[name] = wanted_digest
        elif (
            current_digest is None or current_digest == previous_digest
        ):  # nobody's work can be lost
            digests[name] = wanted_digest
            affected_names = changes.removed if wanted_digest is None else changes.written
            affected_names.append(name)
        elif wanted_digest == previous_digest:
            changes.edited.append(name)
        else:
            changes.conflicts.append(name)

    if not dry_run:
        _apply_changes(changes, folder, files, folder / manifest, digests)
    return changes


def _apply_changes(
    changes: Changes, folder: Path, files: Mapping[str, bytes], manifest: Path, digests: _Digests
) -> None:
    if not manifest.exists():
        # Mark the folder as generated at once, so that an interrupted first run can be resumed.
        _write_atomically(manifest, files.get(manifest.name, b"{}\n"))
    for name in changes.written:
        _write_atomically(folder / name, files[name])
    for name in changes.removed:
        _remove_file(folder, name)

    if manifest.name in files:
        _write_atomically(manifest, files[manifest.name])
        return
    remaining_digests = {
        name: digest for name, digest in sorted(digests.items()) if digest is not None
    }
    _write_atomically(manifest, json.dumps(remaining_digests, indent=0).encode() + b"\n")


def _read_manifest(path: Path) -> _Digests:
    if not path.exists():
        return {}
    folder = path.parent.resolve()
    with suppress(ValueError, TypeError):
        digests = dict(json.loads(path.read_bytes()))
        digests = digests.get("files", digests)  # a handout's manifest has further fields
        # An update may delete the listed files, so none may lie outside the folder.
        if all((folder / name).resolve().is_relative_to(folder) for name in digests):
            return digests
    raise CourseError(
        f"{path}, the list of generated files, is corrupt. Replace its contents with {{}}."
    )


def _write_atomically(path: Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_name(f".{path.name}.new")
    draft.write_bytes(content)
    os.replace(draft, path)


def _remove_file(folder: Path, name: str) -> None:
    """Remove a file, its compiled copies, and the folders that become empty."""
    path = folder / name
    for file in (path, *path.parent.glob(f"__pycache__/{path.stem}.*.pyc")):
        file.unlink()
    for relative_parent in Path(name).parents[:-1]:  # the last one is the target folder itself
        parent = folder / relative_parent
        if not any(parent.iterdir()):
            parent.rmdir()
