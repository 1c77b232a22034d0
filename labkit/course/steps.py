"""`step`: checks a short coding task in a unit, as specified by a `StepCheck` in the unit's
`steps.py`.
"""

from __future__ import annotations

import re
import sys
import traceback
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from html import escape
from typing import Any

from labkit.authoring.exercise import builder
from labkit.authoring.parts import Judge, Part
from labkit.authoring.python_mistakes import find_mistake
from labkit.authoring.result_view import ended, sentence, stopped, with_code
from labkit.authoring.step_check import StepCheck
from labkit.catalog import CourseError, current_course, import_file
from labkit.catalog.cells import unwritten
from labkit.course import sealed
from labkit.course.definitions import Cell, Definitions
from labkit.course.kernel import built_from_replaced, executed_cells, failed_cell
from labkit.course.progress import record_step
from labkit.display import STYLE, Card
from labkit.engine.trace import Trace
from labkit.view import Replay

# in a notebook's globals: for each step that has not passed, its cells, our objects and its card
LENT = "_labkit_lent"
RUN_ABOVE = "Run the cells above in order (Run ▸ Run All Above Selected Cell), then this one again."


def find_step(name: str) -> StepCheck:
    """The step with this name in the current course.

    Raises `CourseError`, listing the steps that exist.
    """
    return _steps_up_to(name)[-1]


def _steps_up_to(name: str) -> Sequence[StepCheck]:
    """The steps of a unit up to the one with this name."""
    course = current_course()
    known: list[str] = []
    files = {unit: unit.folder / "steps.py" for unit in course.units}
    units = [unit for unit, file in files.items() if file.is_file()]
    # The likely unit comes first, so that the others need not be imported.
    for unit in sorted(units, key=lambda unit: f'"{name}"' not in files[unit].read_text("utf-8")):
        steps: Sequence[StepCheck] = getattr(import_file(unit, "steps"), "STEPS", ())
        names = [one.name for one in steps]
        if name in names:
            return steps[: names.index(name) + 1]
        known += names
    raise CourseError(
        f"the course in {course.root} has no step {name!r}. Its steps are: "
        f"{', '.join(sorted(known))}"
    )


def step(name: str) -> Card:
    """Check the notebook's code for the step `name`, and return a card with the verdict and hints.

    If the code does not pass, the reference code replaces it in the notebook's namespace, so that
    later cells work. Raises `CourseError` if there is no such step.
    """
    notebook = sys._getframe(1).f_globals
    *earlier, wanted = _steps_up_to(name)
    for skipped in earlier:  # this step may build on them
        if skipped.name not in notebook.get(LENT, ()) and _is_unwritten(skipped, notebook):
            _lend(skipped, notebook)
    return check_step(wanted, notebook)


def check_step(wanted: StepCheck, notebook: dict[str, Any]) -> Card:
    """Check a step in the namespace `notebook`, and install the reference code there if it does not
    pass.
    """
    cells = _cells(wanted, notebook)
    lent = notebook.setdefault(LENT, {})
    before, ours, card = lent.pop(wanted.name, (None, {}, None))
    if before != cells or not ours or any(notebook.get(name) is not ours[name] for name in ours):
        is_ours = any(notebook.get(name) is ours[name] for name in ours)
        found = _verdict(wanted, notebook, is_ours)
        record_step(wanted.name, found.passed, notebook)
        if found.passed:
            return _card(wanted, found, "")
        ours = _lend(wanted, notebook)
        then = (
            f"Until it passes, the cells below use the reference {' and '.join(wanted.writes)}."
            if ours
            else ""
        )
        card = _card(wanted, found, then)
    lent[wanted.name] = cells, ours, card
    return card  # type: ignore[no-any-return]


@dataclass(frozen=True)
class StepVerdict:
    """The verdict on a step.

    If it is neither `passed` nor `wrong`, the code was not judged. `picture` is HTML.
    """

    said: str
    passed: bool = False
    wrong: bool = False
    hint: str = ""
    picture: str = ""


def _card(wanted: StepCheck, found: StepVerdict, then: str) -> Card:
    help = sealed.step(wanted.name)
    head = f"<strong>{'✓ ' if found.passed else ''}{with_code(found.said)}</strong>"
    ladder = _ladder(
        tuple(filter(None, (found.hint, *help.hints))),
        _written(help.code, wanted.writes),
        found.passed,
    )
    state = "holds" if found.passed else "violated" if found.wrong else ""
    body = f'<div class="said {state}">{head}{ladder}{found.picture}{then and f"<p>{escape(then)}</p>"}</div>'
    return Card(f'<div class="labkit-result"><style>{STYLE}</style>{body}</div>', found.said)


def _cells(wanted: StepCheck, notebook: Mapping[str, Any]) -> list[Cell]:
    """The cells that last defined what the learner writes in this step."""
    executed = executed_cells(notebook)[::-1]
    found = (
        next((cell for cell in executed if cell.defines(name)), None) for name in wanted.writes
    )
    return [cell for cell in dict.fromkeys(found) if cell is not None]


def _is_unwritten(wanted: StepCheck, notebook: Mapping[str, Any]) -> bool:
    stubs = (unwritten(cell.source) for cell in _cells(wanted, notebook))
    return any(name not in notebook for name in wanted.writes) or any(stubs)


def _verdict(wanted: StepCheck, notebook: Mapping[str, Any], is_ours: bool) -> StepVerdict:
    """is_ours: whether the notebook still holds reference code in place of the learner's."""
    executed = executed_cells(notebook)
    names = " and ".join(wanted.writes)
    if failed := failed_cell(wanted.writes, executed, notebook):
        return StepVerdict(failed, wrong=True)
    if _is_unwritten(wanted, notebook):
        return StepVerdict(
            f"Your turn: write {names} in the cell above, run that cell, then run this one again."
        )
    if is_ours:
        return StepVerdict(
            f"The cell that defines {names} did not run to completion. Run it again, then this "
            "one.",
            wrong=True,
        )
    found = _judged(wanted, notebook)
    if found.passed:
        return found
    own = _cells(wanted, notebook)
    definitions = Definitions(executed)
    selected = definitions.select(wanted.writes)
    replaced = (built_from_replaced(one, notebook) for cell in own for one in cell.statements)
    used = [
        one
        for one in selected
        if definitions.cell_of[one] in own or (one.replaces and not one.reads - one.eager)
    ]
    texts = [cell.only(used) for cell in dict.fromkeys(map(definitions.cell_of.__getitem__, used))]
    mistake = find_mistake(texts, found.said) or next(filter(None, replaced), "")
    return StepVerdict(sentence(mistake), wrong=True) if mistake else found


def _judged(wanted: StepCheck, notebook: Mapping[str, Any]) -> StepVerdict:
    def find(name: str) -> Any:
        if name not in notebook:
            raise CourseError(f"This task needs {name}, which is not defined yet. {RUN_ABOVE}")
        return notebook[name]

    try:
        if isinstance(wanted.judged, Part):
            return _simulated(wanted, wanted.judged, find)
        told = wanted.judged(find)
        said, trace = (told, None) if isinstance(told, str) else told
        return StepVerdict(said, passed=True, picture=_watch(trace))
    except Exception as error:
        return StepVerdict(_raised(error, notebook), wrong=True)


def _simulated(wanted: StepCheck, part: Part, find: Any) -> StepVerdict:
    build = builder(find, wanted.writes[0])
    failure = part.judge(
        Judge(build, wanted.writes, shrinking=wanted.shrinking), wanted.seeds
    ).failure
    if failure is not None:
        said = sentence(failure.message, failure.document["nodes"])
        return StepVerdict(said, wrong=True, hint=ended(failure.hint), picture=stopped(failure))
    trace = part.run(build, wanted.seeds[0]).trace
    return StepVerdict(wanted.tells(trace), passed=True, picture=_watch(trace))


def _raised(error: Exception, notebook: Mapping[str, Any]) -> str:
    """What to say about an exception in a check: the learner's line, if it was raised there."""
    frames = [
        (frame, line)
        for frame, line in traceback.walk_tb(error.__traceback__)
        if frame.f_globals is notebook
    ]
    if frames:
        frame, line = frames[-1]
        return ended(
            f"Line {line}, in `{frame.f_code.co_name}`, raises {type(error).__name__}: {error}"
        )
    if isinstance(error, AssertionError | CourseError):
        return ended(str(error))
    return (
        f"Your code did something that this check does not expect ({type(error).__name__}: "
        f"{error})."
    )


def _watch(trace: Trace | None) -> str:
    """A run to watch, if something in it is marked."""
    if trace is None or not trace.marks:
        return ""
    return f"<details><summary>Watch it</summary>{Replay(trace).fragment()}</details>"


def _lend(wanted: StepCheck, notebook: dict[str, Any]) -> dict[str, Any]:
    """Install all of the reference code in the notebook, because its nodes know only their own
    message classes.

    Returns its versions of what the learner writes; nothing if it cannot run, because earlier cells
    have not.
    """
    names = dict(notebook)
    code = sealed.step(wanted.name).code
    with suppress(Exception):
        exec(compile(code, "<reference code>", "exec", dont_inherit=True), names)
        new = {name: value for name, value in names.items() if value is not notebook.get(name)}
        notebook |= new
        return {name: new[name] for name in wanted.writes if name in new}
    return {}


def _written(code: str, names: Sequence[str]) -> str:
    """A cell's code, without what stands above the first thing that the learner writes."""
    starts = (re.search(rf"^(class|(async )?def) {name}\b", code, re.M) for name in names)
    return code[min((found.start() for found in starts if found), default=0) :]


def _ladder(hints: Sequence[str], code: str, passed: bool) -> str:
    """The hints, each folded into the one before, and last the code."""
    shown = f"<pre>{escape(code)}</pre>"
    if passed:
        return f"<details><summary>The reference code</summary>{shown}</details>" if code else ""
    inner = f"<details><summary>Show the reference code</summary>{shown}</details>" if code else ""
    for number, hint in reversed(list(enumerate(hints))):
        summary = "Another hint" if number else "A hint"
        inner = f"<details><summary>{summary}</summary>{sealed.rendered(hint)}{inner}</details>"
    return inner
