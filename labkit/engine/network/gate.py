"""The queue of events at a node that is paused, slow, or blocked on its disk.

A node that has never had such a fault has no gate, and so no overhead.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from labkit.engine.network import latency

if TYPE_CHECKING:
    from labkit.engine.data.kinds import RawEvent
    from labkit.engine.network.network import Machine, Network
    from labkit.engine.runtime.world import ProcessHandle

QueuedCall = tuple[float, Callable[[Any], Any], Any]  # original due time, callback, argument


class Gate:
    """The event queue of one node. It admits one event at a time, in order, when the node is free.

    Attributes:
        blocked_until: The virtual time until which the node waits for its disk.
    """

    def __init__(self, network: Network, machine: Machine):
        self._network = network
        self._machine = machine
        self.id = machine.id
        self.paused = False
        self.blocked_until = 0.0
        self._sample_service_time: Callable[[], float] | None = None  # set while the node is slow
        self._queue: deque[QueuedCall] = deque()
        # Each admission on the heap has a ticket number, so that a crash can invalidate it.
        self._last_ticket = 0
        self._valid_ticket: int | None = None
        self._is_admitting = False

    # --- faults

    def pause(self) -> None:
        self.paused = True

    def resume(self) -> None:
        self.paused = False
        self._schedule_next_admission()

    def slow(self, service_time: latency.Latency | None) -> None:
        """Make each message and timer take `service_time`, or no time if that is 0 or None."""
        if service_time:
            rng = self._network.stream(f"slow/{self.id}")
            self._sample_service_time = latency.sampler(service_time, rng)
        else:
            self._sample_service_time = None

    def block(self, seconds: float) -> float:
        """Block the node for `seconds` more. Return the time at which it is free again."""
        self.blocked_until = max(self.blocked_until, self._network.now) + seconds
        return self.blocked_until

    def crash(self) -> None:
        """Discard the queue of a node that has crashed.

        After a restart the node is still slow, but no longer paused.
        """
        self.paused = False
        self.blocked_until = 0.0
        self._valid_ticket = None
        lost_calls = list(self._queue)
        self._queue.clear()
        for _, callback, argument in lost_calls:
            if callback == self._network.arrive_from_gate:
                self._network.drop(argument, "down")

    # --- events

    def holds(self, callback: Callable[[Any], Any], argument: Any) -> str | None:
        """Queue a call that is due now, if the node is not free.

        Returns:
            Why the call has to wait ("pause", "disk" or "slow"), or None if it can run now.
        """
        if self._is_admitting or self._is_open():
            return None
        now = self._network.now
        self._queue.append((now, callback, argument))
        self._schedule_next_admission()

        if self.paused:
            return "pause"
        if self.blocked_until > now:
            return "disk"
        return "slow"

    def queued_calls(self) -> list[tuple[Callable[[Any], Any], Any]]:
        """Return the callback and the argument of each call that waits."""
        return [(callback, argument) for _, callback, argument in self._queue]

    def show(self, event: RawEvent) -> None:
        """Record a state change once the node's preceding disk writes are durable.

        If the node crashes before then, the change is never recorded.
        """
        if self.blocked_until > self._network.now:
            deferred_event = (event, self._machine.process)
            self._network.loop.push(self.blocked_until, self._record_deferred, deferred_event)
        else:
            self._network.record(event)

    def _record_deferred(self, deferred_event: tuple[RawEvent, ProcessHandle]) -> None:
        event, process = deferred_event
        if self._machine.process is process:
            self._network.record((self._network.now, *event[1:]))

    def _is_open(self) -> bool:
        return (
            not self._queue
            and self._valid_ticket is None
            and self._sample_service_time is None
            and not self.paused
            and self.blocked_until <= self._network.now
        )

    def _schedule_next_admission(self) -> None:
        """Schedule the admission of the first queued call, unless the node is paused or busy."""
        while self._queue and self._is_live_event(self._queue[0]) is False:
            self._queue.popleft()
        if self.paused or self._valid_ticket is not None or not self._queue:
            return

        admit_at = max(self._network.now, self.blocked_until)
        if self._sample_service_time is not None and self._is_live_event(self._queue[0]):
            admit_at += self._sample_service_time()
        self._last_ticket += 1
        self._valid_ticket = self._last_ticket
        self._network.loop.push(admit_at, self._admit, self._last_ticket)

    def _is_live_event(self, call: QueuedCall) -> bool | None:
        """Classify a queued call.

        Returns:
            True for a message or a timer that is still set, False for a stale timer, and None for
            any other call, such as the end of a sleep. Only the first kind takes service time.
        """
        due, callback, argument = call
        process = self._machine.process
        if process is None or callback == self._network.arrive_from_gate:
            return True
        return process.awaits(callback, argument, due)

    def _admit(self, ticket: int) -> None:
        if ticket != self._valid_ticket:
            return  # The node has crashed since this admission was scheduled.
        self._valid_ticket = None
        if not self.paused:
            self._run(self._queue.popleft())
        self._schedule_next_admission()

    def _run(self, call: QueuedCall) -> None:
        due, callback, argument = call
        process = self._machine.process
        self._is_admitting = True  # The callback asks `holds` again, which must now let it pass.
        try:
            if process is None or callback == self._network.arrive_from_gate:
                callback(argument)
            else:
                process.late(callback, argument, due)
        finally:
            self._is_admitting = False
