"""Properties of a snapshot: a consistent cut with its messages in flight (Chandy and Lamport 1985, sections 2 and 3).

Clients send a branch `Pay(to, amount)` or `Audit(snapshot)`. Branches send `Transfer(number, amount)`, numbered per
channel, and log notes such as "recorded S with 93" and "took 7 from n2, number 12". The initiator publishes complete
snapshots in `snapshots`, which maps a name to each branch's `Report(money, channels)`.

The algorithm needs FIFO channels, so with `fifo` (the default) a run that reorders messages is not judged. Deadlines do
not apply under a schedule that may delay a message forever.
"""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import dataclass
from typing import Any

from labkit import Event, Trace
from labkit.check import Violation, events, is_scheduled, read_once

_RECORDED = re.compile(r"recorded (\S+) with (-?\d+)$")
_TOOK = re.compile(r"took (\d+) from (\S+), number (\d+)$")
NEVER = 1 << 62
OPENING = 100  # coins that each branch has at first
IN_ORDER = "Messages overtake one another: handle those of a channel in the order of their numbers"


@dataclass
class Money:
    """One transfer: by whom, to whom, its number in the channel, and the events of its sending and its taking."""

    payer: str
    payee: str
    number: int
    amount: int
    sent: Event
    arrived: Event | None = None
    taken: Event | None = None

    @property
    def taken_at(self) -> int:
        return NEVER if self.taken is None else self.taken.seq


class Books:
    """A run, as a bank's auditor sees it."""

    def __init__(self, trace: Trace):
        self.trace = trace
        self.money: dict[tuple[str, str, int], Money] = {}
        self.begun: dict[str, Event] = {}
        self.recorded: dict[str, dict[str, tuple[Event, int]]] = {}  # snapshot -> branch -> when, how much
        self.complete: dict[str, tuple[Event, dict[str, Any]]] = {}
        self.markers: dict[tuple[str, str, str], int] = {}  # snapshot, from, to -> event
        self.reported: dict[tuple[str, str], int] = {}  # snapshot, branch -> event
        self.faults: list[tuple[Event, str]] = []  # money that was never sent, or taken twice
        self.odd: list[tuple[Event, str]] = []  # payments that were not made, and tills that were not counted
        self.till = dict.fromkeys(trace.nodes, OPENING)  # what each branch has
        self._asked: tuple[Event, str, str, int] | None = None  # the payment that the last message asked for
        self.steered = is_scheduled(trace)
        self._queues: dict[tuple[str, str], list[int | None]] = {}  # of a channel: what is under way
        self.in_order = True  # whether every channel kept its order
        ids: dict[int | None, Money] = {}
        for event in events(trace, "send", "deliver", "note", "state"):
            node = str(event.node)
            if event.kind == "send" and node in self.till:
                self._queues.setdefault((node, str(event.peer)), []).append(event.id)
                self._sent(event, node, event.data, ids)
            elif event.kind == "deliver":
                self._delivered(event, node, ids)
            elif event.kind == "note":
                self._noted(event, node, str(event.data))
            elif event.kind == "state" and isinstance(event.data.get("snapshots"), dict):
                for name, reports in event.data["snapshots"].items():
                    self.complete.setdefault(name, (event, reports if isinstance(reports, dict) else {}))

    def tell(self, fifo: bool, in_time: bool = False) -> bool:
        """Whether this run can be judged; `in_time`: by what has not happened."""
        return (self.in_order or not fifo) and not (in_time and self.steered)

    def keeps_order(self) -> bool:
        """Whether each branch took the money of each channel in the order in which it was sent."""
        taken: dict[tuple[str, str], int] = {}
        for money in sorted(self.money.values(), key=lambda money: money.number):
            channel = money.payer, money.payee
            if money.taken_at < taken.get(channel, 0):
                return False
            taken[channel] = money.taken_at
        return True

    def _delivered(self, event: Event, node: str, ids: dict[int | None, Money]) -> None:
        if self._asked is not None:
            asked, branch, to, amount = self._asked
            self.odd.append((asked, f"{branch} was asked to pay {amount} to {to}, had the money, and did not send it"))
            self._asked = None
        if event.peer in self.till:
            queue = self._queues.get((str(event.peer), node), [])
            self.in_order = self.in_order and queue[:1] == [event.id]
            if event.id in queue:
                queue.remove(event.id)
            if event.id in ids:
                ids[event.id].arrived = event
        elif event.data.get("$") == "Audit":
            self.begun.setdefault(event.data["snapshot"], event)
        elif event.data.get("$") == "Pay" and event.data["amount"] <= self.till[node]:
            self._asked = (event, node, event.data["to"], event.data["amount"])

    def _sent(self, event: Event, node: str, message: dict[str, Any], ids: dict[int | None, Money]) -> None:
        if message.get("$") == "Transfer":
            money = Money(node, str(event.peer), message["number"], message["amount"], event)
            ids[event.id] = self.money.setdefault((money.payer, money.payee, money.number), money)
            self.till[node] -= money.amount
            if self._asked is not None and self._asked[1:] == (node, money.payee, money.amount):
                self._asked = None
        elif message.get("$") == "Marker":
            self.markers.setdefault((str(message.get("snapshot")), node, str(event.peer)), event.seq)
        elif message.get("$") == "Report":
            self.reported.setdefault((str(message.get("snapshot")), node), event.seq)

    def _noted(self, event: Event, node: str, text: str) -> None:
        if found := _RECORDED.match(text):
            self.recorded.setdefault(found[1], {}).setdefault(node, (event, int(found[2])))
            if int(found[2]) != self.till[node]:
                self.odd.append((event, f"{node} {text}, and there are {self.till[node]} in its till"))
        elif found := _TOOK.match(text):
            money = self.money.get((found[2], node, int(found[3])))
            if money is None or money.taken is not None:
                why = "which nobody sent" if money is None else "a second time"
                self.faults.append((event, f"{node} {text}, {why}"))
            else:
                money.taken = event
                self.till[node] += money.amount


read = read_once(Books)


def every_coin_once(trace: Trace, seconds: float = 0.5, fifo: bool = True) -> Violation | None:
    """Money that arrives is taken, once, within `seconds`."""
    books = read(trace)
    for event, what in books.faults:
        return Violation.at(event, "Every coin once", what, str(event.node))
    if not books.tell(fifo, in_time=True):
        return None
    for money in books.money.values():
        late = money.arrived is not None and money.taken is None and trace.now > money.arrived.time + seconds
        if late and money.arrived is not None:
            what = (
                f"{money.payee} never took the {money.amount} that came from {money.payer} at "
                f"{money.arrived.time:.3f} s (number {money.number})"
            )
            hint = "Take all money that comes, also while a snapshot is taken: the bank goes on"
            return Violation.at_end(trace, "Every coin once", what, money.payee, money.payer, hint=hint)
    return None


def consistent_cut(trace: Trace, fifo: bool = True) -> Violation | None:
    """No money that was sent after its sender recorded was taken before its receiver recorded: else the snapshot holds
    it twice."""
    books = read(trace)
    if not books.tell(fifo):
        return None
    for snapshot, branches in books.recorded.items():
        for money in books.money.values():
            if money.payer not in branches or money.payee not in branches or money.taken is None:
                continue
            paid, got = branches[money.payer][0], branches[money.payee][0]
            if money.sent.seq > paid.seq and money.taken.seq < got.seq:
                if not books.keeps_order():
                    hint = IN_ORDER
                elif books.markers.get((snapshot, money.payer, money.payee), NEVER) > money.sent.seq:
                    hint = "A branch must send its markers at once when it records, before any more money"
                else:
                    hint = "A branch must record when the first marker comes, before it takes what came after it"
                what = (
                    f"{snapshot} holds {money.amount} twice: {money.payer} sent it to {money.payee} after it had "
                    f"recorded (at {paid.time:.3f} s), and {money.payee} took it before it recorded "
                    f"(at {got.time:.3f} s)"
                )
                return Violation.at(got, "Consistent cut", what, money.payer, money.payee, hint=hint)
    return None


def all_record(trace: Trace, seconds: float, fifo: bool = True) -> Violation | None:
    """Every branch records a snapshot within `seconds` of its beginning."""
    books = read(trace)
    if not books.tell(fifo, in_time=True):
        return None
    for snapshot, begun in books.begun.items():
        if trace.now < begun.time + seconds:
            continue
        for node in trace.nodes:
            if node not in books.recorded.get(snapshot, {}):
                what = f"{node} has not recorded {snapshot}, {seconds:g} s after it began"
                hint = "Whoever records sends a marker to every other branch"
                return Violation.at_end(trace, "All record", what, node, hint=hint)
    return None


def initiator_told(trace: Trace, seconds: float, fifo: bool = True) -> Violation | None:
    """Who begins a snapshot has the reports of all within `seconds`, not before they are complete, and they say what
    was recorded."""
    books = read(trace)
    if not books.tell(fifo):
        return None
    for snapshot, begun in books.begun.items():
        node = str(begun.node)
        if snapshot not in books.complete:
            if not books.steered and trace.now >= begun.time + seconds:
                what = f"{node} has no complete {snapshot}, {seconds:g} s after it began{_stuck(trace, snapshot)}"
                hint = (
                    "A branch sends its Report when a marker has come along every channel. Has each sent its markers?"
                )
                if len(books.begun) > 1:
                    hint = "Two snapshots at the same time: each needs its own list of the channels that are open"
                return Violation.at_end(trace, "Initiator told", what, node, hint=hint)
            continue
        event, reports = books.complete[snapshot]
        lacking = [id for id in trace.nodes if id not in reports]
        if lacking:
            what = f"{node} calls {snapshot} complete without the report of {' and '.join(lacking)}"
            hint = "Wait for the report of every branch, your own too"
            return Violation.at(event, "Initiator told", what, node, *lacking, hint=hint)
        for id, report in reports.items():
            recorded = books.recorded.get(snapshot, {}).get(id)
            if recorded is not None and report.get("money") != recorded[1]:
                what = f"{id} recorded {recorded[1]} for {snapshot} and reports {report.get('money')}"
                hint = "Report what was recorded, not what there is by now"
                return Violation.at(event, "Initiator told", what, id, hint=hint)
    return None


def _stuck(trace: Trace, snapshot: str) -> str:
    """Who reported, to help to see what is missing."""
    sent = (event for event in events(trace, "send") if event.data.get("$") == "Report")
    reports = {str(event.node) for event in sent if event.data.get("snapshot") == snapshot}
    return f": a Report was sent by {', '.join(sorted(reports)) or 'nobody'}"


def exact_channels(trace: Trace, fifo: bool = True) -> Violation | None:
    """The channels of a complete snapshot hold exactly the money that was under way: sent before its sender recorded,
    not taken before its receiver recorded."""
    books = read(trace)
    if not books.tell(fifo):
        return None
    for snapshot, (event, reports) in books.complete.items():
        if set(reports) != set(trace.nodes) or set(books.recorded.get(snapshot, {})) != set(trace.nodes):
            continue
        for payee in trace.nodes:
            for payer in trace.nodes:
                if payer != payee and (wrong := _wrong_channel(books, snapshot, reports, payer, payee)):
                    why, hint = wrong if books.keeps_order() else (wrong[0], IN_ORDER)
                    what = f"{snapshot} holds {_total(reports)} in all; {why}"
                    return Violation.at(event, "Exact channels", what, payer, payee, hint=hint)
    return None


def _wrong_channel(
    books: Books, snapshot: str, reports: dict[str, Any], payer: str, payee: str
) -> tuple[str, str] | None:
    """What is wrong with the record of a channel, and what to do about it."""
    paid, got = (books.recorded[snapshot][id][0] for id in (payer, payee))
    moved = [money for money in books.money.values() if (money.payer, money.payee) == (payer, payee)]
    under_way = [m for m in moved if m.sent.seq < paid.seq and m.taken_at > got.seq]
    right = Counter(money.amount for money in under_way)
    held = Counter((reports[payee].get("channels") or {}).get(payer, []))
    where = f"the channel from {payer} to {payee} was {_amounts(right)}, and {payee} reports {_amounts(held)}"
    if lacking := right - held:
        amount = min(lacking)
        report = books.reported.get((snapshot, payee), books.complete[snapshot][0].seq)
        late = all(m.taken_at > report for m in under_way if m.amount == amount)
        if late:
            return f"{where}: {amount} is lost, which came after the report", "A channel is open until its marker comes"
        why = f"{where}: {amount} is lost, which {payee} took after it had recorded"
        return why, "Write down what comes until the channel's marker"
    if extra := held - right:
        amount = min(extra)
        after = any(m.sent.seq > paid.seq for m in moved if m.amount == amount)
        if after:
            why = f"{where}: {amount} is counted twice, as {payer} sent it after it had recorded"
            return why, "The channel is closed when its marker comes"
        return f"{where}: {amount} is counted twice, as {payee} had it when it recorded", "A channel is empty at first"
    return None


def _amounts(amounts: Counter[int]) -> str:
    return str(sorted(amounts.elements())) if amounts else "empty"


def _total(reports: dict[str, Any]) -> Any:
    return sum(r.get("money", 0) + sum(map(sum, (r.get("channels") or {}).values())) for r in reports.values())


def goes_on(trace: Trace) -> Violation | None:
    """The bank goes on while a snapshot is taken: a branch that is asked to pay does so at once, and records what is in
    the till. An empty bank is easily counted."""
    for event, what in read(trace).odd:
        hint = "Pay at once, and record what there is"
        return Violation.at(event, "The bank goes on", what, str(event.node), hint=hint)
    return None


def complete(trace: Trace, snapshots: int, seconds: float) -> Violation | None:
    """A guard: after so many seconds so many snapshots have a record and a report of every branch: there is something
    to judge."""
    books, nodes = read(trace), set(trace.nodes)
    done = [
        name
        for name, (_, reports) in books.complete.items()
        if set(reports) == nodes and set(books.recorded.get(name, {})) == nodes
    ]
    if len(done) < snapshots and trace.now >= seconds and not books.steered:
        what = f"of {snapshots} snapshots or more, {len(done) or 'none'} had a record and a Report of every branch"
        hint = "Put a snapshot into self.snapshots once you have the reports of all branches, your own too"
        return Violation.at_end(trace, "Snapshots complete", what, hint=hint)
    return None
