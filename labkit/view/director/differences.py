"""Compares values as plain data, and writes different ones so that they look different.

This happens in every step, and a value may be large. So Python code runs only for the items that
differ. Two versions of a large value share the others, which `map` and `compress` skip in C.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations, compress, filterfalse, islice, repeat
from operator import eq, is_not
from typing import Any

from labkit.view.encoding import encoded

# A collection or a text with more items than this is not visited item by item. On either side of a
# difference, this many of them are more than any excerpt shows.
_MAX_VISITED_ITEMS = 40
_ABSENT = object()
# Pages collapse such spaces, or a reader overlooks them.
_HIDDEN_SPACE = re.compile(r"^ | $|(?<= ) | (?= )")


class Numbered(Mapping[int, Any]):
    """Reads a list like `dict(enumerate(entries, first))`, without a copy."""

    def __init__(self, entries: list[Any], first: int):
        self.entries = entries
        self.indices = range(first, first + len(entries))

    def is_view_of(self, other: object) -> bool:
        """Return whether another mapping reads the very same list in the same way."""
        return (
            type(other) is Numbered
            and self.entries is other.entries
            and self.indices == other.indices
        )

    def __getitem__(self, index: int) -> Any:
        if index not in self:
            raise KeyError(index)
        return self.entries[index - self.indices.start]

    def __contains__(self, index: object) -> bool:
        return isinstance(index, int) and index in self.indices

    def __iter__(self) -> Iterator[int]:
        return iter(self.indices)

    def __reversed__(self) -> Iterator[int]:
        return reversed(self.indices)

    def __len__(self) -> int:
        return len(self.entries)

    def __eq__(self, other: object) -> bool:
        if type(other) is Numbered and self.indices == other.indices:
            return self.entries is other.entries or self.entries == other.entries
        return type(other) is not Numbered and super().__eq__(other)

    def values(self) -> list[Any]:  # type: ignore[override]
        return self.entries


def is_same(first: Any, second: Any) -> bool:
    """Return whether two plain values are equal. Unlike `==`, this tells True from 1."""
    if first is second:
        return True
    if first != second:
        return False
    if not isinstance(first, list | dict):
        return isinstance(first, bool) == isinstance(second, bool)
    if len(first) > _MAX_VISITED_ITEMS and _has_same_json(first, second):
        return True
    if isinstance(first, dict):
        return all(item is second[key] or is_same(item, second[key]) for key, item in first.items())
    return all(map(is_same, first, second))


def _items_at(mapping: Mapping[Any, Any], keys: Sequence[Any]) -> list[Any]:
    """Return the value of each key, or `_ABSENT`. Keys in the same order need no look-up."""
    if type(mapping) is Numbered and type(keys) is range:
        shift = keys.start - mapping.indices.start
        items = [_ABSENT] * -shift + mapping.entries[max(0, shift) :]
    elif list(mapping) == keys[: len(mapping)]:
        items = list(mapping.values())
    else:
        return list(map(mapping.get, keys, repeat(_ABSENT)))
    del items[len(keys) :]
    items += [_ABSENT] * (len(keys) - len(items))
    return items


def _has_same_json(first: Any, second: Any) -> bool:
    return encoded(first, sort_keys=True) == encoded(second, sort_keys=True)


def changed_keys(old: Mapping[Any, Any], new: Mapping[Any, Any]) -> tuple[list[Any], set[Any]]:
    """Return the keys whose values are new or not the same, in order, and the keys that are gone.

    Example:
        >>> changed_keys({"a": 1, "b": 1, "c": 1}, {"a": 1, "b": True, "d": 1})
        (['b', 'd'], {'c'})
    """
    if old is new or (type(old) is Numbered and old.is_view_of(new)):
        return [], set()
    all_keys = new.indices if type(new) is Numbered else list(new)
    items = list(new.values())
    old_items = _items_at(old, all_keys)

    is_replaced = list(map(is_not, old_items, items))
    start = [*is_replaced, True].index(True)  # Most changes are at the end.
    del is_replaced[:start]
    keys, before, after = (
        list(compress(column[start:], is_replaced)) for column in (all_keys, old_items, items)
    )
    # In a queue that loses its head, every item is replaced, but few by an equal one.
    equal_items = compress(zip(keys, before, after, strict=True), map(eq, before, after))
    same_keys = {key for key, old_item, item in equal_items if is_same(old_item, item)}

    has_lost_keys = len(old) + before.count(_ABSENT) > len(new)
    removed_keys = set(old).difference(new) if has_lost_keys else set()
    return list(filterfalse(same_keys.__contains__, keys)), removed_keys


def told_apart(values: Sequence[Any], texts: Sequence[str], length: int) -> list[str]:
    """Replace each text that different values share by one of about `length` that tells how.

    Example:
        >>> told_apart([1, "1", 2], ["1", "1", "2"], 20)
        ['1', "'1'", '2']
        >>> told_apart([{"value": "a", "by": "n1"}, {"value": "a", "by": "n2"}], ["a", "a"], 20)
        ["a (by='n1')", "a (by='n2')"]
    """
    distinct_texts = list(texts)
    for text in dict.fromkeys(texts):
        positions = [position for position, other in enumerate(texts) if other == text]
        namesakes = [values[position] for position in positions]
        if all(is_same(namesakes[0], other) for other in namesakes):
            continue
        namesakes = _near_differences(namesakes)
        are_records = all(isinstance(value, dict) for value in namesakes)
        details = _differing_fields(namesakes) if are_records else list(map(_exact, namesakes))
        for position, detail in zip(positions, details, strict=True):
            shown = detail if len(detail) <= length else excerpt(detail, details, length // 3)
            distinct_texts[position] = f"{text} ({shown})" if are_records else shown
    return distinct_texts


def _near_differences(values: list[Any]) -> list[Any]:
    """Cut large values down to the surroundings of the places at which they first differ."""
    if all(isinstance(value, dict) for value in values):
        names = _differing_names(values)
        shared_names = filterfalse(names.__contains__, values[0])
        shared = {name: values[0][name] for name in islice(shared_names, _MAX_VISITED_ITEMS)}
        records = [dict(shared) for _ in values]
        for name in names:
            holders = [index for index, value in enumerate(values) if name in value]
            items = _near_differences([values[index][name] for index in holders])
            for index, item in zip(holders, items, strict=True):
                records[index][name] = item
        return records

    are_lists = all(isinstance(value, list) for value in values)
    if not (are_lists or all(isinstance(value, str) for value in values)):
        return values
    if max(map(len, values)) <= _MAX_VISITED_ITEMS:
        return values
    pairs = [pair for pair in combinations(values, 2) if not is_same(*pair)]
    places = {_first_difference(*pair) for pair in pairs} or {0}
    spans = _spans_around(places, _MAX_VISITED_ITEMS)
    parts = [[item for start, end in spans for item in value[start:end]] for value in values]
    return parts if are_lists else list(map("".join, parts))


def _first_difference(first: Sequence[Any], second: Sequence[Any]) -> int:
    """Like `common_prefix_length`, but True differs from 1."""
    length = common_prefix_length(first, second)
    if is_same(first[:length], second[:length]):
        return length
    return list(map(is_same, first, second)).index(False)


def _differing_names(records: list[dict[str, Any]]) -> set[str]:
    return set().union(*(keys for other in records[1:] for keys in changed_keys(records[0], other)))


def _differing_fields(records: list[dict[str, Any]]) -> list[str]:
    names = _differing_names(records)
    return [_fields(record, record.keys() & names) for record in records]


def excerpt(text: str, others: Sequence[str], context: int) -> str:
    """Return the parts of a text, with `context` characters, at which it first differs from others.

    Example:
        >>> excerpt("1152921504606846977", ["1152921504606846978"], 2)
        '…977'
    """
    places = {common_prefix_length(text, other) for other in others if other != text} or {0}
    spans = _spans_around(places, context)
    lead = "…" if spans[0][0] > 0 else ""
    trail = "…" if spans[-1][1] < len(text) else ""
    return lead + "…".join(text[start:end] for start, end in spans) + trail


def _spans_around(places: set[int], context: int) -> list[list[int]]:
    """Return the start and the end of each range that is within `context` of some places."""
    spans: list[list[int]] = []
    for place in sorted(places):
        if not spans or place - context > spans[-1][1]:
            spans.append([max(0, place - context), 0])
        spans[-1][1] = place + 1 + context
    return spans


def common_prefix_length(first: Sequence[Any], second: Sequence[Any]) -> int:
    """Return the index at which two sequences first differ, or else the shorter one's length."""
    low = 0
    high = min(len(first), len(second))
    if first[:high] == second[:high]:
        return high
    while high - low > 1:  # They differ in this range, and not before it.
        middle = (low + high) // 2
        if first[low:middle] == second[low:middle]:
            low = middle
        else:
            high = middle
    return low


def _exact(value: Any) -> str:
    """Write a value without rounding or omissions, in whatever order its dicts were filled."""
    if isinstance(value, str):
        return repr(_HIDDEN_SPACE.sub("␣", value))
    if isinstance(value, list):
        return f"[{', '.join(map(_exact, value))}]"
    if not isinstance(value, dict):
        return repr(value)
    fields = _fields(value, value.keys() - {"$"})
    return f"{value['$']}({fields})" if "$" in value else f"{{{fields}}}"


def _fields(record: dict[str, Any], names: set[str]) -> str:
    return ", ".join(f"{name}={_exact(record[name])}" for name in sorted(names))
