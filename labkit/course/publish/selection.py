"""Writes the `course.toml` of a course that teaches only a part of another one."""

from __future__ import annotations

import re
import tomllib
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import tomlkit

from labkit.catalog import Course, CoursePlan, Lab, Unit, cells
from labkit.course.files.dependencies import with_required
from labkit.course.program.assembly import read_notebook

# What most stock labs are worth. An upload is scaled to the points in the LMS in any case.
UNIT_POINTS = 10
_SECTION_HEADING = re.compile(r"^(##+) (.+)", re.MULTILINE)


def file_for_plan(course: Course, plan: CoursePlan) -> str:
    """Return a `course.toml` that has a plan as its only schedule."""
    document = _document_for(course, plan)
    # What the whole course leaves out is missing from the plan too.
    document["summary"] = f"{course.summary}\n\n{plan.summary}".strip()
    heading = f"# The course: its units and labs, in order. It began as the plan {plan.name!r}.\n"
    return heading + tomlkit.dumps(document)


def file_for_entries(course: Course, chosen: Sequence[Unit | Lab]) -> str:
    """Return a `course.toml` with these units and labs, and with those that they require.

    A chosen unit is graded. A unit or lab that merely explains a topic earlier is left out.
    """
    plan = _plan_of(course, with_required(course, chosen))
    document = _document_for(course, plan)
    document.pop("summary", None)  # It describes the whole course.
    if not plan.units:
        document.pop("licence", None)  # Only the book prints it, and that has no labs.
    if course.playground not in course.include:
        document.pop("playground", None)

    unit_names = {unit.name for unit in plan.units}
    for unit, table in zip(plan.units, document.get("units", []), strict=True):
        table.pop("part", None)
        table.pop("needs", None)
        if needs := [name for name in unit.needs if name in unit_names]:
            table["needs"] = needs
        if course.unit(unit.name) in chosen:
            table.setdefault("points", UNIT_POINTS)
    for table in document.get("labs", []):
        if table.get("unit") not in unit_names:
            table.pop("unit", None)

    heading = "# The course: its units and labs. labkit's docs/write-a-course.md has every key.\n"
    return heading + tomlkit.dumps(document)


def sections_with_rubrics(unit: Unit) -> dict[str, str]:
    """Return the heading of each rubric in a unit, by that of the section which a person marks."""
    if not unit.solved.is_file():
        return {}
    rubrics = {}
    section = ""
    for cell in read_notebook(unit.solved.read_bytes())["cells"]:
        if cell.get("cell_type") == "markdown":
            for level, title in _SECTION_HEADING.findall(cells.source_of(cell)):
                if level == "##":
                    section = title
                elif section and "rubric" in title.lower():
                    rubrics[section] = title
    return rubrics


def _plan_of(course: Course, entries: Sequence[Unit | Lab]) -> CoursePlan:
    """Schedule some units and labs as the course does, without the weeks that become empty."""
    units = tuple(unit for unit in course.units if unit in entries)
    labs = tuple(lab for lab in course.labs if lab in entries)
    busy_weeks = sorted({week for entry in entries for week in entry.weeks})
    return CoursePlan(
        name="",
        title="",
        summary="",
        units=tuple(replace(unit, week=busy_weeks.index(unit.week) + 1) for unit in units),
        labs=tuple(replace(lab, week=busy_weeks.index(lab.week) + 1) for lab in labs),
    )


def _document_for(course: Course, plan: CoursePlan) -> dict[str, Any]:
    """Return the contents of `course.toml`, with only a plan's units and labs, in its weeks."""
    document = tomllib.loads(course.file.read_text(encoding="utf-8-sig"))
    document.pop("plans", None)
    for key, entries in (("units", plan.units), ("labs", plan.labs)):
        tables_by_name = {table["name"]: table for table in document.pop(key, [])}
        for entry in entries:
            table = tables_by_name[entry.name]
            table.pop("duration", None)
            # A lab follows its unit by default, so that the two can be moved with one edit.
            if isinstance(entry, Unit) or entry.week != _week_of_unit(entry, plan):
                table["week"] = entry.week
            else:
                table.pop("week", None)
            if len(entry.weeks) > 1:
                table["duration"] = len(entry.weeks)
            document.setdefault(key, []).append(table)
    return document


def _week_of_unit(lab: Lab, plan: CoursePlan) -> int | None:
    return next((unit.week for unit in plan.units if unit.name == lab.unit), None)
