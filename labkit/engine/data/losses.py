"""Finds what the copy of a value has lost. A message and a disk refuse such a value.

`==` does not tell. It ignores an attribute that was added to a dataclass or to a list, and it is
false for NaN and for an object that equals only itself.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from functools import partial
from operator import eq
from typing import Any, NamedTuple

from labkit.engine.data import columns, records
from labkit.engine.data.definition import COLLECTIONS, MAPPINGS, SETS, Sentinel, base_of, shape_of

_ABSENT: Any = object()

_Pair = tuple[str, Any, Any]  # the suffix that selects a part, the part, and its copy


class Loss(NamedTuple):
    """A part of a value that its copy does not have.

    Attributes:
        path: The expression for the part.
        owner: If the part is an attribute but not a field, the class of the object that has it.
        classes: If the part's own `__eq__` rejects a copy of another class, the two classes.
    """

    path: str
    owner: type | None = None
    classes: tuple[type, type] | None = None

    def explain(self) -> str:
        """Say what is lost, and what to do about it."""
        if self.classes is not None:
            name, copy_name = (kind.__name__ for kind in self.classes)
            return (
                f"{self.path} would not equal its copy, because the copy of a {name} is a "
                f"{copy_name}, and `{name}.__eq__` tells the two apart. Use a plain {copy_name}, "
                "or a dataclass that has one as a field"
            )
        if self.owner is None:
            return (
                f"{self.path} would be different in a copy. If its class has a `__post_init__`, "
                "that must be safe to repeat"
            )
        name = self.owner.__name__
        if shape_of(self.owner) == "record":
            return (
                f"{self.path} is not a field of {name}, so a copy would lose its value. Declare it "
                f"as a field of {name}, or keep it elsewhere"
            )
        return (
            f"{self.path} would be lost, because a copy of a {name} has only its items. Use a "
            "dataclass without a base class, with one field for the items and one for this "
            "attribute"
        )


def is_complete(original: Any, copy: Any) -> bool:
    """Return True only if a value is data, and its copy has lost nothing. This is quick."""
    return columns.match(original, copy, differ=partial(_Comparison().loss, path=""))


def first_loss(original: Any, copy: Any, path: str) -> Loss | None:
    """Return the first part of a value that its copy lacks or has changed, if there is one."""
    if is_complete(original, copy):
        return None
    return _Comparison().loss(original, copy, path)


class _Comparison:
    def __init__(self) -> None:
        # The pairs that are equal or being compared, by their ids. An attribute that
        # `__post_init__` makes may refer back to its object.
        self._visited: dict[tuple[int, int], tuple[Any, Any]] = {}

    def loss(self, original: Any, copy: Any, path: str) -> Loss | None:
        ids = (id(original), id(copy))
        if original is copy or ids in self._visited:
            return None
        self._visited[ids] = (original, copy)
        loss = self._loss_in_contents(original, copy, path)
        loss = loss or self._loss_in_attributes(original, copy, path)
        if loss is not None:
            del self._visited[ids]
        return loss

    def _loss_in_contents(self, original: Any, copy: Any, path: str) -> Loss | None:
        if not _have_same_outline(original, copy):
            return Loss(path)
        for suffix, part, part_copy in self._pairs(original, copy):
            if loss := self.loss(part, part_copy, path + suffix):
                return loss
        kind: type = type(original)
        if type(copy) is not kind and records.has_own_equality(kind) and not eq(original, copy):
            return Loss(path, classes=(kind, type(copy)))
        return None

    def _loss_in_attributes(self, original: Any, copy: Any, path: str) -> Loss | None:
        kind: type = type(original)
        if shape_of(kind) != "record" and base_of(kind) is None and not _is_helper(original):
            return None
        for name, attribute in records.extra_attributes(original).items():
            remade = getattr(copy, name, _ABSENT)
            if remade is _ABSENT or self.loss(attribute, remade, path):
                return Loss(f"{path}.{name}", owner=kind)
        return None

    def _pairs(self, original: Any, copy: Any) -> Iterator[_Pair]:
        kind: type = type(original)
        if shape_of(kind) == "record" and type(copy) is kind:
            for name in records.field_names(kind) or ():
                yield f".{name}", getattr(original, name), getattr(copy, name)
        elif isinstance(original, MAPPINGS):
            for key, key_copy in self._matched(original, copy):
                yield ".keys()", key, key_copy
                yield f"[{key!r}]", original[key], copy[key_copy]
        elif isinstance(original, SETS):
            for item, item_copy in self._matched(original, copy):
                yield "{...}", item, item_copy
        elif base_of(kind) is not None:
            for index, (item, item_copy) in enumerate(zip(original, copy, strict=True)):
                yield f"[{index}]", item, item_copy

    def _matched(self, keys: Any, copies: Any) -> Iterator[tuple[Any, Any]]:
        """Pair each key with its copy, even if the two are not equal."""
        unmatched = {copy: copy for copy in copies}
        for key in keys:
            copy = unmatched.get(key, _ABSENT)
            if copy is _ABSENT:
                lossless = (other for other in unmatched if not self.loss(key, other, ""))
                copy = next(lossless, next(iter(unmatched)))
            yield key, unmatched.pop(copy)


def _is_helper(value: Any) -> bool:
    """Return whether only its attributes tell if an object of a program's class has changed."""
    kind: Any = type(value)
    package, _, _ = str(kind.__module__).partition(".")
    is_programs_own = package not in sys.stdlib_module_names and shape_of(kind) is None
    return is_programs_own and kind.__eq__ is object.__eq__ and not callable(value)


def _is_made_alike(original: Any, copy: Any) -> bool:
    """Compare two objects of a class that is not data, which a `__post_init__` has made."""
    kind: Any = type(original)
    if kind is not Sentinel and (kind.__eq__ is object.__eq__ or callable(original)):
        return True  # A new lock or a new bound method stands for the old one.
    return (original == copy) is not False  # An array returns an array.


def _have_same_outline(original: Any, copy: Any) -> bool:
    """Compare two values, but not the values that they hold."""
    kind: type = type(original)
    copy_kind: type = type(copy)
    base = base_of(kind)
    if base is not None and shape_of(kind) != "enum":
        copy_base = base_of(copy_kind)
        if COLLECTIONS[base] == "sequence":  # A list does not equal a tuple.
            return copy_base is base and len(original) == len(copy)
        return COLLECTIONS.get(copy_base) == COLLECTIONS[base] and len(original) == len(copy)
    if shape_of(kind) == "record":
        return copy_kind is kind
    if shape_of(kind) is None:
        return copy_kind is kind and _is_made_alike(original, copy)
    return bool(original == copy or (original != original and copy != copy))
