"""Validates the events of a history, and pairs invocations with completions into operations."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from labkit.checkers.histories.operation import READS, UNKNOWN, Op, freeze
from labkit.errors import LabkitError

NEMESIS = ("nemesis", ":nemesis")  # the names of the process that injects faults

_EVENT_TYPES = ("invoke", "ok", "fail", "info")
# The operations whose `result` says whether they succeeded.
_CONDITIONAL_OPERATIONS = ("cas", "acquire", "release")

# The valid types of an event's entries. Building these unions for each event would be slow.
_OPERATION_NAME_TYPES = str | None
_PROCESS_TYPES = str | int
_TIME_TYPES = int | float

# Describes the position of the event with a given index, such as "h.jsonl, line 3".
Place = Callable[[int], str]
_IndexedEvent = tuple[int, dict[str, Any]]


def pair_events(events: list[Any], place: Place, independent: bool | None) -> list[Op]:
    """Return the operations of a history, in order of invocation.

    Args:
        events: The events.
        place: Describes the position of an event, for error messages.
        independent: As for `History`.

    Raises:
        LabkitError: An event is malformed, or does not match the events before it.
    """
    for index, event in enumerate(events):
        if problem := _event_problem(event):
            raise LabkitError(f"{place(index)}: {problem}")
    if independent is None:
        independent = _looks_independent(events, place)

    operations = [
        _make_op(invocation, completion, independent, place)
        for invocation, completion in _match_completions(events, place)
    ]
    operations.sort(key=lambda op: op.invoked)
    return operations


def _match_completions(
    events: list[Any], place: Place
) -> Iterator[tuple[_IndexedEvent, _IndexedEvent | None]]:
    """Yield each invocation with the next event of its process, or with None if there is none."""
    pending_invocations: dict[Any, _IndexedEvent] = {}  # by process
    for index, event in enumerate(events):
        process = event["process"]
        if process in NEMESIS:
            continue

        if event["type"] != "invoke":
            if process not in pending_invocations:
                raise LabkitError(
                    f"{place(index)}: the {event['type']!r} event of process {process} has no "
                    "matching invocation"
                )
            yield pending_invocations.pop(process), (index, event)
            continue

        # A transaction may have no `f`, or be called "read" or "write". Its completion may use the
        # same name, which is therefore kept as an alias.
        may_be_transaction = event.get("f") in (None, "read", "write") and "key" not in event
        if may_be_transaction and _is_list_of_steps(event.get("value")):
            event = event | {"f": "txn", "alias": event.get("f")}
        if process in pending_invocations:
            earlier_index, earlier = pending_invocations[process]
            raise LabkitError(
                f"{place(index)}: process {process} invokes {event['f']!r} while its "
                f"{earlier['f']!r} ({place(earlier_index)}) is still "
                "pending; a process may have only one pending operation"
            )
        pending_invocations[process] = (index, event)

    for invocation in pending_invocations.values():
        yield invocation, None


def _make_op(
    invocation: _IndexedEvent, completion: _IndexedEvent | None, independent: bool, place: Place
) -> Op:
    invocation_index, request = invocation
    op_type = "info"
    result: Any = UNKNOWN
    completion_index = None
    end_time = None
    try:
        if independent:
            key, value = _split_pair(request, invocation_index, place)
        else:
            key = request.get("key")
            value = request.get("value")
        key = freeze(key)
        value = freeze(value)

        if completion is not None:
            index, response = completion
            if problem := _completion_problem(request, response):
                raise LabkitError(f"{place(index)}: {problem}")
            op_type = response["type"]
            end_time = response.get("time")
            if op_type != "info":
                completion_index = index
            if op_type == "ok":
                result = _result_of(request["f"], key, completion, independent, place)
    except RecursionError:
        raise LabkitError(f"{place(invocation_index)}: the lists are nested too deeply") from None

    return Op(
        process=request["process"],
        f=request["f"],
        key=key,
        value=value,
        result=result,
        type=op_type,
        invoked=invocation_index,
        completed=completion_index,
        time=request.get("time"),
        end=end_time,
    )


def _result_of(f: str, key: Any, completion: _IndexedEvent, independent: bool, place: Place) -> Any:
    """Return the result in an "ok" event: a `bool` if it means yes or no, or else frozen data."""
    index, response = completion
    if "result" in response:
        result = response["result"]
    elif independent and ("value" in response or f in READS):
        completed_key, result = _split_pair(response, index, place)
        if freeze(completed_key) != key:
            raise LabkitError(
                f"{place(index)}: the invocation has key {key!r}, but the completion has key "
                f"{completed_key!r}"
            )
    else:
        result = response.get("value")

    is_yes_or_no = f == "contains" or (f in _CONDITIONAL_OPERATIONS and "result" in response)
    if is_yes_or_no and result in (0, 1):
        return bool(result)
    return freeze(result)


# --- Jepsen's independent workloads, in which each value is a pair [key, value]


def _split_pair(event: dict[str, Any], index: int, place: Place) -> tuple[Any, Any]:
    pair: Any = event.get("value")
    if not _is_pair(pair):
        raise LabkitError(
            f"{place(index)}: in this history a value must be a pair [key, value], but here it "
            f"is {pair!r}"
        )
    return pair[0], pair[1]


def _looks_independent(events: list[Any], place: Place) -> bool:
    """Guess whether the values of a history are pairs [key, value].

    Raises:
        LabkitError: Some are such pairs, and others are not.
    """
    hints = [
        index for index, event in enumerate(events) if "key" not in event and _hints_at_key(event)
    ]
    if not hints:
        return False

    misfits = [
        index
        for index, event in enumerate(events)
        if event["process"] not in NEMESIS and _lacks_pair(event)
    ]
    if not misfits:
        return True

    # The hints may be plain values that happen to be lists of two. But a cas that is no pair at all
    # is not plain either.
    clear_hints = [index for index in hints if _shows_key(events[index])]
    if not clear_hints and not any(_is_flat_cas(events[index]) for index in misfits):
        return False
    example = (clear_hints or hints)[0]
    misfit = events[misfits[0]]
    form = "[key, [old, new]]" if misfit.get("f") == "cas" else "[key, value]"
    found = "the event has a 'key'" if "key" in misfit else f"it is {misfit.get('value')!r}"
    raise LabkitError(
        f"{place(misfits[0])}: in this history a value must be a pair {form}, but here {found}. "
        f"The value {events[example]['value']!r} ({place(example)}) is such a pair; if it is not "
        "meant as one, pass --plain, or independent=False in Python"
    )


def _hints_at_key(event: dict[str, Any]) -> bool:
    """Return whether an event is an invocation with a pair that its operation does not need.

    Pairs alone prove nothing, because they could be the values written. But a read, an acquire and
    a release need no pair, and the argument of a plain cas contains no second pair.
    """
    if event["process"] in NEMESIS or event["type"] != "invoke":
        return False
    value: Any = event.get("value")
    if not _is_pair(value) or _is_list_of_steps(value):
        return False
    f = event.get("f")
    return f in READS or f in ("acquire", "release") or (f == "cas" and _is_pair(value[1]))


def _shows_key(invocation: dict[str, Any]) -> bool:
    """Return whether a hint is clear, like a read of ["x", nil] or a cas of ["x", [1, 2]].

    Otherwise a read may just repeat its result, and a cas may replace nil or a list with a list.
    """
    first, second = invocation["value"]
    if invocation["f"] == "cas":
        return isinstance(first, str | int)
    return second is None


def _lacks_pair(event: dict[str, Any]) -> bool:
    if "key" in event:
        return True
    needs_pair = event["type"] == "invoke" or (event["type"] == "ok" and "value" in event)
    return needs_pair and not _is_pair(event.get("value"))


def _is_flat_cas(event: dict[str, Any]) -> bool:
    is_cas = event["type"] == "invoke" and event.get("f") == "cas"
    return is_cas and not _is_pair(event.get("value"))


def _is_pair(value: Any) -> bool:
    return isinstance(value, list | tuple) and len(value) == 2


# --- Validation. Each `_problem` function returns an error message, or "" if all is well.


# This is a flat list of independent checks, and it runs for every event.
def _event_problem(event: Any) -> str:  # noqa: C901
    if not isinstance(event, dict):
        return "an event must be an object, such as {'process': 1, 'type': 'invoke', …}"
    process = event.get("process")
    event_type = event.get("type")
    f = event.get("f")
    time = event.get("time")
    if process in NEMESIS:
        return ""

    for name in ("process", "type"):
        if name not in event:
            return f"the event has no {name!r}"
    if f is None and event_type == "invoke" and not _is_list_of_steps(event.get("value")):
        return "the event has no 'f', and its value is not a transaction"
    if event_type not in _EVENT_TYPES:
        return f"type {event_type!r} is not one of {', '.join(_EVENT_TYPES)}"
    if not isinstance(f, _OPERATION_NAME_TYPES):
        return f"f is {f!r}; it must be the operation's name, such as 'read'"
    if isinstance(process, bool) or not isinstance(process, _PROCESS_TYPES):
        return f"process {process!r} is neither a string nor an integer"
    if time is not None and (isinstance(time, bool) or not isinstance(time, _TIME_TYPES)):
        return f"time {time!r} is not a number"
    if f == "txn" and event_type == "invoke":
        return _transaction_problem(event)
    return ""


def _completion_problem(request: dict[str, Any], response: dict[str, Any]) -> str:
    f = request["f"]
    if response.get("f") not in (None, f, request.get("alias")):
        return f"process {request['process']} invoked {f!r}, but {response['f']!r} completes"
    if response["type"] != "ok":
        return ""
    if f == "txn" and (problem := _transaction_problem(response)):
        return problem
    if "key" in response and freeze(response["key"]) != freeze(request.get("key")):
        return (
            f"the invocation has key {request.get('key')!r}, but the completion has key "
            f"{response['key']!r}"
        )
    return ""


def _transaction_problem(event: dict[str, Any]) -> str:
    steps = event.get("value")
    if not isinstance(steps, list | tuple):
        return 'a transaction\'s value must be a list such as [["r", "x", null], ["w", "x", 1]]'
    for step in steps:
        if not _is_step(step):
            return (
                f'{step!r} is not a valid step of a transaction: use ["r", key, value], '
                '["w", key, value] or ["append", key, value]'
            )
    return ""


def _is_step(step: Any) -> bool:
    return isinstance(step, list | tuple) and len(step) == 3 and step[0] in ("r", "w", "append")


def _is_list_of_steps(value: Any) -> bool:
    return isinstance(value, list | tuple) and len(value) > 0 and all(map(_is_step, value))
