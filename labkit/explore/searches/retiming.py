"""Fits a shrunk run to a program whose timers have changed, by keeping only its order of events.

A counterexample says "restart n3 at 0.18 s", but it means "restart n3 after it has asked for
votes". With other timeouts, the first is harmless and the second still exposes the bug. So each
delivery, fault and request is placed anew, in the old order, as early as possible: once its message
has been sent, and its node has done what it had done by then.

This is only for a plan with a timetable and a script. Its model is asynchronous and allows any
requests, so safety must hold whenever they come.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from typing import Literal

import msgspec

from labkit.check.runs.steps import kind_of
from labkit.engine.faults.faults import Fault, Faults
from labkit.engine.network.timetable import Delivery, Timetable
from labkit.engine.trace.trace import Trace
from labkit.explore.runs.experiment import Experiment, Plan, Run
from labkit.explore.scenarios.script import Request, Script

# The virtual seconds between two moves. They keep the order, and give no timer time to fire.
SPACING = 0.0001
# A move waits at most this many times as long as it did, and this many virtual seconds more, for
# what must precede it. That allows for timeouts that were made a few times longer.
PATIENCE_FACTOR = 3
PATIENCE_SECONDS = 1.0

# Something that a machine does: (machine, receiver, message class, number among those), as in
# `Delivery.message`. A write to the disk has neither a receiver nor a class.
Action = tuple[str, str, str, int]


class PlannedMove(msgspec.Struct, frozen=True, array_like=True):
    """Something that a plan does to the nodes.

    Attributes:
        time: Its virtual time in the old run.
        kind: What it is.
        index: Its position among the plan's deliveries, faults or requests.
        after: The last action of the machine that it is done to, if there was one.
    """

    time: float
    kind: Literal["delivery", "fault", "request"]
    index: int
    after: Action | None


def moves_of(run: Run) -> tuple[PlannedMove, ...]:
    """Return the moves of a run in order, or none if its plan cannot be retimed."""
    plan = run.plan
    if not plan.withholds or plan.script is None:
        return ()
    times = _times_of_actions(run.trace)

    def last_action(machine: str, time: float) -> Action | None:
        actions = [action for action in times if action[0] == machine and times[action] <= time]
        return actions[-1] if actions else None

    moves = []
    for index, delivery in enumerate(plan.schedule.deliveries):
        if delivery.seconds is not None and delivery.message in times:
            time = times[delivery.message] + delivery.seconds
            # What the receiver does at that instant is its reaction.
            after = last_action(delivery.receiver, time - SPACING / 1000)
            moves.append(PlannedMove(time, "delivery", index, after))
    for index, fault in enumerate(plan.faults):
        moves.append(
            PlannedMove(fault.time, "fault", index, last_action(fault.args[0], fault.time))
        )
    for index, request in enumerate(plan.script.requests):
        moves.append(PlannedMove(request.time, "request", index, None))
    return tuple(sorted(moves, key=lambda move: move.time))


def retimed(experiment: Experiment, plan: Plan, moves: Sequence[PlannedMove]) -> Plan:
    """Return a plan that makes the moves of an old one in their order. Each move takes a run."""
    assert plan.script is not None
    builder = _PlanBuilder(replace(experiment, rules=()), plan)
    for move in moves:
        builder.add(move)
    return builder.plan(old_end=plan.script.seconds)


class _PlanBuilder:
    """Places the moves of a plan one by one, each after a run of those before it."""

    def __init__(self, experiment: Experiment, old_plan: Plan):
        self._experiment = experiment
        self._old_plan = old_plan
        self._deliveries: list[Delivery] = []
        self._faults: list[Fault] = []
        self._requests: list[Request] = []
        # The times of the last move, in the old run and in the new one.
        self._old_time = 0.0
        self._time = 0.0
        self._delay_of_faults = -float("inf")  # how much later than before the last fault came

    def plan(self, old_end: float) -> Plan:
        """Return the plan so far. It lasts long enough for what happened by an old time."""
        end = self._time + PATIENCE_FACTOR * max(0.0, old_end - self._old_time) + PATIENCE_SECONDS
        return self._old_plan._replace(
            faults=Faults(self._faults),
            schedule=Timetable(self._deliveries, rest=None),
            script=Script(self._requests, round(end, 3)),
            until=None,
        )

    def add(self, move: PlannedMove) -> None:
        times = _times_of_actions(self._experiment.run(self.plan(move.time)).trace)
        earliest = max(self._time, times.get(move.after, 0.0)) if move.after else self._time
        if move.kind == "delivery":
            delivery = self._old_plan.schedule.deliveries[move.index]
            if delivery.message not in times:
                return  # The program no longer sends it.
            sent_at = times[delivery.message]
            time = max(earliest, sent_at) + SPACING
            self._deliveries.append(delivery._replace(seconds=round(time - sent_at, 9)))
        elif move.kind == "fault":
            # A model may promise some downtime, or time between crashes, so faults come no closer.
            time = max(earliest + SPACING, move.time + self._delay_of_faults) if move.time else 0.0
            self._delay_of_faults = time - move.time
            self._faults.append(_fault_at(self._old_plan.faults[move.index], round(time, 9)))
        else:
            assert self._old_plan.script is not None
            time = earliest + SPACING
            request = self._old_plan.script.requests[move.index]
            self._requests.append(request._replace(time=round(time, 9)))
        self._old_time = move.time
        self._time = time


def _fault_at(fault: Fault, time: float) -> Fault:
    """Move a fault. If it waits for an event, that may now take any time."""
    options = {name: value for name, value in fault.options.items() if name != "within"}
    return Fault(time, fault.action, *fault.args, when=fault.when, **options)


def _times_of_actions(trace: Trace) -> dict[Action, float]:
    """Return the virtual time of each action in a trace, in order."""
    counts: Counter[tuple[str, str, str]] = Counter()
    times = {}
    for event in trace.select("send", "disk"):
        series = (str(event.node), "", "")
        if event.kind == "send":
            series = (str(event.node), str(event.peer), kind_of(event.data))
        counts[series] += 1
        times[*series, counts[series]] = event.time
    return times
