"""Finds which of many small objects have changed, without running Python code for each of them.

Objects of one class are watched in blocks. One chain of iterators reads all contents of a block,
and only in a block that has changed is each object read on its own.
"""

from __future__ import annotations

import functools
from collections import defaultdict, deque
from collections.abc import Callable, Iterable
from itertools import chain
from operator import attrgetter, is_
from typing import Any

from labkit.engine.data.snapshots import attributes_of, layout_of

# A longer block is scanned no faster, and takes longer to search and to read again.
_BLOCK_SIZE = 32

# Yields what some objects hold. If that changes in any way, some item is another object. The
# lengths of small collections qualify, because Python has only one object for each small integer.
Reader = Callable[[list[Any]], Iterable[Any]]
_flatten = chain.from_iterable


def _read_collections(collections: list[Any]) -> Iterable[Any]:
    return chain(map(len, collections), _flatten(collections))


def _read_dicts(dicts: list[Any]) -> Iterable[Any]:
    return chain(map(len, dicts), _flatten(dicts), _flatten(map(dict.values, dicts)))


def _read_instances(instances: list[Any]) -> Iterable[Any]:
    return chain(map(type, instances), _read_dicts(list(map(vars, instances))))


@functools.lru_cache(maxsize=256)
def _slot_reader(names: tuple[str, ...]) -> Reader:
    contents_of = attrgetter("__class__", *names)
    return lambda instances: _flatten(map(contents_of, instances))


def _read_views(view_lists: list[Any]) -> Iterable[Any]:
    return _flatten(_flatten(view_lists))


def _reader_of(value: Any) -> Reader | None:
    """Return a fast reader that calls none of the program's methods, if there is one."""
    kind: Any = type(value)
    if kind in (list, set, deque):
        return _read_collections
    if kind in (dict, defaultdict):
        return _read_dicts
    layout = layout_of(kind)
    if layout is None or hasattr(layout.base, "__len__") or hasattr(kind, "__getattr__"):
        return None
    if kind.__getattribute__ is not object.__getattribute__:
        return None
    if kind.__dictoffset__:
        return None if layout.slots else _read_instances
    are_plain = all(getattr(kind, name) is slot for name, slot in layout.slots.items())
    are_set = len(attributes_of(value, layout)) == len(layout.slots)
    return _slot_reader(tuple(layout.slots)) if layout.slots and are_plain and are_set else None


def _holds(reader: Reader, subjects: list[Any], seen: list[Any]) -> bool:
    try:
        return all(map(is_, reader(subjects), seen))
    except AttributeError:  # A slot was deleted.
        return False


class Watch:
    """One watched object, and what it held when the watch began."""

    __slots__ = ("block", "owner", "seen", "subject")

    def __init__(self, owner: Any, subject: Any, block: _Block):
        self.owner = owner
        self.subject = subject
        self.block = block
        self.seen = list(block.reader([subject]))


class _Block:
    __slots__ = ("reader", "seen", "subjects", "watches")

    def __init__(self, reader: Reader):
        self.reader = reader
        self.watches: list[Watch] = []
        self.subjects: list[Any] = []
        self.seen: list[Any] = []


class Blocks:
    """Watches objects. After adding or forgetting some, call `settle`."""

    def __init__(self) -> None:
        self._blocks: dict[_Block, None] = {}
        self._unsettled: set[_Block] = set()
        # The blocks that have room, by their reader.
        self._vacant: dict[Reader, dict[_Block, None]] = defaultdict(dict)

    def watch(self, owner: Any, value: Any, views: list[Iterable[Any]]) -> Watch:
        """Watch what an object holds itself.

        Args:
            owner: What `changed` returns for it.
            value: The object.
            views: The object's live contents, as a `Copier` lists them.
        """
        reader = _reader_of(value)
        subject = value if reader else views
        vacant = self._vacant[reader or _read_views]
        block = next(reversed(vacant), None) or _Block(reader or _read_views)
        watch = Watch(owner, subject, block)
        block.watches.append(watch)
        self._blocks[block] = vacant[block] = None
        if len(block.watches) == _BLOCK_SIZE:
            del vacant[block]
        self._unsettled.add(block)
        return watch

    def forget(self, watch: Watch | None) -> None:
        """End a watch, if there is one."""
        if watch is not None:
            block = watch.block
            block.watches.remove(watch)
            self._vacant[block.reader][block] = None
            self._unsettled.add(block)

    def settle(self) -> None:
        """Read the blocks again whose members have changed."""
        for block in self._unsettled:
            block.subjects = [watch.subject for watch in block.watches]
            block.seen = list(block.reader(block.subjects))
            if not block.watches:
                del self._blocks[block], self._vacant[block.reader][block]
        self._unsettled.clear()

    def changed(self) -> list[Any]:
        """Return the owners of the objects that hold something else than when they were watched."""
        owners = []
        for block in self._blocks:
            reader = block.reader
            if not _holds(reader, block.subjects, block.seen):
                for watch in block.watches:
                    if not _holds(reader, [watch.subject], watch.seen):
                        owners.append(watch.owner)
        return owners
