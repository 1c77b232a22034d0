"""Separates the answers to a lab's written questions from the code in a saved notebook."""

from __future__ import annotations

import ast
import re
import warnings
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import Any

from labkit.catalog import CourseError, cells, written
from labkit.course.program import written_comments
from labkit.engine.trace.descriptions import count_of

# About 30 pages. The rest of a longer answer, such as a pasted log, stays in the student's file.
MAX_CHARACTERS = 100_000
MAX_UNKNOWN_NAMES = 10  # Answers under these are kept too, because a name may be misspelt.


class Questionnaire:
    """A lab's written questions, and the cells between which students answer them.

    Args:
        files: Versions of the lab's notebook. The first that can be read has the questions.

    Attributes:
        questions: By each question's name, the text of the Markdown cell above its answer, or "".
    """

    def __init__(self, files: Iterable[Path] = ()):
        self.questions: dict[str, str] = {}
        # Each of the course's cells by its id and by its first line, with the question that it asks
        self._by_id: dict[str, str] = {}
        self._by_first_line: dict[str, str] = {}
        versions = []
        for file in filter(Path.is_file, files):
            with suppress(CourseError):
                versions.append(cells.read_cells(file))
        if versions:
            self.questions = dict.fromkeys(filter(None, map(written.name_of, versions[0])), "")
        for version in versions:
            self._add(version)

    def _add(self, version: Sequence[Any]) -> None:
        for cell, following in _with_following(version):
            if written.name_of(cell):
                continue
            name = written.name_of(following)
            if cell["cell_type"] == "markdown" and name in self.questions:
                self.questions[name] = _text_of(cell)
            else:
                name = ""
            self._by_id[_id_of(cell)] = name
            # Several questions may begin alike, and then that line does not tell which one it is.
            if self._by_first_line.setdefault(_first_line(cell), name) != name:
                self._by_first_line[_first_line(cell)] = ""
        self._by_id.pop("", None)

    def answers_in(self, notebook: dict[str, Any]) -> dict[str, str]:
        """Return a notebook's or a source file's answers by their names. None is empty."""
        texts: dict[str, dict[str, None]] = defaultdict(dict)  # A duplicated cell counts once.
        for name, text in self._pieces(notebook["cells"]):
            if name and (text := written.own_text(text)):
                texts[name][text] = None
        for cell in notebook["cells"]:  # A student may have answered in the question's own cell.
            name = self._asked_name(cell) or ""
            if name and name not in texts and (text := self._below_question(cell, name)):
                texts[name][text] = None
        unknown_names = [name for name in texts if name not in self.questions]
        names = [name for name in self.questions if name in texts]
        names += unknown_names[:MAX_UNKNOWN_NAMES]
        return {name: _shortened("\n\n".join(texts[name])) for name in names}

    def _asked_name(self, cell: Any) -> str | None:
        """Return the name of the question that a cell asks, "" if none, or None for an own cell."""
        return self._by_id.get(_id_of(cell), self._by_first_line.get(_first_line(cell)))

    def _below_question(self, cell: Any, name: str) -> str:
        before, question, after = _text_of(cell).partition(f"{self.questions[name]}\n")
        return written.own_text(after) if question and not before else ""

    def _pieces(self, all_cells: Sequence[Any]) -> Iterator[tuple[str, str]]:
        """Yield each piece of text with its question's name, or with "".

        An answer goes on in the cells of text that the student has added below the question.
        """
        name = ""
        for cell, following in _with_following(all_cells):
            text = _text_of(cell)
            if not text:
                continue
            is_code = cell.get("cell_type") == "code"
            if is_code and (blocks := written_comments.separate(text, self.questions).answers):
                yield from blocks
                name = ""
                continue

            own_name = written.name_of(cell)
            asked_name = self._asked_name(cell)
            above, marked_texts = written.split_at_marks(text)
            if own_name:
                name = own_name
                above = above.removeprefix(self.questions.get(name, ""))  # after a merge of cells
            elif asked_name is not None:
                name = asked_name
                above = ""
            elif self._ends_answer(cell, following, is_in_answer=bool(name)):
                name = ""
            yield name, written_comments.without_comment_signs(above) if is_code else above
            for name, marked_text in marked_texts:
                yield name, marked_text

    def _ends_answer(self, cell: Any, following: Any, *, is_in_answer: bool) -> bool:
        """Return whether a cell that the lab does not have is code, or a withdrawn question."""
        if not is_in_answer or cells.role(cell):
            return True
        return written.name_of(following) not in ("", *self.questions) or _is_program(cell)


def is_answer_cell(cell: Any) -> bool:
    """Return whether a cell holds a written answer, and nothing that could be part of a program."""
    return bool(written.name_of(cell)) and not _is_program(cell)


def _is_program(cell: Any) -> bool:
    """Return whether this is a code cell that has an effect. Some prose compiles too."""
    source = cells.source_of(cell)
    if cell.get("cell_type") != "code" or len(source) > MAX_CHARACTERS:
        return False
    try:
        with warnings.catch_warnings(action="ignore"):
            module = ast.parse(re.sub(r"(?m)^[%!].*", "", source))
    except SyntaxError, ValueError, RecursionError, MemoryError:
        return False
    return any(map(_has_effect, module.body))


def _has_effect(statement: ast.stmt) -> bool:
    match statement:
        case ast.Expr() | ast.AnnAssign(value=None):  # such as "No" and "Answer: two"
            return any(isinstance(node, ast.Call | ast.NamedExpr) for node in ast.walk(statement))
    return True


def _with_following(all_cells: Sequence[Any]) -> Iterator[tuple[Any, Any]]:
    """Pair each cell with the next, and the last with an empty one."""
    return pairwise([*all_cells, {}])


def _text_of(cell: Any) -> str:
    # JSON can hold lone surrogates, which no file can.
    text = cells.source_of(cell).encode(errors="replace").decode()
    return text.replace("\r\n", "\n").strip()


def _id_of(cell: Any) -> str:
    cell_id = str(cell.get("id") or "")
    return "" if re.fullmatch(r"\d{1,3}", cell_id) else cell_id  # nbstripout's ids are positions.


def _first_line(cell: Any) -> str:
    return _text_of(cell).partition("\n")[0].rstrip()


def _shortened(text: str) -> str:
    if len(text) <= MAX_CHARACTERS:
        return text
    left_out = len(text) - MAX_CHARACTERS
    return (
        f"{text[:MAX_CHARACTERS]}\n\n[The original file has "
        f"{count_of(left_out, 'more character')}.]"
    )
