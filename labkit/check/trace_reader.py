"""Cached access to a trace's events, with messages as plain data, shared by all rules that check it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import lru_cache, wraps
from itertools import chain, repeat
from operator import itemgetter
from typing import Any, TypeVar

import msgspec

from labkit.check.runner import collector_paused
from labkit.engine.state import CHANGING, ClusterState, Event
from labkit.engine.trace import CARRYING, WIDTH, Trace
from labkit.engine.values import plain

SENDING = frozenset({"send", "duplicate", "corrupt"})
Read = TypeVar("Read")


def read_once(read: Callable[[Trace], Read]) -> Callable[[Trace], Read]:
    """Decorate a function of a trace so that it caches its result for the most recent trace."""

    @lru_cache(maxsize=1)
    def kept(trace: Trace, length: int) -> Read:
        return read(trace)

    @wraps(read, updated=())
    def reading(trace: Trace) -> Read:
        return kept(trace, len(trace))

    return reading


class _Events:
    """The events of a trace. Those of a kind are made when they are first asked for: few rules read all kinds."""

    def __init__(self, trace: Trace):
        self._columns: list[list[Any]] = [[] for _ in range(WIDTH)]
        for _, values in trace.raw():
            for place, column in enumerate(self._columns):
                column += values[place::WIDTH]
        self._places: dict[str, list[int]] = defaultdict(list)
        for seq, kind in enumerate(self._columns[1]):
            self._places[kind].append(seq)
        self._selected: dict[frozenset[str], list[Event]] = {}

    def select(self, kinds: frozenset[str]) -> list[Event]:
        if kinds not in self._selected:
            if len(kinds) == 1:
                self._selected[kinds] = self._of(*kinds)
            else:
                each = [self.select(frozenset({kind})) for kind in self._places if kind in kinds or not kinds]
                self._selected[kinds] = sorted(chain.from_iterable(each), key=itemgetter(0))
        return self._selected[kinds]

    @collector_paused()
    def _of(self, kind: str) -> list[Event]:
        places = self._places.get(kind, [])
        time, kinds, node, peer, id, due, data = (map(column.__getitem__, places) for column in self._columns)
        if kind == "deliver":
            sent = {event.id: event.data for event in self.select(SENDING)}
            data = map(sent.get, map(self._columns[4].__getitem__, places), repeat({}))
        elif kind in CARRYING:
            data = map(_fields if kind in SENDING else plain, data)
        rows = zip(places, time, kinds, node, peer, id, due, data, strict=True)
        return list(map(tuple.__new__, repeat(Event), rows))  # in a fraction of the time that Event(...) takes


_read = read_once(_Events)


def _fields(message: Any) -> Any:
    if isinstance(message, msgspec.Struct):
        return {"$": type(message).__name__, **msgspec.structs.asdict(message)}
    return plain(message)


def events(trace: Trace, *kinds: str) -> Iterator[Event]:
    """Iterate over the events of these kinds, or over all. Messages are dicts with their class name under "$", and a
    delivery carries the delivered message as its data."""
    return iter(_read(trace).select(frozenset(kinds)))


def events_with_state(trace: Trace, *kinds: str) -> Iterator[tuple[Event, ClusterState]]:
    """Like `events`, with the cluster state just after each event. The state is one object, updated in place."""
    moment = ClusterState()
    for event in _read(trace).select(CHANGING.union(kinds) if kinds else frozenset()):
        if event.kind in CHANGING:
            moment.apply(event)
        if not kinds or event.kind in kinds:
            yield event, moment


def is_scheduled(trace: Trace) -> bool:
    """Whether the run follows a schedule that may withhold messages forever, so that liveness cannot be required."""
    return any(event.data.get("schedule") for event in trace.select("link"))
