"""The four session guarantees (Terry and others 1994, "Session guarantees for weakly consistent
replicated data").

Each says which writes a client knows of. Once it does, its reads must show them, or something
newer:

| guarantee | a client knows of |
|---|---|
| read-your-writes | what it has written |
| monotonic-reads | what it has read |
| monotonic-writes | what was written before a write that it has read, by the same client |
| writes-follow-reads | what was read before a write that it has read, by the client who wrote that |

Of one client's writes to a key, the later one is newer; and with writes-follow-reads, a write is
newer than what its client had read there. Of other writes, a reader may take either to be newer,
but must stick to that.

Terry and others speak of what a server holds: if it has the later write, it has the earlier one
too. A history shows only what clients read, so that is judged when a client who has seen the later
write reads the key of the earlier one.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from labkit.check.operation import Op, show
from labkit.check.runner import Budget
from labkit.errors import BudgetExceeded

GUARANTEES = ("read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads")


class KnownWrite(NamedTuple):
    """A write that a client knows of when it reads: the operations that show why, and how it learnt
    of the write.
    """

    write: Op
    because: tuple[Op, ...]
    learnt: str
    reason: str = ""


class StaleRead(NamedTuple):
    """A read that shows something too old, with the operations that prove it."""

    why: str
    read: Op
    core: tuple[Op, ...]


def first_stale_read(
    operations: list[Op], source: Mapping[Op, Op], guarantee: str, budget: Budget
) -> StaleRead | None:
    """The first read that breaks a session guarantee.

    source: the write that a read shows; none if it shows the initial value. Raises BudgetExceeded
    when the budget is used up.
    """
    processes: dict[Any, list[Op]] = {}
    for op in operations:
        processes.setdefault(op.process, []).append(op)
    newer_for_all = _newer(processes, source, guarantee)
    for mine in processes.values():
        newer = {write: dict(later) for write, later in newer_for_all.items()}
        # the writes to each key that this client knows of
        knows: dict[Any, dict[Op, KnownWrite]] = {}
        for op in mine:
            if not _answered(op):
                continue
            if not _writes(op):
                shown = source.get(op)
                writes = knows.get(op.key, {})
                later = {} if shown is None else _after(shown, newer)
                if not budget.spend(1 + len(writes) + sum(len(newer[write]) for write in later)):
                    raise BudgetExceeded
                if stale := _stale(op, shown, writes, later, newer):
                    return stale
            for known in _learnt(op, processes, source, guarantee):
                there = knows.setdefault(known.write.key, {})
                there.pop(known.write, None)
                there[known.write] = known  # the last is what it learnt last
    return None


def _stale(
    read: Op,
    shown: Op | None,
    knows: Mapping[Op, KnownWrite],
    later: Mapping[Op, tuple[Op, ...]],
    newer: dict[Op, dict[Op, tuple[Op, ...]]],
) -> StaleRead | None:
    """Whether a read shows less than its client knows of.

    If not, what it shows is newer than all that, for it.
    """
    for write, known in reversed(list(knows.items())):
        if write is shown:
            continue
        if shown is None or write in later:
            core = {write, read, *known.because, *later.get(write, ()), *([shown] if shown else ())}
            why = f"{known.learnt}, and then read {value(read)}, which is older{known.reason}."
            return StaleRead(why, read, tuple(sorted(core, key=lambda op: op.invoked)))
        newer[write].setdefault(shown, (read, *known.because))
    return None


def value(op: Op) -> str:
    """What an operation wrote or read, as "x = 1"."""
    what = show(op.value if _writes(op) else op.result)
    return what if op.key is None else f"{show(op.key)} = {what}"


def _learnt(
    op: Op, processes: Mapping[Any, list[Op]], source: Mapping[Op, Op], guarantee: str
) -> Iterator[KnownWrite]:
    """The writes that a client knows of because of one operation of its own."""
    seen = source.get(op)
    if guarantee == "read-your-writes":
        if _writes(op):
            yield KnownWrite(op, (), f"{op.process} wrote {value(op)}")
    elif seen is not None and guarantee == "monotonic-reads":
        yield KnownWrite(seen, (op,), f"{op.process} read {value(op)}")
    elif seen is not None:
        learnt = f"{op.process} read {value(op)}"
        for earlier in processes[seen.process]:
            if earlier.invoked >= seen.invoked:
                break
            if guarantee == "monotonic-writes" and _writes(earlier) and _answered(earlier):
                reason = f": {seen.process} had written {value(earlier)} before {value(seen)}"
                yield KnownWrite(earlier, (op, seen), learnt, reason)
            elif guarantee == "writes-follow-reads" and earlier in source:
                reason = f": {seen.process} had read {value(earlier)} before writing {value(seen)}"
                yield KnownWrite(source[earlier], (op, seen, earlier), learnt, reason)


def _newer(
    processes: Mapping[Any, list[Op]], source: Mapping[Op, Op], guarantee: str
) -> dict[Op, dict[Op, tuple[Op, ...]]]:
    """For each write, the next ones to the same key that are newer for everybody, with the
    operations that show it.
    """
    newer: dict[Op, dict[Op, tuple[Op, ...]]] = {
        op: {} for mine in processes.values() for op in mine if _writes(op)
    }
    for mine in processes.values():
        # for each key, what the next write is newer than
        before: dict[Any, dict[Op, tuple[Op, ...]]] = {}
        for op in mine:
            older = before.setdefault(op.key, {})
            if _writes(op):
                for write in [write for write in older if write.invoked < op.invoked]:
                    newer[write][op] = older[write]
                    if _answered(op):
                        del older[write]
                if _answered(op):
                    older[op] = ()
            elif guarantee == "writes-follow-reads" and op in source:
                older.setdefault(source[op], (op,))
    return newer


def _after(old: Op, newer: Mapping[Op, Mapping[Op, tuple[Op, ...]]]) -> dict[Op, tuple[Op, ...]]:
    """The writes that are newer than one, each with the operations that show it."""
    found: dict[Op, tuple[Op, ...]] = {old: ()}
    pending = deque([old])
    while pending:
        write = pending.popleft()
        for later, because in newer[write].items():
            if later not in found:
                found[later] = (*found[write], later, *because)
                pending.append(later)
    return found


def _writes(op: Op) -> bool:
    return op.f in ("write", "put")


def _answered(op: Op) -> bool:
    return op.completed is not None
