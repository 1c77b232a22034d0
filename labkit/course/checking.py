"""`check("raft-election")`: judge the classes of this notebook, here and now, with the checks that everybody can
see."""

from __future__ import annotations

import sys
from collections.abc import Callable, Container, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from html import escape
from typing import Any

from labkit.check import Violation
from labkit.course.awaits import sources
from labkit.course.concepts import load
from labkit.course.exercise import Exercise, builder
from labkit.course.given import check_given
from labkit.course.passed import keep
from labkit.course.result import ExerciseResult
from labkit.errors import LabkitError
from labkit.node import Node, as_node

SHRINKING_RUNS = 400  # that may be made for each failing part: a notebook has the time


def check(name: str, *, part: str | None = None, seeds: int | None = None, seed: int | None = None) -> ExerciseResult:
    """Judge the exercise `name` with the class that this notebook defines; the result shows points, and why, part by
    part.

    part: only this one, such as "memory". seeds: how many runs for each part, if not as many as usual (the more, the
    rarer the bugs that are found). seed: only this one run, to look at it again.

    Raises LabkitError if there is no such exercise or part, or the notebook does not define its class, or has changed
    what the exercise gives.
    """
    exercise = load(name)
    if part is not None:
        parts = tuple(one for one in exercise.parts if one.name == part)
        if not parts:
            names = ", ".join(one.name for one in exercise.parts)
            raise LabkitError(f"{name} has no part {part!r}; its parts are {names}")
        exercise = replace(exercise, parts=parts)
    namespace = sys._getframe(1).f_globals
    find = classes(namespace, exercise.earlier)
    texts = sources(map(find, _needed(exercise, namespace)))
    check_given(exercise, namespace)
    if seeds is not None and (not isinstance(seeds, int) or seeds < 1):
        raise LabkitError(f"seeds={seeds!r}: give the number of runs, one or more")

    build = builder(find, exercise.nodes[0])
    chosen: Sequence[int] | None = None if seeds is None else range(seeds)
    if seed is not None:
        chosen = [seed]
    progress = _Progress(len(exercise.parts))
    try:
        result = exercise.evaluate(
            build, chosen, progress=progress.begin, alert=progress.alert, shrinking=SHRINKING_RUNS, texts=texts
        )
        if part is None and seed is None and result.score == result.max:
            result = replace(result, kept=keep(name, namespace))
        return result
    finally:
        progress.show("")


def _needed(exercise: Exercise, notebook: Container[str]) -> Sequence[str]:
    """The classes that these parts need: a learner may not have written the others yet. A part without a cast says only
    when it is judged which ones it needs."""
    casts = [getattr(part, "cast", None) for part in exercise.parts]
    there = [node for node in exercise.nodes if node in notebook] or exercise.nodes[:1]
    needed = {node for cast in casts for node in (there if cast is None else cast.values())}
    return [node for node in exercise.nodes if node in needed]


class NotWritten(LabkitError):
    """The notebook doesn't define a class yet. In a notebook, this is said without a traceback."""

    def _render_traceback_(self) -> list[str]:
        return [str(self)]


def classes(notebook: Mapping[str, Any], earlier: Sequence[str] = ()) -> Callable[[str], type[Node]]:
    """What finds the learner's classes, by name. It raises LabkitError for one that isn't there, or isn't theirs.

    earlier: the labs of which they may use our version.
    """
    allowed = [lab.replace("-", "_") for lab in earlier]

    def find(name: str) -> type[Node]:
        program = as_node(name, notebook[name]) if name in notebook else None
        if not (isinstance(program, type) and issubclass(program, Node)):
            what = name if name[0].islower() else f"class {name}"
            raise NotWritten(f"This notebook has no {what} yet: run the cell that defines it, then this one again.")
        ours = [one for one in program.__mro__ if one.__module__.startswith("labkit.concepts.")]
        if taken := next((one for one in ours if one.__module__.split(".")[2] not in allowed), None):
            raise LabkitError(
                f"{name} is made from {taken.__module__}.{taken.__name__}, the reference protocol, which is not there "
                "when your notebook is graded: write the handlers yourself"
            )
        return program

    return find


class _Progress:
    """What a notebook shows during a check: the part that is being judged, and the first failure once there is one."""

    def __init__(self, parts: int):
        self._parts, self._begun = parts, 0
        self._doing = self._found = ""
        self._handle: Any = None
        with suppress(ImportError):
            from IPython import get_ipython
            from IPython.display import display

            if hasattr(get_ipython(), "kernel"):  # type: ignore[no-untyped-call]
                self._handle = display({"text/html": ""}, raw=True, display_id=True)  # type: ignore[no-untyped-call]

    def begin(self, title: str) -> None:
        self._begun += 1
        self._doing = f"<p><em>checking part {self._begun} of {self._parts}: {escape(title)} …</em></p>"
        self.show(self._found + self._doing)

    def alert(self, violation: Violation) -> None:
        if not self._found:
            self._found = (
                f"<p><strong>Broken rule: {escape(violation.property)}</strong><br>{escape(violation.message)}.<br>"
                "A picture of a run like this follows when all parts are checked.</p>"
            )
            self.show(self._found + self._doing)

    def show(self, html: str) -> None:
        if self._handle is not None:
            from IPython.display import HTML

            self._handle.update(HTML(html))  # type: ignore[no-untyped-call]
