"""Finds what a step has changed in a node's public attributes."""

from __future__ import annotations

import functools
import math
from collections.abc import Callable, Container, Mapping
from contextlib import suppress
from types import MemberDescriptorType
from typing import Any, NamedTuple

from labkit.engine.data.changes import abbreviated
from labkit.engine.data.large.recording import (
    LARGE_BYTES,
    Gauge,
    LargeAttribute,
)
from labkit.engine.data.opaque import Opaque
from labkit.engine.data.snapshots import (
    Snapshot,
    deep_snapshot,
    flat_snapshot,
    is_same,
)
from labkit.engine.data.values import (
    ObjectState,
    is_shown,
    object_state,
    plain_or_class_name,
)
from labkit.message import MAX_INT, MIN_INT

_ABSENT: Any = object()
_ALWAYS_EXACT_TYPES = frozenset({str, bool, type(None)})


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
        gauge: Says which attributes are large. Without it, all values are recorded whole.
        inherited: The attributes that stand in for values of the node's class.
    """

    def __init__(
        self,
        node: Any,
        hidden: Container[int] = (),
        substitute: Callable[[Any], Any] | None = None,
        gauge: Gauge | None = None,
        inherited: Mapping[str, Inherited] | None = None,
    ):
        self._node = node
        self._gauge = gauge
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
        self._large: dict[str, LargeAttribute] = {}  # These keep their pictures themselves.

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
        is_abbreviated = is_patched = False
        for name in names:
            value = self._objects.get(name, _ABSENT)
            if name in self._large and self._record_patch(name, value, data, exact):
                is_abbreviated = is_patched = True
                continue
            kind = type(value)
            if kind is int:
                is_scalar = MIN_INT <= value <= MAX_INT
            else:
                is_scalar = kind in _ALWAYS_EXACT_TYPES or (kind is float and math.isfinite(value))
            snapshot = None if is_scalar else flat_snapshot(value)
            is_simple = is_scalar or snapshot is not None
            if not is_simple or name in self._pictures or name in self._inherited_names:
                is_abbreviated = True
                self._record_deeply(name, value, data, exact, is_simple=is_simple)
            elif snapshot is None:
                self._snapshots.pop(name, None)
                if not is_same(values.get(name, _ABSENT), value):
                    data[name] = exact[name] = values[name] = value
                    if kind is str and len(value) >= LARGE_BYTES:
                        self._measure(name, {name: value}, 0)
            else:
                self._snapshots[name] = snapshot
                if not is_same(values.get(name, _ABSENT), snapshot.value):
                    is_abbreviated = True
                    exact[name] = values[name] = snapshot.value
                    data[name] = plain_or_class_name(value)
                    self._measure(name, {name: data[name]}, 0)

        if not (is_abbreviated and (data or exact)):
            return data or None
        has_deletions = not exact.keys() <= values.keys()
        deleted_names = sorted(exact.keys() - values.keys()) if has_deletions else ()
        return abbreviated(data, exact, deleted_names, is_patched)

    def _record_deeply(
        self, name: str, value: Any, data: dict[str, Any], exact: dict[str, Any], *, is_simple: bool
    ) -> None:
        """Record an attribute that is not a scalar or a flat collection, or was not until now."""
        length = len(data)
        self._record_picture(name, value, data)
        is_shown_anew = len(data) > length
        copied_count = self._record_value(name, value, exact)
        picture = self._pictures[name]
        if is_simple and name not in self._inherited_names:
            data |= self._pictures.pop(name)
        if name in self._values and (is_shown_anew or copied_count is not None):
            self._measure(name, picture, copied_count or 0)

    def _record_value(self, name: str, value: Any, exact: dict[str, Any]) -> int | None:
        """If an attribute's snapshot is new, add it to `exact`, and return its `value_count`."""
        if value is _ABSENT or id(value) in self._hidden:
            self._snapshots.pop(name, None)
            if self._values.pop(name, _ABSENT) is not _ABSENT:
                exact[name] = None
            return None

        snapshot = deep_snapshot(name, value, self._snapshots, self._substitute)
        self._snapshots.pop(name, None)
        if snapshot.can_go_stale:
            self._snapshots[name] = snapshot
        if is_same(self._values.get(name, _ABSENT), snapshot.value):
            return None
        exact[name] = self._values[name] = snapshot.value
        return snapshot.value_count()

    def _measure(self, name: str, picture: dict[str, Any], copied_count: int) -> None:
        """Note that an attribute was recorded whole. If that is costly, use patches from now on."""
        gauge = self._gauge
        if gauge is None or not gauge.is_due(name, picture, copied_count):
            return
        count = functools.partial(gauge.count, name)
        value = self._objects[name]
        try:
            large = LargeAttribute(name, value, picture, self._snapshots.values(), count)
        except RecursionError:
            gauge.give_up(name, patch_count=0)
            return
        self._large[name] = large
        self._snapshots[name] = large.follower
        self._pictures.pop(name, None)

    def _record_patch(
        self, name: str, value: Any, data: dict[str, Any], exact: dict[str, Any]
    ) -> bool:
        """Record the changes of a large attribute. Return False if it is to be recorded whole."""
        large = self._large[name]
        is_recorded = False
        if value is not _ABSENT and id(value) not in self._hidden:
            is_inherited = name in self._inherited_names
            shown = {} if is_inherited else _shown_values(name, value, large.is_shown_whole())
            is_recorded = large.record(value, shown, self._snapshots.values(), data, exact)
        self._values[name] = large.snapshot
        if not is_recorded:
            assert self._gauge is not None
            self._gauge.give_up(name, large.patch_count)
            self._pictures[name] = self._large.pop(name).picture()
            return False

        self._snapshots[name] = self._snapshots.pop(name)  # It is now the newest.
        # As in `_record`, a flat collection is shown again whenever it is another value.
        if name in exact and name not in data and name in shown and flat_snapshot(value):
            large.repeat_picture(data)
        return True

    def _record_picture(self, name: str, value: Any, data: dict[str, Any]) -> None:
        """Add to `data` what has changed in the JSON of an attribute. What is gone becomes None."""
        if name in self._pictures:
            old_picture = self._pictures[name]
        elif name in self._values:
            old_picture = {name: plain_or_class_name(self._values[name])}
        else:
            old_picture = {}
        is_left_out = value is _ABSENT or id(value) in self._hidden or name in self._inherited_names
        picture = {} if is_left_out else _shown_values(name, value, name in old_picture)
        self._pictures[name] = picture

        for key in old_picture:
            if key not in picture:
                data[key] = None
        for key, item in picture.items():
            shown = picture[key] = plain_or_class_name(item)
            if not is_same(old_picture.get(key, _ABSENT), shown):
                data[key] = shown


def _shown_values(name: str, value: Any, was_shown: bool) -> dict[str, Any]:
    """Return what the picture shows of an attribute, by name, before it is converted to JSON.

    An object's attributes get names of their own, such as "store.data", and a timer is not shown.
    But if the name itself `was_shown` before, it must not go on showing its old value.
    """
    if type(value) is Opaque or not is_shown(name, value):
        return {name: None} if was_shown else {}
    fields = object_state(value)
    if type(fields) is not ObjectState:
        return {name: value}
    shown_fields = {f"{name}.{field}": item for field, item in fields.items()}
    return {name: value} | shown_fields if was_shown else shown_fields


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
