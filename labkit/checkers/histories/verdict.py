"""`Verdict`, the result of every history checker."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from labkit.checkers.histories.operation import UNKNOWN as UNKNOWN_RESULT
from labkit.checkers.histories.operation import Op, thaw
from labkit.display import STYLE, Displayable, markup
from labkit.engine.data.direct_calls import Assertable

if TYPE_CHECKING:
    from markupsafe import Markup

HOLDS = "holds"
VIOLATED = "violated"
UNKNOWN = "unknown"
SIGNS = {HOLDS: "✓", VIOLATED: "✗", UNKNOWN: "?"}

_CARD_TEMPLATE = """
<div class="labkit-verdict">
  <style>{{ style|safe }}</style>
  {% for part in parts %}{{ part }}{% endfor %}
</div>
"""
_SUMMARY_TEMPLATE = '<p class="said {{ outcome }}">{{ text }}</p>'


@dataclass(frozen=True)
class Verdict(Assertable, Displayable):
    """Whether a history satisfies a consistency model. A verdict is true if and only if it does.

    Attributes:
        consistency: The name of the consistency model, such as "linearizable".
        model: The name of the sequential specification, such as "register".
        outcome: "holds", "violated" or "unknown". It is "unknown" if the checker ran out of steps
            or memory, if the history is ambiguous, or if no operation succeeded. In a search or a
            lab, a run without a success holds.
        why: An explanation of the outcome.

    Example:
        >>> from labkit.checkers import linearizable
        >>> verdict = linearizable("Ann: W(x)1 R(x)nil", "register")
        >>> bool(verdict), verdict.outcome
        (False, 'violated')
    """

    consistency: str
    model: str
    outcome: str
    why: str

    def _is_pass(self) -> bool:
        return self.outcome == HOLDS

    def text(self) -> str:
        """Return the verdict with its evidence, for a terminal."""
        return f"{self.consistency} ({self.model}): {self.outcome}. {self.why}"

    def document(self) -> dict[str, Any]:
        """Return the verdict with its evidence, as JSON data."""
        return {
            "consistency": self.consistency,
            "model": self.model,
            "outcome": self.outcome,
            "why": self.why,
        }

    def _as_text(self) -> str:
        return self.text()

    def _as_html(self) -> str:
        return html_card(html_summary(self.text(), self.outcome))

    def __repr__(self) -> str:
        return self.text()


def html_card(*parts: Markup) -> str:
    """Return the HTML of a cell's output, which consists of these parts and the style sheet."""
    return str(markup(_CARD_TEMPLATE, style=STYLE, parts=parts))


def html_summary(text: str, outcome: str = "") -> Markup:
    """Return a paragraph, marked with the sign and the colour of the outcome if there is one."""
    if outcome:
        text = f"{SIGNS[outcome]} {text}"
    return markup(_SUMMARY_TEMPLATE, outcome=outcome, text=text)


def operation_document(op: Op) -> dict[str, Any]:
    """Return an operation as JSON data."""
    return {
        "process": op.process,
        "f": op.f,
        "key": thaw(op.key),
        "value": thaw(op.value),
        "type": op.type,
        "result": None if op.result is UNKNOWN_RESULT else thaw(op.result),
        "invoked": op.invoked,
        "completed": op.completed,
        "time": op.time,
        "end": op.end,
    }
