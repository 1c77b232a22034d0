"""The invariant of Multi-Paxos. A node's public attribute `log` holds the commands that it knows are chosen."""

from __future__ import annotations

from typing import Any

from labkit import Trace
from labkit.check import Violation, events


def one_command_each(trace: Trace) -> Violation | None:
    """ "Two different servers will never disagree on the value chosen as the i-th state machine command" (Lamport 2001,
    section 3). Nor does one server change such a value, even across restarts."""
    chosen: list[tuple[str, Any]] = []
    known: dict[str | None, int] = {}
    for event in events(trace, "start", "state"):
        log = event.data.get("log") if event.kind == "state" else []
        if not isinstance(log, list):
            continue
        for index in range(min(known.get(event.node, 0), len(log)), len(log)):
            if index == len(chosen):
                chosen.append((str(event.node), log[index]))
            other, entry = chosen[index]
            if entry != log[index]:
                what = f"{other} says that command {index + 1} is {_said(entry)}, and {event.node} {_said(log[index])}"
                return Violation.at(event, "One command for each index", what, other, event.node)
        known[event.node] = len(log)
    return None


def _said(entry: Any) -> str:
    command = entry.get("command") if isinstance(entry, dict) else entry
    if not isinstance(command, dict):
        return "a no-op" if command is None else repr(command)
    return f"{command['$']}({', '.join(repr(value) for name, value in command.items() if name != '$')})"
