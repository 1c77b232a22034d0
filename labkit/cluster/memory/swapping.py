"""Gives some variables other values during the steps of one boot."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from labkit.cluster.memory.variables import Scope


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
