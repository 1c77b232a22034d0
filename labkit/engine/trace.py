"""The trace: everything that happened in a run, in order.

The picture, the checkers and the grader read nothing else.

An event is seven values, `(time, kind, node, peer, id, due, data)`, and its position in the trace
is its `seq`:

| kind | node | peer | id | due | data |
|---|---|---|---|---|---|
| start | node that boots | | number of the boot, from 1 | | |
| send | sender | receiver | message id | planned arrival | the message |
| duplicate | sender | receiver | message id of the copy | planned arrival | the message, copied by the network |
| corrupt | sender | receiver | message id | | the message as it arrives, altered on its way |
| retime | receiver | sender | message id | new planned arrival | by which fault: "deliver" or "delay" |
| wait | receiver | sender | message id | | why it waits: "pause", "slow", "disk" (the node), "clog", "withhold" |
| deliver | receiver | sender | message id | | |
| drop | receiver | sender | message id | | "loss", "partition", "cut", "down", "queue", "corrupt", "fault" |
| set | node | | timer id | fires at | timer name; a set with the same id replaces it |
| cancel | node | | timer id | | |
| timer | node | | timer id | | timer name; it fired |
| state | node | | | | {attribute: new value}, of the public attributes that changed (None: deleted) |
| disk | node | | | | {key: value} made durable (None: deleted) |
| damage | node | | | | {"how": "torn", "lost", "misdirected", "rotten" or "wiped", "disk": {key: value}} |
| note | node | | | | text |
| error | node | | | | {"error": ..., "where": ...}; a crash follows |
| crash | node | | | | "fault", "error" or "removed" |
| pause | node | | | | |
| resume | node | | | | |
| slow | node | | | | {"seconds": a latency for each message and timer, or None} |
| faulty | node | | | | {setting: value} of its disk |
| partition | | | 1 if one way: later groups reach earlier ones | | list of groups of node ids |
| heal | | | | | |
| link | from, or None | to, or None | | | {setting: value}; {"schedule": True} where a schedule decides |
| clock | node | | | | {"offset": s, "rate": r}, and "jump": s if it jumped |
| add | new node | whose program it runs | 1 if it is that node's twin | | the nodes that it knows |
| remove | node | | | | |
| invoke | client | node | operation number | | the request |
| ok | client | node | operation number | | the reply |
| info | client | node | operation number | | why the outcome is unknown |
"""

from __future__ import annotations

import hashlib
import tempfile
from bisect import bisect_right
from collections.abc import Iterator
from itertools import compress
from pathlib import Path
from typing import IO, Any, cast, overload

import msgspec

from labkit.display import Displayable, renderer
from labkit.engine.state import CHANGING, ClusterState, Event
from labkit.engine.values import plain
from labkit.errors import LabkitError

COLUMNS = ("time", "kind", "node", "peer", "id", "due", "data")
WIDTH = len(COLUMNS)
FORMAT = "labkit-trace"
VERSION = 1
EVENTS = 10_000  # in a chunk
# chunks of a long trace that are kept as they are, at least; once there are twice as many, half is
# put away
KEPT = 20
IN_MEMORY = 64 << 20  # bytes of older ones that are kept in memory
CHECKPOINT_INTERVAL = 2_000  # events between two moments that are kept
# kinds of events whose data is a message
CARRYING = frozenset({"send", "duplicate", "corrupt", "invoke", "ok"})
_CHUNK = EVENTS * WIDTH
_encode = msgspec.msgpack.Encoder(order="sorted").encode
_decode = msgspec.msgpack.Decoder(list).decode


class _Chunk:
    """Ten thousand old events: where they lie, encoded, or their values."""

    __slots__ = ("length", "offset", "time", "values")

    def __init__(self, values: list[Any]):
        self.values: list[Any] | None = values
        self.time: float = values[0]  # of the first of them
        self.offset = self.length = 0


class Trace(Displayable):
    """The events of one run.

    Indexing, slicing and iteration give `Event`s; `select` filters them.

    title, seed: the cluster's. nodes: the ids. edges: the links of the topology, or None if all
    nodes are connected.

    At least the last 200,000 events are kept as objects. Older ones are encoded, in about 40 bytes
    each, and move to a temporary file beyond 64 MB. All are read in the same way.
    """

    def __init__(
        self,
        *,
        title: str = "",
        seed: int = 0,
        nodes: tuple[str, ...] = (),
        edges: list[list[str]] | None = None,
    ):
        self.title = title
        self.seed = seed
        self.nodes = tuple(nodes)
        self.edges = edges
        self.joined: tuple[str, ...] = ()  # those of the nodes that were added during the run
        # by node, what its class says of how it is drawn
        self.drawn: dict[str, dict[str, Any]] = {}
        self.now = 0.0
        self.marks: list[dict[str, Any]] = []
        self._tail: list[Any] = []
        self.record = self._tail.extend  # record((time, kind, node, peer, id, due, data)): flat, because a million tuples are slow
        self._chunks: list[_Chunk] = []
        self._hash = hashlib.sha256(_encode([FORMAT, VERSION, self.nodes]))
        self._hashed = 0  # chunks that are in the hash
        self._file: IO[bytes] | None = None
        self._classes: dict[str, type] = {}  # of the messages put away, by name
        self._recent: dict[int, list[Any]] = {}  # chunks read again
        self._read: tuple[int, list[Any]] = (-1, [])  # the chunk decoded last
        self._checkpoints: list[ClusterState] = []

    def members(self, moment: ClusterState) -> tuple[str, ...]:
        """The ids of the nodes that belong to the cluster in the state `moment`, such as
        `trace.at(1.5)`.
        """
        absent = moment.removed | (set(self.joined) - moment.added)
        return tuple(id for id in self.nodes if id not in absent)

    def part(self, name: str) -> Trace:
        """Project the trace onto one part of the nodes (`Node.part`), without the part's name as a
        prefix.

        Checkers and views of a protocol then work on a part: `Replay(trace.part("log"))`. Raises
        LabkitError if no node has such a part.
        """
        from labkit.engine.part_trace import of_part

        return of_part(self, name)

    def _put_away(self, values: list[Any]) -> _Chunk:
        """The next chunk: encoded and written, unless it holds what could not be read back exactly."""
        chunk = _Chunk(values)
        data = _plainly(values)
        if self._hashed == len(self._chunks):
            self._hashed += 1
            self._hash.update(_encoded(values) if data is None else data)
        kinds = {
            kind for kind in set(map(type, values[6::WIDTH])) if issubclass(kind, msgspec.Struct)
        }
        if data is not None and all(
            self._classes.setdefault(_tag(kind), kind) is kind for kind in kinds
        ):
            if self._file is None:
                self._file = cast(IO[bytes], tempfile.SpooledTemporaryFile(IN_MEMORY))  # noqa: SIM115
            chunk.values = None
            chunk.offset = self._file.seek(0, 2)
            chunk.length = len(data)
            self._file.write(data)
        return chunk

    def _values(self, number: int) -> list[Any]:
        """The values of one chunk; of the tail, for the number after the last."""
        if number == len(self._chunks):
            return self._tail
        values = self._chunks[number].values
        if values is None:
            values = self._recent.get(number)
        if values is None:
            values = list(self._decoded(number))
            for place in range(6, len(values), WIDTH):
                data = values[place]
                if type(data) is dict and values[place - 5] in CARRYING:
                    kind = self._classes.get(data.get("$", ""))
                    values[place] = data if kind is None else msgspec.convert(data, kind)
            while len(self._recent) >= 4:
                del self._recent[next(iter(self._recent))]
            self._recent[number] = values
        return values

    def _decoded(self, number: int) -> list[Any]:
        """As `_values`, but messages may be as they were encoded: for those who do not look at
        messages.
        """
        if number == len(self._chunks) or self._chunks[number].values is not None:
            return self._values(number)
        if self._read[0] != number:
            chunk = self._chunks[number]
            assert self._file is not None
            self._file.seek(chunk.offset)
            self._read = number, _decode(self._file.read(chunk.length))
        return self._read[1]

    def __len__(self) -> int:
        return len(self._chunks) * EVENTS + len(self._tail) // WIDTH

    @overload
    def __getitem__(self, index: int) -> Event: ...
    @overload
    def __getitem__(self, index: slice) -> list[Event]: ...
    def __getitem__(self, index: int | slice) -> Event | list[Event]:
        if isinstance(index, slice):
            start, stop, step = index.indices(len(self))
            return (
                list(self._between(start, stop))
                if step == 1
                else [self[i] for i in range(start, stop, step)]
            )
        size = len(self)
        if not -size <= index < size:
            raise IndexError(f"event {index} of a trace of {size} events")
        index %= size
        number, place = divmod(index, EVENTS)
        number = min(number, len(self._chunks))
        place = index - number * EVENTS
        return Event(index, *self._values(number)[place * WIDTH : (place + 1) * WIDTH])

    def __iter__(self) -> Iterator[Event]:
        for first, values in self._parts():
            for seq, start in enumerate(range(0, len(values), WIDTH), first):
                yield Event(seq, *values[start : start + WIDTH])

    def _between(self, start: int, stop: int) -> Iterator[Event]:
        """The events start to stop."""
        for first, values in self._parts(start):
            if first >= stop:
                return
            for seq in range(max(start, first), min(stop, first + len(values) // WIDTH)):
                place = (seq - first) * WIDTH
                yield Event(seq, *values[place : place + WIDTH])

    def _parts(self, start: int = 0) -> Iterator[tuple[int, list[Any]]]:
        """The values in order, part by part, each with the seq of its first event; from the part
        that holds `start`.
        """
        number = min(start // EVENTS, len(self._chunks))
        while number <= len(self._chunks):
            yield number * EVENTS, self._values(number)
            number += 1

    def _values_between(self, start: int, stop: int) -> list[Any]:
        """Return the flat values of the events from `start` up to `stop`."""
        selected: list[Any] = []
        for first_seq, values in self._parts(start):
            if first_seq >= stop:
                break
            selected += values[max(0, start - first_seq) * WIDTH : (stop - first_seq) * WIDTH]
        return selected

    def raw(self, start: int = 0) -> Iterator[tuple[int, list[Any]]]:
        """Yield (first seq, flat list of seven values per event) for each chunk, from the one that
        holds the event `start`.

        Messages may be dicts. This is the fastest way to scan a long trace.
        """
        for number in range(min(start // EVENTS, len(self._chunks)), len(self._chunks) + 1):
            yield number * EVENTS, self._decoded(number)

    def select(self, *kinds: str, node: str | None = None) -> Iterator[Event]:
        """The events of these kinds (all kinds if none is named), at this node if one is given."""
        for first, values in self._parts():
            starts = range(0, len(values), WIDTH)
            for start in (
                compress(starts, map(frozenset(kinds).__contains__, values[1::WIDTH]))
                if kinds
                else starts
            ):
                if node is None or values[start + 2] == node:
                    yield Event(first + start // WIDTH, *values[start : start + WIDTH])

    def message(self, event: Event) -> Any:
        """The message of a send, duplicate, corrupt, wait, deliver or drop `event`.

        Raises LabkitError if none.
        """
        if event.kind in ("send", "duplicate", "corrupt"):
            return event.data
        for number in range(min(event.seq // EVENTS, len(self._chunks)), -1, -1):
            values = self._values(number)
            end = min(len(values), (event.seq - number * EVENTS) * WIDTH)
            for start in range(end - WIDTH, -1, -WIDTH):
                if values[start + 4] == event.id and values[start + 1] in (
                    "send",
                    "duplicate",
                    "corrupt",
                ):
                    return values[start + 6]
        raise LabkitError(f"event {event.seq} ({event.kind}) is not about a message")

    def count(self, time: float) -> int:
        """The number of events up to `time`, in virtual seconds."""
        starts = [chunk.time for chunk in self._chunks] + self._tail[:1]
        number = max(0, bisect_right(starts, time) - 1)
        values = self._decoded(number)
        events = range(len(values) // WIDTH)
        return number * EVENTS + bisect_right(events, time, key=lambda event: values[event * WIDTH])

    def at(self, time: float) -> ClusterState:
        """The state of the cluster after all events up to `time`, in virtual seconds."""
        return self.after(self.count(time) - 1)

    def after(self, seq: int) -> ClusterState:
        """The state of the cluster just after the event `seq`, or the initial state for -1.

        It is replayed from the nearest checkpoint; there is one every 2,000 events. Raises
        IndexError if out of range.
        """
        if not -1 <= seq < len(self):
            raise IndexError(f"event {seq} of a trace of {len(self)} events")
        while len(self._checkpoints) * CHECKPOINT_INTERVAL <= seq + 1:
            place = len(self._checkpoints) * CHECKPOINT_INTERVAL
            self._checkpoints.append(
                self._follow(self._checkpoints[-1], place - CHECKPOINT_INTERVAL, place)
                if place
                else ClusterState()
            )
        kept = (seq + 1) // CHECKPOINT_INTERVAL
        moment = self._follow(self._checkpoints[kept], kept * CHECKPOINT_INTERVAL, seq + 1)
        moment.event = self[seq] if seq >= 0 else None
        return moment

    def _follow(self, moment: ClusterState, start: int, stop: int) -> ClusterState:
        """The moment after the events start to stop."""
        moment = moment.copy()
        while start < stop:
            number = min(start // EVENTS, len(self._chunks))
            values = self._decoded(number)
            first = number * EVENTS
            end = min(stop, first + len(values) // WIDTH)
            for seq, place in enumerate(
                range((start - first) * WIDTH, (end - first) * WIDTH, WIDTH), start
            ):
                if values[place + 1] in CHANGING:
                    moment.apply(Event(seq, *values[place : place + WIDTH]))
            start = end
        return moment

    def mark(self, seq: int, label: str, kind: str = "violation") -> None:
        """Put a `label` of this `kind` on the event `seq`, for the animation's timeline.

        Raises IndexError.
        """
        self.marks.append({"seq": seq, "time": self[seq].time, "label": label, "kind": kind})

    def digest(self) -> str:
        """SHA-256 (hex) of the whole trace.

        The same code, seed and faults give the same digest in every process.
        """
        put_away = len(self._chunks)
        while (self._hashed - put_away + 1) * _CHUNK <= len(self._tail):
            start = (self._hashed - put_away) * _CHUNK
            self._hash.update(_encoded(self._tail[start : start + _CHUNK]))
            self._hashed += 1
        digest = self._hash.copy()
        rest = self._tail[(self._hashed - put_away) * _CHUNK :]
        if rest:
            digest.update(_encoded(rest))
        return digest.hexdigest()

    def header(self) -> dict[str, Any]:
        """The JSON form without its events."""
        head: dict[str, Any] = {
            "format": FORMAT,
            "version": VERSION,
            "title": self.title,
            "seed": self.seed,
        }
        head |= {"nodes": list(self.nodes), "edges": self.edges, "now": self.now}
        if self.joined:
            head["joined"] = self.joined
        if self.drawn:
            head["drawn"] = self.drawn
        if self.marks:
            head["marks"] = self.marks
        return head

    def columns(self, start: int = 0, stop: int | None = None) -> dict[str, list[Any]]:
        """The events from `start` up to `stop` as JSON data, with one list for each of the seven
        values.
        """
        stop = len(self) if stop is None else min(stop, len(self))
        part = self._values_between(start, stop)
        columns = {name: part[index::WIDTH] for index, name in enumerate(COLUMNS)}
        columns["data"] = [plain(data) for data in columns["data"]]
        return columns

    def document(self) -> dict[str, Any]:
        """The whole trace as JSON data."""
        return self.header() | {"events": self.columns()}

    @classmethod
    def from_document(cls, document: dict[str, Any]) -> Trace:
        """The trace that `document()` described.

        Messages are dicts with their class name under "$".

        Raises LabkitError if it is not a labkit trace.
        """
        trace = empty_trace(document)
        columns = document["events"]
        for values in zip(*(columns[name] for name in COLUMNS), strict=True):
            trace.record(values)
        compact(trace)
        return trace

    def save(self, path: str | Path, **page: Any) -> None:
        """Write the trace to `path` as JSON lines: the header, then one array for each event
        (docs/trace.md).

        If the name ends in .html, write a standalone page that plays the run. page: options of
        `labkit.view.Replay`, as in `trace.save("run.html", views=["logs"])`. Raises LabkitError if
        they are given for another kind of file.
        """
        if Path(path).suffix == ".html":
            renderer("replay").Replay(self, **page).save(path)
            return
        if page:
            raise LabkitError(
                f"only an HTML page has {', '.join(page)}: give the file a name that ends in "
                f".html, not {path}"
            )
        from labkit.engine import trace_file

        trace_file.write(self, Path(path))

    @classmethod
    def open(cls, path: str | Path) -> Trace:
        """Read the JSON lines that `save` wrote to `path`.

        Raises LabkitError if the file is missing, was written by a newer labkit, or has an invalid
        line, which the error names.
        """
        from labkit.engine import trace_file

        return trace_file.read(path)

    def __repr__(self) -> str:
        return (
            f"<Trace of {len(self)} events, {self.now:g} s, {len(self.nodes)} nodes, seed "
            f"{self.seed}>"
        )


def empty_trace(header: Any) -> Trace:
    """Return a trace without events that has this `Trace.header`.

    Raises:
        LabkitError: The header is incomplete, or its format or version is not supported.
    """
    _check_header(header)
    joined = tuple(header.get("joined", ()))
    initial = tuple(id for id in header["nodes"] if id not in joined)

    # The digest covers only the initial nodes, so the others are added afterwards.
    trace = Trace(title=header["title"], seed=header["seed"], nodes=initial, edges=header["edges"])
    trace.nodes = initial + joined
    trace.joined = joined
    trace.now = header["now"]
    trace.marks = list(header.get("marks", []))
    trace.drawn = dict(header.get("drawn", {}))
    return trace


def _check_header(header: Any) -> None:
    if not isinstance(header, dict) or header.get("format") != FORMAT:
        raise LabkitError(
            "this is not a labkit trace: its first object is missing {'format': 'labkit-trace'}"
        )

    version = header.get("version")
    if version != VERSION:
        problem = f"this trace has version {version!r}; this labkit reads version {VERSION}"
        if isinstance(version, int) and version > VERSION:
            problem += ": it was written by a newer version, so update labkit to read it"
        raise LabkitError(problem)

    missing = [name for name in ("title", "seed", "nodes", "edges", "now") if name not in header]
    if missing:
        raise LabkitError(f"the header of this trace is missing {', '.join(missing)}")


def compact(trace: Trace) -> None:
    """Archive the older half of the events in memory, if there are many.

    The event loop calls this periodically. Readers of the trace see no difference.
    """
    if len(trace._tail) < 2 * KEPT * _CHUNK:
        return
    for number in range(KEPT):
        values = trace._tail[number * _CHUNK : (number + 1) * _CHUNK]
        trace._chunks.append(trace._put_away(values))
    del trace._tail[: KEPT * _CHUNK]


def have_same_prefix(first: Trace, second: Trace, count: int) -> bool:
    """Return whether the first `count` events of two traces are equal."""
    if min(len(first), len(second)) < count:
        return False
    for start in range(0, count, EVENTS):
        stop = min(start + EVENTS, count)
        first_values = first._values_between(start, stop)
        second_values = second._values_between(start, stop)
        # Messages are unequal if their class was redefined, but their encodings are still equal.
        if first_values != second_values and _encoded(first_values) != _encoded(second_values):
            return False
    return True


def _plainly(values: list[Any]) -> bytes | None:
    """The values encoded, or None if they cannot be read back from that: a dict whose keys are no
    strings has no order of its own.
    """
    try:
        return _encode(values)
    except (TypeError, OverflowError):
        return None


def _encoded(values: list[Any]) -> bytes:
    data = _plainly(values)
    return _encode([plain(value) for value in values]) if data is None else data


def _tag(kind: type) -> str:
    """By what name an encoded message says of which class it is."""
    return str(kind.__struct_config__.tag)  # type: ignore[attr-defined]
