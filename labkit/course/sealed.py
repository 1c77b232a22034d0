"""Reads a unit's `sealed.json`: the explanations of predictions, and the hints and reference code
of steps.

`labkit release` moves these out of the solved notebook, so that the learner's copy gives no answer
away.
"""

from __future__ import annotations

import json
import os
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import mistune

from labkit.catalog import CourseError, find_course


@dataclass(frozen=True)
class SealedStep:
    """A step's hints, from the weakest to the strongest, and its reference code."""

    hints: tuple[str, ...]
    code: str


def _sealed(section: str) -> Mapping[str, Any]:
    """The "answers" or the "steps" of all units in the current course; nothing outside a course."""
    course = find_course()
    found: dict[str, Any] = {}
    for file in (unit.folder / "sealed.json" for unit in (course.units if course else ())):
        try:
            found |= json.loads(file.read_bytes())[section] if file.exists() else {}
        except (ValueError, LookupError, TypeError):
            raise CourseError(
                f"{file} is corrupt. Delete it and run `labkit release`, or download it again."
            ) from None
    return found


def explanation(question: str) -> str:
    """What a learner reads after answering this question, as Markdown; "" if there is nothing."""
    return str(_sealed("answers").get(question, ""))


def step(name: str) -> SealedStep:
    """The hints and the code of a step; empty if no notebook has it."""
    held = _sealed("steps").get(name, {"hints": (), "code": ""})
    return SealedStep(tuple(held["hints"]), held["code"])


def solved() -> bool:
    """Whether this is a solved notebook being executed for instructors: then answers show at once."""
    return bool(os.environ.get("LABKIT_SOLVED"))


_markdown = mistune.create_markdown(escape=False, plugins=["math", "table", "strikethrough"])


def rendered(markdown: str) -> str:
    """Render Markdown as HTML. Formulas are left for JupyterLab to typeset."""
    return str(_markdown(markdown))
