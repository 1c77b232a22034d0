"""Starts, monitors and stops the node programs of a test, and the network between them."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

from labkit.maelstrom.client import BadAnswer, Client, OperationError
from labkit.maelstrom.network import Network, latencies
from labkit.maelstrom.options import Options
from labkit.maelstrom.program import CannotStart, RunningProgram, describe_exit, find_executable
from labkit.maelstrom.protocol import Body, Malformed, Message, decode, encode, shortened
from labkit.maelstrom.services import SERVICES, Service

# A report quotes this many offending lines for each problem, and this many lines of stderr.
QUOTED_LINES = 3
QUOTED_STDERR_LINES = 10

T = TypeVar("T")


class NodeExited(Exception):
    """A node's program has exited, so the test cannot continue."""


@dataclass
class NodeProblem:
    """Something that a node's program did wrong, once or repeatedly.

    Attributes:
        node: The id of the node.
        what: A description of the problem.
        breach: Whether it makes the test invalid. Other problems are only reported.
        lines: The first few offending lines of output.
        times: How often the problem happened.
        stderr: The last lines that the node had logged when it first happened.
    """

    node: str
    what: str
    breach: bool
    lines: list[str] = field(default_factory=list)
    times: int = 0
    stderr: list[str] = field(default_factory=list)

    def describe(self) -> list[str]:
        heading = f"{self.node}: {self.what}"
        if self.times > 1:
            heading += f" ({self.times:,} times)"

        report = [heading]
        report += [f"    {line}" for line in self.lines]
        if "not a message" in self.what:
            report.append("    Only messages may go to stdout; a program logs to stderr.")
        if self.stderr:
            report.append(f"  The last lines of {self.node}'s stderr:")
            report += [f"    {shortened(line)}" for line in self.stderr[-QUOTED_STDERR_LINES:]]
        return report


class Cluster:
    """The nodes of one test, with their network, its services and its clients."""

    def __init__(
        self,
        options: Options,
        *,
        clock: Callable[[], float],
        journal: Callable[[dict[str, Any]], None],
        logs: Path,
        echo: Callable[[str], None] | None,
    ):
        self.options = options
        self.clock = clock
        self.problems: dict[tuple[str, str], NodeProblem] = {}  # By node and kind of problem.
        self._client_count = 0
        self._program_exited = asyncio.Event()

        delay = latencies(options.latency_dist, options.latency, options.stream("latency"))
        self.network = Network(delay, clock, journal)
        for id, make_service in SERVICES.items():
            service = make_service(options.stream(id))
            self.network.join(id, partial(self._serve, service))

        self.programs = {
            id: RunningProgram(
                id,
                logs / f"{id}.log",
                on_line=partial(self._on_line, id),
                on_exit=self._on_exit,
                on_problem=partial(self.record_problem, id),
                echo=echo,
            )
            for id in options.nodes
        }

    async def start(self, setup: Callable[[str], Body | None]) -> None:
        """Start all programs, and send each of them `init` and then the workload's setup request.

        Args:
            setup: Returns the setup request for a node, or None if there is none.

        Raises:
            CannotStart: A program did not start, or did not answer.
        """
        executable, *arguments = self.options.command
        command = [find_executable(executable), *arguments]
        for id, program in self.programs.items():
            self.network.join(id, partial(_deliver, program))
        await asyncio.gather(*(program.start(command) for program in self.programs.values()))

        nodes = self.options.nodes
        try:
            inits = [
                self._send_setup_request(id, {"type": "init", "node_id": id, "node_ids": nodes})
                for id in nodes
            ]
            await self.unless_exited(asyncio.gather(*inits))

            requests = {id: setup(id) for id in nodes}
            setups = [
                self._send_setup_request(id, body)
                for id, body in requests.items()
                if body is not None
            ]
            await self.unless_exited(asyncio.gather(*setups))
        except NodeExited:
            raise CannotStart(self._explain_failed_start("The programs did not come up.")) from None

    async def stop(self) -> None:
        """Kill all programs and everything that they started."""
        self.network.close()
        await asyncio.gather(*(program.stop() for program in self.programs.values()))

    async def unless_exited(self, job: Coroutine[Any, Any, T] | Awaitable[T]) -> T:
        """Wait for a job and return its result.

        Raises:
            NodeExited: A program exited first. The job is cancelled.
        """
        task = asyncio.ensure_future(job)
        exit_waiter = asyncio.ensure_future(self._program_exited.wait())
        try:
            await asyncio.wait({task, exit_waiter}, return_when=asyncio.FIRST_COMPLETED)
            if not task.done():
                raise NodeExited
            return task.result()
        finally:
            task.cancel()
            exit_waiter.cancel()

    def client(self, timeout: float) -> Client:
        """Add a new client to the network."""
        id = f"c{self._client_count}"
        self._client_count += 1
        return Client(id, self.network, timeout)

    def record_problem(
        self, node: str, description: str, line: str = "", *, breach: bool = True
    ) -> None:
        """Record that a node did something wrong. Repetitions are counted in one record."""
        # Ignore details in parentheses, such as the column at which a line stopped being JSON.
        kind = description.split(" (")[0]
        problem = self.problems.get((node, kind))
        if problem is None:
            stderr = list(self.programs[node].stderr_tail)
            problem = NodeProblem(node, description, breach=breach, stderr=stderr)
            self.problems[node, kind] = problem

        problem.times += 1
        if line and len(problem.lines) < QUOTED_LINES:
            problem.lines.append(line)

    async def _send_setup_request(self, id: str, body: Body) -> None:
        """Send a node a request that must succeed before the test can begin."""
        client = self.client(self.options.init_timeout)
        try:
            await client.request(id, body)
        except (OperationError, BadAnswer) as error:
            reason = str(error)
            if isinstance(error, OperationError) and error.code:
                reason = f"{id} answered with error {error.code} ({reason})"
            if client.unaddressed:
                reason += "; it did write, but without in_reply_to"
            heading = f"{id} did not come up. To {body['type']}: {reason}."
            raise CannotStart(self._explain_failed_start(heading, id)) from None
        finally:
            client.close()

    def _explain_failed_start(self, heading: str, failed_node: str | None = None) -> str:
        """Return the heading, followed by all problems so far and the failed node's stderr."""
        lines = [heading]
        for problem in self.problems.values():
            lines += problem.describe()

        # The description of a problem already quotes its node's stderr.
        described_nodes = {problem.node for problem in self.problems.values()}
        if failed_node is not None and failed_node not in described_nodes:
            stderr = list(self.programs[failed_node].stderr_tail)
            if stderr:
                lines.append(f"The last lines of {failed_node}'s stderr:")
                lines += [f"    {line}" for line in stderr[-QUOTED_STDERR_LINES:]]
        return "\n".join(lines)

    def _on_line(self, id: str, line: bytes) -> None:
        """Send the message that a program wrote to its stdout, or record what is wrong with it."""
        try:
            src, dest, body = decode(line)
        except Malformed as error:
            description = f"it wrote a line to stdout that is not a message: {error}"
            self.record_problem(id, description, shortened(line.decode("utf-8", "replace")))
            return

        if not self.network.knows(src):
            description = f"it sent a message as {src!r}, which does not exist"
            self.record_problem(id, description, shortened(line.decode()))
        elif not self.network.knows(dest):
            description = f"it sent a message to {dest!r}, which does not exist"
            self.record_problem(id, description, shortened(line.decode()), breach=False)
        else:
            self.network.send(src, dest, body)

    def _on_exit(self, program: RunningProgram) -> None:
        description = f"its program {describe_exit(program.status)} at {self.clock():.1f} s"
        self.record_problem(program.id, description)
        self._program_exited.set()

    def _serve(self, service: Service, message: Message) -> None:
        """Answer a request to a service. Replies that are sent to a service are ignored."""
        if "in_reply_to" in message.body:
            return
        answer = service.answer(message.src, message.body)
        reply = {**answer, "in_reply_to": message.body.get("msg_id")}
        self.network.send(message.dest, message.src, reply)


def _deliver(program: RunningProgram, message: Message) -> None:
    program.write(encode(message))
