"""Turns the patch of a snapshot into the patch of another form of it: its JSON, or a disk's copy.

Only the new parts are converted. Where that could give another result than converting the whole
value, the collection in question is converted whole.
"""

from __future__ import annotations

import re
from collections import Counter, OrderedDict, defaultdict, deque
from typing import Any

import msgspec
from msgspec import UNSET

from labkit.engine.data import values
from labkit.engine.data.definition import SCALARS, FrozenDict, shape_of
from labkit.engine.data.large.alignment import align
from labkit.engine.data.large.diffing import Differ, diff
from labkit.engine.data.large.patch import ObjectPatch, Patch, applied
from labkit.engine.data.large.versions import Series
from labkit.engine.data.snapshots import Defaults, is_same

# Their subclasses are left out, because those may convert in a way of their own.
_SEQUENCES = frozenset({list, tuple, deque})
_MAPPINGS = frozenset({dict, defaultdict, Defaults, OrderedDict, Counter, FrozenDict})
# `plain` gives such names to keys that would otherwise read alike.
_ALTERED_NAME = re.compile(r"['\"].*|.* \(\d+\)", re.DOTALL)


class _Converter:
    """Converts the patches that a `Differ` has made."""

    def __init__(self, differ: Differ):
        self._results = differ.results

    def convert(self, patch: Patch, old: Any) -> Patch | None:
        """Return the patch of `old`, the other form of the old version, or None if it stays."""
        if patch.value is not UNSET:
            return self._replace(old, patch.value)
        new = self._results[id(patch)]
        if type(patch) is Patch and type(new) in _SEQUENCES:
            return self._sequence_patch(patch, old)
        if type(patch) is Patch and type(new) in _MAPPINGS:
            keys = self._keys(patch, old)
            if keys is not None:
                return self._mapping_patch(patch, old, keys)
        return self._other_patch(patch, old, new)

    def _whole(self, value: Any) -> Any:
        """Convert a value."""
        raise NotImplementedError

    def _keys(self, patch: Patch, old: Any) -> dict[int, Any] | None:
        """Convert the keys that a patch names, by `id`. Return None unless they stay distinct."""
        raise NotImplementedError

    def _other_patch(self, patch: Patch, old: Any, new: Any) -> Patch | None:
        return self._replace(old, new)

    def _replace(self, old: Any, new: Any) -> Patch | None:
        return diff(old, self._whole(new))

    def _edits(self, edits: Any, old: Any) -> tuple[tuple[Any, Patch], ...]:
        converted = [(key, self.convert(inner, old[key])) for key, inner in edits]
        return tuple([(key, inner) for key, inner in converted if inner is not None])

    def _sequence_patch(self, patch: Patch, old: Any) -> Patch | None:
        edits = self._edits(patch.edit, old) if patch.edit else ()
        splices = []
        growth = 0
        for start, count, items in patch.splice:
            splices.append((start, count, self._whole(items)))
            growth += len(items) - count
        if not splices:
            return Patch(edit=edits) if edits else None
        result = Patch(edit=edits, splice=tuple(splices))
        return result if growth else _unless_same(result, old)

    def _mapping_patch(self, patch: Patch, old: Any, keys: dict[int, Any]) -> Patch | None:
        result = Patch()
        assigned = []
        for key, item in patch.set:
            pair = (keys[id(key)], self._whole(item))
            if patch.remove or pair[0] not in old or not is_same(old[pair[0]], pair[1]):
                assigned.append(pair)
        result.set = tuple(assigned)
        if patch.edit:
            result.edit = self._edits([(keys[id(key)], inner) for key, inner in patch.edit], old)
        if patch.before:
            result.before = tuple(
                (keys[id(following_key)], tuple(keys[id(key)] for key in moved_keys))
                for following_key, moved_keys in patch.before
            )
        if patch.last:
            result.last = tuple(keys[id(key)] for key in patch.last)
        if not patch.remove:
            return result if result.edit or result.changes_keys() else None
        result.remove = tuple(keys[id(key)] for key in patch.remove)
        may_be_same = dict(assigned).keys() >= set(result.remove)
        return _unless_same(result, old) if may_be_same else result


def _unless_same(patch: Patch, old: Any) -> Patch | None:
    """Return None for a patch that changes nothing, as when a tuple replaces an equal list."""
    return None if is_same(old, applied(old, patch)) else patch


def _is_record(value: Any) -> bool:
    """Return whether the JSON of a value is a dict with some of its attributes."""
    is_dataclass = shape_of(type(value)) == "record" and not isinstance(value, tuple)
    return is_dataclass or isinstance(value, msgspec.Struct)


def _named_keys(patch: Patch) -> list[Any]:
    keys = [*patch.remove, *patch.last, *[key for key, _ in patch.edit + patch.set]]
    for following_key, moved_keys in patch.before:
        keys += (following_key, *moved_keys)
    return keys


class ToJson(_Converter):
    """Converts as `values.plain` does."""

    def next_patch(self, patch: Patch, series: Series) -> Patch | None:
        """Like `convert`, for the latest version of a series."""
        if len(patch.splice) == 1 and not patch.edit and type(self._results[id(patch)]) is list:
            ((start, count, items),) = patch.splice
            if count != len(items):  # A log has grown. This saves rebuilding the old version.
                return Patch(splice=((start, count, values.plain(items)),))
        return self.convert(patch, series.latest)

    def _whole(self, value: Any) -> Any:
        return values.plain(value)

    def _keys(self, patch: Patch, old: Any) -> dict[int, Any] | None:
        names = {}
        keys_by_name: dict[str, Any] = {}
        for key in _named_keys(patch):
            name = names[id(key)] = key if type(key) is str else str(values.plain(key))
            other_key = keys_by_name.setdefault(name, key)
            is_altered = repr(name) in old or f"{name} (2)" in old or _ALTERED_NAME.fullmatch(name)
            if is_altered or not (other_key is key or is_same(other_key, key)):
                return None
        # A new key that reads like an old one would seem to be assigned.
        removed_names = {names[id(key)] for key in patch.remove}
        length = len(old) - len(removed_names)
        for key, _ in patch.set:
            if names[id(key)] not in old or names[id(key)] in removed_names:
                length += 1
        return names if length == len(self._results[id(patch)]) else None

    def _other_patch(self, patch: Patch, old: Any, new: Any) -> Patch | None:
        kind: type = type(new)
        if kind is str:
            return patch
        if (kind is set or kind is frozenset) and type(patch) is Patch:
            return self._set_patch(patch, old, new)
        if type(patch) is ObjectPatch and _is_record(new):
            edits = self._edits([edit for edit in patch.attributes if edit[0] in old], old)
            return Patch(edit=edits) if edits else None
        return self._replace(old, new)

    def _set_patch(self, patch: Patch, old: list[Any], new: Any) -> Patch | None:
        items = old.copy()
        for item in map(values.plain, patch.remove):
            index = items.index(item)
            if not is_same(items[index], item):
                return self._replace(old, new)
            del items[index]
        items += [values.plain(item) for item, _ in patch.set]
        items = values.in_order(items)
        # An item that has moved is copied, because the series may yet change the old one in place.
        splices = tuple(
            (old_start, old_stop - old_start, values.plain(items[start:stop]))
            for old_start, old_stop, start, stop in align((old,), (items,), is_same).regions
        )
        return Patch(splice=splices) if splices else None


class ToDisk(_Converter):
    """Converts as `values.copy` does."""

    def _whole(self, value: Any) -> Any:
        return values.copy(value)

    def _replace(self, old: Any, new: Any) -> Patch | None:
        return Patch(value=self._whole(new))

    def _keys(self, patch: Patch, old: Any) -> dict[int, Any] | None:
        keys = _named_keys(patch)
        copies = {id(key): values.copy(key) for key in keys}
        are_equal = all(type(key) in SCALARS or copies[id(key)] == key for key in keys)
        return copies if are_equal else None
