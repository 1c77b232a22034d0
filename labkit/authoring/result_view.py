"""Renders an `ExerciseResult` as HTML or text: the scores, then one failure.

Everything else is folded.
"""

from __future__ import annotations

import re
from collections.abc import Container
from html import escape
from typing import Any

from labkit.authoring.result import ExerciseResult, Failure, PartResult
from labkit.display import STYLE

SHOWN = 30  # steps


def points(value: float) -> str:
    return f"{value:g}"


def ended(text: str) -> str:
    """The text with a full stop, unless it is empty or already ends a sentence."""
    return text if not text or text.endswith((".", "?", "!")) else f"{text}."


def sentence(text: str, names: Container[str] = ()) -> str:
    """A message as a sentence, with a full stop.

    It gets a capital unless it starts with one of `names` or with code.
    """
    first = text.partition(" ")[0].removesuffix("'s").rstrip(",:")
    start = text[:1].upper() if first.isalpha() and first not in names else text[:1]
    return ended(start + text[1:])


def with_code(text: str) -> str:
    """A text as HTML, in which what stands between backticks is set as code."""
    return re.sub(r"`([^`]+)`", r"<code>\1</code>", escape(text))


def result_text(result: ExerciseResult) -> str:
    """The result for a terminal."""
    lines = [f"{result.title}: {points(result.score)} of {points(result.max)} points"]
    lines += [f"  {result.slip}."] * bool(result.slip)
    first = _first(result)
    for part in result.parts:
        state = (
            "ok  " if part.passed else "part" if part.points else "--  " if part.status else "FAIL"
        )
        lines.append(f"  {state} {points(part.points)}/{points(part.max)}  {part.title}")
        lines.append(f"       {part.message}")
        if part is first and part.failure is not None:
            lines.append(f"       {origin(part.failure)}:")
            lines += [
                f"         {when}  {where} {what}"
                for when, where, what, _ in part.failure.steps[:SHOWN]
            ]
    return "\n".join([*lines, *map(sentence, result.notes)])


def result_html(result: ExerciseResult) -> str:
    """The result for a notebook.

    If a part fails, it tells one story: a Python mistake, or else the first violation.
    """
    first = _first(result)
    notes = "".join(f'<div class="why">{with_code(sentence(note))}</div>' for note in result.notes)
    body = "".join(_part(part, result.exercise) for part in result.parts)
    if first is not None:
        scores = "".join(_score(part) for part in result.parts)
        more = f"<details><summary>All parts</summary>{body}</details>"
        body = f'<div class="scores">{scores}</div>{_story(first, result, more)}'
    title = f"{escape(result.title)}: {points(result.score)} of {points(result.max)} points"
    return f'<div class="labkit-result"><style>{STYLE}</style><h4>{title}</h4>{notes}{body}</div>'


def _first(result: ExerciseResult) -> PartResult | None:
    """The part whose failure is told."""
    failed = [part for part in result.parts if not part.passed]
    return next(
        (part for part in failed if part.failure is not None), failed[0] if failed else None
    )


def _state(part: PartResult) -> tuple[str, str, str]:
    """The style, the sign and the points of a part."""
    state, sign = (
        ("holds", "✓") if part.passed else ("partly", "◐") if part.points else ("violated", "✗")
    )
    score = f"{'?' if part.status == 'undecided' else points(part.points)} / {points(part.max)}"
    return ("", "○", score) if part.status else (state, sign, score)


def _score(part: PartResult) -> str:
    state, sign, score = _state(part)
    return f'<span class="{state}" title="{escape(part.title)}">{sign} {escape(part.name)} {score}</span>'


def _again(part: PartResult, exercise: str) -> str:
    call = f'check("{exercise}", part="{part.name}"{"" if part.seed is None else f", seed={part.seed}"})'
    return f'<div class="why">To reproduce this run: <code>{escape(call)}</code></div>'


def _part(part: PartResult, exercise: str) -> str:
    state, sign, score = _state(part)
    again = "" if part.seed is None else _again(part, exercise)
    return (
        f'<div class="said {state}"><span class="points">{score}</span>{sign} <strong>{escape(part.title)}</strong>'
        f'<div class="why">{with_code(sentence(part.message))}</div>{again}</div>'
    )


def _story(part: PartResult, result: ExerciseResult, more: str) -> str:
    failure = part.failure
    # a diagnosis of the protocol would be misleading after a Python mistake
    if result.slip or failure is None:
        said = sentence(result.slip or f"{part.name}: {part.message}", [part.name])
        return f'<div class="said {_state(part)[0]}"><strong>{with_code(said)}</strong>{more}</div>'
    nodes = failure.document["nodes"]
    said = f"<strong>{escape(part.name)}: {with_code(sentence(failure.message, nodes))}</strong>"
    lines = [failure.differs, failure.hint and f"Hint: {sentence(failure.hint, nodes)}"]
    told = "".join(f'<div class="why">{with_code(line)}</div>' for line in lines if line)
    rule = f'<div class="why">Violated: <strong>{escape(failure.property)}</strong>. {escape(failure.statement)}</div>'
    test = (
        f'<div class="why">As a test, to paste into a cell:</div><pre>{escape(failure.test)}</pre>'
    )
    details = (
        f"{rule}{_steps(failure)}{_again(part, result.exercise)}{test if failure.test else ''}"
    )
    return (
        f'<div class="said violated">{said}{told}{stopped(failure)}'
        f"<details><summary>The rule, the steps, and how to reproduce this run</summary>{details}</details>{more}</div>"
    )


def origin(failure: Failure) -> str:
    """The caption of a counterexample: its seed, and how far it was shrunk."""
    if failure.found:
        return failure.found
    if failure.differs:
        return f"Seed {failure.seed}, {failure.before} steps, not shrunk"
    return f"Seed {failure.seed}, shrunk from {failure.before} steps to {len(failure.steps)}"


def _steps(failure: Failure) -> str:
    from labkit.explore.report_view import table, whole

    return f'<div class="why">{escape(origin(failure))}:</div>{whole(table(failure.steps))}'


def stopped(failure: Failure) -> str:
    """The replay of a failure as HTML, paused at the violation."""
    return replay_of(failure.document, failure.message)


def replay_of(document: dict[str, Any], message: str) -> str:
    """The replay of a counterexample's `document` as HTML, paused at the violation that `message`
    describes.
    """
    from labkit.view import Replay

    marks = [mark | {"label": message} for mark in document["marks"]]
    return Replay(document, marks=marks, layout="compact").fragment()
