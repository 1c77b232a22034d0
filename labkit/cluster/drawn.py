"""Reads the attribute `drawn`, with which a node class says what its pictures are about.

A picture must never stop a run or cost a point. So an invalid entry is left out, with a notice that
is shown beside the picture, and the other entries still apply.
"""

from __future__ import annotations

import difflib
from collections.abc import Mapping, Sequence
from typing import Any

from labkit.engine.trace.descriptions import brief
from labkit.engine.trace.trace import Trace

MAX_SHOWN = 4  # a card has no room for more tables side by side
MAX_KEY_LENGTH = 30  # of an unknown key, as a notice quotes it

# The keys of `drawn`, each with a description of its valid values.
EXPECTED_VALUES = {
    "watch": 'the name of one public attribute (without a leading "_"), such as "status"',
    "show": f'a list of up to {MAX_SHOWN} names, such as ["log", "store"]',
    "arrows": 'the name of a public attribute, such as "parent", or a list of such names',
    "role": 'the name of one public attribute, such as "raft.role"',
    "part": 'the name of a part, such as "raft"',
    "protocol": 'the name of a protocol, such as "raft", or a list of such names',
    "says": (
        'a dict such as {"rallies": "{} has won {} rallies."}, with at most two placeholders {} '
        "in a sentence: for the node and for the new value"
    ),
}


def drawings(programs: Mapping[str, type]) -> dict[str, dict[str, Any]]:
    """Return the valid entries of each node's `drawn`, by id, and under "notices" its mistakes."""
    entries = {program: _read_drawn(program) for program in set(programs.values())}
    return {id: entries[program] for id, program in programs.items() if entries[program]}


def is_valid(key: str, value: Any) -> bool:
    """Return whether a value fits a key of `drawn`, as `EXPECTED_VALUES` describes it."""
    if key == "show":
        return _is_list_of_names(value) and len(value) <= MAX_SHOWN
    if key in ("arrows", "protocol"):
        return isinstance(value, str) or _is_list_of_names(value)
    if key == "says":
        return (
            isinstance(value, dict)
            and _is_list_of_names(list(value))
            and all(map(_is_template, value.values()))
        )
    return _is_public_attribute(value)


def declared_drawn(program: type) -> Any:
    """Return a class's unchecked `drawn`, or None. It keeps the protocol of a base class."""
    drawn = getattr(program, "drawn", None)
    if not isinstance(drawn, dict):
        return drawn
    for base in program.__mro__:
        inherited = vars(base).get("drawn")
        if isinstance(inherited, dict) and "protocol" in inherited:
            return {"protocol": inherited["protocol"]} | drawn
    return drawn


def as_names(value: str | Sequence[str]) -> Sequence[str]:
    """Return one name, or several, as a sequence."""
    return [value] if isinstance(value, str) else value


def name_protocol(trace: Trace, protocol: str | Sequence[str]) -> None:
    """Record that a run's nodes follow these protocols, besides those that their classes name."""
    if not protocol:
        return
    for id in trace.nodes:
        drawn = trace.drawn.get(id, {})
        names = dict.fromkeys([*as_names(drawn.get("protocol", ())), *as_names(protocol)])
        trace.drawn[id] = drawn | {"protocol": list(names)}


def _read_drawn(program: type) -> dict[str, Any]:
    drawn = declared_drawn(program)
    place = f"{program.__name__}.drawn"
    if drawn is None:
        return {}
    if not isinstance(drawn, dict):
        example = '{"watch": "status"}'
        return {"notices": [f"{place} is ignored: it must be a dict such as {example}."]}

    entries: dict[str, Any] = {}
    for key, value in drawn.items():
        if mistake := _mistake(str(key), value):
            notice = f'{place}["{brief(str(key), MAX_KEY_LENGTH)}"] is ignored: {mistake}'
            entries.setdefault("notices", []).append(notice)
        else:
            entries[key] = value
    return entries


def _mistake(key: str, value: Any) -> str | None:
    """Say what is wrong with an entry. The value is not quoted, since a grader sees only JSON."""
    if key in EXPECTED_VALUES:
        return None if is_valid(key, value) else f"it must be {EXPECTED_VALUES[key]}."
    if similar_keys := difflib.get_close_matches(key, EXPECTED_VALUES, n=1):
        return f'there is no such key. Did you mean "{similar_keys[0]}"?'
    return 'there is no such key. Remove it, or use "watch", "show", "arrows" or "protocol".'


def _is_list_of_names(value: Any) -> bool:
    return isinstance(value, list | tuple) and all(isinstance(name, str) for name in value)


def _is_public_attribute(path: Any) -> bool:
    """Return whether `path` is a public name, or a dotted path of such names."""
    if not isinstance(path, str):
        return False
    return all(name.isidentifier() and not name.startswith("_") for name in path.split("."))


def _is_template(text: Any) -> bool:
    if not isinstance(text, str):
        return False
    has_named_placeholder = text.count("{") > text.count("{}")
    return text.count("{}") <= 2 and not has_named_placeholder
