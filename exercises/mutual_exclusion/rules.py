"""The guarantees of a read/write register: it is linearizable, and answers every request.

For linearizability see Lamport 1986, and Herlihy and Wing 1990.

Clients send `Read` or `Write(value)`, with unique values. The reply to a read has a `value`.
"""

from __future__ import annotations

from dataclasses import replace

from labkit.authoring import (
    Call,
    Cause,
    Envelope,
    Evidence,
    Past,
    Rule,
    Violation,
    cite,
    describe_call,
    requests_answered,
)
from labkit.check import answers_linearizable

# Once the cluster is stable, a request must be answered within this many seconds.
REPLY_DEADLINE = 3.0

_find_violation = answers_linearizable("register")

linearizability = Rule(
    "Linearizability",
    "Once a write has finished, or a read has returned its value, no later read returns an older "
    "value.",
)


@linearizability.on_history
def _check_history(past: Past) -> Violation | None:
    violation = _find_violation(past.trace)
    if violation is None or violation.seq > past.seq:
        return None
    read = next((call for call in past.calls if call.end_seq == violation.seq), None)
    finding = _find_stale_read(past, read) if read and read.kind == "Read" else None
    if finding is None:
        text = violation.message.rstrip(".")
        finding = Violation(text, diagnosis="reordered", evidence=violation.evidence)
    return replace(finding, nodes=violation.nodes, at=read, verdict=violation.verdict)


def _value(call: Call) -> object:
    """Return the value that a call wrote or read."""
    if call.kind == "Write":
        return call.request["value"]
    return call.reply["value"] if call.reply else None


def _newer_operation(read: Call, finished_calls: list[Call]) -> Call | None:
    """Return a finished operation, preferably a write, whose value is newer than the read's."""
    value = _value(read)
    # Another value is newer if its operation began after one with this value had ended.
    end_seqs = [call.end_seq or 0 for call in finished_calls if _value(call) == value]
    established_seq = min(end_seqs, default=read.seq)
    newer_calls = [
        call
        for call in finished_calls
        if _value(call) not in (None, value) and (value is None or established_seq < call.seq)
    ]
    writes = [call for call in newer_calls if call.kind == "Write"]
    candidates = writes or newer_calls
    return candidates[-1] if candidates else None


def _first_update(past: Past, value: object) -> Envelope | None:
    """Return the message in which a value was first sent to a replica, or None."""
    return next((update for update in past.sent(kind="Update") if update["value"] == value), None)


def _cite_tag(update: Envelope) -> Evidence:
    return cite(update, f"{update.sender} sends {update['value']!r} with the tag {update['tag']}")


def _find_stale_read(past: Past, read: Call) -> Violation | None:
    """Describe a read that returns an older value than an operation that ended before it."""
    finished_calls = [call for call in past.calls if call.reply and (call.end_seq or 0) < read.seq]
    newer_call = _newer_operation(read, finished_calls)
    if newer_call is None:
        return None
    past_action = "written" if newer_call.kind == "Write" else "read"
    text = (
        f"{read.client} reads {_value(read)!r}, although {newer_call.client} had already "
        f"{past_action} {_value(newer_call)!r}"
    )
    evidence = [cite(call, describe_call(call)) for call in (read, newer_call)]
    return _why_stale(past, read, newer_call, finished_calls).violation(text, (), evidence)


def _why_stale(past: Past, read: Call, newer_call: Call, finished_calls: list[Call]) -> Cause:
    new_value = _value(newer_call)
    old_update = _first_update(past, _value(read))
    new_update = _first_update(past, new_value)
    evidence = [_cite_tag(update) for update in (new_update, old_update) if update is not None]
    old_tag = old_update["tag"] if old_update else None
    new_tag = new_update["tag"] if new_update else None
    if old_tag is not None and old_tag == new_tag:
        hint = (
            f"Both values have the tag {old_tag}. How do the tags of two concurrent writes differ?"
        )
        return Cause("same-tag", hint, evidence)
    if isinstance(old_tag, list) and isinstance(new_tag, list):
        is_new_number_too_low = newer_call.kind == "Write" and old_tag[:1] >= new_tag[:1]
        if is_new_number_too_low:
            hint = (
                f"The later write has the tag {new_tag}, and the earlier one has {old_tag}. How "
                "does it choose its tag?"
            )
            return Cause("tag-too-low", hint, evidence)

    writes = [call for call in past.calls if call.kind == "Write" and _value(call) == new_value]
    if writes and writes[-1] not in finished_calls:
        hint = "That write was still in progress. What must a read do before it returns a value?"
        return Cause("new-then-old", hint, evidence)
    return Cause("stale", evidence=evidence)


progress = requests_answered(REPLY_DEADLINE)
