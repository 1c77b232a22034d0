"""Faults that target one message in flight: drop, deliver now, delay and duplicate.

A fault identifies the message by sender, receiver, class name, and position among such messages in
flight, in sending order. That often still matches when earlier faults change, and needs no
bookkeeping in runs without these faults.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from heapq import heapify
from typing import TYPE_CHECKING, NamedTuple

from labkit.engine.envelope import Envelope
from labkit.engine.network import Network

if TYPE_CHECKING:
    from labkit.engine.faults import Fault
    from labkit.engine.links import Link
    from labkit.engine.loop import Entry


class PendingDelivery(NamedTuple):
    """A message in flight. The first four fields identify it in a fault.

    Attributes:
        kind: The name of the message's class.
        number: Its position among the messages in flight with the same sender, receiver and kind.
            The oldest is 1.
        entry: Its entry on the heap, or None if a link holds it.
        link: The link that holds it, or None if it is on the heap.
    """

    sender: str
    receiver: str
    kind: str
    number: int
    envelope: Envelope
    entry: Entry | None
    link: Link | None

    @property
    def id(self) -> int:
        return self.envelope.id

    def __str__(self) -> str:
        return f"{self.kind} {self.number} from {self.sender} to {self.receiver}"


def in_flight(network: Network) -> list[PendingDelivery]:
    """Return the messages in flight in a `network`, in sending order.

    Messages that are queued at a paused or slow receiver do not count.
    """
    arrival_callbacks = (network.arrive, network.arrive_corrupted, network.arrive_past_clog)
    located: list[tuple[Envelope, Entry | None, Link | None]] = []
    for heap_entry in network.loop.heap:
        _, _, callback, argument = heap_entry
        if callback in arrival_callbacks:
            located.append((Envelope._make(argument), heap_entry, None))
    located += [(envelope, None, link) for link in network.links for envelope in link.held]
    located.sort(key=lambda location: location[0].id)

    counts: Counter[tuple[str, str, str]] = Counter()
    pending = []
    for envelope, entry, link in located:
        kind = type(envelope.message).__name__
        channel = (envelope.sender, envelope.receiver, kind)
        counts[channel] += 1
        delivery = PendingDelivery(
            sender=envelope.sender,
            receiver=envelope.receiver,
            kind=kind,
            number=counts[channel],
            envelope=envelope,
            entry=entry,
            link=link,
        )
        pending.append(delivery)
    return pending


def find_pending(
    network: Network, sender: str, receiver: str, kind: str | None = None, number: int = 1
) -> PendingDelivery | None:
    """Return the message in flight that these arguments identify, or None.

    A `kind` of None matches every class.
    """
    matches = [
        pending
        for pending in in_flight(network)
        if pending.sender == sender
        and pending.receiver == receiver
        and kind in (None, pending.kind)
    ]
    return matches[number - 1] if 1 <= number <= len(matches) else None


def interfere(network: Network, fault: Fault) -> None:
    """Apply a message fault. Do nothing if the message is not in flight."""
    pending = find_pending(network, *fault.args)
    if pending is None:
        return
    if fault.action == "duplicate":
        _duplicate(network, pending, fault.options.get("seconds"))
        return

    _remove(network, pending)
    if fault.action == "drop":
        network.drop(pending.envelope, "fault")
        return

    now = network.now
    planned, arrive = _planned_arrival(network, pending)
    due = now if fault.action == "deliver" else planned + fault.options["seconds"]
    network.record((now, "retime", pending.receiver, pending.sender, pending.id, due, fault.action))
    network.loop.push(due, arrive, pending.envelope)


def _duplicate(network: Network, pending: PendingDelivery, seconds: float | None) -> None:
    """Send a copy that arrives in `seconds`, or right after the original if that is None."""
    planned, arrive = _planned_arrival(network, pending)
    due = planned if seconds is None else network.now + seconds
    copy = network.duplicate(pending.envelope, due)
    if pending.link is not None and seconds is None:
        pending.link.held.append(copy)
    else:
        network.loop.push(due, arrive, copy)


def _planned_arrival(
    network: Network, pending: PendingDelivery
) -> tuple[float, Callable[[Envelope], None]]:
    """Return when a message is to arrive and by which callback. A held message is due now."""
    if pending.entry is None:
        return network.now, network.arrive_past_clog
    due, _, arrive, _ = pending.entry
    return max(due, network.now), arrive


def _remove(network: Network, pending: PendingDelivery) -> None:
    """Remove a message from the heap, or from the link that holds it."""
    if pending.link is not None:
        pending.link.held.remove(pending.envelope)
    elif pending.entry is not None:
        network.loop.heap.remove(pending.entry)
        heapify(network.loop.heap)
