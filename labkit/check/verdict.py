"""`Verdict`, the result of every history checker."""

from __future__ import annotations

from dataclasses import dataclass
from html import escape
from typing import Any

from labkit.check.operation import UNKNOWN as NOBODY_KNOWS
from labkit.check.operation import thaw
from labkit.display import STYLE, Displayable

HOLDS = "holds"
VIOLATED = "violated"
UNKNOWN = "unknown"


@dataclass(frozen=True)
class Verdict(Displayable):
    """Whether a history satisfies a consistency model. A verdict is true if and only if it does.

    `outcome` is "holds", "violated", or "unknown" (steps or memory ran out, or the history is
    ambiguous). `why` explains it.
    """

    consistency: str
    model: str
    outcome: str
    why: str

    def __bool__(self) -> bool:
        return self.outcome == HOLDS

    def text(self) -> str:
        """The verdict with its evidence, for a terminal."""
        return f"{self.consistency} ({self.model}): {self.outcome}. {self.why}"

    def document(self) -> dict[str, Any]:
        """The verdict with its evidence as JSON data."""
        return {
            "consistency": self.consistency,
            "model": self.model,
            "outcome": self.outcome,
            "why": self.why,
        }

    def _as_text(self) -> str:
        return self.text()

    def _as_html(self) -> str:
        said = f'<p class="said {self.outcome}">{SIGNS[self.outcome]} {escape(self.text())}</p>'
        return f'<div class="labkit-verdict"><style>{STYLE}</style>{said}</div>'

    def __repr__(self) -> str:
        return self.text()


SIGNS = {HOLDS: "✓", VIOLATED: "✗", UNKNOWN: "?"}


def describe(op: Any) -> dict[str, Any]:
    """An operation as JSON data."""
    return {
        "process": op.process,
        "f": op.f,
        "key": thaw(op.key),
        "value": thaw(op.value),
        "type": op.type,
        "result": None if op.result is NOBODY_KNOWS else thaw(op.result),
        "invoked": op.invoked,
        "completed": op.completed,
        "time": op.time,
        "end": op.end,
    }
