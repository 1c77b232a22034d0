"""Performance metrics that score a part relative to the reference answer."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from statistics import fmean

from labkit.engine.trace.trace import Trace


@dataclass(frozen=True)
class Measure:
    """A metric of a run for which lower is better, such as a latency or a number of messages.

    The score depends on the ratio of the program's mean to the reference. Between `full` and
    `none`, it falls with the logarithm of that ratio.

    Attributes:
        name: What is measured, as shown in the feedback.
        unit: The unit shown in the feedback.
        of: Computes the metric from a trace. It returns `math.inf` if the measured event never
            happened.
        reference: The reference answer's mean over many runs.
        full: A ratio up to this earns all points.
        none: A ratio of this or more earns nothing.
    """

    name: str
    unit: str
    of: Callable[[Trace], float]
    reference: float
    full: float = 1.25
    none: float = 4.0

    def share(self, values: Sequence[float]) -> float:
        """Return the share of the points, from 0 to 1, that the mean of these values earns."""
        ratio = self.ratio(values)
        if ratio <= self.full:
            return 1.0
        if ratio < self.none:
            return math.log(self.none / ratio) / math.log(self.none / self.full)
        return 0.0

    def ratio(self, values: Sequence[float]) -> float:
        """Return the mean of these values divided by the reference."""
        return fmean(values) / self.reference

    def sentence(self, values: Sequence[float]) -> str:
        """Return the feedback on these values: their mean, its ratio, and any threshold missed."""
        mean = fmean(values)
        if math.isinf(mean):
            runs_without_event = sum(math.isinf(value) for value in values)
            return (
                f"{self.name}: the event being measured never occurred in {runs_without_event} of "
                f"{len(values)} runs"
            )

        ratio = self.ratio(values)
        rounded_mean = float(f"{mean:.3g}")  # so that it is shown as 1530, not as 1.53e+03
        noun = "run" if len(values) == 1 else "runs"
        feedback = (
            f"{self.name}: {rounded_mean:g} {self.unit} on average over {len(values)} {noun}, "
            f"{ratio:.2f} times the reference's {self.reference:.3g} {self.unit}"
        )
        if ratio <= self.full:
            return feedback
        return (
            f"{feedback}; full marks up to {self.full:g} times the reference, and none at "
            f"{self.none:g} times or more"
        )
