"""Sets that only grow, and broadcasts: nothing that was acknowledged or seen may be lost.

An element is *known* from the moment when its addition was acknowledged, or a read has seen it. It
is *lost* if a read that began later misses it, and no read that began after that one sees it again;
or if the last read of some node, after recovery, misses it. It is *stable* from the moment after
which every read sees it; how long after it became known is its stable latency. After Jepsen's
set-full checker, as Maelstrom describes its broadcast workload.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from labkit.check import History
from labkit.check.operation import Op
from labkit.maelstrom.figures import percentiles
from labkit.maelstrom.history import answered, is_final, node
from labkit.maelstrom.protocol import canonical
from labkit.maelstrom.verdict import Verdict, count, listed

Reads = list[tuple[Op, set[str]]]  # in order of their invocation


@dataclass
class Element:
    """What is known of one element. Places are numbers of events in the history, -1 for never."""

    name: str
    asked: Op
    known: int = -1
    known_at: float = 0.0
    present: Op | None = None  # the last read that saw it
    absent: Op | None = None  # the last read that missed it
    unseen_by: list[str] = field(default_factory=list)  # nodes whose read after recovery misses it

    @property
    def lost(self) -> bool:
        missed = _invoked(self.absent) >= self.known and _invoked(self.present) < _invoked(
            self.absent
        )
        return self.known >= 0 and (missed or bool(self.unseen_by))

    @property
    def stable(self) -> bool:
        return (
            not self.lost
            and self.present is not None
            and _invoked(self.absent) < _invoked(self.present)
        )

    @property
    def latency(self) -> float:
        """Seconds from known to stable."""
        return max(0.0, _time(self.absent) - self.known_at) if self.absent is not None else 0.0


def _invoked(op: Op | None) -> int:
    return -1 if op is None else op.invoked


def _name(item: Any) -> str:
    # most are integers, and there may be millions
    return str(item) if type(item) is int else canonical(item)


def _time(op: Op) -> float:
    return op.time or 0.0


def check_set(history: History, *, add: str, noun: str) -> Verdict:
    """The verdict on a history of `add` and `read` operations, whose reads return lists of
    elements.
    """
    elements = {
        canonical(op.value): Element(canonical(op.value), op) for op in history if op.f == add
    }
    told = [(read, [_name(item) for item in read.result]) for read in answered(history, "read")]
    nonsense = _nonsense(told, elements, noun)
    reads = [(read, set(items)) for read, items in told]
    _find_known(elements, reads)
    _find_last_reads(history, elements, reads)
    acknowledged = [element for element in elements.values() if element.asked.type == "ok"]
    lost = [element for element in elements.values() if element.lost]
    stable = [element for element in elements.values() if element.stable]
    details = {
        "attempted": len(elements),
        "acknowledged": len(acknowledged),
        "stable": len(stable),
        "lost": [element.name for element in lost],
        "never_read": sum(element.present is None for element in elements.values()),
        "stable_latency": percentiles([element.latency for element in stable]),
    }
    if lost or nonsense:
        summary = f"{count(len(lost), noun)} of {len(elements):,} were lost. " if lost else ""
        summary += "Reads returned nonsense." if nonsense else ""
        findings = nonsense + [_how_lost(history, element, noun) for element in lost]
        return Verdict(False, summary.strip(), findings, details)
    if not stable:
        why = "no read succeeded" if acknowledged else "nothing was acknowledged"
        return Verdict(None, f"Nothing can be said: {why}.", [], details)
    known = sum(element.known >= 0 for element in elements.values())
    summary = (
        f"Every one of {count(known, noun)} that was acknowledged or seen was there to the end, "
        "on every node."
    )
    return Verdict(True, summary, [], details)


def _nonsense(
    reads: list[tuple[Op, list[str]]], elements: dict[str, Element], noun: str
) -> list[str]:
    """Elements that nobody had added, and elements that one read returned twice."""
    found: dict[str, str] = {}
    for read, items in reads:
        distinct = set(items)
        for item in distinct:
            if item not in elements or elements[item].asked.invoked > (read.completed or 0):
                found.setdefault(item, f"{read.process} read {noun} {item}, which nobody had sent")
        for item in distinct if len(distinct) < len(items) else ():
            if items.count(item) > 1:
                found.setdefault(
                    f"2 {item}", f"{read.process} read {noun} {item} more than once at a time"
                )
    return list(found.values())


def _find_known(elements: dict[str, Element], reads: Reads) -> None:
    """Find out when each element became known: acknowledged, or seen for the first time."""
    acknowledged = [
        (element.asked, {name}) for name, element in elements.items() if element.asked.type == "ok"
    ]
    unknown = set(elements)
    for op, names in sorted([*acknowledged, *reads], key=lambda pair: pair[0].completed or 0):
        for name in unknown & names:
            elements[name].known = op.completed or 0
            elements[name].known_at = op.end or 0.0
        unknown -= names


def _find_last_reads(history: History, elements: dict[str, Element], reads: Reads) -> None:
    """Find the last read that saw each element, the last that missed it, and the nodes that miss it
    in the end.
    """
    unseen = set(elements)
    unmissed = set(elements)
    last: dict[str, set[str]] = {}
    for read, items in reversed(reads):
        for name in unseen & items:
            elements[name].present = read
        unseen -= items
        missing = {
            name
            for name in unmissed - items
            if elements[name].asked.invoked < (read.completed or 0)
        }
        for name in missing:
            elements[name].absent = read
        unmissed -= missing
        if is_final(history, read):
            last.setdefault(node(history, read), items)
    for name, element in elements.items():
        if element.known >= 0:
            element.unseen_by = sorted(id for id, items in last.items() if name not in items)


def _how_lost(history: History, element: Element, noun: str) -> str:
    asked = element.asked
    how = "acknowledged" if asked.type == "ok" else "not acknowledged, but seen in a read"
    text = (
        f"{noun} {element.name} was sent to {node(history, asked)} at {_time(asked):.2f} s and "
        f"{how}"
    )
    if element.present is None:
        return f"{text}, but no read has ever returned it"
    if element.unseen_by:
        return f"{text}, but is missing from the last read of {listed(element.unseen_by)}"
    assert element.absent is not None
    return (
        f"{text}; {node(history, element.present)} still had it at {_time(element.present):.2f} "
        f"s, but {node(history, element.absent)} did not at {_time(element.absent):.2f} s, and "
        "nobody returned it since"
    )
