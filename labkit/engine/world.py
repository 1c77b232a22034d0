"""The interfaces between a node's process and its environment.

A `Process` performs all its effects through a `World`. In the simulator that is
`labkit.engine.network.Network`. The grader's sandbox has another, which lists each event's effects
for the referee to apply. Both see the same calls in the same order, so both give the same trace.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from labkit.engine.gate import Gate
    from labkit.engine.process import Process

Event = tuple[float, str, str | None, str | None, int | None, float | None, Any]
Send = Callable[..., None]  # send(to, message, call=None, reply=None)


class NodeProgram(Protocol):
    """What the engine needs of a node object.

    `labkit.Node` implements it; its process sets the two attributes.
    """

    _process: Any
    send: Callable[[str, Any], None]

    def start(self) -> Any: ...


class ProcessHandle(Protocol):
    """A running process as the network and the cluster see it, wherever its code runs."""

    id: str
    alive: bool
    traceback: str  # of the error that ended it, in the student's own lines
    # asked about each call that is due, if the node is or was paused, slow or on a slow disk
    gate: Gate | None

    def boot(self) -> None: ...
    def deliver(
        self, message: Any, sender: str, call: int | None = None, reply: int | None = None
    ) -> None: ...
    def stop(self) -> None: ...
    def awaits(self, callback: Callable[[Any], Any], argument: Any, due: float) -> bool | None:
        """Whether the timer that asked for this call at `due` is still set; None if no timer did."""

    def late(self, callback: Callable[[Any], Any], argument: Any, due: float) -> None:
        """Make a call that was due before now."""


class World(Protocol):
    """The services that a process uses.

    Times are virtual seconds since the start of the run, on the global clock.
    """

    @property
    def now(self) -> float: ...

    def sender(self, process: Process) -> Send:
        """The process's own `send(to, message, call=None, reply=None)`.

        `call` is the sender's number for a call that awaits an answer; `reply` is the number of the
        call that this answers.
        """

    def wake(self, due: float, callback: Callable[[Any], Any], argument: Any) -> None:
        """Make the call `callback(argument)` at time `due`, as a step of its own."""

    def record(self, event: Event) -> None:
        """Add an event to the trace (the kinds a process records itself: state, set, cancel, timer,
        note, error).
        """

    def store(self, process: ProcessHandle, key: Any, value: Any, deleted: bool) -> None:
        """A write to the process's disk, not yet durable."""

    def sync(self, process: ProcessHandle) -> None:
        """Make the writes so far durable."""

    def sign(self, process: Process, digest: str) -> str:
        """The signature of the process's node on a digest (`labkit.engine.signatures`)."""

    def verify(self, signer: str, digest: str, signature: str) -> bool:
        """Whether this is the signature of `signer` on the digest."""

    def open_parts(self) -> None:
        """Raises LabkitError where nodes cannot have parts."""

    def failed(self, process: ProcessHandle, error: BaseException) -> None:
        """The program raised an error: the process is over. (It has recorded the error already.)"""
