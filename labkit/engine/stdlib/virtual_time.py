"""What `time` and `datetime` show inside a node: its own clock, in virtual time.

A node's time zone is UTC, so that a run does not depend on where the computer is. The calls of
`time` and `datetime` in this module reach the real functions (see `callers`).
"""

from __future__ import annotations

import calendar
import time
from collections.abc import Callable
from datetime import UTC, date, datetime, tzinfo
from types import ClassMethodDescriptorType
from typing import TYPE_CHECKING, Any

from labkit.engine.stdlib.callers import for_nodes
from labkit.engine.stdlib.interception import (
    Function,
    Patch,
    intercept,
    rebind_class_methods,
    set_class_attribute,
)

if TYPE_CHECKING:
    from labkit.engine.runtime.process import Process

# What `time.time()` returns when a node's clock shows 0: 1 January 2025, 00:00 UTC.
EPOCH = 1_735_689_600
_NANOSECONDS_PER_SECOND = 10**9


def install() -> list[Patch]:
    """Intercept the clocks. Return the patches to apply while a cluster runs."""
    for cls, name, method in _DATETIME_METHODS:
        set_class_attribute(cls, name, method)
    rebind_class_methods(date, {name for _, name, _ in _DATETIME_METHODS})

    patches = []
    for name, replacement in _TIME_FUNCTIONS.items():
        patches += intercept(time, name, for_nodes(replacement))
    return patches


# --- time


def _wall_time(process: Process) -> float:
    return EPOCH + process.clock()


def wall_time_ns(process: Process) -> int:
    """Return what `time.time_ns()` returns in a process."""
    return EPOCH * _NANOSECONDS_PER_SECOND + round(process.clock() * _NANOSECONDS_PER_SECOND)


def _monotonic(process: Process) -> float:
    return process.clock() - process.local_clock.jumped


def _monotonic_ns(process: Process) -> int:
    return round(_monotonic(process) * _NANOSECONDS_PER_SECOND)


def _is_wall_clock(clock_id: int) -> bool:
    return clock_id in (time.CLOCK_REALTIME, getattr(time, "CLOCK_TAI", None))


def _clock_gettime(process: Process, clock_id: int) -> float:
    return _wall_time(process) if _is_wall_clock(clock_id) else _monotonic(process)


def _clock_gettime_ns(process: Process, clock_id: int) -> int:
    return wall_time_ns(process) if _is_wall_clock(clock_id) else _monotonic_ns(process)


def _gmtime(process: Process, seconds: float | None = None) -> time.struct_time:
    return time.gmtime(_wall_time(process) if seconds is None else seconds)


def _mktime(process: Process, fields: time.struct_time) -> float:
    return float(calendar.timegm(fields))


def _ctime(process: Process, seconds: float | None = None) -> str:
    return time.asctime(_gmtime(process, seconds))


def _asctime(process: Process, fields: time.struct_time | None = None) -> str:
    return time.asctime(fields or _gmtime(process))


def _strftime(process: Process, format: str, fields: time.struct_time | None = None) -> str:
    return time.strftime(format, fields or _gmtime(process))


# A step takes no virtual time, so there is no processor time to count. Its clocks are monotonic.
_MONOTONIC_CLOCKS = ("monotonic", "perf_counter", "process_time", "thread_time")

_TIME_FUNCTIONS: dict[str, Function] = {
    "time": _wall_time,
    "time_ns": wall_time_ns,
    **dict.fromkeys(_MONOTONIC_CLOCKS, _monotonic),
    **{f"{name}_ns": _monotonic_ns for name in _MONOTONIC_CLOCKS},
    "clock_gettime": _clock_gettime,
    "clock_gettime_ns": _clock_gettime_ns,
    "gmtime": _gmtime,
    "localtime": _gmtime,
    "mktime": _mktime,
    "ctime": _ctime,
    "asctime": _asctime,
    "strftime": _strftime,
}


# --- datetime
#
# Only methods are replaced. The classes stay, unlike in freezegun, so `isinstance` is unaffected.

# (class, name, what the class gets under that name)
_DATETIME_METHODS: list[tuple[type, str, Any]] = []


def _replaces(cls: type, name: str) -> Callable[[Function], Function]:
    """Return a decorator that registers what nodes get instead of a method."""

    def register(replacement: Function) -> Function:
        real = vars(cls)[name]
        method = for_nodes(replacement)(real)
        # cloudpickle must find the method by its name, because it cannot copy the real one.
        method.__qualname__ = replacement.__qualname__
        method.__module__ = __name__
        is_class_method = isinstance(real, ClassMethodDescriptorType)
        _DATETIME_METHODS.append((cls, name, classmethod(method) if is_class_method else method))
        return method

    return register


def _datetime_at(cls: type[datetime], timestamp: float, tz: tzinfo | None = None) -> datetime:
    if tz is None:
        return cls.fromtimestamp(timestamp, UTC).replace(tzinfo=None)
    return cls.fromtimestamp(timestamp, tz)


def _date_at(cls: type[date], timestamp: float) -> date:
    fields = time.gmtime(timestamp)
    return cls(fields.tm_year, fields.tm_mon, fields.tm_mday)


def _with_time_zone(moment: datetime) -> datetime:
    return moment.replace(tzinfo=UTC) if moment.utcoffset() is None else moment


@_replaces(datetime, "now")
def _now(process: Process, cls: type[datetime], tz: tzinfo | None = None) -> datetime:
    return _datetime_at(cls, _wall_time(process), tz)


@_replaces(datetime, "utcnow")
def _utcnow(process: Process, cls: type[datetime]) -> datetime:
    return _datetime_at(cls, _wall_time(process))


@_replaces(date, "today")
def _today(process: Process, cls: type[date]) -> date:
    if issubclass(cls, datetime):
        return _datetime_at(cls, _wall_time(process))
    return _date_at(cls, _wall_time(process))


@_replaces(datetime, "fromtimestamp")
def _datetime_from_timestamp(
    process: Process, cls: type[datetime], timestamp: float, tz: tzinfo | None = None
) -> datetime:
    return _datetime_at(cls, timestamp, tz)


@_replaces(date, "fromtimestamp")
def _date_from_timestamp(process: Process, cls: type[date], timestamp: float) -> date:
    return _date_at(cls, timestamp)


@_replaces(datetime, "timestamp")
def _timestamp(process: Process, moment: datetime) -> float:
    return datetime.timestamp(_with_time_zone(moment))


@_replaces(datetime, "astimezone")
def _astimezone(process: Process, moment: datetime, tz: tzinfo | None = None) -> datetime:
    return datetime.astimezone(_with_time_zone(moment), tz or UTC)
