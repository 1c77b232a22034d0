"""Selects a lab's program: the cells that define its classes, or something that those cells use.

Such a cell runs whole, except for its trial runs and what the grader cannot import. Every other
cell is an experiment, and gives the program nothing but imports.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

from labkit.course.program.changes import changed_names
from labkit.course.program.definitions import (
    TRIAL_NAMES,
    Cell,
    Definitions,
    FunctionOrClass,
    Import,
    Statement,
)
from labkit.course.program.given import GivenNames
from labkit.course.program.imports import notebook_only_module


@dataclass
class Selection:
    """The statements of a program.

    Attributes:
        definitions: The notebook's definitions, without the values that experiments give a name.
        needed: The statements that the lab's names depend on.
        used_names: The names that those bind or read, and the given ones.
        cells: The program's cells.
        added: The other statements of its cells that run, and what those depend on.
        refused: The statements of its cells that may not run, each with the reason.
    """

    definitions: Definitions
    needed: list[Statement]
    used_names: set[str]
    cells: set[Cell] = field(default_factory=set)
    added: set[Statement] = field(default_factory=set)
    refused: dict[Statement, str] = field(default_factory=dict)

    def changed_by(self, statement: Statement) -> set[str]:
        """Return the names of the program that a statement appears to change."""
        return changed_names(statement, self.definitions) & self.used_names


def select_program(
    definitions: Definitions,
    names: Sequence[str],
    *,
    given: Sequence[Statement] = (),
    passive: Collection[Statement] = (),
) -> Selection:
    """Select the program that defines some names.

    Args:
        definitions: The learner's definitions. The values that experiments try out are removed.
        names: The names that the program must define.
        given: The lab's given code, which runs first.
        passive: The statements that run only if another one needs them.
    """
    given_names = GivenNames(given)
    overrides = _overrides(definitions, names, given_names.own)
    while True:
        definitions.disregard(overrides)
        selection = _select(definitions, names, given_names, passive)
        # A cell that counts for another reason runs whole, and so its assignments count too.
        counting = [each for each in overrides if definitions.cell_of[each] in selection.cells]
        if not counting:
            return selection
        for statement in counting:
            del overrides[statement]


def _overrides(
    definitions: Definitions, names: Sequence[str], given_names: Collection[str]
) -> dict[Statement, set[str]]:
    """Return the assignments that only try out another value, each with the variables concerned.

    A variable keeps its value if it is given or stands beside one of the classes, and below the
    last of them. What a kernel retains of an old cell never replaces a current value.
    """
    classes = [each for each in definitions.select(names) if not each.binds.isdisjoint(names)]
    class_cells = {definitions.cell_of[each] for each in classes}
    last_class = max(map(definitions.place_of, classes), default=(0, 0))
    fixed_names = set(given_names)
    overrides: dict[Statement, set[str]] = {}
    for statement in definitions.statements:
        if definitions.cell_of[statement] in class_cells:
            fixed_names |= statement.binds
        elif not isinstance(statement.code, FunctionOrClass | Import):
            overrides[statement] = statement.binds & fixed_names

    first_cells: dict[str, Cell] = {}  # the highest current cell that binds each name
    for statement in sorted(definitions.statements, key=definitions.place_of):
        if not (cell := definitions.cell_of[statement]).is_outdated:
            first_cells |= dict.fromkeys(statement.binds - first_cells.keys(), cell)
    for statement, variables in overrides.items():
        cell = definitions.cell_of[statement]
        for name in statement.binds & first_cells.keys():
            first_cell = first_cells[name]
            is_same = cell is first_cell or (
                cell.place is not None and cell.place == first_cell.place
            )
            if cell.is_outdated or (definitions.place_of(statement) > last_class and not is_same):
                variables.add(name)
    return {statement: variables for statement, variables in overrides.items() if variables}


def _select(
    definitions: Definitions,
    names: Sequence[str],
    given_names: GivenNames,
    passive: Collection[Statement],
) -> Selection:
    needed = definitions.select(names)
    used_names = given_names.defined.union(*(each.binds | each.reads for each in needed))
    selection = Selection(definitions, needed, used_names)
    selected = set(selection.needed)
    while new_cells := _defining_cells(definitions, selected) - selection.cells:
        selection.cells |= new_cells
        for statement in definitions.statements:
            if definitions.cell_of[statement] not in new_cells or statement in passive:
                continue
            if _is_idle(statement, definitions, used_names):
                continue
            needs = definitions.needs_of([statement], known=selected)
            if reason := _objection(needs, definitions, given_names):
                selection.refused[statement] = reason
            else:
                selected.update(needs)
    selection.added = selected.difference(selection.needed)
    return selection


def _defining_cells(definitions: Definitions, statements: Collection[Statement]) -> set[Cell]:
    return {definitions.cell_of[each] for each in statements if not isinstance(each.code, Import)}


def _is_idle(statement: Statement, definitions: Definitions, used_names: set[str]) -> bool:
    """Return whether a statement of the program's cells matters only if another one needs it.

    That holds for an import, which every boot would pay for, unless the program evaluates text. It
    also holds for a function or a class that another cell has replaced.
    """
    if isinstance(statement.code, Import):
        return used_names.isdisjoint({"eval", "exec", "globals"})
    if not (isinstance(statement.code, FunctionOrClass) and statement.binds <= used_names):
        return False
    last_definition = definitions.last(statement.code.name) or statement
    return definitions.cell_of[last_definition] is not definitions.cell_of[statement]


def _objection(statements: Sequence[Statement], definitions: Definitions, given: GivenNames) -> str:
    """Say why some statements may not be added to a program, or return ""."""
    for statement in statements:
        if module := notebook_only_module(statement.code):
            return f"it needs {module}, which the grader does not provide"
        for name in sorted(statement.reads & TRIAL_NAMES - statement.eager):
            definition = definitions.last(name)
            if definition is None or isinstance(definition.code, Import):
                return f"it uses `{name}`"
        # After `class Store(Store)`, that name is the learner's own.
        changed_name = given.changed_by(statement)
        if changed_name and not definitions.last(changed_name):
            return f"it would change `{changed_name}`, which the lab provides"
        if name := given.replaced_by(statement):
            return f"it would replace `{name}`, which the lab's code uses"
    return ""
