"""How rules read a trace: once for all of them, with every message as plain data."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import lru_cache, wraps
from itertools import chain
from operator import itemgetter
from typing import Any, TypeVar

import msgspec

from labkit.check.judging import collector_paused
from labkit.engine.moment import CHANGING, Event, Moment
from labkit.engine.trace import CARRYING, WIDTH, Trace
from labkit.engine.values import plain

SENDING = frozenset({"send", "duplicate", "corrupt"})
Read = TypeVar("Read")


def read_once(read: Callable[[Trace], Read]) -> Callable[[Trace], Read]:
    """Make a reading of a trace serve all rules that ask for it, one after the other. The last one is kept."""

    @lru_cache(maxsize=1)
    def kept(trace: Trace, length: int) -> Read:
        return read(trace)

    @wraps(read, updated=())
    def reading(trace: Trace) -> Read:
        return kept(trace, len(trace))

    return reading


class _Events:
    """All events of a trace, and those of the kinds that were asked for."""

    def __init__(self, trace: Trace):
        self.all: list[Event] = []
        self._of: dict[str, list[Event]] = defaultdict(list)
        self._selected: dict[frozenset[str], list[Event]] = {frozenset(): self.all}
        new, event, take, sent = tuple.__new__, Event, self.all.append, dict[int | None, Any]()
        for first, values in trace.raw():
            columns = [values[place::WIDTH] for place in range(WIDTH)]
            for seq, (time, kind, node, peer, id, due, data) in enumerate(zip(*columns, strict=True), first):
                if kind == "deliver":
                    data = sent.get(id, {})
                elif kind in SENDING:
                    data = sent[id] = _fields(data)
                elif kind in CARRYING:
                    data = plain(data)
                take(one := new(event, (seq, time, kind, node, peer, id, due, data)))  # half the time of Event(...)
                self._of[kind].append(one)

    def select(self, kinds: frozenset[str]) -> list[Event]:
        if kinds not in self._selected:
            self._selected[kinds] = sorted(chain.from_iterable(self._of[kind] for kind in kinds), key=itemgetter(0))
        return self._selected[kinds]


_read = read_once(collector_paused()(_Events))


def _fields(message: Any) -> Any:
    if isinstance(message, msgspec.Struct):
        return {"$": type(message).__name__, **msgspec.structs.asdict(message)}
    return plain(message)


def events(trace: Trace, *kinds: str) -> Iterator[Event]:
    """The events of a trace, or those of these kinds. A message is a dict with the name of its class under "$"; a
    delivery has the message that arrives as its data."""
    return iter(_read(trace).select(frozenset(kinds)))


def moments_of(trace: Trace, *kinds: str) -> Iterator[tuple[Event, Moment]]:
    """The same, each with the cluster just after it. The moment is one object, brought up to date as you go."""
    moment = Moment()
    for event in _read(trace).select(CHANGING.union(kinds) if kinds else frozenset()):
        if event.kind in CHANGING:
            moment.apply(event)
        if not kinds or event.kind in kinds:
            yield event, moment


def steered(trace: Trace) -> bool:
    """Whether a schedule decides when messages arrive. It may hold any of them back for ever, so nothing can be said of
    what must happen in time."""
    return any(event.data.get("schedule") for event in trace.select("link"))
