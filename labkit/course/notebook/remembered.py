"""Remembers the failures of a lab's parts, so that `check` can try them first.

They are kept in the notebook's globals, and with the learner's progress for the next kernel. Those
of another version of the lab are ignored, because their runs may not be fair in this one.
"""

from __future__ import annotations

from collections.abc import Mapping, MutableMapping
from typing import Any

from labkit.authoring.earlier_failures import EarlierFailure, updated
from labkit.authoring.result import ExerciseResult
from labkit.course.files.versions import mark_version
from labkit.course.notebook import progress
from labkit.course.program.kernel import is_notebook

# The notebook's global variable that maps the name of a lab to its `LabFailures`.
FAILURES_VARIABLE = "_labkit_failures"


class LabFailures(progress.Record, frozen=True):
    """The failures of the lab called `name`.

    Attributes:
        version: The versions of labkit and of the lab in which they occurred.
        parts: The failures of each part, the latest first.
    """

    version: str
    parts: dict[str, list[EarlierFailure]]


def recall(
    lab: str, notebook: Mapping[str, Any], seed: int | None = None
) -> dict[str, list[EarlierFailure]]:
    """Return a lab's failures by part.

    Args:
        lab: The lab's name.
        notebook: The notebook's globals.
        seed: If given, only the failures with this seed are returned.
    """
    record = notebook.get(FAILURES_VARIABLE, {}).get(lab)
    if record is None and is_notebook(notebook) and progress.is_kept():
        record = progress.load(LabFailures, lab)
    if record is None or record.version != mark_version(lab):
        return {}
    return {
        part: [failure for failure in failures if seed in (None, failure.plan.seed)]
        for part, failures in record.parts.items()
    }


def remember(result: ExerciseResult, notebook: MutableMapping[str, Any]) -> None:
    """Add the failures of a result to those of its lab, and note which parts have passed."""
    lab = result.exercise
    parts = recall(lab, notebook)
    for part in result.parts:
        if failures := updated(parts.get(part.name, []), part, is_whole=result.is_scored):
            parts[part.name] = failures
    if parts:
        record = LabFailures(mark_version(lab), parts, name=lab)
        notebook.setdefault(FAILURES_VARIABLE, {})[lab] = record
        progress.save_if_in_notebook(record, notebook)
