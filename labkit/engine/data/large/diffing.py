"""Makes the patch between two versions of a value: two snapshots, or two pieces of JSON data."""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict, deque
from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Any

from msgspec import UNSET

from labkit.engine.data.definition import MAPPINGS, SCALARS, SEQUENCES, SETS
from labkit.engine.data.large.alignment import Alignment, Columns, align, refined
from labkit.engine.data.large.identities import identity_of
from labkit.engine.data.large.patch import TEXTS, ObjectPatch, Patch, patchable_layout, size_of
from labkit.engine.data.snapshots import Layout, attributes_of, is_same

# A value of at most this `size_of` is replaced, and not patched, since a patch would save little.
# A reader then gets the very snapshot, so a record that two attributes share is still one object.
SMALL_SIZE = 32
# So is whatever lies deeper. In a chain of blocks, each block would be patched into its successor.
MAX_DEPTH = 12


# The earlier snapshot of a collection, and its alignment with the new one by identity.
Known = tuple[Any, Alignment]


class Differ:
    """Makes patches.

    Args:
        known: What is known about the collections in the new value, by their `id`.

    Attributes:
        results: What each patch that is not a whole value leads to, by the patch's `id`.
    """

    def __init__(self, known: Mapping[int, Known] = MappingProxyType({})):
        self._known = known
        self.results: dict[int, Any] = {}
        self._depth = 0

    def patch(self, old: Any, new: Any) -> Patch:
        """Return a patch from one version to another. Neither may contain itself."""
        kind: type = type(new)
        patch = None
        self._depth += 1
        if kind is not type(old) or self._depth > MAX_DEPTH:
            pass
        elif (kind is list or kind is dict) and len(new) > SMALL_SIZE:  # as below, but sooner
            patch = self._items_patch(old, new, kind)
        elif size_of(new, SMALL_SIZE) > SMALL_SIZE:
            if kind in TEXTS:
                patch = _text_patch(old, new)
            elif (layout := patchable_layout(kind)) is not None:
                patch = self._object_patch(old, new, layout)
        self._depth -= 1
        if patch is None:
            return Patch(value=new)
        self.results[id(patch)] = new
        return patch

    def _object_patch(self, old: Any, new: Any, layout: Layout) -> Patch | None:
        old_attributes = attributes_of(old, layout)
        new_attributes = attributes_of(new, layout)
        if list(old_attributes) != list(new_attributes) or not _have_same_settings(old, new):
            return None
        items = self._items_patch(old, new, layout.base)
        if items is None or not new_attributes:
            return items
        attributes = tuple(
            (name, self.patch(old_attributes[name], value))
            for name, value in new_attributes.items()
            if self._differ(old_attributes[name], value)
        )
        changes = (items.edit, items.splice, items.remove, items.set, items.before, items.last)
        return ObjectPatch(UNSET, *changes, attributes=attributes, identity=identity_of(new))

    def _differ(self, old: Any, new: Any) -> bool:
        return old is not new and not is_same(old, new)

    def _items_patch(self, old: Any, new: Any, base: Any) -> Patch | None:
        """Return the patch of a collection's items, or None if it would keep none of them."""
        if base in SEQUENCES:
            return self._sequence_patch(self._alignment(old, new, base, is_same))
        if issubclass(base, MAPPINGS):
            return self._mapping_patch(self._alignment(old, new, base, _is_same_key))
        if base in SETS:
            return _set_patch(self._alignment(old, new, base, _is_same_key))
        return Patch()

    def _alignment(
        self, old: Any, new: Any, base: Any, same: Callable[[Any, Any], bool]
    ) -> Alignment:
        known_old, alignment = self._known.get(id(new), (None, None))
        if alignment is not None and known_old is old:
            return refined(alignment, same)
        if type(new) is list:  # Neither version changes, so neither needs a copy.
            return align((old,), (new,), same)
        return align(columns_of(old, base), columns_of(new, base), same)

    def _sequence_patch(self, alignment: Alignment) -> Patch | None:
        (old,) = alignment.old
        (new,) = alignment.new
        edits = []
        splices = []
        inserted_count = 0
        for start, stop, new_start, new_stop in alignment.regions:
            # An item may be the next version of the one whose place it takes.
            shift = new_start - start
            for index in range(start, min(stop, new_stop - shift)):
                item = new[index + shift]
                if type(item) in _UNPATCHED_TYPES:
                    continue
                inner = self.patch(old[index], item)
                if inner.value is UNSET:
                    edits.append((index, inner))
                    if start < index:
                        splices.append((start, index - start, new[start + shift : index + shift]))
                    start = index + 1
            if start < stop or start + shift < new_stop:
                splices.append((start, stop - start, new[start + shift : new_stop]))
            inserted_count += new_stop - new_start
        if new and not edits and inserted_count == len(new):
            return None
        return Patch(edit=tuple(edits), splice=tuple(splices))

    def _mapping_patch(self, alignment: Alignment) -> Patch | None:
        (old_keys, old_values) = alignment.old
        (keys, values) = alignment.new
        removed: dict[Any, int] = {}
        for old_start, old_stop, _, _ in alignment.regions:
            removed.update(
                zip(old_keys[old_start:old_stop], range(old_start, old_stop), strict=True)
            )
        pairs = list(alignment.reassigned)  # the old and the new index of keys that stay or move
        added = []
        before = []
        last: list[Any] = []
        for _, _, start, stop in alignment.regions:
            pair_count = len(pairs)
            for index in range(start, stop):
                key = keys[index]
                if key in removed and _is_same_key(old_keys[removed[key]], key):
                    pairs.append((removed.pop(key), index))
                else:
                    added.append((key, values[index]))
            if start < stop < len(keys):
                before.append((keys[stop], tuple(keys[start:stop])))
            elif len(pairs) > pair_count:
                last = keys[start:stop]

        edits, assigned = (
            self._value_changes(pairs, old_values, alignment.new) if pairs else ((), ())
        )
        if keys and len(assigned) + len(added) == len(keys):
            return None
        return Patch(
            edit=edits,
            remove=tuple(removed),
            set=(*assigned, *added),
            before=tuple(before),
            last=tuple(last),
        )

    def _value_changes(
        self, pairs: list[tuple[int, int]], old_values: list[Any], new: Columns
    ) -> tuple[tuple[Any, ...], tuple[Any, ...]]:
        """Return the edits and the assignments for keys that both versions of a mapping have."""
        keys, values = new
        edits = []
        assigned = []
        for old_index, index in pairs:
            if self._differ(old_values[old_index], values[index]):
                inner = self.patch(old_values[old_index], values[index])
                if inner.value is UNSET:
                    edits.append((keys[index], inner))
                else:
                    assigned.append((keys[index], inner.value))
        return tuple(edits), tuple(assigned)


_UNPATCHED_TYPES = SCALARS - set(TEXTS)


def diff(old: Any, new: Any) -> Patch | None:
    """Return the patch from one version to another, or None if no rule could tell them apart."""
    return None if is_same(old, new) else Differ().patch(old, new)


def columns_of(collection: Any, base: Any) -> Columns:
    """List the contents of a collection, without calling the methods of a program's subclass."""
    if issubclass(base, MAPPINGS):
        return list(base.__iter__(collection)), list(base.values(collection))
    if type(collection) is base:
        return (list(collection),)
    return (list(base.__iter__(collection)),)


def _have_same_settings(old: Any, new: Any) -> bool:
    if isinstance(new, defaultdict):
        return old.default_factory is new.default_factory
    return not isinstance(new, deque) or old.maxlen == new.maxlen


def _is_same_key(old: Any, new: Any) -> bool:
    """Return whether no rule could tell two keys apart, and each finds the other's value."""
    return old is new or (is_same(old, new) and bool(old == new))


def _set_patch(alignment: Alignment) -> Patch | None:
    (old,) = alignment.old
    (new,) = alignment.new
    removed = {item: item for start, stop, _, _ in alignment.regions for item in old[start:stop]}
    added = []
    for _, _, start, stop in alignment.regions:
        for item in new[start:stop]:
            # The items of a set move when it grows.
            if item in removed and (removed[item] is item or is_same(removed[item], item)):
                del removed[item]
            else:
                added.append((item, None))
    if new and len(added) == len(new):
        return None
    return Patch(remove=tuple(removed), set=tuple(added))


def _text_patch(old: Any, new: Any) -> Patch | None:
    """Return one splice, of what lies between the beginning and the end that two texts share."""
    room = min(len(old), len(new))
    start = bisect_left(range(room), True, key=lambda at: not old.startswith(new[: at + 1]))
    end = bisect_left(range(room - start), True, key=lambda at: not old.endswith(new[-at - 1 :]))
    if start + end == 0:
        return None
    return Patch(splice=((start, len(old) - start - end, new[start : len(new) - end]),))
