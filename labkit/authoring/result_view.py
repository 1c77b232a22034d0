"""Renders an `ExerciseResult` as HTML or text. The first failure leads; its hint and other failures are collapsed."""

from __future__ import annotations

from html import escape

from labkit.authoring.result import ExerciseResult, Failure, PartResult
from labkit.display import STYLE

SHOWN = 30  # steps


def points(value: float) -> str:
    return f"{value:g}"


def result_text(result: ExerciseResult) -> str:
    """The result for a terminal."""
    lines = [f"{result.title}: {points(result.score)} of {points(result.max)} points"]
    lines += [f"  {result.slip}."] * bool(result.slip)
    first = _first(result)
    for part in result.parts:
        state = "ok  " if part.passed else "part" if part.points else "--  " if part.status else "FAIL"
        lines.append(f"  {state} {points(part.points)}/{points(part.max)}  {part.title}")
        if part is first and part.failure is not None:
            lines += [f"       {part.message}", f"       {origin(part.failure)}:"]
            lines += [f"         {when}  {where} {what}" for when, where, what, _ in part.failure.steps[:SHOWN]]
        else:
            lines.append(f"       {part.message}")
    return "\n".join(lines + [f"{result.kept}."] * bool(result.kept))


def result_html(result: ExerciseResult) -> str:
    """The result for a notebook: the first cause with its picture, then the parts."""
    score = f"{points(result.score)} of {points(result.max)} points"
    first = _first(result)
    cause = "" if first is None or first.failure is None else failure_html(first.failure, result.slip)
    parts = "".join(part_html(part, result.exercise, part is first) for part in result.parts)
    parts += f'<div class="why">{escape(result.kept)}.</div>' if result.kept else ""
    return (
        f'<div class="labkit-result"><style>{STYLE}</style><h4>{escape(result.title)}: {score}</h4>{cause}{parts}</div>'
    )


def _first(result: ExerciseResult) -> PartResult | None:
    """The part whose failure is told first."""
    return next((part for part in result.parts if part.failure is not None), None)


def part_html(part: PartResult, exercise: str, is_told: bool) -> str:
    """One part's title and points, with its feedback unless that is already shown above (`is_told`)."""
    state, sign = ("holds", "✓") if part.passed else ("partly", "◐") if part.points else ("violated", "✗")
    state, sign = ("", "○") if part.status else (state, sign)
    score = (
        f'<span class="points">{"?" if part.status == "undecided" else points(part.points)} / {points(part.max)}</span>'
    )
    head = f"{score}{sign} <strong>{escape(part.title)}</strong>"
    if part.passed:
        return f'<div class="said {state}">{head}<div class="why">{escape(part.message)}.</div></div>'
    again = f"check({exercise!r}, part={part.name!r}{'' if part.seed is None else f', seed={part.seed}'})"
    if is_told:
        why = f'<div class="why">See above. To repeat this run: <code>{again}</code></div>'
        return f'<div class="said {state}">{head}{why}</div>'
    if not part.runs or part.status:
        return f'<div class="said {state}">{head}<div class="why">{escape(part.message)}.</div></div>'
    steps = "" if part.failure is None else _steps(part.failure)
    why = f'<div class="why">{escape(part.message)}.</div>{steps}<div class="why">Watch it: <code>{again}</code></div>'
    return f'<div class="said {state}">{head}<details><summary>Why</summary>{why}</details></div>'


def origin(failure: Failure) -> str:
    """The caption of a counterexample: its seed, and how far it was shrunk."""
    if failure.found:
        return failure.found
    if failure.differs:
        return f"Seed {failure.seed}, {failure.before} steps, not made smaller"
    return f"Seed {failure.seed}, shrunk from {failure.before} steps to {len(failure.steps)}"


def _steps(failure: Failure) -> str:
    from labkit.explore.report_view import table, whole

    return f'<div class="why">{escape(origin(failure))}:</div>{whole(table(failure.steps))}'


def stopped(failure: Failure) -> str:
    """The replay of a failure as HTML, paused at the violation."""
    from labkit.view import Replay

    marks = [mark | {"label": failure.message} for mark in failure.document["marks"]]
    return Replay(failure.document, marks=marks, layout="compact").fragment()


def failure_html(failure: Failure, slip: str = "") -> str:
    """The violation and its replay, followed by a collapsed hint, list of steps and test."""
    slip, statement = (
        slip and f"{slip}. ",
        f'<div class="why">{escape(failure.statement)}</div>' * bool(failure.statement),
    )
    differs = f'<div class="why">{escape(failure.differs)}</div>' if failure.differs else ""
    said = failure.hint if failure.hint.endswith("?") else f"{failure.hint}."
    hint = f'<details><summary>A hint</summary><div class="why">{escape(said)}</div></details>'
    test = (
        "<details><summary>Reproduce this run: paste this into a cell below</summary>"
        f"<pre>{escape(failure.test)}</pre></details>"
    )
    return (
        f'<div class="said violated"><strong>{escape(slip)}Violated: {escape(failure.property)}</strong>'
        f"{statement}{differs}{stopped(failure)}{hint if failure.hint else ''}"
        f"<details><summary>Step by step</summary>{_steps(failure)}</details>{test if failure.test else ''}</div>"
    )
