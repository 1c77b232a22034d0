"""The Maelstrom protocol: the format of messages, and the error codes.

A message is one line of JSON with `src`, `dest` and `body`. The body of a request has `type` and
`msg_id`, and the body of a reply has `in_reply_to`. The source is doc/protocol.md in
https://github.com/jepsen-io/maelstrom.
"""

from __future__ import annotations

import json
from typing import Any, NamedTuple, TypeGuard

from labkit.check.histories.operation import thaw

Body = dict[str, Any]

JSON_TYPE_NAMES = {
    dict: "an object",
    list: "an array",
    str: "a string",
    bool: "a boolean",
    type(None): "null",
}


class Code(NamedTuple):
    """The meaning of an error code.

    A definite error means that the operation has not taken effect and never will. After an
    indefinite error, it may or may not take effect.
    """

    name: str
    definite: bool


CODES = {
    0: Code("timeout", False),
    1: Code("node-not-found", True),
    10: Code("not-supported", True),
    11: Code("temporarily-unavailable", True),
    12: Code("malformed-request", True),
    13: Code("crash", False),
    14: Code("abort", True),
    20: Code("key-does-not-exist", True),
    21: Code("key-already-exists", True),
    22: Code("precondition-failed", True),
    30: Code("txn-conflict", True),
}
TIMEOUT = 0
NOT_SUPPORTED = 10
MALFORMED = 12
NO_SUCH_KEY = 20
PRECONDITION_FAILED = 22


def name_of(code: Any) -> str:
    """Return the name of an error code, or "custom" if Maelstrom does not define it."""
    return CODES[code].name if isinstance(code, int) and code in CODES else "custom"


def is_definite(code: Any) -> bool:
    """Return whether an error code means that the operation did not take effect.

    Codes that Maelstrom does not define are indefinite.
    """
    return isinstance(code, int) and code in CODES and CODES[code].definite


def is_integer(value: Any) -> TypeGuard[int]:
    """Return whether a JSON value is an integer. Python counts booleans as integers too."""
    return isinstance(value, int) and not isinstance(value, bool)


class Message(NamedTuple):
    """A message on the network. `id` is the network's own number for it."""

    id: int
    src: str
    dest: str
    body: Body


class Malformed(Exception):
    """A line that is not a message. The text says why."""


def decode(line: bytes) -> tuple[str, str, Body]:
    """Return the sender, receiver and body of a line, or raise `Malformed`."""
    try:
        message = json.loads(line)
    except (ValueError, RecursionError) as error:
        raise Malformed(f"it is not JSON ({error})") from None
    if not isinstance(message, dict):
        raise Malformed(
            f"it is not a JSON object with src, dest and body, but {_type_name(message)}"
        )

    for field, field_type in {"src": str, "dest": str, "body": dict}.items():
        if field not in message:
            raise Malformed(f"it has no {field!r}")
        if not isinstance(message[field], field_type):
            expected_type_name = JSON_TYPE_NAMES[field_type]
            raise Malformed(
                f"its {field!r} is not {expected_type_name}, but {_type_name(message[field])}"
            )
    return message["src"], message["dest"], message["body"]


def encode(message: Message) -> bytes:
    """Return a message as a line, including the newline."""
    return canonical(message._asdict()).encode() + b"\n"


def canonical(value: Any) -> str:
    """Return a value as JSON text that is the same for equal values.

    The text is used to compare values and as a dictionary key. Unlike Python, it tells 1 from true.
    """
    return json.dumps(value, separators=(",", ":"), sort_keys=True, default=thaw)


def shortened(text: str, limit: int = 300) -> str:
    """Cut a text after `limit` characters, and say how long it was."""
    if len(text) <= limit:
        return text
    return f"{text[:limit]}... ({len(text):,} characters)"


def excerpt(value: Any) -> str:
    """Return a JSON value as text that is short enough for an error message."""
    return shortened(canonical(value))


def _type_name(value: Any) -> str:
    return JSON_TYPE_NAMES.get(type(value), "a number")
