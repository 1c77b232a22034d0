"""The guarantees of a read/write register: it is linearizable (Lamport 1986; Herlihy and Wing 1990)
and answers every request.

Clients send `Read` or `Write(value)`, with unique values. The reply to a read has a `value`.
"""

from __future__ import annotations

from labkit.authoring import Call, Finding, Past, Rule, requests_answered
from labkit.check import answers_linearizable

ANSWER = 3.0  # seconds of a stable period within which a request is answered
_check = answers_linearizable("register")

linearizability = Rule(
    "Linearizability",
    "Once a write has finished, or a read has returned its value, no later read returns an older "
    "value.",
)


@linearizability.on_history
def _history(past: Past) -> Finding | None:
    if (violation := _check(past.trace)) is None or violation.seq > past.seq:
        return None
    read = next((call for call in past.calls if call.end_seq == violation.seq), None)
    text, diagnosis, hint = (read and _stale(past, read)) or (
        violation.message.rstrip("."),
        "reordered",
        "Do all replicas agree on which of two values is newer?",
    )
    return Finding(text, violation.nodes, hint, diagnosis, read, violation.verdict)


def _value(call: Call) -> object:
    return call.request["value"] if call.kind == "Write" else call.reply and call.reply["value"]


def _stale(past: Past, read: Call) -> tuple[str, str, str] | None:
    """The text, diagnosis and hint for a read that returns an older value than an operation that
    ended before it.
    """
    value = _value(read)
    before = [call for call in past.calls if call.reply and (call.end_seq or 0) < read.seq]
    writes = {repr(_value(call)): call for call in past.calls if call.kind == "Write"}
    known = min((call.end_seq or 0 for call in before if _value(call) == value), default=read.seq)
    later = [
        call
        for call in before
        if _value(call) not in (None, value) and (value is None or known < call.seq)
    ]
    if read.kind != "Read" or not later:
        return None
    other = next((call for call in reversed(later) if call.kind == "Write"), later[-1])
    newer = _value(other)
    did = "written" if other.kind == "Write" else "read"
    text = f"{read.client} reads {value!r}, although {other.client} had already {did} {newer!r}"
    tags = {repr(one["value"]): one["tag"] for one in reversed(past.sent(kind="Update"))}
    old = tags.get(repr(value))
    new = tags.get(repr(newer))
    if old is not None and old == new:
        return (
            text,
            "same-tag",
            f"Both values have the tag {old}. How do the tags of two concurrent writes differ?",
        )
    if (
        other.kind == "Write"
        and isinstance(old, list)
        and isinstance(new, list)
        and old[:1] >= new[:1]
    ):
        return (
            text,
            "tag-too-low",
            f"The later write has the tag {new}, and the earlier one has {old}. How does it "
            "choose its tag?",
        )
    if repr(newer) in writes and writes[repr(newer)] not in before:
        return (
            text,
            "new-then-old",
            "That write was still in progress. What must a read do before it returns a value?",
        )
    return (
        text,
        "stale",
        "Two majorities overlap. Do both operations wait for one, and does the higher tag win?",
    )


progress = requests_answered(
    ANSWER,
    explain=lambda past, call: (
        "no-reply",
        "A majority is running. Does the operation wait for more than a majority?",
    ),
)
