"""The file in which units are handed in, and the `submit` that writes it.

It is a notebook, because that is what an LMS accepts for a lab too. It has the code cells of the
units, each of which names its unit in its metadata, and the learner's `Participation` in its own.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import msgspec

from labkit.catalog import Course, CourseError, Unit, UnitAssignment, cells, current_course
from labkit.catalog.schedule import describe_deadline
from labkit.course.files.manifest import encode_notebook
from labkit.course.files.versions import lab_version
from labkit.course.files.work import short_path, write_atomically
from labkit.course.notebook import progress
from labkit.course.notebook.open_file import added_notebooks
from labkit.course.notebook.progress import FirstVote, PassedStep, TriedChallenge
from labkit.course.notebook.unit_work import (
    Participation,
    TaskWork,
    UnitWork,
    describe_change_of_checks,
    judge_unit,
    run_task,
)
from labkit.course.program.assembly import read_notebook
from labkit.course.program.definitions import Cell
from labkit.course.program.unit_outline import UnitRecognizer, is_handed_out, unit_of_cell
from labkit.display import Card, markup
from labkit.engine.trace.descriptions import count_of, join_names
from labkit.explore.counterexamples.counterexample_view import verdict_html, with_code

FOLDER = "hand-in"  # in the course's folder
MAX_PROGRESS_CHARACTERS = 200_000  # The votes of a whole course need a tenth of this.
CONTENTS = (
    "the code cells of your notebooks, your first answer to each prediction, and which challenges "
    "you have tried"
)
RULE = (
    "Each task, prediction and challenge of a unit has the same weight, and optional sections have "
    "none. A task counts if it passes. A prediction or a challenge counts if you have tried it, "
    "right or wrong."
)

Notebook = dict[str, Any]

_RECEIPT_HTML = """
<div class="said {{ state }}">
  <strong>{{ headline|safe }}</strong>
  {% for warning in warnings %}<p><strong>{{ warning|safe }}</strong></p>{% endfor %}
  {% for title, remarks in units %}
    <p>{{ title|safe }}</p>
    {% if remarks %}
      <ul>{% for remark in remarks %}<li>{{ remark|safe }}</li>{% endfor %}</ul>
    {% endif %}
  {% endfor %}
  <p style="opacity:0.8">{{ footer }}</p>
</div>
"""


# --- Reading a hand-in


def cells_of_unit(hand_in: Notebook, unit: Unit) -> list[Cell]:
    """Parse the code cells that a hand-in has of a unit."""
    sources = [
        cells.source_of(cell)
        for cell in hand_in["cells"]
        if cell.get("cell_type") == "code" and unit_of_cell(cell) == unit.name
    ]
    return [
        Cell.parse(f"{unit.name}, code cell {number}", source)
        for number, source in enumerate(sources, 1)
    ]


def progress_in(hand_in: Notebook) -> str | None:
    """Return a hand-in's `Participation` as unchecked JSON text, or None if it has none."""
    match hand_in:
        case {"metadata": {"labkit": {"progress": text}}}:
            return text[:MAX_PROGRESS_CHARACTERS] if isinstance(text, str) else ""
    return None


# --- Writing one


def submit_units(course: Course, assignment: UnitAssignment, other_file: Path | None) -> Card:
    """Judge the saved notebooks of an assignment's units, and write the file to hand in.

    Args:
        course: The current course.
        assignment: The assignment.
        other_file: A notebook to consider besides those in the course's folder, and to prefer
            among equally good copies.

    Raises:
        CourseError: There is no notebook of any of the units, or the file cannot be written.
    """
    if other_file is not None and not other_file.is_file():
        raise CourseError(f"{other_file} does not exist. Correct that name, or leave it out.")
    participation = _participation()
    warnings = [
        f"The record `{short_path(file, course.root)}` is damaged, or from a later labkit. If "
        "something that you have done is listed below, do it again."
        for file in progress.damaged_files(FirstVote, TriedChallenge)
    ]
    notebooks = _saved_notebooks(course, assignment, other_file)
    hand_in_cells = []
    choices = []
    works: dict[Unit, UnitWork] = {}
    files: dict[Unit, Path] = {}
    for unit in assignment.units:
        if not is_handed_out(unit):
            warnings.append(f"Unit {unit.number} is not in this folder yet. Run `labkit start`.")
            continue
        copies = {file: _tagged(notebook, unit) for file, notebook in notebooks[unit].items()}
        file, works[unit] = _best_copy(unit, copies, participation, other_file)
        if file is None:
            warnings.append(
                f"`{short_path(unit.notebook, course.root)}` is missing or damaged. Put your "
                "notebook of that unit into its folder, under any name, or run `labkit start`, "
                "which looks for a good copy of a damaged one. Then run this cell again."
            )
            continue
        files[unit] = file
        hand_in_cells += copies[file]
        if others := [other for other in copies if copies[other] != copies[file]]:
            names = join_names([f"`{short_path(other, course.root)}`" for other in others])
            choices.append(
                f"Unit {unit.number} is taken from `{short_path(file, course.root)}`. The code in "
                f"{names} differs, but earns no more."
            )
    if not files:
        raise CourseError(f"There is nothing to hand in for {assignment.name}. {warnings[-1]}")

    target = course.root / FOLDER / f"{assignment.name}.ipynb"
    _write(target, assignment, hand_in_cells, _limited_to(participation, works))
    return _receipt(assignment, target, works, files, warnings, choices=choices)


def _participation() -> Participation:
    return Participation(
        votes={vote.name: vote.choice for vote in progress.load_all(FirstVote)},
        challenges=[record.name for record in progress.load_all(TriedChallenge)],
    )


def _limited_to(participation: Participation, works: Mapping[Unit, UnitWork]) -> Participation:
    """Leave out what belongs to other units, and add the versions of these."""
    votes = [vote for work in works.values() for vote in work.votes if vote.given is not None]
    return Participation(
        votes={vote.question: participation.votes[vote.question] for vote in votes},
        challenges=[
            name for work in works.values() for name, tried in work.challenges.items() if tried
        ],
        checks={unit.name: lab_version(current_course(), unit) for unit in works},
    )


def _saved_notebooks(
    course: Course, assignment: UnitAssignment, other_file: Path | None
) -> dict[Unit, dict[Path, Notebook]]:
    """Return each unit's notebook, and the copies that the learner has made or renamed."""
    unit_of_file = {unit.notebook: unit for unit in course.units}
    files = {*unit_of_file, *added_notebooks(course)}
    if other_file is not None:
        files.add(other_file)
    files -= {unit.notebook for unit in course.units if unit not in assignment.units}

    recognizer = UnitRecognizer(course)
    notebooks: dict[Unit, dict[Path, Notebook]] = defaultdict(dict)
    for file in sorted(files):
        try:
            notebook = read_notebook(file.read_bytes())
        except OSError, CourseError:
            continue  # If that leaves a unit without a notebook, the learner is told.
        if unit := unit_of_file.get(file) or recognizer.unit_of(notebook):
            notebooks[unit][file] = notebook
    return notebooks


def _tagged(notebook: Notebook, unit: Unit) -> list[dict[str, Any]]:
    """Return a notebook's code cells as a hand-in has them."""
    return [
        {
            "cell_type": "code",
            "execution_count": None,
            "metadata": {"labkit": {"unit": unit.name}},
            "outputs": [],
            "source": cells.source_of(cell),
        }
        for cell in notebook["cells"]
        if cell.get("cell_type") == "code"
    ]


def _best_copy(
    unit: Unit,
    copies: Mapping[Path, list[dict[str, Any]]],
    participation: Participation,
    preferred: Path | None,
) -> tuple[Path | None, UnitWork]:
    """Judge each copy of a unit's notebook. The work may be in a renamed one."""
    works: dict[Path | None, UnitWork] = {}
    for file, copy in copies.items() or [(None, [])]:
        notebook = cells_of_unit({"cells": copy}, unit)
        works[file], _ = judge_unit(unit, notebook, participation, run_task)

    def merit(file: Path | None) -> tuple[float, int, bool, bool]:
        attempted_count = sum(task.state != "untouched" for task in works[file].tasks)
        return works[file].share, attempted_count, file == preferred, file == unit.notebook

    best_file = max(works, key=merit)
    return best_file, works[best_file]


def _write(
    target: Path,
    assignment: UnitAssignment,
    code_cells: list[dict[str, Any]],
    participation: Participation,
) -> None:
    introduction = (
        f"# Hand-in: {assignment.name}\n\nThis file has {CONTENTS}. Do not edit it: `submit` "
        "replaces it."
    )
    labkit = {"exercise": assignment.name, "progress": msgspec.json.encode(participation).decode()}
    notebook = {
        "cells": [{"cell_type": "markdown", "metadata": {}, "source": introduction}, *code_cells],
        "metadata": {"labkit": labkit},
        "nbformat": 4,
        "nbformat_minor": 4,  # the last version in which cells need no ids
    }
    try:
        write_atomically(target, encode_notebook(notebook))
    except OSError as error:
        raise CourseError(
            f"{target} cannot be written: {error.strerror}. Free some space, or work in a copy of "
            "the course in a folder of your own. Your notebooks are unchanged."
        ) from None


def _receipt(
    assignment: UnitAssignment,
    target: Path,
    works: Mapping[Unit, UnitWork],
    files: Mapping[Unit, Path],
    warnings: Sequence[str],
    *,
    choices: Sequence[str],
) -> Card:
    course = current_course()
    points = {unit: (unit.points or 0) * work.share for unit, work in works.items()}
    total = round(sum(points.values()), 2)
    headline = (
        f"Hand in the file `{short_path(target, course.root)}`. It should earn {total:g} of "
        f"{count_of(assignment.points, 'point')}. {describe_deadline(assignment.due)}"
    ).strip()
    units = []
    for unit, work in works.items():
        saved_file = (
            f", as saved in `{short_path(files[unit], course.root)}`" if unit in files else ""
        )
        title = (
            f"Unit {unit.number}{saved_file}: {sum(work.counts)} of {len(work.counts)} done, "
            f"{round(points[unit], 2):g} of {count_of(unit.points, 'point')}."
        )
        units.append((title, _what_is_left(unit, work)))
    footer = (
        f"Nothing has been sent. The file has {CONTENTS}. The class may be shown totals of these, "
        f"without names or code. {RULE}"
    )

    is_complete = all(work.share == 1 for work in works.values()) and not warnings
    html = markup(
        _RECEIPT_HTML,
        state="holds" if is_complete else "partly",
        headline=with_code(headline),
        warnings=map(with_code, [*warnings, *choices]),
        units=[(with_code(title), list(map(with_code, remarks))) for title, remarks in units],
        footer=footer,
    )
    unit_lines = [line for title, remarks in units for line in (title, *remarks)]
    return Card(
        verdict_html(str(html)), "\n".join([headline, *warnings, *choices, *unit_lines, footer])
    )


def _what_is_left(unit: Unit, work: UnitWork) -> list[str]:
    remarks = []
    for task in work.tasks:
        if task.state == "passed":
            continue
        remark = f"The task “{task.title}” is not done."
        if task.state == "failed":
            remark = f"The task “{task.title}” fails: {task.message}"
        if record := progress.load(PassedStep, task.title):
            remark += f" It has passed before{_advice_after_pass(unit, task, record)}"
        remarks.append(remark)
    remarks += [f"Not answered: {vote.question}" for vote in work.votes if vote.given is None]
    if untried := [f"“{name}”" for name, tried in work.challenges.items() if not tried]:
        remarks.append(f"Not tried: the challenge {join_names(untried)}.")
    return remarks


def _advice_after_pass(unit: Unit, task: TaskWork, record: PassedStep) -> str:
    change = describe_change_of_checks(unit, record.version)
    if change and task.state == "failed":
        return (
            f", but the unit's checks {change} since. Run the task's cells to see whether it "
            "still does, save its notebook, and run this cell again."
        )
    return ": save its notebook, and run this cell again."
