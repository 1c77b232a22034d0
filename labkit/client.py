"""Clients of a cluster. Their requests and replies form the history that the checkers judge."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Protocol

from labkit.engine.loop import VirtualLoop
from labkit.engine.network import Network
from labkit.errors import LabkitError, RemoteError
from labkit.message import Error, Message
from labkit.node import Node


class ClientHost(Protocol):
    """What a client needs of the cluster that it talks to."""

    loop: VirtualLoop
    network: Network

    @property
    def now(self) -> float: ...
    def run(self, *, until: Callable[[Any], bool], limit: float) -> bool | None: ...


# Called as prepare(client id, receiver, request, timeout). Returns the client's process.
PrepareRequest = Callable[[str, str, Message, float | None], Any]


class Operation:
    """The `number`th `request` of a `client`, sent to the node `to`.

    `reply` is None until one arrives.

    `invoked` and `completed` are virtual seconds. `outcome` is "pending", "ok", or "info": the
    request timed out, and may or may not have taken effect.
    """

    def __init__(self, client: str, number: int, to: str, request: Message, invoked: float):
        self.client = client
        self.number = number
        self.to = to
        self.request = request
        self.invoked = invoked
        self.completed: float | None = None
        self.outcome = "pending"
        self.reply: Any = None

    def __repr__(self) -> str:
        end = "" if self.completed is None else f" at {self.completed:g} s"
        answer = f" {self.reply!r}" if self.outcome == "ok" else ""
        return (
            f"<{self.client} -> {self.to} at {self.invoked:g} s: {self.request!r}: "
            f"{self.outcome}{answer}{end}>"
        )


class ClientNode(Node):
    """The empty node program that sends a client's requests."""


class Client:
    """A client of a cluster, with an id such as "c1". It is not a peer of any node, and partitions
    do not affect it.

    A client has at most one pending request. Use several clients for concurrent requests.
    """

    def __init__(self, cluster: ClientHost, id: str, prepare: PrepareRequest):
        self.id = id
        self._cluster = cluster
        self._prepare = prepare
        self.operations: list[Operation] = []
        self._pending: Operation | None = None

    def invoke(self, to: str, msg: Message, *, timeout: float | None = 1.0) -> Operation:
        """Send the request `msg` to the node `to`, and return its `Operation`, which completes as
        the cluster runs.

        timeout: in virtual seconds, or None for no limit. Raises UnknownNode, or LabkitError if a
        request is pending.
        """
        if self._pending is not None:
            raise LabkitError(
                f"{self.id} is still waiting for a reply from {self._pending.to}; run the cluster "
                "for longer, or use another client"
            )
        process = self._prepare(self.id, to, msg, timeout)
        operation = Operation(self.id, len(self.operations) + 1, to, msg, self._cluster.now)
        self.operations.append(operation)
        self._pending = operation
        self._record(operation, "invoke", msg)
        with self._cluster.loop.running():
            process.step(self._ask, process, operation, timeout)
        return operation

    async def _ask(self, process: Any, operation: Operation, timeout: float | None) -> None:
        try:
            operation.reply = await process.call(operation.to, operation.request, timeout)
            operation.outcome = "ok"
            self._record(operation, "ok", operation.reply)
        except RemoteError as error:
            operation.reply = Error(code=error.code, text=error.text)
            operation.outcome = "ok"
            self._record(operation, "ok", operation.reply)
        except TimeoutError as error:
            operation.outcome = "info"
            self._record(operation, "info", str(error))
        finally:
            operation.completed = self._cluster.now
            self._pending = None

    def call(self, to: str, msg: Message, *, timeout: float = 1.0) -> Any:
        """Send the request `msg` to the node `to`, run the cluster until the reply arrives, and
        return the reply.

        Raises TimeoutError after `timeout` virtual seconds: the outcome is then unknown. Raises
        RemoteError if the reply is an `Error`, and otherwise what `invoke` raises.
        """
        operation = self.invoke(to, msg, timeout=timeout)
        self._cluster.run(until=lambda _: operation.outcome != "pending", limit=timeout * 2 + 1)
        if operation.outcome != "ok":
            raise TimeoutError(
                f"{to} did not answer {self.id}'s {type(msg).__name__} within {timeout:g} s"
            )
        if isinstance(operation.reply, Error):
            raise RemoteError(operation.reply.code, operation.reply.text)
        return operation.reply

    def _record(self, operation: Operation, kind: str, data: Any) -> None:
        self._cluster.network.record(
            (self._cluster.now, kind, self.id, operation.to, operation.number, None, data)
        )

    def __repr__(self) -> str:
        return f"<Client {self.id}: {len(self.operations)} operations>"
