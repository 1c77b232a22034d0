"""What a node held at some moment. A trace keeps this beside its events."""

from __future__ import annotations

from typing import Annotated, NamedTuple

import msgspec


class Holding(NamedTuple):
    """The data at one place in a node's memory.

    Attributes:
        place: The place in words, such as "the attribute `_chosen`".
        is_attribute: False for the arguments of a timer and the variables of a waiting coroutine.
        size: The bytes of its strings and numbers, except those that an earlier place has too.
        keys: Each key that was looked for, if one of its dicts holds a text under it.
    """

    place: str
    is_attribute: bool
    size: Annotated[int, msgspec.Meta(ge=0, le=1 << 53)]  # The referee checks a sandbox's claim.
    keys: tuple[str, ...]


class MeasuredMemory(NamedTuple):
    """What a node held when a scenario called `measure_memory`.

    Attributes:
        node: The node's id.
        time: The virtual time, in seconds.
        seq: The sequence number of the last event before the measurement.
        holdings: The places that hold data: first the attributes, then timers and coroutines.
    """

    node: str
    time: float
    seq: int
    holdings: tuple[Holding, ...]

    @property
    def size(self) -> int:
        """The bytes at all places."""
        return sum(holding.size for holding in self.holdings)
