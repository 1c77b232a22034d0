"""Small histories as text: a line for each client, time from left to right, as papers draw them.

    Ann: W(x)1
    Bob:   R(x)nil  R(x)1

Ann writes 1 to x. Meanwhile Bob reads x and finds nothing there; then he reads it again. An
operation lasts from its first letter to its last, and dashes make it longer: `W(x)1-----`. A
question mark at its end says that no answer came.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any

from labkit.check.operation import Op, show
from labkit.errors import LabkitError

CLIENT = re.compile(r"\s*([^\s:()][^:()]*):")
OPERATION = re.compile(r"([WwRr])\((\w+)\)(\w+)(-*)(\??)(?=\s|$)")
LETTERS = {"write": "W", "put": "W", "read": "R", "get": "R"}


def events_of(text: str) -> list[dict[str, Any]]:
    """The events of a history that is drawn as text.

    Raises LabkitError, quoting what is no operation.
    """
    events: list[tuple[int, int, dict[str, Any]]] = []
    seen: set[str] = set()
    for line in filter(str.strip, text.expandtabs().splitlines()):
        named = CLIENT.match(line)
        if named is None:
            raise LabkitError(
                f"“{line.strip()}” does not name a client: start the line with a name, as in "
                "“Ann: W(x)1”"
            )
        if (client := named[1].strip()) in seen:
            raise LabkitError(
                f"{client} has two lines: put all operations of one client on one line"
            )
        seen.add(client)
        at = named.end()
        while line[at:].strip():
            at += len(line[at:]) - len(line[at:].lstrip())
            found = OPERATION.match(line, at)
            if found is None:
                wrong = line[at:].split()[0]
                raise LabkitError(
                    f"“{wrong}” is not a valid operation: use W(x)1 for a write, R(x)1 or R(x)nil "
                    "for a read"
                )
            letter, key, value, _, unanswered = found.groups()
            event = {"process": client, "f": "write" if letter in "Ww" else "read", "key": key}
            written = None if value == "nil" else int(value) if value.isdecimal() else value
            asked = event | {
                "type": "invoke",
                "value": written if letter in "Ww" else None,
                "time": at,
            }
            at = found.end()
            answer = event | {
                "type": "info" if unanswered else "ok",
                "value": written,
                "time": at - 1,
            }
            events += [(at - len(found[0]), 0, asked), (at - 1, 1, answer)]
    return [event for *_, event in sorted(events, key=lambda one: one[:2])]


def text_of(operations: Iterable[Op]) -> str:
    """Reads and writes drawn as text. What overlaps there overlapped, and nothing else."""
    shown = [op for op in operations if op.type != "fail"]
    if other := next((op for op in shown if op.f not in LETTERS), None):
        raise LabkitError(f"only reads and writes can be drawn as text, not {other}")
    marks = [(at, op) for op in shown for at in (op.invoked, op.completed) if at is not None]
    starts: dict[Op, int] = {}
    lines: dict[Any, str] = {op.process: "" for op in shown}
    left = max((len(str(process)) for process in lines), default=0) + 2
    now = left
    for at, op in sorted(marks, key=lambda mark: mark[0]):
        if at == op.invoked:
            line = lines[op.process]
            starts[op] = now = max(now, left + len(line) + 1 if line else left)
            now += 1
            if op.completed is None:
                lines[op.process] = lines[op.process].ljust(starts[op] - left) + _drawn(op) + "?"
            continue
        word = _drawn(op)
        end = max(now, starts[op] + len(word))
        lines[op.process] = lines[op.process].ljust(starts[op] - left) + word.ljust(
            end - starts[op], "-"
        )
        now = end + 1
    return "\n".join(f"{process}:".ljust(left) + line for process, line in lines.items())


def _drawn(op: Op) -> str:
    value = op.value if LETTERS[op.f] == "W" or op.completed is None else op.result
    return f"{LETTERS[op.f]}({show(op.key)}){show(value)}"
