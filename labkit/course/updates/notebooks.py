"""Reads notebooks as any editor may have saved them, and finds which of their cells correspond."""

import json
import re
from collections import Counter
from collections.abc import Sequence
from typing import Any

from labkit.catalog import cells, written

Notebook = dict[str, Any]
Cell = dict[str, Any]

# Cells that nothing else connects are versions of each other if they share this much of their text.
MIN_SIMILARITY = 0.6
_TOP_LEVEL_NAME = re.compile(r"^(?:(?:async def|def|class) (\w+)|(\w+) *=(?!=))", re.MULTILINE)


def parse_notebook(content: bytes | None) -> Notebook | None:
    """Return the notebook in a file's content, or None if it is missing or is not a notebook."""
    try:
        notebook = json.loads(content or b"")
        for part in (notebook, *notebook["cells"]):
            if not isinstance(part.get("metadata"), dict):
                part["metadata"] = {}
        has_types = all(isinstance(cell["cell_type"], str) for cell in notebook["cells"])
    except ValueError, LookupError, TypeError, AttributeError, RecursionError:
        return None
    return notebook if has_types and isinstance(notebook["cells"], list) else None


def text_of(cell: Cell) -> str:
    """Return a cell's text, without the differences in white space that editors introduce."""
    return cells.source_of(cell).replace("\r\n", "\n").rstrip()


def texts_of(notebook: Notebook) -> list[str]:
    """Return the text of each cell. Running a notebook adds an empty cell, which is left out."""
    return [text_of(cell) for cell in notebook["cells"] if text_of(cell)]


def named_original(notebook: Notebook) -> str:
    """Return the path of the original that a notebook names, or "" if an editor has dropped it."""
    match notebook["metadata"]:
        case {"labkit": {"original": str(path)}}:
            return path
    return ""


def closest_original(notebook: Notebook, originals: Sequence[Notebook]) -> Notebook | None:
    """Return the original that a notebook was most likely made from, the first among equals."""
    for original in originals:
        if named_original(original) == named_original(notebook):
            return original
    lines = _lines(notebook)
    return min(originals, key=lambda original: len(lines ^ _lines(original)), default=None)


def defined_names(cell: Cell) -> set[str]:
    """Return the global names that a cell defines. Its code need not be valid."""
    if cell["cell_type"] != "code":
        return set()
    return {
        definition or variable for definition, variable in _TOP_LEVEL_NAME.findall(text_of(cell))
    }


def align(originals: Sequence[Cell], versions: Sequence[Cell]) -> dict[int, int]:
    """Map the index of each original cell to that of its later version, if it has one.

    The strongest evidence is used first. Among several candidates the most similar one wins.
    """
    alignment: dict[int, int] = {}
    # The blank cells of written questions all look alike, so only their names connect them.
    old_names = [written.name_of(cell) for cell in originals]
    new_names = [written.name_of(cell) for cell in versions]
    for are_related in (
        _have_same_id,
        _have_same_text,
        _are_written_answers,
        _define_same_name,
        _are_similar,
    ):
        free_originals = set(range(len(originals))) - set(alignment)
        free_versions = set(range(len(versions))) - set(alignment.values())
        candidates = [
            (-_similarity(originals[old], versions[new]), old, new)
            for old in free_originals
            for new in free_versions
            if old_names[old] == new_names[new] and are_related(originals[old], versions[new])
        ]
        for _, old, new in sorted(candidates):
            if old not in alignment and new not in alignment.values():
                alignment[old] = new
    return alignment


def _have_same_id(first: Cell, second: Cell) -> bool:
    cell_id = str(first.get("id", ""))
    # nbstripout replaces each id with the cell's position, which identifies nothing.
    is_position = re.fullmatch(r"\d{1,3}", cell_id) is not None
    return cell_id == second.get("id") and not is_position


def _have_same_text(first: Cell, second: Cell) -> bool:
    return text_of(first) == text_of(second)


def _are_written_answers(first: Cell, second: Cell) -> bool:
    return bool(written.name_of(first) and written.name_of(second))


def _define_same_name(first: Cell, second: Cell) -> bool:
    # Any experiment may assign a variable such as `cluster`, so only a task's names count.
    return is_task(first) and bool(defined_names(first) & defined_names(second))


def is_task(cell: Cell) -> bool:
    """Return whether the course expects students to write in one of its cells."""
    return cells.role(cell) == "solution" or cells.COMMENT in text_of(cell)


def _are_similar(first: Cell, second: Cell) -> bool:
    has_same_type = first["cell_type"] == second["cell_type"]
    return has_same_type and _similarity(first, second) >= MIN_SIMILARITY


def _similarity(first: Cell, second: Cell) -> float:
    """Return the share of words that two cells have in common, from 0 to 1."""
    first_words = Counter(re.findall(r"\w+", text_of(first)))
    second_words = Counter(re.findall(r"\w+", text_of(second)))
    word_count = first_words.total() + second_words.total()
    return 2 * (first_words & second_words).total() / max(word_count, 1)


def _lines(notebook: Notebook) -> set[str]:
    return {line for text in texts_of(notebook) for line in text.split("\n")}
