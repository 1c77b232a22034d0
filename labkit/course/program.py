"""From a notebook to the program that is judged.

`check`, `submit` and the grader all use `assemble`.

The program is the course's given code, followed by the learner's last definitions of the names that
the lab needs, and by what these depend on in any cell. Nothing else in the notebook runs. Learners
may add fields to the given messages; their other changes to given code are not used.
"""

from __future__ import annotations

import ast
import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from typing import Any

from labkit.catalog import CourseError, Lab, cells
from labkit.course.definitions import Cell, Defining, Definitions, Statement, statements
from labkit.course.given import given_messages, given_source

GIVEN = "the given code"  # the name of a program's first cell
FUTURE = "from __future__ import annotations"
PLACEHOLDER = re.compile(rf"{cells.COMMENT}\s*({cells.RAISE}|\]|\"\"\")")


@dataclass
class Program:
    """The code that is judged.

    cells: (name, source), in the order in which they run. given: the names of those that are the
    course's own. names: those that the lab needs. missing: those of them that the notebook does not
    define. objections: why changes to given messages are not allowed. notes: other things that the
    learner should know. ambiguous: whether another cell may hold the answer.
    """

    cells: list[tuple[str, str]] = field(default_factory=list)
    given: list[str] = field(default_factory=list)
    names: Sequence[str] = ()
    missing: list[str] = field(default_factory=list)
    objections: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    ambiguous: bool = False

    @property
    def own(self) -> list[str]:
        """The sources of the learner's cells."""
        return [source for name, source in self.cells if name not in self.given]


def assemble(
    lab: Lab, names: Sequence[str], notebook: Sequence[Cell], *, saved: bool
) -> tuple[Program, Definitions]:
    """The program that defines `names`, and the definitions from which it was selected.

    notebook: the code cells of a file if `saved`, and otherwise a kernel's cells in the order of
    their execution. Raises `CourseError` if the lab's given code is missing.
    """
    source = given_source(lab)
    program = Program([(GIVEN, source)], [GIVEN], names)
    given = statements(source)
    ignored, extended = _versions_of_given_code(program, given, names, notebook, saved)
    ignored |= set(_leftover_stubs(notebook)) if saved else set()
    known = set().union(*(one.binds for one in given))
    definitions = Definitions(notebook, ignored, known)
    selected = definitions.select([*names, *extended])
    for cell, own in groupby(selected, definitions.cell_of.__getitem__):
        text = cell.only(set(own))
        postponed = any(FUTURE in other.source for other in notebook[: notebook.index(cell) + 1])
        program.cells.append(
            (cell.label, f"{FUTURE}\n{text.removeprefix(chr(10))}" if postponed else text)
        )
    program.missing = [name for name in names if not definitions.of(name)]
    if saved:
        _note_other_definitions(
            program,
            known,
            {*names}.union(*(one.binds | one.reads for one in selected)),
            notebook,
            selected,
        )
    return program, definitions


def _versions_of_given_code(
    program: Program,
    given: Sequence[Statement],
    names: Sequence[str],
    notebook: Sequence[Cell],
    saved: bool,
) -> tuple[set[Statement], list[str]]:
    """The learner's statements that the given code takes the place of, and the given messages if
    any is extended.
    """
    theirs = [one for cell in notebook for one in cell.statements]
    ours = {ast.dump(one.code) for one in given}
    messages = given_messages(given)
    written = (
        one
        for one in given
        if isinstance(one.code, Defining | ast.Assign) and "earlier" not in one.eager
    )
    protected = set().union(*(one.binds for one in written)) - {*names, *messages}
    ignored = {one for one in theirs if ast.dump(one.code) in ours}
    last = {name: one for one in theirs if one.replaces for name in one.binds}
    if not saved:  # a kernel remembers edits of the given cell that have been undone
        restored = {name for name in last if last[name] in ignored} - {*names}
        ignored |= {
            one for one in theirs if isinstance(one.code, Defining) and one.binds <= restored
        }
    changed = sorted(name for name in protected if name in last and last[name] not in ignored)
    ignored |= {
        one
        for one in theirs
        if one.replaces and one.binds & protected and not one.binds & one.eager
    }
    if unused := [name for name in changed if last[name] in ignored]:
        program.ambiguous = True
        program.notes.append(
            f"the lab provides {', '.join(unused)}, so the course's version was used. The "
            "notebook's version was edited, or is from an older release"
        )
    versions = given_messages([*given, *theirs])
    extended = False
    for name, message in messages.items():
        if name in last and last[name] not in ignored:
            objection = message.objection(
                versions[name].fields if isinstance(last[name].code, Defining) else ()
            )
            program.objections += [objection] * bool(objection)
            if objection or message.fixed:
                ignored |= {one for one in theirs if name in one.binds}
            else:
                extended = True
    if not extended:
        return ignored, []
    # a copy may contain one that is extended
    free = [name for name in messages if not messages[name].fixed]
    return ignored - {
        one for one in theirs if one.binds & {*free} and ast.dump(one.code) in ours
    }, free


def _leftover_stubs(notebook: Sequence[Cell]) -> Iterator[Statement]:
    """Definitions with more unwritten places than an earlier one of the same name, such as a backup
    of the stub.
    """
    fewest: dict[str, int] = {}
    for one in (one for cell in notebook for one in cell.statements if one.replaces):
        count = len(PLACEHOLDER.findall(one.text))
        if any(count > fewest.get(name, count) for name in one.binds - one.eager):
            yield one
        else:
            fewest |= dict.fromkeys(one.binds, count)


def _note_other_definitions(
    program: Program,
    given: set[str],
    used: set[str],
    notebook: Sequence[Cell],
    selected: list[Statement],
) -> None:
    """Note the cells that seem to hold a part of the answer but were not used."""
    taken = {
        name: one
        for one in selected
        if isinstance(one.code, Defining | ast.Assign)
        for name in one.binds
    }
    notes = len(program.notes)
    for cell in notebook:
        if cell.error and any(map(cell.defines, used)):
            program.notes.append(f"{cell.label} does not compile and was not used: {cell.error}")
        others = (
            one
            for one in cell.statements
            if isinstance(one.code, Defining | ast.Assign) and one not in selected
        )
        for one in (one for one in others if not PLACEHOLDER.search(one.text)):
            for name in one.binds & taken.keys() - given:
                if ast.dump(one.code) != ast.dump(taken[name].code):
                    program.notes.append(
                        f"{name} is defined more than once; the one in {cell.label} was not used"
                    )
    program.ambiguous |= len(program.notes) > notes


# -- saved notebooks


def read_notebook(data: bytes) -> dict[str, Any]:
    """The notebook in a file's bytes, as JSON data whose `cells` are dictionaries.

    Raises `CourseError`.
    """
    try:
        text = data.decode(json.detect_encoding(data), errors="replace")
        notebook = json.loads(text, strict=False)
    except (ValueError, RecursionError):
        start = text.lstrip()[:1]
        if not start:
            raise CourseError("the file is empty") from None
        problem = {"{": "is corrupt or truncated", "<": "is a web page, not a notebook"}.get(
            start, "is not a notebook"
        )
        raise CourseError(f"the file {problem}") from None
    if not isinstance(notebook, dict) or not isinstance(notebook.get("cells"), list):
        raise CourseError("the file is not a notebook in Jupyter's format 4")
    return notebook | {"cells": [cell for cell in notebook["cells"] if isinstance(cell, dict)]}


def lab_of(notebook: dict[str, Any]) -> str:
    """The lab that a notebook is for, by its metadata or else by its call of `check`; "" if it does
    not say.
    """
    metadata = notebook.get("metadata")
    ours = metadata.get("labkit") if isinstance(metadata, dict) else None
    if isinstance(ours, dict) and isinstance(ours.get("exercise"), str):
        return str(ours["exercise"])[:100]
    text = "\n".join(map(cells.source_of, notebook["cells"]))
    called = re.search(r"""^(?:check|submit)\(\s*["']([a-z0-9-]{1,100})["']""", text, re.MULTILINE)
    return called[1] if called else ""


def saved_program(lab: Lab, names: Sequence[str], notebook: dict[str, Any]) -> Program:
    """The program in a saved notebook.

    A solution cell counts even if it has been turned into text.
    """
    code = []
    notes = []
    for number, cell in enumerate(notebook["cells"], 1):
        is_code = cell.get("cell_type") == "code"
        text = cells.source_of(cell).encode(errors="replace").decode()
        if is_code or cells.role(cell) == "solution":
            parsed = Cell.parse(f"cell {number}", text)
            code.append(parsed)
            if not is_code and any(map(parsed.defines, names)):
                notes.append(f"{parsed.label} is a Markdown or raw cell, and was read as code")
    program, _ = assemble(lab, names, code, saved=True)
    program.notes += notes
    return program
