"""Starts, initializes, monitors and stops the node programs of a test and the network between them."""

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
from labkit.maelstrom.program import CannotStart, Program, find, how_it_ended
from labkit.maelstrom.protocol import Body, Malformed, Message, decode, encode, shortened
from labkit.maelstrom.services import SERVICES, Service

KEPT = 3  # lines that are shown of one kind of trouble of one node

T = TypeVar("T")


class NodeExited(Exception):
    """A node's program has exited, so the test cannot continue."""


@dataclass
class NodeProblem:
    """What a node's program did wrong.

    A breach makes the test invalid; anything else is only reported.

    `lines` are the first lines that it was about, `times` is how often it happened, and `stderr` is
    the end of what the node had logged when it first did.
    """

    node: str
    what: str
    breach: bool
    lines: list[str] = field(default_factory=list)
    times: int = 0
    stderr: list[str] = field(default_factory=list)

    def describe(self) -> list[str]:
        found = [
            f"{self.node}: {self.what}" + (f" ({self.times:,} times)" if self.times > 1 else "")
        ]
        found += [f"    {line}" for line in self.lines]
        if "not a message" in self.what:
            found.append("    Only messages may go to stdout; a program logs to stderr.")
        if self.stderr:
            found.append(f"  The last lines of {self.node}'s stderr:")
            found += [f"    {shortened(line)}" for line in self.stderr[-10:]]
        return found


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
        self.troubles: dict[tuple[str, str], NodeProblem] = {}
        delay = latencies(options.latency_dist, options.latency, options.stream("latency"))
        self.network = Network(delay, clock, journal)
        self._clients = 0
        self._stopped = asyncio.Event()
        for id, service in SERVICES.items():
            self.network.join(id, partial(self._serve, service(options.stream(id))))
        self.programs = {
            id: Program(
                id,
                logs / f"{id}.log",
                on_line=partial(self._heard, id),
                on_exit=self._ended,
                on_trouble=partial(self.trouble, id),
                echo=echo,
            )
            for id in options.nodes
        }

    async def start(self, setup: Callable[[str], Body | None]) -> None:
        """Start all programs, introduce them to each other, and make the `setup` request of each,
        if there is one.

        Raises CannotStart, saying which program did not come up.
        """
        command = [find(self.options.command[0]), *self.options.command[1:]]
        for id, program in self.programs.items():
            self.network.join(id, partial(_hand_over, program))
        await asyncio.gather(*(program.start(command) for program in self.programs.values()))
        nodes = self.options.nodes
        try:
            inits = [
                self._set_up(id, {"type": "init", "node_id": id, "node_ids": nodes}) for id in nodes
            ]
            await self.unless_exited(asyncio.gather(*inits))
            setups = [self._set_up(id, body) for id in nodes if (body := setup(id)) is not None]
            await self.unless_exited(asyncio.gather(*setups))
        except NodeExited:
            raise CannotStart(self._why_not_up("The programs did not come up.")) from None

    async def stop(self) -> None:
        """Kill all programs and everything that they started."""
        self.network.close()
        await asyncio.gather(*(program.stop() for program in self.programs.values()))

    async def unless_exited(self, job: Coroutine[Any, Any, T] | Awaitable[T]) -> T:
        """Wait for a job and return its result.

        Raises NodeExited, and cancels the job, if a program ends first.
        """
        task = asyncio.ensure_future(job)
        stopped = asyncio.ensure_future(self._stopped.wait())
        try:
            await asyncio.wait({task, stopped}, return_when=asyncio.FIRST_COMPLETED)
            if not task.done():
                raise NodeExited
            return task.result()
        finally:
            task.cancel()
            stopped.cancel()

    async def _set_up(self, id: str, body: Body) -> None:
        client = self.client(self.options.init_timeout)
        try:
            await client.request(id, body)
        except (OperationError, BadAnswer) as error:
            text = str(error)
            if isinstance(error, OperationError) and error.code:
                text = f"{id} answered with error {error.code} ({text})"
            hint = "; it did write, but without in_reply_to" if client.unaddressed else ""
            raise CannotStart(
                self._why_not_up(f"{id} did not come up. To {body['type']}: {text}{hint}.", id)
            ) from None
        finally:
            client.close()

    def _why_not_up(self, first: str, silent: str = "") -> str:
        lines = [first]
        for trouble in self.troubles.values():
            lines += trouble.describe()
        if silent and silent not in {trouble.node for trouble in self.troubles.values()}:
            words = self.programs[silent].last_words()
            lines += (
                [f"The last lines of {silent}'s stderr:", *(f"    {word}" for word in words[-10:])]
                if words
                else []
            )
        return "\n".join(lines)

    def client(self, timeout: float) -> Client:
        """A new client on the network."""
        self._clients += 1
        return Client(f"c{self._clients - 1}", self.network, timeout)

    # --- what programs write

    def _heard(self, id: str, line: bytes) -> None:
        try:
            src, dest, body = decode(line)
        except Malformed as error:
            text = shortened(line.decode("utf-8", "replace"))
            self.trouble(id, f"it wrote a line to stdout that is not a message: {error}", text)
            return
        if not self.network.knows(src):
            self.trouble(
                id, f"it sent a message as {src!r}, which does not exist", shortened(line.decode())
            )
        elif not self.network.knows(dest):
            what = f"it sent a message to {dest!r}, which does not exist"
            self.trouble(id, what, shortened(line.decode()), breach=False)
        else:
            self.network.send(src, dest, body)

    def _serve(self, service: Service, message: Message) -> None:
        if "in_reply_to" not in message.body:
            answer = service.answer(message.src, message.body)
            self.network.send(
                message.dest, message.src, {**answer, "in_reply_to": message.body.get("msg_id")}
            )

    def _ended(self, program: Program) -> None:
        self.trouble(
            program.id, f"its program {how_it_ended(program.status)} at {self.clock():.1f} s"
        )
        self._stopped.set()

    def trouble(self, node: str, what: str, line: str = "", *, breach: bool = True) -> None:
        """Remember that a node did something wrong."""
        kind = what.split(" (")[0]  # the same trouble, wherever in its line the parser gave up
        trouble = self.troubles.get((node, kind))
        if trouble is None:
            trouble = NodeProblem(node, what, breach, stderr=self.programs[node].last_words())
            self.troubles[node, kind] = trouble
        trouble.times += 1
        if line and len(trouble.lines) < KEPT:
            trouble.lines.append(line)


def _hand_over(program: Program, message: Message) -> None:
    program.write(encode(message))
