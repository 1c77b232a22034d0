"""Tells the learner what to run after they have skipped a cell or restarted the kernel.

The saved notebook says which cell defines a name, and the kernel says whether that cell has run. A
name that only the notebook's original defines has been deleted. Any other name that no cell above
defines is a typo, and keeps its ordinary traceback.
"""

from __future__ import annotations

import builtins
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from traceback import walk_tb
from types import TracebackType
from typing import Any

from labkit.catalog import CourseError, cells, find_course
from labkit.course.files import sealed
from labkit.course.files.manifest import original_files
from labkit.course.program.definitions import Cell, FunctionOrClass, Import, Statement
from labkit.course.program.kernel import defining_cell, executed_cells
from labkit.course.program.unrun_edits import code_cells, code_sources, reported_notebook_path
from labkit.errors import NodeError
from labkit.kernel import is_colab, is_vs_code

# The code of a prediction is compiled under a file name that begins like this.
SEALED_LABEL = "the prediction of "

# The notebook's global variable that holds its file, if the host does not report that.
GUESSED_FILE_VARIABLE = "_labkit_guessed_file"
# The right file has most of the executed cells. One from which a cell was merely pasted has few.
MIN_SHARE_OF_SAVED_CELLS = 0.5

_FAILED_PREDICTION = (
    "This happened in the code of a prediction, which uses the cells above. Check any changes that "
    "you have made to them, run them in order, then this cell again."
)


def explain_errors(shell: Any) -> None:
    """Let `show_error` display an IPython shell's errors, unless it has a handler already."""
    if shell is not None and not shell.custom_exceptions:
        shell.set_custom_exc((Exception, KeyboardInterrupt), show_error)
        shell.events.register("post_run_cell", lambda result: print_advice(shell, result))


def print_advice(shell: Any, result: Any) -> None:
    """Say what to run after a cell that lacks a name but has not failed, as when a node crashes."""
    if result is None or not result.success:
        return
    executed = executed_cells(shell.user_ns)
    read_names = {name for cell in executed for name in needed_names(cell)}
    if not any(_is_undefined(name, shell.user_ns) for name in read_names):
        return  # This is the usual case, and needs no file.
    running = _RunningNotebook(shell.user_ns)
    if running.position is not None and (advice := running.advice(needed_names(executed[-1]))):
        print(advice)


def show_error(
    shell: Any,
    kind: type[BaseException],
    error: BaseException,
    traceback: TracebackType,
    tb_offset: int | None = None,
) -> None:
    """Display a cell's error: what to run if a cell was skipped, and else its traceback.

    The arguments are those that IPython passes to the handler of `set_custom_exc`.
    """
    if advice := _advice_for_error(error, shell.user_ns):
        shell.showtraceback((CourseError, CourseError(advice), traceback))
        return
    sealed_entry = _end_of_sealed_code(traceback)
    if sealed_entry is None:
        # A cell that does not compile has only IPython's own frames, which this option would show.
        has_run = any(frame.f_globals is shell.user_global_ns for frame, _ in walk_tb(traceback))
        shell.showtraceback((kind, error, traceback), running_compiled_code=has_run)
        return

    error.__traceback__ = sealed_entry  # A `LabkitError` shows the frames after the first.
    if isinstance(error, Exception):
        error.add_note(_FAILED_PREDICTION)
    visible_entry = sealed_entry.tb_next
    shell.showtraceback(
        (kind, error, visible_entry), tb_offset=0, exception_only=visible_entry is None
    )


def advice_for_names(names: Iterable[str], notebook: dict[str, Any]) -> str:
    """Say what to run if a skipped cell would define one of these names, or else return ""."""
    missing_names = [name for name in names if _is_undefined(name, notebook)]
    return _RunningNotebook(notebook).advice(missing_names) if missing_names else ""


def advice_for_prediction(source: str, notebook: dict[str, Any]) -> str:
    """Say what to run before a prediction's code can give its true answer, or else return ""."""
    running = _RunningNotebook(notebook, is_strict=True)
    return running.advice(needed_names(Cell.parse("", source)))


def needed_names(cell: Cell) -> set[str]:
    """Return the global names that a cell reads and does not define."""
    read_names = {name for statement in cell.statements for name in statement.reads}
    return {name for name in read_names if not cell.defines(name)}


def _advice_for_error(error: BaseException, notebook: dict[str, Any]) -> str:
    if not isinstance(error, Exception) or isinstance(error, CourseError | SyntaxError):
        return ""
    cause = error.error if isinstance(error, NodeError) else error.__cause__
    for candidate in (error, cause):
        if isinstance(candidate, NameError):
            return advice_for_names([candidate.name] if candidate.name else [], notebook)
    return _RunningNotebook(notebook).advice_for_unwritten_task()


def _end_of_sealed_code(traceback: TracebackType | None) -> TracebackType | None:
    """Return the last entry of a traceback in sealed code, if a prediction was running."""
    entries = []
    while traceback is not None:
        if traceback.tb_frame.f_code.co_filename.startswith(SEALED_LABEL):
            entries.append(traceback)
        traceback = traceback.tb_next
    # Otherwise a cell has merely called a function that an earlier prediction defined.
    is_prediction = bool(entries) and entries[0].tb_frame.f_code.co_name == "<module>"
    return entries[-1] if is_prediction else None


def _is_undefined(name: str, notebook: dict[str, Any]) -> bool:
    return name not in notebook and not hasattr(builtins, name)


class _RunningNotebook:
    """Compares the saved cells above the running one with what the kernel has executed.

    Args:
        notebook: The notebook's globals.
        is_strict: Whether a cell must also run if its name has a value from elsewhere: from another
            cell, or from a task that has not been checked.

    Attributes:
        position: The index of the running cell among the saved ones, or None if that is unknown.
    """

    def __init__(self, notebook: dict[str, Any], *, is_strict: bool = False):
        self._globals = notebook
        self._is_strict = is_strict
        self._executed = executed_cells(notebook)
        self._file: Path | None = None
        self._saved: list[Cell] = []
        with suppress(OSError, CourseError):  # The file is only consulted to help.
            self._file = reported_notebook_path(notebook) or _guess_file(notebook, self._executed)
            self._saved = code_cells(self._file) if self._file else []
        self.position = _position_of(self._executed[-1], self._saved) if self._executed else None
        # A new cell that has not been saved may be anywhere, so then all cells count.
        self._above = self._saved[: self.position]

    def advice(self, names: Collection[str]) -> str:
        """Return a sentence that says what to run for these names, or "" if nothing is missing."""
        skipped = self._skipped_cells(names)
        if not skipped:
            return self._advice_for_deleted_cell(names)
        last_cell = max(skipped, key=self._above.index)
        name = skipped[last_cell]

        if self.position is None and len(skipped) > 1:
            return (
                f"This cell needs `{name}`: run the notebook from the top down to "
                f"{_describe(last_cell)}, then this cell again."
            )
        if self.position is not None and not any(map(self._has_completed, self._above)):
            return (
                f"This cell needs `{name}`, but the kernel has forgotten or not yet run the cells "
                f"above: {self._run_all_above()}, then this cell again."
            )
        if len(skipped) > 1:
            return (
                f"This cell needs `{name}` from the cells above: {self._run_all_above()}, then "
                "this cell again."
            )
        return f"This cell needs `{name}`: run {_describe(last_cell)}, then this cell again."

    def _advice_for_deleted_cell(self, names: Iterable[str]) -> str:
        """Quote the given cell that defined one of these names, if no saved cell does any more."""
        for name in sorted(names):
            if not _is_undefined(name, self._globals) or defining_cell(name, self._saved):
                continue
            for source in self._original_sources():
                if Cell.parse("", sealed.with_sealed_code(source)).defines(name):
                    return (
                        f"This cell needs `{name}`, which the saved notebook no longer defines. "
                        "Put this given cell back above, and run it, then this cell again:\n\n"
                        f"{source}"
                    )
        return ""

    def _original_sources(self) -> list[str]:
        """Return the notebook's code cells as they were handed out, if that is known."""
        with suppress(OSError, CourseError):
            course = find_course()
            if course and self._file and (original := original_files(course.root).get(self._file)):
                return code_sources(original)
        return []

    def advice_for_unwritten_task(self) -> str:
        """Say which step to run if the running cell uses a task's placeholder, or return ""."""
        if not self._executed:
            return ""
        for name in sorted(needed_names(self._executed[-1])):
            executed_cell = defining_cell(name, self._executed)
            saved_cell = defining_cell(name, self._above)
            if executed_cell is None or saved_cell is None:
                continue
            step_cell = self._skipped_step(name, saved_cell)
            if step_cell is not None and cells.unwritten(executed_cell.source):
                return (
                    f"This cell needs `{name}`, which is not written yet: run "
                    f"{_describe(step_cell)} to use the reference code, then this cell again."
                )
        return ""

    def _skipped_cells(self, names: Iterable[str]) -> dict[Cell, str]:
        """Return the cells that must run before these names work, each with a name it provides."""
        skipped: dict[Cell, str] = {}
        pending = sorted(names)
        seen = set(pending)
        while pending:
            name = pending.pop()
            cell = self._providing_cell(name)
            if cell is None:
                continue
            if _is_undefined(name, self._globals) or self._is_from_another_cell(name, cell):
                skipped.setdefault(cell, name)
                # What the skipped cell needs may be missing too, but not what it overwrites.
                further_names = {
                    needed for needed in needed_names(cell) if _is_undefined(needed, self._globals)
                }
            else:
                further_names = self._names_read_when_called(name, cell)
            if self._is_strict and (step_cell := self._skipped_step(name, cell)):
                skipped.setdefault(step_cell, name)
            pending += sorted(further_names - seen)
            seen |= further_names
        return skipped

    def _providing_cell(self, name: str) -> Cell | None:
        """Return the last cell above that defines a name, or the first if "above" is unknown."""
        if self.position is None:
            return defining_cell(name, self._above[::-1])
        return defining_cell(name, self._above)

    def _names_read_when_called(self, name: str, cell: Cell) -> set[str]:
        definition = _definition(name, cell)
        if definition is None or not isinstance(definition.code, FunctionOrClass):
            return set()
        running_cell = self._executed[-1] if self.position is None else self._saved[self.position]
        return {read for read in definition.reads if not running_cell.defines(read)}

    def _is_from_another_cell(self, name: str, cell: Cell) -> bool:
        """Return whether the kernel's definition of a name is that of a different saved cell."""
        executed = _definition(name, defining_cell(name, self._executed))
        if not self._is_strict or self.position is None:
            return False
        if executed is None or isinstance(executed.code, Import):
            return False
        owners = [saved for saved in self._saved if executed.tree in _trees(saved)]
        return bool(owners) and cell not in owners

    def _skipped_step(self, name: str, cell: Cell) -> Cell | None:
        """Return the step that follows a name's cell, if it has not run since that cell did."""
        following_cells = self._above[self._above.index(cell) + 1 :]
        if not following_cells or not _first_argument(following_cells[0], "step"):
            return None
        step_cell = following_cells[0]
        for executed in reversed(self._executed):
            if _trees(executed) == _trees(step_cell):
                return None
            if executed.defines(name):
                return step_cell
        # A later step has installed the reference code, or the name is not defined at all.
        return step_cell if _is_undefined(name, self._globals) else None

    def _has_completed(self, cell: Cell) -> bool:
        names = {name for statement in cell.statements for name in statement.binds}
        return bool(names) and names <= self._globals.keys()

    def _run_all_above(self) -> str:
        shell = self._globals["get_ipython"]()
        if is_vs_code(shell):
            return "run them in order (Execute Above Cells, in this cell's toolbar)"
        if is_colab(shell):
            return "run them in order (Runtime ▸ Run before)"
        return "run them in order (Run ▸ Run All Above Selected Cell)"


def _guess_file(notebook: dict[str, Any], executed: Sequence[Cell]) -> Path | None:
    """Return the file that was found last time if it still fits, or else search again.

    A search reads all of the course's notebooks, which takes seconds in JupyterLite.
    """
    file: Path | None = notebook.get(GUESSED_FILE_VARIABLE)
    if file and executed and file.is_file():
        saved_sources = {source.strip() for source in code_sources(file)}
        are_saved = [cell.source.strip() in saved_sources for cell in executed]
        # The running cell may have an unsaved edit. The other cells then decide.
        if are_saved[-1] or sum(are_saved) >= MIN_SHARE_OF_SAVED_CELLS * len(executed):
            return file
    file = _notebook_containing(executed)
    notebook[GUESSED_FILE_VARIABLE] = file
    return file


def _notebook_containing(executed: Sequence[Cell]) -> Path | None:
    """Find the course's notebook by one of its cells, for a host that does not report the file."""
    course = find_course()
    if course is None or not executed:
        return None
    files = [entry.notebook for entry in course.entries if entry.notebook.is_file()]
    sources = {file: {source.strip() for source in code_sources(file)} for file in files}
    for cell in reversed(executed):
        matching_files = [file for file in files if cell.source.strip() in sources[file]]
        if len(matching_files) == 1:
            return matching_files[0]
    # Each lab has a folder of its own, in which its kernel starts.
    local_files = [file for file in files if file.parent == Path.cwd()]
    return local_files[0] if len(local_files) == 1 else None


def _position_of(running: Cell, saved: Sequence[Cell]) -> int | None:
    """Find the running cell among the saved ones. It may have been edited since it was saved."""
    question = _first_argument(running, "run_prediction")
    for index, cell in enumerate(saved):
        is_same_prediction = question and question == _first_argument(cell, "run_prediction")
        if is_same_prediction or _trees(cell) == _trees(running):
            return index

    own_definitions = [
        statement.code.name
        for statement in running.statements
        if isinstance(statement.code, FunctionOrClass)
    ]
    for index, cell in enumerate(saved):
        if any(cell.defines(name) for name in own_definitions):
            return index
    return None


def _definition(name: str, cell: Cell | None) -> Statement | None:
    statements = cell.statements if cell is not None else []
    return next((statement for statement in statements[::-1] if name in statement.binds), None)


def _trees(cell: Cell) -> list[str]:
    """Return a cell's statements in a form that ignores layout and comments."""
    return [statement.tree for statement in cell.statements]


def _first_argument(cell: Cell, function: str) -> str:
    if cell.error or f"{function}(" not in cell.source:
        return ""
    try:
        return cells.first_argument(cell.source, function)
    except cells.CellError:
        return ""


def _describe(cell: Cell) -> str:
    """Name a cell by what the learner sees of it."""
    if question := _first_argument(cell, "run_prediction"):
        return f"the prediction “{question}”"
    return cell.describe() if "\n" in cell.source.strip() else f"the cell `{cell.first_line}`"
