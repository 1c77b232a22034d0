"""The stable period: the part of a run in which liveness is required (Dwork, Lynch and Stockmeyer,
JACM 1988).
"""

from __future__ import annotations

from collections.abc import Collection
from itertools import product
from typing import Any

from labkit.check.steps import Envelope
from labkit.engine.state import Event

TIMELY = 0.025  # virtual seconds: a link latency up to this bound, the default's, is not a fault
FAULTS = frozenset(
    {
        "crash",
        "pause",
        "resume",
        "slow",
        "faulty",
        "partition",
        "heal",
        "link",
        "clock",
        "damage",
        "add",
        "remove",
    }
)  # kinds of events
# link settings that delay nothing
_HARMLESS = ("duplicate", "burst", "checksum", "queue", "one_way", "clients")
_CLIENTS = "*"  # stands for all clients at the end of a link


class StablePeriod:
    """Tracks whether the network is stable, and since when.

    It is stable while no link loses, holds, corrupts or delays messages, no message that a fault
    held back is in flight, no partition is one-way, and no node is paused, slow or on a faulty
    disk. Nodes may be down or partitioned. Every fault, repair and boot begins a new period.
    `since` is the virtual time at which the current period began, or None while the network is not
    stable. What was sent on a slow link may still arrive after the link's repair.
    """

    def __init__(self, nodes: Collection[str]):
        self.since: float | None = 0.0
        self.groups: list[list[str]] = []  # of the partition
        self.late: set[Envelope] = set()  # held back, and still in flight
        self._ends = (*nodes, _CLIENTS)
        # setting: the directed links on which it is faulty
        self._links: dict[str, set[tuple[str, str]]] = {}
        self._others: set[tuple[str | None, str]] = set()  # node and kind of fault

    def apply(self, event: Event) -> bool:
        """Take the next event that is not a step. Returns whether it ends the current period."""
        kind = event.kind
        node = event.node
        data = event.data
        if kind in ("retime", "duplicate"):
            if (event.due or 0.0) <= event.time + 2 * TIMELY and data not in self.late:
                return False
            self.late.add(data)
        elif kind in ("deliver", "drop") and data in self.late:
            self.late.remove(data)
        elif kind not in FAULTS:
            if kind != "drop" or data.dropped not in ("fault", "loss"):
                return False
        elif kind == "link":
            self._link(node, event.peer, data)
        elif kind in ("partition", "heal"):
            self.groups = data or []
            self._set(None, "one-way", bool(event.id))
            for setting in ("cut", "clog") if kind == "heal" else ():
                self._links.pop(setting, None)
        elif kind in ("pause", "resume", "crash"):
            self._set(node, "pause", kind == "pause")
        elif kind in ("slow", "faulty"):
            for name in data.keys() & {"seconds", "latency", "full", "lost", "misdirect", "rot"}:
                self._set(node, name, bool(data[name]))
        self.disturb(event.time)
        return True

    def disturb(self, time: float) -> None:
        """Begin a new period at this time, if the network is stable."""
        self.since = None if self.late or self._others or any(self._links.values()) else time

    def _set(self, node: str | None, fault: str, active: bool) -> None:
        (self._others.add if active else self._others.discard)((node, fault))

    def _link(self, a: str | None, b: str | None, settings: dict[str, Any]) -> None:
        ends = self._ends if settings.get("clients", True) else self._ends[:-1]
        pairs = {
            pair for pair in product([a] if a else ends, [b] if b else ends) if pair[0] != pair[1]
        }
        if not settings.get("one_way"):
            pairs |= {(to, source) for source, to in pairs}
        for name, value in settings.items():
            faulty = self._links.setdefault(name, set())
            if name not in _HARMLESS and (_is_slow(value) if name == "latency" else value):
                faulty |= pairs
            elif a or b or not settings.get("clients", True):
                faulty -= {
                    pair for pair in faulty if pair in pairs or tuple(map(self._end, pair)) in pairs
                }
            else:
                faulty.clear()

    def _end(self, id: str) -> str:
        return id if id in self._ends else _CLIENTS


def _is_slow(latency: Any) -> bool:
    longest = latency[-1] if isinstance(latency, list) else latency
    return longest is not None and not (isinstance(longest, int | float) and longest <= TIMELY)
