"""A harness that runs one node in isolation and records its effects.

The caller chooses each event: a boot, a message, a timer or a crash. Sent messages are collected,
not delivered. Both the exhaustive search and the replay of a schedule use it, so both see the same
behaviour.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Collection
from typing import Any, NamedTuple, NoReturn

from labkit.engine import signatures
from labkit.engine.envelope import Envelope
from labkit.engine.loop import VirtualLoop
from labkit.engine.process import CALLS_PER_BOOT, Clock, MidStepCrash, Process
from labkit.engine.timers import Timer
from labkit.engine.values import plain
from labkit.errors import HandlerError, LabkitError, UnknownNode
from labkit.explore.random_choices import Unsearchable
from labkit.message import by_value
from labkit.node import Node

PACE = 0.001  # virtual seconds from one event of a node to the next, where no timer sets the time


class NodeSpec(NamedTuple):
    """A node of the cluster that is searched: its id, its class, its peers, and whom it has a link
    to (None: all).
    """

    id: str
    program: type[Node]
    peers: tuple[str, ...]
    reach: frozenset[str] | None
    seed: int = 0  # of the cluster, for signatures


class ScheduledCall(NamedTuple):
    """A call that the node has asked for: a timer, the end of a sleep, or the timeout of a call."""

    delay: float
    due: float  # by the node's own time
    planned: float  # by the time of the run
    callback: Callable[[Any], Any]
    argument: Any

    @property
    def name(self) -> str:
        """The name of a timer's method, or what else it is."""
        if isinstance(self.argument, Timer):
            return self.argument.name
        return {"resume": "sleep", "expire": "timeout of a call"}.get(
            self.callback.__name__, "asyncio's timer"
        )


class NoClock:
    """The clock of a node in a search that leaves out how much time passes."""

    rate = 1.0

    @property
    def offset(self) -> NoReturn:
        raise Unsearchable("it reads its clock")


class NotSearched(LabkitError):
    """A node uses a feature that the exhaustive search does not support."""


class Harness:
    """A machine with one node on it.

    `clients` are the ids that it may answer besides its links; `generator` makes the random numbers
    of a boot from their seed. With a clock, each event takes a millisecond of the node's own time.
    `record` is told all events of the trace, at the time of the run, which is not the node's own.
    """

    def __init__(
        self,
        member: NodeSpec,
        clients: Collection[str],
        loop: VirtualLoop,
        generator: Callable[[str], random.Random],
        *,
        clock: bool,
        record: Callable[[Any], None] | None = None,
    ):
        self.member = member
        self.clients = clients
        self.loop = loop
        self.generator = generator
        self.clock: Any = Clock() if clock else NoClock()
        self.timed = clock
        self._record = record
        self.process: Process | None = None
        self.run_time = self.time = 0.0
        self.boots = 0
        self.last_call = 0  # the highest number of a call that it has made
        self.durable: dict[Any, Any] = {}
        # writes: key, value, whether it is a deletion
        self.unsynced: list[tuple[Any, Any, bool]] = []
        self.alarms: list[ScheduledCall] = []  # in the order in which they were set
        self.error: str | None = None  # that ended the process
        self.sent: list[Envelope] = []  # in this step
        # of this step, after which the node could have crashed
        self.points: list[tuple[str, int]] = []
        self._answered: set[int] = set()
        self._until: tuple[str, int] | None = None

    # --- what happens to the node. `until`: it crashes in the middle of the step, at this point

    def boot(self, until: tuple[str, int] | None = None) -> None:
        self._begin(until)
        self.boots += 1
        seed = f"{self.member.id}/{self.boots}"
        self.process = Process(
            self.member.program,
            self.member.id,
            self.member.peers,
            loop=self.loop,
            world=self,
            seed=seed,
            boot=self.boots,
            clock=self.clock,
            stored=self.durable,
            traced=self._record is not None,
        )
        self.process.random = self.generator(seed)
        self.process.boot()
        self._end()

    def deliver(self, envelope: Envelope, until: tuple[str, int] | None = None) -> None:
        assert self.process is not None
        self._begin(until)
        if envelope.reply is not None:
            self._answered.add(envelope.reply)
        self.process.deliver(
            by_value(envelope.message), envelope.sender, envelope.call, envelope.reply
        )
        self._end()

    def fire(self, which: int, until: tuple[str, int] | None = None) -> None:
        """Let one of its alarms happen, though others may have been due before."""
        assert self.process is not None
        alarm = self.alarms.pop(which)
        self._begin(until, alarm.due)
        self.process.late(alarm.callback, alarm.argument, alarm.due)
        self._end()

    def crash(self, kept: int = 0) -> None:
        """Of the writes that were not synced, the first `kept` reach the disk."""
        assert self.process is not None
        process = self.process
        self.sent = []
        self.error = None
        self._write(self.unsynced[:kept])
        process.stop()
        self._down("fault")

    def _begin(self, until: tuple[str, int] | None, due: float = 0.0) -> None:
        if self.timed:
            self.time = max(self.time + PACE, due)
        self.loop.now = self.time
        self.sent = []
        self.points = []
        self.error = None
        self._until = until

    def _end(self) -> None:
        self.loop.current = None
        self.loop.ready.clear()
        self.alarms = [alarm for alarm in self.alarms if not self._is_over(alarm)]

    def _is_over(self, alarm: ScheduledCall) -> bool:
        """Whether it would do nothing any more."""
        argument = alarm.argument
        if isinstance(argument, Timer):
            return argument.due is None
        if isinstance(argument, int):
            return argument in self._answered
        return bool(argument.finished if hasattr(argument, "finished") else argument.cancelled())

    def _down(self, why: str) -> None:
        self.process = None
        self.unsynced = []
        self.alarms = []
        self.record((self.loop.now, "crash", self.member.id, None, None, None, why))

    def _point(self, kind: str) -> None:
        """A point in a step after which the node may crash."""
        point = (kind, 1 + sum(other == kind for other, _ in self.points))
        self.points.append(point)
        if point == self._until:
            assert self.process is not None
            self.process.stop()
            self._down("fault")
            raise MidStepCrash(f"{self.member.id} crashed here")

    def _write(self, writes: list[tuple[Any, Any, bool]]) -> None:
        for key, value, deleted in writes:
            if deleted:
                self.durable.pop(key, None)
            else:
                self.durable[key] = value

    # --- the world of its process (`labkit.engine.world`)

    @property
    def now(self) -> float:
        return self.loop.now

    def sender(self, process: Process) -> Callable[..., None]:
        id = self.member.id
        peers = self.member.peers
        reach = self.member.reach

        def send(to: str, message: Any, call: int | None = None, reply: int | None = None) -> None:
            if (
                to not in self.clients
                and to != id
                and to not in (peers if reach is None else reach)
            ):
                raise UnknownNode(f"{id} cannot send to {to!r}: its peers are {', '.join(peers)}")
            if call is not None:
                if not (type(call) is int and call > CALLS_PER_BOOT):
                    raise HandlerError(
                        f"send takes a receiver and a message, but got the extra argument {call!r}"
                    )
                self.last_call = call
            self.sent.append(Envelope(0, id, to, by_value(message), call, reply))
            self.record((self.loop.now, "send", id, to, None, None, self.sent[-1].message))
            self._point("send")

        return send

    def wake(self, due: float, callback: Callable[[Any], Any], argument: Any) -> None:
        # a timer that is set anew
        self.alarms = [alarm for alarm in self.alarms if alarm.argument is not argument]
        delay = due - self.loop.now
        self.alarms.append(ScheduledCall(delay, due, self.run_time + delay, callback, argument))

    def record(self, event: Any) -> None:
        own, kind, node, peer, id, due, data = event
        if kind == "error":
            self.error = f"{node} raised {data['error']} ({data['where']})"
        if self._record is not None:
            planned = None if due is None else self.run_time + due - own
            self._record((self.run_time, kind, node, peer, id, planned, data))

    def store(self, process: Any, key: Any, value: Any, deleted: bool) -> None:
        self.unsynced.append((key, value, deleted))

    def sync(self, process: Any) -> None:
        if self.unsynced:
            self._write(self.unsynced)
            changed = {key: None if deleted else value for key, value, deleted in self.unsynced}
            self.unsynced = []
            self.record((self.loop.now, "disk", self.member.id, None, None, None, plain(changed)))
            self._point("disk")

    def sign(self, process: Any, digest: str) -> str:
        return signatures.signature(self.member.seed, process.id, digest)

    def verify(self, signer: str, digest: str, signature: str) -> bool:
        return signature == signatures.signature(self.member.seed, signer, digest)

    def open_parts(self) -> None:
        raise NotSearched(
            "a node made of parts cannot be searched: search the class of each part separately"
        )

    def failed(self, process: Any, error: BaseException) -> None:
        if isinstance(error, Unsearchable | NotSearched):
            raise error
        self._down("error")
