"""The program that a defence in class is about: the one that the referee will run."""

from __future__ import annotations

import linecache
from collections.abc import Callable, Mapping
from typing import Any

from labkit.authoring.exercise import Exercise
from labkit.catalog import CourseError, current_course
from labkit.course.prerequisites import as_module
from labkit.message import Message

FILE = "<your program>"


def as_marked(exercise: Exercise, notebook: Mapping[str, Any], find: Callable[[str], Any]) -> Callable[[str], Any]:
    """Return `find`, which looks up the notebook's classes, unless they build on the learner's own earlier labs. The
    referee uses the course's versions of those, so the classes are then defined again on the course's versions.

    Raises `CourseError` if this copy of the course does not have them.
    """
    course = current_course()
    code = [value for value in notebook.values() if not (isinstance(value, type) and issubclass(value, Message))]
    modules = [value.__module__ for value in code if callable(value) and hasattr(value, "__module__")]
    own = [lab for lab in course.prerequisites(course.lab(exercise.name)) if f"passed.{lab.name}" in modules]
    if not own:
        return find
    if missing := [lab.name for lab in own if not lab.solved.is_file()]:
        raise CourseError(
            f"A defence in class is marked with the course's solution to {missing[0]}, which your copy of the course "
            f"does not include. Ask your instructor to release it. You can practise with defend({exercise.name!r})."
        )
    roles = [name for part in exercise.parts for name in (part.roles or {}).values()]
    text = as_module(sorted({*exercise.nodes, *roles}), notebook)
    linecache.cache[FILE] = (len(text), None, text.splitlines(keepends=True), FILE)
    names: dict[str, Any] = {"__name__": "__main__"}  # outside a notebook, `earlier` returns the course's version
    exec(compile(text, FILE, "exec", dont_inherit=True), names)
    return names.__getitem__
