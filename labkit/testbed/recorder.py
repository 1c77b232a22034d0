"""Clients of a real cluster, and the recorder that turns their calls into the events of a
`History`.
"""

from __future__ import annotations

import copy
import threading
import time
from collections.abc import Iterable
from concurrent.futures import Future, wait
from contextlib import suppress
from typing import Any, NamedTuple

from labkit.check.operation import READS
from labkit.errors import LabkitError
from labkit.testbed.engines.base import Engine


class Operation(NamedTuple):
    """What a client asks for, such as `Operation("write", "x", 1)`.

    Plain tuples of this shape work too.
    """

    f: str
    key: Any = None
    value: Any = None


class Recorder:
    """The events of all clients and faults in the order in which they happened.

    `now` is seconds since its creation.
    """

    def __init__(self) -> None:
        self.events: list[dict[str, Any]] = []
        self._began = time.monotonic()
        self._lock = threading.Lock()

    @property
    def now(self) -> float:
        return time.monotonic() - self._began

    def record(self, **event: Any) -> dict[str, Any]:
        with self._lock:
            event["time"] = round(self.now, 5)
            self.events.append(copy.deepcopy(event))
        return event


class RealClient:
    """The client `name` of the node `at`, with at most one pending operation.

    Partitions do not affect it. `RealCluster.client` creates it, and supplies the `engine` and the
    `recorder`.

    An operation that takes longer than `timeout` seconds has an unknown outcome. The client then
    continues on a new connection, so that a late reply is never taken for the next one.
    """

    def __init__(self, name: str, at: str, timeout: float, engine: Engine, recorder: Recorder):
        self.name = name
        self.at = at
        self.timeout = timeout
        self._engine = engine
        self._recorder = recorder
        self._connection: Any = None
        self._stopping = threading.Event()
        self._background: Future[None] | None = None

    def connect(self) -> None:
        """Connect now instead of during the first operation. Raises the client library's errors."""
        self._connection = self._connection or self._engine.connect(self.at)

    def call(self, f: str, key: Any = None, value: Any = None) -> dict[str, Any]:
        """Perform and record the operation `f` with this `key` and `value`, and return its
        completion event.

        The event's "type" is "ok", "fail" (it had no effect) or "info" (unknown), and its "value"
        is what was read. Raises LabkitError if the engine has no such operation, or this client is
        running in the background.
        """
        self._require_idle()
        return self._perform(Operation(f, key, value))

    def start(self, operations: Iterable[tuple[Any, ...]], *, pause: float = 0.1) -> None:
        """Perform `operations` in the background, `pause` seconds apart, until they end or `stop`
        is called.
        """
        self._require_idle()
        self._stopping.clear()

        def work() -> None:
            for operation in operations:
                self._perform(Operation(*operation))
                if self._stopping.wait(pause):
                    return

        self._background = _in_thread(work)

    @property
    def busy(self) -> bool:
        """Whether operations are being performed in the background."""
        return self._background is not None and not self._background.done()

    def stop(self) -> None:
        """End the background operations after the pending one, and disconnect.

        Raises what they have raised.
        """
        self._stopping.set()
        background = self._background
        self._background = None
        try:
            if background is not None:
                background.result()
        finally:
            self._disconnect(self._connection)
            self._connection = None

    def _require_idle(self) -> None:
        if self.busy:
            raise LabkitError(
                f"{self.name} is still running in the background: call its stop(), or use another "
                "client"
            )
        if self._background is not None:
            self._background.result()  # raises its exception, if it had one

    def _perform(self, operation: Operation) -> dict[str, Any]:
        event = {"process": self.name, **operation._asdict()}
        connection = [self._connection]
        self._connection = None
        self._recorder.record(type="invoke", **event)
        attempt = _in_thread(self._attempt, connection, operation)
        completion = {"type": "info", "error": "timeout"}
        try:
            if wait([attempt], self.timeout).done:
                completion = attempt.result()
        finally:  # also after a bug or an interrupt, so that the history stays well-formed
            recorded = self._recorder.record(**event | completion)
            if completion["type"] == "info":
                attempt.add_done_callback(lambda _: self._disconnect(connection[0]))
            else:
                self._connection = connection[0]
        return recorded

    def _attempt(self, connection: list[Any], operation: Operation) -> dict[str, Any]:
        """The fields of the completion.

        connection: a list of one, which is filled in here if it holds None.
        """
        try:
            connection[0] = connection[0] or self._engine.connect(self.at)
            method = getattr(connection[0], operation.f, None)
            if method is None:
                raise LabkitError(
                    f"{self._engine.name} has no operation {operation.f!r}: see its adapter's "
                    "docstring"
                )
            result = method(operation.key, operation.value)
        except Exception as error:
            outcome = self._engine.outcome(error)
            if outcome is None:
                raise
            return {"type": outcome if connection[0] else "fail", "error": type(error).__name__}
        if operation.f in READS or operation.f == "txn":
            return {"type": "ok", "value": result}
        return {"type": "ok"} if result is None else {"type": "ok", "result": result}

    def _disconnect(self, connection: Any) -> None:
        with suppress(Exception):  # it may be broken, or None
            connection.close()


def _in_thread(function: Any, *arguments: Any) -> Future[Any]:
    """Call a function in a daemon thread.

    An executor's threads would keep Python from exiting while a server hangs.
    """
    future = Future[Any]()

    def run() -> None:
        try:
            future.set_result(function(*arguments))
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future
