"""Phrases: a template and its values, kept apart until they are shown."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from labkit.engine.descriptions import brief

Phrase = tuple[Any, ...]  # the template, then its values: strings, numbers, or lists of strings
_HOLE = re.compile(r"\{\}|\(s\)")
NAMED = 5  # of a longer list, the first ones are named and the others counted


def say(words: Sequence[Any]) -> str:
    """Render the phrase `words`: `say(("{} needs {} more vote(s).", "n1", 2))` is "n1 needs 2 more
    votes."

    "{}" takes the next value, and "(s)" is an s unless the number before it is 1. Raises ValueError
    if there are too few values.
    """
    if not words:
        return ""
    values = list(words[1:])
    last: Any = None

    def next_value(hole: re.Match[str]) -> str:
        nonlocal last
        if hole[0] == "(s)":
            return "" if last == 1 else "s"
        if not values:
            raise ValueError(f"the template {words[0]!r} has more placeholders than values")
        last = values.pop(0)
        return join_names(last) if isinstance(last, list | tuple) else str(last)

    return _HOLE.sub(next_value, words[0])


def join_names(names: Sequence[str]) -> str:
    """Several names: "n1, n2 and n3"."""
    names = list(map(str, names))
    if len(names) > NAMED + 1:
        names = [*names[:NAMED], f"{len(names) - NAMED} others"]
    return " and ".join(part for part in (", ".join(names[:-1]), *names[-1:]) if part)


def duration(seconds: float) -> str:
    """Format a duration given in `seconds`: "163 ms", "1.2 s", "58 min"."""
    if seconds >= 999.5:
        return f"{seconds / 60:.0f} min"
    return f"{seconds * 1000:.0f} ms" if seconds < 0.9995 else f"{seconds:.3g} s"


def short(value: Any, length: int = 24) -> str:
    """A value as text for a caption or a label, shortened to about `length` characters."""
    if value is None:
        return "None"
    if isinstance(value, float):
        return f"{value:.4g}"
    return brief(value, length)
