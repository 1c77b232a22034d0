"""Records when each cell of a notebook has run, and its id in the file, which IPython does not."""

from __future__ import annotations

import sys
import time
from collections.abc import Mapping
from typing import Any

# The global variable in which IPython keeps the source of every cell that it has executed.
INPUT_HISTORY = "_ih"
# The notebook's global variable that holds the result of `run_times`.
_RUN_TIMES = "_labkit_run_times"
_CELL_IDS = "_labkit_cell_ids"  # and that of `cell_ids`
_DELETION_TIMES = "_labkit_deletion_times"  # and that of `deletion_times`


def run_times(notebook: dict[str, Any]) -> dict[str, float]:
    """Map the label of each executed cell, such as "In [2]", to a time by which it had run.

    The first call starts the record. The cells that have run before it get the present time.
    """
    if _RUN_TIMES in notebook or INPUT_HISTORY not in notebook:
        return notebook.get(_RUN_TIMES, {})  # type: ignore[no-any-return]
    times: dict[str, float] = {}
    notebook[_RUN_TIMES] = times
    ids = notebook.setdefault(_CELL_IDS, {})
    deletions = notebook.setdefault(_DELETION_TIMES, {})

    def note_new_cells(_: object = None) -> None:
        for number in range(len(times), len(notebook.get(INPUT_HISTORY, ()))):
            times[f"In [{number}]"] = time.time()

    def note_id(cell: Any) -> None:
        request = getattr(notebook["get_ipython"](), "parent_header", None) or {}
        for deleted_id in request.get("metadata", {}).get("deletedCells", ()):
            deletions[deleted_id] = time.time()
        deletions.pop(cell.cell_id, None)  # A cell that is cut and pasted keeps its id.
        if cell.store_history and cell.cell_id:  # The history does not have this cell yet.
            ids[f"In [{len(notebook[INPUT_HISTORY])}]"] = cell.cell_id

    note_new_cells()
    if "get_ipython" in notebook:
        notebook["get_ipython"]().events.register("pre_run_cell", note_id)
        notebook["get_ipython"]().events.register("post_run_cell", note_new_cells)
    return times


def cell_ids(notebook: Mapping[str, Any]) -> Mapping[str, str]:
    """Map the labels of the executed cells to their ids, if the host sends them as Jupyter does."""
    return notebook.get(_CELL_IDS, {})  # type: ignore[no-any-return]


def deletion_times(notebook: Mapping[str, Any]) -> Mapping[str, float]:
    """Map the id of each cell that JupyterLab has reported as deleted to the time of the report."""
    return notebook.get(_DELETION_TIMES, {})  # type: ignore[no-any-return]


def start_recording() -> None:
    """Start the record of the notebook that this process runs, if it runs one."""
    get_ipython = getattr(sys.modules.get("IPython"), "get_ipython", None)
    if get_ipython is not None and (shell := get_ipython()) is not None:
        run_times(shell.user_ns)
