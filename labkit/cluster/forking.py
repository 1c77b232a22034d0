"""Forking a run: replay it up to some point in a new cluster, which can then diverge.

A run is a function of the code, the seed and the external inputs. A cluster logs each `Input`, so a
fork replays them and never copies state. The shared prefix is then compared event by event, to
detect nondeterminism.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import count as counter
from itertools import islice
from math import inf, nextafter
from typing import Any, NamedTuple, Protocol

from labkit.client import Client
from labkit.engine.difference import first_difference, rows
from labkit.engine.faults import Fault, Faults
from labkit.engine.loop import VirtualLoop
from labkit.engine.timetable import Priorities, Timetable
from labkit.engine.trace import Trace, have_same_prefix
from labkit.errors import LabkitError

STEP_LIMIT = 1 << 62  # the original has taken as many


class Input(NamedTuple):
    """One external action on a cluster, with the exact point of the run at which it happened."""

    started: bool
    time: float
    steps: int  # of the loop until then
    events: int  # in the trace by then
    do: str  # "fault", "inject", "follow" or "invoke"
    args: tuple[Any, ...]


class Replayable(Protocol):
    """What a replay needs of a cluster."""

    inputs: list[Input]
    loop: VirtualLoop
    trace: Trace
    started: bool
    scripted: bool

    def start(self) -> None: ...
    def advance(self, to: float, stop: Callable[[], bool] | None = None) -> None: ...
    def do(self, fault: Fault) -> None: ...
    def inject(self, faults: Iterable[Fault]) -> None: ...
    def follow(self, schedule: Timetable | Priorities) -> None: ...
    def client(self, name: str) -> Client: ...
    def forget_errors(self) -> None: ...


def replay(
    cluster: Replayable, other: Replayable, at: int | float | None, faults: Iterable[Fault]
) -> None:
    """Bring the new cluster `other` to the point `at` of `cluster`'s run. See `Cluster.fork`."""
    time, events = _fork_point(cluster, at)
    other.scripted = cluster.scripted
    given = Faults(faults)
    for one in cluster.inputs:
        if one.started and given:
            other.inject(_not_before(given, time))
            given = Faults()
        if one.started and (one.time > time or (events is not None and one.events >= events)):
            break
        _repeat(other, one)
    if given:
        other.inject(_not_before(given, time))
    if cluster.started:
        if events is None:
            other.advance(time)
        else:
            other.advance(time, lambda: len(other.trace) >= events)
    other.scripted = False
    other.forget_errors()
    _compare(cluster, other)


def _fork_point(cluster: Replayable, at: int | float | None) -> tuple[float, int | None]:
    """The time of the fork and, unless it is after all that happens at that time, how many events
    come before it.
    """
    if at is None:
        return cluster.loop.now, None
    if isinstance(at, bool) or not isinstance(at, int | float):
        raise LabkitError(
            f"at={at!r}: pass an event number (int) or a time in virtual seconds (float)"
        )
    if isinstance(at, int):
        if not 0 <= at < len(cluster.trace):
            raise LabkitError(
                f"there is no event {at} yet: the trace has {len(cluster.trace)} events"
            )
        return cluster.trace[at].time, at + 1
    if not 0 <= at <= cluster.loop.now:
        raise LabkitError(
            f"at={at:g}: the run has only reached {cluster.loop.now:g} s, and a fork cannot start "
            "in the future"
        )
    return at, None


def _not_before(faults: Faults, time: float) -> Faults:
    for fault in faults:
        if fault.time < time and not isinstance(fault.when, int):
            raise LabkitError(f"{fault!r} comes before the fork, at {time:g} s")
    return faults


def _repeat(cluster: Replayable, given: Input) -> None:
    """Bring the cluster to the point at which something was done, and do it."""
    loop = cluster.loop
    if given.started:
        cluster.start()
        before = nextafter(given.time, -inf)
        if before > loop.now:
            loop.advance(before, STEP_LIMIT)
        wanted = given.steps - loop.taken
        if wanted > 0:
            asked = counter()
            loop.advance(given.time, STEP_LIMIT, lambda: next(asked) >= wanted)
        loop.now = max(loop.now, given.time)
    cluster.forget_errors()  # the original has told of its errors
    if given.do == "fault":
        cluster.do(given.args[0])
    elif given.do == "inject":
        cluster.inject(given.args[0])
    elif given.do == "follow":
        cluster.follow(given.args[0])
    else:
        client, to, message, timeout = given.args
        cluster.client(client).invoke(to, message, timeout=timeout)


def _compare(cluster: Replayable, other: Replayable) -> None:
    """Raises LabkitError with the first difference, if the fork did not go the same way."""
    size = len(other.trace)
    if have_same_prefix(other.trace, cluster.trace, size):
        return
    difference = first_difference(islice(rows(cluster.trace), size), other.trace)
    raise LabkitError(
        f"this run cannot be forked: replaying it gives a different trace.\n{difference}\nEither "
        "the code is not deterministic (it reads the clock, uses random instead of self.random, "
        "or loops over a set; `labkit doctor --determinism FILE` finds the place), or a node was "
        "changed from outside (cluster.nodes[...].x = ...): only runs, faults and client "
        "requests can be replayed."
    )
