"""Turns an execution that violates a property into the `Counterexample` of every search.

Import this module only where it is needed. A learner's cell may call `search` in the grader's
sandbox, which does not have `labkit.explore`.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from labkit.engine.trace.descriptions import count_of
from labkit.explore.counterexamples.counterexample import Counterexample
from labkit.explore.counterexamples.picture import picture_of_events
from labkit.explore.counterexamples.presentation import Presentation
from labkit.shared_memory.display import counterexample_test
from labkit.shared_memory.execution import Execution
from labkit.shared_memory.graph import CRASH
from labkit.tracing.diagram import Diagram, ListedStep


def as_counterexample(run: Execution, rerun: Callable[[], Execution]) -> Counterexample:
    """Return the counterexample of an execution that has a violation.

    Args:
        run: The execution.
        rerun: A function that executes the same schedule again.
    """
    assert run.violation is not None
    # A counterexample's violation refers to an event of the trace, and not to a step.
    violation = replace(
        run.violation,
        nodes=tuple(f"p{me}" for me in range(run.n)),
        seq=max(len(run.trace) - 1, 0),
        time=run.trace.now,
    )
    steps = tuple(
        ListedStep(
            number=number,
            time=None,
            node=f"p{row.process}",
            text=row.text,
            captions=(f"p{row.process} {row.text}",),
            is_fault=row.kind == CRASH,
        )
        for number, row in enumerate(run.rows, 1)
    )
    summary = f"The shortest counterexample: {count_of(len(steps), 'step')}"
    if run.loop is not None:
        summary = (
            f"The shortest counterexample: {count_of(run.loop, 'step')}, followed by a cycle of "
            f"{len(steps) - run.loop} that repeats forever"
        )
    account = Presentation(
        diagram=Diagram(steps=steps),
        length=len(steps),
        original_length=len(steps),
        summary=summary,
        picture=picture_of_events(run.trace, violation, list(run.trace)),
    )
    return Counterexample(
        violation=violation,
        presentation=account,
        test=counterexample_test(run),
        run=run,
        rerun=rerun,
    )
