"""The queue of events at a node that is paused, slow, or blocked on its disk.

Events leave it in order.

A node that never had such a fault has no gate, and no overhead.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from labkit.engine import latency

if TYPE_CHECKING:
    from labkit.engine.network import Machine, Network
    from labkit.engine.world import Event, ProcessHandle

Call = tuple[float, Callable[[Any], Any], Any]  # when it was due, what to call, with what


class Gate:
    """The event queue of one node.

    It admits one message or timer at a time, when the node is free.
    """

    def __init__(self, network: Network, machine: Machine):
        self._network = network
        self._machine = machine
        self.id = machine.id
        self.paused = False
        self.blocked_until = 0.0  # by a slow disk
        self._work: Callable[[], float] | None = None  # how long a message or a timer takes
        self._queue: deque[Call] = deque()
        self._serving = 0  # number of the event being served, 0: none
        self._served = 0
        self._letting_in = False

    # --- faults

    def pause(self) -> None:
        self.paused = True

    def resume(self) -> None:
        self.paused = False
        self._next()

    def slow(self, work: latency.Latency | None) -> None:
        self._work = (
            latency.sampler(work, self._network.stream(f"slow/{self.id}")) if work else None
        )

    def block(self, seconds: float) -> float:
        """The node does nothing for so long. Returns until when."""
        self.blocked_until = max(self.blocked_until, self._network.now) + seconds
        return self.blocked_until

    def crash(self) -> None:
        """The node crashed: what waits is lost with it.

        It will be no less slow after a restart, but not paused.
        """
        self.paused = False
        self.blocked_until = 0.0
        self._serving = 0
        waited = list(self._queue)
        self._queue.clear()
        for _, callback, argument in waited:
            if callback == self._network.let_in:
                self._network.drop(argument, "down")

    # --- what is due

    def holds(self, callback: Callable[[Any], Any], argument: Any) -> str | None:
        """Keep a call that is due now, if it has to wait.

        Returns why: "pause", "disk" or "slow".
        """
        if self._letting_in or self._is_open():
            return None
        now = self._network.now
        self._queue.append((now, callback, argument))
        self._next()
        return "pause" if self.paused else "disk" if self.blocked_until > now else "slow"

    def show(self, event: Event) -> None:
        """Record a state change once the preceding writes are durable.

        A crash before then discards it.
        """
        if self.blocked_until > self._network.now:
            self._network.loop.push(
                self.blocked_until, self._show_late, (event, self._machine.process)
            )
        else:
            self._network.record(event)

    def _show_late(self, later: tuple[Event, ProcessHandle]) -> None:
        (_, kind, node, peer, id, due, data), process = later
        if self._machine.process is process:
            self._network.record((self._network.now, kind, node, peer, id, due, data))

    def _is_open(self) -> bool:
        busy = self._queue or self._serving or self._work is not None
        return not (busy or self.paused or self.blocked_until > self._network.now)

    def _next(self) -> None:
        """Begin to serve the first of the queue, if the node is free."""
        while self._queue and self._awaited(self._queue[0]) is False:
            self._queue.popleft()
        if self.paused or self._serving or not self._queue:
            return
        begin = max(self._network.now, self.blocked_until)
        if self._work is not None and self._awaited(self._queue[0]):
            begin += self._work()
        self._served += 1
        self._serving = self._served
        self._network.loop.push(begin, self._serve, self._served)

    def _awaited(self, call: Call) -> bool | None:
        """Whether it is a message, or a timer that is still set; None for other calls, which take
        no time.
        """
        due, callback, argument = call
        process = self._machine.process
        if process is None or callback == self._network.let_in:
            return True
        return process.awaits(callback, argument, due)

    def _serve(self, number: int) -> None:
        if number != self._serving:
            return  # the node crashed meanwhile
        self._serving = 0
        if not self.paused:
            due, callback, argument = self._queue.popleft()
            process = self._machine.process
            self._letting_in = True
            try:
                if process is None or callback == self._network.let_in:
                    callback(argument)
                else:
                    process.late(callback, argument, due)
            finally:
                self._letting_in = False
        self._next()
