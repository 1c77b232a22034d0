"""Compares the order of a history's events with their times.

The checkers go by the order. Threads read the clock before they log, so times may step back a
little. But if several logs were joined, the order of the events says nothing about real time.
"""

from __future__ import annotations

import math
import operator
from collections.abc import Callable
from itertools import accumulate, pairwise
from typing import Any, TypeGuard

from labkit.checkers.histories.operation import Op
from labkit.errors import LabkitError

# With fewer timestamps than this, even a small step back may span half of the history. So a leap
# proves nothing there, and the checkers try both orders.
_MIN_TIMES_FOR_REFUSAL = 12
_TIME_TYPES = int | float


def find_time_leap(events: list[Any], operations: list[Op], place: Callable[[int], str]) -> str:
    """Describe where the times contradict the order of the events, or return "" if nowhere.

    Raises:
        LabkitError: The time of a long history leaps back over half of its duration.
    """
    stamps = [time for event in events if isinstance(time := event.get("time"), _TIME_TYPES)]
    if all(map(operator.le, stamps, stamps[1:])):
        return ""
    times = {
        index: time for index, event in enumerate(events) if _is_time(time := event.get("time"))
    }

    def describe(index: int, previous_time: float) -> str:
        return f"{place(index)}: the time leaps back from {previous_time} to {times[index]}"

    half_duration = (max(times.values(), default=0) - min(times.values(), default=0)) / 2
    for (_, previous_time), (index, time) in pairwise(times.items()):
        if previous_time - time > half_duration:
            leap = describe(index, previous_time)
            if len(times) >= _MIN_TIMES_FOR_REFUSAL:
                raise LabkitError(f"{leap}; sort the events by time")
            return leap

    # However late a thread logs, it reads the time of a completion after it has logged the
    # invocation. So no operation ends before the time of an event that precedes its invocation.
    latest_times = dict(zip(times, accumulate(times.values(), max), strict=True))
    for op in operations:
        if not (_is_time(op.time) and _is_time(op.end)):
            continue
        if max(op.time, op.end) < latest_times[op.invoked]:
            return describe(op.invoked, latest_times[op.invoked])
    return ""


def sorted_by_time(events: list[Any]) -> list[Any]:
    """Return the events in the order of their times, with each completion after its invocation.

    An event without a time stays directly after the previous event of its process.
    """
    times: list[float] = []
    previous_times: dict[Any, float] = {}  # by process
    for event in events:
        process = event["process"]
        previous_time = previous_times.get(process, times[-1] if times else -math.inf)
        time = event.get("time")
        if not _is_time(time):
            time = previous_time
        elif event.get("type") != "invoke" and process in previous_times:
            time = max(time, previous_time)
        previous_times[process] = time
        times.append(time)
    return [events[index] for index in sorted(range(len(events)), key=times.__getitem__)]


def _is_time(time: Any) -> TypeGuard[float]:
    return isinstance(time, _TIME_TYPES) and -math.inf < time < math.inf
