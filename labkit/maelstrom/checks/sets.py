"""Checks grow-only sets and broadcasts: nothing that was acknowledged or seen may be lost.

This follows Jepsen's set-full checker, as Maelstrom describes it for its broadcast workload.

- An element is *known* once its addition was acknowledged or a read has returned it.
- A known element is *lost* if a read that began later misses it and no read after that one returns
  it, or if it is missing from some node's last read after recovery.
- An element is *stable* from the moment after which every read returns it. The time from known to
  stable is its *stable latency*.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from labkit.check import History
from labkit.check.histories.operation import Op
from labkit.maelstrom.figures import percentiles
from labkit.maelstrom.history import answered, is_final, node_of
from labkit.maelstrom.protocol import canonical
from labkit.maelstrom.verdict import CheckReport, count, listed

NEVER = -1  # An index that is smaller than that of every event.

# Successful reads in the order of their invocation, each with the elements that it returned.
Reads = list[tuple[Op, set[str]]]


@dataclass
class Element:
    """What the history reveals about one element.

    Attributes:
        name: The element as canonical JSON.
        addition: The operation that added it.
        known_index: The index of the event at which it became known.
        known_time: The time of that event.
        last_present_read: The last read that returned it.
        last_absent_read: The last read that missed it.
        finally_missing_on: The nodes whose last read after recovery misses it.
    """

    name: str
    addition: Op
    known_index: int = NEVER
    known_time: float = 0.0
    last_present_read: Op | None = None
    last_absent_read: Op | None = None
    finally_missing_on: list[str] = field(default_factory=list)

    @property
    def is_known(self) -> bool:
        return self.known_index != NEVER

    @property
    def is_lost(self) -> bool:
        if not self.is_known:
            return False
        if self.finally_missing_on:
            return True
        absent_index = _invocation_index(self.last_absent_read)
        present_index = _invocation_index(self.last_present_read)
        return absent_index >= self.known_index and absent_index > present_index

    @property
    def is_stable(self) -> bool:
        if self.is_lost:
            return False
        return _invocation_index(self.last_absent_read) < _invocation_index(self.last_present_read)

    @property
    def stable_latency(self) -> float:
        """The seconds from known to stable."""
        if self.last_absent_read is None:
            return 0.0
        return max(0.0, _invocation_time(self.last_absent_read) - self.known_time)


def _invocation_index(op: Op | None) -> int:
    return NEVER if op is None else op.invoked


def _completion_index(op: Op) -> int:
    return op.completed or 0


def _invocation_time(op: Op) -> float:
    return op.time or 0.0


def _element_name(item: Any) -> str:
    # Reads may return millions of items in all, mostly integers, for which `str` is much faster.
    return str(item) if type(item) is int else canonical(item)


def check_set(history: History, *, add: str, noun: str) -> CheckReport:
    """Check a history of additions and of reads that return lists of elements.

    Args:
        history: The history of the test.
        add: The name of the operation that adds an element.
        noun: What the findings call an element.
    """
    additions = {canonical(op.value): op for op in history if op.f == add}
    elements = {name: Element(name, addition) for name, addition in additions.items()}
    read_lists = [
        (op, [_element_name(item) for item in op.result]) for op in answered(history, "read")
    ]
    reads = [(op, set(items)) for op, items in read_lists]

    impossible_reads = _find_impossible_reads(read_lists, elements, noun)
    _mark_known(elements, reads)
    _mark_last_reads(elements, reads)
    _mark_finally_missing(history, elements, reads)

    acknowledged_elements = [
        element for element in elements.values() if element.addition.type == "ok"
    ]
    known = [element for element in elements.values() if element.is_known]
    lost = [element for element in elements.values() if element.is_lost]
    stable = [element for element in elements.values() if element.is_stable]
    details = {
        "attempted": len(elements),
        "acknowledged": len(acknowledged_elements),
        "stable": len(stable),
        "lost": [element.name for element in lost],
        "never_read": sum(element.last_present_read is None for element in elements.values()),
        "stable_latency": percentiles([element.stable_latency for element in stable]),
    }

    if lost or impossible_reads:
        sentences = []
        if lost:
            sentences.append(f"{count(len(lost), noun)} of {len(elements):,} were lost.")
        if impossible_reads:
            sentences.append("Reads returned nonsense.")
        findings = impossible_reads + [_describe_loss(history, element, noun) for element in lost]
        return CheckReport(False, " ".join(sentences), findings, details)
    if not stable:
        reason = "no read succeeded" if acknowledged_elements else "nothing was acknowledged"
        return CheckReport(None, f"Nothing can be said: {reason}.", details=details)
    summary = (
        f"Every one of {count(len(known), noun)} that was acknowledged or seen was there to the "
        "end, on every node."
    )
    return CheckReport(True, summary, details=details)


def _find_impossible_reads(
    reads: list[tuple[Op, list[str]]], elements: dict[str, Element], noun: str
) -> list[str]:
    """Describe reads of elements that nobody had added, and reads that return an element twice."""
    findings: dict[tuple[str, str], str] = {}  # The first finding for each problem and element.
    for read, items in reads:
        distinct_items = set(items)
        for item in distinct_items:
            if item not in elements or elements[item].addition.invoked > _completion_index(read):
                finding = f"{read.process} read {noun} {item}, which nobody had sent"
                findings.setdefault(("never added", item), finding)

        if len(distinct_items) == len(items):
            continue
        for item in distinct_items:
            if items.count(item) > 1:
                finding = f"{read.process} read {noun} {item} more than once at a time"
                findings.setdefault(("repeated", item), finding)
    return list(findings.values())


def _mark_known(elements: dict[str, Element], reads: Reads) -> None:
    """Record when each element was first acknowledged or returned by a read."""
    acknowledgements = [
        (element.addition, {name})
        for name, element in elements.items()
        if element.addition.type == "ok"
    ]
    sightings = sorted(acknowledgements + reads, key=lambda pair: _completion_index(pair[0]))

    unknown_names = set(elements)
    for op, names in sightings:
        for name in unknown_names & names:
            elements[name].known_index = _completion_index(op)
            elements[name].known_time = op.end or 0.0
        unknown_names -= names


def _mark_last_reads(elements: dict[str, Element], reads: Reads) -> None:
    """Record the last read that returned each element, and the last read that missed it."""
    lacking_last_present = set(elements)
    lacking_last_absent = set(elements)
    for read, items in reversed(reads):
        for name in lacking_last_present & items:
            elements[name].last_present_read = read
        lacking_last_present -= items

        for name in lacking_last_absent - items:
            # A read cannot miss an element whose addition began after the read had completed.
            if elements[name].addition.invoked < _completion_index(read):
                elements[name].last_absent_read = read
                lacking_last_absent.remove(name)


def _mark_finally_missing(history: History, elements: dict[str, Element], reads: Reads) -> None:
    """Record for each known element the nodes whose last read after recovery misses it."""
    final_items = {node_of(history, op): items for op, items in reads if is_final(history, op)}
    for name, element in elements.items():
        if element.is_known:
            nodes = [node for node, items in final_items.items() if name not in items]
            element.finally_missing_on = sorted(nodes)


def _describe_loss(history: History, element: Element, noun: str) -> str:
    addition = element.addition
    evidence = "acknowledged" if addition.type == "ok" else "not acknowledged, but seen in a read"
    origin = (
        f"{noun} {element.name} was sent to {node_of(history, addition)} at "
        f"{_invocation_time(addition):.2f} s and {evidence}"
    )

    last_read_with = element.last_present_read
    if last_read_with is None:
        return f"{origin}, but no read has ever returned it"
    if element.finally_missing_on:
        nodes = listed(element.finally_missing_on)
        return f"{origin}, but is missing from the last read of {nodes}"

    last_read_without = element.last_absent_read
    assert last_read_without is not None
    return (
        f"{origin}; {node_of(history, last_read_with)} still had it at "
        f"{_invocation_time(last_read_with):.2f} s, but {node_of(history, last_read_without)} did "
        f"not at {_invocation_time(last_read_without):.2f} s, and nobody returned it since"
    )
