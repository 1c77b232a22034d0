"""The verdict of a check, and helpers for wording it."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any


@dataclass
class CheckReport:
    """The outcome of one check.

    Attributes:
        valid: True, False, or None if the history does not allow a decision.
        summary: The outcome in a sentence.
        findings: A description of each thing that is wrong.
        details: Data for the results file.
    """

    valid: bool | None
    summary: str
    findings: list[str] = field(default_factory=list)
    details: dict[str, Any] = field(default_factory=dict)


def worst(*outcomes: bool | None) -> bool | None:
    """Combine outcomes: invalid if any is invalid, otherwise unknown if any is unknown."""
    if False in outcomes:
        return False
    if None in outcomes:
        return None
    return True


def listed(items: Any, limit: int = 8) -> str:
    """Join the first `limit` items with commas, and say how many more there are."""
    items = list(items)
    text = ", ".join(str(item) for item in items[:limit])
    if len(items) > limit:
        text += f" and {len(items) - limit:,} more"
    return text


def count(number: int, noun: str, plural: str | None = None) -> str:
    """Return a number with its noun, such as "1 node" or "2 nodes"."""
    if number != 1:
        noun = plural or noun + "s"
    return f"{number:,} {noun}"
