"""`overview`: the map of the course with the learner's progress, as the start notebook shows it."""

from __future__ import annotations

import ast
import json
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote

from labkit.authoring.labs import load
from labkit.catalog import Course, CourseError, CoursePlan, Lab, Unit, cells, current_course
from labkit.catalog.course import WHOLE_COURSE_TITLE
from labkit.catalog.schedule import format_hours, weeks_of
from labkit.course.notebook import plans, progress
from labkit.course.notebook.progress import (
    Answer,
    DefenceState,
    PartScore,
    PassedStep,
    ReachedGoal,
    Record,
)
from labkit.display import Card, markup
from labkit.view.kernel import main_loop

_STYLE = """
.labkit-overview{font:14px/1.45 system-ui,sans-serif;max-width:62rem}
.labkit-overview .next{border-left:4px solid #0072b2;background:#0072b21f;padding:.6em .9em;
  margin:.3em 0 .8em;font-size:16px}
.labkit-overview progress{width:10em;margin-right:.6em;vertical-align:middle}
.labkit-overview[class] table{border-collapse:collapse;table-layout:auto;width:100%;margin:.6em 0;
  font-size:14px}
.labkit-overview[class] table :is(th,td){text-align:left;vertical-align:top;
  padding:6px 12px 6px 6px;max-width:none}
.labkit-overview[class] table tbody tr:nth-child(n){background:none;border-top:1px solid #8884}
.labkit-overview[class] table tbody tr.lab{border-top:0}
.labkit-overview[class] table tbody tr.current{background:#0072b21f}
.labkit-overview .done{color:#007a59;font-weight:600}
body:is([data-jp-theme-light="false"],.vscode-dark) .labkit-overview .done{color:#3fcfa5}
.labkit-overview[class] table tbody tr.week{background:#8882}
.labkit-overview small{font-size:12.5px;opacity:.8}
"""
# JupyterLab drops the style sheet until the notebook is trusted, so titles are aligned inline too.
_OVERVIEW_HTML = """
<div class="labkit-overview">
  <style>{{ style|safe }}</style>
  <div class="next">
    {{ prompt }}
    {% if upcoming %}
      <strong><a href="{{ url(upcoming) }}">{{ upcoming.label }}</a></strong>
    {% endif %}
  </div>
  <p>
    {% if knows_progress %}
      <progress value="{{ completed }}" max="{{ statuses|length }}"
        aria-label="Completed"></progress>&nbsp;
    {% endif %}
    {{ totals }}
  </p>
  <table>
    <thead>
      <tr><th>Unit</th><th style="text-align:left">Title</th><th>Hours</th><th>Progress</th></tr>
    </thead>
    <tbody>
      {% for week in weeks %}
        <tr class="week">
          <th colspan="2" style="text-align:left">Week {{ week.number }}</th>
          <th>{{ hours(week.hours) }}</th><td></td>
        </tr>
        {% for entry in week.entries if entry in status_of %}
          {% set status = status_of[entry] %}
          <tr class="{{ 'lab' if status.is_lab }} {{ 'current' if status is sameas upcoming }}">
            {% if status.is_lab %}
              <td></td>
              <td style="text-align:left">
                Lab: <a href="{{ url(status) }}">{{ status.title }}</a>
                {{ ", continued" if week.number > entry.week }}
              </td>
            {% else %}
              <td>{{ entry.number }}</td>
              <td style="text-align:left">
                <strong><a href="{{ url(status) }}">{{ status.title }}</a></strong><br>
                <small>{{ entry.question }}</small>
              </td>
            {% endif %}
            <td>
              {% if entry.hours and entry.weeks|length > 1 %}
                {{ hours(entry.hours / entry.weeks|length) }} of {{ hours(entry.hours) }}
              {% else %}
                {{ hours(entry.hours) }}
              {% endif %}
            </td>
            <td class="{{ 'done' if status.complete }}">
              {% if status.updated %}
                {{ status.summary }}
              {% elif knows_progress %}
                <small>{{ status.summary }}</small>
              {% endif %}
            </td>
          </tr>
        {% endfor %}
      {% endfor %}
    </tbody>
  </table>
  <p><small>{{ notes }}</small></p>
</div>
"""
LEGEND = (
    "A unit is complete when you have passed its tasks or, if it has none, made its predictions. "
    "A lab shows the points from the latest check of each part."
)
NOTE_ON_PLANS = (
    "The links at the end of a notebook follow the whole course, so return here for your next step."
)


class Count(NamedTuple):
    """How many tasks, predictions or points the learner has achieved, and how many there are."""

    achieved: float
    total: float


@dataclass(frozen=True)
class EntryProgress:
    """The learner's progress in a unit or a lab.

    Attributes:
        entry: The unit or the lab.
        title: The heading of its notebook.
        counts: The counts of "tasks", "predictions", "challenges" or "points". The first
            decides whether the entry is complete.
        updated: The Unix time of the latest work on it, or 0 if there has been none.
    """

    entry: Unit | Lab
    title: str
    counts: dict[str, Count]
    updated: float = 0

    @property
    def is_lab(self) -> bool:
        return isinstance(self.entry, Lab)

    @property
    def complete(self) -> bool:
        if not self.counts:
            return False
        first, *_ = self.counts.values()
        return first.achieved >= first.total

    @property
    def label(self) -> str:
        if isinstance(self.entry, Unit):
            return f"Unit {self.entry.number}: {self.title}"
        return f"Lab: {self.title}"

    @property
    def summary(self) -> str:
        counts = ", ".join(
            f"{count.achieved:g} of {count.total:g} {noun}" for noun, count in self.counts.items()
        )
        return f"✓ {counts}" if self.complete else counts


def overview(plan: str | None = None) -> Card | None:
    """Show the units and labs by week, the learner's progress in each, and what comes next.

    If the course has plans, a notebook also gets buttons to choose one. The choice is remembered.

    Args:
        plan: Choose the plan with this name, or the whole course with "all".

    Returns:
        The map, or None if it has been displayed together with the buttons.

    Raises:
        CourseError: The notebook is not inside a course, or there is no such plan.
    """
    course = current_course()
    if plan is not None and (warning := plans.choose_plan(course, plan)):
        print(warning)

    loop = main_loop()
    if loop is None or not course.plans:
        return _learners_map(course)
    plans.PlanChooser(course, lambda: _learners_map(course), loop)
    return None


def _learners_map(course: Course) -> Card:
    records = _load_records(PartScore, PassedStep, Answer, ReachedGoal)
    notebooks = {entry: content for entry in course.entries if (content := _read(entry))}
    return _draw_map(course, notebooks, Path.cwd(), records, plans.chosen_plan(course))


def course_map(course: Course, notebooks: Mapping[Unit | Lab, bytes], folder: Path) -> Card:
    """Draw the map of a course as it is handed out, before the start notebook has been run.

    Args:
        course: The course.
        notebooks: The content of each learner's notebook that has been handed out.
        folder: The folder to which links are relative.
    """
    card = _draw_map(course, notebooks, folder, records=None, plan=None)
    if not course.plans:
        return card
    choices = plans.describe_plans(course, "Run this cell to choose a plan.")
    return Card(choices + card.html, card.text)


def _draw_map(
    course: Course,
    notebooks: Mapping[Unit | Lab, bytes],
    folder: Path,
    records: Sequence[Record] | None,
    plan: CoursePlan | None,
) -> Card:
    """Draw the weeks of a plan, or of the whole course, with a learner's progress.

    `records` is None in a handout. An update puts that map on the start page of learners who have
    earned points, so it must not say that they have none.
    """
    knows_progress = records is not None
    followed_course = course.following(plan) if plan else course
    status_of = {}
    future_entries = []
    for entry in followed_course.working_order:
        # The course's own entry has the week in which it is handed out, whatever the plan says.
        listed_entry = course.lab(entry.name) if isinstance(entry, Lab) else course.unit(entry.name)
        if listed_entry in notebooks:
            status_of[entry] = _status(entry, notebooks[listed_entry], records or ())
        else:
            future_entries.append(listed_entry)

    statuses = list(status_of.values())
    if not statuses:
        empty_notice = "This folder has no units or labs yet."
        return Card(f"<p>{empty_notice}</p>", empty_notice)

    upcoming = _next_to_work_on(statuses)
    prompt = _prompt(upcoming, statuses)
    totals = _totals(statuses)
    if not knows_progress:
        totals = "Run this cell to see your progress."
    elif course.plans:
        totals = f"{plan.title if plan else WHOLE_COURSE_TITLE}: {totals}"
    notes = f"{LEGEND} {_note_on_future(future_entries)}".strip()
    if plan:
        notes += f" {NOTE_ON_PLANS}"
    weeks = [week for week in weeks_of(followed_course) if status_of.keys() & week.entries]
    html = markup(
        _OVERVIEW_HTML,
        style=" ".join(_STYLE.split()),
        prompt=prompt,
        upcoming=upcoming,
        completed=sum(status.complete for status in statuses),
        knows_progress=knows_progress,
        totals=totals,
        statuses=statuses,
        notes=notes,
        weeks=weeks,
        status_of=status_of,
        hours=format_hours,
        url=lambda status: _url(status.entry, folder),
    )

    headline = prompt + upcoming.label if upcoming else prompt
    if knows_progress:
        rows = [f"{status.label}  {status.summary}".rstrip() for status in statuses]
    else:
        rows = [status.label for status in statuses]
    return Card(str(html), "\n".join([headline, totals, *rows, notes]))


def link_after(lab: Lab) -> tuple[str, str] | None:
    """Return the label and the address of what follows a lab, if it has been handed out."""
    course = current_course()
    plan = plans.chosen_plan(course)
    if plan and any(planned_lab.name == lab.name for planned_lab in plan.labs):
        course = course.following(plan)

    entries = course.working_order
    position = entries.index(course.lab(lab.name))
    for entry in entries[position + 1 :]:
        if notebook := _read(entry):
            return EntryProgress(entry, _title(entry, notebook), counts={}).label, _url(
                entry, Path.cwd()
            )
    return None


def reset_progress(what: int | str) -> None:
    """Delete the recorded answers, passed tasks and points of a unit, a lab or the course.

    Notebooks are not changed.

    Args:
        what: The number of a unit, the name of a lab, or "all".

    Raises:
        CourseError: There is no such unit or lab.
    """
    course = current_course()
    records = _load_records(PartScore, PassedStep, Answer, ReachedGoal, DefenceState)
    if what != "all":
        entry = course.lab(what) if isinstance(what, str) else _find_unit(course, what)
        records = _records_of(entry, _read(entry), records)

    for record in records:
        progress.delete(type(record), record.name, record.key)
    print("The progress has been reset. Run the cells again to see the change.")


def _find_unit(course: Course, number: int) -> Unit:
    for unit in course.units:
        if unit.number == number:
            return unit
    numbers = ", ".join(str(unit.number) for unit in course.units)
    raise CourseError(f"There is no unit {number!r}. The units are: {numbers}.")


def _load_records(*kinds: type[Record]) -> list[Record]:
    return [record for kind in kinds for record in progress.load_all(kind)]


def _url(entry: Unit | Lab, folder: Path) -> str:
    return quote(os.path.relpath(entry.notebook, folder).replace(os.sep, "/"))


def _next_to_work_on(statuses: Sequence[EntryProgress]) -> EntryProgress | None:
    """Return the first incomplete entry from the latest work onwards, or else a skipped one."""
    update_times = [status.updated for status in statuses]
    latest_index = update_times.index(max(update_times))
    # An entry without counts can never be completed, so the learner is not sent back to it.
    skipped_statuses = [status for status in statuses[:latest_index] if status.counts]
    for status in [*statuses[latest_index:], *skipped_statuses]:
        if not status.complete:
            return status
    return None


def _prompt(upcoming: EntryProgress | None, statuses: Sequence[EntryProgress]) -> str:
    """Return the start of the headline, which the label of the upcoming entry completes."""
    if upcoming is None:
        return "You have completed everything that has been handed out."
    if upcoming.updated:
        return "Continue → "
    if any(status.updated for status in statuses):
        return "Next → "
    return "Start here → "


def _status(entry: Unit | Lab, notebook: bytes, all_records: Sequence[Record]) -> EntryProgress:
    records = _records_of(entry, notebook, all_records)
    if isinstance(entry, Lab):
        counts = _lab_counts(entry, records)
    else:
        counts = _unit_counts(notebook, records)
    updated = max((record.time for record in records), default=0)
    return EntryProgress(entry, _title(entry, notebook), counts, updated)


def _title(entry: Unit | Lab, notebook: bytes) -> str:
    """Return the first heading of the entry's notebook, or else the entry's name."""
    return cells.title(_cell_sources(notebook, "markdown"), default=entry.name)


def _unit_counts(notebook: bytes, records: Sequence[Record]) -> dict[str, Count]:
    counts = {}
    if tasks := _first_arguments(notebook, "step"):
        passed_tasks = {record.name for record in records if isinstance(record, PassedStep)}
        counts["tasks"] = Count(len(passed_tasks), len(tasks))
    if questions := _first_arguments(notebook, "run_prediction"):
        answered_questions = {record.name for record in records if isinstance(record, Answer)}
        counts["predictions"] = Count(len(answered_questions), len(questions))
    if challenges := _first_arguments(notebook, "challenge"):
        met_challenges = {record.name for record in records if isinstance(record, ReachedGoal)}
        counts["challenges"] = Count(len(met_challenges), len(challenges))
    return counts


def _lab_counts(lab: Lab, records: Sequence[Record]) -> dict[str, Count]:
    share_of_part = {
        record.key: record.share for record in records if isinstance(record, PartScore)
    }
    if lab.points is not None and not share_of_part:
        return {"points": Count(0, lab.points)}  # this avoids the slow import of the lab's checks
    try:
        exercise = load(lab.name)
    except CourseError:
        return {}  # the learner will see the error when they call `check`
    points = sum(share_of_part.get(part.name, 0) * part.points for part in exercise.parts)
    return {"points": Count(round(points, 2), exercise.max)}


def _records_of(entry: Unit | Lab, notebook: bytes, records: Sequence[Record]) -> list[Record]:
    """Select the records that were made in one unit or lab."""
    names: dict[type[Record], set[str]] = {
        ReachedGoal: _first_arguments(notebook, "challenge"),
        PassedStep: _first_arguments(notebook, "step"),
        Answer: _first_arguments(notebook, "run_prediction"),
    }
    if isinstance(entry, Lab):
        names |= {PartScore: {entry.name}, DefenceState: {entry.name}}
    return [record for record in records if record.name in names.get(type(record), ())]


def _first_arguments(notebook: bytes, function: str) -> set[str]:
    """Return the strings that a notebook passes to a function as its first argument."""
    arguments = set()
    for source in _cell_sources(notebook, "code"):
        if f"{function}(" not in source:
            continue  # most cells need not be parsed
        try:
            tree = ast.parse(cells.python_only(source))
        except (SyntaxError, ValueError):
            continue
        for node in ast.walk(tree):
            match node:
                case ast.Call(ast.Name(called_name), [ast.Constant(str(text)), *_]) if (
                    called_name == function
                ):
                    arguments.add(text)
    return arguments


def _read(entry: Unit | Lab) -> bytes:
    """Return the content of the learner's notebook, which is empty if there is no such file."""
    try:
        return entry.notebook.read_bytes()
    except OSError:
        return b""


def _cell_sources(notebook: bytes, cell_type: str) -> list[str]:
    """Return the cells of one type in a notebook, or none if it is damaged."""
    try:
        all_cells = json.loads(notebook)["cells"]
        return [cells.source_of(cell) for cell in all_cells if cell["cell_type"] == cell_type]
    except (ValueError, LookupError, TypeError):
        return []


def _totals(statuses: Sequence[EntryProgress]) -> str:
    """Sum up the progress, as in "2 of 9 units complete · 0 of 3 labs complete"."""
    totals = []
    for kind, noun in ((Unit, "units"), (Lab, "labs")):
        group = [status for status in statuses if isinstance(status.entry, kind)]
        if group:
            completed_count = sum(status.complete for status in group)
            totals.append(f"{completed_count} of {len(group)} {noun} complete")

    points = [status.counts["points"] for status in statuses if "points" in status.counts]
    if points:
        achieved = sum(count.achieved for count in points)
        total = sum(count.total for count in points)
        totals.append(f"{achieved:g} of {total:g} points")
    return " · ".join(totals)


def _note_on_future(entries: Sequence[Unit | Lab]) -> str:
    if not entries:
        return ""
    first_week = min(entry.week for entry in entries)
    return (
        f"Units and labs that are not in this folder yet: {len(entries)}, from week {first_week} "
        "onwards."
    )
