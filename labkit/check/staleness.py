"""Lost writes and stale reads, counted without a search.

A read *misses* a write if the write was acknowledged, or seen by another read, before the read
began, and the read returns a state from before the write. No linearizable history has such a read.
The *final reads* of a key are each process's last, among those that began after the last
acknowledged write of the history and not during a partition. An acknowledged write is *lost* if all
final reads miss it. A read is *stale* if it misses a write that is not lost.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterator
from math import inf
from typing import Any

from labkit.check.history import History
from labkit.check.operation import Op

READS = ("read", "get")
ADDITIONS = ("add", "append")
WRITES = (*ADDITIONS, "write", "put", "cas", "delete", "remove")
Missed = Iterator[tuple[Op, list[Op]]]


class Staleness:
    """What the reads of a history missed.

    acknowledged: the writes that succeeded. missed: for each answered read, the writes that it
    missed. final: the final reads of each key. lost: the lost writes. stale: for each stale read,
    the first write that makes it so.
    """

    def __init__(self, history: History):
        by_key: dict[Any, list[Op]] = {}
        for op in history:
            if op.type != "fail" and op.result is not False:  # False: a cas that changed nothing
                by_key.setdefault(op.key, []).append(op)
        self.acknowledged = [
            op for op in history if op.f in WRITES and op.type == "ok" and op.result is not False
        ]
        self.missed: dict[Op, list[Op]] = {}
        self.final: dict[Any, list[Op]] = {}
        quiet = max(map(_end, self.acknowledged), default=-1)
        partitions = [
            (fault.start, fault.end or inf) for fault in history.faults if fault.kind == "partition"
        ]
        for key, ops in by_key.items():
            reads = [op for op in ops if op.f in READS and op.type == "ok"]
            writes = [o for o in ops if o.f in WRITES]
            if any(op.f not in (*READS, *WRITES, "contains") for op in ops):
                # the effect of such an operation is not known
                self.missed |= {read: [] for read in reads}
            elif any(op.f in ADDITIONS for op in writes):
                self.missed.update(_missed_additions(writes, reads))
            else:
                self.missed.update(_missed_overwrites(writes, reads, history.initial_value(key)))
            late = [
                op
                for op in reads
                if op.invoked > quiet and not any(a < op.invoked < b for a, b in partitions)
            ]
            self.final[key] = list({read.process: read for read in late}.values())
        self.lost = self._lost(bool(history.faults))
        lost = set(self.lost)
        firsts = (
            (read, next((w for w in self.missed.get(read, ()) if w not in lost), None))
            for read in history
        )
        self.stale = {read: write for read, write in firsts if write is not None}

    def _lost(self, faults: bool) -> list[Op]:
        """Unless a later write has survived, a missed write may be merely late.

        It is taken to be, if all its final readers have lagged before, or if it is a register's and
        there was no fault.
        """
        lagged = set()
        before: dict[Any, list[Op]] = {}
        for read, writes in self.missed.items():
            if not set(before.get((read.process, read.key), ())) <= set(writes):
                lagged.add(read.process)
            before[read.process, read.key] = writes
        misses = Counter(
            write for reads in self.final.values() for read in reads for write in self.missed[read]
        )
        checked = [write for write in self.acknowledged if self.final[write.key]]
        newest = max((write.invoked for write in checked if not misses[write]), default=-1)

        def may_be_late(write: Op) -> bool:
            lagging = all(read.process in lagged for read in self.final[write.key])
            return _end(write) > newest and (lagging or not (faults or write.f in ADDITIONS))

        return [
            write
            for write in checked
            if misses[write] == len(self.final[write.key]) and not may_be_late(write)
        ]


def lost_writes(history: History) -> list[Op]:
    """The acknowledged writes in `history` that all final reads miss, in order of invocation.

    Only reads that begin after the last acknowledged write can show a loss, so end a workload with
    one for each key.
    """
    return Staleness(history).lost


def stale_reads(history: History) -> list[Op]:
    """The reads in `history`, in order, that miss a write which had taken effect before they began
    and is not lost.
    """
    return list(Staleness(history).stale)


def _end(op: Op) -> float:
    return inf if op.completed is None else op.completed


def _missed_additions(writes: list[Op], reads: list[Op]) -> Missed:
    """Sets, lists and strings: a read misses what it does not contain, unless that may have been
    removed.
    """
    additions = [op for op in writes if op.f in ADDITIONS]
    others = [op for op in writes if op.f not in ADDITIONS]
    times = Counter(op.value for op in additions)
    seen: dict[Any, float] = {}
    for read in sorted(reads, key=_end, reverse=True):
        seen |= dict.fromkeys(
            read.result if isinstance(read.result, tuple | frozenset) else (), _end(read)
        )
    spans = []  # from when, and until when, each addition has to be visible
    for op in additions:
        undoing = (
            o
            for o in others
            if _end(o) > op.invoked and (o.f not in ("remove", "delete") or _removes(o, op))
        )
        shown = seen.get(op.value, inf) if times[op.value] == 1 and not others else inf
        since = min(_end(op), shown if shown > op.invoked else inf)
        spans.append((op, since, min((other.invoked for other in undoing), default=inf)))
    for read in reads:
        got = () if read.result is None else read.result
        end = _end(read)
        due = [op for op, since, until in spans if since < read.invoked and end < until]
        if isinstance(got, tuple | frozenset):
            elements = set(got)
            yield read, [op for op in due if op.value not in elements]
        else:  # a string, or a counter
            yield read, [op for op in due if isinstance(got, str) and str(op.value) not in got]


def _removes(removal: Op, addition: Op) -> bool:
    return removal.value is None or removal.value == addition.value or addition.f == "append"


def _missed_overwrites(writes: list[Op], reads: list[Op], initial: Any) -> Missed:
    """Registers: a read misses the writes that began after every possible source of its value had
    taken effect.
    """
    sources: dict[Any, list[Op]] = {}
    for op in writes:
        value = op.value[-1] if op.f == "cas" and isinstance(op.value, tuple) else op.value
        for one in (None, "") if op.f in ("delete", "remove") else (value,):
            sources.setdefault(one, []).append(op)
    at_first = (None, "", initial)
    known = {op: _end(op) for op in writes}  # by when each has taken effect
    for read in reads:
        source, *rivals = sources.get(read.result) or [read, read]
        if not rivals and read.result not in at_first and source.invoked < _end(read):
            known[source] = min(known[source], _end(read))
    starts = [op.invoked for op in writes]
    for read in reads:
        possible = [known[op] for op in sources.get(read.result, ()) if op.invoked < _end(read)]
        since = max(possible, default=-1 if read.result in at_first else inf)
        later = writes[bisect_right(starts, since) : bisect_left(starts, read.invoked)]
        yield read, [op for op in later if known[op] < read.invoked]
