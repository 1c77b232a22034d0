"""The kinds of mapping that keep their class on a disk, and in a message's field of an open type.

The grader's wire and a real disk describe a dict with `kind_of`, and restore it with `build`. A
kind is a text, so restoring one never runs a program's code. If the dict has a `dataclass_factory`,
they name that class instead, as they do for its instances.
"""

from __future__ import annotations

from collections import Counter, OrderedDict, defaultdict
from collections.abc import Callable, Mapping
from dataclasses import is_dataclass
from functools import partial
from typing import Any, NoReturn

from labkit.engine.data.definition import COLLECTIONS, SCALARS, FrozenDict

# The factories that a `defaultdict` keeps, beside dataclasses. Any other may be a closure over the
# node's memory.
_FACTORIES: tuple[type, ...] = (*SCALARS, *COLLECTIONS, Counter, OrderedDict)


def lost_factory() -> NoReturn:
    """Replace a factory that cannot be kept. A missing key then fails, and says why."""
    raise KeyError(
        "the key is missing, and this defaultdict has lost its default: a disk or a message keeps "
        "a factory such as int, list or a dataclass, but not a lambda, a function or another "
        "class. Wrap what you have read again, as in defaultdict(factory, stored)"
    )


_LOST_KIND = "defaultdict(lost)"
_KINDS_BY_FACTORY_ID = {id(factory): f"defaultdict({factory.__name__})" for factory in _FACTORIES}
_KINDS_BY_FACTORY_ID[id(None)] = "defaultdict(None)"
_BUILDERS: dict[str, Callable[[dict[Any, Any]], dict[Any, Any]]] = {
    "dict": dict,
    "frozendict": FrozenDict,
    "Counter": Counter,
    "OrderedDict": OrderedDict,
    _LOST_KIND: partial(defaultdict, lost_factory),
    **{
        _KINDS_BY_FACTORY_ID[id(factory)]: partial(defaultdict, factory)
        for factory in (*_FACTORIES, None)
    },
}


def kind_of(mapping: Mapping[Any, Any]) -> str:
    """Return the kind of a dict, such as "defaultdict(int)". A subclass has that of its base."""
    if isinstance(mapping, defaultdict):
        return _KINDS_BY_FACTORY_ID.get(id(mapping.default_factory), _LOST_KIND)
    if isinstance(mapping, Counter):
        return "Counter"
    if isinstance(mapping, OrderedDict):
        return "OrderedDict"
    return "frozendict" if isinstance(mapping, FrozenDict) else "dict"


def build(kind: str, items: dict[Any, Any]) -> dict[Any, Any]:
    """Return a dict of a kind with these items. Raise KeyError for an unknown kind."""
    return _BUILDERS[kind](items)


def dataclass_factory(mapping: Mapping[Any, Any]) -> type | None:
    """Return the factory of a `defaultdict` if that is a dataclass, and otherwise None."""
    factory = mapping.default_factory if isinstance(mapping, defaultdict) else None
    return factory if isinstance(factory, type) and is_dataclass(factory) else None


def like(mapping: Mapping[Any, Any], items: dict[Any, Any]) -> dict[Any, Any]:
    """Return a dict with these items, and with what a copy keeps of another dict's class."""
    if factory := dataclass_factory(mapping):
        return defaultdict(factory, items)
    return build(kind_of(mapping), items)
