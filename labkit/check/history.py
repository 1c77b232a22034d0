"""Histories: what clients asked of a system and what they were told, as plain data.

A history is a list of events in the order in which they happened. An event is a dict, and a line of
JSON in a file, of the shape that Jepsen uses (Kingsbury, jepsen-io/jepsen)::

    {"process": "c1", "type": "invoke", "f": "cas", "key": "x", "value": [1, 2], "time": 0.5}
    {"process": "c1", "type": "ok", "f": "cas", "key": "x", "value": [1, 2], "result": false, "time": 0.7}

| key | meaning |
|---|---|
| process | who asked: one request at a time. A process whose outcome was unknown may go on |
| type | "invoke"; then "ok", "fail" (it did not happen), or "info" (nobody knows whether it did, or will) |
| f | what was asked: "read", "write", "cas", "append", "enqueue", "acquire", "txn", …; a transaction needs none |
| key | the object, where there are several; the processes and the keys are strings or numbers |
| value | of an invoke: the argument ("cas": [old, new]); of an ok: what was read, if something was |
| result | of an ok: what was returned, where that is not its value (of "cas": false or 0 if the comparison failed) |
| time | for the reader and the picture only: the order of the events is what counts |

Values and keys compare as in JSON: 1 and 1.0 are the same, 1 and true are not.

A transaction has "f": "txn", and its value is a list of ["r", key, value read], ["w", key, value]
and ["append", key, value]. Faults are events of the process "nemesis"
(`labkit.check.fault_periods`). A small history of reads and writes can be drawn as text instead
(`labkit.check.notation`).
"""

from __future__ import annotations

import copy
import gzip
import json
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any

from labkit.check.fault_periods import TRACE_KINDS, FaultPeriod, fault_periods, nemesis_events
from labkit.check.history_files import read
from labkit.check.notation import events_of, text_of
from labkit.check.operation import READS, Op, freeze
from labkit.check.pairing import pair
from labkit.check.runner import collector_paused
from labkit.check.semantics import Meaning, by_name
from labkit.display import Displayable
from labkit.engine.trace import Trace
from labkit.engine.values import plain
from labkit.errors import LabkitError

if TYPE_CHECKING:
    from labkit.cluster import Cluster

SHOWN = 12  # operations of a history on a terminal


class History(Displayable):
    """The operations of a system's clients. Iteration yields them (`Op`) in order of invocation.

    events: dicts as in the module's table, or a text diagram. independent: whether each value is a
    pair [key, value], as in Jepsen's independent workloads and Maelstrom's lin-kv. None assumes so
    if no event has a key and even reads are invoked with pairs. initial: the value of every key
    before the first operation, or, for transactions, a dict of the keys that have one.

    Raises LabkitError, naming the event, if the history is malformed.
    """

    from_jepsen = False  # whether it was read from a file in one of Jepsen's formats

    def __init__(
        self,
        events: Iterable[dict[str, Any]] | str,
        *,
        independent: bool | None = None,
        initial: Any = None,
    ):
        self.initial = initial
        self._place: tuple[str, Sequence[int]] | None = None
        self._take(events_of(events) if isinstance(events, str) else list(events), independent)

    @classmethod
    def open(
        cls, path: str | Path, *, independent: bool | None = None, initial: Any = None
    ) -> History:
        """Read the file `path`, or standard input for "-": JSON, EDN or Jepsen's text log,
        compressed with gzip or not.

        independent, initial: as for `History`; `initial` replaces that of a saved history. Raises
        LabkitError, naming an invalid line.
        """
        history = cls.__new__(cls)
        name = "standard input" if str(path) == "-" else str(path)
        with collector_paused():
            events, lines, history.from_jepsen = read(path, name)
        saved = None
        if events and isinstance(events[0], dict) and list(events[0]) == ["initial"]:
            saved = events[0]["initial"]
            events = events[1:]
            lines = lines[1:]
        history.initial = saved if initial is None else initial
        history._place = (name, lines)
        history._take(events, independent)
        return history

    def _take(self, events: list[Any], independent: bool | None) -> None:
        with collector_paused():
            self.events = events
            self._independent = independent
            self.operations: list[Op] = pair(events, self.place, independent)

    @cached_property
    def faults(self) -> list[FaultPeriod]:
        """The faults that the nemesis injected, in order."""
        return fault_periods(self.events)

    def initial_value(self, key: Any) -> Any:
        """What a key holds before the first operation; None for nothing.

        In a dict, "1" also names the key 1.
        """
        initial = self.initial
        return freeze(
            initial.get(key, initial.get(str(key))) if isinstance(initial, dict) else initial
        )

    def with_unknown_nil(self) -> History:
        """The same history as Knossos reads it: a read that returned nil does not say what it saw."""
        nil = {
            op.completed
            for op in self
            if op.f in ("read", "get") and op.type == "ok" and op.result is None
        }
        other = copy.copy(self)
        events = [
            event | {"type": "info"} if number in nil else event
            for number, event in enumerate(self.events)
        ]
        other._take(events, self._independent)
        return other

    def place(self, number: int) -> str:
        """Where an event is, by its number, in words: "event 3", or "h.jsonl, line 4"."""
        return (
            f"event {number}"
            if self._place is None
            else f"{self._place[0]}, line {self._place[1][number]}"
        )

    @classmethod
    def of(
        cls, run: Cluster | Trace, meaning: Meaning = by_name, *, initial: Any = None
    ) -> History:
        """The history of the clients of `run`, a cluster or a trace, with its partitions, crashes,
        pauses and cuts.

        meaning: maps a request and its reply to an operation; the default uses their class and
        field names (`labkit.check.semantics.by_name`). initial: as for `History`. Raises
        LabkitError for a request that `meaning` cannot interpret, and for a cluster without a
        trace.
        """
        trace = run if isinstance(run, Trace) else run.trace
        if not isinstance(run, Trace) and run.history and not len(trace):
            raise LabkitError(
                "this cluster records no trace, so it has no history: create it without trace=False"
            )
        replies = {(event.node, event.id): event for event in trace.select("ok", "info")}
        meant: dict[tuple[Any, Any], dict[str, Any] | None] = {}
        events: list[dict[str, Any]] = []
        for event in trace.select("invoke", "ok", "info", *TRACE_KINDS):
            if event.kind in TRACE_KINDS:
                events += nemesis_events(event)
                continue
            call = (event.node, event.id)
            if event.kind == "invoke":
                reply = replies.get(call)
                meant[call] = meaning(
                    event.data, reply.data if reply and reply.kind == "ok" else None
                )
            said = meant.get(call)
            if said is None:
                continue
            line = {"process": event.node, "type": event.kind, "time": event.time}
            line |= {name: plain(said[name]) for name in ("f", "key", "value") if name in said}
            if event.kind == "ok":
                line["type"] = said.get("type", "ok")
                if line["type"] == "ok" and "result" in said:
                    line["value" if line["f"] in READS or line["f"] == "txn" else "result"] = plain(
                        said["result"]
                    )
            events.append(line)
        return cls(events, independent=False, initial=initial)

    def drawing(self) -> str:
        """The history as text, a line for each client.

        Raises LabkitError if it has more than reads and writes.
        """
        return text_of(self)

    def save(self, path: str | Path) -> None:
        """Write the history, its faults and initial values to `path` as JSON lines; gzipped if it
        ends in .gz.
        """
        header = [] if self.initial is None else [{"initial": self.initial}]
        data = "".join(json.dumps(plain(line)) + "\n" for line in [*header, *self.events]).encode()
        Path(path).write_bytes(gzip.compress(data, mtime=0) if str(path).endswith(".gz") else data)

    def __iter__(self) -> Iterator[Op]:
        return iter(self.operations)

    def __len__(self) -> int:
        return len(self.operations)

    def __repr__(self) -> str:
        processes = len({op.process for op in self.operations})
        return f"<History of {len(self)} operations by {processes} processes>"

    def _as_html(self) -> str:
        from labkit.check.diagram import MOST, figure, picture
        from labkit.check.timeline_picture import STATUS, draw

        words = f"{len(self)} operations by {len({op.process for op in self.operations})} processes"
        if len(self) <= MOST and not self.faults:
            return figure(picture(self.operations), words)
        return figure(draw(self, {op: STATUS[op.type] for op in self}, [], words), words)

    def _as_text(self) -> str:
        more = [f"  … and {len(self) - SHOWN} more"] if len(self) > SHOWN else []
        return "\n".join([repr(self), *(f"  {op}" for op in self.operations[:SHOWN]), *more])
