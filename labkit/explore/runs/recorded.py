"""Repeats a run with tracing, to learn what the program's own code did in each step."""

from __future__ import annotations

from labkit.engine.stdlib.quiet import quietly
from labkit.engine.trace.trace import have_same_prefix
from labkit.explore.runs.experiment import Experiment, Run
from labkit.explore.runs.runaway import ENDLESS
from labkit.tracing import Recorder, Recording, detailed_events


def record(experiment: Experiment, run: Run) -> Recording | None:
    """Make a run again under a `Recorder`.

    Args:
        experiment: The experiment that made the run.
        run: The run. If it is very long, the steps around its violation keep their details.

    Returns:
        The recording, or None if tracing failed or the run turned out differently.
    """
    focus = None if run.violation is None else run.violation.seq
    recorder = Recorder(detailed_events(len(run.trace), focus))
    try:
        with quietly():  # The recorder takes the output, and no breakpoint may stop the run.
            repeated = experiment.run(run.plan, watch=recorder.watch)
        recording = recorder.recording()
    except Exception:  # The failure is still reported, only without the code.
        return None

    if repeated.trace.digest() == run.trace.digest():
        return recording
    if run.ended == ENDLESS and repeated.ended == ENDLESS:
        return _up_to_endless_step(recording, repeated, run)
    return None


def _up_to_endless_step(recording: Recording, repeated: Run, run: Run) -> Recording | None:
    """Fit a recording to a run from which it may differ only within a last step that never ends.

    The watchdog stops such a step at an arbitrary point, so the number of its events varies.
    """
    endless_step = next((step for step in reversed(recording.steps) if step.error), None)
    if endless_step is None or endless_step.first_seq >= len(run.trace):
        return None
    if not have_same_prefix(run.trace, repeated.trace, endless_step.first_seq + 1):
        return None
    endless_step.end_seq = len(run.trace)
    del recording.steps[endless_step.number :]
    return recording
