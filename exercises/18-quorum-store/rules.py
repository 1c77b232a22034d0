"""Properties of a leaderless store with an atomic register per key (Attiya, Bar-Noy and Dolev, "Sharing Memory Robustly
in Message-Passing Systems", Journal of the ACM 42(1), 1995)."""

from __future__ import annotations

from dataclasses import replace
from math import inf
from typing import Any

from labkit import Event, Trace
from labkit.authoring import id_list, plain
from labkit.check import RegisterModel, Violation, answers_linearizable, events

from .diagnose import why
from .observations import MAJORITY, SERVERS, Call, Calls

PATIENCE = 5.0  # seconds in which a customer must have an answer, unless the client crashes


def _meaning(request: Any, reply: Any) -> dict[str, Any]:
    asked, told = plain(request), plain(reply)
    result = told.get("value") if isinstance(told, dict) else told
    return {"f": asked["$"].lower(), "key": asked["key"], "value": asked.get("value"), "result": result}


_linearizable = answers_linearizable(RegisterModel(""), _meaning)


def one_copy(trace: Trace) -> Violation | None:
    """Linearizability: customers can't tell the three servers from a single one that never fails."""
    found = _linearizable(trace)
    if found is None:
        return None
    what, hint = why(Calls(trace, found.seq)) or (found.message, "")
    return replace(found, property="As if there were one copy", message=what, hint=hint)


def served(trace: Trace) -> Violation | None:
    """Progress: with two of the three servers, everybody is answered."""
    waiting: dict[tuple[str | None, int | None], Event] = {}
    for event in events(trace, "invoke", "ok", "info", "crash", "timer", "deliver"):
        if event.kind == "invoke":
            waiting[event.node, event.id] = event
        elif event.kind == "crash":
            waiting = {call: asked for call, asked in waiting.items() if asked.peer != event.node}
        elif event.kind in ("ok", "info"):
            waiting.pop((event.node, event.id), None)
        late = next((asked for asked in waiting.values() if event.time > asked.time + PATIENCE), None)
        if late is not None:
            return _unserved(trace, late, event)
    late = next((asked for asked in waiting.values() if trace.now > asked.time + PATIENCE), None)
    return None if late is None else _unserved(trace, late, None)


def _unserved(trace: Trace, asked: Event, at: Event | None) -> Violation:
    calls = Calls(trace, inf if at is None else at.seq)
    call = next(call for call in calls.all if call.start == asked.seq)
    cause, hint = _stuck(trace, calls, call)
    name, what = "Everybody is served", f"{asked.node} has waited {PATIENCE:g} s for {call.client}'s answer. {cause}"
    if at is None:
        return Violation.at_end(trace, name, what, call.client, hint=hint)
    return Violation.at(at, name, what, call.client, hint=hint)


def _stuck(trace: Trace, calls: Calls, call: Call) -> tuple[str, str]:
    """Where a request got stuck, and what to do about it."""
    sent = [event for event in calls.asked if event.node == call.client and event.seq > call.start
            and event.data.get("key") == call.key]  # fmt: skip
    if not sent:
        return f"{call.client} never asked a server", "The servers have the data. Send them a Query or an Update"
    for last in ("Query", "Update"):  # the first that no majority has answered; else the last
        phase = [event for event in sent if event.data["$"] == last]
        answers = {said.server for said in calls.answers(call, last)}
        if (phase and len(answers) < MAJORITY) or last == sent[-1].data["$"]:
            break
    missing = [server for server in SERVERS if server not in answers]
    if len(answers) >= MAJORITY and missing:
        return f"{id_list(sorted(answers))} have answered its {last}, and it waits for {id_list(missing)}", (
            "A server that is silent may be dead for ever. How many answers do you need?"
        )
    if not missing:
        hint = "Answer your customer as soon as a majority has answered you"
        if any(other.client == call.client and other is not call and other.end > call.start for other in calls.all):
            hint = "It serves several customers at once. Keep the answers to each question apart"
        return f"All servers have answered its {last}, and it still waits", hint
    if len({event.peer for event in phase}) < MAJORITY:
        return f"It sent its {last} to {phase[0].peer} alone", "Any server may be down. Ask all of them"
    if max(sum(event.peer == server for event in phase) for server in missing) <= 1:
        return f"It sent its {last} once, and {id_list(missing)} didn't answer", (
            "Messages get lost, and servers come back. Ask again until two of the three have answered"
        )
    reached = {event.node for event in events(trace, "deliver")
               if event.peer == call.client and event.seq > phase[0].seq and event.data == phase[-1].data}  # fmt: skip
    if silent := [server for server in missing if server in reached]:
        return f"{silent[0]} got its {last}, and didn't answer", "A server answers every Query and Update with a Copy"
    return f"It has stopped asking {id_list(missing)}", "Ask again until two of the three have answered"


def keeps_apart(trace: Trace) -> Violation | None:
    """The data are on the servers: clients don't talk to each other."""
    for event in events(trace, "send"):
        if event.node in trace.nodes and event.peer in trace.nodes and not {event.node, event.peer} & {*SERVERS}:
            what = f"{event.node} talks to {event.peer}"
            hint = "A client may be switched off at any time. Keep the data on the servers"
            return Violation.at(event, "The data are on the servers", what, event.node, event.peer, hint=hint)
    return None


def messages_per_operation(trace: Trace) -> float:
    """What clients and servers say to each other, for each answer to a customer."""
    sent = sum(event.node in trace.nodes and event.peer in trace.nodes for event in events(trace, "send"))
    return sent / max(1, sum(1 for _ in events(trace, "ok")))
