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

from labkit.engine.data.values import SymbolicNumber
from labkit.engine.runtime.uncatchable import Uncatchable

# Every outcome of a draw is a branch of the search. A draw with more outcomes needs an exact
# search.
MAX_OUTCOMES = 64


class Unsearchable(Uncatchable, Exception):
    """A node depends on something that the untimed search abstracts away.

    A node that could catch this would take a path that no real run takes, and the search would
    miss the real ones. The text is worded to follow "because".
    """


class EnumeratedRandom(random.Random):
    """A generator for enumerating all outcomes of the draws in one step.

    It returns a given prefix of outcomes, and then 0 for each further draw. Running the step again
    with each `next_prefix` counts through all outcomes, like an odometer.
    """

    def __init__(self) -> None:
        super().__init__(0)
        self.begin_step(())

    def begin_step(self, prefix: Sequence[int]) -> None:
        """Start a step whose first draws have these outcomes."""
        self._forced_outcomes = prefix
        self._draw_history: list[tuple[int, int]] = []  # (outcome, number of possible outcomes)

    @property
    def draws(self) -> tuple[int, ...]:
        """The outcomes of the draws in this step."""
        return tuple([outcome for outcome, _ in self._draw_history])

    def next_prefix(self) -> tuple[int, ...] | None:
        """Return the prefix for the step's next combination of outcomes, or None after the last."""
        for index in reversed(range(len(self._draw_history))):
            outcome, outcome_count = self._draw_history[index]
            if outcome + 1 < outcome_count:
                return (*self.draws[:index], outcome + 1)
        return None

    def _randbelow(self, n: int) -> int:
        """Draw from `range(n)`. `random.Random` builds all its discrete draws on this method."""
        if n > MAX_OUTCOMES:
            raise Unsearchable(f"it draws one of {n:,} numbers, and each would be searched")
        index = len(self._draw_history)
        outcome = self._forced_outcomes[index] if index < len(self._forced_outcomes) else 0
        self._draw_history.append((outcome, n))
        return outcome

    def random(self) -> float:
        return Interval(0.0, 1.0)

    def expovariate(self, lambd: float = 1.0) -> float:
        return Interval(0.0, math.inf, nominal_value=1 / lambd)

    def getrandbits(self, k: int) -> int:
        return self._randbelow(1 << k)

    def _refuse(self, *_: Any, **__: Any) -> NoReturn:
        raise Unsearchable("it draws from a distribution other than uniform or exponential")

    gauss = normalvariate = betavariate = gammavariate = lognormvariate = paretovariate = _refuse  # type: ignore[assignment]
    triangular = vonmisesvariate = weibullvariate = binomialvariate = _refuse  # type: ignore[assignment]


class Interval(SymbolicNumber):
    """An unknown number between `low` and `high`, with interval arithmetic.

    As a float it has a nominal value, by default the midpoint, which is what a state shows. An
    operation whose result the bounds do not decide raises `Unsearchable`.
    """

    low: float
    high: float

    def __new__(cls, low: float, high: float, nominal_value: float | None = None) -> Interval:
        """Create an interval. `float` is immutable, so `__init__` would be too late."""
        if nominal_value is None:
            nominal_value = (low + high) / 2
        interval = super().__new__(cls, nominal_value)
        interval.low = low
        interval.high = high
        return interval

    def __add__(self, other: Any) -> Any:
        return Interval(
            self.low + lower_bound(other),
            self.high + upper_bound(other),
            nominal(self) + nominal(other),
        )

    __radd__ = __add__

    def __neg__(self) -> Interval:
        return Interval(-self.high, -self.low, -nominal(self))

    def __sub__(self, other: Any) -> Any:
        return self + (-other)

    def __rsub__(self, other: Any) -> Any:
        return -self + other

    def __mul__(self, other: Any) -> Any:
        products = [
            own_bound * other_bound
            for own_bound in (self.low, self.high)
            for other_bound in (lower_bound(other), upper_bound(other))
        ]
        return Interval(min(products), max(products), nominal(self) * nominal(other))

    __rmul__ = __mul__

    def __truediv__(self, other: Any) -> Any:
        if isinstance(other, Interval):
            self._refuse()
        return self * (1 / other)

    def __lt__(self, other: Any) -> bool:
        if self.high < lower_bound(other):
            return True
        if self.low >= upper_bound(other):
            return False
        self._refuse()

    def __ge__(self, other: Any) -> bool:
        return not self < other

    def __gt__(self, other: Any) -> bool:
        if self.low > upper_bound(other):
            return True
        if self.high <= lower_bound(other):
            return False
        self._refuse()

    def __le__(self, other: Any) -> bool:
        return not self > other

    def __eq__(self, other: object) -> bool:
        if other is self:
            return True
        if not isinstance(other, int | float):
            return False
        if self.low <= upper_bound(other) and lower_bound(other) <= self.high:
            self._refuse()
        return False

    def __ne__(self, other: object) -> bool:  # That of `float` would compare the nominal value.
        return not self == other

    def __hash__(self) -> int:
        return hash((self.low, self.high))

    def __reduce__(self) -> tuple[type, tuple[float, float]]:
        """Let `freeze` identify an interval by its bounds."""
        return Interval, (self.low, self.high)

    def refuse_copy(self) -> NoReturn:
        raise Unsearchable("it sends or stores a continuous random value")

    def _refuse(self, *_: Any) -> NoReturn:
        raise Unsearchable("it branches on a continuous random value")

    __bool__ = __int__ = __float__ = __trunc__ = __round__ = __floor__ = __ceil__ = _refuse  # type: ignore[assignment]
    __rtruediv__ = __floordiv__ = __mod__ = __pow__ = __rpow__ = _refuse  # type: ignore[assignment]
    __abs__ = __pos__ = __rfloordiv__ = __rmod__ = __divmod__ = __rdivmod__ = _refuse  # type: ignore[assignment]

    def _refuse_text(self, *_: Any) -> NoReturn:
        raise Unsearchable("it turns a continuous random value into text")

    __str__ = __format__ = hex = _refuse_text

    def __repr__(self) -> str:
        return f"Interval({self.low:g}, {self.high:g})"


def nominal(value: Any) -> Any:
    """Return the nominal value of an interval as a plain float, and anything else unchanged."""
    if isinstance(value, Interval):
        return float.__add__(value, 0.0)  # `float(value)` would raise.
    return value


def lower_bound(number: Any) -> float:
    """Return the smallest value that a number or an interval may have."""
    return number.low if isinstance(number, Interval) else number


def upper_bound(number: Any) -> float:
    """Return the largest value that a number or an interval may have."""
    return number.high if isinstance(number, Interval) else number
