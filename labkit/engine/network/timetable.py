"""A schedule that controls message delivery in place of random latencies.

A `Timetable` lists when each message arrives. A run without a schedule has no overhead from this
module.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, NamedTuple

from labkit.engine.data.envelope import Envelope
from labkit.engine.data.given_names import judged_name
from labkit.engine.network.latency import check
from labkit.errors import LabkitError

if TYPE_CHECKING:
    from labkit.engine.network.network import Network


class Delivery(NamedTuple):
    """One entry of a `Timetable`. Two entries for the same message duplicate it.

    Attributes:
        sender: The id of the message's sender.
        receiver: The id of the message's receiver.
        kind: The name of the message's class.
        number: The message's position among those with this sender, receiver and kind, from 1.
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

    `print(timetable)` gives Python source.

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

    Attributes:
        withheld: The messages that stay in flight forever, by id. A debugger may deliver them.
    """

    def __init__(self, network: Network, timetable: Timetable):
        self.withheld: dict[int, Envelope] = {}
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

        channel = (src, to, judged_name(type(message)))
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
        else:  # The message is not listed, and `rest` is None.
            self.withheld[envelope.id] = envelope
        return True

    def holds(self, envelope: Envelope) -> bool:
        return False
