"""The column "patches", which carries large values when a run's columns are written as JSON."""

from __future__ import annotations

from typing import Any

import msgspec

from labkit.engine.data.large.transfer import Patches, PatchReader, PatchWriter


def with_patch_column(columns: dict[str, Any], *, continues: bool = False) -> dict[str, Any]:
    """Return `Trace.columns` as ordinary lists and dicts, without rebuilding their large values.

    Args:
        columns: The columns. They may lack any of the run's events.
        continues: Whether they lack none, and the reader has all events before them.
    """
    split = PatchWriter(continues=continues).split
    pairs = list(map(split, columns["kind"], columns["node"], columns["data"]))
    result = columns | {"data": [data for data, _ in pairs]}
    if any(patches for _, patches in pairs):
        result["patches"] = msgspec.to_builtins([patches for _, patches in pairs])
    return result


def data_column(columns: dict[str, Any]) -> list[Any]:
    """Return the column "data" as it was before `with_patch_column`, if that was called.

    Raises:
        ValueError: A patch is damaged.
    """
    if "patches" not in columns:
        return columns["data"]  # type: ignore[no-any-return]
    patches = msgspec.convert(columns["patches"], list[Patches | None])
    rows = (columns["kind"], columns["node"], columns["data"], patches)
    return list(map(PatchReader().join, *rows, strict=True))
