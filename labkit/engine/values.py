"""Plain data: copying values for the disk, and recording changes to a node's public state."""

from __future__ import annotations

import asyncio
import dataclasses
import enum
import re
import sys
from collections.abc import Container, Iterator
from contextlib import suppress
from copy import copy as shallow
from math import isfinite
from typing import Any

import msgspec
from msgspec.structs import asdict, astuple

from labkit.errors import LabkitError
from labkit.message import Message

SCALARS = frozenset({int, float, str, bool, bytes, type(None)})
_AS_IS = frozenset({str, bool, type(None)})
_CONTAINERS = frozenset({list, dict, set, tuple, frozenset})
_ABSENT = object()
_BUILT_IN = SCALARS | _CONTAINERS
# whole numbers that fit into every encoding
_LEAST = -(2**63)
_MOST = 2**64 - 1
_SHORT = 5  # items of a list that are quicker to look at one by one
_REMEMBERED = 10_000
_fixed: dict[int, tuple[Message, dict[str, Any]]] = {}  # see `_plain_struct`
_items: dict[int, tuple[Message, Message, dict[str, Any]]] = {}  # see `_item`


def copy(value: Any, where: str = "the value") -> Any:
    """A deep copy of plain data: scalars, enums, messages, and lists, tuples, dicts and sets of
    them.

    Raises LabkitError, saying where, for anything else.
    """
    try:
        return _copy(value)
    except _NotData:
        place, found = next(_non_data(value, where))
    raise LabkitError(
        f"{place} is a {type(found).__name__}; only data can be stored: numbers, strings, lists, "
        "dicts, sets, messages"
    )


class _NotData(Exception):
    """A value holds something that cannot be kept."""


def _copy(value: Any) -> Any:
    kind = type(value)
    if kind in SCALARS:
        return value
    if kind is list:
        return [
            item if type(item) in SCALARS or id(item) in _fixed else _copy(item) for item in value
        ]
    if isinstance(value, dict):
        return {
            key if type(key) in SCALARS else _copy(key): item
            if type(item) in SCALARS
            else _copy(item)
            for key, item in value.items()
        }
    if kind in _CONTAINERS:
        return kind([item if type(item) in SCALARS else _copy(item) for item in value])
    known = _items.get(id(value))
    if known is not None and known[1] is not value and known[1] == value:
        return known[1]
    if isinstance(value, Message):
        if id(value) not in _fixed and _CONTAINERS.isdisjoint(map(type, astuple(value))):
            plain(value)  # finds out whether it is immutable
        return value if id(value) in _fixed else _copied(value)
    if isinstance(value, enum.Enum):
        return value
    raise _NotData


def _copied(message: Message) -> Message:
    return type(message)(**_copy(asdict(message)))


def _non_data(value: Any, where: str) -> Iterator[tuple[str, Any]]:
    """Whatever in a value is not plain data, each with its place."""
    kind = type(value)
    if kind is list or kind is tuple:
        for index, item in enumerate(value):
            yield from _non_data(item, f"{where}[{index}]")
    elif isinstance(value, dict):
        for key, item in value.items():
            yield from _non_data(key, f"a key of {where}")
            yield from _non_data(item, f"{where}[{key!r}]")
    elif kind is set or kind is frozenset:
        for item in value:
            yield from _non_data(item, f"an item of {where}")
    elif isinstance(value, Message):
        for name, item in asdict(value).items():
            yield from _non_data(item, f"{where}.{name}")
    elif kind not in SCALARS and not isinstance(value, enum.Enum):
        yield where, value


def _plain_struct(value: msgspec.Struct) -> dict[str, Any]:
    """A message that is immutable all the way down is kept with its plain form, so that a list of
    many (a log, say) is shown and stored without going through all of them anew each time that one
    is added.
    """
    if known := _fixed.get(id(value)):
        return dict(known[1])
    form: dict[str, Any] = {"$": type(value).__name__}
    fixed = True
    for name, item in asdict(value).items():
        kind = type(item)
        if kind in _AS_IS or (kind is int and _LEAST <= item <= _MOST):
            form[name] = item
        else:
            form[name] = plain(item)
            fixed = fixed and kind not in _CONTAINERS and _is_fixed(item)
    if fixed and isinstance(value, Message) and value.__struct_config__.frozen:
        if len(_fixed) >= _REMEMBERED:
            _fixed.clear()
        _fixed[id(value)] = value, dict(form)
    return form


def _item(value: Any) -> Any:
    """The plain form of an item of a list.

    A message that holds a list or a dict is kept with a copy, which tells whether it is still the
    same.
    """
    known = _items.get(id(value))
    if known is not None and known[1] == value:
        return known[2]
    form = plain(value)
    if id(value) not in _fixed and isinstance(value, Message):
        if len(_items) >= _REMEMBERED:
            _items.clear()
        with suppress(_NotData):
            copied = _copied(value)
            _items[id(value)] = (value, copied, form)
            _items[id(copied)] = (copied, copied, form)
    return form


def _is_fixed(value: Any) -> bool:
    return type(value) in SCALARS or id(value) in _fixed or isinstance(value, enum.Enum)


class ObjectState(dict[str, Any]):
    """The public attributes of an object that a node keeps, such as its store."""


def object_state(value: Any) -> Any:
    """Return the public attributes of an instance of a user-defined class, and any other value
    unchanged.
    """
    kind = type(value)
    if kind in _BUILT_IN or kind.__module__.partition(".")[0] in sys.stdlib_module_names:
        return value
    attributes = getattr(value, "__dict__", None)
    if (
        not attributes
        or isinstance(value, type | enum.Enum)
        or _is_sized(value)
        or not is_shown("", value)
    ):
        return value
    return (
        ObjectState({name: item for name, item in attributes.items() if is_shown(name, item)})
        or value
    )


def changes(
    attributes: dict[str, Any], shown: dict[str, Any], hidden: Container[int] = ()
) -> dict[str, Any]:
    """The public attributes that differ from what was shown last, as plain data.

    Brings `shown` up to date.

    hidden: the ids of objects that are not shown, whatever they are called.
    """
    changed: dict[str, Any] = {}
    for name in attributes:
        value = attributes[name]
        try:
            old = shown[name]
        except KeyError:
            old = _ABSENT
        if old is value:
            continue
        kind = type(value)
        if kind is type(old) and (kind is int or kind is str or kind is bool):
            if old != value:
                shown[name] = value
                if name[0] != "_":
                    changed[name] = value
        elif name[0] == "_" or id(value) in hidden:
            # the thing itself, so that to compare it costs nothing
            shown[name] = value
        elif kind in _BUILT_IN:
            if not same(old, value):
                shown[name] = snapshot(value)
                changed[name] = plain(value)
        elif old is _ABSENT or not same(old, value := object_state(value)):
            shown[name] = snapshot(value := object_state(value))
            if is_shown(name, value):
                changed |= _change(name, old, value)
    if len(shown) != len(attributes):
        changed |= _deleted(shown, attributes)
    return changed


def _deleted(shown: dict[str, Any], attributes: dict[str, Any]) -> dict[str, None]:
    """Forget the attributes that are no more. Returns the public ones, each with None."""
    gone = {name: shown.pop(name) for name in [*shown] if name not in attributes}
    return {name: None for name, value in gone.items() if is_shown(name, value)}


def _change(name: str, old: Any, value: Any) -> dict[str, Any]:
    """What to show of an attribute that has changed.

    Those of an object have its name in front: "store.data".
    """
    if type(value) is not ObjectState:
        return {name: plain(value)}
    before = old if type(old) is ObjectState else {}
    found = {f"{name}.{inner}": None for inner in before if inner not in value}
    for inner, item in value.items():
        if inner not in before or not same(before[inner], item):
            found[f"{name}.{inner}"] = plain(item)
    return found


def snapshot(value: Any) -> Any:
    """What to compare a public attribute with later: a copy of a container, else the object itself."""
    kind = type(value)
    if kind in SCALARS:
        return value
    if kind is list:
        if len(value) > _SHORT and all(
            one in SCALARS or issubclass(one, Message) for one in set(map(type, value))
        ):
            return value.copy()
        return [item if type(item) in SCALARS else snapshot(item) for item in value]
    if kind is tuple:
        return tuple([item if type(item) in SCALARS else snapshot(item) for item in value])
    if isinstance(value, dict):
        copied = {
            key: item if type(item) in SCALARS else snapshot(item) for key, item in value.items()
        }
        return ObjectState(copied) if kind is ObjectState else copied
    if kind in (set, frozenset):
        return kind(value)
    if isinstance(value, Message):
        return value
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return (
            dataclasses.replace(value) if all(f.init for f in dataclasses.fields(value)) else value
        )
    if _is_sized(value):
        try:
            return shallow(value)  # a deque, an array
        except Exception:
            return value
    return value


def same(one: Any, other: Any) -> bool:
    """Whether two values are equal; of arrays, whose `==` is no truth value, whether all their
    items are.
    """
    if one is other:
        return True
    try:
        return bool(one == other)
    except Exception:
        return bool(plain(one) == plain(other))


def _is_sized(value: Any) -> bool:
    return hasattr(value, "__iter__") and hasattr(value, "__len__") and not isinstance(value, type)


def plain(value: Any) -> Any:
    """Convert `value` to JSON data.

    A message or a dataclass becomes an object with its class name under "$", a set a sorted list,
    bytes their `repr`, and anything that is not data its class name. The result may share parts
    with `value`: do not modify it.
    """
    kind = type(value)
    if kind in _AS_IS:  # most values are; the order of the questions is for speed
        return value
    if kind is int:
        return value if _LEAST <= value <= _MOST else repr(value)
    if kind is float:
        return value if isfinite(value) else repr(value)
    if kind is dict:
        return _plain_dict(value)
    if kind is list or isinstance(value, tuple):
        return _plain_list(value)
    if isinstance(value, msgspec.Struct):
        return _plain_struct(value)
    if kind is set or kind is frozenset:
        return in_order([item if type(item) in _AS_IS else plain(item) for item in value])
    if kind is bytes:
        return repr(value)
    if isinstance(value, enum.Enum):
        return value.name
    if isinstance(value, dict):
        return _plain_dict(value)
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        shown = [f.name for f in dataclasses.fields(value) if f.repr]
        return {"$": kind.__name__} | {name: plain(getattr(value, name)) for name in shown}
    if hasattr(value, "tolist") and not isinstance(value, type):
        return plain(value.tolist())  # numpy's
    if _is_sized(value):
        return [plain(item) for item in value]  # a deque, a range, an array
    return f"<{kind.__name__}>"


def _plain_list(items: Any) -> list[Any]:
    form = []
    for item in items:
        kind = type(item)
        if kind not in _BUILT_IN:
            form.append(known[1] if (known := _fixed.get(id(item))) else _item(item))
        elif kind in _AS_IS or (kind is int and _LEAST <= item <= _MOST):
            form.append(item)
        else:
            form.append(plain(item))
    return form


def _plain_dict(value: dict[Any, Any]) -> dict[str, Any]:
    return {
        key if isinstance(key, str) else str(plain(key)): item
        if type(item) in _AS_IS or (type(item) is int and _LEAST <= item <= _MOST)
        else plain(item)
        for key, item in value.items()
    }


def messages_in(data: Any) -> list[dict[str, Any]]:
    """The messages in plain data, at any depth, outer ones first."""
    if type(data) not in (dict, list):
        return []
    found = [data] if type(data) is dict and "$" in data else []
    for item in data.values() if type(data) is dict else data:
        if type(item) not in SCALARS:
            found += messages_in(item)
    return found


def in_order(items: Any) -> list[Any]:
    """Items of a set in an order that does not depend on hashes."""
    items = list(items)
    try:
        return sorted(items)
    except TypeError:
        return sorted(items, key=lambda item: (type(item).__name__, repr(item)))


def is_shown(name: str, value: Any) -> bool:
    """Whether an attribute of a node is part of its public state: not private, and data rather than
    machinery.
    """
    if name[:1] == "_":
        return False
    return type(value) in _BUILT_IN or not (
        isinstance(value, asyncio.Future) or callable(value) or hasattr(value, "cancel")
    )


def without_addresses(text: str) -> str:
    """Text in which no object's address appears: an address differs from run to run."""
    return re.sub(r" at 0x[0-9a-fA-F]+", "", text)
