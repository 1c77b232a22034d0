"""Sorts the cells of a notebook that reads some names above the cells that define them."""

from __future__ import annotations

import ast
from collections.abc import Collection, Iterable, Iterator
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from labkit.course.program.definitions import Cell, Definitions, Statement

_Pair = tuple["Statement", "Statement"]  # The first should run before the second.


def in_runnable_order(
    definitions: Definitions, needed: Collection[Statement], added: Collection[Statement] = ()
) -> list[Statement]:
    """Order statements so that each cell follows the cells whose names it reads as it runs.

    Args:
        definitions: The definitions from which the statements were selected.
        needed: The statements that must be able to run.
        added: Further statements. They move a cell only where that harms no other statement.
    """
    cell_of = definitions.cell_of
    statements = _in_notebook_order(definitions, [*needed, *added])
    statements_of: dict[Cell, list[Statement]] = {}
    for statement in statements:
        statements_of.setdefault(cell_of[statement], []).append(statement)

    order = _CellOrder(statements_of)
    for earlier, later in _prerequisites(definitions, needed):
        order.require(cell_of[earlier], before=cell_of[later])
    # A test at the end of a cell must not undo the order that a setting below it relies on.
    pairs = list(_prerequisites(definitions, added))
    pairs.sort(key=lambda pair: definitions.place_of(pair[0]) > definitions.place_of(pair[1]))
    if added or any(cell.place for cell in statements_of):
        pairs[:0] = _redefinitions(definitions, needed, statements)
    for earlier, later in pairs:
        order.prefer(cell_of[earlier], before=cell_of[later])
    return [statement for cell in order.sorted() for statement in statements_of[cell]]


def _in_notebook_order(definitions: Definitions, some: Iterable[Statement]) -> list[Statement]:
    return sorted(some, key=definitions.place_of)


def _prerequisites(definitions: Definitions, statements: Iterable[Statement]) -> Iterator[_Pair]:
    for statement in _in_notebook_order(definitions, statements):
        for prerequisite in definitions.prerequisites_of(statement):
            yield prerequisite, statement


def _redefinitions(
    definitions: Definitions, needed: Iterable[Statement], statements: Iterable[Statement]
) -> Iterator[_Pair]:
    """Keep the definitions of each needed name in order, so that the last one remains in force."""
    names = {
        name
        for each in needed
        if not isinstance(each.code, ast.Import | ast.ImportFrom)
        for name in each.binds
    }
    last_binders: dict[str, Statement] = {}
    for statement in sorted(statements, key=definitions.positions.__getitem__):
        for name in sorted(statement.binds & names & last_binders.keys()):
            yield last_binders[name], statement
        last_binders |= dict.fromkeys(statement.binds, statement)


class _CellOrder:
    """A depth-first topological sort, which keeps the given order wherever it can."""

    def __init__(self, cells: Iterable[Cell]):
        self._cells_before: dict[Cell, dict[Cell, None]] = {cell: {} for cell in cells}
        self._numbers = {cell: number for number, cell in enumerate(self._cells_before)}
        self._is_in_given_order = True

    def require(self, cell: Cell, *, before: Cell) -> None:
        """Make a cell run before another. In a cycle, the cell that comes first runs last."""
        if cell in self._cells_before:
            self._cells_before[before][cell] = None
            self._is_in_given_order &= self._numbers[cell] <= self._numbers[before]

    def prefer(self, cell: Cell, *, before: Cell) -> None:
        """Make a cell run before another, unless it already has to run after it."""
        if cell not in self._cells_before or cell in self._cells_before[before]:
            return
        is_as_given = self._is_in_given_order and self._numbers[cell] <= self._numbers[before]
        if is_as_given or before not in self._in_order([cell]):
            self.require(cell, before=before)

    def sorted(self) -> list[Cell]:
        return self._in_order(self._cells_before)

    def _in_order(self, cells: Iterable[Cell]) -> list[Cell]:
        """Return some cells, each after all that must run before it."""
        visited_cells: set[Cell] = set()
        ordered_cells: list[Cell] = []
        # A recursive search would overflow the stack on the history of a long session.
        pending = [(cell, False) for cell in reversed(list(cells))]
        while pending:
            cell, is_ready = pending.pop()
            if is_ready:
                ordered_cells.append(cell)
            elif cell not in visited_cells:
                visited_cells.add(cell)
                pending.append((cell, True))
                pending += [(earlier, False) for earlier in reversed(self._cells_before[cell])]
        return ordered_cells
