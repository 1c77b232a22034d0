"""Faults that are triggered by an event, such as the third delivery, a disk write, or event number
120.

There is no overhead until the first such fault is armed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from heapq import heappush
from typing import TYPE_CHECKING

from labkit.engine.faults import Fault
from labkit.engine.process import MidStepCrash
from labkit.engine.trace import Trace
from labkit.errors import LabkitError

if TYPE_CHECKING:
    from labkit.engine.network import Network


class FaultTriggers:
    """Matches the events of a run against the armed faults, and calls `inject(fault)` when one is
    triggered.
    """

    def __init__(self, network: Network, trace: Trace, inject: Callable[[Fault], None]):
        self._network = network
        self._trace = trace
        self._inject = inject
        self.armed: list[tuple[Fault, int]] = []  # fault, how many more of its events
        self._first = -1 << 60  # before everything else on the heap at that time
        self._acting: str | None = None  # the node that sends, writes or syncs just now
        self._doomed: Fault | None = None  # its crash, once that is done

    def arm(self, fault: Fault) -> None:
        """From now on, wait for what the fault waits for."""
        if not self._network.traced:
            raise LabkitError(
                f"{fault!r} waits for an event, but this cluster records no events: remove "
                "trace=False"
            )
        if self._network.watch is None:
            self._network.watch_with(self)
        self.armed.append((fault, fault.count))

    def happened(self, kind: str, node: str | None) -> None:
        """Something happened; the trace ends with it, unless it was a write, which the trace does
        not tell.
        """
        seq = len(self._trace) - 1
        still: list[tuple[Fault, int]] = []
        for fault, left in self.armed:
            if (
                "within" in fault.options
                and self._network.now > fault.time + fault.options["within"]
            ):
                continue
            left -= fault.waits_for(seq, kind, node)
            if left > 0:
                still.append((fault, left))
            elif (
                fault.action == "crash"
                and fault.args[0] == node == self._acting
                and self._doomed is None
            ):
                self._doomed = fault
            else:
                self._first += 1
                heappush(
                    self._network.loop.heap, (self._network.now, self._first, self._inject, fault)
                )
        self.armed = still

    @contextmanager
    def acting(self, id: str) -> Iterator[None]:
        """Context of a node's send, write or sync.

        A crash that this triggers interrupts the step.
        """
        self._acting = id
        try:
            yield
        finally:
            self._acting = None
        if self._doomed is not None:
            fault = self._doomed
            self._doomed = None
            self._inject(fault)
            raise MidStepCrash(f"{id} crashed here")
