"""`overview`: the map of the course with the learner's progress, as the start notebook shows it."""

from __future__ import annotations

import ast
import json
import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from html import escape
from urllib.parse import quote

from labkit.authoring.labs import load
from labkit.catalog import Course, CourseError, Lab, Unit, cells, current_course
from labkit.course import progress
from labkit.course.progress import Answer, DefenceState, PartScore, PassedStep, Record
from labkit.display import Card

_STYLE = """
.labkit-overview{font:14px/1.45 system-ui,sans-serif;max-width:62rem}
.labkit-overview .next{border-left:4px solid #0072b2;background:#0072b21f;padding:.6em .9em;margin:.3em 0 .8em;
  font-size:16px}
.labkit-overview progress{width:10em;margin-right:.6em;vertical-align:middle}
.labkit-overview[class] table{border-collapse:collapse;table-layout:auto;width:100%;margin:.6em 0;font-size:14px}
.labkit-overview[class] table :is(th,td){text-align:left;vertical-align:top;padding:6px 12px 6px 6px;max-width:none}
.labkit-overview[class] table tbody tr:nth-child(n){background:none;border-top:1px solid #8884}
.labkit-overview[class] table tbody tr.lab{border-top:0}
.labkit-overview[class] table tbody tr.current{background:#0072b21f}
.labkit-overview .done{color:#007a59;font-weight:600}
body:is([data-jp-theme-light="false"],.vscode-dark) .labkit-overview .done{color:#3fcfa5}
.labkit-overview small{font-size:12.5px;opacity:.8}
"""
LEGEND = (
    "A unit is complete when you have passed its tasks or, if it has none, made its predictions. "
    "A lab shows the points from the latest check of each part."
)


@dataclass(frozen=True)
class Status:
    """The learner's progress in a unit or a lab.

    counts: (achieved, total) by what is counted, of which the first decides whether it is complete.
    updated: the time of the latest work on it, or 0.
    """

    entry: Unit | Lab
    title: str
    counts: dict[str, tuple[float, float]]
    updated: float = 0

    @property
    def complete(self) -> bool:
        achieved, total = next(iter(self.counts.values()), (0, 1))
        return achieved >= total

    @property
    def label(self) -> str:
        return (
            f"{'Unit ' + str(self.entry.number) if isinstance(self.entry, Unit) else 'Lab'}: "
            f"{self.title}"
        )

    @property
    def summary(self) -> str:
        counts = ", ".join(
            f"{achieved:g} of {total:g} {what}" for what, (achieved, total) in self.counts.items()
        )
        return f"✓ {counts}" if self.complete else counts


def overview(path: str | None = None) -> Card:
    """Show the units and labs of the course, which are complete, the points so far, and what comes
    next.

    path: show only this path through the course, as named in `course.toml`.
    Raises `CourseError` outside a course, or if there is no such path.
    """
    course = current_course()
    entries = _entries(course, path)
    records = [
        record for kind in (PartScore, PassedStep, Answer) for record in progress.load_all(kind)
    ]
    statuses = [_status(entry, records) for entry in entries if entry.notebook.is_file()]
    if not statuses:
        empty = "This folder has no units or labs yet."
        return Card(f"<p>{empty}</p>", empty)
    following = _next(statuses)
    if following is None:
        head = link = "You have completed everything that has been handed out."
    else:
        verb = (
            "Continue"
            if following.updated
            else "Next"
            if any(one.updated for one in statuses)
            else "Start here"
        )
        head = f"{verb} → {following.label}"
        link = f"{verb} → <strong>{_link(following, following.label)}</strong>"
    rows = "".join(_row(status, status is following) for status in statuses)
    notes = " ".join([LEGEND, *_notes(course, entries, path)])
    html = (
        f'<div class="labkit-overview"><style>{" ".join(_STYLE.split())}</style><div class="next">{link}</div>'
        f'<p><progress value="{sum(one.complete for one in statuses)}" max="{len(statuses)}" aria-label="Completed">'
        f"</progress>{_totals(statuses)}</p><table><thead><tr><th>Unit</th><th>Title</th><th>Progress</th></tr></thead>"
        f"<tbody>{rows}</tbody></table><p><small>{escape(notes)}</small></p></div>"
    )
    lines = [f"{status.label}  {status.summary}".rstrip() for status in statuses]
    return Card(html, "\n".join([head, _totals(statuses), *lines, notes]))


def reset_progress(what: int | str) -> None:
    """Delete the recorded answers, passed tasks and points of a unit, a lab or the course.

    Notebooks are not changed.

    what: the number of a unit, the name of a lab, or "all". Raises `CourseError` if there is no
    such unit or lab.
    """
    course = current_course()
    records = [
        one
        for kind in (PartScore, PassedStep, Answer, DefenceState)
        for one in progress.load_all(kind)
    ]
    if what != "all":
        units = {unit.number: unit for unit in course.units}
        if not isinstance(what, str) and what not in units:
            raise CourseError(
                f"There is no unit {what!r}. The units are: {', '.join(map(str, units))}."
            )
        records = _belonging(course.lab(what) if isinstance(what, str) else units[what], records)
    for record in records:
        progress.delete(type(record), record.name, record.key)
    print("The progress has been reset. Run the cells again to see the change.")


def _entries(course: Course, path: str | None) -> list[Unit | Lab]:
    """The units and labs on a path, each lab after its unit."""
    if path is not None and path not in course.paths:
        known = (
            f"Its paths are: {', '.join(course.paths)}."
            if course.paths
            else "Call overview() without one."
        )
        raise CourseError(f"This course has no path {path!r}. {known}")
    numbers = [unit.number for unit in course.units] if path is None else list(course.paths[path])
    for lab in course.labs if path is None else ():
        if lab.unit not in numbers:
            numbers.insert(sum(number < lab.unit for number in numbers), lab.unit)
    return [
        entry
        for number in dict.fromkeys(numbers)
        for entry in course.entries
        if _number(entry) == number
    ]


def _number(entry: Unit | Lab) -> int:
    return entry.number if isinstance(entry, Unit) else entry.unit


def _next(statuses: Sequence[Status]) -> Status | None:
    """The first incomplete entry from the latest work onwards, or else the first one that was
    skipped.
    """
    latest = max(range(len(statuses)), key=lambda index: statuses[index].updated, default=0)
    candidates = [*statuses[latest:], *(status for status in statuses[:latest] if status.counts)]
    return next((status for status in candidates if not status.complete), None)


def _status(entry: Unit | Lab, records: Sequence[Record]) -> Status:
    own = _belonging(entry, records)
    if isinstance(entry, Lab):
        counts = _points(entry, [record for record in own if isinstance(record, PartScore)])
    else:
        counts = {
            what: (len({record.name for record in own if isinstance(record, kind)}), len(names))
            for what, kind, function in (
                ("tasks", PassedStep, "step"),
                ("predictions", Answer, "predict"),
            )
            if (names := _arguments(entry, function))
        }
    heading = re.search(
        r"^# +(?:Lab: *)?(.+)", "\n".join(_sources(entry, "markdown")), re.MULTILINE
    )
    title = heading[1].strip().replace("`", "") if heading else entry.name
    return Status(
        entry,
        title[:1].upper() + title[1:],
        counts,
        max((record.time for record in own), default=0),
    )


def _points(lab: Lab, scores: Sequence[PartScore]) -> dict[str, tuple[float, float]]:
    if lab.points is not None and not scores:
        return {"points": (0, lab.points)}  # without the time that importing its checks takes
    try:
        exercise = load(lab.name)
    except CourseError:
        return {}  # `check` explains the error
    shares = {score.key: score.share for score in scores}
    return {
        "points": (
            round(sum(shares.get(part.name, 0) * part.points for part in exercise.parts), 2),
            exercise.max,
        )
    }


def _belonging(entry: Unit | Lab, records: Sequence[Record]) -> list[Record]:
    """The records that were made in this unit or lab."""
    names: dict[type[Record], set[str]] = {
        PassedStep: _arguments(entry, "step"),
        Answer: _arguments(entry, "predict"),
    }
    if isinstance(entry, Lab):
        names |= {PartScore: {entry.name}, DefenceState: {entry.name}}
    return [record for record in records if record.name in names.get(type(record), ())]


def _arguments(entry: Unit | Lab, function: str) -> set[str]:
    """The strings that the notebook passes to `function` as its first argument."""
    found = set()
    for source in (source for source in _sources(entry, "code") if f"{function}(" in source):
        with suppress(SyntaxError, ValueError):
            for node in ast.walk(ast.parse(cells.python_only(source))):
                match node:
                    case ast.Call(ast.Name(name), [ast.Constant(str(text)), *_]) if (
                        name == function
                    ):
                        found.add(text)
    return found


def _sources(entry: Unit | Lab, kind: str) -> list[str]:
    """The cells of this type in the learner's notebook; none if it cannot be read."""
    try:
        notebook = json.loads(entry.notebook.read_bytes())
        return [cells.source_of(cell) for cell in notebook["cells"] if cell["cell_type"] == kind]
    except (OSError, ValueError, LookupError, TypeError):
        return []


def _totals(statuses: Sequence[Status]) -> str:
    totals = []
    for kind, what in ((Unit, "units"), (Lab, "labs")):
        if complete := [status.complete for status in statuses if isinstance(status.entry, kind)]:
            totals.append(f"{sum(complete)} of {len(complete)} {what} complete")
    if points := [status.counts["points"] for status in statuses if "points" in status.counts]:
        totals.append(
            f"{sum(achieved for achieved, _ in points):g} of "
            f"{sum(total for _, total in points):g} points"
        )
    return " · ".join(totals)


def _notes(course: Course, entries: Sequence[Unit | Lab], path: str | None) -> Iterator[str]:
    if later := [entry for entry in entries if not entry.notebook.is_file()]:
        first = min(entry.week for entry in later)
        yield (
            f"Units and labs that are not in this folder yet: {len(later)}, from week {first} "
            "onwards."
        )
    if path is None and course.paths:
        calls = " or ".join(f'overview("{name}")' for name in course.paths)
        yield f"For a shorter path through the course, run {calls}."


def _row(status: Status, current: bool) -> str:
    entry = status.entry
    title = _link(status, status.title)
    if isinstance(entry, Unit):
        number = str(entry.number)
        title = f"<strong>{title}</strong><br><small>{escape(entry.question)}</small>"
    else:
        number = ""
        title = f"Lab: {title}"
    summary = status.summary if status.updated else f"<small>{status.summary}</small>"
    return (
        f'<tr class="{"lab" * isinstance(entry, Lab)} {"current" * current}"><td>{number}</td><td>{title}</td>'
        f'<td class="{"done" * status.complete}">{summary}</td></tr>'
    )


def _link(status: Status, text: str) -> str:
    """A link to the notebook. A kernel's working directory is the folder of its own notebook."""
    return f'<a href="{quote(os.path.relpath(status.entry.notebook).replace(os.sep, "/"))}">{escape(text)}</a>'
