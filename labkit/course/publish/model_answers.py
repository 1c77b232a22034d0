"""Checks the marks of a lab's written questions, and removes their model answers."""

import re
from collections.abc import Iterator
from typing import Any

from labkit.catalog import cells, written

_HOW_TO_MARK = (
    f"Put the model answer into a Markdown cell of its own, with `{written.mark('NAME')}` as its "
    "first line."
)
# What an author may have meant as a mark. A remark such as "<!-- written in May -->" is none.
_ATTEMPTED_MARK = re.compile(
    r"<!--+\s*written([ _-]*(answer|question))?\s*(:|=|[\w-]*\s*(--+>|$))"
    rf"|^#+\s*written\s*:\s*{written.NAME}$",
    re.IGNORECASE,
)
_ATTEMPTED_TAG = re.compile(r"written\b", re.IGNORECASE)


def model_name(cell: Any) -> str:
    """Return the name of the question whose model answer a solved cell holds, or ""."""
    is_text = cell["cell_type"] == "markdown"
    return written.name_in_first_line(cells.source_of(cell)) if is_text else ""


def remove_model_answers(solved: Any) -> None:
    """Replace each model answer's cell, with its images and metadata, by a blank one."""
    import nbformat  # slow to import

    for index, cell in enumerate(solved.cells):
        if name := model_name(cell):
            solved.cells[index] = nbformat.from_dict(written.blank_cell(name))


def name_problems(solved: Any) -> Iterator[str]:
    """Yield a sentence about each mark that repeats a name, or that follows another in its cell."""
    first_cells: dict[str, str] = {}
    for cell in solved.cells:
        name = model_name(cell)
        if name and first_cells.setdefault(name, cell.id) != cell.id:
            yield (
                f"cell {cell.id!r}: the cell {first_cells[name]!r} already answers the written "
                f"question {name!r}. Give each question its own name, and its answer one cell."
            )
        if name and len(written.split_at_marks(cell.source)[1]) > 1:
            yield f"cell {cell.id!r}: it has the marks of several written questions. {_HOW_TO_MARK}"


def metadata_advice(cell: Any) -> str:
    """Return what to do about a mark in the metadata of a cell, where it has no effect, or ""."""
    has_tag = any(map(_ATTEMPTED_TAG.match, cell.metadata.get("tags", [])))
    if has_tag or "written" in cell.metadata.get("labkit", {}):
        return f"a written question is not marked there. {_HOW_TO_MARK}"
    return ""


def line_advice(line: str, *, is_lab: bool, is_text: bool) -> str:
    """Return what to do about a line that looks like a mark, but has no effect, or ""."""
    if not _ATTEMPTED_MARK.search(line):
        return ""
    if not is_lab:
        return (
            "Only a lab has written questions, because a unit is handed in without its text. Move "
            "the question into a lab."
        )
    if not is_text:
        return f"This is not a Markdown cell. {_HOW_TO_MARK}"
    if line.startswith("#") or written.MARK.search(line):
        return _HOW_TO_MARK
    return (
        f"A written question needs a name of up to {written.MAX_NAME_LENGTH} ASCII letters, digits "
        f"and hyphens that begins with a letter, as in `{written.mark('why-majority')}`."
    )
