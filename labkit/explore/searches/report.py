"""`Report`: the verdict of a search, with what was searched."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from labkit.checkers.histories.verdict import HOLDS, UNKNOWN
from labkit.engine.data.direct_calls import Assertable
from labkit.engine.trace.descriptions import count_of
from labkit.explore.counterexamples.counterexample import Counterexample
from labkit.explore.scenarios.system_model import SystemModel
from labkit.explore.searches.coverage import Coverage
from labkit.explore.searches.gaps import Gap
from labkit.explore.searches.report_view import report_html

# The kinds of fault whose names do not say what is counted.
_FAULT_NOUNS = {
    "add": "added node",
    "clock": "clock fault",
    "disk": "disk fault",
    "slow": "slowdown",
    "timer": "timer fault",
}


@dataclass(frozen=True, kw_only=True, repr=False)
class Report(Assertable):
    """The verdict of a search.

    It is true if no run violated a rule, and the search has no `gaps`. That is a proof only for the
    "exhaustive" strategy, and only within its `bounds`.

    Attributes:
        outcome: "holds", "violated", or "unknown" if a run could not be decided, the search has
            `gaps`, or an exhaustive search was cut short.
        counterexample: The run that violates a rule, or None.
        rules: The names of the rules that were checked.
        model: The system model that was searched.
        strategy: The name of the strategy.
        runs: How many runs, states or orders were checked.
        unit: What `runs` counts: "runs", "states" or "orders".
        events: The number of events in all runs, or of steps in an exhaustive search.
        seconds: The real time that the call of `explore` took, which includes shrinking and tracing
            the counterexample. The report's text adds the time of drawing it.
        coverage: Which faults, steps and states the runs of a randomized search contained.
        gaps: What the search should have tried and has not, such as a bound of the model that no
            run approached, or a rule that had nothing to check.
        bounds: What limits an exhaustive search, such as "at most 1 crash, to depth 8".
        stopped: Why the search did less than it was asked to, if it did.
        interrupted: Whether the user interrupted the search.
        remarks: Sentences that qualify the verdict, such as which handlers never ran.
        method: Sentences that say how the runs were made. A notebook folds them away.
        reached: The name of each goal that was reached, with its number of steps.

    Example:
        >>> from labkit import Node
        >>> from labkit.explore import explore
        >>> report = explore(Node, runs=30, workers=1, progress=False)
        >>> report.outcome, report.runs, bool(report)
        ('holds', 30, True)
    """

    outcome: str
    counterexample: Counterexample | None
    rules: tuple[str, ...]
    model: SystemModel
    strategy: str
    runs: int
    unit: str = "runs"
    events: int
    seconds: float = 0.0
    coverage: Coverage = field(default_factory=Coverage)
    gaps: tuple[Gap, ...] = ()
    bounds: str = ""
    stopped: str = ""
    interrupted: bool = False
    remarks: tuple[str, ...] = ()
    method: tuple[str, ...] = ()
    reached: tuple[tuple[str, int], ...] = ()

    def _is_pass(self) -> bool:
        return self.outcome == HOLDS

    def headline(self) -> str:
        """Return the verdict in one line."""
        if self.counterexample is not None:
            return f"Violated: {self.counterexample.violation.property}"

        names = self._rule_names
        extent = f"{self._extent} ({self.bounds})" if self.bounds else self._extent
        if self.outcome == UNKNOWN:
            reasons = filter(None, [self.stopped, *(gap.finding for gap in self.gaps)])
            if not self.runs:
                return f"Unknown: {'; '.join(reasons)}"
            return f"Unknown: no violation in {extent}, but {'; '.join(reasons)}"
        if self.strategy == "exhaustive":
            return f"Held in all {extent}: {names}"
        if self.stopped:
            return f"No violation in {extent}, until {self.stopped}: {names}"
        return f"No violation in {extent}: {names}"

    def caveats(self) -> list[str]:
        """Return the paragraphs without which the verdict could be misread."""
        paragraphs = list(dict.fromkeys(gap.advice for gap in self.gaps))
        paragraphs += self.remarks
        if self.outcome == HOLDS and self.strategy != "exhaustive":
            paragraphs.append("This is not a proof: another run may still violate a rule.")
        return paragraphs

    def details(self) -> list[str]:
        """Return the paragraphs that say what was searched, and how."""
        return [
            f"Rules: {self._rule_names}.",
            f"System model: {' '.join(self.model.describe())}",
            *self.method,
            self._effort(),
        ]

    def text(self) -> str:
        """Return the report for a terminal."""
        lines = [self.headline()]
        if self.counterexample is not None:
            lines += ["", self.counterexample.text(), ""]
        return "\n".join([*lines, *self.caveats(), *self.details()])

    @property
    def _rule_names(self) -> str:
        return ", ".join(self.rules) or "No exceptions"

    @property
    def _extent(self) -> str:
        unit = self.unit.removesuffix("s") if self.runs == 1 else self.unit
        return f"{self.runs:,} {unit}"

    def _effort(self) -> str:
        seconds = self.seconds
        if self.counterexample is not None:
            seconds += self.counterexample.drawing_seconds
        summary = f"Strategy {self.strategy}: {self._extent} in {seconds:.1f} s"
        if self.strategy == "exhaustive":
            return f"{summary}, with {count_of(self.events, 'step')}."
        fault_counts = sorted(self.coverage.faults.items())
        faults = ", ".join(_count_faults(kind, count) for kind, count in fault_counts)
        return (
            f"{summary}, with {count_of(self.events, 'event')}. Different states of a node: at "
            f"least {len(self.coverage.states):,}. Faults injected: {faults or 'none'}."
        )

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        return {"text/plain": self.text(), "text/html": report_html(self)}

    def __repr__(self) -> str:
        return self.text()


def _count_faults(kind: str, count: int) -> str:
    """Return a number of faults, as in "36 crashes" or "1 clock fault"."""
    return count_of(count, _FAULT_NOUNS.get(kind, kind))
