"""A quick test that a message holds nothing but what its class declares.

A message that passes, and that equals its copy, has lost nothing. Only the others need the slow
search of `losses`. The test runs for every message that is copied, so it is compiled to one
expression. For a class with the field `votes: list[int]`, that is::

    lambda value: type(value.votes) is list or is_plain(value.votes, (list,))
"""

from __future__ import annotations

import typing
from collections.abc import Callable
from typing import Any
from uuid import UUID

import msgspec

from labkit.engine.data import hints, records
from labkit.engine.data.definition import MAPPINGS, SCALARS, interchangeable_classes, shape_of


def compile_test(kind: type) -> Callable[[Any], bool] | None:
    """Return the test for a class of message, or None if each of its messages would pass."""
    compiler = _Compiler()
    condition = compiler.fields_condition(kind, "value")
    return compiler.function(condition) if condition else None


def _is_plain(value: Any, bases: tuple[type, ...]) -> bool:
    return isinstance(value, bases) and not records.extra_attributes(value)


def _all_of(*conditions: str) -> str:
    return " and ".join(f"({condition})" for condition in conditions if condition)


class _Compiler:
    """Writes conditions on values as source text. An empty condition is always true."""

    def __init__(self) -> None:
        self.namespace: dict[str, Any] = {
            "SCALARS": SCALARS,
            "are_strings": frozenset({str}).issuperset,
            "is_plain": _is_plain,
            "extra_attributes": records.extra_attributes,
        }
        self._enclosing_records: list[Any] = []
        self._recursive_tests: dict[Any, str] = {}

    def _name(self, value: Any) -> str:
        name = f"name_{len(self.namespace)}"
        self.namespace[name] = value
        return name

    def function(self, condition: str) -> Callable[[Any], bool]:
        """Compile a condition on `value`."""
        return eval(f"lambda value: {condition}", self.namespace)  # type: ignore[no-any-return]

    def fields_condition(self, hint: Any, source: str) -> str:
        """Return the condition on all fields of a record."""
        fields = hints.field_hints(hint).items()
        return _all_of(*(self._condition(part, f"{source}.{name}") for name, part in fields))

    def _record_condition(self, hint: Any, source: str) -> str:
        if hint in self._enclosing_records:
            return f"{self._recursive_test(hint)}({source})"
        self._enclosing_records.append(hint)
        fields_condition = self.fields_condition(hint, source)
        self._enclosing_records.pop()

        kind = hints.class_of(hint)
        storage = records.storage_of(kind)
        if issubclass(kind, msgspec.Struct) and not (fields_condition or storage.has_dict):
            return ""  # It equals only an instance of its own class.
        conditions = [f"type({source}) is {self._name(kind)}", fields_condition]
        if storage.has_dict:
            conditions.append(f"{self._name(storage.known_names.issuperset)}({source}.__dict__)")
        if storage.slots:
            conditions.append(f"not extra_attributes({source})")
        return _all_of(*conditions)

    def _recursive_test(self, hint: Any) -> str:
        """Return the name of the function that tests a record which contains its own class."""
        if hint not in self._recursive_tests:
            name = self._recursive_tests[hint] = self._name(None)
            enclosing_records = self._enclosing_records
            self._enclosing_records = []
            self.namespace[name] = self.function(self._record_condition(hint, "value"))
            self._enclosing_records = enclosing_records
        return self._recursive_tests[hint]

    def _condition(self, hint: Any, source: str) -> str:
        kind = hints.class_of(hint)
        # `values.copy` examines what a declaration leaves open.
        if hints.is_any(hint) or hints.is_bare(hint) or kind is typing.Literal:
            return ""
        if kind in hints.UNIONS:
            members = hints.arguments_of(hint)
            return _all_of(*(self._member_condition(member, source) for member in members))
        if kind in hints.CONTAINERS:
            bases = self._name(interchangeable_classes(kind))
            is_plain = f"type({source}) is {self._name(kind)} or is_plain({source}, {bases})"
            return _all_of(is_plain, self._items_condition(hint, source))
        if _is_record(kind):
            return self._record_condition(hint, source)
        if kind is UUID:  # msgspec also encodes its subclasses.
            return f"type({source}) is {self._name(UUID)}"
        if isinstance(kind, type) and shape_of(kind) in ("scalar", "text", "enum"):
            return ""
        return f"type({source}) in SCALARS"

    def _member_condition(self, member: Any, source: str) -> str:
        condition = self._condition(member, source)
        kind = hints.class_of(member)
        if condition and (kind in (*hints.CONTAINERS, UUID) or _is_record(kind)):
            bases = self._name(interchangeable_classes(kind))
            return f"not isinstance({source}, {bases}) or ({condition})"
        return condition

    def _items_condition(self, hint: Any, source: str) -> str:
        kind = hints.class_of(hint)
        arguments = hints.arguments_of(hint)
        if kind in MAPPINGS:
            key_hint, value_hint = arguments
            values_condition = self._for_each(value_hint, f"{source}.values()")
            if key_hint is str:  # As a key, msgspec also encodes a subclass of str.
                return _all_of(f"are_strings(map(type, {source}))", values_condition)
            return _all_of(self._for_each(key_hint, source), values_condition)
        if kind is not tuple or ... in arguments:
            return self._for_each(arguments[0], source)
        conditions = [
            self._condition(argument, f"{source}[{index}]")
            for index, argument in enumerate(arguments)
        ]
        return _all_of(f"len({source}) == {len(arguments)}", *conditions) if any(conditions) else ""

    def _for_each(self, hint: Any, source: str) -> str:
        item = self._name(None)
        condition = self._condition(hint, item)
        return f"all([{condition} for {item} in {source}])" if condition else ""


def _is_record(kind: Any) -> bool:
    return isinstance(kind, type) and shape_of(kind) == "record"
