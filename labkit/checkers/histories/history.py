"""Histories: the requests that clients made and the responses they got, as plain data.

A history is a list of events in the order in which they happened. An event is a dict, or a line of
JSON in a file, in the format of Jepsen (Kingsbury, jepsen-io/jepsen)::

    {"process": "c1", "type": "invoke", "f": "cas", "key": "x", "value": [1, 2], "time": 0.5}
    {"process": "c1", "type": "ok", "f": "cas", "key": "x", "result": false, "time": 0.7}

Its entries are:

- `process`: The client, a string or an integer. It makes one request at a time, but may continue
  after a request whose outcome is unknown.
- `type`: "invoke" for a request. Its completion is "ok", "fail" (it did not take effect), or "info"
  (it is unknown whether it did or will).
- `f`: The operation, such as "read", "write", "cas", "append", "enqueue", "acquire" or "txn". A
  transaction may omit it.
- `key`: The object, a string or a number, if there are several objects.
- `value`: In an invocation, the argument, which is [old, new] for "cas". In an "ok", the value that
  was read, if any.
- `result`: In an "ok", the return value if it differs from `value`. For "cas", false or 0 means
  that the comparison failed.
- `time`: Seconds, or nanoseconds if the times are large integers. The checkers go by the order of
  the events. If the times contradict it and sorting changes the verdict, the verdict is unknown.

Values and keys compare as in JSON: 1 and 1.0 are the same, but 1 and true are not.

A transaction has "f": "txn", and its value is a list of ["r", key, value read], ["w", key, value]
and ["append", key, value]. A small history of reads and writes can be drawn as text instead
(`labkit.checkers.histories.notation`).

A fault is an event of the process "nemesis", with the nodes as its `value` and an optional `label`
for the picture. Its `f` decides which later event ends it:

- "partition" lasts until "heal", or the next "partition".
- "crash" lasts until "restart", and "pause" until "resume".
- "start-X" lasts until "stop-X".
- Jepsen's "start" lasts until "stop", and its "kill" until "start".
- Any other fault has no duration, and is drawn as a line.
"""

from __future__ import annotations

import copy
import gzip
import json
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any

from labkit.checkers.histories.event_order import find_time_leap
from labkit.checkers.histories.fault_periods import (
    TRACE_KINDS,
    FaultPeriod,
    fault_periods,
    nemesis_events,
)
from labkit.checkers.histories.history_files import read_history_file
from labkit.checkers.histories.notation import format_diagram, parse_diagram
from labkit.checkers.histories.operation import REGISTER_READS, Op, freeze
from labkit.checkers.histories.pairing import pair_events
from labkit.checkers.histories.runner import collector_paused
from labkit.checkers.histories.semantics import Meaning, by_name, history_event
from labkit.checkers.histories.tally import tally_history
from labkit.client import Operation
from labkit.display import Displayable
from labkit.engine.data.values import plain
from labkit.engine.trace.descriptions import count_of
from labkit.engine.trace.trace import Trace
from labkit.errors import LabkitError, writable_suffix

if TYPE_CHECKING:
    from labkit.cluster import Cluster

_FORMATS = {
    ".json": "JSON lines",
    ".jsonl": "the same",
    ".json.gz": "compressed",
    ".jsonl.gz": "the same",
}

_MAX_PRINTED_OPERATIONS = 12


class NotAHistory(LabkitError):
    """A checker got a trace, or some other object, in place of a history."""


class History(Displayable):
    """The operations of a system's clients. Iteration yields each `Op` in order of invocation.

    Args:
        events: Events in Jepsen's format (see `labkit.checkers.histories.history`), a text diagram,
            or operations from `cluster.history`, which `by_name` interprets.
        independent: Whether each value is a pair [key, value], as in Jepsen's independent
            workloads and Maelstrom's lin-kv. By default, this is assumed if no event has a key and
            even reads are invoked with pairs. A mixture of pairs and other values is refused.
        initial: The value of every key before the first operation. For transactions, it can be a
            dict of the keys that have one.

    Attributes:
        events: The events, as dicts.
        operations: The operations, in order of invocation.
        time_leap: Where the times contradict the order of the events, as text, or "".
        from_jepsen: Whether the history was read from a file in one of Jepsen's formats.

    Raises:
        LabkitError: The history is malformed. The message names the event.

    Example:
        >>> from labkit.checkers import History
        >>> history = History([
        ...     {"process": "c1", "type": "invoke", "f": "write", "key": "x", "value": 1},
        ...     {"process": "c2", "type": "invoke", "f": "read", "key": "x"},
        ...     {"process": "c1", "type": "ok"},
        ...     {"process": "c2", "type": "ok", "value": 1},
        ... ])
        >>> [str(op) for op in history]
        ['c1: write(x, 1)', 'c2: read(x) -> 1']
    """

    from_jepsen = False

    # For a history that was read from a file: its name, and the line number of each event.
    _file_name: str | None = None
    _line_numbers: Sequence[int] = ()

    def __init__(
        self,
        events: Iterable[dict[str, Any]] | Iterable[Operation] | str,
        *,
        independent: bool | None = None,
        initial: Any = None,
    ):
        self.initial = initial
        self.independent = independent
        if isinstance(events, Trace) or not isinstance(events, Iterable):
            raise NotAHistory(
                f"a {type(events).__name__} is not a history: pass cluster.history, or "
                "History.of(trace)"
            )
        items: list[Any] = parse_diagram(events) if isinstance(events, str) else list(events)
        if items and all(isinstance(item, Operation) for item in items):
            self.independent = False
            items = _events_of_operations(items)
        self._set_events(items)

    @classmethod
    def open(
        cls, path: str | Path, *, independent: bool | None = None, initial: Any = None
    ) -> History:
        """Read a history from a file of JSON, EDN or Jepsen's text log, which may be gzipped.

        The content decides the format:

        - JSON: one object a line, or one array.
        - EDN: one map after another, or one vector or list. Keywords become strings, and tags such
          as `#jepsen.history.Op` are dropped.
        - Jepsen's `history.txt` or `jepsen.log`. Lines that are not operations are passed over.

        The order of the lines counts, even if times step back a little. In a file of 12 events or
        more, a leap back over half of the history is refused. A completion without `f` has that of
        its invocation. A read of nil is a value like any other; see `with_unknown_nil`.

        Args:
            path: The file, or "-" for standard input.
            independent: As for `History`.
            initial: As for `History`. It replaces the initial values saved in the file.

        Raises:
            LabkitError: The file is unreadable or malformed. The message names the line.
        """
        name = "standard input" if str(path) == "-" else str(path)
        with collector_paused():
            events, line_numbers, from_jepsen = read_history_file(path, name)

        # `save` writes the initial values in a header.
        if events and isinstance(events[0], dict) and list(events[0]) == ["initial"]:
            if initial is None:
                initial = events[0]["initial"]
            events = events[1:]
            line_numbers = line_numbers[1:]

        # The events are set last, so that an error in them can name its line.
        history = cls([], independent=independent, initial=initial)
        history.from_jepsen = from_jepsen
        history._file_name = name
        history._line_numbers = line_numbers
        history._set_events(events)
        return history

    @classmethod
    def of(
        cls, run: Cluster | Trace, meaning: Meaning = by_name, *, initial: Any = None
    ) -> History:
        """Return the history of a run's clients, with its partitions, crashes, pauses and cuts.

        Args:
            run: A cluster or its trace.
            meaning: Maps a request and its reply to an operation (see
                `labkit.checkers.histories.semantics`). The default, `by_name`, goes by their class
                and field names.
            initial: As for `History`.

        Raises:
            LabkitError: `meaning` cannot interpret a request, or the cluster records no trace.
        """
        trace = run if isinstance(run, Trace) else run.trace
        if not isinstance(run, Trace) and run.history and len(trace) == 0:
            raise LabkitError(
                "this cluster records no trace, so it has no history: create it without trace=False"
            )
        return cls(_events_of_trace(trace, meaning), independent=False, initial=initial)

    def _set_events(self, events: list[Any]) -> None:
        self.events = events
        with collector_paused():
            self.operations: list[Op] = pair_events(events, self.place, self.independent)
            self.time_leap = find_time_leap(events, self.operations, self.place)
        tally_history(self.operations)

    @cached_property
    def faults(self) -> list[FaultPeriod]:
        """The faults that the nemesis injected, in order."""
        return fault_periods(self.events)

    def initial_value(self, key: Any) -> Any:
        """Return the value of a key before the first operation, or None if it has none.

        The keys of a JSON object are strings, so in a dict of initial values, "1" also stands for
        the key 1.
        """
        if isinstance(self.initial, dict):
            return freeze(self.initial.get(key, self.initial.get(str(key))))
        return freeze(self.initial)

    def with_unknown_nil(self) -> History:
        """Return a copy in which every read of nil has an unknown result, as Knossos assumes."""
        events = list(self.events)
        for op in self:
            if op.f in REGISTER_READS and op.type == "ok" and op.result is None:
                assert op.completed is not None
                events[op.completed] = events[op.completed] | {"type": "info"}

        history = copy.copy(self)
        history._set_events(events)
        return history

    def place(self, event_index: int) -> str:
        """Describe where the event with this index is: "event 3", or "h.jsonl, line 4"."""
        if self._file_name is None:
            return f"event {event_index}"
        return f"{self._file_name}, line {self._line_numbers[event_index]}"

    def drawing(self) -> str:
        """Return the history as a text diagram, with one line for each client.

        Raises:
            LabkitError: The history has operations other than reads and writes.
        """
        return format_diagram(self)

    def save(self, path: str | Path) -> None:
        """Write the history, with its faults and initial values, as JSON lines.

        Args:
            path: A name that ends in .json or .jsonl. With a further .gz, the file is compressed.

        Raises:
            LabkitError: The name has another suffix.
        """
        suffix = writable_suffix(path, _FORMATS)
        header = [] if self.initial is None else [{"initial": self.initial}]
        lines = [json.dumps(plain(record)) + "\n" for record in [*header, *self.events]]
        data = "".join(lines).encode()
        if suffix.endswith(".gz"):
            data = gzip.compress(data, mtime=0)  # Without a timestamp, equal histories match.
        Path(path).write_bytes(data)

    def __iter__(self) -> Iterator[Op]:
        return iter(self.operations)

    def __len__(self) -> int:
        return len(self.operations)

    def __repr__(self) -> str:
        return f"<History of {self._summary()}>"

    def _summary(self) -> str:
        processes = {op.process for op in self.operations}
        by_whom = "1 process" if len(processes) == 1 else f"{len(processes)} processes"
        return f"{count_of(len(self), 'operation')} by {by_whom}"

    def _as_html(self) -> str:
        from labkit.checkers.histories.diagram import MAX_DRAWN_OPERATIONS, figure, picture
        from labkit.checkers.histories.timeline_picture import default_statuses, draw_timeline

        summary = self._summary()
        if len(self) <= MAX_DRAWN_OPERATIONS and not self.faults:
            svg = picture(self.operations)
        else:
            svg = draw_timeline(self, default_statuses(self), numbered=[], description=summary)
        return figure(svg, summary)

    def _as_text(self) -> str:
        lines = [repr(self), *(f"  {op}" for op in self.operations[:_MAX_PRINTED_OPERATIONS])]
        if len(self) > _MAX_PRINTED_OPERATIONS:
            lines.append(f"  … and {len(self) - _MAX_PRINTED_OPERATIONS} more")
        return "\n".join(lines)


def _events_of_operations(calls: list[Operation]) -> list[dict[str, Any]]:
    """Convert the operations of a cluster's clients to the events of a history."""
    events_by_rank = {}
    for call in calls:
        operation = by_name(call.request, call.reply)
        if operation is None:
            continue
        outcome = operation.get("type", "ok") if call.outcome == "ok" else call.outcome
        events_by_rank[call.ranks[0]] = history_event(
            operation, "invoke", call.client, call.invoked
        )
        if call.completed is not None:
            completion = history_event(operation, outcome, call.client, call.completed)
            events_by_rank[call.ranks[1]] = completion
    return [events_by_rank[rank] for rank in sorted(events_by_rank)]


def _events_of_trace(trace: Trace, meaning: Meaning) -> list[dict[str, Any]]:
    """Convert the client calls and the faults in a trace to the events of a history."""
    # Both dicts are keyed by the client and the number of its call.
    replies = {(event.node, event.id): event.data for event in trace.select("ok")}
    operations: dict[tuple[Any, Any], dict[str, Any] | None] = {}

    events: list[dict[str, Any]] = []
    for event in trace.select("invoke", "ok", "info", *TRACE_KINDS):
        if event.kind in TRACE_KINDS:
            events += nemesis_events(event)
            continue

        call = (event.node, event.id)
        if event.kind == "invoke":
            operations[call] = meaning(event.data, replies.get(call))
        operation = operations.get(call)
        if operation is not None:
            # A reply can also mean that the operation failed, or that its outcome is unknown.
            event_type = operation.get("type", "ok") if event.kind == "ok" else event.kind
            events.append(history_event(operation, event_type, event.node, event.time))
    return events
