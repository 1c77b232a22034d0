"""`step`: checks a short coding task in a unit, as specified by a `StepCheck` in the unit's `steps.py`."""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass
from html import escape
from typing import Any

from labkit.authoring.exercise import builder
from labkit.authoring.missing_await import find_missing_await, sources
from labkit.authoring.parts import Judge, Part
from labkit.authoring.result_view import stopped
from labkit.authoring.step_check import StepCheck
from labkit.catalog import CourseError, current_course, import_file
from labkit.catalog.cells import python_only, unwritten
from labkit.course import sealed
from labkit.course.progress import record_step
from labkit.display import STYLE, Card
from labkit.engine.trace import Trace
from labkit.view import Replay


def find_step(name: str) -> StepCheck:
    """The step with this name in the current course. Raises `CourseError`, listing the steps that exist."""
    course, known = current_course(), list[str]()
    files = {unit: unit.folder / "steps.py" for unit in course.units}
    units = [unit for unit, file in files.items() if file.is_file()]
    # The likely unit comes first, so that the others need not be imported.
    for unit in sorted(units, key=lambda unit: f'"{name}"' not in files[unit].read_text("utf-8")):
        for found in getattr(import_file(unit, "steps"), "STEPS", ()):
            if found.name == name:
                return found  # type: ignore[no-any-return]
            known.append(found.name)
    raise CourseError(f"the course in {course.root} has no step {name!r}. Its steps are: {', '.join(sorted(known))}")


def step(name: str) -> Card:
    """Check the notebook's code for the step `name`, and return a card with the verdict and hints.

    If the code does not pass, the reference code replaces it in the notebook's namespace, so that later cells work.
    Raises `CourseError` if there is no such step.
    """
    return check_step(find_step(name), sys._getframe(1).f_globals)


_ours: dict[str, Any] = {}  # what was put into the notebook in place of the learner's, by name


def check_step(wanted: StepCheck, notebook: dict[str, Any]) -> Card:
    """Check a step in the namespace `notebook`, and install the reference code there if it does not pass."""
    names, help = " and ".join(wanted.writes), sealed.step(wanted.name)
    missing = [name for name in wanted.writes if name not in notebook]
    if any(name in _ours and _ours[name] is notebook.get(name) for name in wanted.writes):
        found = StepVerdict(
            f"{names} is our version now: yours didn't work, or its cell ended with an error. Run that again, then "
            "this one."
        )
    elif broken := _syntax_error(_cells(notebook, wanted.writes)):
        found = StepVerdict(
            f"Python can't read the cell that defines {names}: {broken}. Mend it, run it, then this one.", wrong=True
        )
    elif missing or unwritten(_cells(notebook, wanted.writes)):
        found = StepVerdict(f"Your turn: write {names} in the cell above, then run this cell again.")
    else:
        found = _judged(wanted, notebook)
    record_step(wanted.name, found.passed, notebook)
    if not found.passed:
        _lend(wanted, notebook, help.code)
    then = "" if found.passed else f"<p>Until it works, the cells below use our {escape(names)}.</p>"
    head = f"<strong>{'✓ ' if found.passed else ''}{escape(found.said)}</strong>"
    ladder = _ladder(tuple(filter(None, (found.hint, *help.hints))), _written(help.code, wanted.writes), found.passed)
    state = "holds" if found.passed else "violated" if found.wrong else ""
    body = f'<div class="said {state}">{head}{found.picture}{ladder}{then}</div>'
    return Card(f'<div class="labkit-result"><style>{STYLE}</style>{body}</div>', found.said)


@dataclass(frozen=True)
class StepVerdict:
    """The verdict on a step. If it is neither `passed` nor `wrong`, the code was not judged. `picture` is HTML."""

    said: str
    passed: bool = False
    wrong: bool = False
    hint: str = ""
    picture: str = ""


def _cells(notebook: Mapping[str, Any], names: Sequence[str]) -> str:
    """The cells that define these names, as they were run last."""
    run = list(reversed(notebook.get("_ih", [])))  # IPython's own record
    found = [
        next((cell for cell in run if re.search(rf"^(class|(async )?def) {name}\b", cell, re.M)), "") for name in names
    ]
    return "\n".join(found)


def _syntax_error(source: str) -> str:
    """What is wrong with the text of a cell that never ran; "" if nothing is."""
    try:
        ast.parse(python_only(source))
    except SyntaxError as error:
        return f"{error.msg}, line {error.lineno}"
    return ""


def _judged(wanted: StepCheck, notebook: Mapping[str, Any]) -> StepVerdict:
    part = wanted.judged
    if not isinstance(part, Part):
        try:
            told = part(notebook.__getitem__)
            said, trace = (told, None) if isinstance(told, str) else told
            return StepVerdict(said, passed=True, picture=_watch(trace))
        except AssertionError as wrong:
            return StepVerdict(_ended(str(wrong)), wrong=True)
        except Exception as error:
            return StepVerdict(f"{type(error).__name__}: {error}", wrong=True)
    build = builder(notebook.__getitem__, wanted.writes[0])
    result = part.judge(Judge(build, wanted.writes, shrinking=wanted.shrinking), wanted.seeds)
    if result.failure is not None:
        slip = next(filter(None, map(find_missing_await, sources(notebook[name] for name in wanted.writes))), "")
        said = slip or result.failure.message
        return StepVerdict(
            _sentence(said, result.failure.document["nodes"]),
            wrong=True,
            hint=result.failure.hint and _ended(result.failure.hint),
            picture=stopped(result.failure),
        )
    trace = part.run(build, wanted.seeds[0]).trace
    said = wanted.tells(trace)
    return StepVerdict(said, passed=True, picture=_watch(trace))


def _sentence(said: str, nodes: Container[str]) -> str:
    """What a property says, as a sentence. The names of nodes stay as they are."""
    first = re.match(r"\w*", said)[0]  # type: ignore[index]
    return _ended(said if first in nodes else said[0].upper() + said[1:])


def _ended(said: str) -> str:
    return said if said.endswith((".", "?", "!")) else f"{said}."


def _watch(trace: Trace | None) -> str:
    """A run to watch, if something in it is marked."""
    if trace is None or not trace.marks:
        return ""
    return f"<details><summary>Watch it</summary>{Replay(trace).fragment()}</details>"


def _reference(notebook: Mapping[str, Any], code: str) -> dict[str, Any]:
    """The notebook's names, with the course's own code for the step run among them."""
    if not code:
        return {}
    names = dict(notebook)
    exec(compile(code, "<labkit's own version>", "exec", dont_inherit=True), names)
    return names


def _lend(wanted: StepCheck, notebook: dict[str, Any], code: str) -> None:
    """Install all of the reference code in the notebook, because its nodes know only their own message classes."""
    names = _reference(notebook, code)
    notebook |= {name: value for name, value in names.items() if value is not notebook.get(name)}
    _ours.update({name: names[name] for name in wanted.writes if name in names})


def _written(code: str, names: Sequence[str]) -> str:
    """A cell's code, without what stands above the first thing that the learner writes."""
    starts = (re.search(rf"^(class|(async )?def) {name}\b", code, re.M) for name in names)
    return code[min((found.start() for found in starts if found), default=0) :]


def _ladder(hints: Sequence[str], code: str, passed: bool) -> str:
    """The hints, each folded into the one before, and last the code."""
    shown = f"<pre>{escape(code)}</pre>"
    if passed:
        return f"<details><summary>How we wrote it</summary>{shown}</details>" if code else ""
    inner = f"<details><summary>Show me the code</summary>{shown}</details>" if code else ""
    for number, hint in reversed(list(enumerate(hints))):
        summary = "Another hint" if number else "A hint"
        inner = f"<details><summary>{summary}</summary>{sealed.rendered(hint)}{inner}</details>"
    return inner
