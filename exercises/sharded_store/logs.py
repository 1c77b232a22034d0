"""Reads from the groups' logs what has happened to a transaction, for the evidence of a report.

A program keeps its shards and its locks in private attributes, and chooses its own commands. But
each command passes through the given `Replica`, so a trace shows who applied it, and its result.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator
from typing import Any, NamedTuple

from labkit.authoring import Call, Evidence, Past, Step, cite, nested_values

from ..shards.rules import describe_request, shard_of


def group_of(server: str) -> str:
    """Return the group of a server: "a" for "a1"."""
    return server[:-1]


class Entry(NamedTuple):
    """A command that a group has applied.

    Attributes:
        step: The step in which one of the group's servers first applied it.
        command: The command's fields, with the name of its class under "$".
        is_answered: Whether that server sent the result of `apply` to whoever had asked.
        result: The result that was sent.
    """

    step: Step
    command: dict[str, Any]
    is_answered: bool
    result: Any

    @property
    def kind(self) -> str:
        return str(self.command.get("$"))

    @property
    def shard(self) -> int | None:
        """The number in the command's field `shard`, or None if it has none."""
        shard = self.command.get("shard")
        return shard if isinstance(shard, int) else None

    @property
    def is_refused(self) -> bool:
        """Whether `apply` has returned None, which `ask` passes on as "try again"."""
        return self.is_answered and self.result is None

    def copy_of(self, key: str) -> str | None:
        """Return the key's value, if the command carries a table that has it."""
        tables = [value for value in nested_values(self.command) if isinstance(value, dict)]
        return next((table[key] for table in tables if isinstance(table.get(key), str)), None)

    def names(self, key: str) -> bool:
        """Return whether the command holds a Get, Append or Claim of a key."""
        return any(value == key for value in nested_values(self.command))

    def belongs_to(self, call: Call) -> bool:
        """Return whether the command names a transaction, or holds one of its writes."""
        serial = call.request["serial"]
        fields = list(self.command.values())
        if "serial" in self.command and call.client in fields:
            return bool(self.command["serial"] == serial)
        writes = [command for command in call.request["commands"] if command.get("value")]
        items = [item for field in fields if isinstance(field, list) for item in field]
        return f"{call.client}/{serial}" in fields or any(write in items for write in writes)

    def cite(self, call: Call, outcome: str = "") -> Evidence:
        """Cite this command of a transaction, followed by a clause about its outcome."""
        place = "" if self.shard is None else f" to shard {self.shard}"
        text = (
            f"Group {group_of(self.step.node)} applies {self.kind} of {describe_request(call)}"
            f"{place}{outcome}"
        )
        return cite(self.step, text)


def applied_entries(past: Past) -> list[Entry]:
    """Return the commands that the groups have applied so far, in the order of time."""
    entries: list[Entry] = []
    applied: Counter[str] = Counter()  # by group: the highest index so far
    for step in past.steps():
        index = step.changed.get("index")
        group = group_of(step.node)
        log = step.after.get("raft.log")
        if isinstance(index, int) and index > applied[group] and isinstance(log, list):
            entries += _entries_of(step, log[applied[group] : index])
            applied[group] = index
    return entries


def _entries_of(step: Step, log_entries: list[Any]) -> Iterator[Entry]:
    results = {
        str(reply.request["command"]): reply["result"]
        for reply in step.sent
        if reply.kind == "Done" and reply.request is not None and reply.request.kind == "Do"
    }
    for log_entry in log_entries:
        named_command = log_entry.get("command") if isinstance(log_entry, dict) else None
        _, _, text = str(named_command).partition(" ")  # as `Replica.do` has joined them
        if command := _decoded(text):
            yield Entry(step, command, is_answered=text in results, result=results.get(text))


def _decoded(text: Any) -> dict[str, Any] | None:
    try:
        command = json.loads(str(text))
    except ValueError:
        return None  # Raft's no-op, or an entry that the program has proposed by itself
    return command if isinstance(command, dict) else None


def entries_for(entries: list[Entry], call: Call, key: str) -> list[Entry]:
    """Return a transaction's commands for a key's shard, or all of them if none names the shard."""
    own_entries = [entry for entry in entries if entry.belongs_to(call)]
    on_shard = [entry for entry in own_entries if entry.shard == shard_of(key)]
    return on_shard or own_entries


def first_of_each_kind(entries: list[Entry]) -> list[Entry]:
    """Leave out the refused commands, and the retries."""
    first_entries: dict[str, Entry] = {}
    for entry in entries:
        if not entry.is_refused:
            first_entries.setdefault(entry.kind, entry)
    return list(first_entries.values())


def cite_copy(past: Past, entry: Entry, key: str, word: str) -> list[Evidence]:
    """Cite a command that brings a group a copy of a key without a word, and its first sending."""
    action = f"Group {group_of(entry.step.node)} applies"
    requests = [
        request
        for request in past.sent(kind="Do")
        if _decoded(request["command"]) == entry.command
        if group_of(request.sender) != group_of(request.receiver)
    ]
    if not requests:
        return [cite(entry.step, f"{action} {entry.kind}, whose copy of {key} lacks {word!r}")]
    first = requests[0]
    text = f"{action} the {entry.kind} from {first.time:.3f} s, whose copy of {key} lacks {word!r}"
    origin = (
        f"{first.sender} begins to hand {key} = {entry.copy_of(key)!r} over to group "
        f"{group_of(first.receiver)}, in {entry.kind}"
    )
    return [cite(entry.step, text), cite(first.step or first, origin)]
