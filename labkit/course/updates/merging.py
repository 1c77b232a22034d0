"""A three-way merge of a student's notebook with the course's new version of it.

Whatever the student has written stays in the notebook. Code never gets conflict markers: if two
changes cannot be combined, the student's cell stays as it is, and a note shows the course's. For
a lab's given code, a unit's opening and the map of the course, it is the other way round.
"""

from collections import Counter
from dataclasses import dataclass, field
from difflib import unified_diff
from itertools import count
from typing import NamedTuple

from labkit.catalog import written
from labkit.catalog.cells import COMMENT, is_diagram, role
from labkit.course.updates.lines import merge_code, merge_lines, uses_removed_name
from labkit.course.updates.notebooks import Cell, Notebook, align, defined_names, is_task, text_of

NOTE_TITLE = "Course update"
_BOTH_CHANGED = (
    "The cell above is as you left it, because it could not be combined with the course's new "
    "version. Take what you need from the following, and then delete this note."
)
_WOULD_HIDE_ANSWER = (
    "The course now has the following cell here. Running it would replace code of yours, so it is "
    "only shown. Take what you need from it, and then delete this note:"
)
_TEXT_REPLACED = "The text above is the course's new version. This was yours:"
_CODE_REPLACED = "The cell above is the course's new version. This was yours:"
_GIVEN_REPLACED = (
    "The cell above is the lab's new given code, which could not be combined with your changes. "
    "If your answer needs something that you had added, define it in your answer's cell. Then "
    "restart the kernel, run your cells again, and delete this note. This was your version:"
)
_FIRST_MINOR_VERSION_WITH_IDS = 5


class Merged(NamedTuple):
    """A merged notebook, and the number of notes in it that the student should act on."""

    notebook: Notebook
    note_count: int


def merge_notebook(original: Notebook | None, students: Notebook, courses: Notebook) -> Merged:
    """Combine the changes that a student and the course have made to a notebook.

    Args:
        original: The version that both began with. If it is unknown, both versions of every cell
            that differs are kept.
        students: The student's version.
        courses: The course's new version.
    """
    merger = _Merger(original, students["cells"], courses["cells"])
    notebook = {**courses, "cells": _with_unique_ids(merger.merge())}
    notebook["nbformat_minor"] = _FIRST_MINOR_VERSION_WITH_IDS
    notebook["metadata"] = _merge_metadata(students, courses)
    return Merged(notebook, merger.note_count)


@dataclass
class _Group:
    """A cell of the course, and the student's own cells that follow it and move with it."""

    position: int  # in the course's new notebook; -1 for what precedes its first cell
    cells: list[Cell] = field(default_factory=list)


class _Merger:
    """Merges the cells of one notebook."""

    def __init__(self, original: Notebook | None, students: list[Cell], courses: list[Cell]):
        self.note_count = 0
        self._knows_original = original is not None
        self._originals: list[Cell] = original["cells"] if original else courses
        self._students = students
        self._courses = courses
        self._student_index_of = align(self._originals, students)
        self._course_index_of = align(self._originals, courses)

    def merge(self) -> list[Cell]:
        groups = self._merge_students_cells()
        # The student's order stands, unless the course has changed its own.
        positions = [position for _, position in sorted(self._course_index_of.items())]
        if positions != sorted(positions):
            groups.sort(key=lambda group: group.position)
        self._insert_new_cells(groups)
        return [cell for group in groups for cell in group.cells]

    def _merge_students_cells(self) -> list[_Group]:
        original_index_of = {student: old for old, student in self._student_index_of.items()}
        # A student may already have a new cell, for instance from an announcement.
        position_of_new_text = {
            text_of(cell): position
            for position, cell in enumerate(self._courses)
            if position not in self._course_index_of.values()
        }
        groups = [_Group(position=-1)]
        for index, cell in enumerate(self._students):
            original_index = original_index_of.get(index)
            if original_index is None:
                if text_of(cell) in position_of_new_text:
                    groups.append(_Group(position_of_new_text.pop(text_of(cell))))
                groups[-1].cells.append(_without_id(cell))
                continue

            original = self._originals[original_index]
            position = self._course_index_of.get(original_index)
            if position is not None:
                merged_cells = self._merge_cell(original, cell, self._courses[position])
                groups.append(_Group(position, merged_cells))
            elif text_of(cell) != text_of(original):  # The course has removed a cell with work.
                groups[-1].cells.append(_without_id(cell))
        return groups

    def _merge_cell(self, original: Cell, students: Cell, courses: Cell) -> list[Cell]:
        is_unedited = self._knows_original and _content(students) == _content(original)
        is_course_unchanged = self._knows_original and _content(courses) == _content(original)
        is_opening_or_map = bool(courses.get("outputs")) and not is_diagram(courses)
        # Until the student runs a diagram's cell, its output is the course's, and may be corrected.
        is_unrun_diagram = is_diagram(courses) and students.get("execution_count") is None
        if is_unedited and (is_opening_or_map or is_unrun_diagram or not is_course_unchanged):
            return [courses]

        kept = students | {"id": courses.get("id"), "metadata": _merge_metadata(students, courses)}
        if isinstance(courses.get("attachments"), dict) and students["cell_type"] != "code":
            kept["attachments"] = _merge_images(original, students, courses)
        if is_course_unchanged or text_of(students) == text_of(courses) or written.name_of(courses):
            return [kept]

        # A starter that replaces a stub is a program of its own. Its lines would not fit the
        # student's design, even in the gaps that they have not filled yet.
        if is_task(courses) and text_of(courses).count(COMMENT) < text_of(original).count(COMMENT):
            return [kept, self._note(f"{_BOTH_CHANGED}\n\n{_quoted(courses)}")]

        merged_text = self._merge_text(original, students, courses)
        # The checks and the grader use the new given code, whatever the notebook has.
        if role(courses) == "given" and (
            merged_text is None or uses_removed_name(text_of(original), merged_text)
        ):
            return [courses, self._note(f"{_GIVEN_REPLACED}\n\n{_quoted(students)}")]
        if merged_text is not None:
            return [kept | {"source": merged_text.splitlines(keepends=True)}]
        if students["cell_type"] == courses["cell_type"] == "markdown":
            return [courses, self._note(_TEXT_REPLACED), _without_id(students)]
        if is_opening_or_map:
            return [courses, self._note(f"{_CODE_REPLACED}\n\n{_quoted(students)}")]
        change = _quoted_diff(original, courses) if self._knows_original else _quoted(courses)
        return [kept, self._note(f"{_BOTH_CHANGED}\n\n{change}")]

    def _merge_text(self, original: Cell, students: Cell, courses: Cell) -> str | None:
        if not self._knows_original or students["cell_type"] != courses["cell_type"]:
            return None
        merge = merge_code if courses["cell_type"] == "code" else merge_lines
        return merge(text_of(original), text_of(students), text_of(courses))

    def _insert_new_cells(self, groups: list[_Group]) -> None:
        """Add the course's new cells. One that the student deleted returns only if it changed."""
        unchanged_positions = {
            position
            for index, position in self._course_index_of.items()
            if self._knows_original
            and _content(self._originals[index]) == _content(self._courses[position])
        }
        answered_names = self._answered_names(groups)
        insertion_index = 1
        for position, cell in enumerate(self._courses):
            present_positions = [group.position for group in groups]
            if position in present_positions:
                insertion_index = present_positions.index(position) + 1
            elif position not in unchanged_positions:
                if is_task(cell) and defined_names(cell) & answered_names:
                    cell = self._note(f"{_WOULD_HIDE_ANSWER}\n\n{_quoted(cell)}")
                groups.insert(insertion_index, _Group(position, [cell]))
                insertion_index += 1

    def _answered_names(self, groups: list[_Group]) -> set[str]:
        """Return the names that the student's work defines, and that no stub may redefine."""
        course_texts = {text_of(cell) for cell in self._courses}
        merged_cells = [cell for group in groups for cell in group.cells]
        work = [cell for cell in merged_cells if text_of(cell) not in course_texts]
        # If the course now defines a name more often, that is a new task and not a moved one.
        new_definitions = _count_definitions(self._courses) - _count_definitions(self._originals)
        return set(_count_definitions(work)) - set(new_definitions)

    def _note(self, text: str) -> Cell:
        self.note_count += 1
        return {"cell_type": "markdown", "metadata": {}, "source": f"**{NOTE_TITLE}.** {text}"}


def _content(cell: Cell) -> tuple[object, ...]:
    """Return what an author writes of a cell, as opposed to what running it adds."""
    return cell["cell_type"], text_of(cell), cell.get("attachments") or {}


def _merge_images(original: Cell, students: Cell, courses: Cell) -> dict[str, object]:
    """Take the course's version of each pasted image, unless the student has pasted their own."""
    original_images = original.get("attachments") or {}
    images = dict(students.get("attachments") or {})
    for name, image in courses["attachments"].items():
        if images.get(name) in (None, original_images.get(name)):
            images[name] = image
    return images


def _merge_metadata(students: Cell | Notebook, courses: Cell | Notebook) -> dict[str, object]:
    """Keep the student's settings, such as their kernel, but take what grading reads."""
    metadata = courses["metadata"] | students["metadata"]
    for key in ("labkit", "nbgrader"):
        metadata.pop(key, None)
        if key in courses["metadata"]:
            metadata[key] = courses["metadata"][key]
    return metadata


def _count_definitions(cells: list[Cell]) -> Counter[str]:
    return Counter(name for cell in cells for name in defined_names(cell))


def _quoted(cell: Cell) -> str:
    if cell["cell_type"] != "code":
        return text_of(cell)
    return f"````python\n{text_of(cell)}\n````"


def _quoted_diff(original: Cell, courses: Cell) -> str:
    diff = unified_diff(text_of(original).split("\n"), text_of(courses).split("\n"), lineterm="")
    hunks = list(diff)[2:]  # The first two lines would name the files.
    lines = ["..." if line.startswith("@@") else line for line in hunks]
    legend = "The course has removed the lines marked `-`, and added those marked `+`:"
    return "\n".join([legend, "", "````diff", *lines, "````"])


def _without_id(cell: Cell) -> Cell:
    """Drop the id of a student's own cell: a pasted cell may have that of a course's cell."""
    if name := written.name_of(cell):  # The id may be all that still names its question.
        cell = cell | {"metadata": _merge_metadata(cell, written.blank_cell(name))}
    return cell | {"id": None}


def _with_unique_ids(cells: list[Cell]) -> list[Cell]:
    taken_ids = {str(cell.get("id")) for cell in cells}
    free_ids = (f"own-{number}" for number in count(1) if f"own-{number}" not in taken_ids)
    return [cell | {"id": cell.get("id") or next(free_ids)} for cell in cells]
