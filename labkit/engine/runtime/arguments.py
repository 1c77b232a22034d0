"""Converts or refuses the arguments of a node's calls, before any `World` sees them.

A world gets Python's own floats and strings. So the simulator, which would take any object,
and the grader, which has to send it to another process, accept the same programs.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from string.templatelib import Template, convert
from types import CoroutineType
from typing import Any

from labkit.engine.data.coroutines import not_awaited
from labkit.engine.data.values import SymbolicNumber
from labkit.errors import HandlerError, UnknownNode

# Each boot numbers its calls in a separate range of this size, so that a late reply to a call from
# before a crash is never mistaken for the reply to a new call.
CALLS_PER_BOOT = 1 << 32


def seconds(value: Any, meaning: str) -> float:
    """Return a number of any type, such as NumPy's, as a float. It may be negative or infinite.

    Args:
        value: The argument.
        meaning: Names the argument in an error, as in "the timeout".

    Raises:
        HandlerError: The value is not a number, or is NaN.
    """
    if (type(value) is float and not math.isnan(value)) or isinstance(value, SymbolicNumber):
        return value
    try:
        if not math.isnan(value):
            return float(value)
    except TypeError, ValueError, OverflowError:
        pass
    if type(value) is CoroutineType:
        raise HandlerError(not_awaited(value, meaning))
    raise HandlerError(f"{meaning} is {value!r}, but it must be a number of seconds, such as 0.5")


def duration(value: Any, meaning: str) -> float:
    """Like `seconds`, but a wait that has already ended takes no time, as in asyncio."""
    if type(value) is float and value > 0.0:  # the usual case, for speed
        return value
    number = seconds(value, meaning)
    return 0.0 if number < 0 else number


def receiver(value: Any) -> str:
    """Return a node's id as a plain string, even if it is NumPy's or the member of an enum.

    Raises:
        UnknownNode: The value is not a string.
    """
    if not isinstance(value, str):
        if type(value) is CoroutineType:
            raise UnknownNode(not_awaited(value, "the receiver")) from None
        raise UnknownNode(
            f"cannot send to {value!r}: the receiver comes first, and is the id of one node, as in "
            'self.send("n2", msg)'
        ) from None
    return str.__str__(value)


def check_call_number(call: Any) -> None:
    """Refuse a learner's third argument to `send`, whose place belongs to the engine."""
    if not (type(call) is int and call > CALLS_PER_BOOT):
        raise HandlerError(
            f"send takes a receiver and a message, but got the extra argument {call!r}"
        )


def checked_sender(transmit: Callable[[str, Any, Any, Any], None]) -> Callable[..., None]:
    """Return a node's `send`, which checks its arguments and passes them on to `transmit`."""

    def send(to: str, msg: Any, _call: int | None = None, _reply: int | None = None) -> None:
        if _call is not None:
            check_call_number(_call)
        transmit(receiver(to), msg, _call, _reply)

    return send


def text(value: Any) -> str:
    """Return a value as text that a page or a terminal can hold, so without lone surrogates."""
    return str(_filled_in(value)).encode(errors="backslashreplace").decode()


def _filled_in(value: Any) -> Any:
    """Return the text that a template string would have as an f-string, or any other value."""
    if type(value) is not Template:
        return value
    pieces = [value.strings[0]]
    for field, following_text in zip(value.interpolations, value.strings[1:], strict=True):
        converted = convert(_filled_in(field.value), field.conversion)
        pieces += [format(converted, field.format_spec), following_text]
    return "".join(pieces)
