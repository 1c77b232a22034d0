"""Performance metrics that score a part relative to the reference answer."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from statistics import fmean

from labkit.engine.trace import Trace


@dataclass(frozen=True)
class Measure:
    """A metric of a run for which lower is better, such as a latency in virtual time or a number of
    messages.

    name, unit: shown in the feedback. of: computes it from a trace; math.inf if the measured event
    never happened. reference: the reference answer's mean over many runs. A mean of up to `full`
    times the reference earns all points, and `none` times or more earns nothing; in between, the
    share falls with the logarithm of the ratio.
    """

    name: str
    unit: str
    of: Callable[[Trace], float]
    reference: float
    full: float = 1.25
    none: float = 4.0

    def share(self, values: Sequence[float]) -> float:
        """The share of the points, from 0 to 1, that the mean of these values earns."""
        times = self.times(values)
        if times <= self.full:
            return 1.0
        if not times < self.none:
            return 0.0
        return math.log(self.none / times) / math.log(self.none / self.full)

    def times(self, values: Sequence[float]) -> float:
        """The mean of these values divided by the reference."""
        return fmean(values) / self.reference

    def sentence(self, values: Sequence[float]) -> str:
        """The feedback on these `values`: their mean, its ratio to the reference, and any
        thresholds missed.
        """
        mean = fmean(values)
        times = self.times(values)
        if math.isinf(mean):
            missing = sum(math.isinf(value) for value in values)
            return (
                f"{self.name}: the event being measured never occurred in {missing} of "
                f"{len(values)} runs"
            )
        rounded = float(f"{mean:.3g}")  # shown as 1530, not as 1.53e+03
        wish = (
            ""
            if times <= self.full
            else (
                f"; full marks up to {self.full:g} times the reference, and none at {self.none:g} "
                "times or more"
            )
        )
        return (
            f"{self.name}: {rounded:g} {self.unit} on average over {len(values)} "
            f"run{'s' * (len(values) != 1)}, {times:.2f} times the reference's "
            f"{self.reference:.3g} {self.unit}{wish}"
        )
