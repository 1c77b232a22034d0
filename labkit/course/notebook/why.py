"""`why`: shows beside the lines of a passing program what goes wrong without them."""

from __future__ import annotations

import math
import sys
from collections.abc import Iterator

from labkit.authoring.exercise import Exercise
from labkit.authoring.labs import load
from labkit.authoring.parts import Part
from labkit.catalog import CourseError, current_course
from labkit.course.files import sealed
from labkit.course.notebook import remembered
from labkit.course.notebook.open_file import file_to_compare
from labkit.course.notebook.scores import recorded_shares
from labkit.course.notebook.why_search import ProgramFails, RemovalSearch
from labkit.course.notebook.why_view import WhyPanel, listing_card, message_card
from labkit.course.program import skipped_cells
from labkit.course.program.answer import executed_program
from labkit.course.program.kernel import is_notebook
from labkit.course.program.unrun_edits import find_unrun_edit
from labkit.display import Card
from labkit.engine.stdlib import debuggers
from labkit.kernel import main_loop, shell

# The search that is suggested next is this many times as long.
_NEXT_EFFORT_FACTOR = 4


def why(name: str, *, effort: float = 1) -> Card | None:
    """Show what goes wrong without each line of this notebook's answer to a lab.

    It removes one statement or condition at a time, and looks for a run of the lab that the whole
    program passes and that then fails. A click on a note shows that run. A line without a note may
    still be needed. This is mutation testing (DeMillo, Lipton and Sayward, "Hints on Test Data
    Selection", IEEE Computer 1978).

    It earns no points, and changes neither your cells nor your progress. If you interrupt it, the
    notes so far remain.

    Args:
        name: The lab's name.
        effort: The length of the search, as a multiple of the usual half minute.

    Returns:
        None where the listing is shown as a widget, and otherwise the listing.

    Raises:
        LabkitError: There is no such lab, the lab simulates no cluster, `effort` is not a positive
            number, or a cell of the answer has not run or has failed.
    """
    if not isinstance(effort, int | float) or not 0 < effort < math.inf:
        raise CourseError(f"effort={effort!r}: give a positive number, such as 4")
    skipped_cells.explain_errors(shell())
    lab = current_course().lab(name)
    exercise = load(name)
    if not exercise.has_simulated_runs:
        raise CourseError(
            f"`why` needs runs of a cluster, and the lab {name} makes none. Remove a line "
            f'yourself, and run check("{name}").'
        )
    notebook = sys._getframe(1).f_globals
    if not is_notebook(notebook):
        raise CourseError("`why` reads your cells, so run it in the lab's notebook.")
    file = file_to_compare(lab, exercise.nodes, notebook)
    program = executed_program(lab, exercise.nodes, notebook, file)
    if sealed.solved():
        return message_card("Run this cell to see what goes wrong without each line.")

    search = RemovalSearch(exercise, program, effort)
    unrun_edit = find_unrun_edit(exercise.nodes, notebook, file)
    warnings = list(filter(None, (unrun_edit, _unchecked_warning(exercise))))
    loop = main_loop()
    panel = None if loop is None else WhyPanel(search, loop)
    try:
        with debuggers.suspended():
            search.run(remembered.recall(name, notebook), panel.update if panel else lambda: None)
    except ProgramFails as failure:
        refusal = message_card(
            f"Your program does not pass yet: it fails a run of the part `{failure.part.name}`. "
            f'Run `check("{name}")` to see what goes wrong, and come back when it passes. '
            f"{unrun_edit}"
        )
        if panel is None:
            return refusal
        panel.refuse(refusal)
        return None
    except KeyboardInterrupt:
        warnings.append("You have interrupted the search, so these are only the notes so far.")
    if search.used_share >= 1 and len(search.tried) < len(search.removals) / 2:
        warnings.append(
            f"There was time for only {len(search.tried)} of {len(search.removals)} removals, so "
            "most lines have not been examined. A larger `effort=` searches for longer."
        )

    summary = " ".join(_summary(search, effort))
    if panel is None:
        return listing_card(search, warnings, summary)
    panel.finish(warnings, summary)
    return None


def _unchecked_warning(exercise: Exercise) -> str:
    """Return a warning unless `check` has passed the lab, of whose runs `why` makes only a few."""
    shares = recorded_shares(exercise.name)
    for part in exercise.parts:
        if isinstance(part, Part) and not shares.get(part.name):
            return (
                f'Your program has not passed a whole `check("{exercise.name}")` yet. Run one, '
                "because a removal may only expose a bug in another line."
            )
    return ""


def _summary(search: RemovalSearch, effort: float) -> Iterator[str]:
    """Yield sentences on what became of all variants, and on how to go further."""
    lab = search.exercise.name
    survivors = search.tried - search.broken - search.notes.keys()
    counts = {
        "violated a rule": len(search.notes),
        "led to an exception, endless work or a missing attribute": len(search.broken),
        "violated no rule in a few runs": len(survivors),
        "remained untried": len(search.removals) - len(search.tried),
    }
    if outcomes := [f"{count} {outcome}" for outcome, count in counts.items() if count]:
        yield f"Of {len(search.removals)} removals, {'; '.join(outcomes)}."
    yield "Choose a statement with nothing beside it, and think of a run that fails without it."
    # With `seeds`, a check records no score.
    yield f'To test your idea, put `pass` in its place and run `check("{lab}", seeds=20)`.'
    yield "Then put it back, even after a pass: some failures take thousands of runs to find."
    yield f'`why("{lab}", effort={_NEXT_EFFORT_FACTOR * effort:g})` searches for longer.'
