"""Explains a linearizability violation from the clients' point of view."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from labkit.check.linearizability import Linearizability
from labkit.check.operation import Op, show

READ = ("read", "get")
WRITTEN = ("write", "put")


def explain_violation(verdict: Linearizability) -> str:
    """Describe the violation in a sentence: "c2 read 3 from x after c1 had finished writing 5
    there".
    """
    wrong = verdict.operation
    if wrong is None:
        return verdict.why
    what = "it" if wrong.key is None else show(wrong.key)
    place, there = ("", "") if wrong.key is None else (f" from {what}", " there")
    told = (
        f"{wrong.process} read {_value(wrong.result)}{place}"
        if wrong.f in READ
        else f"“{wrong}” completed"
    )
    around = [op for op in verdict.operations if op.key == wrong.key]
    if wrong.f in READ and all(op.f in (*READ, *WRITTEN) for op in around):
        written = any(
            op.f in WRITTEN and op.value == wrong.result
            for op in around
            if op.invoked < _end(wrong)
        )
        if not written and _value(wrong.result) != "nothing":
            return f"{told}, which no client had written{there}"
        if (newer := _newer(wrong, around)) is not None:
            seen = "read" if newer.f in READ else "finished writing"
            value = _value(newer.result if newer.f in READ else newer.value)
            who = "it" if newer.process == wrong.process else newer.process
            return f"{told} after {who} had {seen} {value}{there}"
    if verdict.why.startswith("No order") or not verdict.states:
        return (
            f"{told}, and no order of the requests is consistent with this result and all the "
            "others"
        )
    return f"{told}, although {what} could only have been {_either(verdict.states)} at that time"


def _newer(wrong: Op, around: Sequence[Op]) -> Op | None:
    """The first answer that shows a later value than the one that is read after it: all that wrote
    the one had ended when the other was written.
    """
    last = max(
        (_end(op) for op in around if op.f in WRITTEN and op.value == wrong.result), default=-1.0
    )
    later = {op.value for op in around if op.f in WRITTEN} - {
        op.value for op in around if op.f in WRITTEN and op.invoked <= last
    }
    answers = [op for op in around if op.type == "ok" and _end(op) < wrong.invoked]
    written = [
        op for op in answers if op.f in WRITTEN and op.invoked > last and op.value != wrong.result
    ]
    seen = [op for op in answers if op.f in READ and op.result in later]
    return max(written or seen, key=_end, default=None)


def _value(value: Any) -> str:
    return "nothing" if value is None or value == "" else show(value)


def _end(op: Op) -> float:
    return float("inf") if op.completed is None else op.completed


def _either(states: Sequence[str]) -> str:
    return " or ".join(filter(None, (", ".join(states[:-1]), states[-1])))
