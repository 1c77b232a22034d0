"""What transactions wrote, which of their writes was read by whom, and in which order the versions
of a key came.

Two workloads tell enough (Kingsbury and Alvaro, "Elle", VLDB 2020): with *list-append* each read of
a key shows the order of all appends before it; with *rw-register* only a part of the order is
known: the initial version comes first, and within a transaction what was read comes before what is
then written. Each value is written to a key once.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

import networkx as nx

from labkit.check.anomalies import Anomaly
from labkit.check.history import History
from labkit.check.operation import Op, show
from labkit.errors import LabkitError


@dataclass(eq=False)
class Txn:
    """One transaction: `name` such as "T3", in order of invocation; `committed` is None while
    nobody knows.
    """

    number: int
    op: Op
    committed: bool | None
    steps: list[tuple[str, Any, Any]]

    @property
    def name(self) -> str:
        return f"T{self.number}"

    def writes(self) -> Iterator[tuple[Any, Any]]:
        """Each (key, value) written, in order."""
        return ((key, value) for f, key, value in self.steps if f != "r")

    def __str__(self) -> str:
        return f"{self.name} (process {self.op.process}): {self.op.call}"


@dataclass
class VersionHistory:
    """What is known of a history of transactions.

    writer: who wrote each (key, value). reads: what each transaction read that it had not itself
    written, as (reader, key, version), where a version is the value last written. after: for each
    key, the versions known to follow each version directly. anomalies: what can be told without a
    cycle. complete: whether the order of the versions is known. rereads: like `reads`, where a
    register had changed since the first read. initial: each key's initial value, if any.
    """

    txns: list[Txn]
    writer: dict[tuple[Any, Any], Txn] = field(default_factory=dict)
    reads: list[tuple[Txn, Any, Any]] = field(default_factory=list)
    after: dict[Any, dict[Any, list[Any]]] = field(default_factory=dict)
    anomalies: list[Anomaly] = field(default_factory=list)
    lists: dict[tuple[int, Any, Any], tuple[Any, ...]] = field(default_factory=dict)
    complete: bool = True
    rereads: list[tuple[Txn, Any, Any]] = field(default_factory=list)
    initial: dict[Any, Any] = field(default_factory=dict)
    reported: set[tuple[Any, ...]] = field(default_factory=set)

    def initial_versions(self, key: Any, lists: bool) -> tuple[Any, ...]:
        """The versions of a key that precede all transactions: the elements of its initial list, or
        its value.
        """
        return self.initial.get(key, ()) if lists else (self.initial.get(key),)

    def first(self, key: Any) -> Any:
        """The version that a key has before the first transaction."""
        return (None, *self.initial_versions(key, self.complete))[-1]

    def took_effect(self) -> set[int]:
        """The numbers of the transactions that committed, or of which somebody saw a write."""
        shown = {(key, value) for (_, key, _), whole in self.lists.items() for value in whole}
        shown |= {(key, version) for _, key, version in self.reads}
        seen = {self.writer[write].number for write in shown if write in self.writer}
        return {
            txn.number
            for txn in self.txns
            if txn.committed or (txn.committed is None and txn.number in seen)
        }

    def report(self, name: str, known_as: str, words: str, *txns: Txn) -> None:
        names = tuple(dict.fromkeys(txn.name for txn in txns))
        if (name, known_as, names) not in self.reported:
            self.reported.add((name, known_as, names))
            self.anomalies.append(Anomaly(name, known_as, names, words))


def transactions_of(operations: Iterable[Op], place: Callable[[int], str]) -> list[Txn]:
    """Number the transactions. Raises LabkitError for an operation that is none."""
    txns = []
    for number, op in enumerate(operations, 1):
        if op.f != "txn":
            raise LabkitError(
                f'{place(op.invoked)}: {op} is not a transaction: its "f" is {op.f!r}, not "txn"'
            )
        done = op.result if op.type == "ok" and isinstance(op.result, tuple) else op.value
        steps = [(f, key, value) for f, key, value in done or ()]
        asked = [(f, key, None if f == "r" else value) for f, key, value in op.value or ()]
        if asked and [(f, key, None if f == "r" else value) for f, key, value in steps] != asked:
            raise LabkitError(
                f"{place(op.invoked)}: the completion, {op}, does not match the invocation"
            )
        txns.append(Txn(number, op, {"ok": True, "fail": False, "info": None}[op.type], steps))
    return txns


def gather(history: History, model: str, linearizable_keys: bool = False) -> VersionHistory:
    """The facts of a list-append or rw-register history. Raises LabkitError if it is neither."""
    lists = model == "list-append"
    facts = VersionHistory(transactions_of(history, history.place), complete=lists)
    listed = history.initial if isinstance(history.initial, dict) else ()
    for key in dict.fromkeys([*listed, *(key for txn in facts.txns for _, key, _ in txn.steps)]):
        if (initial := history.initial_value(key)) is not None:
            if lists and not isinstance(initial, tuple):
                raise LabkitError(
                    f"the initial value of {show(key)} is {show(initial)}, but list-append needs "
                    "a list"
                )
            facts.initial[key] = initial
    for txn in facts.txns:
        if wrong := _register_writes(txn, facts, model):
            raise LabkitError(f"{history.place(txn.op.invoked)}: {wrong}")
    for txn in facts.txns:
        if txn.committed:
            (_internal_lists if lists else _internal_registers)(txn, facts)
    (_order_lists if lists else _order_registers)(facts)
    if not lists and linearizable_keys:
        _order_by_time(facts)
    _read_anomalies(facts)
    _lost_updates(facts)
    if not lists:
        _fractured_reads(facts)
    return facts


def _register_writes(txn: Txn, facts: VersionHistory, model: str) -> str:
    """Record what a transaction writes. Returns why it cannot be judged, or ""."""
    lists = model == "list-append"
    for f, key, value in txn.steps:
        if f == ("w" if lists else "append"):
            return f"{txn}: {f!r} is not allowed in a {model} history"
        if f == "r":
            if lists and not isinstance(value, tuple | None):
                return (
                    f"{txn} read {show(value)}: in a list-append history a read must return a list"
                )
            continue
        if value is None or value in facts.initial_versions(key, lists):
            what = "null" if value is None else f"the initial value, {show(value)},"
            return (
                f"{txn} writes {what} to {show(key)}, which no read could tell from no write; "
                "write another value"
            )
        if (key, value) in facts.writer:
            return (
                f"{facts.writer[key, value].name} and {txn.name} both write {show(value)} to "
                f"{show(key)}: the order can be inferred only if each value is written to a key "
                "at most once"
            )
        facts.writer[key, value] = txn
    return ""


def _internal_lists(txn: Txn, facts: VersionHistory) -> None:
    """Reads against what the transaction itself did before; and what it read of others."""
    known: dict[Any, tuple[Any, ...]] = {}
    own: dict[Any, tuple[Any, ...]] = {}
    for f, key, value in txn.steps:
        if f == "append":
            own[key] = (*own.get(key, ()), value)
            if key in known:
                known[key] = (*known[key], value)
            continue
        got = () if value is None else value
        mine = own.get(key, ())
        if (key in known and got != known[key]) or got[len(got) - len(mine) :] != mine:
            wanted = f"{show(known[key])}" if key in known else f"a list that ends in {show(mine)}"
            words = (
                f"{txn.name} read {show(key)} = {show(got)}, but after its own earlier steps it "
                f"should be {wanted}"
            )
            if got[len(got) - len(mine) :] != mine:
                facts.report("internal", "internal inconsistency", words, txn)
                mine = ()
            elif mine:  # its own appends are there, but what it read of others has changed
                facts.report("internal", "non-repeatable read", words, txn)
            else:
                _report_reread(facts, txn, key, known[key], got)
        known[key] = got
        if len(set(got)) < len(got):
            twice = next(item for item in got if got.count(item) > 1)
            words = (
                f"{txn.name} read {show(key)} = {show(got)}, which contains {show(twice)} more "
                "than once"
            )
            facts.report("duplicate elements", "", words, txn)
            continue
        theirs = got[: len(got) - len(mine)]
        if early := [item for item in theirs if facts.writer.get((key, item)) is txn]:
            if early[0] not in own.get(key, ()):
                words = (
                    f"{txn.name} read {show(key)} = {show(got)}, which contains its own "
                    f"{show(early[0])} before it was appended"
                )
                facts.report("future read", "", words, txn)
            else:
                words = (
                    f"{txn.name} read {show(key)} = {show(got)}, with its own {show(early[0])} in "
                    "the wrong position"
                )
                facts.report("internal", "internal inconsistency", words, txn)
            continue
        version = theirs[-1] if theirs else None
        facts.lists[txn.number, key, version] = theirs
        if (txn, key, version) not in facts.reads[-8:]:
            facts.reads.append((txn, key, version))


def _report_reread(facts: VersionHistory, txn: Txn, key: Any, before: Any, after: Any) -> None:
    """A transaction read two values of a key that it had not written.

    An absent row that appears is a phantom.
    """
    words = f"{txn.name} read {show(key)} = {show(before)}, and then {show(key)} = {show(after)}"
    facts.report(
        "internal", "phantom" if before in (None, ()) else "non-repeatable read", words, txn
    )


def _internal_registers(txn: Txn, facts: VersionHistory) -> None:
    now: dict[Any, Any] = {}
    own: set[Any] = set()
    for f, key, value in txn.steps:
        if f == "w":
            now[key] = value
            own.add(key)
            continue
        if key in now and now[key] != value and key not in own:
            _report_reread(facts, txn, key, now[key], value)
            facts.rereads.append((txn, key, value))
        elif key in now and now[key] != value:
            words = (
                f"{txn.name} read {show(key)} = {show(value)}, but after its own earlier steps it "
                f"should be {show(now[key])}"
            )
            facts.report("internal", "internal inconsistency", words, txn)
        elif key not in own and facts.writer.get((key, value)) is txn:
            words = f"{txn.name} read {show(key)} = {show(value)} before it wrote that value"
            facts.report("future read", "", words, txn)
        elif key not in own and key not in now:
            facts.reads.append((txn, key, value))
        now.setdefault(key, value)


def _order_lists(facts: VersionHistory) -> None:
    """The longest list of each key is the order of its versions; the others have to be its
    beginnings.
    """
    longest: dict[Any, tuple[tuple[Any, ...], Txn]] = {}
    seen: dict[Any, list[tuple[tuple[Any, ...], Txn]]] = {}
    torn: set[Any] = set()  # keys whose reads agree on no order
    for txn in facts.txns:
        for f, key, value in txn.steps if txn.committed else ():
            if f == "r" and len(set(value or ())) == len(value or ()):
                seen.setdefault(key, []).append((value or (), txn))
                if key not in longest or len(value or ()) > len(longest[key][0]):
                    longest[key] = (value or (), txn)
    for key, (order, by) in longest.items():
        for value, txn in seen[key]:
            if order[: len(value)] != value:
                words = (
                    f"{by.name} read {show(key)} = {show(order)}, and {txn.name} read "
                    f"{show(value)}: "
                )
                facts.report(
                    "incompatible order", "", f"{words}neither is a prefix of the other", by, txn
                )
                torn.add(key)
    committed: dict[Any, list[Any]] = {}
    effective = facts.took_effect()
    for (key, value), txn in facts.writer.items():
        if txn.number in effective and value not in longest.get(key, ((), None))[0]:
            committed.setdefault(key, []).append(value)
    for key in dict.fromkeys([*longest, *committed]):
        if key in torn:
            continue
        order = max(longest[key][0] if key in longest else (), facts.initial.get(key, ()), key=len)
        chain: list[Any] = [None, *order]
        follows: dict[Any, list[Any]] = {a: [b] for a, b in itertools.pairwise(chain)}
        # committed, and not in the longest read
        follows.setdefault(chain[-1], []).extend(committed.get(key, ()))
        facts.after[key] = follows
        _dirty_updates(facts, key, order)


def _dirty_updates(facts: VersionHistory, key: Any, order: tuple[Any, ...]) -> None:
    """Appends that were committed after one that was not, perhaps with unknown ones between."""
    dirty: tuple[Txn, Any] | None = None
    for value in order:
        writer = facts.writer.get((key, value))
        if writer and writer.committed is False:
            dirty = (writer, value)
        elif writer and writer.committed:
            if dirty:
                words = (
                    f"{writer.name} appended {show(value)} to {show(key)} after {show(dirty[1])}"
                )
                facts.report(
                    "dirty update",
                    "",
                    f"{words}, which was written by the aborted transaction {dirty[0].name}",
                    dirty[0],
                    writer,
                )
            dirty = None


def _order_registers(facts: VersionHistory) -> None:
    """The initial version comes first; and what a transaction read, or wrote, comes before what it
    then writes.
    """
    effective = facts.took_effect()
    for (key, value), txn in facts.writer.items():
        if txn.number in effective:
            _precedes(facts, key, facts.first(key), value)
    for txn in facts.txns:
        now: dict[Any, Any] = {}
        for f, key, value in txn.steps if txn.committed is not False else ():
            if f == "w":
                if key in now and now[key] is not None:
                    _precedes(facts, key, now[key], value)
                now[key] = value
            elif txn.committed:
                now[key] = value
    for key, follows in facts.after.items():
        # null can be no node
        graph = nx.DiGraph(((a,), (b,)) for a, later in follows.items() for b in later)
        if not nx.is_directed_acyclic_graph(graph):
            cycle = [a for (a,), _ in nx.find_cycle(graph)]
            words = (
                f"the versions of {show(key)} form a cycle: "
                f"{' < '.join(show(v) for v in [*cycle, cycle[0]])}"
            )
            facts.report(
                "cyclic versions",
                "",
                words,
                *filter(None, (facts.writer.get((key, v)) for v in cycle)),
            )
            facts.after[key] = {}


def _order_by_time(facts: VersionHistory) -> None:
    """If each key is linearizable, a version written before another transaction began is older than
    what that wrote.
    """
    by_key: dict[Any, list[tuple[Txn, Any]]] = {}
    for (key, value), txn in facts.writer.items():
        if txn.committed:
            by_key.setdefault(key, []).append((txn, value))
    for key, writes in by_key.items():
        for first, old in writes:
            for second, new in writes:
                if (
                    first is not second
                    and first.op.completed is not None
                    and first.op.completed < second.op.invoked
                ):
                    _precedes(facts, key, old, new)


def _precedes(facts: VersionHistory, key: Any, old: Any, new: Any) -> None:
    later = facts.after.setdefault(key, {}).setdefault(old, [])
    if new not in later and new != old:
        later.append(new)


def _read_anomalies(facts: VersionHistory) -> None:
    """G1a, G1b, and reads of what nobody wrote."""
    last = {(txn.number, key): value for txn in facts.txns for key, value in txn.writes()}
    for reader, key, version in [*facts.reads, *facts.rereads]:
        whole = facts.lists.get((reader.number, key, version))
        shown = show(whole if whole is not None else version)
        values = (version,) if whole is None else whole
        initial = facts.initial_versions(key, whole is not None)
        if values[: len(initial)] == initial:
            values = values[len(initial) :]
        elif whole is not None or version is None:
            words = (
                f"{reader.name} read {show(key)} = {shown}, but its initial value is "
                f"{show(facts.initial[key])}"
            )
            facts.report("garbage read", "", words, reader)
            continue
        for value in values:
            writer = facts.writer.get((key, value))
            if writer is None:
                words = (
                    f"{reader.name} read {show(key)} = {shown}, but no transaction wrote "
                    f"{show(value)}"
                )
                facts.report("garbage read", "", words, reader)
            elif writer.committed is False:
                words = (
                    f"{reader.name} read {show(key)} = {shown}, although {writer.name}, which "
                    f"wrote {show(value)}, "
                )
                facts.report("G1a", "aborted read", f"{words}aborted", writer, reader)
        writer = facts.writer.get((key, version))
        if writer and writer is not reader and last[writer.number, key] != version:
            words = f"{reader.name} read {show(key)} = {shown}, but {writer.name} went on to write "
            words += f"{show(last[writer.number, key])}"
            facts.report("G1b", "intermediate read", words, writer, reader)


def _lost_updates(facts: VersionHistory) -> None:
    """Two transactions that read the same version of a key, and both wrote the key."""
    first: dict[tuple[Any, Any], Txn] = {}
    for txn, key, version in facts.reads:
        if not txn.committed or not any(written == key for written, _ in txn.writes()):
            continue
        other = first.setdefault((key, version), txn)
        if other is not txn:
            whole = facts.lists.get((txn.number, key, version), version)
            words = (
                f"{other.name} and {txn.name} both read {show(key)} = {show(whole)}, and both "
                f"wrote {show(key)}"
            )
            facts.report("lost update", "", words, other, txn)


def _fractured_reads(facts: VersionHistory) -> None:
    """Two transactions wrote the same two registers, and a third read one register from each
    (Bailis and others 2014, "Scalable atomic visibility with RAMP transactions").

    No snapshot looks like that, whichever of them came first.
    """
    keys = {txn: {key for key, _ in txn.writes()} for txn in facts.txns}
    for reader, group in itertools.groupby(facts.reads, key=lambda read: read[0]):
        sources = [
            (key, value, facts.writer[key, value])
            for _, key, value in group
            if (key, value) in facts.writer
        ]
        for (x, a, one), (y, b, two) in itertools.combinations(sources, 2):
            if one is two or not (
                one.committed and two.committed and {x, y} <= keys[one] & keys[two]
            ):
                continue
            first, last = sorted((one.op, two.op), key=lambda op: op.completed or 0)
            name = "observed transaction vanishes" if last is one.op else "read skew"
            if last.invoked < (first.completed or 0) and (last.completed or 0) < reader.op.invoked:
                name = "dirty write"  # they overlapped, and left this mixture behind
            words = (
                f"{one.name} and {two.name} both wrote {show(x)} and {show(y)}, but {reader.name} "
                f"read {show(x)} = {show(a)} from {one.name}, and then {show(y)} = {show(b)} from "
                f"{two.name}"
            )
            facts.report("fractured read", name, words, one, two, reader)
