"""`check`: judges the classes of a notebook with a lab's public checks."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Container, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache
from html import escape
from typing import Any

from labkit.authoring.exercise import Exercise, builder
from labkit.authoring.failures import THOROUGH_SHRINKING
from labkit.authoring.labs import load
from labkit.authoring.missing_await import sources
from labkit.authoring.parts import Part
from labkit.authoring.result import ExerciseResult
from labkit.catalog import CourseError, Lab, cells, current_course
from labkit.check import Violation
from labkit.course.given import check_given
from labkit.course.imports import refuse_imported_answer
from labkit.course.prerequisites import keep, not_passed
from labkit.course.progress import record_lab
from labkit.errors import LabkitError
from labkit.node import Node, as_node


def check(name: str, *, part: str | None = None, seeds: int | None = None, seed: int | None = None) -> ExerciseResult:
    """Judge the classes that this notebook defines for the lab `name`. The result shows each part's points and why.

    part: judge only the part with this name. seeds: the number of runs for each part; more runs find rarer bugs.
    seed: make only the run with this seed.

    Raises `LabkitError` if there is no such lab or part, an earlier lab must be passed first, or the notebook lacks a
    class, has changed the given code, or imports a reference protocol.
    """
    exercise, lab = load(name), current_course().lab(name)
    exercise = exercise if part is None else exercise.only(part)
    namespace = sys._getframe(1).f_globals
    check_given(lab, namespace)
    find = classes(namespace, lab)
    texts = sources(map(find, _needed(exercise, namespace)))
    if seeds is not None and (not isinstance(seeds, int) or seeds < 1):
        raise LabkitError(f"seeds={seeds!r}: give the number of runs, one or more")

    build = builder(find, exercise.nodes[0])
    chosen: Sequence[int] | None = None if seeds is None else range(seeds)
    if seed is not None:
        chosen = [seed]
    progress = _Progress([part.name for part in exercise.parts])
    try:
        result = exercise.evaluate(
            build, chosen, progress=progress.update, alert=progress.alert, shrinking=THOROUGH_SHRINKING, texts=texts
        )
        if part is None and chosen is None and result.score == result.max:
            result = replace(result, kept=keep(lab, exercise.nodes, namespace))
        record_lab(result, namespace, all_runs=chosen is None)
        return result
    finally:
        progress.show("")


def _needed(exercise: Exercise, notebook: Container[str]) -> Sequence[str]:
    """The classes that these parts need. For a part without roles, those that the notebook defines so far."""
    role_maps = [part.roles for part in exercise.parts]
    there = [node for node in exercise.nodes if node in notebook] or exercise.nodes[:1]
    needed = {node for roles in role_maps for node in (there if roles is None else roles.values())}
    return [node for node in exercise.nodes if node in needed]


def classes(notebook: Mapping[str, Any], lab: Lab) -> Callable[[str], type[Node]]:
    """A function that finds the learner's classes by name. It raises `CourseError` for one that is missing, or is built
    from code that the grader does not provide."""
    allowed = [f"{earlier.package}.reference" for earlier in current_course().prerequisites(lab)]

    @cache
    def find(name: str) -> type[Node]:
        program = as_node(name, notebook[name]) if name in notebook else None
        if not (isinstance(program, type) and issubclass(program, Node)):
            what = name if name[0].islower() else f"class {name}"
            advice = _earlier_lab_first(lab) or "Run the cell that defines it, then this one again."
            raise CourseError(f"This notebook has no {what} yet. {advice}")
        refuse_imported_answer(name, notebook, allowed)
        return program

    return find


def _earlier_lab_first(lab: Lab) -> str:
    """What to do if the lab continues an earlier one that the learner has not passed."""
    earlier = cells.continued_lab(cells.read(lab.notebook)) if lab.builds_on and lab.notebook.is_file() else None
    return not_passed(current_course().lab(earlier)) if earlier else ""


class _Progress:
    """What a notebook shows during a check: the part that is being judged, and the first failure once there is one."""

    def __init__(self, parts: list[str]):
        self._parts, self._shown = parts, 0.0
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
        self._shown, place = time.monotonic(), f"{self._parts.index(part.name) + 1} of {len(self._parts)}"
        self._doing = (
            f'<p><em>Checking part {place}: {escape(part.title)}</em><br><progress max="{total}" value="{done}" '
            f'aria-label="Runs"></progress> {done:,} of {total:,} runs</p>'
        )
        self.show(self._found + self._doing)

    def alert(self, violation: Violation) -> None:
        if not self._found:
            self._found = (
                f"<p><strong>Violated: {escape(violation.property)}</strong><br>{escape(violation.message)}.<br>"
                "A replay follows when all parts are checked and the counterexample is shrunk.</p>"
            )
            self.show(self._found + self._doing)

    def show(self, html: str) -> None:
        if self._handle is not None:
            from IPython.display import HTML

            self._handle.update(HTML(html))  # type: ignore[no-untyped-call]
