"""Pairs the invocations and completions of a history into operations, and rejects malformed events."""

from __future__ import annotations

from collections.abc import Callable
from itertools import pairwise
from typing import Any

from labkit.check.operation import READS, UNKNOWN, Op, freeze
from labkit.errors import LabkitError

TYPES = ("invoke", "ok", "fail", "info")
CONDITIONAL = ("cas", "acquire", "release")  # their result says whether they succeeded
NEMESIS = ("nemesis", ":nemesis")  # who makes the faults in Jepsen's histories
FEW = 12  # events among which even a small step back in time may span half of the history
Place = Callable[[int], str]  # of an event by its number, in words: "h.jsonl, line 3"


def pair(events: list[Any], place: Place, independent: bool | None) -> list[Op]:
    """The operations of events, in order of invocation.

    Raises LabkitError, with its place, for an event that is none, or that does not fit those before
    it.
    """
    for number, event in enumerate(events):
        if wrong := _what_is_wrong(event):
            raise LabkitError(f"{place(number)}: {wrong}")
    _check_order(events, place)
    if independent is None:
        independent = _looks_independent(events)
    pending: dict[Any, tuple[int, dict[str, Any]]] = {}
    found: list[Op] = []
    for number, event in enumerate(events):
        process = event["process"]
        kind = event.get("type")
        if process in NEMESIS:
            continue
        if kind == "invoke":
            if (
                event.get("f") in (None, "read", "write")
                and "key" not in event
                and _has_steps(event.get("value"))
            ):
                event = event | {"f": "txn", "alias": event.get("f")}
            if process in pending:
                raise LabkitError(
                    f"{place(number)}: process {process} invokes {event['f']!r} while its "
                    f"{pending[process][1]['f']!r} ({place(pending[process][0])}) is still "
                    "pending; a process may have only one pending operation"
                )
            pending[process] = (number, event)
            continue
        if process not in pending:
            raise LabkitError(
                f"{place(number)}: the {kind!r} event of process {process} has no matching "
                "invocation"
            )
        start, invoke = pending.pop(process)
        found.append(_op(invoke, start, event, number, independent, place))
    for start, invoke in pending.values():
        found.append(_op(invoke, start, None, None, independent, place))
    found.sort(key=lambda op: op.invoked)
    return found


def _check_order(events: list[Any], place: Place) -> None:
    """Threads read the clock before they log, so times may step back a little.

    A leap back over half of the history means that several logs were joined, and then the order of
    the events says nothing about real time.
    """
    timed = [
        (event["time"], n)
        for n, event in enumerate(events)
        if isinstance(event.get("time"), int | float)
    ]
    if len(timed) < FEW:
        return
    half = (max(timed)[0] - min(timed)[0]) / 2
    for (before, _), (time, number) in pairwise(timed):
        if before - time > half:
            raise LabkitError(
                f"{place(number)}: the time leaps back from {before} to {time}; sort the events "
                "by time"
            )


def _op(
    invoke: dict[str, Any],
    start: int,
    event: dict[str, Any] | None,
    end: int | None,
    independent: bool,
    place: Place,
) -> Op:
    """The operation of an invocation and its answer, if any: events number `start` and `end`."""
    kind: str = "info" if event is None else event["type"]
    result: Any = UNKNOWN
    try:
        key, value = (
            _split(invoke, start, place)
            if independent
            else (invoke.get("key"), invoke.get("value"))
        )
        key = freeze(key)
        value = freeze(value)
        if event is not None and end is not None:
            if wrong := _what_does_not_fit(invoke, event):
                raise LabkitError(f"{place(end)}: {wrong}")
            if kind == "ok":
                back = (
                    _split(event, end, place)[1]
                    if independent and "result" not in event
                    else event.get("value")
                )
                result = event.get("result", back)
                yes_or_no = invoke["f"] == "contains" or (
                    invoke["f"] in CONDITIONAL and "result" in event
                )
                result = bool(result) if yes_or_no and result in (0, 1) else freeze(result)
    except RecursionError:
        raise LabkitError(f"{place(start)}: the lists are nested too deeply") from None
    times = (invoke.get("time"), None if event is None else event.get("time"))
    return Op(
        invoke["process"],
        invoke["f"],
        key,
        value,
        result,
        kind,
        start,
        None if kind == "info" else end,
        *times,
    )


def _what_does_not_fit(invoke: dict[str, Any], event: dict[str, Any]) -> str:
    if event.get("f") not in (None, invoke["f"], invoke.get("alias")):
        return f"process {invoke['process']} invoked {invoke['f']!r}, but {event['f']!r} completes"
    if (
        event["type"] == "ok"
        and invoke["f"] == "txn"
        and (wrong := _what_is_wrong_in_transaction(event))
    ):
        return wrong
    if (
        event["type"] == "ok"
        and "key" in event
        and freeze(event["key"]) != freeze(invoke.get("key"))
    ):
        return (
            f"the invocation has key {invoke.get('key')!r}, but the completion has key "
            f"{event['key']!r}"
        )
    return ""


def _split(event: dict[str, Any], number: int, place: Place) -> tuple[Any, Any]:
    value = event.get("value")
    if not isinstance(value, list | tuple) or not _is_pair(value):
        raise LabkitError(
            f"{place(number)}: in this history a value must be a pair [key, value], but here it "
            f"is {value!r}"
        )
    return value[0], value[1]


def _looks_independent(events: list[Any]) -> bool:
    own = [event for event in events if event["process"] not in NEMESIS]
    if any("key" in event for event in own):
        return False
    values = [event.get("value") for event in own if event["type"] in ("invoke", "ok")]
    if not all(map(_is_pair, values)):
        return False
    return any(
        event.get("f") in (*READS, "acquire", "release")
        or (event.get("f") == "cas" and _is_pair(event["value"][1]))
        for event in own
        if event["type"] == "invoke"
    )


def _is_pair(value: Any) -> bool:
    return isinstance(value, list | tuple) and len(value) == 2


def _is_step(step: Any) -> bool:
    return isinstance(step, list | tuple) and len(step) == 3 and step[0] in ("r", "w", "append")


def _has_steps(value: Any) -> bool:
    return isinstance(value, list | tuple) and bool(value) and all(map(_is_step, value))


def _what_is_wrong(event: Any) -> str:
    if type(event) is not dict and not isinstance(event, dict):
        return "an event must be an object, such as {'process': 1, 'type': 'invoke', …}"
    process = event.get("process")
    kind = event.get("type")
    f = event.get("f")
    if process in NEMESIS:
        return ""
    for name in ("process", "type"):
        if name not in event:
            return f"the event has no {name!r}"
    if f is None and kind == "invoke" and not _has_steps(event.get("value")):
        return "the event has no 'f', and its value is not a transaction"
    if kind not in TYPES:
        return f"type {kind!r} is not one of {', '.join(TYPES)}"
    if not isinstance(f, str | None):
        return f"f is {f!r}; it must be the operation's name, such as 'read'"
    if isinstance(process, bool) or not isinstance(process, str | int):
        return f"process {process!r} is neither a string nor an integer"
    time = event.get("time")
    if time is not None and (isinstance(time, bool) or not isinstance(time, int | float)):
        return f"time {time!r} is not a number"
    if f == "txn" and kind == "invoke":
        return _what_is_wrong_in_transaction(event)
    return ""


def _what_is_wrong_in_transaction(event: dict[str, Any]) -> str:
    steps = event.get("value")
    if not isinstance(steps, list | tuple):
        return 'a transaction\'s value must be a list such as [["r", "x", null], ["w", "x", 1]]'
    for step in steps:
        if not _is_step(step):
            return (
                f'{step!r} is not a valid step of a transaction: use ["r", key, value], ["w", key, value] or '
                '["append", key, value]'
            )
    return ""
