"""The causal past of a violation (Lamport, "Time, Clocks, and the Ordering of Events in a
Distributed System", CACM 1978), and the steps of a counterexample.

The *length* of a counterexample is its number of steps: the deliveries and timers in the causal
past of the violation, and all faults, since a crash can matter through what it prevents. A timer
does not count if it had no visible effect: no public attribute or disk changed, and none of its
messages arrived.

A liveness counterexample is a lasso: a stem that ends with the last state change, and a loop that
repeats afterwards. Only the stem counts towards the length.
"""

from __future__ import annotations

from typing import Any

from labkit.check import stability
from labkit.check.invariants import Violation
from labkit.check.steps import Step, read_steps
from labkit.engine.trace import Event, Trace

FAULTS = stability.FAULTS | {"retime"}


def is_liveness(trace: Trace, violation: Violation) -> bool:
    """Whether this is a liveness violation, which is reported at a later time than the event that
    it names.
    """
    return violation.seq < len(trace) and violation.time > trace[violation.seq].time


def past(trace: Trace, violation: Violation, arrivals: bool = True) -> list[Event]:
    """The events that may have had a part in a violation: those of the nodes concerned, those that
    sent what they were delivered, and so on; and all faults.

    Where a schedule delivers only what it names, every message that arrived is needed, also at a
    node that the others never hear from: it may have removed what they still show. arrivals:
    whether to count these in.
    """
    arrivals = arrivals and any(event.data.get("schedule") for event in trace.select("link"))
    events = trace[: violation.seq + 1]
    nodes = (
        violation.nodes or tuple(filter(None, [events[-1].node if events else None])) or trace.nodes
    )
    if is_liveness(trace, violation):
        events = [event for event in trace if event.time <= violation.time]
        nodes = _with_the_asked(events, violation.nodes) or trace.nodes
    sent = {event.id: event.seq for event in events if event.kind in ("send", "duplicate")}
    until: dict[str | None, int] = dict.fromkeys(nodes, len(events))
    chosen: list[Event] = []
    for event in reversed(events):
        if event.kind == "link" and "schedule" in event.data:
            continue
        if arrivals and event.kind == "deliver":
            until[event.node] = max(until.get(event.node, -1), event.seq)
        if _is_fault(event) or event.seq <= until.get(event.node, -1):
            chosen.append(event)
            if event.kind in ("deliver", "drop"):
                until[event.peer] = max(until.get(event.peer, -1), sent.get(event.id, -1))
    return chosen[::-1]


def _with_the_asked(events: list[Event], nodes: tuple[str, ...]) -> tuple[str, ...]:
    """These nodes and those that heard from them: whoever was asked and did nothing may be the one
    to blame.
    """
    asked = [str(event.node) for event in events if event.kind == "deliver" and event.peer in nodes]
    return tuple(dict.fromkeys([*nodes, *asked]))


def _is_fault(event: Event) -> bool:
    """Whether it is something that was done to the cluster. A restart is, as the end of a crash."""
    if event.kind == "start":
        return bool(event.id and event.id > 1)
    if event.kind == "drop":
        return bool(event.data == "loss")
    return event.kind in FAULTS and event.data != "error"


def steps(trace: Trace, violation: Violation) -> list[Event]:
    """The steps of a counterexample, in order: see above."""
    return _stem_and_loop(trace, violation)[0]


def loop(trace: Trace, violation: Violation) -> list[Event]:
    """The steps after the last one that changed anything, if a violation is of progress."""
    return _stem_and_loop(trace, violation)[1]


def first_round(trace: Trace, violation: Violation) -> list[Event]:
    """The first step of each kind in the loop of a liveness counterexample."""
    seen: dict[tuple[Any, ...], Event] = {}
    for event in loop(trace, violation):
        seen.setdefault(
            (event.node, event.kind, event.peer, event.data if event.kind == "timer" else None),
            event,
        )
    return list(seen.values())


def _stem_and_loop(trace: Trace, violation: Violation) -> tuple[list[Event], list[Event]]:
    events = past(trace, violation)
    changing, sender = _effects(trace, events[-1].seq if events else 0)
    active = changing | {sender.get(event.seq) for event in events if event.kind == "deliver"}
    found = [
        event
        for event in events
        if _counts(event) and (event.kind != "timer" or event.seq in active)
    ]
    if not is_liveness(trace, violation):
        return found, []
    last = max(
        (event.seq for event in events if event.seq in changing or _is_fault(event)), default=0
    )
    # and the steps that led to those; not the heartbeats of a healthy cluster
    needed = set(changing)
    for event in reversed(events):
        if (event.kind == "deliver" and event.seq in needed) or (
            event.kind == "drop" and event.data == "loss"
        ):
            needed.add(sender.get(event.seq))
    stem = [
        event for event in found if event.seq <= last and (event.seq in needed or _is_fault(event))
    ]
    return stem, [event for event in found if event.seq > last]


def _effects(trace: Trace, last: int) -> tuple[set[int | None], dict[int, int]]:
    """Up to the event `last`: the steps that changed something visible, and for each delivery or
    loss the step that sent the message.

    A step is named by its first event. A wakeup's effects also count for the step before it.
    """
    changing: set[int | None] = set()
    sender: dict[int, int] = {}
    began: dict[str, int] = {}
    owner: dict[Step, int] = {}
    disks: dict[tuple[str, Any], Any] = {}
    for item in read_steps(trace):
        if isinstance(item, Step):
            seq = item.first
            message = item.message
            began[item.node] = owner[item] = (
                began.get(item.node, seq) if item.cause == "wakeup" else seq
            )
            written = {(item.node, key): value for key, value in item.written.items()}
            if (
                item.changed
                or item.notes
                or item.interrupted
                or not written.items() <= disks.items()
            ):
                changing |= {seq, owner[item]}
            disks |= written
        else:
            seq = item.seq
            message = item.data if item.kind in ("deliver", "drop") else None
            changing |= {seq} if item.kind == "crash" else set()
        if message is not None and message.step is not None:
            sender[seq] = owner[message.step]
        if seq > last and isinstance(item, Step):
            break
    return changing, sender


def _counts(event: Event) -> bool:
    return event.kind in ("deliver", "timer", "crash") or _is_fault(event)


def picture(trace: Trace, violation: Violation) -> dict[str, Any]:
    """The trace document of a counterexample, for a replay.

    It ends at the violation, omits irrelevant messages and timers, and includes the evidence of a
    history checker, if any.
    """
    kept = {event.seq for event in past(trace, violation)}
    last = violation.seq
    if is_liveness(trace, violation):  # all that changes anything, and once what goes on in vain
        told = [*steps(trace, violation), *first_round(trace, violation)]
        last = max((event.seq for event in told), default=last)
    arrived = {event.id for event in trace.select("deliver") if event.seq <= last}
    # their loss matters
    arrived |= {event.id for event in trace.select("drop") if event.seq in kept}
    changing, sender = _effects(trace, last)
    active = changing | {
        sender.get(event.seq) for event in trace.select("deliver", "drop") if event.id in arrived
    }
    seqs = []
    for event in trace[: last + 1]:
        noise = event.kind in ("set", "cancel") or (
            event.kind == "timer" and event.seq not in active
        )
        if event.kind in ("send", "duplicate", "corrupt"):
            noise = event.id not in arrived
        elif event.kind == "drop":
            noise = event.seq not in kept
        shown = event.seq in kept or event.kind in (
            "start",
            "state",
            "crash",
            "invoke",
            "ok",
            "info",
        )
        if event.seq == last or (shown and not noise):
            seqs.append(event.seq)
    columns = trace.columns(0, last + 1)
    events = {name: [values[seq] for seq in seqs] for name, values in columns.items()}
    mark = {
        "seq": len(seqs) - 1,
        "time": violation.time,
        "label": violation.message,
        "kind": "violation",
        "nodes": list(violation.nodes),
    }
    document = trace.header() | {"now": violation.time, "events": events, "marks": [mark]}
    return document | _found(violation, document)


def _found(violation: Violation, document: dict[str, Any]) -> dict[str, Any]:
    """What a checker found in the history, and the views that show it; nothing if there is no
    history to show it in: where nodes play the clients, their operations are messages.
    """
    if violation.verdict is None or "invoke" not in document["events"]["kind"]:
        return {}
    from labkit.view.evidence import evidence

    return {
        "evidence": evidence(violation.verdict, document),
        "views": ["cluster", "history", "spacetime"],
    }
