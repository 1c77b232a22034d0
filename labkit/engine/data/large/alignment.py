"""Finds where two long lists differ.

Python code runs only for the items that differ. The others are compared by identity, in C. The
result is not always the shortest, but it is for the usual edits: appending, assigning, inserting
and removing, in one place or in several.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from operator import is_, length_hint
from typing import Any

import msgspec

# Says whether two items that are not the very same object count as the same.
Same = Callable[[Any, Any], bool]
# The contents of a collection: its items, or a mapping's keys and its values.
Columns = tuple[list[Any], ...]

# After a difference, this many items in a row must agree. Fewer often do by chance, in a list of
# flags or of small numbers.
_MIN_RUN = 4


# A range of the old list and the range of the new list that replaces it: the start and the stop of
# the first, and then those of the second.
Region = tuple[int, int, int, int]


class Alignment(msgspec.Struct, gc=False):
    """How two versions of a collection may differ. Whatever it does not name is the same.

    Attributes:
        old: The old contents.
        new: The new contents.
        regions: Where the items or the keys differ, in order. No two regions touch.
        reassigned: The old and the new index of each other key whose value is another object.
    """

    old: Columns
    new: Columns
    regions: list[Region]
    reassigned: list[tuple[int, int]]


def align(old: Columns, new: Columns, same: Same = is_) -> Alignment:
    """Compare two versions of a collection."""
    regions = _regions(old[0], new[0], same)
    reassigned: list[tuple[int, int]] = []
    if len(old) == 2:
        old_at = new_at = 0
        for old_start, old_stop, _, new_stop in (*regions, (len(old[0]), 0, 0, 0)):
            kept_values = old[1] if old_start - old_at == len(old[1]) else old[1][old_at:old_start]
            for offset in _mismatches(kept_values, new[1], 0, new_at):
                reassigned.append((old_at + offset, new_at + offset))
            old_at = old_stop
            new_at = new_stop
    return Alignment(old, new, regions, reassigned)


def refined(alignment: Alignment, same: Same) -> Alignment:
    """Look for items that are the same inside the regions of an alignment by identity."""
    for old_start, old_stop, new_start, new_stop in alignment.regions:
        if old_start < old_stop and new_start < new_stop:
            break
    else:
        return alignment

    old = alignment.old
    new = alignment.new
    regions = []
    reassigned = list(alignment.reassigned)
    for region in alignment.regions:
        old_start, old_stop, new_start, new_stop = region
        if old_start == old_stop or new_start == new_stop:
            regions.append(region)
            continue
        is_one_item = old_stop - old_start == new_stop - new_start == 1
        if is_one_item and not same(old[0][old_start], new[0][new_start]):  # as below, but sooner
            regions.append(region)
            continue
        inner = align(
            tuple(column[old_start:old_stop] for column in old),
            tuple(column[new_start:new_stop] for column in new),
            same,
        )
        regions += [
            (old_start + a, old_start + b, new_start + c, new_start + d)
            for a, b, c, d in inner.regions
        ]
        reassigned += [(old_start + a, new_start + b) for a, b in inner.reassigned]
    return Alignment(old, new, regions, sorted(reassigned))


def _regions(old: list[Any], new: list[Any], same: Same) -> list[Region]:
    regions = []
    old_at = new_at = _run_length(old, new, 0, 0, same)
    while old_at < len(old) and new_at < len(new):
        old_stop, new_stop, length = _next_run(old, new, old_at, new_at, same)
        regions.append((old_at, old_stop, new_at, new_stop))
        old_at = old_stop + length
        new_at = new_stop + length
    if old_at < len(old) or new_at < len(new):
        regions.append((old_at, len(old), new_at, len(new)))
    return regions


def _next_run(
    old: list[Any], new: list[Any], old_at: int, new_at: int, same: Same
) -> tuple[int, int, int]:
    """Return where the lists agree again after a difference, in each, and for how many items."""
    old_left = len(old) - old_at
    new_left = len(new) - new_at
    surplus = old_left - new_left
    for skip in range(1, max(old_left, new_left)):
        # Items were assigned, removed or inserted, or one took the place of several or the
        # reverse, or this is the last difference.
        skips = ((skip, skip), (skip, 0), (0, skip), (skip, 1), (1, skip))
        last_skips = (skip + max(surplus, 0), skip + max(-surplus, 0))
        best = (0, 0, 0)
        for old_skip, new_skip in (*skips[: 3 if skip == 1 else 5], last_skips):
            room = min(old_left - old_skip, new_left - new_skip)
            start = old_at + old_skip, new_at + new_skip
            if room > 0 and (old[start[0]] is new[start[1]] or same(old[start[0]], new[start[1]])):
                length = _run_length(old, new, *start, same)
                if length >= min(_MIN_RUN, room) and length > best[2]:
                    best = (*start, length)
        if best[2]:
            return best
    return len(old), len(new), 0


def _run_length(old: list[Any], new: list[Any], old_at: int, new_at: int, same: Same) -> int:
    """Return how many items in a row are the same, from these indices on."""
    for offset in _mismatches(old, new, old_at, new_at):
        if not same(old[old_at + offset], new[new_at + offset]):
            return offset
    return min(len(old) - old_at, len(new) - new_at)


def _mismatches(old: list[Any], new: list[Any], old_at: int, new_at: int) -> Iterator[int]:
    """Yield the offsets from these indices at which both lists have an item, but not one object."""
    old_items: Any = iter(old)
    new_items: Any = iter(new)
    if old_at or new_at:  # Unlike a slice or `islice`, this takes no time for the skipped items.
        old_items.__setstate__(old_at)
        new_items.__setstate__(new_at)
    while not all(map(is_, old_items, new_items)):
        yield len(old) - length_hint(old_items) - 1 - old_at
