"""Runs one node in real time, with the same class and the same `Process` as in a simulation.

`RealTime` advances the engine's virtual loop to the wall-clock time whenever something arrives, and
sets a timer on a real asyncio loop for the earliest entry of the heap. Timers, timeouts, `sleep`,
coroutines and errors therefore behave as in a simulation. If the machine is busy, timers fire late
but in order, and each sees the time for which it was set.
"""

from __future__ import annotations

import asyncio
import hashlib
import math
import random
import sys
from collections.abc import Callable, Iterator
from functools import cached_property
from itertools import count
from typing import Any

from labkit.engine.data.changes import DiskRecorder
from labkit.engine.data.kinds import RawEvent
from labkit.engine.data.sending import by_value
from labkit.engine.runtime.arguments import checked_sender
from labkit.engine.runtime.disk import Store
from labkit.engine.runtime.loop import VirtualLoop
from labkit.engine.runtime.process import Clock, Process
from labkit.engine.runtime.watchdog import watchdog
from labkit.engine.runtime.world import ProcessHandle, Send
from labkit.errors import BudgetExceeded, LabkitError, UnknownNode
from labkit.node import Node, check_node_class

# A turn with more steps is taken to be an endless chain of timers or messages without any delay.
MAX_STEPS_PER_TURN = 1_000_000

# `transmit(to, message, call, reply, id)`; see `labkit.transport.frames` for the three numbers.
Transmit = Callable[[str, Any, int | None, int | None, int], None]

_NO_SIGNATURES_MESSAGE = (
    "self.sign and self.verify are simulated by a Cluster or a TcpCluster, but this node runs as "
    "a separate program: override both methods with real signatures, such as Ed25519 from the "
    "package cryptography"
)


class RealTime:
    """A clock that can be halted, and a virtual loop that follows it.

    A *turn* runs everything on the virtual loop that is due by now. The clock is halted until
    `go()`, and after `halt()`; whatever arrives meanwhile waits.

    Attributes:
        real: The asyncio loop, whose timer starts a turn when something is due.
        loop: The virtual loop.
        flush: Functions to call after each turn. A transport uses one to write its messages.
        until: A condition that is tested after every step. When it is true, the clock halts.
        on_failure: Is called with the error if a turn does not end. The clock is halted then.
    """

    def __init__(self, real: asyncio.AbstractEventLoop, loop: VirtualLoop | None = None):
        self.real = real
        self.loop = loop or VirtualLoop()  # type: ignore[abstract]
        self.loop.is_simulated = False
        self.flush: list[Callable[[], None]] = []
        self.until: Callable[[], object] | None = None
        self.on_failure: Callable[[BaseException], None] = lambda error: None
        self._origin = 0.0  # the real loop's time at which this clock would have shown 0
        self._halted_at: float | None = 0.0  # None while the clock runs
        self._time_limit = math.inf  # the clock never shows more than this
        self._on_halt: asyncio.Future[None] | None = None  # `run` waits for this future
        self._alarm: asyncio.TimerHandle | None = None  # the timer that starts the next turn

    @property
    def now(self) -> float:
        """The seconds since the start, without those in which the clock was halted."""
        if self._halted_at is not None:
            return self._halted_at
        return min(self.real.time() - self._origin, self._time_limit)

    def go(self) -> None:
        """Start the clock."""
        if self._halted_at is not None:
            self._origin = self.real.time() - self._halted_at
            self._halted_at = None
            watchdog.watch(self.loop)
            self._set_alarm()

    def halt(self, at: float | None = None) -> None:
        """Halt the clock, now or at an earlier time."""
        if self._halted_at is None:
            self._halted_at = max(self.loop.now, self.now if at is None else at)
            watchdog.watch(None)
        if self._alarm is not None:
            self._alarm.cancel()
            self._alarm = None
        if self._on_halt is not None and not self._on_halt.done():
            self._on_halt.set_result(None)

    def skip_to(self, time: float) -> None:
        """Set the halted clock forward. What was due meanwhile happens in the next turn."""
        self._halted_at = max(self.now, time)

    async def run(self, to: float, until: Callable[[], object] | None = None) -> None:
        """Run the clock up to the time `to`, or until `until()` is true, and then halt it."""
        self.go()
        self._time_limit = to
        self.until = until
        self._on_halt = self.real.create_future()
        deadline_timer = self.real.call_at(self._origin + to, self.halt)
        try:
            self.turn()
            await self._on_halt
        finally:
            deadline_timer.cancel()
            self.until = None
            self._on_halt = None
            self.halt()
            self._time_limit = math.inf

    def soon(self, callback: Callable[[Any], Any], argument: Any) -> None:
        """Schedule a call for now. It is made in the current turn, or else in the next one."""
        self.loop.push(max(self.now, self.loop.now), callback, argument)

    def turn(self) -> None:
        """Do everything that is due by now."""
        if self._halted_at is not None or self.loop.is_running():
            return
        now = self.now
        try:
            self.loop.advance(now, MAX_STEPS_PER_TURN, self.until)
        except (BudgetExceeded, KeyboardInterrupt) as error:
            self.halt()
            self.on_failure(error)
            return
        if self.until is not None and self.until():
            self.halt(self.loop.now)
        else:
            self.loop.now = max(self.loop.now, now)
        for flush in self.flush:
            flush()
        self._set_alarm()

    def _set_alarm(self) -> None:
        """Make sure that a turn starts when the virtual loop's earliest entry is due."""
        if not self.loop.heap or self._halted_at is not None:
            return
        earliest_entry = self.loop.heap[0]
        when = self._origin + earliest_entry[0]
        if self._alarm is not None:
            if self._alarm.when() <= when and not self._alarm.cancelled():
                return
            self._alarm.cancel()
        self._alarm = self.real.call_at(when, self._on_alarm)

    def _on_alarm(self) -> None:
        self._alarm = None
        self.turn()
        self._set_alarm()  # in case `turn` returned early


class Host:
    """Runs one node in real time. It is the `World` of the node's processes.

    An error in the node ends its process, is recorded, and is printed with the learner's own
    traceback. An endless chain of timers is treated in the same way. `boot` then starts another
    process.

    Args:
        program: The node's class.
        id: The node's id.
        peers: The ids of the other nodes.
        transmit: Sends a message to another host, which passes it to its own `deliver`.
        time: The clock.
        seed: The seed of the node's random numbers. By default they differ in every run.
        reaches: Says whether an id exists; by default, whether it is a peer. For other ids, `send`
            raises UnknownNode.
        record: Receives each event of the trace, as `(time, kind, node, peer, id, due, data)`.
        store: The disk, which outlives the process.
        failed: Is called with the error that ends a process.
        numbers: The ids for the messages that the node sends; by default 1, 2, 3, ...
        traced: If false, the costly events of every step are left out, such as messages and
            changed attributes.
    """

    def __init__(
        self,
        program: type[Node],
        id: str,
        peers: tuple[str, ...],
        transmit: Transmit,
        *,
        time: RealTime,
        seed: int | None = None,
        reaches: Callable[[str], bool] | None = None,
        record: Callable[[RawEvent], None] | None = None,
        store: Store | None = None,
        failed: Callable[[BaseException], None] | None = None,
        numbers: Iterator[int] | None = None,
        traced: bool = True,
    ):
        self.program = check_node_class(program, "`class Server(Node)`")
        self.id = id
        self.peers = tuple(peers)
        self.time = time
        self.transmit = transmit
        self.process: Process | None = None
        self.boots = 0
        self.traceback = ""  # of the latest error
        self.clock = Clock()
        self.disk = store or Store()
        self._random = random.Random() if seed is None else random.Random(f"{seed}/{id}")
        self._reaches = reaches or frozenset(self.peers).__contains__
        self._traced = traced and record is not None
        self.record: Callable[[RawEvent], None] = record or (lambda event: None)
        self._on_failure = failed or (lambda error: None)
        self._message_ids = numbers or count(1)
        time.on_failure = self._on_turn_failed

    # --- The transport's interface

    def boot(self) -> None:
        """Start a process. Its `start` runs in the next turn: at once, unless time is halted."""
        if self.process is not None:
            raise LabkitError(f"{self.id} is already running; stop it first")
        self.boots += 1
        self.record((self.time.now, "start", self.id, None, self.boots, None, None))
        self.disk.boot()
        seed = hashlib.sha256(f"{self._random.getrandbits(64)}/{self.boots}".encode()).hexdigest()
        self.process = process = Process(
            self.program,
            self.id,
            self.peers,
            loop=self.time.loop,
            world=self,
            seed=seed,
            # The boot's number keeps its calls apart from those of earlier boots. `self.boots`
            # would be 1 again after the program restarts, so a random number takes its place.
            boot=1 + random.SystemRandom().getrandbits(30),
            clock=self.clock,
            stored=self.disk.durable,
            traced=self._traced,
        )
        self.time.soon(self._boot, process)
        self.time.turn()

    def deliver(
        self,
        message: Any,
        sender: str,
        call: int | None = None,
        reply: int | None = None,
        id: int | None = None,
    ) -> None:
        """Schedule the delivery of a message that has arrived. The next `time.turn()` makes it."""
        self.time.soon(self._deliver, (message, sender, call, reply, id))

    def understands(self, kind: type) -> bool:
        """Whether the node has a handler for this class of message, or receives any message.

        In a simulation, a message without a handler crashes the node. On a real network, a node
        must not crash because of what others send, so the transport asks this first.
        """
        return self.process is None or self.process.understands(kind)

    def why_unhandled(self, kind: type, sender: str) -> str:
        """Say why the node cannot take a message that it does not understand."""
        assert self.process is not None
        return self.process.why_unhandled(kind, sender)

    def stop(self, why: str = "fault") -> None:
        """End the node's process as a crash does, losing the writes that were not synced."""
        if self.process is not None:
            self.process.stop()
            self._record_crash(why)

    def _boot(self, process: Process) -> None:
        if process is self.process:
            process.boot()

    def _deliver(self, delivery: tuple[Any, str, int | None, int | None, int | None]) -> None:
        message, sender, call, reply, id = delivery
        if self.process is None:
            self.record((self.now, "drop", self.id, sender, id, None, "down"))
            return
        if self._traced:
            self.record((self.now, "deliver", self.id, sender, id, None, None))
        self.process.deliver(message, sender, call, reply)

    # --- The interface of a world

    @property
    def now(self) -> float:
        """The time of the node's current step, in seconds since the start."""
        return self.time.loop.now

    def open_parts(self) -> None:
        """Do nothing, because a host needs no preparation for a node with parts."""

    def sign(self, process: Process, digest: str) -> str:
        raise LabkitError(_NO_SIGNATURES_MESSAGE)

    def verify(self, signer: str, digest: str, signature: str) -> bool:
        raise LabkitError(_NO_SIGNATURES_MESSAGE)

    def weight(self, process: Process, peer: str) -> float:
        raise LabkitError(
            "a node that is served alone has no topology, so its links have no weights: use "
            "TcpCluster(..., topology=graph), or put the weights into a class attribute"
        )

    def sender(self, process: Process) -> Send:
        src = self.id
        loop = self.time.loop
        traced = self._traced
        reaches = self._reaches
        numbers = self._message_ids

        @checked_sender
        def send(to: str, message: Any, call: int | None, reply: int | None) -> None:
            if to != src and not reaches(to):
                raise UnknownNode(
                    f"{src} cannot send to {to!r}: no such node; its peers are "
                    f"{', '.join(self.peers)}"
                )
            message = by_value(message)
            id = next(numbers)
            if traced:
                self.record((loop.now, "send", src, to, id, None, message))
            if to == src:
                self.time.soon(self._deliver, (message, src, call, reply, id))
            else:
                self.transmit(to, message, call, reply, id)

        return send

    def wake_at(self, due: float, callback: Callable[[Any], Any], argument: Any) -> None:
        self.time.loop.push(due, callback, argument)

    def store(self, process: ProcessHandle, key: Any, value: Any, deleted: bool) -> None:
        self.disk.write(key, value, deleted)

    def sync(self, process: ProcessHandle) -> None:
        # Messages sent before the sync leave now, so that their receivers need not wait for it.
        for flush in self.time.flush:
            flush()
        changed = self.disk.sync()
        if changed and self._traced:
            data = self._disk_recorder.data(changed)
            self.record((self.now, "disk", self.id, None, None, None, data))

    @cached_property
    def _disk_recorder(self) -> DiskRecorder:
        return DiskRecorder(self.time.loop.recording_limit.gauge(self.id, is_on_disk=True))

    def failed(self, process: ProcessHandle, error: BaseException) -> None:
        self.traceback = process.traceback
        print(
            f"{self.id} crashed at {self.now:.3f} s:\n{self.traceback}", file=sys.stderr, flush=True
        )
        self._record_crash("error")
        self._on_failure(error)

    def _record_crash(self, why: str) -> None:
        self.process = None
        self.disk.crash(self._random)
        self.record((self.now, "crash", self.id, None, None, None, why))

    def _on_turn_failed(self, error: BaseException) -> None:
        """Stop a node whose turn did not end, because of an endless loop or an interrupt."""
        self.traceback = f"{type(error).__name__}: {error}"
        print(f"{self.id} was stopped: {self.traceback}", file=sys.stderr, flush=True)
        self.stop("error")
        self.time.loop.heap.clear()
        self.time.go()
        self._on_failure(error)
