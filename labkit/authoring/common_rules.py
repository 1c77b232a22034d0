"""Rules that many labs need: on the attributes that nodes show, on answering clients, and on bytes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Mapping
from functools import partial
from typing import Any

from labkit.check import Call, Envelope, Finding, Past, Rule, Step
from labkit.engine.descriptions import brief

Explanation = tuple[str, str] | None  # a diagnosis and a hint, if the trace shows the cause
Nodes = Callable[[str], bool]  # selects nodes by id


def _all(node: str) -> bool:
    return True


def shows_attributes(types: Mapping[str, type | tuple[type, ...]], of: Nodes = _all) -> Rule:
    """The rule that the nodes selected by `of(id)` have the public attributes in `types`, with
    those types as plain data (a set or a tuple is a list).

    A missing attribute reads as None. Put it first: other rules can then rely on them.
    """
    rule = Rule(
        "Required attributes",
        f"A node has the attributes {', '.join(types)}, from the moment it boots.",
    )

    @rule.on_boot
    @rule.on_change(*types)
    def _wrong_type(past: Past, step: Step) -> Finding | None:
        for name, kind in types.items() if of(step.node) and not step.interrupted else ():
            if not isinstance(value := step.after[name], kind) or (
                kind is int and isinstance(value, bool)
            ):
                text = (
                    f"{step.node}'s {name} is {brief(repr(value))}"
                    if name in step.after
                    else f"{step.node} has no {name}"
                )
                return Finding(
                    text,
                    [step.node],
                    f"The checks read {', '.join(types)}. Set them in start",
                    name,
                )
        return None

    return rule


def requests_answered(
    within: float,
    *,
    kinds: Collection[str] = (),
    able: Callable[[Past, Call], Any] = lambda past, call: True,
    explain: Callable[[Past, Call], Explanation] = lambda past, call: None,
) -> Rule:
    """The liveness rule that each request is answered within `within` seconds of one stable period,
    and that a run in which clients asked for that long has at least one answer.

    A request is excused if it timed out sooner, if its node has been down since, or if `able(past,
    call)` is false at the deadline; by default, it is required whichever other nodes are down or
    partitioned. kinds: the classes of request; all by default. explain: `explain(past, call)` gives
    a diagnosis and a hint, or None.
    """
    rule = Rule(
        "Progress",
        f"Once the network is stable, a request is answered within {within:g} s.",
        "liveness",
    )

    def unanswered(past: Past, call: Call, text: str) -> Finding:
        diagnosis, hint = explain(past, call) or (
            "no-reply",
            "Which message is the node waiting for, and who resends that message?",
        )
        return Finding(text, [call.client, call.node], hint, diagnosis)

    def overdue(past: Past, call: Call) -> Finding | None:
        if call.ended is not None or past.up.get(call.node, past.now) > call.time:
            return None
        if not able(past, call):
            past.when_stable(within, partial(overdue, past, call))
            return None
        text = f"{call.client}'s {call.kind} to {call.node} at {call.time:.3f} s has no reply"
        text += f" after {within:g} s without a fault"
        return unanswered(past, call, text)

    @rule.on_request(*kinds)
    def _asked(past: Past, call: Call) -> None:
        past.when_stable(within, partial(overdue, past, call))

    @rule.on_end
    def _never(past: Past) -> Finding | None:
        calls = [call for call in past.calls if not kinds or call.kind in kinds]
        tried = (
            calls
            and past.stable_for >= within
            and calls[-1].node in past.up
            and able(past, calls[-1])
        )
        if tried and calls[0].time <= past.now - within and not any(call.reply for call in calls):
            return unanswered(
                past, calls[-1], f"none of the {len(calls)} requests in this run was answered"
            )
        return None

    return rule


def disk_limit(
    limit: int | Callable[[Past], int], of: Nodes = _all, *, statement: str = "", hint: str = ""
) -> Rule:
    """The rule that a node's disk never holds more than `limit` bytes, or `limit(past)`.

    Memory needs no limit, because a restart clears it. of: selects the nodes by id. statement,
    hint: the wording that learners see.
    """
    rule = Rule("Disk limit", statement or f"A node's disk holds at most {limit:,} bytes.", "cost")

    @rule.on_write
    def _too_full(past: Past, step: Step) -> Finding | None:
        if of(step.node) and (size := past.disk_size(step.node)) > (
            most := limit(past) if callable(limit) else limit
        ):
            disk = past.disk[step.node]
            largest = max(disk, key=lambda key: len(str(disk[key])))
            text = (
                f"{step.node}'s disk holds {size:,} bytes, but only {most:,} are allowed. The "
                f"largest key is {largest!r}"
            )
            return Finding(text, [step.node], hint, "too-large")
        return None

    return rule


def traffic_limit(
    limit: int | Callable[[Past], int], of: Nodes = _all, *, statement: str = "", hint: str = ""
) -> Rule:
    """The rule that a node sends and receives at most `limit` bytes in a run, or `limit(past)`.

    Duplicates made by the network do not count. of, statement, hint: as for `disk_limit`.
    """
    rule = Rule(
        "Traffic limit",
        statement or f"A node sends and receives at most {limit:,} bytes.",
        "cost",
        Counter,
    )

    @rule.on_send()
    def _too_much(past: Past, message: Envelope) -> Finding | None:
        for node in filter(of, {message.sender: None, message.receiver: None}):
            past.memory[node] += message.size
            if past.memory[node] > (most := limit(past) if callable(limit) else limit):
                text = (
                    f"the messages to and from {node} total {past.memory[node]:,} bytes, but only "
                    f"{most:,} are allowed"
                )
                return Finding(text, [node], hint, "too-much")
        return None

    return rule
