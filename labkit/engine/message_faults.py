"""Faults that target one message in flight: drop, deliver now, delay and duplicate.

A fault identifies the message by sender, receiver, class name, and position among such messages in
flight, in sending order. That often still matches when earlier faults change, and needs no
bookkeeping in runs without these faults.
"""

from __future__ import annotations

from collections.abc import Callable
from heapq import heapify
from typing import TYPE_CHECKING, Any, NamedTuple

from labkit.engine.envelope import Envelope
from labkit.engine.network import Network

if TYPE_CHECKING:
    from labkit.engine.faults import Fault
    from labkit.engine.links import Link


class PendingDelivery(NamedTuple):
    """Where an envelope waits (on the heap as `entry`, or in a clogged `link`), and the name that
    faults know it by.
    """

    sender: str
    receiver: str
    kind: str
    number: int  # among those of this kind between the two: 1 is the one that was sent first
    envelope: Envelope
    entry: Any
    link: Link | None

    @property
    def id(self) -> int:
        return self.envelope.id

    def __str__(self) -> str:
        return f"{self.kind} {self.number} from {self.sender} to {self.receiver}"


def in_flight(network: Network) -> list[PendingDelivery]:
    """The messages in flight in `network`, in sending order, except those that are queued at their
    receiver.
    """
    arrivals = (network.arrive, network.arrive_corrupted, network.arrive_past_clog)
    found: list[tuple[Envelope, Any, Link | None]] = [
        (Envelope._make(entry[3]), entry, None)
        for entry in network.loop.heap
        if entry[2] in arrivals
    ]
    found += [(envelope, None, link) for link in network.links for envelope in link.held]
    found.sort(key=lambda one: one[0].id)
    count: dict[tuple[str, str, str], int] = {}
    named = []
    for envelope, entry, link in found:
        channel = (envelope.sender, envelope.receiver, type(envelope.message).__name__)
        count[channel] = number = count.get(channel, 0) + 1
        named.append(PendingDelivery(*channel, number, envelope, entry, link))
    return named


def find_pending(
    network: Network, sender: str, receiver: str, kind: str | None = None, number: int = 1
) -> PendingDelivery | None:
    """The message in flight that these arguments identify, or None.

    A `kind` of None matches every class.
    """
    which = 0
    for one in in_flight(network):
        if one[:2] == (sender, receiver) and kind in (None, one.kind):
            which += 1
            if which == number:
                return one
    return None


def interfere(network: Network, fault: Fault) -> None:
    """Apply a message fault. Does nothing if the message is not in flight."""
    one = find_pending(network, *fault.args)
    if one is None:
        return
    now = network.now
    envelope = one.envelope
    planned = now if one.entry is None else max(one.entry[0], now)
    arrive: Callable[[Envelope], None] = (
        network.arrive_past_clog if one.entry is None else one.entry[2]
    )
    if fault.action == "duplicate":
        seconds = fault.options.get("seconds")
        due = planned if seconds is None else now + seconds
        copy = network.copy(envelope, due)
        if one.link is not None and seconds is None:
            one.link.held.append(copy)
        else:
            network.loop.push(due, arrive, copy)
        return
    take_out(network, one)
    if fault.action == "drop":
        network.drop(envelope, "fault")
        return
    due = now if fault.action == "deliver" else planned + fault.options["seconds"]
    network.record((now, "retime", one.receiver, one.sender, one.id, due, fault.action))
    network.loop.push(due, arrive, envelope)


def take_out(network: Network, one: PendingDelivery) -> None:
    """Remove a message from the heap or from its clogged link."""
    if one.link is not None:
        one.link.held.remove(one.envelope)
    else:
        network.loop.heap.remove(one.entry)
        heapify(network.loop.heap)
