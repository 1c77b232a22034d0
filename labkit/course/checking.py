"""`check` and `submit`: judge a learner's answer with a lab's public checks."""

from __future__ import annotations

import ast
import os
import sys
import time
from collections.abc import Container, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from html import escape
from pathlib import Path
from typing import Any

from labkit.authoring.exercise import Exercise, builder
from labkit.authoring.failures import THOROUGH_SHRINKING
from labkit.authoring.labs import load, place_in_lab
from labkit.authoring.parts import Part
from labkit.authoring.python_mistakes import find_mistake
from labkit.authoring.result import ExerciseResult
from labkit.authoring.result_view import sentence
from labkit.catalog import CourseError, Lab, current_course
from labkit.check import Violation
from labkit.course import sealed
from labkit.course.answer import Find, answer, earlier_labs, run_program, unreleased
from labkit.course.kernel import executed_cells
from labkit.course.prerequisites import keep
from labkit.course.program import Program, assemble, lab_of, read_notebook, saved_program
from labkit.course.progress import record_lab
from labkit.errors import LabkitError


def check(
    name: str, *, part: str | None = None, seeds: int | None = None, seed: int | None = None
) -> ExerciseResult:
    """Judge this notebook's answer to the lab `name`, as its cells were last executed.

    part: judge only the part with this name. seeds: the number of runs for each part; more runs
    find rarer bugs. seed: make only the run with this seed.

    Raises `LabkitError` if there is no such lab or part, an earlier lab must be passed first, a
    cell of the answer has not run or has failed, or the answer imports something that the grader
    does not provide.
    """
    exercise = load(name)
    lab = current_course().lab(name)
    exercise = exercise if part is None else exercise.only(part)
    if seeds is not None and (not isinstance(seeds, int) or seeds < 1):
        raise CourseError(f"seeds={seeds!r}: give the number of runs, one or more")
    chosen = [seed] if seed is not None else None if seeds is None else range(seeds)
    notebook = sys._getframe(1).f_globals
    find, program = answer(lab, _needed(exercise, notebook), notebook)
    result = _judged(exercise, find, program, chosen)
    record_lab(result, notebook, all_runs=chosen is None)
    if part is None and chosen is None and result.score == result.max:
        result = replace(
            result, notes=(*result.notes, *filter(None, [keep(lab, exercise.nodes, notebook)]))
        )
    return result


def submit(name: str, file: str | Path | None = None) -> ExerciseResult:
    """Judge the saved notebook of the lab `name` as the grader will, and say which file to hand in.

    Nothing is sent.

    file: the notebook; by default the one that is open. The grader uses other seeds, and the
    course's answers to earlier labs; so does this, if the course includes them. Raises
    `LabkitError` if there is no such lab, or the file cannot be read, holds no answer, or holds one
    that does not run.
    """
    exercise = load(name)
    course = current_course()
    notebook = sys._getframe(1).f_globals
    lab = course.lab(name)
    path = Path(file).resolve() if file else _open_file(lab, notebook)
    program = saved_program(lab, exercise.nodes, _saved(path, lab))
    notes = [
        *program.objections,
        *(f"the saved file does not define {one}" for one in program.missing),
    ]
    if len(program.missing) == len(exercise.nodes):
        reasons = "".join(f"; {note}" for note in program.notes)
        raise CourseError(
            f"{path} contains no solution: {notes[-1]}{reasons}. Save the notebook, and run this "
            "cell again."
        )
    lacking = unreleased(program)
    earlier = " and ".join(earlier_labs(program))
    result = _judged(exercise, run_program(program, own_earlier_labs=bool(lacking)), program, None)
    if lacking:
        notes.append(
            f"this used your own solution to {earlier}, but the grader uses the reference solution"
        )
    elif earlier and result.score < result.max:
        notes.append(
            f"like the grader, this used the reference solution to {earlier}, whose attributes "
            "may differ from yours"
        )
    shown = path.relative_to(course.root).as_posix() if path.is_relative_to(course.root) else path
    executed, _ = assemble(lab, exercise.nodes, executed_cells(notebook), saved=False)
    if file is None and executed.own and _code(executed) != _code(program):
        slip = (
            f"save the notebook, and run this cell again: {shown} differs from the cells as you "
            "last ran them"
        )
        if result.score < result.max:
            return replace(result, notes=(*notes, *result.notes), slip=slip)
        notes.append(slip)
    record_lab(result, notebook)
    return replace(result, notes=(f"hand in the file {shown}", *notes, *result.notes))


def _open_file(lab: Lab, notebook: Mapping[str, Any]) -> Path:
    """The file of the running notebook, as Jupyter or VS Code name it; by default the lab's own
    notebook.
    """
    named = Path(notebook.get("__vsc_ipynb_file__") or os.environ.get("JPY_SESSION_NAME", ""))
    # some servers give a path below their root, and the kernel starts beside it
    for path in (named, Path(named.name)):
        if path.suffix == ".ipynb" and path.is_file():
            return path.resolve()
    return lab.solved if sealed.solved() else lab.notebook


def _saved(path: Path, lab: Lab) -> dict[str, Any]:
    try:
        notebook = read_notebook(path.read_bytes())
        if lab_of(notebook) not in ("", lab.name):
            raise CourseError(f"it is for the lab {lab_of(notebook)}")
    except (OSError, CourseError) as error:
        reason = getattr(error, "strerror", error)
        raise CourseError(
            f'{path} cannot be judged: {reason}. Specify the file: submit("{lab.name}", "FILE").'
        ) from None
    return notebook


def _code(program: Program) -> set[str]:
    return {ast.dump(statement) for source in program.own for statement in ast.parse(source).body}


def _judged(
    exercise: Exercise, find: Find, program: Program, seeds: Sequence[int] | None
) -> ExerciseResult:
    display = _Progress([part.name for part in exercise.parts])
    try:
        result = exercise.evaluate(
            builder(find, exercise.nodes[0]),
            seeds,
            progress=display.update,
            alert=display.alert,
            shrinking=THOROUGH_SHRINKING,
            texts=program.own,
        )
    except Exception as error:
        unexpected = (
            f"The checks raised an exception at {place_in_lab(error)} ({type(error).__name__}: "
            f"{error}). Either your program did something that they do not expect, or the lab has "
            "a bug: tell your instructor"
        )
        said = (
            str(error)
            if isinstance(error, LabkitError)
            else find_mistake(program.own, "") or unexpected
        )
        raise CourseError(sentence(said)) from error
    finally:
        display.show("")
    return replace(result, notes=(*program.notes, *result.notes))


def _needed(exercise: Exercise, notebook: Container[str]) -> Sequence[str]:
    """The classes that these parts need.

    For a part without roles, those that the notebook defines so far.
    """
    role_maps = [part.roles for part in exercise.parts]
    there = [node for node in exercise.nodes if node in notebook] or exercise.nodes[:1]
    needed = {node for roles in role_maps for node in (there if roles is None else roles.values())}
    return [node for node in exercise.nodes if node in needed]


class _Progress:
    """What a notebook shows during a check: the part that is being judged, and the first failure
    once there is one.
    """

    def __init__(self, parts: list[str]):
        self._parts = parts
        self._shown = 0.0
        self._doing = self._found = ""
        self._handle: Any = None
        with suppress(ImportError):
            from IPython import get_ipython
            from IPython.display import display

            if hasattr(get_ipython(), "kernel"):  # type: ignore[no-untyped-call]
                self._handle = display({"text/html": ""}, raw=True, display_id=True)  # type: ignore[no-untyped-call]

    def update(self, part: Part, done: int, total: int) -> None:
        if done and time.monotonic() < self._shown + 0.25:
            return
        self._shown, place = (
            time.monotonic(),
            f"{self._parts.index(part.name) + 1} of {len(self._parts)}",
        )
        self._doing = (
            f'<p><em>Checking part {place}: {escape(part.title)}</em><br><progress max="{total}" value="{done}" '
            f'aria-label="Runs"></progress> {done:,} of {total:,} runs</p>'
        )
        self.show(self._found + self._doing)

    def alert(self, violation: Violation) -> None:
        if not self._found:
            self._found = (
                "<p><strong>Violated: "
                f"{escape(violation.property)}</strong><br>{escape(violation.message)}.<br>A "
                "replay will appear once all parts are checked and the counterexample is "
                "shrunk.</p>"
            )
            self.show(self._found + self._doing)

    def show(self, html: str) -> None:
        if self._handle is not None:
            from IPython.display import HTML

            self._handle.update(HTML(html))  # type: ignore[no-untyped-call]
