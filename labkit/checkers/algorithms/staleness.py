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
from collections.abc import Callable, Iterator
from math import inf
from typing import Any

from labkit.checkers.algorithms.review import doubt_about_order
from labkit.checkers.histories.history import History
from labkit.checkers.histories.operation import REGISTER_READS, Op, completion_index
from labkit.errors import Undecided

ADDITIONS = ("add", "append")
_REMOVALS = ("delete", "remove")
_WRITES = (*ADDITIONS, *_REMOVALS, "write", "put", "cas")
_KNOWN_OPERATIONS = (*REGISTER_READS, *_WRITES, "contains")
# What a read of a missing key can return.
_ABSENT_VALUES = (None, "")

# Each read, with the writes that it missed.
_MissedWrites = Iterator[tuple[Op, list[Op]]]


class Staleness:
    """The writes that the reads of a history missed.

    Attributes:
        acknowledged: The writes that succeeded.
        missed: For each successful read, the writes that it missed.
        final_reads: The final reads of each key.
        lost: The lost writes.
        stale: For each stale read, the first write that it missed and that is not lost.
    """

    def __init__(self, history: History):
        # The result False marks a cas that changed nothing.
        effective_ops = [op for op in history if op.type != "fail" and op.result is not False]
        self.acknowledged = [op for op in effective_ops if op.f in _WRITES and op.type == "ok"]
        operations_by_key: dict[Any, list[Op]] = {}
        for op in effective_ops:
            operations_by_key.setdefault(op.key, []).append(op)

        self.missed: dict[Op, list[Op]] = {}
        self.final_reads: dict[Any, list[Op]] = {}
        last_write_end = max(map(completion_index, self.acknowledged), default=-1)
        for key, operations in operations_by_key.items():
            reads = [op for op in operations if op.f in REGISTER_READS and op.type == "ok"]
            self.missed.update(_missed_writes(operations, reads, history.initial_value(key)))
            late_reads = [
                read
                for read in reads
                if read.invoked > last_write_end and not _began_during_partition(read, history)
            ]
            self.final_reads[key] = list({read.process: read for read in late_reads}.values())

        self.lost = self._find_lost_writes(has_faults=bool(history.faults))
        self.stale = self._find_stale_reads(history)

    def _find_lost_writes(self, *, has_faults: bool) -> list[Op]:
        """Return the writes that all final reads miss, except those that may merely be late.

        A write can be late only if no later write has survived. It is then given the benefit of the
        doubt if all its final readers have lagged before, or if it overwrites a register and the
        history has no faults.
        """
        miss_counts: Counter[Op] = Counter()
        for reads in self.final_reads.values():
            for read in reads:
                miss_counts.update(self.missed[read])
        checked_writes = [write for write in self.acknowledged if self.final_reads[write.key]]
        survivors = [write for write in checked_writes if miss_counts[write] == 0]
        last_survivor_start = max((write.invoked for write in survivors), default=-1)
        lagging_processes = self._lagging_processes()

        def may_be_late(write: Op) -> bool:
            if completion_index(write) < last_survivor_start:
                return False
            if all(read.process in lagging_processes for read in self.final_reads[write.key]):
                return True
            return not has_faults and write.f not in ADDITIONS

        return [
            write
            for write in checked_writes
            if miss_counts[write] == len(self.final_reads[write.key]) and not may_be_late(write)
        ]

    def _lagging_processes(self) -> set[Any]:
        """Return the processes that missed a write in one read, and no longer did in the next."""
        lagging_processes = set()
        previously_missed: dict[Any, set[Op]] = {}  # by process and key
        for read, writes in self.missed.items():
            missed_writes = set(writes)
            if not missed_writes.issuperset(previously_missed.get((read.process, read.key), ())):
                lagging_processes.add(read.process)
            previously_missed[read.process, read.key] = missed_writes
        return lagging_processes

    def _find_stale_reads(self, history: History) -> dict[Op, Op]:
        lost = set(self.lost)
        missed_write_by_read = {}
        for op in history:
            for write in self.missed.get(op, ()):
                if write not in lost:
                    missed_write_by_read[op] = write
                    break
        return missed_write_by_read


def lost_writes(history: History) -> list[Op]:
    """Return the acknowledged writes that all final reads miss, in order of invocation.

    Only reads that begin after the last acknowledged write can show a loss, so end a workload with
    a read of each key.

    Raises:
        Undecided: The times contradict the order of the events, and sorting changes the count.
    """
    return _find_in_either_order(history, lambda history: Staleness(history).lost)


def stale_reads(history: History) -> list[Op]:
    """Return the reads that miss a write which had taken effect before they began, in order.

    Missing a lost write (see `lost_writes`) does not make a read stale.

    Raises:
        Undecided: As for `lost_writes`.
    """
    return _find_in_either_order(history, lambda history: list(Staleness(history).stale))


def _find_in_either_order(history: History, find: Callable[[History], list[Op]]) -> list[Op]:
    operations = find(history)
    if doubt := doubt_about_order(history, len(operations), lambda other: len(find(other))):
        raise Undecided(doubt)
    return operations


def _began_during_partition(op: Op, history: History) -> bool:
    return any(
        fault.kind == "partition" and fault.start < op.invoked < (fault.end or inf)
        for fault in history.faults
    )


def _missed_writes(operations: list[Op], reads: list[Op], initial: Any) -> _MissedWrites:
    """Find the writes that each read of one key missed."""
    if any(op.f not in _KNOWN_OPERATIONS for op in operations):
        # An operation of unknown meaning could explain any result.
        return ((read, []) for read in reads)

    writes = [op for op in operations if op.f in _WRITES]
    if any(write.f in ADDITIONS for write in writes):
        return _missed_additions(writes, reads)
    return _missed_overwrites(writes, reads, initial)


def _missed_additions(writes: list[Op], reads: list[Op]) -> _MissedWrites:
    """For a set, list or string: a read misses what it lacks, unless that may have been removed."""
    periods = _visibility_periods(writes, reads)
    for read in reads:
        end = completion_index(read)
        expected_additions = [
            op for op, since, until in periods if since < read.invoked and end < until
        ]
        result = () if read.result is None else read.result
        if isinstance(result, tuple | frozenset):
            elements = set(result)
            yield read, [op for op in expected_additions if op.value not in elements]
        elif isinstance(result, str):
            yield read, [op for op in expected_additions if str(op.value) not in result]
        else:
            yield read, []  # A counter does not show which additions it includes.


def _visibility_periods(writes: list[Op], reads: list[Op]) -> list[tuple[Op, float, float]]:
    """Return each addition with the event indices between which every read must show it."""
    additions = [op for op in writes if op.f in ADDITIONS]
    other_writes = [op for op in writes if op.f not in ADDITIONS]
    times_added = Counter(op.value for op in additions)

    # For each element, the completion of the first read that showed it.
    first_seen_at: dict[Any, float] = {}
    for read in sorted(reads, key=completion_index, reverse=True):
        if isinstance(read.result, tuple | frozenset):
            first_seen_at |= dict.fromkeys(read.result, completion_index(read))

    periods = []
    for addition in additions:
        visible_from = completion_index(addition)
        # A read proves that the addition has taken effect only if nothing else can have put the
        # element there.
        seen_at = first_seen_at.get(addition.value, inf)
        if times_added[addition.value] == 1 and not other_writes and seen_at > addition.invoked:
            visible_from = min(visible_from, seen_at)
        visible_until = min(
            (op.invoked for op in other_writes if _may_undo(op, addition)), default=inf
        )
        periods.append((addition, visible_from, visible_until))
    return periods


def _may_undo(write: Op, addition: Op) -> bool:
    """Return whether a write may take effect after an addition, and remove what that added."""
    if completion_index(write) < addition.invoked:
        return False
    removes_one_element = write.f in _REMOVALS and write.value is not None and addition.f == "add"
    return not removes_one_element or write.value == addition.value


def _missed_overwrites(writes: list[Op], reads: list[Op], initial: Any) -> _MissedWrites:
    """For a register: a read misses the writes that began after its value had been written.

    If several writes have that value, the one that may have taken effect last counts.
    """
    writes_by_value: dict[Any, list[Op]] = {}
    for write in writes:
        for value in _values_left_by(write):
            writes_by_value.setdefault(value, []).append(write)
    initial_values = (*_ABSENT_VALUES, initial)

    # A write has taken effect once it is acknowledged, or a read has seen a value only it wrote.
    effect_known_at = {write: completion_index(write) for write in writes}
    for read in reads:
        sources = writes_by_value.get(read.result, [])
        end = completion_index(read)
        if len(sources) == 1 and read.result not in initial_values and sources[0].invoked < end:
            effect_known_at[sources[0]] = min(effect_known_at[sources[0]], end)

    write_starts = [write.invoked for write in writes]
    for read in reads:
        end = completion_index(read)
        sources = [write for write in writes_by_value.get(read.result, ()) if write.invoked < end]
        if sources:
            written_at = max(effect_known_at[source] for source in sources)
        elif read.result in initial_values:
            written_at = -1
        else:
            written_at = inf  # Nobody wrote this value, so nothing is known to be newer.
        newer_writes = writes[
            bisect_right(write_starts, written_at) : bisect_left(write_starts, read.invoked)
        ]
        yield read, [write for write in newer_writes if effect_known_at[write] < read.invoked]


def _values_left_by(write: Op) -> tuple[Any, ...]:
    """Return what a read of a register may return directly after this write."""
    if write.f in _REMOVALS:
        return _ABSENT_VALUES
    if write.f == "cas" and isinstance(write.value, tuple):
        return (write.value[-1],)
    return (write.value,)
