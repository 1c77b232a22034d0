"""Carries the large values in events as patches: to a file, a page, or the grader's referee.

An event's data then has null for each such value. Its *patches* give that value's name a pair: how
many patches have followed the last whole value, counting this one, and the patch. It applies to the
previous value of that name among the same node's attributes, or on its disk.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from typing import Any

from msgspec import UNSET

from labkit.engine.data.kinds import EventKind
from labkit.engine.data.large.lazy import Lazy, LazyJson, held_items
from labkit.engine.data.large.patch import BadPatch, Patch
from labkit.engine.data.large.versions import Series, Version

Patches = dict[str, tuple[int, Patch]]
KINDS_WITH_VALUES = frozenset[EventKind]({"state", "disk", "damage"})


def values_in(kind: EventKind, data: Any) -> Any:
    """Return the attributes or the disk's values in the data of one of `KINDS_WITH_VALUES`."""
    return data["disk"] if kind == "damage" else data


def with_values(kind: EventKind, data: Any, values: dict[str, Any]) -> Any:
    """Return an event's data with something else in place of what `values_in` finds."""
    return data | {"disk": values} if kind == "damage" else values


def _owner(kind: EventKind, node: str | None) -> tuple[bool, str | None]:
    return kind == "state", node


class PatchWriter:
    """Separates the patches from events, which it must be given in order.

    Args:
        continues: Whether the reader already has all earlier events of the same trace.
    """

    def __init__(self, *, continues: bool = False):
        self._continues = continues
        # By owner and name: the last version that was written, and the patches since a whole one.
        self._written: dict[Any, dict[str, tuple[Version | None, int]]] = defaultdict(dict)

    def split(self, kind: EventKind, node: str | None, data: Any) -> tuple[Any, Patches | None]:
        """Return an event's data without any `Version`, and its patches if it has any."""
        if kind not in KINDS_WITH_VALUES:
            return data, None
        values = values_in(kind, data)
        written = self._written[_owner(kind, node)]
        if not isinstance(values, Lazy):
            if written:
                written.update(dict.fromkeys(written.keys() & values.keys(), (None, 0)))
            return data, None

        whole_values = dict(held_items(values))
        patches = {}
        for name, value in held_items(values):
            if type(value) is not Version:
                written[name] = (None, 0)
            elif count := self._patch_count(value, written.get(name)):
                written[name] = (value, count)
                whole_values[name] = None
                patches[name] = (count, value.patch)
            else:
                written[name] = (value, 0)
                whole_values[name] = value.shared_value()
        return with_values(kind, data, whole_values), patches or None

    def _patch_count(self, version: Version, last: tuple[Version | None, int] | None) -> int:
        """Return 0 unless the reader has the version before this one.

        The first patch of a series is never written. Its base is an ordinary value in an earlier
        event, which a rule may have changed since.
        """
        if last is None:
            return version.number - 1 if self._continues else 0
        previous, count = last
        if previous is None or previous.series is not version.series:
            return 0
        return count + 1 if previous.number == version.number - 1 else 0


class PatchReader:
    """Reverses `PatchWriter`. It must be given every event in order, and trusts none.

    Args:
        on_patch: Is called with the name and the patch of each value that is patched.
    """

    def __init__(self, on_patch: Callable[[str, Patch], None] | None = None):
        self._on_patch = on_patch
        # By owner and name: the last whole value, or the series that has followed it.
        self._latest: dict[Any, dict[str, Any]] = defaultdict(dict)

    def join(self, kind: EventKind, node: str | None, data: Any, patches: Patches | None) -> Any:
        """Return an event's data with a `Version` for each patch.

        Raises:
            BadPatch: A patch does not fit the earlier events.
        """
        is_of_values = kind in KINDS_WITH_VALUES and isinstance(data, dict)
        values = data.get("disk") if is_of_values and kind == "damage" else data
        if not (is_of_values and isinstance(values, dict)):
            if patches:
                raise BadPatch(f"this {kind!r} event has patches, but no attributes or disk values")
            return data

        latest = self._latest[_owner(kind, node)]
        for name, value in held_items(values):
            if not (patches and name in patches):
                # A rule may change the event's own list or dict.
                latest[name] = value.copy() if type(value) in (list, dict) else value
        if not patches:
            return data

        lazy = LazyJson(values)
        for name, (count, patch) in patches.items():
            try:
                if values.get(name, UNSET) is not None:
                    raise BadPatch("the event's data must have null under that name")
                lazy[name] = _next_version(latest, name, count, patch)
            except (BadPatch, TypeError, RecursionError) as error:
                raise BadPatch(f"the patch of {name!r:.100} is damaged: {error}") from None
            if self._on_patch is not None:
                self._on_patch(name, patch)
        return with_values(kind, data, lazy)


def _next_version(latest: dict[str, Any], name: str, count: int, patch: Patch) -> Version:
    series = latest.get(name)
    if series is None:
        raise BadPatch("no earlier event has a value that it could apply to")
    if type(series) is not Series:
        series = latest[name] = Series(series)
    if count != len(series.patches):
        raise BadPatch(f"it is number {count}, but number {len(series.patches)} is next")
    if patch.value is not UNSET:
        raise BadPatch("a whole value belongs in the event's data")
    _check_keys(patch)
    version = series.add(patch)
    _ = series.latest  # This applies the patch.
    return version


def _check_keys(patch: Patch) -> None:
    for key, _ in patch.set:
        if type(key) is not str:
            raise BadPatch(f"the key {key!r:.40} is not a string")
    for _, inner in patch.edit:
        _check_keys(inner)
