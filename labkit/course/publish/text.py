"""Fills in the parts of a course's Markdown that depend on `course.toml`.

An author refers to a unit or a lab by an ordinary link to its solved notebook, so the link works
while the course is being written. Everything else is in double braces: a field such as
`{{hours}}`, or a passage that is left out together with a unit or lab that it links to.
docs/write-a-course.md describes the notation.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Sequence
from itertools import zip_longest
from pathlib import Path

from labkit.authoring import Exercise
from labkit.authoring.labs import load
from labkit.catalog import Course, CoursePlan, Lab, Unit, cells, written
from labkit.catalog.course import SOLUTIONS
from labkit.catalog.schedule import format_hours
from labkit.course.files.dependencies import direct_prerequisites
from labkit.course.publish.contract import contract, how_to_check
from labkit.course.publish.glossary import link_title

START = "notebooks/00-start.ipynb"

# Code and formulas have braces and brackets of their own, and are never changed.
_VERBATIM = (
    r"(?P<verbatim>(?P<fence>`{3,}|~{3,}|\$\$)[\s\S]*?(?P=fence)"
    r"|(?P<ticks>`+)[^\n]+?(?P=ticks)"
    r"|(?<!\\)\$(?!\s)[^$\n]+(?<!\s)\$(?!\d))"
)
_LINK = re.compile(_VERBATIM + r"|\[(?P<label>[^\[\]]*)\]\((?P<path>[^()\s#]+)(?P<rest>[^()]*)\)")
_ABSOLUTE_ADDRESS = re.compile(r"<?(/|[A-Za-z][\w+.-]*:)")
_BRACES = re.compile(_VERBATIM + r"|(?P<space> ?)\{\{(?P<content>[\s\S]+?)\}\}")
_PROBLEMS = re.compile(r"^## Problems *$.*?(?=\s*(^##? |\Z))", re.MULTILINE | re.DOTALL)
_MINUTES_STEP = 5  # an estimate of "24 minutes" would claim too much precision


class CourseText:
    """Generates the text for one handout, or for the whole course.

    Args:
        course: The current course.
        week: The last week that is handed out. By default, all are.
    """

    def __init__(self, course: Course, week: int | None = None):
        self._course = course
        self._week = week
        self._entries_by_path = {
            path: entry for entry in course.entries for path in (entry.solved, entry.notebook)
        }

    def of_cell(self, markdown: str, owner: Unit | Lab) -> str:
        """Return the learner's version of a Markdown cell of a solved notebook.

        Raises:
            CellError: A field is unknown, or has no value.
        """

        def fill_in(braces: re.Match[str]) -> str:
            text = self._expand(braces["content"].strip(), owner)
            return braces["space"] + text if text else ""

        folder = owner.solved.parent
        expanded = _substitute(_BRACES, fill_in, markdown)
        if isinstance(owner, Unit) and owner.released:
            link = f"[Worked answers]({_address(owner.answers, folder)})"
            expanded = _PROBLEMS.sub(lambda section: f"{section[0]}\n\n{link}", expanded)
        return moved(self.with_links(expanded, folder), folder, owner.notebook.parent)

    def with_links(self, markdown: str, folder: Path) -> str:
        """Point the links to units and labs at the learner's notebooks, if those are handed out.

        A link to a term of the glossary gets its definition as a title.

        Args:
            markdown: The author's text.
            folder: The folder to which its links are relative.
        """
        return _substitute(_LINK, lambda link: self._reference(link, folder), markdown)

    def _reference(self, link: re.Match[str], folder: Path) -> str:
        target = _target(link, folder)
        label = link["label"]
        if self._is_dropped(target):
            return _dropped_label(label, target)
        entry = self._entries_by_path.get(target)
        if entry is None:
            title = link_title(target, link["rest"].removeprefix("#"))
            return f"{link[0].removesuffix(')')} {title})" if title else link[0]

        if isinstance(entry, Unit) and label.lower() == f"unit {entry.name}":
            label = label.removesuffix(entry.name) + str(entry.number)
        if not is_due(entry, self._week):
            return label
        return f"[{label}]({_address(entry.notebook, folder)}{link['rest']})"

    def _is_dropped(self, path: Path) -> bool:
        """Return whether this is a solved notebook that `course.toml` does not list."""
        is_solved = path.suffix == ".ipynb" and path.is_relative_to(self._course.root / SOLUTIONS)
        return is_solved and path not in self._entries_by_path and path.is_file()

    def _expand(self, content: str, owner: Unit | Lab) -> str:
        """Return the text that stands for a pair of double braces, in the author's notation."""
        links = [link for link in _LINK.finditer(content) if not link["verbatim"]]
        if any(self._is_dropped(_target(link, owner.solved.parent)) for link in links):
            return ""
        if links:
            return content

        match content.split(maxsplit=1):
            case ["hours"]:
                return _duration(owner)
            case ["prerequisites"]:
                return self._prerequisites(owner)
            case ["next"]:
                return self._next(owner)
            case [field] if isinstance(owner, Lab) and field in _FIELDS_OF_LABS:
                return _FIELDS_OF_LABS[field](load(owner.name))
            case ["points", part] if isinstance(owner, Lab):
                return _points_of_part(owner, part)
        raise cells.CellError(
            f"there is no field {content!r}. In double braces, write hours, prerequisites, next, a "
            "passage with a link or, in a lab, parts, contract, checking, points or points PART. "
            "Put any other braces in backticks."
        )

    def _prerequisites(self, owner: Unit | Lab) -> str:
        phrases = []
        for entry in direct_prerequisites(self._course, owner):
            address = _address(entry.solved, owner.solved.parent)
            if isinstance(entry, Unit):
                phrases.append(f"unit {entry.number} ([{_title(entry.solved)}]({address}))")
            else:
                phrases.append(f"the lab [{entry.name}]({address})")

        if not phrases:
            return ""  # The entry may still presuppose a topic that this course teaches otherwise.
        if len(phrases) == 1:
            return f"Prerequisite: {phrases[0]}."
        return f"Prerequisites: {', '.join(phrases[:-1])} and {phrases[-1]}."

    def _next(self, owner: Unit | Lab) -> str:
        """Return a list of what follows, up to the next unit, and the start page."""
        items = self._ends_of_plans(owner)
        items += [self._announcement(entry, owner) for entry in self._successors(owner)]
        start_page = _address(self._course.root / START, owner.solved.parent)
        items.append(f"[Start page]({start_page}): the course map and your progress.")
        return "\n".join(f"- {item}" for item in items)

    def _successors(self, owner: Unit | Lab) -> list[Unit | Lab]:
        """Return what follows in the linked plans, and the electives that branch off here."""
        in_whole_course = self._following(owner, plan=None)
        if not self._course.plans:
            return in_whole_course
        # The reader most likely follows a plan that has this notebook, so its links come first.
        plans = sorted(self._course.linked_plans, key=lambda plan: not _is_in_plan(owner, plan))
        entries_by_package = {
            entry.package: entry for plan in plans for entry in self._following(owner, plan)
        }
        planned = list(entries_by_package.values())
        electives = [entry for entry in in_whole_course if self._is_elective(entry)]
        return electives + planned if self._is_elective(owner) else planned + electives

    def _following(self, owner: Unit | Lab, plan: CoursePlan | None) -> list[Unit | Lab]:
        return _up_to_next_unit(self._course.entries_after(owner, plan))

    def _ends_of_plans(self, owner: Unit | Lab) -> list[str]:
        """Say which plan ends here, where the links of another plan would seem to continue it."""
        plans = self._course.linked_plans
        if not any(self._following(owner, plan) for plan in plans):
            return []
        return [
            f"The plan “{plan.title}” ends here."
            for plan in plans
            if _is_among(owner, self._course.following(plan).working_order[-1:])
        ]

    def _is_elective(self, entry: Unit | Lab) -> bool:
        plans = self._course.linked_plans
        return bool(plans) and not any(_is_in_plan(entry, plan) for plan in plans)

    def _announcement(self, entry: Unit | Lab, owner: Unit | Lab) -> str:
        title = _title(entry.solved)
        link = f"[{title}]({_address(entry.solved, owner.solved.parent)})"
        if not title.endswith((".", "?", "!")):
            link += "."
        plans = self._course.linked_plans
        leading_plans = [plan for plan in plans if _is_among(entry, self._following(owner, plan))]
        remark = ""
        if self._is_elective(entry):
            remark = " (elective)"
        elif leading_plans != plans:
            remark = f" (next in the plan “{leading_plans[0].title}”)"
        elif entry.week != owner.week and not self._course.plans:  # Each plan has its own weeks.
            remark = f" (week {entry.week})"
        if isinstance(entry, Lab):
            return f"Lab{remark}: {link}"
        return f"Unit {entry.number}{remark}: {link} {entry.question}".rstrip()


def _is_in_plan(entry: Unit | Lab, plan: CoursePlan) -> bool:
    return _is_among(entry, (*plan.units, *plan.labs))


def _is_among(entry: Unit | Lab, entries: Sequence[Unit | Lab]) -> bool:
    """Compare by package, because a plan has its own copy of each entry, with another week."""
    return any(entry.package == other.package for other in entries)


def _up_to_next_unit(entries: Sequence[Unit | Lab]) -> list[Unit | Lab]:
    """Return the first entries, up to a unit or to a lab that belongs to no unit.

    Such a lab ends the list only if no unit's lab comes next, which would otherwise lose its link.
    """
    successors = []
    for entry, following in zip_longest(entries, entries[1:]):
        successors.append(entry)
        precedes_units_lab = isinstance(following, Lab) and following.unit is not None
        if isinstance(entry, Unit) or (entry.unit is None and not precedes_units_lab):
            break
    return successors


def is_due(entry: Unit | Lab, week: int | None) -> bool:
    """Return whether a unit or lab has been handed out by a week. None is the end of the course."""
    return week is None or entry.week <= week


def moved(markdown: str, source: Path, destination: Path) -> str:
    """Adjust the relative links of a text that moves from one folder to another."""

    def adjust(link: re.Match[str]) -> str:
        if _ABSOLUTE_ADDRESS.match(link["path"]):
            return link[0]
        return f"[{link['label']}]({_address(_target(link, source), destination)}{link['rest']})"

    return _substitute(_LINK, adjust, markdown)


def _substitute(
    pattern: re.Pattern[str], replacement: Callable[[re.Match[str]], str], markdown: str
) -> str:
    return pattern.sub(lambda match: match["verbatim"] or replacement(match), markdown)


def _target(link: re.Match[str], folder: Path) -> Path:
    return Path(os.path.normpath(folder / link["path"]))


def _address(target: Path, folder: Path) -> str:
    return Path(os.path.relpath(target, folder)).as_posix()


def _title(solved: Path) -> str:
    texts = cells.texts(solved, "markdown")
    public_texts = [text for text in texts if not written.name_in_first_line(text)]
    title = cells.title(public_texts, default=solved.stem)
    return title.replace("[", "&#91;").replace("]", "&#93;")  # A bracket would end a link's label.


def _dropped_label(label: str, solved: Path) -> str:
    """Return what remains of a link to a unit or lab that is not in the course."""
    if label.lower() == f"unit {solved.stem}":
        article = "The" if label[0].isupper() else "the"
        label = f"{article} unit “{_title(solved)}”"
    # A topic, such as "Raft", is still true without its link. A "unit" would be looked for in vain.
    if re.search(r"\b(unit|lab)\b", label, re.IGNORECASE):
        return f"{label} (not part of this course)"
    return label


def _duration(owner: Unit | Lab) -> str:
    if not owner.hours:
        raise cells.CellError(f"{owner.name!r} has no `hours` in course.toml. Add them there.")
    if owner.hours.most < 1:
        steps = dict.fromkeys(max(1, round(bound * 60 / _MINUTES_STEP)) for bound in owner.hours)
        return " to ".join(str(count * _MINUTES_STEP) for count in steps) + " minutes"
    figures = format_hours(owner.hours)
    return "one hour" if figures == "1" else f"{figures} hours"


def _table_of_parts(exercise: Exercise) -> str:
    rows = ["| part | points | requirement |", "|---|---|---|"]
    labels = {
        name: f"{name} (stage {number})"
        for number, names in enumerate(exercise.stages.values(), start=1)
        for name in names
    }
    for part in exercise.parts:
        requirement = part.title.replace("|", r"\|")
        rows.append(f"| {labels.get(part.name, part.name)} | {part.points:g} | {requirement} |")
    return "\n".join(rows)


def _points_of_part(lab: Lab, name: str) -> str:
    points = {part.name: part.points for part in load(lab.name).parts}
    if name not in points:
        raise cells.CellError(f"the lab has no part {name!r}. Use one of: {', '.join(points)}.")
    return f"{points[name]:g}"


_FIELDS_OF_LABS: dict[str, Callable[[Exercise], str]] = {
    "parts": _table_of_parts,
    "contract": contract,
    "checking": how_to_check,
    "points": lambda exercise: f"{exercise.max:g}",
}
