"""What a step has changed in a node's attributes or on its disk, as a trace records it.

An event's data is JSON, which the picture shows, the digest covers and a file holds. JSON cannot
tell a tuple from a list, or the key 1 from "1". So data with anything but scalars is `Abbreviated`,
and has the exact values attached. A lab's rules read the JSON, and all other rules those values.
"""

from __future__ import annotations

import functools
import math
from collections.abc import Callable, Collection, Container, Iterator, Mapping
from contextlib import suppress
from types import MemberDescriptorType
from typing import Any, Literal, NamedTuple

from labkit.engine.data.definition import MAPPINGS
from labkit.engine.data.opaque import Opaque
from labkit.engine.data.snapshots import (
    Snapshot,
    attributes_of,
    deep_snapshot,
    flat_snapshot,
    is_same,
    layout_of,
)
from labkit.engine.data.values import (
    JsonData,
    ObjectState,
    is_shown,
    object_state,
    plain,
    plain_or_class_name,
)
from labkit.errors import Unreadable
from labkit.message import MAX_INT, MIN_INT

# How rules get the values of a run: as the node's "own" values, or as "plain" JSON data. A lab's
# rules get plain data, because the grader's referee does not have the program's classes.
Form = Literal["own", "plain"]
# What a list in JSON was in Python.
ListType = Literal["list", "set", "tuple"]

_ABSENT: Any = object()
_ALWAYS_EXACT_TYPES = frozenset({str, bool, type(None)})
_LIST_TYPES: dict[type, ListType] = {list: "list", set: "set", frozenset: "set", tuple: "tuple"}

# An attribute is reported as large once a trace has recorded `_MAX_RECORDED_VALUES` of its values
# in snapshots of at least `_LARGE_VALUE_COUNT`. So a large table that never changes is not.
_LARGE_VALUE_COUNT = 20_000
_MAX_RECORDED_VALUES = 1_000_000
# A snapshot and its JSON take about this many bytes for each value of a dict, and of a list.
_BYTES_PER_DICT_VALUE = 36
_BYTES_PER_LIST_VALUE = 16


class Abbreviated(JsonData):
    """JSON data, with the values that it was made from.

    Attributes:
        exact: The values, by their own keys. A deleted attribute has the value None.
        deleted: The names of the deleted attributes.
    """

    __slots__ = ("deleted", "exact")

    def __init__(
        self, data: Mapping[str, Any], exact: dict[Any, Any], deleted: Collection[str] = ()
    ):
        dict.__init__(self, data)
        self.exact = exact
        self.deleted = deleted


class WithListTypes(dict[str, Any]):
    """JSON data from a sandbox, with what `list_types_in` found in its exact values there."""

    __slots__ = ("list_types",)

    def __init__(self, data: Mapping[str, Any], list_types: Mapping[str, ListType]):
        dict.__init__(self, data)
        self.list_types = list_types


def abbreviate(values: dict[Any, Any]) -> Abbreviated:
    """Return the data for an event about values that never change, such as those on a disk."""
    return Abbreviated(plain(values), values)


def is_lossy(data: Any) -> bool:
    """Return whether the JSON of an event's data leaves out something that rules can read."""
    return type(data) is Abbreviated and bool(data.deleted or not is_same(dict(data), data.exact))


def read(data: dict[str, Any], form: Form) -> dict[Any, Any]:
    """Return the values in the data of an event."""
    if form == "plain" or type(data) is not Abbreviated:
        return data
    return data.exact


def list_types_in(data: dict[str, Any]) -> Iterator[tuple[str, ListType]]:
    """Yield the name and the type of each list, set and tuple in an event, or in its objects."""
    if type(data) is WithListTypes:
        yield from data.list_types.items()
    if type(data) is not Abbreviated:
        return
    for name, value in data.exact.items():
        kind: type = type(value)
        if kind in _LIST_TYPES:
            yield str(name), _LIST_TYPES[kind]
        elif isinstance(value, tuple):
            yield str(name), "tuple"
        elif kind is not dict and (layout := layout_of(kind)):
            for field, item in attributes_of(value, layout).items():
                if type(item) in _LIST_TYPES:
                    yield f"{name}.{field}", _LIST_TYPES[type(item)]


def apply(attributes: dict[str, Any], data: dict[str, Any], form: Form) -> dict[str, Any]:
    """Update a node's attributes with the data of a "state" event, and return the new values."""
    if form == "plain" or type(data) is not Abbreviated:
        attributes.update(data)
        return data

    attributes.update(data.exact)
    for name in data.deleted:
        attributes.pop(name, None)
    return data.exact


def renamed(data: dict[str, Any], rename: Callable[[str], str | None]) -> dict[str, Any]:
    """Return an event's data with other names. A name that becomes None is left out."""

    def with_new_names(values: Mapping[Any, Any]) -> dict[str, Any]:
        pairs = ((rename(name), value) for name, value in values.items() if type(name) is str)
        return {name: value for name, value in pairs if name is not None}

    if type(data) is not Abbreviated:
        return with_new_names(data)
    deleted_names = tuple(with_new_names(dict.fromkeys(data.deleted)))
    return Abbreviated(with_new_names(data), with_new_names(data.exact), deleted_names)


def merged(first: dict[str, Any], second: dict[str, Any]) -> dict[str, Any]:
    """Return the union of two events' data, which are about different attributes."""
    if type(first) is dict and type(second) is dict:
        return first | second
    deleted_names = (*getattr(first, "deleted", ()), *getattr(second, "deleted", ()))
    return Abbreviated(first | second, read(first, "own") | read(second, "own"), deleted_names)


class NodeState(dict[str, Any]):
    """A node's public attributes. Reading a private or an opaque one raises `Unreadable`."""

    def __getitem__(self, name: str) -> Any:
        if name not in self:
            self._check_missing(name)
        return _refuse_opaque(super().__getitem__(name))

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


# --- watching a node


class Inherited(NamedTuple):
    """A boot's copy of a class's value. It is in the node's `__dict__`, but counts as the class's.

    Attributes:
        value: The copy.
        may_be_assigned: Whether the node's code assigns the attribute, as `self.log += [x]` does.
            Such an assignment cannot be seen, so the copy counts as the node's once it has changed.
    """

    value: Any
    may_be_assigned: bool


class Watcher:
    """Finds the changes of the public attributes of one node, or of one part of a node.

    Args:
        node: The node.
        hidden: The ids of objects that are left out, whichever attribute refers to them.
        substitute: Returns what to record in place of a constant, such as a number.
        on_large: Gets the name of an attribute that is costly to record, and the bytes per change.
        inherited: The attributes that stand in for values of the node's class.
    """

    def __init__(
        self,
        node: Any,
        hidden: Container[int] = (),
        substitute: Callable[[Any], Any] | None = None,
        on_large: Callable[[str, int], None] | None = None,
        inherited: Mapping[str, Inherited] | None = None,
    ):
        self._node = node
        self._on_large = on_large
        self._hidden = hidden
        self._substitute = substitute
        program: type = type(node)
        self._class_attributes = _class_attributes(program)
        self._copies: dict[str, Inherited] = {}  # those that each step must look at
        self._inherited_names: set[str] = set()  # those that still have the class's value

        # Each of these is by attribute, and describes the end of the last step.
        self._objects: dict[str, Any] = {}  # the values themselves, private ones included
        self._values: dict[str, Any] = {}  # what rules get
        self._pictures: dict[str, dict[str, Any]] = {}  # the JSON data, unless the value is simple
        self._snapshots: dict[str, Snapshot] = {}  # of the mutable values, the newest last
        self._recorded_counts: dict[str, int] = {}  # the values in all of its large snapshots

        for name, copy in (inherited or {}).items():
            if name in self._class_attributes or copy.may_be_assigned:
                self._copies[name] = copy
            else:  # A constant is never recorded, since it seems to have been there all along.
                self._objects[name] = copy.value
        self._inherits = bool(self._class_attributes or self._copies)

    def changes(self) -> dict[str, Any] | None:
        """Return the data of a "state" event for what has changed since the last call, if any."""
        # This runs after every step, so the common cases make no calls.
        node = self._node
        attributes = self._with_class_attributes() if self._inherits else node.__dict__
        objects = self._objects
        snapshots = self._snapshots
        names = []
        is_in_order = True  # as the attributes are, which is how the picture lists the changes
        for name, value in attributes.items():
            try:
                if objects[name] is value:
                    continue
            except KeyError:
                pass
            objects[name] = value
            may_move = name in snapshots and name not in self._inherited_names
            if name[:1] != "_" and not (may_move and snapshots[name].move_to(value)):
                names.append(name)
        for name in snapshots:
            if not snapshots[name].is_current() and name not in names:
                names.append(name)
                is_in_order = len(names) == 1
        if not is_in_order:
            names = list(filter(names.__contains__, objects))

        if len(objects) != len(attributes):
            names += [name for name in self._forget_deleted(attributes) if name not in names]
        return self._record(names) if names else None

    def _forget_deleted(self, attributes: dict[str, Any]) -> list[str]:
        """Forget the attributes that the node no longer has, and return those that rules saw."""
        deleted_names = [name for name in self._objects if name not in attributes]
        for name in deleted_names:
            del self._objects[name]
        return [name for name in deleted_names if name in self._values]

    def _with_class_attributes(self) -> dict[str, Any]:
        attributes = dict(vars(self._node))
        inherited_names = self._sort_out_copies(attributes) if self._copies else set()
        for name, member in self._class_attributes.items():
            if name in attributes:
                continue
            if type(member) is Opaque:
                attributes[name] = member
            elif type(member) is MemberDescriptorType:
                with suppress(AttributeError):
                    attributes[name] = member.__get__(self._node)
            else:
                attributes[name] = getattr(type(self._node), name)
                inherited_names.add(name)

        # Assigning a class's default to the node changes no value, but the picture then shows it.
        for name in inherited_names ^ self._inherited_names:
            self._objects[name] = _ABSENT
        self._inherited_names = inherited_names
        return attributes

    def _sort_out_copies(self, attributes: dict[str, Any]) -> set[str]:
        """Remove the copies of constants from `attributes`, and return the names of the others."""
        inherited_names = set()
        for name, (value, may_be_assigned) in list(self._copies.items()):
            is_replaced = attributes.get(name) is not value
            if is_replaced or (
                may_be_assigned and not is_same(value, getattr(type(self._node), name))
            ):
                del self._copies[name]
            elif name in self._class_attributes:
                inherited_names.add(name)
            else:
                del attributes[name]
        return inherited_names

    def _record(self, names: list[str]) -> dict[str, Any] | None:
        """Return the data for attributes that may have changed, or None if none has."""
        values = self._values
        data: dict[str, Any] = {}
        exact: dict[str, Any] = {}
        is_abbreviated = False
        for name in names:
            value = self._objects.get(name, _ABSENT)
            kind = type(value)
            if kind is int:
                is_scalar = MIN_INT <= value <= MAX_INT
            else:
                is_scalar = kind in _ALWAYS_EXACT_TYPES or (kind is float and math.isfinite(value))
            snapshot = None if is_scalar else flat_snapshot(value)
            is_simple = is_scalar or snapshot is not None
            if not is_simple or name in self._pictures or name in self._inherited_names:
                is_abbreviated = True
                self._record_picture(name, value, data)
                self._record_value(name, value, exact)
                if is_simple and name not in self._inherited_names:
                    data |= self._pictures.pop(name)
            elif snapshot is None:
                self._snapshots.pop(name, None)
                if not is_same(values.get(name, _ABSENT), value):
                    data[name] = exact[name] = values[name] = value
            else:
                self._snapshots[name] = snapshot
                if not is_same(values.get(name, _ABSENT), snapshot.value):
                    is_abbreviated = True
                    exact[name] = values[name] = snapshot.value
                    data[name] = plain_or_class_name(value)
                    self._count_values(name, snapshot)

        if not (data or exact):
            return None
        if not is_abbreviated:
            return data
        has_deletions = not exact.keys() <= values.keys()
        deleted_names = sorted(exact.keys() - values.keys()) if has_deletions else ()
        return Abbreviated(data, exact, deleted_names)

    def _record_value(self, name: str, value: Any, exact: dict[str, Any]) -> None:
        """Take a snapshot of an attribute, and add it to `exact` if it differs from the last."""
        if value is _ABSENT or id(value) in self._hidden:
            self._snapshots.pop(name, None)
            if self._values.pop(name, _ABSENT) is not _ABSENT:
                exact[name] = None
            return

        snapshot = deep_snapshot(name, value, self._snapshots, self._substitute)
        self._snapshots.pop(name, None)
        if snapshot.can_go_stale:
            self._snapshots[name] = snapshot
        if not is_same(self._values.get(name, _ABSENT), snapshot.value):
            exact[name] = self._values[name] = snapshot.value
            self._count_values(name, snapshot)

    def _count_values(self, name: str, snapshot: Snapshot) -> None:
        """Count a snapshot that is being recorded, and report the attribute if it is too large."""
        count = snapshot.value_count()
        if count < _LARGE_VALUE_COUNT or self._on_large is None:
            return
        earlier_count = self._recorded_counts.get(name, 0)
        self._recorded_counts[name] = earlier_count + count
        if earlier_count + count >= _MAX_RECORDED_VALUES and earlier_count > 0:
            is_dict = isinstance(snapshot.value, MAPPINGS)
            value_bytes = _BYTES_PER_DICT_VALUE if is_dict else _BYTES_PER_LIST_VALUE
            self._on_large(name, count * value_bytes)

    def _record_picture(self, name: str, value: Any, data: dict[str, Any]) -> None:
        """Add to `data` what has changed in the JSON of an attribute. What is gone becomes None."""
        if name in self._pictures:
            old_picture = self._pictures[name]
        elif name in self._values:
            old_picture = {name: plain_or_class_name(self._values[name])}
        else:
            old_picture = {}
        is_left_out = value is _ABSENT or id(value) in self._hidden or name in self._inherited_names
        picture = {} if is_left_out else _picture(name, value, name in old_picture)
        self._pictures[name] = picture

        for key in old_picture:
            if key not in picture:
                data[key] = None
        for key, shown in picture.items():
            if not is_same(old_picture.get(key, _ABSENT), shown):
                data[key] = shown


def describe_large_attribute(node: str, name: str, byte_count: int) -> str:
    """Return the warning about an attribute that a `Watcher` has reported as large."""
    megabytes = byte_count / 1e6
    return (
        f"The attribute `{name}` of {node} is large, and the trace records all of it whenever it "
        f"changes. Each change takes roughly {megabytes:,.1f} MB of memory. Unless a rule or the "
        f"picture needs it, rename it to `_{name}`: names with a leading underscore are not "
        "recorded."
    )


def _picture(name: str, value: Any, was_shown: bool) -> dict[str, Any]:
    """Return the JSON data of an attribute, by name.

    An object's attributes get names of their own, such as "store.data", and a timer is not shown.
    But if the name itself `was_shown` before, it must not go on showing its old value.
    """
    if type(value) is Opaque or not is_shown(name, value):
        return {name: None} if was_shown else {}
    fields = object_state(value)
    if type(fields) is not ObjectState:
        return {name: plain_or_class_name(value)}
    picture = {f"{name}.{field}": plain_or_class_name(item) for field, item in fields.items()}
    return {name: plain_or_class_name(value)} | picture if was_shown else picture


@functools.lru_cache(maxsize=256)
def _class_attributes(program: type) -> dict[str, Any]:
    """Return the public defaults, slots and properties of a node's class, but not its constants."""
    members: dict[str, Any] = {}
    framework_names = {"drawn"}
    for cls in reversed(program.__mro__):
        if cls.__module__ == "labkit.node":
            framework_names.update(vars(cls))
        else:
            members |= vars(cls)

    attributes = {}
    for name, member in members.items():
        if name.startswith("_") or name.isupper() or name in framework_names:
            continue
        if isinstance(member, property | functools.cached_property):
            attributes[name] = Opaque(name, "a property")
        elif type(member) is MemberDescriptorType or not (
            callable(member) or hasattr(member, "__get__")
        ):
            attributes[name] = member
    return attributes
