"""Completeness and accuracy of failure detectors (Chandra and Toueg 1996). Nodes have a public set `suspects`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from labkit import Trace
from labkit.check import StablePeriod, Violation, events, is_scheduled, read_once


@dataclass
class Span:
    """A time during which `node` was wrong about `other`: it suspected it though it was up (a mistake), or trusted it
    though it was down.

    changed: when the other last crashed or booted. before: whether the node had been right about the other since then.
    corrected: whether it ended because the node changed its mind, and not because one of the two crashed or booted.
    """

    node: str
    other: str
    since: float
    seq: int
    changed: float
    before: bool
    corrected: bool = False
    until: float | None = None  # None: until the end of the run, or of the node

    def end(self, now: float) -> float:
        return now if self.until is None else self.until


class Suspicions:
    """The suspicions of a run, compared with which nodes were really down."""

    def __init__(self, trace: Trace):
        self.trace = trace
        self.steered = is_scheduled(trace)
        self.mistakes: list[Span] = []  # suspected, and up
        self.blind: list[Span] = []  # trusted, and down
        self.changes: list[tuple[float, str, str, bool]] = []  # when, who, of whom, whether it suspects
        self.strange: tuple[int, float, str, Any] | None = None  # the first value of `suspects` that is no set of ids
        self._open: dict[tuple[str, str], Span] = {}
        self._changed: dict[str, float] = {}
        self._right: set[tuple[str, str]] = set()  # pairs that were right since the other's last change
        self._suspects: dict[str, set[str]] = {}  # of each node that is up
        self._down: set[str] = set()
        for event in events(trace, "start", "crash", "state"):
            node = str(event.node)
            if event.kind == "state":
                if "suspects" in event.data:
                    self._take(node, event.data["suspects"], event.seq, event.time)
                continue
            if event.kind == "start":
                self._suspects[node] = set()
                self._down.discard(node)
            else:
                self._suspects.pop(node, None)
                self._down.add(node)
            self._changed[node] = event.time
            self._right = {pair for pair in self._right if node not in pair}
            for pair in [pair for pair in self._open if node in pair]:
                self._open.pop(pair).until = event.time
            self._compare(event.seq, event.time)

    def _take(self, node: str, value: Any, seq: int, time: float) -> None:
        if not (isinstance(value, set | frozenset | list | tuple) and set(map(str, value)) <= set(self.trace.nodes)):
            self.strange = self.strange or (seq, time, node, value)
            return
        now, then = set(value), self._suspects.get(node, set())
        self.changes += [(time, node, other, other in now) for other in sorted(now ^ then)]
        self._suspects[node] = now
        self._compare(seq, time)

    def _compare(self, seq: int, time: float) -> None:
        """Open and close spans, after an event."""
        for node, suspects in self._suspects.items():
            for other in self.trace.nodes:
                up, pair = other not in self._down, (node, other)
                wrong = (other in suspects) is up
                if wrong and pair not in self._open:
                    span = self._open[pair] = Span(
                        node, other, time, seq, self._changed.get(other, 0.0), pair in self._right
                    )
                    (self.mistakes if up else self.blind).append(span)
                elif not wrong:
                    self._right.add(pair)
                    if pair in self._open:
                        self._open[pair].corrected = True
                        self._open.pop(pair).until = time


suspicions = read_once(Suspicions)


def _violation(name: str, span: Span, what: str, hint: str, wait: float = 0.0) -> Violation:
    return Violation(name, what, span.seq, span.since + wait, (span.node, span.other), hint=hint)


# --- in the end: a node that is down at the end of the run is faulty, all others are correct


def completeness(trace: Trace, within: float = 1.0) -> Violation | None:
    """Strong completeness: eventually every process that crashes is permanently suspected by every correct process.
    Judged `within` seconds after the last disturbance."""
    stability = StablePeriod.at_end(trace)
    long = trace.now - stability.last
    for node, state in stability.moment.state.items() if long >= within else ():
        for down in trace.nodes:
            if down not in stability.moment.state and down not in (state.get("suspects") or ()):
                what = f"{node} does not suspect {down}, which is down, {long:.2f} s after the last disturbance"
                return Violation.at_end(trace, "Completeness", what, node, down)
    return None


def eventual_accuracy(trace: Trace, within: float = 1.0) -> Violation | None:
    """Eventual strong accuracy: there is a time after which correct processes are not suspected by any correct process.
    Judged where nothing is wrong at the end but nodes that are down: no partition, no bad link, nobody paused or
    slow."""
    stability = StablePeriod.at_end(trace)
    moment, long = stability.moment, trace.now - stability.last
    ill = [id for id in moment.state if stability.node_faults.get(id)]
    if long < within or ill or not moment.clean or len(set(moment.sides.values())) > 1:
        return None
    for node, state in moment.state.items():
        for other in state.get("suspects") or ():
            if other in moment.state:
                what = f"{node} suspects {other}, which is up, {long:.2f} s after the last disturbance"
                return Violation.at_end(trace, "Eventual accuracy", what, node, other)
    return None


def strong_accuracy(trace: Trace) -> Violation | None:
    """Strong accuracy: no process is suspected before it crashes. Only a perfect detector has it, and no system whose
    messages may be late."""
    crashed: set[str] = set()
    for event in events(trace, "crash", "start", "state"):
        node = str(event.node)
        if event.kind == "crash":
            crashed.add(node)
        elif event.kind == "start":
            crashed.discard(node)
        else:
            for other in event.data.get("suspects") or ():
                if other not in crashed and other in trace.nodes:
                    what = f"{node} suspects {other}, which is up"
                    return Violation.at(event, "Strong accuracy", what, node, other)
    return None
