"""Makes a node's timer expire before it is due."""

from __future__ import annotations

from typing import TYPE_CHECKING

from labkit.engine.faults.faults import Fault
from labkit.engine.runtime.process import Process
from labkit.engine.runtime.timers import Timer
from labkit.errors import LabkitError

if TYPE_CHECKING:
    from labkit.engine.network.network import Network


def expire_timer(network: Network, fault: Fault) -> None:
    """Fire the timer that a fault names. Do nothing if no such timer is running."""
    (id,) = fault.args
    process = _process_of(network, id)
    if process is None:
        return
    if timer := _find(_running_timers(process), fault.options.get("timer")):
        network.record((network.now, "expire", id, None, timer.id, timer.due, timer.name))
        timer.due = network.now  # `reset(0)` would also change the timer's delay for good.
        process.fire(timer)


def check_timer_is_running(network: Network, fault: Fault) -> None:
    """Raise LabkitError if `expire_timer` would do nothing."""
    (id,) = fault.args
    process = _process_of(network, id)
    if process is None:
        raise LabkitError(f"{id} has no timers, because it has crashed or has not booted yet")
    timers = _running_timers(process)
    if not timers:
        raise LabkitError(f"{id} has no running timer; only `after` and `every` set one")
    name = fault.options.get("timer")
    if _find(timers, name) is None:
        names = ", ".join(sorted({timer.name for timer in timers}))
        raise LabkitError(f"{id} has no running timer {name!r}; it has {names}")


def _find(timers: list[Timer], name: str | None) -> Timer | None:
    """Return the first timer with a name. That of its part may be left out, as pictures do."""
    matches = [timer for timer in timers if name in (None, timer.name)]
    matches += [timer for timer in timers if timer.name.endswith(f".{name}")]
    return matches[0] if matches else None


def _process_of(network: Network, id: str) -> Process | None:
    process = network.machines[id].process
    if process is None or isinstance(process, Process):
        return process
    raise LabkitError(
        f"{id} runs in a sandbox, where its timers cannot be made to expire; a lab's scenario must "
        "wait for them instead"
    )


def _running_timers(process: Process) -> list[Timer]:
    """Return the timers that have yet to expire, in the order in which they will."""
    return [
        timer
        for due, _, callback, timer in sorted(process.loop.pending())
        if process.awaits(callback, timer, due)
    ]
