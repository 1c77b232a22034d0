"""Writes generated files without overwriting anyone's work.

A manifest in the target folder records the digest of each file as it was generated. A file is
replaced or removed only while it still has that digest.
"""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from labkit.catalog import CourseError

Files = dict[str, bytes]  # by POSIX path, relative to the course's folder


class Changes(NamedTuple):
    """The paths that an update affects.

    edited: changed by hand, and no update was due. conflicts: changed by hand, so the update was
    not applied.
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
    """Bring the generated files in `folder` up to date.

    manifest: the manifest's file name. prune: remove the files that were generated earlier and are
    not among `files`. dry_run: only report. Raises `CourseError` if the manifest is damaged, and
    OSError if a file cannot be written.
    """
    recorded = _read_manifest(folder / manifest)
    changes = Changes([], [], [], [])
    for name in sorted({*files, *recorded} if prune else files):
        path = folder / name
        wanted = _digest(files[name]) if name in files else None
        found = _digest(path.read_bytes()) if path.exists() else None
        if found not in (wanted, recorded.get(name), None):
            (changes.edited if wanted == recorded.get(name) else changes.conflicts).append(name)
            continue
        if found != wanted:
            (changes.removed if wanted is None else changes.written).append(name)
        recorded[name] = wanted
    if not dry_run:
        # so that an interrupted first run can be resumed
        _write(folder / manifest, b"{}\n", replace=False)
        for name in changes.written:
            _write(folder / name, files[name])
        for name in changes.removed:
            _remove(folder, name)
        kept = {name: digest for name, digest in sorted(recorded.items()) if digest is not None}
        _write(folder / manifest, json.dumps(kept, indent=0).encode() + b"\n")
    return changes


def _digest(content: bytes) -> str:
    # git may convert line endings
    return hashlib.sha256(content.replace(b"\r\n", b"\n")).hexdigest()[:16]


def _read_manifest(path: Path) -> dict[str, str | None]:
    if not path.exists():
        return {}
    try:
        recorded = dict(json.loads(path.read_bytes()))
        inside = all(
            (path.parent / name).resolve().is_relative_to(path.parent.resolve())
            for name in recorded
        )
    except (ValueError, TypeError):
        inside = False
    if not inside:
        raise CourseError(
            f"{path}, the list of generated files, is corrupt. Replace its contents with {{}}."
        )
    return recorded


def _write(path: Path, content: bytes, replace: bool = True) -> None:
    """Write a file atomically."""
    if replace or not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        draft = path.with_name(f".{path.name}.new")
        draft.write_bytes(content)
        os.replace(draft, path)


def _remove(folder: Path, name: str) -> None:
    """Remove a file, its compiled copies, and the folders that become empty."""
    path = folder / name
    for file in (path, *path.parent.glob(f"__pycache__/{path.stem}.*.pyc")):
        file.unlink()
    for parent in (folder / parent for parent in Path(name).parents[:-1]):
        if not any(parent.iterdir()):
            parent.rmdir()
