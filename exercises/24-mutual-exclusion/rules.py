"""Properties of a read/write register: it is linearizable (Lamport 1986; Herlihy and Wing 1990) and answers every
request. Clients send `Read` or `Write(value)`, with unique values. The reply to a read has a `value`."""

from __future__ import annotations

from labkit import Trace
from labkit.check import History, Op, Violation, answers_linearizable, events

LINEARIZABLE = answers_linearizable("register")
MAJORITIES = "Two majorities have a replica in common. Do both operations wait for one, and does the later tag win?"


def atomic_register(trace: Trace) -> Violation | None:
    """What the clients were told is linearizable; if not, which of the usual reasons there is."""
    found = LINEARIZABLE(trace)
    if found is None:
        return None
    known = [op for op in History.of(trace) if op.end is not None and op.end <= found.time]
    odd = next((said for op in reversed(known) if op.f == "read" and (said := _odd(op, known))), None)
    why, hint = odd or (found.message.rstrip("."), "")
    if tie := _same_tag(trace, why):
        why, hint = f"{why}. {tie}", "Two writes may begin at once, even at one replica. How do their tags differ?"
    return Violation("Linearizable register", why, found.seq, found.time, found.nodes, hint=hint)


def _same_tag(trace: Trace, story: str) -> str:
    """Two values of this story that replicas passed on under one tag; "" if there are none."""
    first, words = dict[str, object](), {word.strip("',.:") for word in story.split()}
    for event in events(trace, "send"):
        if event.data.get("$") == "Update" and str(value := event.data.get("value")) in words:
            other = first.setdefault(str(event.data.get("tag")), value)
            if other != value:
                return f"{other!r} and {value!r} have the same tag, so replicas can't tell which is newer"
    return ""


def _odd(read: Op, operations: list[Op]) -> tuple[str, str] | None:
    """What is wrong with a read and what to do about it, if it can be said in a sentence."""
    source = next((op for op in operations if op.f == "write" and op.value == read.result), None)
    before = [op for op in operations if op.completed is not None and op.completed < read.invoked]
    for other in before:
        newer = other.value if other.f == "write" else other.result
        if newer is None or newer == read.result:
            continue
        done = source.completed if source is not None else None
        later = read.result is None or (done is not None and done < other.invoked)
        if not later:
            continue
        if other.f == "read" and any(op.f == "write" and op.value == newer for op in before):
            return (  # a majority should have had it anyway, so writing it back is not what is missing
                f"{read.process} reads {read.result!r}, though {newer!r} had been written, and {other.process} had "
                "already read it: an old value",
                MAJORITIES,
            )
        if other.f == "read":
            return (
                f"{read.process} reads {read.result!r}, though {other.process} had already read {newer!r}, which is "
                "newer: new, then old",
                "A read must see to it that a majority has what it is about to return",
            )
        return (
            f"{read.process} reads {read.result!r}, though {other.process} had written {newer!r} before: an old value",
            MAJORITIES,
        )
    return None


def register_answers(trace: Trace, within: float = 3.0, least: int = 5, after: float = 4.0) -> Violation | None:
    """Each operation at a replica that is up is answered within so many seconds; and at least so many are, in a run of
    at least `after` seconds."""
    ends = {(event.node, event.id): event for event in trace.select("ok", "info")}
    crashed = {event.node for event in trace.select("crash")}
    for begun in trace.select("invoke"):
        end = ends.get((begun.node, begun.id))
        if begun.peer not in crashed and (trace.now if end is None else end.time) > begun.time + within:
            what = f"{begun.node} asked {begun.peer} at {begun.time:.3f} s, and had no answer {within:g} s later"
            why = "a majority of the replicas is up, and an operation must not wait for more than that"
            last = max((event.seq for event in trace if event.time <= begun.time + within), default=begun.seq)
            return Violation("Everybody is answered", f"{what}: {why}", last, begun.time + within, (str(begun.peer),))
    answered = sum(event.kind == "ok" for event in ends.values())
    if answered < least and trace.now >= after:
        what = f"only {answered} operations were answered in {trace.now:.1f} s"
        return Violation.at_end(trace, "Enough is done", what)
    return None
