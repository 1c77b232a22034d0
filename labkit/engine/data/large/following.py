"""Takes one snapshot after another of a large value, and copies only what has changed in between.

A `Follower` has an entry for each object in the value that needs a copy. An entry is *stale* if its
object, or any object inside it, holds something else than at the last snapshot. All other entries
give their earlier copies.
"""

from __future__ import annotations

from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Iterable, Mapping
from itertools import compress, count
from operator import is_, itemgetter
from types import MemberDescriptorType
from typing import Any

from labkit.engine.data import records
from labkit.engine.data.definition import COLLECTIONS, SCALARS
from labkit.engine.data.large.alignment import Alignment, Columns, align
from labkit.engine.data.large.blocks import Blocks, Watch
from labkit.engine.data.large.diffing import SMALL_SIZE, Known, columns_of
from labkit.engine.data.large.patch import length_of, shallow_copy, with_items
from labkit.engine.data.opaque import Opaque
from labkit.engine.data.snapshots import (
    Copier,
    Copy,
    Snapshot,
    attributes_of,
    is_constant,
    is_immutable,
    layout_of,
)
from labkit.engine.data.values import plain_or_class_name
from labkit.engine.data.views import has_plain_items

_MUTABLE_BASES = (list, dict, set, deque, OrderedDict, defaultdict)
_STANDARD_COLLECTIONS = frozenset({*COLLECTIONS, *_MUTABLE_BASES, Counter, bytearray})
# In what a table has seen, this takes the place of each stale item. It is no item of any value.
_STALE = object()
_WORK_PER_REGION = 2  # Finding one takes about as long as copying this many items.


class CannotFollow(RecursionError):
    """The value contains itself, or a copy has failed. A `Copier` lets only this class pass."""


class _Table:
    """The contents of a long collection at the last snapshot, and their copies."""

    __slots__ = ("base", "child_count", "copied", "seen")

    def __init__(self, base: Any):
        self.base = base
        self.seen: Columns = ([], []) if issubclass(base, dict) else ([],)
        self.copied: Columns = self.seen
        self.child_count = 0  # of the contents that have entries

    def is_current(self, live: Any) -> bool:
        base = self.base
        if base.__len__(live) != len(self.seen[0]) or (
            type(live) is not base and _attributes(live)
        ):
            return False
        if len(self.seen) == 2 and not all(map(is_, base.values(live), self.seen[1])):
            return False
        return all(map(is_, base.__iter__(live), self.seen[0]))


class _Entry:
    """An object in the followed value.

    Attributes:
        original: The object.
        snapshot: The object's latest copy.
        parents: The entries whose objects refer to it, and how often.
    """

    __slots__ = ("children", "original", "parents", "snapshot", "table", "watch")

    def __init__(self, original: Any):
        self.original = original
        self.snapshot: Any = None
        self.parents: dict[_Entry, int] = {}
        # A long collection has a table. Any other object lists its children, and may be watched.
        self.table: _Table | None = None
        self.children: list[_Entry] = []
        self.watch: Watch | None = None


class Follower(Copier, Snapshot):
    """The snapshot of a large value, which `update` renews.

    Attributes:
        known: How the long collections that the last update has copied differ from before.
        work: About how many objects and items the last update has copied.
        is_intact: False while an update is in progress, and so for good if it was interrupted.
        has_plain_copies: Whether `plain` gives the same for a snapshot as for the value itself.
    """

    copies: dict[int, Copy]

    def __init__(self, name: str):
        super().__init__(name, {}, None)
        self.known: dict[int, Known] = {}
        self.work = 0
        self.is_intact = True
        self.has_plain_copies = True
        self._entries: dict[int, _Entry] = {}  # by the `id` of the original
        self._tables: dict[_Entry, _Table] = {}
        self._blocks = Blocks()
        self._top = _Entry(None)  # Its only child is the value's entry.
        self._changed: list[_Entry] = []  # what `is_current` has just found

        # These describe the update in progress.
        self._stale: set[_Entry] = set()
        self._stale_ids: set[int] = set()
        self._parents_of_stale: set[_Entry] = set()
        self._open: set[_Entry] = set()
        self._children: list[_Entry] = []  # of the object that is being copied
        self._lost_links: list[tuple[_Entry, _Entry]] = []

    def value_count(self) -> int:
        """Return about how many objects and items the value has, in the units of `work`."""
        return len(self._entries) + sum(len(table.seen[0]) for table in self._tables.values())

    def is_current(self) -> bool:
        if not self.is_intact:
            return False
        self._changed = self._find_changed()
        return not self._changed

    def move_to(self, replacement: Any) -> bool:
        return self.is_intact and self._adopt(replacement) and self.is_current()

    def update(self, value: Any, earlier_copies: Mapping[int, Copy]) -> None:
        """Take the next snapshot. If this raises an exception, the follower is of no more use.

        Args:
            value: The value, which may be another object than before.
            earlier_copies: The copies that the snapshot shares where they are still right.
        """
        if not self.is_intact:
            raise CannotFollow
        self.is_intact = False
        self._adopt(value)
        changed = self._changed
        self._changed = []
        self.earlier_copies = earlier_copies
        self.known = {}
        self.work = 0
        self._children = []
        root = self._entries.get(id(value))
        if len(self._entries) == 1 and root and root.table and _base_if_long(value):
            # Most large values are one table with nothing in it that could be stale.
            self._open = {root}
            self._parents_of_stale = self._stale = set()
            self._renew_table(root, root.table.base)
            self._open = set()
            self.value = root.snapshot
        else:
            self._mark_stale(changed or self._find_changed())
            self.value = self.copy(value)
            self._relink(self._top, self._children)
        self._drop_unreachable()
        self._blocks.settle()
        self.earlier_copies = {}
        self.is_intact = True

    def _adopt(self, value: Any) -> bool:
        """Let a collection that was built anew, as in `[*log, entry]`, take the old one's table."""
        if not self._top.children or id(value) in self._entries:
            return False
        (root,) = self._top.children
        if root.table is None or type(value) is not type(root.original):
            return False
        del self._entries[id(root.original)], self.copies[id(root.original)]
        root.original = value
        self._entries[id(value)] = root
        self._register_table(root)
        return True

    def _find_changed(self) -> list[_Entry]:
        changed = self._blocks.changed() if len(self._entries) > len(self._tables) else []
        for entry, table in self._tables.items():
            if not table.is_current(entry.original):
                changed.append(entry)
        return changed

    def _mark_stale(self, changed: list[_Entry]) -> None:
        self._stale = set()
        self._parents_of_stale = set()
        pending = list(changed)
        while pending:
            entry = pending.pop()
            if entry not in self._stale:
                self._stale.add(entry)
                self._parents_of_stale.update(entry.parents)
                pending += entry.parents
        self._stale_ids = {id(entry.original) for entry in self._stale if entry is not self._top}

    def copy(self, value: Any) -> Any:
        entry = self._entries.get(id(value))
        if entry is None:
            kind = type(value)
            if kind not in _MUTABLE_BASES and (is_constant(kind) or is_immutable(value)):
                return value
            entry = self._entries[id(value)] = _Entry(value)
            if kind not in _STANDARD_COLLECTIONS and _converts_itself(value):
                self.has_plain_copies = False
            self._renew(entry)
        elif entry in self._open:
            raise CannotFollow
        elif entry in self._stale:
            self._stale.remove(entry)
            self._renew(entry)
        self._children.append(entry)
        return entry.snapshot

    def _renew(self, entry: _Entry) -> None:
        outer_children = self._children
        outer_views = self.views
        self._children = []
        self.views = []
        self._open.add(entry)
        self._blocks.forget(entry.watch)
        entry.watch = None

        value = entry.original
        if base := _base_if_long(value):
            self._renew_table(entry, base)
        else:
            self._drop_table(entry)
            entry.snapshot = self.copy_anew(value)
            if type(entry.snapshot) is Opaque and self.has_plain_copies:
                self.has_plain_copies = plain_or_class_name(value) == repr(entry.snapshot)
            self._relink(entry, self._children)
            if self.views:
                entry.watch = self._blocks.watch(entry, value, self.views)

        self._open.remove(entry)
        self.work += 1
        self._children = outer_children
        self.views = outer_views

    def _renew_table(self, entry: _Entry, base: Any) -> None:
        is_known = entry.table is not None
        if entry.table is None:
            self._relink(entry, [])
            entry.table = self._tables[entry] = _Table(base)
        table = entry.table

        seen = table.seen
        if entry in self._parents_of_stale:
            seen = tuple(map(self._with_stale_marks, seen))
        alignment = align(seen, columns_of(entry.original, base))
        copied = self._copied_columns(table, alignment)
        if table.child_count:
            table.child_count -= self._unlink_items(entry, _lost_items(table.seen, alignment))
        self._link(entry, self._children)
        table.child_count += len(self._children)

        old_snapshot = entry.snapshot
        entry.snapshot = _collection_like(entry.original, copied, table.child_count)
        if is_known:
            of_copies = Alignment(table.copied, copied, alignment.regions, alignment.reassigned)
            self.known[id(entry.snapshot)] = (old_snapshot, of_copies)
        table.seen = alignment.new
        table.copied = copied
        self._register_table(entry)

    def _with_stale_marks(self, column: list[Any]) -> list[Any]:
        marked = column.copy()
        for index in compress(count(), map(self._stale_ids.__contains__, map(id, column))):
            marked[index] = _STALE
        return marked

    def _copied_columns(self, table: _Table, alignment: Alignment) -> Columns:
        live = alignment.new
        replacements = []
        self.work += len(alignment.reassigned)
        for old_start, old_stop, start, stop in alignment.regions:
            self.work += _WORK_PER_REGION + stop - start
            for number, column in enumerate(live):
                replacements.append(
                    (number, old_start, old_stop, self.copy_all(column[start:stop]))
                )
        for old_index, index in alignment.reassigned:
            replacements.append((1, old_index, old_index + 1, self.copy_all([live[1][index]])))
        if not (table.child_count or self._children):
            return live  # Each item is its own copy.

        copied = tuple(map(list, table.copied))
        replacements.sort(key=itemgetter(1, 2), reverse=True)
        for number, start, stop, items in replacements:
            copied[number][start:stop] = items
        return copied

    def _register_table(self, entry: _Entry) -> None:
        """Offer a long list's copy to other attributes. They would not recognize any other kind."""
        contents = entry.snapshot if type(entry.snapshot) is list else [_STALE]
        self.copies[id(entry.original)] = Copy(entry.original, entry.snapshot, contents)

    # --- links between entries. A lost link counts only at the end, since an object may have moved.

    def _link(self, parent: _Entry, children: list[_Entry]) -> None:
        for child in children:
            child.parents[parent] = child.parents.get(parent, 0) + 1

    def _relink(self, parent: _Entry, children: list[_Entry]) -> None:
        self._link(parent, children)
        self._lost_links += [(parent, child) for child in parent.children]
        parent.children = children

    def _unlink_items(self, parent: _Entry, items: Iterable[Any]) -> int:
        """Unlink those of a table's items that have entries, and return how many they are."""
        entries = (self._entries.get(id(item)) for item in items if type(item) not in SCALARS)
        links = [(parent, child) for child in entries if child is not None]
        self._lost_links += links
        return len(links)

    def _drop_table(self, entry: _Entry) -> None:
        if entry.table is not None:
            if entry.table.child_count:
                for column in entry.table.seen:
                    self._unlink_items(entry, column)
            entry.table = None
            del self._tables[entry]

    def _drop_unreachable(self) -> None:
        while self._lost_links:
            parent, entry = self._lost_links.pop()
            entry.parents[parent] -= 1
            if entry.parents[parent] == 0:
                del entry.parents[parent]
            if not entry.parents:
                self._relink(entry, [])
                self._drop_table(entry)
                self._blocks.forget(entry.watch)
                del self._entries[id(entry.original)]
                self.copies.pop(id(entry.original), None)
                entry.original = entry.snapshot = entry.watch = None


def _lost_items(seen: Columns, alignment: Alignment) -> list[Any]:
    items = [seen[1][index] for index, _ in alignment.reassigned]
    for start, stop, _, _ in alignment.regions:
        for column in seen:
            items += column[start:stop]
    return items


def _attributes(value: Any) -> dict[str, Any]:
    layout = layout_of(type(value))
    return {} if layout is None else attributes_of(value, layout)


def _base_if_long(value: Any) -> Any:
    """Return the standard class of a long collection that can change, and None for all else."""
    kind: type = type(value)
    if kind in _MUTABLE_BASES and kind is not OrderedDict:
        return kind if len(value) > SMALL_SIZE else None
    layout = layout_of(kind)
    if layout is None or layout.base not in _MUTABLE_BASES:
        return None
    is_long = layout.base.__len__(value) > SMALL_SIZE and not attributes_of(value, layout)
    return layout.base if is_long else None


def _converts_itself(value: Any) -> bool:
    """Return whether `plain` calls a value's own methods, which may not work on its snapshot."""
    if isinstance(value, tuple):
        return False
    if _has_computed_field(type(value)):
        return True
    return has_plain_items(value) or isinstance(value, str) or hasattr(type(value), "tolist")


@records.cached_by_class
def _has_computed_field(kind: type) -> bool:
    members = (getattr(kind, name, None) for name in records.field_names(kind) or ())
    return any(
        hasattr(member, "__set__") and type(member) is not MemberDescriptorType
        for member in members
    )


def _collection_like(live: Any, copied: Columns, child_count: int) -> Any:
    if child_count == 0:
        return shallow_copy(live)
    try:
        snapshot = with_items(live, zip(*copied, strict=True) if len(copied) == 2 else copied[0])
    except Exception as error:  # The copy of a key cannot be hashed.
        raise CannotFollow from error
    if length_of(snapshot) < len(copied[0]):  # Two keys have changed, and become equal.
        raise CannotFollow
    return snapshot
