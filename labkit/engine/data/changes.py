"""What a step has changed in a node's attributes or on its disk, as a trace records it.

An event's data is JSON, which the picture shows, the digest covers and a file holds. JSON cannot
tell a tuple from a list, or the key 1 from "1". So data with anything but scalars is `Abbreviated`,
and has the exact values attached. A lab's rules read the JSON, and all other rules those values.

If a large value has changed, the data is `Patched`. The package `large` explains that.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Any, Literal

from labkit.engine.data.large.lazy import Lazy, LazyJson, held_items, joined
from labkit.engine.data.large.patch import ObjectPatch
from labkit.engine.data.large.recording import (
    Gauge,
    LargeValue,
)
from labkit.engine.data.large.versions import Version
from labkit.engine.data.opaque import Opaque
from labkit.engine.data.snapshots import (
    attributes_of,
    is_same,
    layout_of,
)
from labkit.engine.data.values import (
    JsonData,
    plain,
)
from labkit.errors import Unreadable

# How rules get the values of a run: as the node's "own" values, or as "plain" JSON data. A lab's
# rules get plain data, because the grader's referee does not have the program's classes.
Form = Literal["own", "plain"]
# What a list in JSON was in Python.
ListType = Literal["list", "set", "tuple"]

_SIZED_JSON_TYPES = frozenset({str, list, dict})
_LIST_TYPES: dict[type, ListType] = {list: "list", set: "set", frozenset: "set", tuple: "tuple"}


class Abbreviated(JsonData):
    """JSON data, with the values that it was made from.

    Attributes:
        exact: The values, by their own keys. A deleted attribute has the value None.
        deleted: The names of the deleted attributes.
    """

    __slots__ = ("deleted", "exact")
    exact: dict[Any, Any]
    deleted: Collection[str]


class Patched(LazyJson, Abbreviated):
    """`Abbreviated` data in which a `Version` stands for each large value, in both forms."""

    __slots__ = ()


def abbreviated(
    data: dict[str, Any],
    exact: dict[Any, Any],
    deleted: Collection[str] = (),
    is_patched: bool = False,
) -> Abbreviated:
    """Return an event's data. This is faster than an `__init__`, and runs in most steps."""
    if is_patched:
        result: Abbreviated = Patched(held_items(data))
        result.exact = Lazy(held_items(exact))
    else:
        result = Abbreviated(data)
        result.exact = exact
    result.deleted = deleted
    return result


class WithListTypes(dict[str, Any]):
    """JSON data from a sandbox, with what `list_types_in` found in its exact values there."""

    __slots__ = ("list_types",)
    list_types: Mapping[str, ListType]


class DiskRecorder:
    """Makes the data of the events about one machine's disk."""

    def __init__(self, gauge: Gauge):
        self._gauge = gauge
        self._large: dict[str, LargeValue] = {}

    def data(self, changes: dict[Any, Any]) -> Abbreviated:
        """Return the data for the new values of some keys. A deleted one has None."""
        if self._large:
            return self._data_with_patches(changes)
        data = plain(changes)
        for name, shown in data.items():
            if type(shown) in _SIZED_JSON_TYPES and self._gauge.is_due(name, shown):
                self._begin_patches(
                    name, dict(zip(data, changes.values(), strict=True))[name], shown
                )
        return abbreviated(data, changes)

    def _data_with_patches(self, changes: dict[Any, Any]) -> Abbreviated:
        data = plain(dict.fromkeys(changes))
        exact = changes.copy()
        is_patched = False
        for name, (key, stored) in zip(list(data), changes.items(), strict=True):
            if large := self._large.pop(name, None):  # An interrupt leaves it out.
                if large.record_write(name, stored, data, exact, key):
                    self._large[name] = large
                    is_patched = True
                    continue
                self._gauge.give_up(name, large.patch_count)
            shown = data[name] = plain(stored)
            if type(shown) in _SIZED_JSON_TYPES and self._gauge.is_due(name, shown):
                self._begin_patches(name, stored, shown)
        return abbreviated(data, exact, is_patched=is_patched)

    def _begin_patches(self, name: str, stored: Any, shown: Any) -> None:
        count = functools.partial(self._gauge.count, name)
        self._large[name] = LargeValue(stored, {name: shown}, count)


def is_lossy(data: Any) -> bool:
    """Return whether the JSON of an event's data leaves out something that rules can read."""
    return type(data) is Abbreviated and bool(data.deleted or not is_same(dict(data), data.exact))


def read(data: dict[str, Any], form: Form) -> dict[Any, Any]:
    """Return the values in the data of an event."""
    if form == "plain" or not isinstance(data, Abbreviated):
        return data
    return data.exact


def list_types_in(data: dict[str, Any]) -> Iterator[tuple[str, ListType]]:
    """Yield the name and the type of each list, set and tuple in an event, or in its objects."""
    if isinstance(data, WithListTypes):
        yield from data.list_types.items()
    if not isinstance(data, Abbreviated):
        return
    for name, value in held_items(data.exact):
        kind: type = type(value)
        if kind in _LIST_TYPES:
            yield str(name), _LIST_TYPES[kind]
        elif isinstance(value, tuple):
            yield str(name), "tuple"
        elif kind is not dict:
            for field, item in _new_attributes(value).items():
                if type(item) in _LIST_TYPES:
                    yield f"{name}.{field}", _LIST_TYPES[type(item)]


def _new_attributes(value: Any) -> dict[str, Any]:
    """Return an object's attributes. Of a `Version`, only those that are replaced whole count."""
    if type(value) is Version:
        patches = value.patch.attributes if type(value.patch) is ObjectPatch else ()
        return {name: patch.value for name, patch in patches}
    layout = layout_of(type(value))
    return {} if layout is None else attributes_of(value, layout)


def updated[D: dict[str, Any]](kind: type[D], attributes: D, data: dict[str, Any], form: Form) -> D:
    """Return a node's attributes after a "state" event, as a new dict of the class `kind`."""
    is_exact = form != "plain" and isinstance(data, Abbreviated)
    values = data.exact if is_exact else data  # type: ignore[attr-defined]
    if type(attributes) is kind and not isinstance(values, Lazy):  # as `joined` does, but sooner
        result = kind(attributes)
        result.update(values)
    else:
        result = joined(kind, attributes, values)
    if is_exact:
        for name in data.deleted:  # type: ignore[attr-defined]
            dict.pop(result, name, None)
    return result


def renamed(data: dict[str, Any], rename: Callable[[str], str | None]) -> dict[str, Any]:
    """Return an event's data with other names. A name that becomes None is left out."""

    def with_new_names(values: dict[Any, Any]) -> dict[str, Any]:
        pairs = ((rename(name), value) for name, value in held_items(values) if type(name) is str)
        return {name: value for name, value in pairs if name is not None}

    if not isinstance(data, Abbreviated):
        return LazyJson(with_new_names(data)) if isinstance(data, Lazy) else with_new_names(data)
    deleted_names = tuple(with_new_names(dict.fromkeys(data.deleted)))
    is_patched = type(data) is Patched
    return abbreviated(with_new_names(data), with_new_names(data.exact), deleted_names, is_patched)


def merged(first: dict[str, Any], second: dict[str, Any]) -> dict[str, Any]:
    """Return the union of two events' data, which are about different attributes."""
    if type(first) is dict and type(second) is dict:
        return first | second
    deleted_names = (*getattr(first, "deleted", ()), *getattr(second, "deleted", ()))
    data = joined(dict, first, second)
    exact = joined(dict, read(first, "own"), read(second, "own"))
    return abbreviated(data, exact, deleted_names, is_patched=isinstance(data, Lazy))


class _ListedName(str):
    """The name of an opaque attribute, as `keys` gives it. Like `items`, it finds the `Opaque`."""

    __slots__ = ()


class NodeState(dict[str, Any]):
    """A node's public attributes. Reading a private or an opaque one raises `Unreadable`."""

    def __getitem__(self, name: str) -> Any:
        if name not in self:
            self._check_missing(name)
        value = super().__getitem__(name)
        if type(value) is Opaque and type(name) is not _ListedName:
            value.refuse()
        return value

    def keys(self) -> Any:
        if not isinstance(self, Lazy):
            return super().keys()
        # `dict(state)` reads a `Lazy` dict by these keys, and must not fail because of a timer.
        names = (
            _ListedName(name) if type(value) is Opaque else name for name, value in held_items(self)
        )
        return dict.fromkeys(names).keys()

    def get(self, name: str, default: Any = None) -> Any:
        if name not in self:
            self._check_missing(name)
        return _refuse_opaque(super().get(name, default))

    def _check_missing(self, name: Any) -> None:
        """Raise `Unreadable` if the node may well have what a missing name stands for."""
        owner, dot, inner_name = str(name).rpartition(".")
        if dot and hasattr(super().get(owner), inner_name):
            raise Unreadable(f"`{name}` is inside an attribute: read state[{owner!r}].{inner_name}")
        if inner_name.startswith("_"):
            raise Unreadable(
                f"`{name}` is a private attribute, which a trace does not record. For rules to "
                "read it, remove the underscore from its name"
            )


def _refuse_opaque(value: Any) -> Any:
    if type(value) is Opaque:
        value.refuse()
    return value
