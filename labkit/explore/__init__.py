"""Search for a run that violates a property::

    from labkit.explore import explore

A search executes many runs with different delays and faults, checks each one, and shrinks the first
that violates a property to a minimal counterexample.
"""

from __future__ import annotations

import functools
from collections.abc import Iterable
from itertools import count
from typing import Any

from labkit.check.invariants import no_errors
from labkit.check.verdict import HOLDS, UNKNOWN, VIOLATED
from labkit.cluster import Cluster
from labkit.engine.faults import Faults
from labkit.engine.timetable import Delivery, Priorities, Timetable
from labkit.errors import LabkitError
from labkit.explore.exhaustive import OPTIONS, exhaustive
from labkit.explore.experiment import Experiment, Make, Plan, Property, Run, Scenario, name_of
from labkit.explore.job import Job
from labkit.explore.progress import Progress
from labkit.explore.report import Finding, Report, examine
from labkit.explore.schedule import Choice, Schedule
from labkit.explore.script import Script
from labkit.explore.search import Search
from labkit.explore.strategies import FirstRun, choose
from labkit.explore.workers import cores
from labkit.node import Node

__all__ = [
    "Choice",
    "Delivery",
    "Finding",
    "Priorities",
    "Report",
    "Schedule",
    "Script",
    "Timetable",
    "explore",
    "rerun",
]

SECONDS = 20.0  # of search, if neither runs nor seconds are given
DEPTH = 3  # of the bugs that priorities look for
LENGTH = 5.0  # virtual seconds of a run without a scenario


def explore(
    make: type[Node] | Make,
    scenario: Scenario | None = None,
    properties: Iterable[Property] | Property = (),
    *,
    size: int | None = None,
    strategy: str = "auto",
    faults: Any = True,
    runs: int | None = None,
    seconds: float | None = None,
    depth: int | None = None,
    seed: int = 0,
    workers: int | None = None,
    scheduler: str | None = None,
    shrink_seconds: float = 15.0,
    progress: bool = True,
    **options: Any,
) -> Report:
    """Search for a run in which a property does not hold.

    make: a node class, with `size` or other arguments of `Cluster`; or a function `make(seed=..., faults=...)` that
    returns a cluster.
    scenario: a function that drives a cluster, or a `Script` of client requests. By default the cluster runs for 5
    virtual seconds. A client's TimeoutError or RemoteError ends the run early; an AssertionError is a violation.
    properties: functions `property(trace)` or `property(history)` that return a Violation or None. An exception in a
    node is always a violation.
    strategy: "random" (random walks, each with a random subset of the faults), "pct" (message priorities, with `depth`
    - 1 changes), "exhaustive" (every order, up to `depth` steps; see `labkit.explore.exhaustive` for its options), or
    "auto", which chooses from a fault-free run.
    faults: True for every kind that a correct protocol survives, False for none, a list of kinds (as for
    `labkit.nemesis`), or a function from a seed to `Faults`.
    runs, seconds: the budget; 20 s of real time if neither is given. seed: of the first run; later runs count up.
    workers: the number of processes; by default one per CPU. scheduler: the address of a Dask scheduler to use instead.
    shrink_seconds: the real time to spend on shrinking a counterexample. progress: whether to show a progress line.

    The same arguments find the same run first, whatever the number of workers, unless time runs
    out. An interrupted search returns its report so far. Raises LabkitError for invalid arguments,
    or if the scenario or a property raises.
    """
    if strategy == "exhaustive":
        own = {name: options.pop(name) for name in OPTIONS if name in options}
        return exhaustive(
            _maker(make, size, options),
            scenario or Script(),
            _listed(properties),
            depth=depth,
            states=runs,
            seconds=seconds or SECONDS,
            progress=progress,
            **own,
        )
    experiment = Experiment(
        _maker(make, size, options), scenario or _run_for_a_while, _listed(properties)
    )
    if runs is None and seconds is None:
        seconds = SECONDS
    for name, number in (("runs", runs), ("seconds", seconds), ("workers", workers)):
        _check_number(name, number)
    with Progress(progress) as shown:
        first = _first_run(experiment, seed, shown)
        chosen = choose(
            strategy, FirstRun.of(first), seed, faults, DEPTH if depth is None else depth
        )
        job = Job(experiment, chosen, classes_of(experiment))
        many = cores() if workers is None else int(workers)
        search = Search(job, runs or float("inf"), seconds or float("inf"), shown)
        stop = search.go(many, scheduler)
        finding = None
        if stop is not None and stop.violation is not None:
            number = stop.stop - 1
            name = stop.violation.property
            shown.say(lambda: f"{name} is violated in run {number:,}. Shrinking it.", now=True)
            others = map(chosen.plan, count(number + 1))
            finding = examine(
                experiment,
                number,
                chosen.plan(number),
                stop.digest,
                seconds=shrink_seconds,
                others=others,
            )
    undecided = (
        f"{search.total.undecided:,} of them could not be decided" if search.total.undecided else ""
    )
    outcome = (
        VIOLATED if finding is not None else HOLDS if search.made and not undecided else UNKNOWN
    )
    names = tuple(name_of(check) for check in experiment.properties) or (name_of(no_errors),)
    return Report(
        outcome,
        names,
        chosen.name,
        chosen.why,
        search.made,
        search.seconds,
        search.total.events,
        search.total.coverage,
        search.total.ended,
        search.interrupted,
        finding,
        stopped=undecided,
    )


def _first_run(experiment: Experiment, seed: int, shown: Progress) -> Run:
    """The undisturbed run.

    Raises LabkitError if it is interrupted, because it does not seem to end.
    """
    shown.say(lambda: "The first run, without faults …", now=True)
    try:
        return experiment.run(Plan(seed, Faults()))
    except KeyboardInterrupt as interrupt:
        told = " ".join(getattr(interrupt, "__notes__", ["It was interrupted."]))
        raise LabkitError(f"the first run, without any fault, had not finished. {told}") from None


def rerun(
    make: type[Node] | Make,
    scenario: Scenario | None = None,
    properties: Iterable[Property] | Property = (),
    *,
    seed: int = 0,
    faults: Any = (),
    schedule: Any = None,
    scripted: bool = False,
    size: int | None = None,
    **options: Any,
) -> Run:
    """Reproduce and check the run of a finding.

    The result has a `trace`, and a `violation` or None.

    make, scenario, properties, size, options: as for `explore`. seed, faults, schedule: those of
    the finding. scripted: True ignores the faults that the scenario injects. Raises LabkitError as
    `explore` does.
    """
    experiment = Experiment(
        _maker(make, size, options), scenario or _run_for_a_while, _listed(properties)
    )
    return experiment.run(Plan(seed, Faults(faults), schedule, scripted))


def _maker(make: Any, size: int | None, options: dict[str, Any]) -> Make:
    """The function that makes clusters."""
    if isinstance(make, type) and issubclass(make, Node):
        return functools.partial(Cluster, make, size, **options)
    if make is None and "nodes" in options:
        return functools.partial(Cluster, **options)
    if isinstance(make, type) or not callable(make):
        raise LabkitError(
            f"{make!r} is neither a subclass of Node nor a function make(seed=..., faults=...) "
            "that returns a cluster"
        )
    if size is not None:
        raise LabkitError(
            "size= applies only to a node class; a function that creates clusters chooses their "
            "size itself"
        )
    return functools.partial(make, **options) if options else make  # type: ignore[no-any-return]


def _listed(properties: Any) -> list[Property]:
    if callable(properties):
        return [properties]
    if not isinstance(properties, Iterable):
        raise LabkitError(f"properties={properties!r}: pass functions, such as [election_safety]")
    return list(properties)


def _run_for_a_while(cluster: Cluster) -> None:
    cluster.run(LENGTH)


def _check_number(name: str, value: Any) -> None:
    if value is not None and not (
        isinstance(value, int | float) and not isinstance(value, bool) and value > 0
    ):
        raise LabkitError(f"{name}={value!r}: pass a positive number")


def classes_of(experiment: Experiment) -> dict[str, str]:
    """The name of each node's class."""
    cluster = experiment.make(seed=0, faults=Faults())
    return {id: program.__name__ for id, program in cluster.programs.items()}
