"""The interfaces between a node's process and its environment.

A `Process` performs all its effects through a `World`. In the simulator that is
`labkit.engine.network.network.Network`. The grader's sandbox has another, which lists each event's
effects for the referee to apply. Both see the same calls in the same order, so both give the same
trace.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import TYPE_CHECKING, Any, Protocol

from labkit.engine.data.kinds import RawEvent

if TYPE_CHECKING:
    from labkit.engine.network.gate import Gate
    from labkit.engine.runtime.process import Process
    from labkit.engine.trace.measured_memory import Holding

Send = Callable[..., None]  # send(to, msg, _call=None, _reply=None)


class NodeProgram(Protocol):
    """The part of `labkit.Node` that the engine uses."""

    def _labkit_connect(self, process: Any) -> None: ...

    def start(self) -> Any: ...


class ProcessHandle(Protocol):
    """A running process as the network and the cluster see it, wherever its code runs.

    `Process` documents the attributes and methods.
    """

    id: str
    alive: bool
    traceback: str
    gate: Gate | None

    def boot(self) -> None: ...
    def deliver(
        self, message: Any, sender: str, call: int | None = None, reply: int | None = None
    ) -> None: ...
    def stop(self) -> None: ...
    def awaits(self, callback: Callable[[Any], Any], argument: Any, due: float) -> bool | None: ...
    def late(self, callback: Callable[[Any], Any], argument: Any, due: float) -> None: ...
    def measure_memory(self, keys: Collection[str]) -> tuple[Holding, ...]: ...


class World(Protocol):
    """The services that a process uses.

    Times are virtual seconds since the start of the run, on the global clock.
    """

    @property
    def now(self) -> float: ...

    def sender(self, process: Process) -> Send:
        """Return the process's function `send(to, msg, _call=None, _reply=None)`.

        `_call` is the sender's number for a call that awaits a reply. `_reply` is the number of the
        call that the message answers. The function is also `Node.send`, so it must treat its
        arguments as `arguments.checked_sender` does.
        """

    def wake_at(self, due: float, callback: Callable[[Any], Any], argument: Any) -> None:
        """Call `callback(argument)` as a separate step at `due`, which is finite and not past."""

    def record(self, event: RawEvent) -> None:
        """Add a state, set, cancel, timer, note or error event to the trace."""

    def store(self, process: ProcessHandle, key: Any, value: Any, deleted: bool) -> None:
        """Write to the process's disk. The write is not durable until `sync`."""

    def sync(self, process: ProcessHandle) -> None:
        """Make the process's writes durable."""

    def sign(self, process: Process, digest: str) -> str:
        """Return the node's signature on a digest (see `labkit.engine.runtime.signatures`)."""

    def verify(self, signer: str, digest: str, signature: str) -> bool:
        """Return whether this is the signature of `signer` on the digest."""

    def weight(self, process: Process, peer: str) -> float:
        """Return the weight of the link to one of the process's peers."""

    def open_parts(self) -> None:
        """Raise LabkitError if nodes cannot have parts in this world."""

    def failed(self, process: ProcessHandle, error: BaseException) -> None:
        """Handle the end of a process whose code raised `error`, which it has already recorded."""
