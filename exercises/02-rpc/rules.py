"""Properties of a store and its clients under message loss, duplication, delay and crashes (Birrell and Nelson,
"Implementing Remote Procedure Calls", TOCS 1984, section 3; Lee et al., "Implementing Linearizability at Large Scale
and Low Latency", SOSP 2015, sections 3 and 4)."""

from __future__ import annotations

from collections import deque
from dataclasses import replace
from typing import Any

from labkit import Trace
from labkit.authoring import plain
from labkit.check import Specification, StablePeriod, Violation, answers_linearizable, events

from .diagnose import impossible, unanswered, with_advice
from .observations import SERVER, Calls, is_request

MANY, MOMENT = 6, 0.25  # so many Requests for one call within so many seconds: nobody has waited for a reply
SILENCE = 2.0  # seconds after the last answer in which a client may still ask
PATIENCE = 4.0  # seconds of peace after which everybody must have an answer
LONG = 12.0  # seconds in which an answer must be there if nobody crashes, on the worst of networks: dozens of tries
REMEMBERED = 1_200  # characters on the server's disk, or in memory: several times what the customers can need,
ENTRIES = 60  # and entries, as many as there are commas


class StoreModel(Specification):
    """Keys that hold text, "" at first. Whatever is asked, the answer is what the key holds then."""

    name = "store"
    reads = frozenset({"get"})
    operations = ("get", "put", "append")
    start = ("",)

    def show(self, state: Any) -> str:
        return state[0] or "empty"

    def step(self, state: Any, op: str, value: Any, result: Any) -> Any:
        new = state[0] if op == "get" else value if op == "put" else state[0] + value
        return (new,) if new == result else None


def meaning(request: Any, reply: Any) -> dict[str, Any]:
    """What a customer asks and is told, as an operation of a history."""
    asked = plain(request)
    told = plain(reply)
    result = told.get("answer") if isinstance(told, dict) else None
    return {"f": asked["$"].lower(), "key": asked["key"], "value": asked.get("value"), "result": result}


answers_fit = answers_linearizable(StoreModel, meaning)


def linearizable(trace: Trace) -> Violation | None:
    """What customers are told is what one store would say that does each request once, between question and answer."""
    found = answers_fit(trace)
    if found is None:
        return None
    calls = Calls(trace)
    for event in calls.follow():
        if event.seq == found.seq:
            break
    last = next(call for call in reversed(calls.all) if call.user == event.node)
    message, hint = with_advice(impossible(last, calls) or found.message)
    return replace(found, property="What customers are told", message=message, hint=hint)


linearizable.of_clients = True  # type: ignore[attr-defined]


def answered(trace: Trace) -> Violation | None:
    """Customers get an answer: within `LONG` seconds if nobody crashes, however bad the network is, and within
    `PATIENCE` seconds of peace; unless their client has crashed."""
    name, calls = "Every customer gets an answer", Calls(trace)
    for event in calls.follow():
        if event.kind in ("timer", "deliver"):
            for call in calls.waiting():
                if event.time > call.invoked + LONG and not any(crash >= call.invoked for crash in calls.crashes):
                    what, hint = with_advice(f"{call} has no answer: {unanswered(call, calls, event.time)}")
                    return Violation.at(event, name, what, call.client, hint=hint)
    stable_from = StablePeriod.at_end(trace).stable_since()
    for call in calls.waiting() if stable_from is not None else ():
        if trace.now >= max(stable_from or 0, call.invoked) + PATIENCE:
            what, hint = with_advice(f"{call} has no answer: {unanswered(call, calls, trace.now)}")
            return Violation.at_end(trace, name, what, call.client, hint=hint)
    return None


def waits_for_replies(trace: Trace) -> Violation | None:
    """Clients give the server time to reply before they ask again."""
    recent: dict[tuple[str | None, Any], deque[float]] = {}
    for event in events(trace, "send"):
        if is_request(event.data):
            times = recent.setdefault((event.node, event.data["number"]), deque(maxlen=MANY))
            times.append(event.time)
            if len(times) == MANY and event.time - times[0] < MOMENT:
                what = (
                    f"{event.node} sent Request {event.data['number']} {MANY} times within "
                    f"{event.time - times[0]:.3f} s"
                )
                hint = "A reply takes a while. Wait for it before you ask again"
                return Violation.at(event, "Patience", what, event.node, hint=hint)
    return None


def stops_asking(trace: Trace) -> Violation | None:
    """When all customers have their answers, no client asks any more."""
    calls = Calls(trace)
    for event in calls.follow():
        if event.kind == "send" and is_request(event.data) and not calls.waiting():
            since = event.time - max((call.ended or call.invoked for call in calls.all), default=0.0)
            if since > SILENCE:
                what = (
                    f"{event.node} still sends Request {event.data['number']}, {since:.1f} s after the last customer "
                    "got an answer"
                )
                return Violation.at(event, "Silence", what, event.node, hint="Stop asking when the reply is there")
    return None


def one_number_each(trace: Trace) -> Violation | None:
    """A client uses a number for one request only, also after a crash."""
    named: dict[tuple[str | None, Any], Any] = {}
    boots: dict[str | None, int] = {}
    for event in events(trace, "start", "send"):
        if event.kind == "start":
            boots[event.node] = boots.get(event.node, 0) + 1
        elif is_request(event.data):
            command = plain(event.data["command"])
            first = named.setdefault((event.node, event.data["number"]), command)
            if first != command:
                crashed = boots.get(event.node, 0) > 1
                what = (
                    f"{event.node} used the number {event.data['number']} for {_said(first)}, and now for "
                    f"{_said(command)}. The server can't tell the two apart"
                )
                hint = "Keep the last number on the disk, so that you can go on from there after a crash" * crashed
                return Violation.at(event, "A number for each request", what, event.node, hint=hint)
    return None


def _said(command: dict[str, Any]) -> str:
    return f"{command['$']}({', '.join(str(value) for name, value in command.items() if name != '$')})"


def forgets(trace: Trace) -> Violation | None:
    """What the server keeps does not grow with the number of requests."""
    kept: dict[str, dict[str, Any]] = {"disk": {}, "state": {}}
    asked = 0
    for event in events(trace, "invoke", "start", "state", "disk"):
        asked += event.kind == "invoke"
        if event.node == SERVER and event.kind == "start":
            kept["state"] = {}
        elif event.node == SERVER and event.kind in kept:
            held = kept[event.kind]
            held |= event.data
            text = str(held)
            if len(text) > REMEMBERED or text.count(",") > ENTRIES:
                most = max(held, key=lambda name: len(str(held[name])))
                where = "on its disk" if event.kind == "disk" else "in memory"
                what = (
                    f"the server keeps more and more {where}: {text.count(',') + 1} entries after {asked} requests, "
                    f"most of them in {most!r}, though only a few customers wait for an answer"
                )
                hint = "`done` tells you which requests are over: keep nothing of them but the highest number"
                return Violation.at(event, "Memory stays flat", what, SERVER, hint=hint)
    return None


def uses_its_disk(trace: Trace) -> Violation | None:
    """A guard: nothing can be said of the memory of a server that keeps nothing."""
    if any(event.node == SERVER for event in events(trace, "disk")):
        return None
    what = "the server never wrote anything to its disk, and all it knows is lost in a crash"
    return Violation.at_end(trace, "The store is on the disk", what, SERVER, hint="Keep the store on the disk")
