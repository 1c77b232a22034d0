"""Schedules that control message delivery in place of random latencies.

A `Timetable` lists when each message arrives. `Priorities` choose among the messages in flight. A
run without a schedule has no overhead from this module.
"""

from __future__ import annotations

import json
import random
from collections.abc import Iterable
from heapq import heappop, heappush
from typing import TYPE_CHECKING, Any, NamedTuple

from labkit.engine.envelope import Envelope
from labkit.engine.latency import check
from labkit.errors import LabkitError

if TYPE_CHECKING:
    from labkit.engine.network import Network


class Delivery(NamedTuple):
    """The `number`th message of class `kind` from `sender` to `receiver` arrives `seconds` after it
    was sent, or is lost if that is None.

    Two deliveries of one message duplicate it.
    """

    sender: str
    receiver: str
    kind: str
    number: int
    seconds: float | None

    @property
    def message(self) -> tuple[str, str, str, int]:
        """What identifies the message: (sender, receiver, kind, number)."""
        return self[:4]

    def __repr__(self) -> str:
        return repr(tuple(self))


class Timetable:
    """An explicit schedule: the messages in `deliveries` arrive as listed, and all others after
    `rest` seconds, or never if `rest` is None.

    `print(timetable)` gives Python source and `to_json` gives JSON. Raises LabkitError for an
    invalid entry.
    """

    __slots__ = ("deliveries", "rest")

    def __init__(self, deliveries: Iterable[Any] = (), rest: float | None = 0.01):
        self.deliveries = tuple(_delivery(entry) for entry in deliveries)
        if rest is not None:
            check(rest, "rest")
        self.rest = rest

    @property
    def withholds(self) -> bool:
        """Whether unlisted messages never arrive, in which case liveness cannot be required."""
        return self.rest is None

    def __repr__(self) -> str:
        lines = "".join(f"    {delivery!r},\n" for delivery in self.deliveries)
        return (
            f"Timetable([\n{lines}], rest={self.rest!r})"
            if lines
            else f"Timetable(rest={self.rest!r})"
        )

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Timetable) and (self.deliveries, self.rest) == (
            other.deliveries,
            other.rest,
        )

    def __hash__(self) -> int:
        return hash((self.deliveries, self.rest))

    def to_json(self) -> str:
        """The timetable as JSON text."""
        return json.dumps({"deliveries": self.deliveries, "rest": self.rest})

    def scheduler(self, network: Network) -> TimetableScheduler:
        """Internal: the scheduler that applies this timetable to `network`."""
        return TimetableScheduler(network, self)


class Priorities:
    """A schedule in which priorities decide which message arrives next (Burckhardt, Kothari,
    Musuvathi and Nagarakatte, "A Randomized Scheduler with Probabilistic Guarantees of Finding
    Bugs", ASPLOS 2010).

    Each channel (a sender and a receiver) is FIFO and has a priority drawn from `seed`. Every
    `step` virtual seconds, the non-empty channel with the highest priority delivers a message. At
    the deliveries whose numbers are in `changes`, that channel drops to the lowest priority. Raises
    LabkitError for invalid `changes` or `step`.
    """

    __slots__ = ("changes", "seed", "step")
    withholds = True  # for as long as it likes

    def __init__(self, seed: int, changes: Iterable[int] = (), step: float = 0.001):
        self.seed = seed
        self.changes = tuple(changes)
        self.step = step
        if not all(isinstance(change, int) and change > 0 for change in self.changes):
            raise LabkitError(f"changes={self.changes}: pass delivery numbers, starting at 1")
        check(step, "step")

    def __repr__(self) -> str:
        return f"Priorities(seed={self.seed!r}, changes={self.changes!r}, step={self.step!r})"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Priorities) and repr(self) == repr(other)

    def __hash__(self) -> int:
        return hash(repr(self))

    def to_json(self) -> str:
        """The schedule as JSON text."""
        return json.dumps({"priorities": self.seed, "changes": self.changes, "step": self.step})

    def scheduler(self, network: Network) -> PriorityScheduler:
        """Internal: the scheduler that applies these priorities to `network`."""
        return PriorityScheduler(network, self)


def from_json(text: str) -> Timetable | Priorities:
    """What `to_json` wrote. Raises LabkitError if the text is something else."""
    try:
        data = json.loads(text)
        if "priorities" in data:
            return Priorities(data["priorities"], data["changes"], data["step"])
        return Timetable(data["deliveries"], data["rest"])
    except (ValueError, TypeError, KeyError) as error:
        raise LabkitError(f"this is not a timetable in JSON: {error!r}") from error


def _delivery(entry: Any) -> Delivery:
    try:
        delivery = Delivery(*entry)
        if delivery.seconds is not None:
            check(delivery.seconds, "seconds")
        named = all(isinstance(name, str) for name in delivery[:3])
        if not (named and isinstance(delivery.number, int) and delivery.number > 0):
            raise TypeError
    except TypeError:
        raise LabkitError(
            f"{entry!r} is not a delivery: pass (sender, receiver, message type, number, "
            "seconds), as in ('n1', 'n2', 'Vote', 1, 0.01); None in place of the seconds drops "
            "the message"
        ) from None
    return delivery


class TimetableScheduler:
    """Delivers messages by a `Timetable`, ignoring link settings.

    Partitions and cuts still apply.
    """

    def __init__(self, network: Network, timetable: Timetable):
        self._network = network
        self._rest = timetable.rest
        self._sent: dict[tuple[str, str, str], int] = {}
        self._arrivals: dict[tuple[str, str, str, int], list[float]] = {}
        for delivery in timetable.deliveries:
            arrivals = self._arrivals.setdefault(delivery.message, [])
            if delivery.seconds is not None:
                arrivals.append(delivery.seconds)

    def sends(self, envelope: Envelope) -> bool:
        network = self._network
        src = envelope.sender
        to = envelope.receiver
        message = envelope.message
        now = network.now
        channel = (src, to, type(message).__name__)
        self._sent[channel] = number = self._sent.get(channel, 0) + 1
        named = self._arrivals.get((*channel, number))
        after = ([] if self._rest is None else [self._rest]) if named is None else named
        network.record(
            (now, "send", src, to, envelope.id, now + after[0] if after else None, message)
        )
        why = network.links.obstacle(src, to) or ("loss" if named == [] else None)
        if why:
            network.drop(envelope, why)
            return True
        for place, seconds in enumerate(after):
            one = (
                network.copy(envelope, now + seconds)
                if place
                else envelope._replace(message=network.another(message))
            )
            network.put(one, now + seconds)
        return True

    def holds(self, envelope: Envelope) -> bool:
        return False


class PriorityScheduler:
    """Delivers messages by `Priorities`: due messages enter a pool and leave it one at a time."""

    def __init__(self, network: Network, priorities: Priorities):
        self._network = network
        self._step = priorities.step
        self._seed = priorities.seed
        self._changes = frozenset(priorities.changes)
        self._rank: dict[tuple[str, str], float] = {}  # the lowest comes first
        self._waiting: list[tuple[float, int, Envelope]] = []
        self._arrived = 0
        self._fallen = 0
        self._next = 0.0  # when the next message may arrive
        self._pumping = False
        self._leaving = 0  # the number of the message whose turn it is

    def sends(self, envelope: Envelope) -> bool:
        return False

    def holds(self, envelope: Envelope) -> bool:
        if envelope.id == self._leaving:
            return False
        heappush(self._waiting, self._ranked(envelope))
        if not self._pumping:
            self._pumping = True
            loop = self._network.loop
            loop.push(max(loop.now, self._next), self._pump, None)
        return True

    def _ranked(self, envelope: Envelope) -> tuple[float, int, Envelope]:
        channel = (envelope.sender, envelope.receiver)
        if channel not in self._rank:
            self._rank[channel] = random.Random(
                f"{self._seed}/priority/{channel[0]}/{channel[1]}"
            ).random()
        return self._rank[channel], envelope.id, envelope

    def _pump(self, argument: None) -> None:
        """The next message arrives."""
        loop = self._network.loop
        self._arrived += 1
        if self._arrived in self._changes:
            _, _, envelope = self._waiting[0]
            self._fallen += 1
            self._rank[envelope.sender, envelope.receiver] = float(self._fallen)
            self._waiting = [self._ranked(envelope) for _, _, envelope in self._waiting]
            self._waiting.sort()
        _, _, envelope = heappop(self._waiting)
        self._next = loop.now + self._step
        if self._waiting:
            loop.push(self._next, self._pump, None)
        else:
            self._pumping = False
        self._leaving = envelope.id
        self._network.arrive(envelope)
        self._leaving = 0
