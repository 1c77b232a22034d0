"""Gives some variables other values during the steps of one boot."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from labkit.cluster.memory.variables import Scope, is_stored_value


class Swap:
    """The context of a boot's steps, in which some variables have that boot's values.

    Attributes:
        values: The boot's values. During a step, these are the values to put back afterwards.
    """

    def __init__(
        self,
        places: Sequence[tuple[Scope, str]],
        values: list[Any],
        after_step: Callable[[], None] = lambda: None,
    ):
        self.values = values
        self._places = places
        self._after_step = after_step

    def __enter__(self) -> None:
        self.values = exchange(self._places, self.values)

    def __exit__(self, error_type: object, *_: object) -> None:
        self.values = exchange(self._places, self.values)
        if error_type is None:
            self._after_step()


def exchange(places: Sequence[tuple[Scope, str]], values: list[Any]) -> list[Any]:
    """Assign some variables, and return their previous values."""
    # All are read first, because two functions can have the same variable in their closures.
    previous_values = [scope.get(name) for scope, name in places]
    for (scope, name), value, previous_value in zip(places, values, previous_values, strict=True):
        if value is not previous_value:
            scope.set(name, value)
    return previous_values


class LendingSwap(Swap):
    """A `Swap` whose nodes hold their class attributes between steps, where a script finds them.

    Attributes:
        nodes: The boot's node and its parts.
    """

    def __init__(self, *arguments: Any):
        super().__init__(*arguments)
        self.nodes: list[Any] = []
        self._lent: list[tuple[dict[str, Any], str, Any]] = []

    def __enter__(self) -> None:
        for attributes, name, value in self._lent:
            if attributes.get(name) is value:
                del attributes[name]
        super().__enter__()

    def __exit__(self, error_type: object, *_: object) -> None:
        super().__exit__(error_type)
        self._lent = [
            (vars(node), name, value)
            for (scope, name), value in zip(self._places, self.values, strict=True)
            for node in self.nodes
            if inherits(node, scope, name) and name not in vars(node) and is_stored_value(value)
        ]
        for attributes, name, value in self._lent:
            attributes[name] = value


def inherits(node: Any, scope: Scope, name: str) -> bool:
    """Return whether a variable is the class attribute that a node finds under its name."""
    owners = (cls for cls in type(node).__mro__ if name in vars(cls))
    return next(owners, None) is scope.holder
