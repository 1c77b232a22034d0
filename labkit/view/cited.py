"""The values that the picture of a failing run draws at its nodes.

They are the attributes that the violated rule reads. A rule that reads only what clients were told
cites none, and then the picture draws those that the listed steps change most often.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Any

import msgspec

from labkit.engine.data.kinds import EventKind
from labkit.engine.data.values import likely_key
from labkit.engine.trace.descriptions import brief
from labkit.view.parts import inner, inner_state

# More lines, or longer ones, would run into the next node.
MAX_LINES = 2
MAX_LINE_LENGTH = 34
# A crowded picture cuts lines to about this length, which must not hide the item that is cited.
SAFE_LINE_LENGTH = 20
# A counter may change in every step. Only a node's last changes are kept, to bound the page's size.
MAX_CHANGES = 200

# For each node, the lines below it, and the number of events after which they appear.
DrawnValues = dict[str, list[tuple[int, list[str]]]]


class _Fact(msgspec.Struct):
    attribute: str | None = None
    key: Any = None
    text: str = ""
    step: int | None = None


class _Change(msgspec.Struct):
    attribute: str


class _Step(msgspec.Struct):
    number: int
    kind: str = ""
    node: str | None = None
    count: int = 0
    changes: list[_Change] = []


class _Debugger(msgspec.Struct):
    """The parts of a document's "debugger" that decide what is drawn."""

    attributes: list[str] = []
    quoted: list[str] = []
    evidence: list[_Fact] = []
    listed: list[_Step] = []
    steps: list[_Step] = []


def drawn_values(document: dict[str, Any]) -> DrawnValues:
    """Return what is drawn below the nodes. That is nothing without a valid "debugger"."""
    try:
        debugger = msgspec.convert(document.get("debugger"), _Debugger)
    except msgspec.ValidationError:
        return {}

    changed_names = _changed_attributes(debugger)
    values: DrawnValues = {}
    for count, node, state in _states(document):
        drawn = document.get("drawn", {}).get(node, {})
        names = _drawable(debugger.attributes, state, drawn)
        names = names or _drawable(changed_names, state, drawn)
        quoted_names = {inner(name, drawn.get("part")) for name in debugger.quoted}
        lines = [
            _line(name, state[name], debugger.evidence, is_quoted=name in quoted_names)
            for name in names[:MAX_LINES]
        ]

        changes = values.setdefault(node, [])
        if not changes or changes[-1][1] != lines:
            changes.append((count, lines))
    return {node: changes[-MAX_CHANGES:] for node, changes in values.items()}


def cited_steps(document: dict[str, Any]) -> list[tuple[int, str, str]]:
    """Return the event count, the node and a sentence for each step of the evidence."""
    try:
        debugger = msgspec.convert(document.get("debugger"), _Debugger)
    except msgspec.ValidationError:
        return []
    facts = {fact.step: fact.text for fact in reversed(debugger.evidence)}
    return [
        (step.count, step.node or "", f"{facts[step.number]}.")
        for step in debugger.steps
        if step.number in facts
    ]


def _drawable(names: list[str], state: dict[str, Any], drawn: dict[str, str]) -> list[str]:
    """Return the attributes that a node has, except the role and term that are inside it."""
    omitted_names = {drawn.get("role", "role"), drawn.get("term", "term")}
    inner_names = dict.fromkeys(inner(name, drawn.get("part")) for name in names)
    return [name for name in inner_names if name in state and name not in omitted_names]


def _changed_attributes(debugger: _Debugger) -> list[str]:
    """Return the attributes that the listed steps change, the most frequent first."""
    listed_numbers = {step.number for step in debugger.listed}
    change_counts: Counter[str] = Counter()
    for step in debugger.steps:
        # A boot sets every attribute, so it says nothing about which ones matter.
        if step.number in listed_numbers and step.kind != "boot":
            change_counts.update({change.attribute: 1 for change in step.changes})
    changed_names = [name for name, _ in change_counts.most_common()]
    # The disk usually repeats what is in memory.
    return sorted(changed_names, key=lambda name: name == "disk")


def _states(document: dict[str, Any]) -> Iterator[tuple[int, str, dict[str, Any]]]:
    """Yield each change of a node: the event count after it, the node, and its attributes."""
    events = document["events"]
    states: dict[str, dict[str, Any]] = {node: {} for node in document["nodes"]}
    rows = zip(events["kind"], events["node"], events["data"], strict=True)
    kind: EventKind
    for count, (kind, node, data) in enumerate(rows, start=1):
        if node not in states:
            continue
        state = states[node]
        if kind == "state":
            state |= inner_state(data, document.get("drawn", {}).get(node, {}).get("part"))
        elif kind in ("disk", "damage"):
            writes = data if kind == "disk" else data["disk"]
            disk = state.get("disk", {}) | writes
            state["disk"] = {key: value for key, value in disk.items() if value is not None}
        elif kind == "crash":
            states[node] = {"disk": state["disk"]} if "disk" in state else {}
        else:
            continue
        yield count, node, states[node]


def _line(name: str, value: Any, evidence: list[_Fact], is_quoted: bool) -> str:
    """Describe an attribute. Of a collection that is too long, show the item that is cited.

    JSON has turned every key into a string. "36" is shown as 36, unless the attribute `is_quoted`.
    """
    if not is_quoted:
        value = _with_likely_keys(value)
    line = f"{name} = {_source(value)}"
    if len(line) > SAFE_LINE_LENGTH and isinstance(value, list | dict):
        facts = [fact for fact in evidence if fact.key is not None]
        facts.sort(key=lambda fact: fact.attribute != name)
        item_lines = (_item_line(name, value, fact, is_quoted) for fact in facts)
        line = next(filter(None, item_lines), line)
    return brief(line, MAX_LINE_LENGTH)


def _with_likely_keys(value: Any) -> Any:
    if not isinstance(value, dict):
        return value
    return {likely_key(str(name)): _with_likely_keys(item) for name, item in value.items()}


def _item_line(
    name: str, collection: list[Any] | dict[Any, Any], fact: _Fact, is_quoted: bool
) -> str:
    """Describe the part of a collection that a fact's key stands for, or return ""."""
    key = fact.key
    is_about_collection = fact.attribute == name
    if isinstance(collection, dict):
        key = str(key) if is_quoted else likely_key(str(key))
        if key in collection:
            return f"{name}[{key!r}] = {_source(collection[key])}"
        items = [
            f"{label}: {_source(item)}"
            for label, item in collection.items()
            if _has(item, fact.key)
        ]
    else:
        # A set is stored as a list, so the key may be an element or an index.
        has_numbers = any(isinstance(item, int) for item in collection)
        is_index = isinstance(key, int) and key >= 0 and bool(collection) and not has_numbers
        if is_about_collection and is_index:
            if key >= len(collection):
                return f"{name}[{key}] is missing"
            return f"{name}[{key}] = {_source(collection[key])}"
        items = [_source(item) for item in collection if _has(item, key)]

    if items:
        return f"{name} has {', '.join(items)}"
    # The key comes first, because a crowded picture cuts the end of a line.
    return f"{_source(key)} not in {name}" if is_about_collection else ""


def _has(value: Any, key: Any) -> bool:
    """Return whether a value is the key, or holds it at any depth."""
    if value == key:
        return True
    if isinstance(value, dict):
        return str(key) in map(str, value) or _has(list(value.values()), key)
    return isinstance(value, list) and any(_has(item, key) for item in value)


def _source(value: Any) -> str:
    if isinstance(value, str):
        return repr(value)
    # This is longer than a line, so that `brief` cuts the value and does not just count its items.
    return brief(value, 2 * MAX_LINE_LENGTH)
