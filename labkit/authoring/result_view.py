"""Renders an `ExerciseResult` as HTML or text: the scores, and then one failure."""

from __future__ import annotations

from html import escape
from typing import NamedTuple

from labkit.authoring.result import ExerciseResult, PartResult
from labkit.explore.counterexample_view import (
    explanation_lines,
    sentence,
    story_html,
    verdict_html,
    with_code,
)
from labkit.explore.guide import guide_html, guide_reference


class _Outcome(NamedTuple):
    """How the outcome of a part is shown."""

    css_class: str
    sign: str
    word: str  # in a terminal


_PASSED = _Outcome("holds", "✓", "ok")
_PARTLY_PASSED = _Outcome("partly", "◐", "part")
_FAILED = _Outcome("violated", "✗", "FAIL")
_UNSCORED = _Outcome("", "○", "--")


def result_text(result: ExerciseResult) -> str:
    """Return the result for a terminal."""
    lines = [_heading(result)]
    if result.unrun_edit:
        lines.append(f"  {result.unrun_edit}")
    if result.slip:
        lines.append(f"  {result.slip}.")
    featured_part = _featured_part(result)
    for part in result.parts:
        lines.append(f"  {_outcome(part).word:4} {part.points:g}/{part.max:g}  {part.title}")
        details = [part.message]
        if part is featured_part and part.counterexample is not None:
            details += explanation_lines(part.counterexample)
        lines += [f"       {line}" for line in details]
    if featured_part is not None and featured_part.counterexample is None:
        lines.append(guide_reference())
    return "\n".join([*lines, *map(sentence, result.notes)])


def result_html(result: ExerciseResult) -> str:
    """Return the result for a notebook.

    If a part fails, it tells one story: a Python mistake, or else the first violation. Everything
    else is folded.
    """
    notes = "".join(f'<div class="why">{with_code(sentence(note))}</div>' for note in result.notes)
    body = "".join(_part_html(part, result.exercise) for part in result.parts)
    featured_part = _featured_part(result)
    if featured_part is not None:
        scores = "".join(_score_html(part) for part in result.parts)
        all_parts = f"<details><summary>All parts</summary>{body}</details>"
        body = (
            f'<div class="scores">{scores}</div>{_failure_html(featured_part, result, all_parts)}'
        )
    heading = f"<h4>{escape(_heading(result))}</h4>"
    return verdict_html(f"{heading}{unrun_edit_html(result.unrun_edit)}{notes}{body}")


def unrun_edit_html(warning: str) -> str:
    """Return the warning that older code than the saved one was judged, if there is one."""
    if not warning:
        return ""
    return f'<div class="said partly"><strong>{with_code(warning)}</strong></div>'


def _heading(result: ExerciseResult) -> str:
    return f"{result.title}: {result.score:g} of {result.max:g} points"


def _featured_part(result: ExerciseResult) -> PartResult | None:
    """Return the first part with a counterexample, or else the first that did not pass."""
    failed_parts = [part for part in result.parts if not part.passed]
    for part in failed_parts:
        if part.counterexample is not None:
            return part
    return failed_parts[0] if failed_parts else None


def _outcome(part: PartResult) -> _Outcome:
    if part.status:
        return _UNSCORED
    if part.passed:
        return _PASSED
    return _PARTLY_PASSED if part.points else _FAILED


def _score(part: PartResult) -> str:
    points = "?" if part.status == "undecided" else f"{part.points:g}"
    return f"{points} / {part.max:g}"


def _score_html(part: PartResult) -> str:
    outcome = _outcome(part)
    return (
        f'<span class="{outcome.css_class}" title="{escape(part.title)}">'
        f"{outcome.sign} {escape(part.name)} {_score(part)}</span>"
    )


def _reproduction_html(part: PartResult, exercise: str) -> str:
    if part.seed is None:
        return ""
    call = f'check("{exercise}", part="{part.name}", seed={part.seed})'
    return f'<div class="why">To reproduce this run: <code>{escape(call)}</code></div>'


def _part_html(part: PartResult, exercise: str) -> str:
    outcome = _outcome(part)
    return (
        f'<div class="said {outcome.css_class}"><span class="points">{_score(part)}</span>'
        f"{outcome.sign} <strong>{escape(part.title)}</strong>"
        f'<div class="why">{with_code(sentence(part.message))}</div>'
        f"{_reproduction_html(part, exercise)}</div>"
    )


def _failure_html(part: PartResult, result: ExerciseResult, footer: str) -> str:
    # After a Python mistake, a diagnosis of the protocol would be misleading.
    if result.slip or part.counterexample is None:
        message = with_code(sentence(result.slip or f"{part.name}: {part.message}", [part.name]))
        css_class = _outcome(part).css_class
        guide = f'<div class="next">{guide_html()}</div>'
        return f'<div class="said {css_class}"><strong>{message}</strong>{guide}{footer}</div>'
    call = f'check("{result.exercise}", part="{part.name}")'
    after_edit = f"After an edit, run the edited cell and then `{call}`."
    return story_html(part.counterexample, label=part.name, after_edit=after_edit, footer=footer)
