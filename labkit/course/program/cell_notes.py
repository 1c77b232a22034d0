"""Tells a learner which cells are the program, and where that may not be what they meant."""

from __future__ import annotations

import builtins
from collections import Counter
from collections.abc import Collection, Sequence

from labkit.course.program.definitions import Cell, Definitions, Statement
from labkit.course.program.selection import Selection
from labkit.engine.trace.descriptions import count_of

# A report names this many statements of a kind. One often causes the others.
MAX_NAMED_STATEMENTS = 4


def judged_cells(selection: Selection, names: Collection[str]) -> str:
    """Say which cells are the program, each by the lab's classes or else by its first used name."""
    definitions = selection.definitions
    defined: dict[Cell, list[str]] = {}
    for statement in sorted([*selection.needed, *selection.added], key=definitions.place_of):
        if (cell := definitions.cell_of[statement]) in selection.cells:
            defined.setdefault(cell, []).extend(sorted(statement.binds & cell.defined_names))
    titles = []
    for cell, cell_names in defined.items():
        used_names = [name for name in cell_names if name in selection.used_names] or cell_names
        shown = [name for name in dict.fromkeys(cell_names) if name in names] or used_names[:1]
        title = "/".join(f"`{name}`" for name in shown) or "a setting"
        titles.append(f"{title} ({cell.label})" if cell.has_prompt else title)
    noun = "cell" if len(titles) == 1 else "cells"
    counted = [
        title if count == 1 else f"{title} ({count} cells)"
        for title, count in Counter(titles).items()
    ]
    listing = " and ".join(filter(None, [", ".join(counted[:-1]), *counted[-1:]]))
    return f"judged the {noun} with {listing}" if titles else ""


def doubtful_statements(
    selection: Selection, names: Sequence[str], exempt: Collection[Statement]
) -> list[str]:
    """Name what changes a program in an experiment, or changes its classes beside a helper."""
    definitions = selection.definitions
    classes = [each for each in selection.needed if not each.binds.isdisjoint(names)]
    class_cells = {definitions.cell_of[each] for each in classes}
    helper_cells = {definitions.cell_of[each] for each in selection.needed}
    repeated = {each.tree for each in selection.needed if each.replaces}
    notes: dict[tuple[Cell, str], str] = {}  # A later change in the same cell may undo the first.
    for statement in definitions.statements:
        cell = definitions.cell_of[statement]
        is_exempt = cell.is_outdated or statement in exempt or statement.tree in repeated
        if cell in class_cells or is_exempt or not classes:
            continue
        changed = selection.changed_by(statement) - vars(builtins).keys()
        unexpected = changed.intersection(names) if cell in helper_cells else changed
        if statement in selection.added and unexpected:
            notes.setdefault(
                (cell, min(unexpected)),
                f"{cell.cite(statement)} may change `{min(unexpected)}`, and was judged "
                "because your program uses something else in that cell. If it is an experiment, "
                "move it to a cell of its own",
            )
        elif cell not in selection.cells and (name := _first_live(changed, statement, definitions)):
            definition = definitions.last(name)
            is_own = definition is not None and definitions.cell_of[definition] in selection.cells
            home = name if is_own else min(classes[-1].binds)
            # Above the classes, an assignment would count.
            may_count = cell.is_new and is_own and name in statement.binds
            advice = ". If it stands above your classes, save the notebook" if may_count else ""
            notes.setdefault(
                (cell, name),
                f"{cell.cite(statement)} may change `{name}`, but its cell is an experiment and "
                f"was not judged. To keep it, move it to the cell that defines `{home}`{advice}",
            )
    return shortened(list(notes.values()))


def _first_live(names: set[str], statement: Statement, definitions: Definitions) -> str:
    """Return one of some names that has not been defined anew since a statement, or else ""."""
    position = definitions.positions[statement]
    for name in sorted(names):
        last_positions = definitions.positions_of(name)
        is_redefined = bool(last_positions) and last_positions[0] > position
        has_old_value = name in statement.binds or definitions.positions_of(name, before=position)
        if not (is_redefined and has_old_value):
            return name
    return ""


def shortened(notes: Sequence[str]) -> list[str]:
    """Return the first of some notes on statements, and say how many more there are."""
    further_count = len(notes) - MAX_NAMED_STATEMENTS
    if further_count < 2:
        return list(notes)
    return [
        *notes[:MAX_NAMED_STATEMENTS],
        f"the same holds for {count_of(further_count, 'further statement')}",
    ]
