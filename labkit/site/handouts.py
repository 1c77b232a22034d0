"""The handout that a site offers for `labkit start --from`."""

from collections.abc import Collection
from pathlib import Path

import msgspec

from labkit.catalog import Lab, Unit
from labkit.course.files.generated import Files
from labkit.course.files.manifest import MANIFEST, decode_manifest, encode_manifest, with_manifest
from labkit.course.updates import pack


def write_zip(files: Files, omitted: Collection[Unit | Lab], site: Path) -> None:
    """Put a handout into a site, without the notebooks that a preview omits."""
    omitted_paths = {entry.notebook.relative_to(entry.root).as_posix() for entry in omitted}
    kept_files = {path: content for path, content in files.items() if path not in omitted_paths}
    (site / "handout.zip").write_bytes(pack(resealed(kept_files)))


def resealed(files: Files) -> Files:
    """Return a handout in which notebooks were edited or removed, with a matching manifest."""
    manifest = decode_manifest(files[MANIFEST])
    notebooks = {name: path for name, path in manifest.notebooks.items() if path in files}
    return with_manifest(files, msgspec.structs.replace(manifest, notebooks=notebooks))


def undated(files: Files) -> Files:
    """Return a handout without the time of its release, so that equal content has equal bytes."""
    manifest = msgspec.structs.replace(decode_manifest(files[MANIFEST]), created=0.0)
    return files | {MANIFEST: encode_manifest(manifest)}
