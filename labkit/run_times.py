"""Records when each cell of a notebook has run, which IPython does not."""

from __future__ import annotations

import sys
import time
from typing import Any

# The global variable in which IPython keeps the source of every cell that it has executed.
INPUT_HISTORY = "_ih"
# The notebook's global variable that holds the result of `run_times`.
_RUN_TIMES = "_labkit_run_times"


def run_times(notebook: dict[str, Any]) -> dict[str, float]:
    """Map the label of each executed cell, such as "In [2]", to a time by which it had run.

    The first call starts the record. The cells that have run before it get the present time.
    """
    if _RUN_TIMES in notebook or INPUT_HISTORY not in notebook:
        return notebook.get(_RUN_TIMES, {})  # type: ignore[no-any-return]
    times: dict[str, float] = {}
    notebook[_RUN_TIMES] = times

    def note_new_cells(_: object = None) -> None:
        for number in range(len(times), len(notebook.get(INPUT_HISTORY, ()))):
            times[f"In [{number}]"] = time.time()

    note_new_cells()
    if "get_ipython" in notebook:
        notebook["get_ipython"]().events.register("post_run_cell", note_new_cells)
    return times


def start_recording() -> None:
    """Start the record of the notebook that this process runs, if it runs one."""
    get_ipython = getattr(sys.modules.get("IPython"), "get_ipython", None)
    if get_ipython is not None and (shell := get_ipython()) is not None:
        run_times(shell.user_ns)
