"""Tells the user where to find the output and the breakpoints that a search has muted."""

from __future__ import annotations

from labkit.engine.stdlib import debuggers
from labkit.engine.stdlib.quiet import Muted, aloud, quietly
from labkit.explore.counterexamples.counterexample import Counterexample
from labkit.explore.runs.experiment import Experiment, Plan


def output_note(muted: Muted, counterexample: Counterexample | None, one_run: str) -> str:
    """Return sentences that say how to see what was muted, or "" if there is nothing to say.

    Args:
        muted: What the search has muted.
        counterexample: The failure that is shown, if any.
        one_run: The call that makes a single run aloud.
    """
    is_replayed = counterexample is not None and counterexample.recording is not None
    sentences = []
    if muted.output and is_replayed:
        sentences.append(
            "Your prints are beside each event's code, and in the debugger's tab Prints."
        )
    elif muted.output:
        sentences.append(f"The search hides what your code prints. To see it, run `{one_run}`.")

    # The breakpoints of an attached debugger are unknown, so they may exist.
    if muted.breakpoint or debuggers.is_attached():
        advice = "`debug(step=1)`, and continue from there" if is_replayed else f"`{one_run}`"
        sentences.append(f"The search does not stop at breakpoints. To reach yours, run {advice}.")
    return " ".join(sentences)


def is_worth_repeating(muted: Muted) -> bool:
    """Return whether a quiet run may have had output or breakpoints."""
    return bool(muted) or debuggers.is_attached()


def run_aloud(experiment: Experiment, plan: Plan) -> None:
    """Make a run that prints, logs and stops at breakpoints."""
    with quietly():
        experiment.adds_faults  # noqa: B018  # This rehearses the workload, in runs of its own.
    with aloud():
        experiment.run(plan)
