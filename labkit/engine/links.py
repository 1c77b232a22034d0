"""Link faults: latency, loss, duplication, corruption, limited bandwidth, withholding, clogs, cuts
and partitions.

Messages between nodes that no fault has touched bypass this module, unless the cluster has a
bandwidth. Each link has its own random streams, so a fault on one link does not change what happens
on another.
"""

from __future__ import annotations

import random
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any

import msgspec

from labkit.engine import latency
from labkit.engine.corruption import alter
from labkit.engine.envelope import Envelope
from labkit.engine.values import messages_in, plain
from labkit.errors import LabkitError

if TYPE_CHECKING:
    from labkit.engine.network import Network

SETTINGS = (
    "latency",
    "loss",
    "burst",
    "duplicate",
    "reorder",
    "corrupt",
    "checksum",
    "bandwidth",
    "queue",
    "cut",
    "clog",
    "withhold",
)
SCOPE = ("one_way", "clients")  # options that say which links are meant
HEALTHY: dict[str, Any] = {
    "latency": None, "loss": 0.0, "burst": None, "duplicate": 0.0, "reorder": 0.0, "corrupt": 0.0, "checksum": True,
    "bandwidth": None, "queue": None, "cut": False, "clog": False, "withhold": None,
}  # fmt: skip
_size = msgspec.msgpack.Encoder().encode


def check_settings(settings: dict[str, Any]) -> None:
    """Raises LabkitError if a link setting is unknown or out of range."""
    for name, value in settings.items():
        if name not in SETTINGS:
            raise LabkitError(f"a link has no setting {name!r}; it has {', '.join(SETTINGS)}")
        number = isinstance(value, int | float) and not isinstance(value, bool)
        if value is None and HEALTHY[name] is None:
            continue  # like the rest again
        if name == "latency":
            latency.check(value)
        elif name in ("cut", "clog", "checksum"):
            if not isinstance(value, bool):
                raise LabkitError(f"{name}={value!r}: pass True or False")
        elif name == "withhold":
            if not (
                isinstance(value, list) and all(isinstance(pattern, dict) for pattern in value)
            ):
                raise LabkitError(
                    f"withhold={value!r}: pass a list of patterns, such as [{{'$': 'Vote', "
                    "'term': 2}], or None"
                )
        elif name == "burst":
            if not (number and value >= 1):
                raise LabkitError(
                    f"burst={value!r}: pass the mean number of consecutive losses, at least 1"
                )
        elif name == "bandwidth":
            if not (number and value > 0):
                raise LabkitError(
                    f"bandwidth={value!r}: pass a positive number of bytes per second, or None "
                    "for no limit"
                )
        elif name == "queue":
            if not (isinstance(value, int) and number and value >= 0):
                raise LabkitError(
                    f"queue={value!r}: pass the maximum number of queued messages as an integer, "
                    "or None"
                )
        elif not (number and 0 <= value <= 1):
            raise LabkitError(f"{name}={value!r}: pass a probability between 0 and 1")


class Link:
    """The settings and state of one direction of a link."""

    def __init__(self, stream: Callable[[str], random.Random], name: str):
        self._stream = stream
        self._name = name
        self._streams: dict[str, random.Random] = {}
        self.draw = stream(name).random
        self.sample: Callable[[], float] | None = None  # its own latency, if it has one
        self.loss = self.duplicate = self.reorder = self.corrupt = 0.0
        self.burst: float | None = None
        self.checksum = True
        self.bandwidth: float | None = None
        self.queue: int | None = None
        self.cut = self.clog = False
        self.withhold: list[dict[str, Any]] | None = None
        self.held: list[Envelope] = []  # what is withheld, or waits for a clogged link
        self._failing = False  # in a burst of losses
        self._free = 0.0  # when the last message has gone out on the wire
        # when each message that waited for the wire began to go out
        self._waiting: deque[float] = deque()

    def stream(self, fault: str) -> random.Random:
        if fault not in self._streams:
            self._streams[fault] = self._stream(f"{self._name}/{fault}")
        return self._streams[fault]

    def set(self, settings: dict[str, Any]) -> None:
        for name, value in settings.items():
            if name != "latency":
                setattr(self, name, value)
            else:
                self.sample = (
                    None if value is None else latency.sampler(value, self.stream("latency"))
                )

    def withholds(self, message: Any) -> bool:
        """Whether the message, or one inside it, has all the field values of one of the patterns."""
        for fields in messages_in(plain(message)):
            for pattern in self.withhold or ():
                if pattern.items() <= fields.items():
                    return True
        return False

    def loses(self, chance: float) -> bool:
        """Whether the next message is lost.

        In bursts, the link is either good or bad and changes between the two with fixed
        probabilities (Gilbert, "Capacity of a Burst-Noise Channel", 1960), such that `loss` are
        lost in all, and `burst` in a row on average.
        """
        if self.burst is None or not 0 < self.loss < 1:
            return chance < self.loss
        leave = 1 / self.burst
        enter = self.loss * leave / (1 - self.loss)
        if enter > 1:
            enter = 1.0
            leave = (1 - self.loss) / self.loss
        chance = self.stream("burst").random()
        self._failing = chance >= leave if self._failing else chance < enter
        return self._failing

    def transmit(self, now: float, message: Any, bandwidth: float) -> float | None:
        """Put the message on a wire that takes one after the other.

        Returns the seconds until its last byte is out, or None if the queue is full.
        """
        waiting = self._waiting
        while waiting and waiting[0] <= now:
            waiting.popleft()
        begin = max(now, self._free)
        if begin > now:
            if self.queue is not None and len(waiting) >= self.queue:
                return None
            waiting.append(begin)
        self._free = begin + len(_size(message)) / bandwidth
        return self._free - now


class Links:
    """The links that have their own state, and the current partition."""

    def __init__(self, network: Network):
        self._network = network
        self._links: dict[tuple[str, str], Link] = {}
        self._groups: dict[str, int] = {}  # the groups that a node is in, as bits
        self._one_way = False
        self.everywhere: dict[str, Any] = {}  # settings that hold for every link
        self._bandwidth: float | None = None

    def limit(self, bandwidth: float | None) -> None:
        """Set the bandwidth of a healthy link, before any machine is added. This is not a fault."""
        check_settings({"bandwidth": bandwidth})
        self._bandwidth = bandwidth

    # --- messages

    def send(self, envelope: Envelope, due: float) -> None:
        """A send from or to a node that a fault touched.

        `due` is when it would arrive if its link were like the rest.

        Loss, duplication and reordering each draw once for each message, whether or not they occur.
        """
        network = self._network
        src = envelope.sender
        to = envelope.receiver
        message = envelope.message
        now = network.loop.now
        link = self._links.get((src, to)) or self.link(src, to)
        draw = link.draw
        late = draw()
        lost = draw()
        twice = draw()
        again = draw()
        if link.sample is not None:
            due = now + link.sample()
        if late < link.reorder:
            # held back, so that later ones overtake it
            due += (due - now) * (1 + 4 * late / link.reorder)
        why = self.obstacle(src, to) if link.cut or self._groups else None
        if (bandwidth := link.bandwidth or self._bandwidth) and not why:
            wait = link.transmit(now, message, bandwidth)
            why = "queue" if wait is None else None
            due += wait or 0.0
        if link.loss and link.loses(lost) and not why:
            why = "loss"
        network.record((now, "send", src, to, envelope.id, due, message))
        if why:
            network.drop(envelope, why)
            return
        if (own := network.another(message)) is not message:  # the receiver may change what it gets
            envelope = envelope.carrying(own)
        arrive: Callable[[Envelope], None] = network.arrive
        if link.corrupt and link.stream("corrupt").random() < link.corrupt:
            altered = None if link.checksum else _altered(message, link.stream("corrupt"))
            if altered is None:
                arrive = network.arrive_corrupted
            else:
                envelope = envelope.carrying(network.another(altered))
                network.record((now, "corrupt", src, to, envelope.id, None, altered))
        network.put(envelope, due, arrive)
        if twice < link.duplicate:
            due += (due - now) * again
            network.put(network.copy(envelope, due), due)

    def stops(self, envelope: Envelope) -> bool:
        """Whether a message that would arrive now does not: it is dropped, or waits."""
        src = envelope.sender
        to = envelope.receiver
        why = self.obstacle(src, to)
        if why:
            self._network.drop(envelope, why)
            return True
        link = self._links.get((src, to))
        if link is not None and (link.clog or (link.withhold and link.withholds(envelope.message))):
            link.held.append(envelope)
            self._network.wait(envelope, "clog" if link.clog else "withhold")
            return True
        return False

    def obstacle(self, src: str, to: str) -> str | None:
        """What blocks a message now: "cut", "partition" or None."""
        link = self._links.get((src, to))
        if link is not None and link.cut:
            return "cut"
        if not self._groups:
            return None
        mine = self._groups.get(src)
        theirs = self._groups.get(to)
        if mine is None or theirs is None or mine & theirs or (self._one_way and mine > theirs):
            return None
        return "partition"

    # --- faults

    def __iter__(self) -> Iterator[Link]:
        """The links that are, or were, unlike the rest."""
        return iter(self._links.values())

    def concern(self, id: str) -> bool:
        """Whether a setting holds for messages from or to this machine."""
        return bool(self.everywhere or self._bandwidth) or any(id in pair for pair in self._links)

    def link(self, src: str, to: str) -> Link:
        found = self._links.get((src, to))
        if found is None:
            found = self._links[src, to] = Link(self._network.stream, f"link/{src}/{to}")
            found.set(self.everywhere)
        return found

    def set(
        self, src: str | None, to: str | None, settings: dict[str, Any], clients: bool = True
    ) -> None:
        """Change one direction of a link.

        None for either end matches every node, and with `clients` every client.
        """
        check_settings(settings)
        machines = [
            id for id, machine in self._network.machines.items() if clients or not machine.is_client
        ]
        if src is None and to is None and clients:
            self.everywhere |= settings
            pairs: Iterable[tuple[str, str]] = list(self._links)
            self._network.disturb(machines)
        else:
            sources = [src] if src is not None else [id for id in machines if id != to]
            pairs = [
                (a, b) for a in sources for b in ([to] if to is not None else machines) if a != b
            ]
            self._network.disturb({id for pair in pairs for id in pair})
        for a, b in pairs:
            link = self.link(a, b)
            link.set(settings)
            if not link.clog:
                self._release(link)

    def partition(self, groups: list[list[str]], one_way: bool = False) -> None:
        """Only nodes that share a group reach each other; clients reach everyone.

        One way: later groups also reach earlier ones.
        """
        self._groups = {}
        for number, group in enumerate(groups):
            for id in group:
                self._groups[id] = self._groups.get(id, 0) | 1 << number
        self._one_way = one_way
        self._network.disturb(self._network.machines)

    def heal(self) -> None:
        """End the partition, all cuts and all clogs. Other link settings stay."""
        self._groups = {}
        self.everywhere.pop("cut", None)
        self.everywhere.pop("clog", None)
        for link in self._links.values():
            link.cut = link.clog = False
            self._release(link)

    def _release(self, link: Link) -> None:
        network = self._network
        held = link.held
        link.held = []
        for envelope in held:
            if link.withhold and link.withholds(envelope.message):
                link.held.append(envelope)
            else:
                network.loop.push(network.now, network.arrive, envelope)


def _altered(message: Any, rng: random.Random) -> Any:
    """A message like this one with one field changed, which its receiver cannot tell from a good
    one; or None.
    """
    for _ in range(8):
        try:
            altered = alter(message, rng)
            msgspec.msgpack.decode(_size(altered), type=type(message))
        except (TypeError, ValueError, msgspec.MsgspecError):
            continue  # the new value is not one that the declared type allows
        if altered != message:
            return altered
    return None
