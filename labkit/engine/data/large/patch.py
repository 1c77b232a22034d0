"""`Patch`: what turns one version of a value into the next, and the `Draft` that applies it.

The same patches serve JSON data and the snapshots of a node's own values. Files and pages hold
those of JSON data, which the player applies in `frontend/data/patches.js`.
"""

from __future__ import annotations

import functools
from collections import OrderedDict, deque
from collections.abc import Callable, Iterable
from itertools import chain
from typing import Any

import msgspec
from msgspec import UNSET

from labkit.engine.data.definition import MAPPINGS, SCALARS, SEQUENCES, SETS, FrozenDict
from labkit.engine.data.large.identities import Identity
from labkit.engine.data.snapshots import (
    Layout,
    attributes_of,
    empty_like,
    is_array,
    is_constant,
    items_of,
    layout_of,
    set_attributes,
)

TEXTS = (str, bytes, bytearray)
# A text counts as one value for each of this many characters, which take about as much memory.
CHARACTERS_PER_VALUE = 32


class Patch(msgspec.Struct, omit_defaults=True, forbid_unknown_fields=True, gc=False):
    """The changes of one value. Its indices are those of the old version.

    Attributes:
        value: If it is set, the whole new version. The other fields are then empty.
        edit: The index or the key of each item that has a patch of its own, with that patch.
        splice: For a sequence or a text, each range that is replaced: its start, its length, and
            what takes its place. The ranges ascend.
        remove: The keys that a mapping loses, or the items that a set does.
        set: The keys that a mapping assigns, with their values. New keys go to its end. A set's
            new items have the value None.
        before: For each row of keys that moves to the middle, the key that stays and follows it,
            and that row.
        last: The keys that then move to the end, in their order.
    """

    value: Any = UNSET
    edit: tuple[tuple[Any, Patch], ...] = ()
    splice: tuple[tuple[int, int, Any], ...] = ()
    remove: tuple[Any, ...] = ()
    set: tuple[tuple[Any, Any], ...] = ()
    before: tuple[tuple[Any, tuple[Any, ...]], ...] = ()
    last: tuple[Any, ...] = ()

    def changes_keys(self) -> bool:
        """Return whether it has any of the fields that only a mapping or a set can have."""
        return bool(self.remove or self.set or self.before or self.last)


class ObjectPatch(Patch):
    """The patch of an object, with the patch of each attribute that has changed."""

    attributes: tuple[tuple[str, Patch], ...] = ()
    identity: Identity | None = None


class BadPatch(ValueError):
    """A patch does not fit the value that it is applied to."""


class Draft:
    """Applies patches to a value without modifying it.

    It copies each collection or object when a patch first reaches it, and then changes that copy.

    Attributes:
        value: The result so far. Further patches may modify it.
        copied: How many items and attributes it has copied, and so does not share with the start.
        has_objects: Whether any patch was an `ObjectPatch`.
    """

    def __init__(self, value: Any):
        self.value = value
        self.copied = 0
        self.has_objects = False
        self._copies: dict[int, Any] = {}  # by `id`

    def apply(self, patch: Patch) -> None:
        """Apply the next patch. Raise `BadPatch` if it does not fit."""
        try:
            self.value = self._patched(self.value, patch)
        except KeyError as error:
            raise BadPatch(f"it names the key {error}, which the value lacks") from None

    def _patched(self, value: Any, patch: Patch) -> Any:
        if patch.value is not UNSET:
            if patch.edit or patch.splice or patch.changes_keys():
                raise BadPatch("it has both a whole value and changes")
            return patch.value

        kind = type(value)
        if (kind is list or kind is dict) and id(value) in self._copies:  # as below, but sooner
            self._patch_items(value, kind, patch)
            return value

        is_copy = self._copies.pop(id(value), None) is not None
        if kind in TEXTS:
            result = _patched_text(value, patch)
        else:
            result = self._patched_object(value, patch, is_copy)
        if not is_copy:
            self.copied += length_of(value)
        self._copies[id(result)] = result
        return result

    def _patched_object(self, value: Any, patch: Patch, is_copy: bool) -> Any:
        kind: type = type(value)
        layout = patchable_layout(kind)
        if layout is None:
            raise BadPatch(f"it changes a part of {value!r:.40}")
        base = layout.base
        if base in _STAND_INS:
            items = _STAND_INS[base](value if base is FrozenDict else base.__iter__(value))
            self._patch_items(items, type(items), patch)
            result = _rebuilt(value, items)
        else:
            result = value if is_copy else shallow_copy(value)
            self._patch_items(result, base, patch)

        if type(patch) is ObjectPatch:
            self.has_objects = True
            old = attributes_of(value, layout)
            new = {name: self._patched(old[name], inner) for name, inner in patch.attributes}
            set_attributes(result, layout, new)
        return result

    def _patch_items(self, items: Any, base: Any, patch: Patch) -> None:
        """Change a collection in place, without calling the methods of a program's subclass."""
        if base is list:
            self._patch_list(items, patch)
        elif base is set:
            set.difference_update(items, patch.remove)
            set.update(items, [item for item, _ in patch.set])
        elif issubclass(base, dict):
            self._patch_dict(items, base, patch)

    def _patch_list(self, items: list[Any], patch: Patch) -> None:
        if patch.changes_keys():
            raise BadPatch("it is a dict's, but the value is a list")
        length = list.__len__(items)
        for index, inner in patch.edit:
            if type(index) is not int or not 0 <= index < length:
                raise BadPatch(f"it edits item {index!r} of a list of {length}")
            list.__setitem__(items, index, self._patched(list.__getitem__(items, index), inner))
        for place, inserted in _places(patch, length, list):
            list.__setitem__(items, place, inserted)

    def _patch_dict(self, items: dict[Any, Any], base: Any, patch: Patch) -> None:
        if patch.splice:
            raise BadPatch("it is a list's, but the value is a dict")
        for key, inner in patch.edit:
            if not dict.__contains__(items, key):  # A `defaultdict` would not raise this.
                raise KeyError(key)
            base.__setitem__(items, key, self._patched(dict.__getitem__(items, key), inner))
        for key in patch.remove:
            base.__delitem__(items, key)
        for key, item in patch.set:
            base.__setitem__(items, key, item)
        if patch.before:
            _reorder(items, base, patch)
        for key in patch.last:
            base.__setitem__(items, key, base.pop(items, key))


# The collections that are not changed in place, and those that stand in for them.
_STAND_INS: dict[type, Any] = {tuple: list, deque: list, frozenset: set, FrozenDict: dict}


def _places(patch: Patch, length: int, kind: type) -> Iterable[tuple[slice, Any]]:
    """Yield a patch's splices from the last to the first, so that none moves another."""
    limit = length
    for start, count, inserted in reversed(patch.splice):
        if not 0 <= start <= start + count <= limit:
            raise BadPatch(f"it replaces {count} items from index {start} on, of {length}")
        if type(inserted) is not kind:
            raise BadPatch(f"it inserts {inserted!r:.40} into a {kind.__name__}")
        yield slice(start, start + count), inserted
        limit = start


def _patched_text(text: Any, patch: Patch) -> Any:
    if patch.edit or patch.changes_keys():
        raise BadPatch("it is a collection's, but the value is a text")
    for place, inserted in _places(patch, len(text), type(text)):
        text = text[: place.start] + inserted + text[place.stop :]
    return text


def _reorder(items: dict[Any, Any], base: Any, patch: Patch) -> None:
    moved = [
        (following_key, [(key, base.pop(items, key)) for key in keys])
        for following_key, keys in patch.before
    ]
    pairs = list(base.items(items))
    places = dict(zip(base.__iter__(items), range(len(pairs)), strict=True))
    for following_key, inserted in reversed(moved):
        pairs[places[following_key] : places[following_key]] = inserted
    base.clear(items)
    _add_pairs(items, base, pairs)


def _add_pairs(mapping: Any, base: Any, pairs: Iterable[tuple[Any, Any]]) -> None:
    if base is OrderedDict:
        for key, item in pairs:
            OrderedDict.__setitem__(mapping, key, item)
    else:
        dict.update(mapping, pairs)


class _DraftWithIdentities(Draft):
    """Uses the objects that already stand for the snapshots inside a value."""

    def __init__(self, value: Any):
        super().__init__(value)
        # What it has rebuilt. An object leaves this when a further patch changes it in place.
        self._rebuilt: dict[Identity, Any] = {}
        self._identities: dict[int, Identity] = {}  # of those objects, by their `id`

    def publish(self) -> None:
        """Let the rebuilt objects stand for their snapshots, and change none of them again."""
        for identity, result in self._rebuilt.items():
            identity.give_to(result)
        self._rebuilt.clear()
        self._identities.clear()
        self._copies.clear()

    def _patched(self, value: Any, patch: Patch) -> Any:
        if type(patch) is not ObjectPatch or patch.identity is None or value is self.value:
            return super()._patched(value, patch)
        if patch.identity in self._rebuilt:  # The value has this object twice.
            self.publish()
        result = patch.identity.holder()
        if result is None:
            if id(value) in self._identities:
                del self._rebuilt[self._identities.pop(id(value))]
            result = self._rebuilt[patch.identity] = super()._patched(value, patch)
            self._identities[id(result)] = patch.identity
        return result


def applied(value: Any, *patches: Patch) -> Any:
    """Return a later version of a value. It shares all that the patches do not change."""
    draft = _DraftWithIdentities(value)
    for patch in patches:
        draft.apply(patch)
    draft.publish()
    return draft.value


@functools.lru_cache(maxsize=1024)
def _patchable_layout(kind: type) -> Layout | None:
    is_indivisible = is_constant(kind) or is_array(kind) or issubclass(kind, TEXTS)
    return None if is_indivisible else layout_of(kind)


# The layout of a class whose instances consist of items and attributes, or None for any other.
patchable_layout: Callable[[type], Layout | None] = _patchable_layout


def shallow_copy(value: Any) -> Any:
    """Return another snapshot with the same items and attributes, or the same if it has none."""
    kind: type = type(value)
    if kind is list or kind is dict or kind is set or kind is bytearray:
        return value.copy()
    layout = patchable_layout(kind)
    if layout is None:
        return value
    base = layout.base
    if issubclass(base, MAPPINGS):
        return _rebuilt(value, value if kind.__iter__ is dict.__iter__ else base.items(value))  # type: ignore[attr-defined]
    return _rebuilt(value, base.__iter__(value) if base in (*SEQUENCES, *SETS) else ())


def _rebuilt(value: Any, items: Any) -> Any:
    """Return a snapshot that has other items, but the same class and attributes."""
    layout = layout_of(type(value))
    assert layout is not None
    result = with_items(value, items)
    set_attributes(result, layout, attributes_of(value, layout))
    return result


def with_items(value: Any, items: Any) -> Any:
    """Return a snapshot of a value's class that has these items or pairs, and no attributes."""
    layout = layout_of(type(value))
    assert layout is not None
    base = layout.base
    if base in (tuple, frozenset, FrozenDict):
        return base.__new__(type(value), items)
    result = empty_like(value, layout)
    if issubclass(base, dict):
        _add_pairs(result, base, items)
    elif base is set:
        set.update(result, items)
    elif base in SEQUENCES:
        base.extend(result, items)
    return result


# --- sizes


def length_of(value: Any) -> int:
    """Count the values that a collection or a text holds itself. Anything else counts as one."""
    if type(value) in TEXTS:
        return len(value) // CHARACTERS_PER_VALUE
    if type(value) is list or type(value) is dict:
        return len(value)
    layout = layout_of(type(value))
    return layout.base.__len__(value) if layout and hasattr(layout.base, "__len__") else 1


def size_of(value: Any, limit: int) -> int:
    """Count the values in a snapshot or in JSON data, at any depth, keys included.

    Counting stops soon after it has passed `limit`.
    """
    size = 0
    pending = [value]
    while pending and size <= limit:
        item = pending.pop()
        kind: type = type(item)
        if kind is str or kind is bytes or kind is bytearray:
            size += 1 + len(item) // CHARACTERS_PER_VALUE
        elif kind in SCALARS:
            size += 1
        elif length_of(item) > limit:
            return size + length_of(item)
        else:
            size += 1
            pending += _parts(item)
    return size


def _parts(value: Any) -> Iterable[Any]:
    kind: type = type(value)
    if kind is list or kind is tuple:
        return value  # type: ignore[no-any-return]
    if kind is dict:
        return chain(value, value.values())
    layout = patchable_layout(kind)
    if layout is None:
        return ()
    return chain(items_of(value, layout), attributes_of(value, layout).values())
