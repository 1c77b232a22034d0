"""`Presentation`: what a report shows of a failing run."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from labkit.check.histories.runner import collector_paused
from labkit.check.runs.invariants import Violation
from labkit.explore.counterexamples.explanation import Explanation, ListedStep, explain
from labkit.explore.counterexamples.picture import debugger_picture
from labkit.explore.runs.experiment import Run
from labkit.explore.runs.schedule import Schedule
from labkit.explore.shrinking.causes import CausalPast
from labkit.tracing import Recording, recording_of


@dataclass(frozen=True, kw_only=True)
class Presentation:
    """The steps and the picture of a counterexample. `Counterexample` describes the attributes."""

    steps: tuple[ListedStep, ...]
    length: int
    original_length: int
    summary: str
    picture: dict[str, Any]


@collector_paused()
def presentation_of(
    run: Run, violation: Violation, recording: Recording | None = None, original: Run | None = None
) -> Presentation:
    """Explain a failing run, and draw it.

    Args:
        run: The run.
        violation: The run's violation.
        recording: The run's steps, if it was traced.
        original: The run from which it was shrunk, if it was.
    """
    recording = recording or recording_of(run.trace)
    explanation = explain(recording, run.trace, violation)
    past = CausalPast(run.trace, violation)
    original_past = past
    if original is not None and original.violation is not None:
        original_past = CausalPast(original.trace, original.violation)
    return Presentation(
        steps=explanation.steps,
        length=len(past.steps),
        original_length=len(original_past.steps),
        summary=_summary(run, explanation, original),
        picture=debugger_picture(recording, run.trace, violation, explanation),
    )


def _summary(run: Run, explanation: Explanation, original: Run | None) -> str:
    origin = f"Seed {run.plan.seed}"
    # Shrinking may have replaced the scenario by a script, which draws nothing.
    if workload := (original or run).trace.workload:
        numbers = ", ".join(f"{name}={round(number, 3):g}" for name, number in workload.items())
        origin += f" ({numbers})"
    if isinstance(run.plan.schedule, Schedule):
        origin = "Found by exhaustive search"
    elif original is not None:
        origin += ", shrunk"
    total = "1 step" if explanation.total == 1 else f"{explanation.total:,} steps"
    if explanation.unlisted_faults:
        total += f", without {explanation.unlisted_faults:,} of its faults"
    if len(explanation.steps) < explanation.total:
        return f"{origin}, {len(explanation.steps)} of {total}"
    return f"{origin}, {total}"
