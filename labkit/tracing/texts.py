"""Texts for the program's values. They are the same in every process.

They look much as `repr` would make them, but none of the program's code is called. What does not
fit is replaced by "…", in whole items or words.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Hashable, Iterable
from enum import Enum
from itertools import islice
from types import FunctionType, MethodType
from typing import Any, NamedTuple

from labkit.engine.data.definition import SCALARS, Sentinel
from labkit.engine.data.records import TEXT_TYPES
from labkit.engine.data.shortening import MAX_NAME_LENGTH, shorten
from labkit.engine.runtime.futures import Later
from labkit.engine.runtime.timers import Timer
from labkit.tracing.contents import (
    KeyProxy,
    attributes_of,
    base_of,
    elements_of,
    flatten,
    has_plain_keys,
    item_of,
    shape_of,
    size_of,
)

# Enough for a message with six fields, or for a few entries of a log.
MAX_TEXT_LENGTH = 160
# Enough for a log of about 50 entries.
MAX_FULL_TEXT_LENGTH = 4_000
_LINE_LENGTH = 80  # of a full text
_INDENT = "  "
# With less room, an item of a collection would show little more than its brackets.
_MIN_ITEM_LENGTH = 24
# A set is sorted for display. Of a larger one, only the size is shown.
_MAX_SORTED_ELEMENTS = 200
# Going through more items takes longer than making a full text.
_MAX_FINGERPRINT_ITEMS = 1_000
# A longer tuple is a sequence, and not a record whose fields have no names.
_MAX_TUPLE_FIELDS = 6
# This ends every cycle.
_MAX_DEPTH = 8
# Python refuses to format an integer with thousands of digits.
_MAX_INTEGER_BITS = 1024

_Item = tuple[str, Any]  # a label, such as "term=" or "'x': ", and a value


class ObjectSnapshot(NamedTuple):
    """An object as it once was. It is shown as `name(field=value)`."""

    name: str
    fields: dict[str, Any]


class _Layout(NamedTuple):
    """How a value that holds others is written.

    Attributes:
        opening: What precedes the items, such as "[" or "Vote(".
        closing: What follows them.
        size: How many items the value has.
        items: The value's items. They can be iterated over once.
        depth: How many levels the items may have.
        is_record: Whether the items are fields, which are all worth showing.
        last_item: The last item of a sequence, which has often just been appended.
    """

    opening: str
    closing: str
    size: int
    items: Iterable[_Item]
    depth: int
    is_record: bool = False
    last_item: _Item | None = None


def text_of(value: Any, length: int = MAX_TEXT_LENGTH) -> str:
    """Return a value on one line of at most `length` characters."""
    return _fitted(value, length, _MAX_DEPTH)


def whole_text_of(value: Any, length: int) -> str | None:
    """Return a value on one line, or None if it would have to be abbreviated."""
    return _whole(value, length, _MAX_DEPTH)


def full_text_of(value: Any) -> str:
    """Return a value on as many lines as it needs, up to `MAX_FULL_TEXT_LENGTH` characters."""
    return _indented(value, MAX_FULL_TEXT_LENGTH, _MAX_DEPTH, margin="")


def fingerprint_of(value: Any) -> Hashable | None:
    """Return something that only values with the same texts have, or None for a large value.

    It is far quicker to make than a text, and keeps none of the program's objects alive.
    """
    pending = [value]
    parts: list[Any] = []
    for item in pending:  # The list grows.
        kind: type = type(item)
        if kind in SCALARS:
            parts.append((kind, item))
        elif shape_of(kind) is None:
            parts.append(_opaque_text(item))
        elif len(pending) + size_of(item) > _MAX_FINGERPRINT_ITEMS or issubclass(kind, OrderedDict):
            return None
        else:
            contents = flatten(item)
            kinds = tuple(map(type, contents))
            if SCALARS.issuperset(kinds):
                parts.append((kind, kinds, *contents))
            else:
                parts.append((kind, len(contents), None))
                pending += contents
    return tuple(parts)


def timer_text(name: str, id: int | None) -> str:
    """Return the text for a timer. Its number tells it from others that call the same method."""
    return f"<Timer {name} #{id}>"


# --- Fitting a value into some room


def _whole(value: Any, room: int, depth: int) -> str | None:
    layout = None if type(value) in SCALARS else _layout_of(value, depth)
    if layout is None:
        text = _leaf_text(value, room)
        return text if len(text) <= room else None

    room -= len(layout.opening) + len(layout.closing)
    if room < layout.size:
        return None
    texts = []
    for label, item in layout.items:
        item_text = _whole(item, room - len(label), layout.depth)
        if item_text is None:
            return None
        texts.append(label + item_text)
        room -= len(label) + len(item_text) + len(", ")
    if len(texts) < layout.size:
        return None
    return f"{layout.opening}{', '.join(texts)}{layout.closing}"


def _fitted(value: Any, room: int, depth: int) -> str:
    """Return a text that fits into the room, or else "…"."""
    if (whole := _whole(value, room, depth)) is not None:
        return whole
    layout = _layout_of(value, depth)
    if layout is None:
        return _shortened_leaf(value, room)

    def fit(item: Any, item_room: int) -> str:
        return _fitted(item, item_room, layout.depth)

    inner_room = room - len(layout.opening) - len(layout.closing)
    if layout.is_record:
        inner = ", ".join(_field_texts(layout, inner_room, fit, spacing=len(", ")))
    else:
        prefix = f"({layout.size:,} items) " if layout.size > 1 else ""
        texts = _item_texts(layout, inner_room - len(prefix), fit, spacing=len(", "))
        inner = prefix + ", ".join(texts)
    if len(inner) > inner_room:
        inner = "…"
    return f"{layout.opening}{inner}{layout.closing}" if inner_room > 0 else "…"


def _indented(value: Any, room: int, depth: int, margin: str) -> str:
    """Return a text with a line for each item, unless the value fits on one line."""
    layout = _layout_of(value, depth)
    if layout is None or room <= _LINE_LENGTH:
        return _fitted(value, room, depth)
    if (whole := _whole(value, _LINE_LENGTH, depth)) is not None:
        return whole

    def fit(item: Any, item_room: int) -> str:
        return _indented(item, item_room, layout.depth, margin + _INDENT)

    line_break = f"\n{margin}{_INDENT}"
    closing = f"\n{margin}{layout.closing.lstrip(',')}"
    inner_room = room - len(layout.opening) - len(line_break) - len(closing) - len(",")
    choose_texts = _field_texts if layout.is_record else _item_texts
    texts = choose_texts(layout, inner_room, fit, spacing=len(line_break) + len(","))
    return layout.opening + "".join(f"{line_break}{text}," for text in texts) + closing


def _field_texts(
    layout: _Layout, room: int, fit: Callable[[Any, int], str], spacing: int
) -> list[str]:
    """Return the texts of a record's fields. The long ones share what the short ones leave."""
    fields = list(islice(layout.items, max(room, 0) // spacing))
    # Fitting each field just to measure it would take exponential time for interlinked objects.
    wholes = [_whole(value, room - len(label), layout.depth) for label, value in fields]
    lengths = [room if whole is None else len(whole) for whole in wholes]
    shortest_first = sorted(range(len(fields)), key=lengths.__getitem__)

    def spare_room() -> int:
        omission = len("…") if len(shortest_first) < layout.size else -spacing
        return room - omission - sum(len(fields[index][0]) + spacing for index in shortest_first)

    # Without room for every label and a few characters each, the longest fields go.
    while shortest_first and spare_room() < sum(min(lengths[i], 3) for i in shortest_first):
        shortest_first.pop()

    texts = {}
    spare = spare_room()
    for rank, index in enumerate(shortest_first):
        texts[index] = fit(fields[index][1], spare // (len(shortest_first) - rank))
        spare -= len(texts[index])
    shown = [fields[index][0] + texts[index] for index in sorted(shortest_first)]
    return shown if len(shown) == layout.size else [*shown, "…"]


def _item_texts(
    layout: _Layout, room: int, fit: Callable[[Any, int], str], spacing: int
) -> list[str]:
    """Return the texts of a collection's first items, and that of a sequence's last."""
    if layout.size > 1:
        room -= len("…") + spacing
    last_texts = []
    if layout.last_item is not None and layout.size > 1 and room >= _MIN_ITEM_LENGTH:
        last_texts = [fit(layout.last_item[1], min(room, max(room // 2, 2 * _MIN_ITEM_LENGTH)))]
        room -= len(last_texts[0]) + spacing

    texts = []
    for label, item in islice(layout.items, layout.size - len(last_texts)):
        text = label + fit(item, max(room - len(label), _MIN_ITEM_LENGTH))
        if len(text) > room:
            break
        texts.append(text)
        room -= len(text) + spacing
    if len(texts) + len(last_texts) < layout.size:
        texts.append("…")
    return texts + [text for text in last_texts if text != "…" or texts[-1] != "…"]


# --- Values that hold no others


def _leaf_text(value: Any, room: int) -> str:
    """Return the text of a value. If that is longer than the room, it may lack the end."""
    if type(value) is KeyProxy:
        value = value.key
    kind: type = type(value)
    if kind is str or kind is bytes:
        return repr(value[: max(room, 0) + MAX_NAME_LENGTH + 1])
    if kind is int and value.bit_length() > _MAX_INTEGER_BITS:
        return f"<an integer of {value.bit_length():,} bits>"
    return repr(value) if kind in SCALARS else _opaque_text(value)


def _shortened_leaf(value: Any, room: int) -> str:
    if type(value) is not str and type(value) is not bytes:
        return "…"
    text = _leaf_text(value, room)
    quote = text[-1]
    shortened = shorten(text[:-1], room - len(quote)) + quote
    return shortened if shortened.count(quote) > 1 and len(shortened) <= room else "…"


def _opaque_text(value: Any) -> str:
    kind: type = type(value)
    if issubclass(kind, Enum):
        if value._name_ is None:  # A flag with no bits has no name.
            return f"{kind.__name__}({text_of(value._value_)})"
        return f"{kind.__name__}.{value._name_}"
    if kind is Sentinel:
        return str(value.__name__)
    if kind is Timer:
        return timer_text(value.name, value.id)
    if kind is Later:
        return f"Later(to={text_of(value.to)})"
    if kind is FunctionType or kind is MethodType:
        return f"<function {value.__name__}>"
    if kind in TEXT_TYPES or kind is range:
        return repr(value)
    for base in (int, float, str):
        if issubclass(kind, base):
            return base.__repr__(value)  # type: ignore[arg-type]
    return f"<{kind.__name__}>"


# --- Values that hold others


def _layout_of(value: Any, depth: int) -> _Layout | None:
    if type(value) is KeyProxy:
        value = value.key
    kind: type = type(value)
    if kind in SCALARS:
        return None
    if kind is ObjectSnapshot:
        layout = _record_layout(value.name, value.fields, depth)
    elif (shape := shape_of(kind)) is None:
        return None
    elif shape == "object":
        layout = _record_layout(kind.__name__, attributes_of(value), depth)
    else:
        layout = _COLLECTION_LAYOUTS[shape](value, depth)
    return layout if depth > 0 else layout._replace(items=(), last_item=None)


def _record_layout(name: str, fields: dict[str, Any], depth: int) -> _Layout:
    items = ((f"{field}=", value) for field, value in fields.items())
    return _Layout(f"{name}(", ")", len(fields), items, depth - 1, is_record=True)


def _mapping_layout(mapping: Any, depth: int) -> _Layout:
    # A trace that was loaded from a file holds each message as a dict, with its class under "$".
    base = base_of(type(mapping))
    class_name = base.get(mapping, "$")
    if type(class_name) is str:
        fields = {key: item for key, item in base.items(mapping) if type(key) is str and key != "$"}
        return _record_layout(class_name, fields, depth)

    pairs: Iterable[tuple[Any, Any]] = base.items(mapping)
    # An `OrderedDict` keeps an order of its own, and hashes its keys to follow it.
    if issubclass(type(mapping), OrderedDict) and has_plain_keys(mapping):
        pairs = OrderedDict.items(mapping)
    items = ((f"{_fitted(key, MAX_TEXT_LENGTH, depth // 2)}: ", item) for key, item in pairs)
    return _Layout("{", "}", size_of(mapping), items, depth - 1)


def _sequence_layout(sequence: Any, depth: int) -> _Layout:
    kind = type(sequence)
    if issubclass(kind, tuple) and hasattr(kind, "_fields"):
        fields = dict(zip(kind._fields, elements_of(sequence), strict=False))
        return _record_layout(kind.__name__, fields, depth)

    size = size_of(sequence)
    items = (("", element) for element in elements_of(sequence))
    if issubclass(kind, tuple) and size <= _MAX_TUPLE_FIELDS:
        return _Layout("(", ",)" if size == 1 else ")", size, items, depth - 1, is_record=True)
    opening, closing = "()" if issubclass(kind, tuple) else "[]"
    return _Layout(opening, closing, size, items, depth - 1, last_item=("", item_of(sequence, -1)))


def _set_layout(elements: Any, depth: int) -> _Layout:
    size = size_of(elements)
    if size == 0:
        return _Layout("set(", ")", size, (), depth)

    # Sorting writes every element once more, at every level. So sets are followed less deeply.
    def sort_key(element: Any) -> tuple[float, str]:
        number = element if type(element) is int else float("inf")
        return number, _fitted(element, MAX_TEXT_LENGTH, depth // 2)

    is_sortable = size <= _MAX_SORTED_ELEMENTS and depth > 0
    ordered = sorted(elements_of(elements), key=sort_key) if is_sortable else []
    return _Layout("{", "}", size, (("", element) for element in ordered), depth // 2)


_COLLECTION_LAYOUTS = {"mapping": _mapping_layout, "sequence": _sequence_layout, "set": _set_layout}
