"""Groups the events of a trace into steps: a cause, and what the node did in response at that
instant.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterator
from heapq import heappop, heappush
from itertools import chain
from typing import Any

from labkit.engine.trace import WIDTH, Trace
from labkit.view.director.caption import RunState, SendRecord, Step
from labkit.view.parts import inner, inner_message, inner_state

_SILENT = frozenset({"set", "cancel", "disk", "wait", "retime"})  # nobody sees these happen


class Arrivals:
    """The arrival time and the class of each delivered message."""

    def __init__(self) -> None:
        self.times: list[float] = []
        self.types: list[Any] = []
        # since when, up to which, and how many
        self._counted: tuple[float, int, Counter[Any]] = (-1.0, 0, Counter())

    def between(self, start: float, end: float) -> Counter[Any]:
        """The number of arrivals of each class.

        If only `end` has grown, it continues the previous count.
        """
        since, first, counts = self._counted
        if since != start:
            first = bisect_left(self.times, start)
            counts = Counter()
        last = bisect_left(self.times, end, first)
        counts.update(self.types[first:last])
        self._counted = start, last, counts
        return counts

    def forget(self, end: float) -> None:
        """Discard the arrivals before `end`."""
        last = bisect_left(self.times, end)
        del self.times[:last], self.types[:last]
        self._counted = (-1.0, 0, Counter())


class Losses:
    """The dropped messages, as steps of the kind "drop" at their sender: `sent` is what was lost,
    and `data` is why.

    A message that is dropped when it is sent is drawn half of its way, so that is the time of its
    step. Those that a node sends at one instant form one step.
    """

    def __init__(self) -> None:
        self.count = 0
        # a heap: time, message id, key of the group
        self._due: list[tuple[float, int, tuple[Any, ...]]] = []
        self._groups: dict[tuple[Any, ...], list[tuple[float, SendRecord]]] = {}

    def add(self, flight: SendRecord, time: float, reason: str) -> None:
        self.count += 1
        key = flight.sender, reason, time, flight.name
        seen = (time + flight.due) / 2 if time == flight.time and flight.due else time
        self._groups.setdefault(key, []).append((seen, flight))
        heappush(self._due, (seen, flight.id, key))

    def until(self, time: float) -> Iterator[Step]:
        """The steps up to a time that were not given yet."""
        while self._due and self._due[0][0] <= time:
            seen, id, key = heappop(self._due)
            if (seen, id) == max((seen, flight.id) for seen, flight in self._groups[key]):
                flights = [flight for _, flight in self._groups.pop(key)]
                yield Step(seen, "drop", key[0], None, key[1], {}, {}, flights, ())


class StepReader:
    """Yields each relevant step of a growing trace once.

    A step is relevant if it changes a public attribute, makes a note, is a fault or a client
    operation, or involves a message for which `wanted` is true. `wanted` is called once for each
    class of message.
    """

    def __init__(self, trace: Trace, run: RunState, wanted: Callable[[Any, SendRecord], bool]):
        self._trace = trace
        self._run = run
        self._wanted = wanted
        self._read = 0  # events
        self._parts = {id: drawn["part"] for id, drawn in run.drawn.items() if "part" in drawn}
        self._flights: dict[Any, tuple[Any, ...]] = {}
        self._wants: dict[Any, bool] = {}  # by class of message
        self.arrivals = Arrivals()
        self.losses = Losses()

    def steps(self) -> Iterator[Step]:
        """The steps since the last call.

        The run's state is that after the step that was given last.
        """
        parts = []
        for first, values in self._trace.raw(self._read):
            part = values[(self._read - first) * WIDTH :]
            self._read += len(part) // WIDTH
            parts.append(part)
        return self._steps(chain.from_iterable(parts))

    def _steps(self, values: Iterator[Any]) -> Iterator[Step]:
        """It sees every event of a run, which may have millions: hence one plain loop, and tuples."""
        flights = self._flights
        wants = self._wants
        arrivals = self.arrivals
        heard = self._run.heard
        states = self._run.state
        parts = self._parts
        cause = ""
        at = -1.0
        who = None
        arrived = None
        about = None
        matters = False
        before: dict[str, Any] = {}
        changed: dict[str, Any] = {}
        sent: list[Any] = []
        notes: list[str] = []

        for time, kind, node, peer, id, due, data in zip(*[values] * WIDTH, strict=True):
            if kind in _SILENT:
                continue
            if kind == "send" or kind == "state" or kind == "note":
                if time != at or node != who:  # a coroutine woke up by itself
                    if matters:
                        yield self._step(
                            at, cause, who, arrived, about, before, changed, sent, notes
                        )
                        matters = False
                        before = {}
                        changed = {}
                        notes = []
                    cause = "own"
                    at = time
                    who = node
                    arrived = None
                    about = None
                    sent = []
                if kind == "send":
                    flights[id] = flight = (id, time, node, peer, due, data)
                    sent.append(flight)
                    message_type = data.__class__
                    if message_type is dict:
                        message_type = data.get("$")
                    if message_type not in wants:
                        wants[message_type] = self._wanted(message_type, self._flight(flight))
                    matters = matters or wants[message_type]
                    continue
                matters = True
                if kind == "note":
                    notes.append(data)
                    continue
                state = states.setdefault(node, {})
                for name, value in (inner_state(data, parts.get(node)) if parts else data).items():
                    if name not in before:
                        before[name] = state.get(name)
                    changed[name] = state[name] = value
                continue
            if kind == "duplicate":
                flights[id] = (id, time, node, peer, due, data)
                continue
            if kind == "corrupt":
                if id in flights:
                    flights[id] = (*flights[id][:5], data)  # as it will arrive
                continue
            if kind == "drop":
                if id in flights:
                    self.losses.add(self._flight(flights.pop(id)), time, data)
                continue
            if kind == "ok" and node == who and time == at:  # a client has its answer
                cause = kind
                about = data
                matters = True
                continue
            if matters:
                yield self._step(at, cause, who, arrived, about, before, changed, sent, notes)
                matters = False
                before = {}
                changed = {}
                notes = []
            cause = kind
            at = time
            who = node
            arrived = None
            about = data
            sent = []
            if kind == "deliver":
                arrived = flights.pop(id, None)
                if arrived is None:
                    continue
                heard[node, peer] = time
                message_type = arrived[5].__class__
                if message_type is dict:
                    message_type = arrived[5].get("$")
                arrivals.times.append(time)
                arrivals.types.append(message_type)
                matters = wants.get(message_type, False)
            elif kind != "timer":
                matters = True
                if kind == "start":
                    states[node] = {}
                    about = id
                elif kind == "crash":
                    before = states.pop(node, {})
                elif kind == "add":
                    self._run.nodes = (*self._run.nodes, node)
                    about = peer if id else None  # whose twin it is
                elif kind == "remove":
                    self._run.nodes = tuple(id for id in self._run.nodes if id != node)
                elif kind == "invoke":
                    about = peer, data
                elif kind == "link" or kind == "partition":
                    about = node, peer, id, data
        if matters:
            yield self._step(at, cause, who, arrived, about, before, changed, sent, notes)

    def _step(
        self,
        time: float,
        kind: str,
        node: Any,
        arrived: Any,
        data: Any,
        before: Any,
        changed: Any,
        sent: Any,
        notes: Any,
    ) -> Step:
        flight = None if arrived is None else self._flight(arrived)
        if kind == "timer" and isinstance(data, str):
            data = inner(data, self._parts.get(node))
        return Step(
            time,
            kind,
            node,
            flight,
            data,
            before,
            changed,
            [self._flight(one) for one in sent],
            notes,
        )

    def _flight(self, flight: tuple[Any, ...]) -> SendRecord:
        id, time, node, peer, due, data = flight
        return SendRecord(id, time, node, peer, due, inner_message(data, self._parts.get(node)))
