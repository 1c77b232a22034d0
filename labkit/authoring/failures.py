"""Turns a failing run of a part into a counterexample whose test works in the lab's notebook."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from labkit.explore.counterexamples.counterexample import Counterexample, counterexample_of
from labkit.explore.counterexamples.pytest_export import experiment_test, lab_test
from labkit.explore.runs.experiment import Experiment, Run
from labkit.explore.runs.programs import Program
from labkit.node import Node

if TYPE_CHECKING:
    from labkit.authoring.parts import Judge, Part

# After a failing run with more events than this, it costs too much to look for a shorter one.
LONG = 8_000


def length(run: Run) -> tuple[int, int, int]:
    """Return a failing run's sort key: its graph's size, then its faults, then its events."""
    assert run.violation is not None
    fault_count = sum(fault.time <= run.violation.time for fault in run.faults)
    graph_size = 0 if run.trace.topology is None else len(run.trace.nodes)
    return graph_size, fault_count, run.violation.seq


def part_counterexample(part: Part, judge: Judge, run: Run) -> Counterexample:
    """Reproduce a failing run of a part, and shrink it within the lab's system model."""
    experiment = replace(part.experiment(judge.build), strict=False)
    program = _notebook_classes(experiment, judge.nodes)
    search_runs = min(run.plan.seed + 1, part.runs)
    exported = replace(experiment, program=program)
    write_test = partial(experiment_test, exported, search_runs=search_runs)
    if judge.lab:
        write_test = partial(lab_test, judge.lab, part.name, program)
    return counterexample_of(
        experiment,
        run,
        model=judge.model,
        shrinking=judge.shrinking if part.shrunk else 0,
        is_traced=judge.is_interactive,
        write_test=write_test,
    )


def _notebook_classes(experiment: Experiment, nodes: Sequence[str]) -> Program:
    """Return stand-ins that have the names of the notebook's classes."""

    def stand_in(name: str) -> type[Node]:
        return type(name, (Node,), {"__module__": "__main__"})

    layouts = [layout for layout in experiment.model.clusters if not isinstance(layout, int)]
    if not layouts:
        return stand_in(nodes[0])
    names = dict.fromkeys(name for layout in layouts for name in layout.values())
    return [stand_in(name) for name in names]
