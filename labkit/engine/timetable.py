"""Schedules that control message delivery in place of random latencies.

A `Timetable` lists when each message arrives. `Priorities` choose among the messages in flight. A
run without a schedule has no overhead from this module.
"""

from __future__ import annotations

import json
import random
from collections import Counter
from collections.abc import Iterable
from heapq import heappop, heappush
from typing import TYPE_CHECKING, Any, NamedTuple

from labkit.engine.envelope import Envelope
from labkit.engine.latency import check
from labkit.errors import LabkitError

if TYPE_CHECKING:
    from labkit.engine.network import Network


class Delivery(NamedTuple):
    """One entry of a `Timetable`. Two entries for the same message duplicate it.

    Attributes:
        sender: The id of the message's sender.
        receiver: The id of its receiver.
        kind: The name of its class.
        number: Its position among the messages with this sender, receiver and kind, from 1.
        seconds: How long after its sending it arrives, in virtual seconds. None loses it.

    Example:
        >>> from labkit.explore import Delivery
        >>> Delivery("n1", "n2", "Vote", number=1, seconds=0.5).message
        ('n1', 'n2', 'Vote', 1)
    """

    sender: str
    receiver: str
    kind: str
    number: int
    seconds: float | None

    @property
    def message(self) -> tuple[str, str, str, int]:
        """The fields that identify the message: (sender, receiver, kind, number)."""
        return self[:4]

    def __repr__(self) -> str:
        return repr(tuple(self))


class Timetable:
    """An explicit schedule, which lists when messages arrive.

    `print(timetable)` gives Python source, and `to_json` gives JSON.

    Args:
        deliveries: `Delivery` objects, or tuples of their fields.
        rest: The latency of all other messages in virtual seconds, or None if they never arrive.

    Raises:
        LabkitError: An entry is invalid.

    Example:
        >>> from labkit import Cluster, Message, Node
        >>> from labkit.explore import Timetable
        >>> class Hello(Message):
        ...     pass
        >>> class Greeter(Node):
        ...     def start(self):
        ...         self.broadcast(Hello())
        >>> cluster = Cluster(Greeter, size=2)
        >>> cluster.follow(Timetable([("n1", "n2", "Hello", 1, 0.5)], rest=0.1))
        >>> cluster.run(1.0)
        >>> [(event.time, event.node) for event in cluster.trace.select("deliver")]
        [(0.1, 'n1'), (0.5, 'n2')]
    """

    __slots__ = ("deliveries", "rest")

    def __init__(self, deliveries: Iterable[Any] = (), rest: float | None = 0.01):
        self.deliveries = tuple(_parse_delivery(entry) for entry in deliveries)
        if rest is not None:
            check(rest, "rest")
        self.rest = rest

    @property
    def withholds(self) -> bool:
        """Whether unlisted messages never arrive, in which case liveness cannot be required."""
        return self.rest is None

    def __repr__(self) -> str:
        if not self.deliveries:
            return f"Timetable(rest={self.rest!r})"
        lines = "".join(f"    {delivery!r},\n" for delivery in self.deliveries)
        return f"Timetable([\n{lines}], rest={self.rest!r})"

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Timetable):
            return False
        return self.deliveries == other.deliveries and self.rest == other.rest

    def __hash__(self) -> int:
        return hash((self.deliveries, self.rest))

    def to_json(self) -> str:
        """Return the timetable as JSON text."""
        return json.dumps({"deliveries": self.deliveries, "rest": self.rest})


class Priorities:
    """A schedule in which random priorities decide which message arrives next.

    Each channel (a sender and a receiver) is FIFO and has a priority. At regular intervals, the
    non-empty channel with the highest priority delivers a message. This is the PCT algorithm
    (Burckhardt, Kothari, Musuvathi and Nagarakatte, "A Randomized Scheduler with Probabilistic
    Guarantees of Finding Bugs", ASPLOS 2010).

    Args:
        seed: The seed from which the priorities are drawn.
        changes: Numbers of deliveries, from 1. At each of them, the channel that is about to
            deliver drops to the lowest priority.
        step: Virtual seconds between two deliveries.

    Raises:
        LabkitError: `changes` or `step` is invalid.

    Example:
        >>> from labkit import Cluster, Node
        >>> from labkit.explore import Priorities
        >>> cluster = Cluster(Node, size=3)
        >>> cluster.follow(Priorities(seed=7, changes=[3, 10]))
        >>> cluster.schedule
        Priorities(seed=7, changes=(3, 10), step=0.001)
    """

    __slots__ = ("changes", "seed", "step")
    withholds = True  # A channel with a low priority may wait indefinitely.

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
        """Return the schedule as JSON text."""
        return json.dumps({"priorities": self.seed, "changes": self.changes, "step": self.step})


def from_json(text: str) -> Timetable | Priorities:
    """Parse a schedule that `to_json` wrote. Raise LabkitError if the text is something else."""
    try:
        data = json.loads(text)
        if "priorities" in data:
            return Priorities(data["priorities"], data["changes"], data["step"])
        return Timetable(data["deliveries"], data["rest"])
    except (ValueError, TypeError, KeyError) as error:
        raise LabkitError(f"this is not a timetable in JSON: {error!r}") from error


def make_scheduler(
    schedule: Timetable | Priorities, network: Network
) -> TimetableScheduler | PriorityScheduler:
    """Return the scheduler that applies a schedule to a network."""
    if isinstance(schedule, Timetable):
        return TimetableScheduler(network, schedule)
    return PriorityScheduler(network, schedule)


def _parse_delivery(entry: Any) -> Delivery:
    try:
        delivery = Delivery(*entry)
    except TypeError:
        raise _invalid_delivery_error(entry) from None
    if delivery.seconds is not None:
        check(delivery.seconds, "seconds")

    names = (delivery.sender, delivery.receiver, delivery.kind)
    has_valid_names = all(isinstance(name, str) for name in names)
    if not (has_valid_names and isinstance(delivery.number, int) and delivery.number > 0):
        raise _invalid_delivery_error(entry)
    return delivery


def _invalid_delivery_error(entry: Any) -> LabkitError:
    return LabkitError(
        f"{entry!r} is not a delivery: pass (sender, receiver, message type, number, "
        "seconds), as in ('n1', 'n2', 'Vote', 1, 0.01); None in place of the seconds drops "
        "the message"
    )


class TimetableScheduler:
    """Delivers messages by a `Timetable`, ignoring link settings.

    Partitions and cuts still apply.
    """

    def __init__(self, network: Network, timetable: Timetable):
        self._network = network
        self._default_delays = [] if timetable.rest is None else [timetable.rest]
        self._sent_counts: Counter[tuple[str, str, str]] = Counter()
        # Maps each listed message to the delays of its copies. An empty list loses it.
        self._delays: dict[tuple[str, str, str, int], list[float]] = {}
        for delivery in timetable.deliveries:
            delays = self._delays.setdefault(delivery.message, [])
            if delivery.seconds is not None:
                delays.append(delivery.seconds)

    def sends(self, envelope: Envelope) -> bool:
        network = self._network
        src = envelope.sender
        to = envelope.receiver
        message = envelope.message
        now = network.now

        channel = (src, to, type(message).__name__)
        self._sent_counts[channel] += 1
        message_key = (*channel, self._sent_counts[channel])
        delays = self._delays.get(message_key, self._default_delays)
        first_arrival = now + delays[0] if delays else None
        network.record((now, "send", src, to, envelope.id, first_arrival, message))

        if obstacle := network.links.obstacle(src, to):
            network.drop(envelope, obstacle)
        elif first_arrival is not None:
            original_envelope = envelope.with_message(network.copy_message(message))
            network.schedule_arrival(original_envelope, first_arrival)
            for delay in delays[1:]:
                network.schedule_arrival(network.duplicate(envelope, now + delay), now + delay)
        elif message_key in self._delays:
            network.drop(envelope, "loss")
        # Otherwise the message is not listed and `rest` is None, so it stays in flight forever.
        return True

    def holds(self, envelope: Envelope) -> bool:
        return False


class PriorityScheduler:
    """Delivers messages by `Priorities`: due messages enter a pool and leave it one at a time."""

    def __init__(self, network: Network, priorities: Priorities):
        self._network = network
        self._delivery_interval = priorities.step
        self._seed = priorities.seed
        self._change_points = frozenset(priorities.changes)
        # The channel with the lowest rank delivers first. Initial ranks are in [0, 1), and demoted
        # channels get the ranks 1, 2, 3, ...
        self._ranks: dict[tuple[str, str], float] = {}
        self._pool: list[tuple[float, int, Envelope]] = []  # a heap of (rank, message id, envelope)
        self._delivery_count = 0
        self._demotion_count = 0
        self._next_delivery_time = 0.0
        self._is_delivery_scheduled = False
        self._released_message_id: int | None = None  # the message that is being delivered

    def sends(self, envelope: Envelope) -> bool:
        return False

    def holds(self, envelope: Envelope) -> bool:
        if envelope.id == self._released_message_id:
            return False
        heappush(self._pool, self._pool_entry(envelope))
        if not self._is_delivery_scheduled:
            self._is_delivery_scheduled = True
            loop = self._network.loop
            loop.push(max(loop.now, self._next_delivery_time), self._deliver_next, None)
        return True

    def _pool_entry(self, envelope: Envelope) -> tuple[float, int, Envelope]:
        channel = (envelope.sender, envelope.receiver)
        if channel not in self._ranks:
            rng = random.Random(f"{self._seed}/priority/{envelope.sender}/{envelope.receiver}")
            self._ranks[channel] = rng.random()
        return self._ranks[channel], envelope.id, envelope

    def _deliver_next(self, argument: None) -> None:
        self._delivery_count += 1
        if self._delivery_count in self._change_points:
            self._demote_first_channel()
        _, _, envelope = heappop(self._pool)

        loop = self._network.loop
        self._next_delivery_time = loop.now + self._delivery_interval
        if self._pool:
            loop.push(self._next_delivery_time, self._deliver_next, None)
        else:
            self._is_delivery_scheduled = False

        self._released_message_id = envelope.id
        self._network.arrive(envelope)
        self._released_message_id = None

    def _demote_first_channel(self) -> None:
        _, _, first_envelope = self._pool[0]
        self._demotion_count += 1
        self._ranks[first_envelope.sender, first_envelope.receiver] = float(self._demotion_count)
        self._pool = sorted(self._pool_entry(envelope) for _, _, envelope in self._pool)
