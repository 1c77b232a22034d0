"""State-based CRDTs: a counter, a map of last-writer-wins registers, and an observed-remove set.

Marc Shapiro, Nuno Preguiça, Carlos Baquero and Marek Zawirski, "A comprehensive study of Convergent
and Commutative Replicated Data Types", INRIA Research Report 7506, 2011. An update only moves a
payload upwards in a semilattice, and `merge` is the least upper bound (section 2.3.1). So payloads
may be lost, duplicated and reordered on their way.

Assumptions: nodes have distinct ids, follow the protocol, and keep their disks. A client's request
arrives at most once. Limitations: reads may be stale, every exchange carries the whole payload, and
tombstones are never discarded.
"""

from __future__ import annotations

import math
from typing import Any

from labkit import Message, Node, on


class PNCounter(Message):
    """A counter (section 3.1.3). up, down: the totals that each replica has added and subtracted."""

    up: dict[str, int] = {}
    down: dict[str, int] = {}

    def value(self) -> int:
        """The sum of all increments."""
        return sum(self.up.values()) - sum(self.down.values())

    def increment(self, replica: str, amount: int) -> PNCounter:
        """The counter after `replica` has added `amount`, which may be negative."""
        if amount < 0:
            return PNCounter(self.up, self.down | {replica: self.down.get(replica, 0) - amount})
        return PNCounter(self.up | {replica: self.up.get(replica, 0) + amount}, self.down)

    def merge(self, other: PNCounter) -> PNCounter:
        """The join with `other`: the larger total of each replica."""
        return PNCounter(_maxima(self.up, other.up), _maxima(self.down, other.down))


class LWWMap(Message):
    """A last-writer-wins register (section 3.2.1) for each key.

    entries: key to timestamp, writer and value.
    """

    entries: dict[str, tuple[float, str, Any]] = {}

    def value(self) -> dict[str, Any]:
        """The latest value of each key."""
        return {key: value for key, (_, _, value) in sorted(self.entries.items())}

    def assign(self, replica: str, now: float, key: str, value: Any) -> LWWMap:
        """The map after `replica` writes `value` to `key` at its local time `now`, in seconds.

        Timestamps must be consistent with causality, so the write supersedes the one that it has
        seen even if the local clock is behind.
        """
        if key in self.entries:
            now = max(now, math.nextafter(self.entries[key][0], math.inf))
        return LWWMap(self.entries | {key: (now, replica, value)})

    def merge(self, other: LWWMap) -> LWWMap:
        """The later write of each key; the writer's id breaks a tie. The other write is lost."""
        return LWWMap(_maxima(self.entries, other.entries))


class ORSet(Message):
    """An observed-remove set (section 3.3.5), in which an add wins over a concurrent remove.

    The report specifies it by operations; this state-based form keeps tombstones. added: unique tag
    to element. removed: tags, sorted.
    """

    added: dict[str, int | str] = {}
    removed: list[str] = []

    def value(self) -> list[int | str]:
        """The elements with a tag that has not been removed, sorted."""
        elements = {self.added[tag] for tag in self.added.keys() - self.removed}
        return sorted(elements, key=lambda element: (isinstance(element, str), element))

    def add(self, replica: str, element: int | str) -> ORSet:
        """The set after `replica` has added an element.

        The tag is new, because `added` only grows.
        """
        return ORSet(self.added | {f"{replica}:{len(self.added) + 1}": element}, self.removed)

    def remove(self, element: int | str) -> ORSet:
        """The set without the tags of an element that have been observed here."""
        observed = [tag for tag, tagged in self.added.items() if tagged == element]
        return ORSet(self.added, sorted({*self.removed, *observed}))

    def merge(self, other: ORSet) -> ORSet:
        """The union of this set's adds and tombstones with those of `other`."""
        return ORSet(self.added | other.added, sorted({*self.removed, *other.removed}))


def _maxima(ours: dict[str, Any], theirs: dict[str, Any]) -> dict[str, Any]:
    return ours | {key: max(value, ours.get(key, value)) for key, value in theirs.items()}


class Increment(Message):
    """A request to a `CounterReplica`. The amount may be negative."""

    amount: int = 1


class Assign(Message):
    """A request to a `MapReplica`. The value is JSON data."""

    key: str
    value: Any


class Add(Message):
    """A request to a `SetReplica`."""

    element: int | str


class Remove(Message):
    """A request to a `SetReplica`. It has no effect if that replica lacks the element."""

    element: int | str


class Read(Message):
    """A request for the value of a replica."""


class Value(Message):
    """The reply to every request: the replica's value after it."""

    value: Any


class State(Message):
    """A replica's payload. pull: whether the receiver should send back what the sender lacks."""

    payload: PNCounter | LWWMap | ORSet
    pull: bool = False


class Replica(Node):
    """Answers every request at once from its own payload, and exchanges that with a random peer in
    each round (push-pull anti-entropy).

    A subclass sets `EMPTY`, and handles its updates with `keep`.
    """

    EMPTY: Any = PNCounter()
    ROUND = 0.1  # seconds
    drawn = {"label": "value"}

    def start(self) -> None:
        self.payload = self.disk.get("payload", self.EMPTY)
        self.value = self.payload.value()
        if self.peers:
            self.every(self.ROUND, self.gossip)

    def keep(self, payload: Any) -> Value:
        """Adopt a payload.

        It is durable before anybody learns of it, so a restart never reuses a tag or a count.
        """
        if payload != self.payload:
            self.payload = self.disk["payload"] = payload
            self.value = payload.value()
        return Value(self.value)

    def gossip(self) -> None:
        """Anti-entropy: send the payload to a random peer, and ask for its payload in return."""
        self.send(self.random.choice(self.peers), State(self.payload, pull=True))

    @on(State)
    def merge(self, msg: State, sender: str) -> None:
        """Merge a peer's payload, and send back the result if the peer asked for it and lacks
        something.
        """
        self.keep(self.payload.merge(msg.payload))
        if msg.pull and self.payload != msg.payload:
            self.send(sender, State(self.payload))

    @on(Read)
    def read(self, msg: Read, sender: str) -> Value:
        """Answer from the local replica, without coordination."""
        return Value(self.value)


class CounterReplica(Replica):
    """A replica of a `PNCounter`."""

    @on(Increment)
    def increment(self, msg: Increment, sender: str) -> Value:
        """Add to this replica's share of the counter."""
        return self.keep(self.payload.increment(self.id, msg.amount))


class MapReplica(Replica):
    """A replica of an `LWWMap`."""

    EMPTY = LWWMap()

    @on(Assign)
    def assign(self, msg: Assign, sender: str) -> Value:
        """Write a key, timestamped by the local clock."""
        return self.keep(self.payload.assign(self.id, self.now, msg.key, msg.value))


class SetReplica(Replica):
    """A replica of an `ORSet`."""

    EMPTY = ORSet()

    @on(Add)
    def add(self, msg: Add, sender: str) -> Value:
        """Add an element under a new, unique tag."""
        return self.keep(self.payload.add(self.id, msg.element))

    @on(Remove)
    def remove(self, msg: Remove, sender: str) -> Value:
        """Remove the adds of an element that this replica has observed."""
        return self.keep(self.payload.remove(msg.element))
