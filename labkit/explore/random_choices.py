"""A node's random numbers in an exhaustive search.

A discrete draw (`choice`, `randrange`, `shuffle`) is a branch of the search. A continuous draw
(`random`, `uniform`) returns an `Interval`, of which only the bounds are known. That suffices for a
timer's delay, because the search abstracts from time. A node that branches on such a number needs
an exact search.
"""

from __future__ import annotations

import math
import random
from collections.abc import Sequence
from typing import Any, NoReturn

MOST = 64  # ways in which the draws of one step may come out


class Unsearchable(Exception):
    """A node depends on something that the untimed search abstracts away.

    The text is worded to follow "because".
    """


class EnumeratedRandom(random.Random):
    """A generator that replays a given prefix of draws and then draws 0, for enumerating all
    outcomes.
    """

    def __init__(self) -> None:
        super().__init__(0)
        self.begin(())

    def begin(self, told: Sequence[int]) -> None:
        """A new step."""
        self._told = told
        self._taken: list[tuple[int, int]] = []  # what was drawn, of how many

    @property
    def drawn(self) -> tuple[int, ...]:
        """What was drawn in this step."""
        return tuple([drawn for drawn, _ in self._taken])

    def another(self) -> tuple[int, ...] | None:
        """What to tell the same step for it to come out in a way not seen yet; None after the last."""
        for place in reversed(range(len(self._taken))):
            drawn, of = self._taken[place]
            if drawn + 1 < of:
                return (*self.drawn[:place], drawn + 1)
        return None

    def _randbelow(self, n: int) -> int:
        place = len(self._taken)
        drawn = self._told[place] if place < len(self._told) else 0
        if n > MOST:
            raise Unsearchable(f"it draws one of {n:,} numbers, and each would be searched")
        self._taken.append((drawn, n))
        return drawn

    def random(self) -> float:
        return Interval(0.0, 1.0)

    def expovariate(self, lambd: float = 1.0) -> float:
        return Interval(0.0, math.inf, 1 / lambd)

    def getrandbits(self, k: int) -> int:
        return self._randbelow(1 << k)

    def _refuse(self, *_: Any, **__: Any) -> NoReturn:
        raise Unsearchable("it draws from a distribution other than uniform or exponential")

    gauss = normalvariate = betavariate = gammavariate = lognormvariate = paretovariate = _refuse  # type: ignore[assignment]
    triangular = vonmisesvariate = weibullvariate = binomialvariate = _refuse  # type: ignore[assignment]


class Interval(float):
    """An unknown number between `low` and `high`, with interval arithmetic.

    Branching on it is `Unsearchable`.
    """

    low: float
    high: float

    def __new__(cls, low: float, high: float, value: float | None = None) -> Interval:
        between = super().__new__(cls, (low + high) / 2 if value is None else value)
        between.low = low
        between.high = high
        return between

    def __add__(self, other: Any) -> Any:
        return Interval(self.low + low(other), self.high + high(other), value(self) + value(other))

    __radd__ = __add__

    def __neg__(self) -> Interval:
        return Interval(-self.high, -self.low, -value(self))

    def __sub__(self, other: Any) -> Any:
        return self + (-other)

    def __rsub__(self, other: Any) -> Any:
        return -self + other

    def __mul__(self, other: Any) -> Any:
        ends = [one * two for one in (self.low, self.high) for two in (low(other), high(other))]
        return Interval(min(ends), max(ends), value(self) * value(other))

    __rmul__ = __mul__

    def __truediv__(self, other: Any) -> Any:
        return self * (1 / other) if not isinstance(other, Interval) else self._tell()

    def __lt__(self, other: Any) -> bool:
        return (
            True if self.high < low(other) else False if self.low >= high(other) else self._tell()
        )

    def __ge__(self, other: Any) -> bool:
        return not self < other

    def __gt__(self, other: Any) -> bool:
        return (
            True if self.low > high(other) else False if self.high <= low(other) else self._tell()
        )

    def __le__(self, other: Any) -> bool:
        return not self > other

    def __eq__(self, other: object) -> bool:
        if isinstance(other, Interval):
            return (self.low, self.high) == (other.low, other.high)
        if isinstance(other, int | float) and self.low <= other <= self.high:
            self._tell()
        return False

    def __hash__(self) -> int:
        return hash((self.low, self.high))

    def __reduce__(self) -> tuple[type, tuple[float, float]]:
        """Two of them are the same if their bounds are."""
        return Interval, (self.low, self.high)

    def _tell(self, *_: Any) -> NoReturn:
        raise Unsearchable("it branches on a continuous random value")

    __bool__ = __int__ = __float__ = __trunc__ = __round__ = __floor__ = __ceil__ = _tell  # type: ignore[assignment]
    __rtruediv__ = __floordiv__ = __mod__ = __pow__ = __rpow__ = _tell  # type: ignore[assignment]

    def __repr__(self) -> str:
        return f"Interval({self.low:g}, {self.high:g})"


def value(number: Any) -> Any:
    """A number without its bounds; anything else as it is."""
    return float.__add__(number, 0.0) if isinstance(number, Interval) else number


def low(number: Any) -> float:
    """The least that a number may be."""
    return number.low if isinstance(number, Interval) else number


def high(number: Any) -> float:
    """The most that a number may be."""
    return number.high if isinstance(number, Interval) else number
