"""Performance metrics that score a part against two targets."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import KW_ONLY, dataclass
from statistics import fmean

from labkit.engine.trace.descriptions import count_of
from labkit.engine.trace.trace import Trace
from labkit.errors import LabkitError


@dataclass(frozen=True)
class Measure:
    """A metric of a run for which lower is better, such as a latency or a number of messages.

    The score depends on the program's mean. Between `full` and `none`, it falls with the logarithm
    of that mean. Learners read both targets, so choose round numbers.

    Attributes:
        name: What is measured, as shown in the feedback.
        unit: The unit shown in the feedback.
        of: Computes the metric from a trace. It returns `math.inf` if the measured event never
            happened.
        full: A mean up to this earns all points.
        none: A mean of this or more earns nothing.
        statement: Sentences for the lab's text that say what counts, and under what load, so that
            learners can work out the figure for their design.

    Raises:
        LabkitError: `full` is not between 0 and `none`.
    """

    name: str
    unit: str
    of: Callable[[Trace], float]
    _: KW_ONLY
    full: float
    none: float
    statement: str = ""

    def __post_init__(self) -> None:
        if not 0 < self.full < self.none:
            raise LabkitError(
                f"the measure {self.name!r} has full={self.full!r} and none={self.none!r}: pass "
                "two positive targets, of which `full` is the lower"
            )

    @property
    def targets(self) -> str:
        """Both targets in words."""
        return f"full marks up to {self.format(self.full)}, and none from {self.format(self.none)}"

    def format(self, value: float) -> str:
        """Return a value to three digits, with its unit."""
        rounded = float(f"{value:.3g}")  # so that it is shown as 1530, not as 1.53e+03
        space = "" if self.unit == "%" else " "
        return f"{rounded:g}{space}{self.unit}"

    def share(self, values: Sequence[float]) -> float:
        """Return the share of the points, from 0 to 1, that the mean of these values earns."""
        mean = fmean(values)
        if mean <= self.full:
            return 1.0
        if mean < self.none:
            return math.log(self.none / mean) / math.log(self.none / self.full)
        return 0.0

    def sentence(self, values: Sequence[float]) -> str:
        """Return the feedback on these values: their mean, and the targets."""
        mean = fmean(values)
        if math.isinf(mean):
            runs_without_event = sum(math.isinf(value) for value in values)
            return (
                f"{self.name}: the event being measured never occurred in {runs_without_event} of "
                f"{len(values)} runs"
            )
        runs = count_of(len(values), "run")
        return f"{self.name}: {self.format(mean)} on average over {runs}; {self.targets}"
