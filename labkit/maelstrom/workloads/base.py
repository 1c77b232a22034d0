"""The base class of workloads, which generate operations, execute them and check the history."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from typing import Any

from labkit.check import History
from labkit.maelstrom.client import Client
from labkit.maelstrom.options import Options
from labkit.maelstrom.protocol import Body
from labkit.maelstrom.verdict import CheckReport

DEFAULT_TIMEOUT = 5.0  # Seconds that a client waits for a reply.


@dataclass
class PlannedOp:
    """An operation to execute. `f` is its name, and `final` marks those after recovery."""

    f: str
    value: Any = None
    key: Any = None
    final: bool = False


@dataclass
class OperationSource:
    """A source of operations that always talks to the same node.

    After an operation whose outcome is unknown, the worker gets a new client and an empty `state`.
    Workloads keep in `state` whatever they must remember about a client.
    """

    number: int
    node: str
    client: Client
    state: dict[str, Any] = field(default_factory=dict)

    async def request(self, body: Body, fields: dict[str, Any] | None = None) -> Body:
        """Send a request to the worker's node, as `Client.request` does."""
        return await self.client.request(self.node, body, fields)


class Workload:
    """A kind of test.

    Attributes:
        name: The workload's name on the command line.
        read_only: The operations that change nothing. Their timeouts are "fail", not "info".
        refusable: The operations that a correct system may refuse every time.
        has_final: Whether the test ends with a recovery period and final reads.
    """

    name = ""
    read_only: frozenset[str] = frozenset()
    refusable: frozenset[str] = frozenset()
    has_final = False

    def __init__(self, options: Options):
        self.options = options
        self.rng = options.stream(f"workload/{self.name}")
        self.timeout = options.timeout or DEFAULT_TIMEOUT

    def setup(self, node: str) -> Body | None:
        """Return the request that a node must answer before the first operation, if any."""
        return None

    def next(self, worker: OperationSource) -> PlannedOp:
        """Generate a worker's next operation."""
        raise NotImplementedError

    async def run(self, worker: OperationSource, op: PlannedOp) -> dict[str, Any]:
        """Execute an operation, and return the fields to add to its completion in the history.

        Raises:
            OperationError: The operation did not succeed.
            BadAnswer: The node broke the protocol.
        """
        raise NotImplementedError

    async def final(self, worker: OperationSource) -> AsyncIterator[PlannedOp]:
        """Generate a worker's operations after recovery. The default is one read."""
        yield PlannedOp("read", final=True)

    def check(self, history: History) -> CheckReport:
        """Check the history of a finished test."""
        raise NotImplementedError
