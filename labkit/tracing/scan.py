"""Finds what a step has changed, by comparing a node's containers with their earlier contents.

Comparing everything after every step also finds the changes that no traced line shows, such as
those that `heapq` makes. It is cheap, because an unchanged container is recognized by the identity
of its items, in C.
"""

from __future__ import annotations

from itertools import compress, count
from operator import is_, is_not
from typing import Any

from msgspec.structs import replace

from labkit.tracing.contents import (
    MISSING,
    flatten,
    is_mutable,
    is_same,
    items_of,
    shape_of,
    size_of,
)
from labkit.tracing.places import Place
from labkit.tracing.recording import Change
from labkit.tracing.texts import text_of

# These keep the scan after one step at about a millisecond. Visiting a container takes as long as
# comparing some tens of items.
MAX_ITEMS_PER_CONTAINER = 2_000
MAX_ITEMS_PER_ROOT = 20_000
ITEMS_PER_VISIT = 30
MAX_DEPTH = 12
# If a step changes more items of one container, that is shown as one change of the container.
MAX_ITEMIZED_CHANGES = 12


class Scan:
    """One pass over the state of a node, which brings its places up to date.

    Args:
        step: The step that made the changes. With None, they are attributed to no step.

    Attributes:
        changes: What has changed.
        places: The place of each container that was found, by its `id`.
        skipped: The attributes that are too large to be followed completely.
    """

    def __init__(self, step: int | None):
        self._step = step
        self._room = MAX_ITEMS_PER_ROOT
        self._ancestor_ids: list[int] = []
        self.changes: list[Change] = []
        self.places: dict[int, Place] = {}
        self.skipped: set[str] = set()

    def visit(self, root: Place, container: Any) -> None:
        """Update the place of a node, a part or a disk, and all places within it."""
        self._room = MAX_ITEMS_PER_ROOT
        self._visit(root, container)

    def _visit(self, place: Place, container: Any) -> None:
        if id(container) in self._ancestor_ids:  # The container holds itself.
            place.forget()
            return
        self.places.setdefault(id(container), place)
        size = size_of(container)
        is_too_deep = len(self._ancestor_ids) >= MAX_DEPTH
        if size > min(MAX_ITEMS_PER_CONTAINER, self._room) or is_too_deep or place.is_abandoned:
            self._skip(place)
            return

        self._room -= size + ITEMS_PER_VISIT
        flat = flatten(container)
        if place.flat is None:
            self._adopt(place, container)
        elif len(flat) != len(place.flat) or not all(map(is_, flat, place.flat)):
            self._compare(place, container, flat)
        place.container = container
        place.flat = flat

        if len(place.children) * ITEMS_PER_VISIT > MAX_ITEMS_PER_ROOT:
            place.is_abandoned = True  # Finding this out again after every step would be slow.
            self._skip(place)
        elif place.children:
            self._ancestor_ids.append(id(container))
            for key, child in place.children.items():
                self._visit(child, place.items[key])
            self._ancestor_ids.pop()

    def _skip(self, place: Place) -> None:
        place.forget()
        self.skipped.add(place.attribute)

    def _adopt(self, place: Place, container: Any) -> None:
        """Begin to follow a container. Its parent reports it as one new value."""
        place.items = items_of(container)
        for key, value in place.items.items():
            _follow_if_mutable(place, key, value, place.creator)

    def _compare(self, place: Place, container: Any, flat: list[Any]) -> None:
        if place.shape == "sequence":
            self._align(place, flat)
        items = items_of(container)
        old_items = place.items
        replaced_keys = [key for key in items if items[key] is not old_items.get(key, MISSING)]
        removed_keys = [key for key in old_items if key not in items]
        changed_keys = [key for key in replaced_keys if _is_change(place, key, items[key])]
        changed_keys += removed_keys
        if place.shape == "set":  # The order of a set differs between processes.
            changed_keys.sort(key=text_of)

        if len(changed_keys) > MAX_ITEMIZED_CHANGES and place.parent is not None:
            self._report(place.parent, place.key, container)
        else:
            for key in changed_keys:
                self._report(place, key, items.get(key, MISSING))

        for key in changed_keys:
            place.children.pop(key, None)
            _follow_if_mutable(place, key, items.get(key, MISSING), self._step)
            if self._step is not None:
                place.credit(key, self._step)
        place.items = items

    def _align(self, place: Place, new: list[Any]) -> None:
        """Move the writers of a list along with its items, as after `pop(0)` or `insert`."""
        old = place.flat
        assert old is not None
        growth = len(new) - len(old)
        shorter_length = min(len(old), len(new))
        if growth == 0:
            return
        kept_at_start = next(compress(count(), map(is_not, old, new)), shorter_length)
        differences_from_end = map(is_not, reversed(old), reversed(new))
        kept_at_end = next(compress(count(), differences_from_end), shorter_length)
        moved_count = min(kept_at_end, shorter_length - kept_at_start)
        if moved_count == 0:
            return

        first_moved = len(old) - moved_count
        removed_indices = range(first_moved + growth, first_moved)
        if len(removed_indices) > MAX_ITEMIZED_CHANGES:
            return  # It is reported as a change of the whole list.
        for index in removed_indices:
            self._report(place, index, MISSING)

        def moved(by_index: dict[Any, Any]) -> dict[Any, Any]:
            return {
                index + growth if index >= first_moved else index: value
                for index, value in by_index.items()
                if index not in removed_indices and index < len(old)
            }

        place.items = moved(place.items)
        place.writers = moved(place.writers)
        place.children = moved(place.children)
        for index, child in place.children.items():
            child.move_to(index)
        place.shifter = self._step
        if self._step is not None:
            place.credit(len(new), self._step)  # The end of the list has moved too.

    def _report(self, place: Place, key: Any, value: Any) -> None:
        if self._step is None:
            return
        was_there = key in place.items
        change = Change(
            name=place.name_of(key),
            attribute=place.attribute_of(key),
            key=place.key_within_attribute(key),
            before=place.item_text(place.old_item(key)),
            after=place.item_text(value),
            previous=place.writer_of(key) if was_there else place.writers.get(key),
        )
        if change.previous == self._step:  # The list has just been aligned.
            change = replace(change, previous=None)
        self.changes.append(change)


def _is_change(place: Place, key: Any, value: Any) -> bool:
    """Return whether an item that is another object now has changed as a whole."""
    old_value = place.items.get(key, MISSING)
    child = place.children.get(key)
    if child is None:
        return not is_same(old_value, value)
    # A container that takes the place of one of its kind is compared item by item, later.
    return type(value) is not type(old_value) or child.flat is None


def _follow_if_mutable(place: Place, key: Any, value: Any, creator: int | None) -> None:
    if is_mutable(value):
        shape = shape_of(type(value))
        assert shape is not None
        place.add_child(key, shape, creator)
