"""Properties of a run that check its clients' history against a consistency model."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from labkit.check.explain import explain_violation
from labkit.check.fault_periods import TRACE_KINDS, nemesis_events
from labkit.check.history import History
from labkit.check.invariants import Violation
from labkit.check.linearizability import Linearizability, linearizable
from labkit.check.operation import READS
from labkit.check.runner import MAX_STEPS_PER_RUN
from labkit.check.semantics import Meaning, by_name
from labkit.check.verdict import UNKNOWN, VIOLATED, Verdict
from labkit.engine.trace import Event, Trace
from labkit.engine.values import plain
from labkit.errors import Undecided

# with `of_clients` if operations of clients are all that it looks at
Property = Callable[[Trace], Violation | None]


def session_history(trace: Trace, meaning: Meaning = by_name, until: int | None = None) -> History:
    """The history of a `trace` in which clients retry, with all attempts at one command merged into
    one operation.

    A request is a retry if it has the same `serial` as its client's previous one (Ongaro 2014,
    section 6.3). The operation lasts from the first attempt to the first answer, and fails only if
    every attempt was refused. meaning: as for `History.of`. until: the number of the last event to
    consider.
    """
    last_seq = len(trace) if until is None else until
    answers = {(e.node, e.id): e for e in trace.select("ok", "info") if e.seq <= last_seq}
    commands: list[list[Event]] = []
    latest: dict[Any, list[Event]] = {}
    for event in trace.select("invoke"):
        if event.seq > last_seq:
            break
        if meaning(event.data, None) is None:
            continue
        serial = getattr(event.data, "serial", None)
        last = latest.get(event.node)
        if last and serial is not None and getattr(last[0].data, "serial", None) == serial:
            last.append(event)
        else:
            latest[event.node] = [event]
            commands.append(latest[event.node])
    lines = [
        (e.seq, line)
        for e in trace.select(*TRACE_KINDS)
        if e.seq <= last_seq
        for line in nemesis_events(e)
    ]
    for attempts in commands:
        outcomes = []
        for attempt in attempts:
            end = answers.get((attempt.node, attempt.id))
            said = meaning(attempt.data, end.data if end and end.kind == "ok" else None)
            if said is not None:
                kind = "info" if end is None or end.kind == "info" else said.get("type", "ok")
                outcomes.append((kind, end, said))
        if outcomes:
            lines += _lines(attempts[0], outcomes)
    return History([line for _, line in sorted(lines, key=lambda line: line[0])], independent=False)


def _lines(
    first: Event, outcomes: list[tuple[str, Event | None, dict[str, Any]]]
) -> list[tuple[int, dict[str, Any]]]:
    """The events of one command: what its attempts came to, together."""
    kinds = [kind for kind, _, _ in outcomes]
    kind = "ok" if "ok" in kinds else "info" if "info" in kinds else "fail"
    _, end, said = outcomes[kinds.index("ok")] if kind == "ok" else outcomes[-1]
    line = {"process": first.node, "type": "invoke", "time": first.time}
    line |= {name: plain(said[name]) for name in ("f", "key", "value") if name in said}
    found = [(first.seq, line)]
    if end is not None:
        line = line | {"type": kind, "time": end.time}
        if kind == "ok" and "result" in said:
            line["value" if line["f"] in READS or line["f"] == "txn" else "result"] = plain(
                said["result"]
            )
        found.append((end.seq, line))
    return found


def answers_linearizable(
    model: Any = "kv", meaning: Meaning = by_name, max_steps: int = MAX_STEPS_PER_RUN
) -> Property:
    """Return the property that the clients' history is linearizable; it raises Undecided beyond
    `max_steps`.

    model: as for `linearizable`. meaning: as for `History.of`.
    """

    def linearizable_answers(trace: Trace) -> Violation | None:
        found = judged(trace, None)
        if found is None or judged(trace, found.seq) is not None:
            return found
        # What else was pending then explains the answer, until it is answered too: when is nothing
        # left that does?
        answers = [event for event in trace.select("ok") if event.seq > found.seq]
        first = bisect_left(answers, True, key=lambda event: judged(trace, event.seq) is not None)
        if first == len(answers):
            return found
        told = answers[first]
        known = judged(trace, told.seq) or found
        return replace(
            known,
            seq=told.seq,
            time=told.time,
            nodes=tuple(dict.fromkeys((*known.nodes, str(told.node)))),
        )

    def judged(trace: Trace, until: int | None) -> Violation | None:
        history = session_history(trace, meaning, until)
        verdict = linearizable(history, model, max_steps=max_steps)
        if until is not None and verdict.outcome == UNKNOWN:
            return None  # prefixes only locate a violation that is already proved
        return violation_of(trace, "Linearizability", verdict)

    linearizable_answers.of_clients = True  # type: ignore[attr-defined]
    return linearizable_answers


def violation_of(trace: Trace, property: str, verdict: Verdict) -> Violation | None:
    """Convert a history checker's verdict into a violation at the event that delivered the
    offending reply, naming the clients involved.

    Returns None if the verdict is "holds", and raises Undecided if it is "unknown".
    """
    if verdict.outcome == UNKNOWN:
        raise Undecided(f"{property}: {verdict.why}")
    if verdict.outcome != VIOLATED:
        return None
    why = explain_violation(verdict) if isinstance(verdict, Linearizability) else verdict.why
    core = tuple(getattr(verdict, "core", ()) or getattr(verdict, "operations", ()))
    operation = getattr(verdict, "operation", None) or max(
        core, key=lambda op: op.end or 0.0, default=None
    )
    if operation is None or operation.end is None:
        return Violation(property, why, max(len(trace) - 1, 0), trace.now, verdict=verdict)
    first = str(operation.process)
    ends = [
        e.seq for e in trace.select("ok", "info") if e.time == operation.end and e.node == first
    ]
    seq = ends[0] if ends else max(len(trace) - 1, 0)
    others = (
        str(op.process)
        for op in core
        if op.key == operation.key and (op.time or 0.0) < operation.end
    )
    nodes = tuple(dict.fromkeys((first, *others)))
    return Violation(property, why, seq, operation.end, nodes, verdict)
