"""Dicts of attributes or of a disk's keys, in which a `Version` stands for each large value.

Their readers get ordinary values. Code of labkit that visits every event avoids rebuilding values
that it does not need: it merges such dicts with `joined`, and looks into them with `held_items`.
"""

from __future__ import annotations

import functools
from collections.abc import ItemsView, Iterable, Iterator, ValuesView
from typing import Any

from labkit.engine.data.large.versions import Version
from labkit.engine.data.values import JsonData


class Lazy(dict[Any, Any]):
    """A dict that rebuilds a `Version` when it is read."""

    __slots__ = ()
    ordinary_class: type = dict  # the class of its copies

    def __getitem__(self, name: Any) -> Any:
        value = dict.__getitem__(self, name)
        return value.value() if type(value) is Version else value

    def get(self, name: Any, default: Any = None) -> Any:
        return resolved(dict.get(self, name, default))

    def pop(self, name: Any, *default: Any) -> Any:
        return resolved(dict.pop(self, name, *default))

    def popitem(self) -> tuple[Any, Any]:
        name, value = dict.popitem(self)
        return name, resolved(value)

    def setdefault(self, name: Any, default: Any = None) -> Any:
        return resolved(dict.setdefault(self, name, default))

    def __iter__(self) -> Iterator[Any]:
        # Since this is overridden, `dict(x)`, `x | y` and `**x` call `__getitem__`.
        return dict.__iter__(self)

    def copy(self) -> dict[Any, Any]:
        return {name: resolved(value) for name, value in dict.items(self)}

    def items(self) -> ItemsView[Any, Any]:  # type: ignore[override]
        return self.copy().items()

    def values(self) -> ValuesView[Any]:  # type: ignore[override]
        return self.copy().values()

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, dict):
            return NotImplemented
        return self.keys() == other.keys() and all(
            _are_equal(value, dict.__getitem__(other, name)) for name, value in dict.items(self)
        )

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __repr__(self) -> str:
        return repr(self.copy())

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        if self.ordinary_class is dict:
            return dict, (self.copy(),)
        return self.ordinary_class, (self.copy(),), self.__getstate__()


class LazyJson(Lazy, JsonData):
    """A `Lazy` dict of JSON data."""

    __slots__ = ()


def _are_equal(first: Any, second: Any) -> bool:
    if first is second:
        return True
    if type(first) is Version and type(second) is Version:
        return first.series.is_equal(first.number, second.series, second.number)
    return bool(resolved(first) == resolved(second))


def resolved(value: Any) -> Any:
    """Return what a `Version` stands for, or any other value itself."""
    return value.value() if type(value) is Version else value


def shared(value: Any) -> Any:
    """Like `resolved`, but without a copy. So the result must not reach a program or a rule."""
    return value.shared_value() if type(value) is Version else value


def held_items(data: dict[Any, Any]) -> Iterable[tuple[Any, Any]]:
    """Return the items of any dict, with its large values left as a `Version`."""
    return dict.items(data)


def unchecked(data: dict[Any, Any], name: Any) -> Any:
    """Return the value of a name or None, without the checks of a class such as `NodeState`."""
    return resolved(dict.get(data, name))


@functools.cache
def _lazy_class(kind: type) -> type:
    if issubclass(kind, Lazy):
        return kind
    members = {"__slots__": (), "ordinary_class": kind}
    return Lazy if kind is dict else type(kind.__name__, (kind, Lazy), members)


def joined[D: dict[Any, Any]](kind: type[D], first: dict[Any, Any], second: Any = ()) -> D:
    """Return the union of two dicts as an instance of a class, without rebuilding any value."""
    if not (isinstance(first, Lazy) or isinstance(second, Lazy)):
        result = kind(first)
        result.update(second)
        return result
    lazy: D = _lazy_class(kind)(dict.items(first))
    if second:
        dict.update(lazy, dict.items(second))
    return lazy
