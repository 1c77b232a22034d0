"""Makes up for what a browser lacks: threads, sockets, processes, and perhaps matplotlib."""

from __future__ import annotations

import re
import signal
import sys
import time
from pathlib import Path
from types import FrameType
from typing import Any

import js
import pyodide_js
from pyodide.code import run_js

from labkit.catalog.importer import make_course_importable
from labkit.course.files import sealed
from labkit.course.program.skipped_cells import explain_errors
from labkit.engine.data.course_modules import is_provided_module
from labkit.engine.runtime.watchdog import watchdog
from labkit.site.browser import unpacking
from labkit.site.browser.figures import MissingMatplotlib

NEEDS_OS = (
    "This cell was skipped: it needs sockets, threads or processes, which a browser does not "
    "have. You can go on with the next cell. To run this one, install labkit on your computer."
)
# A browser cannot interrupt its kernel, so a cell's own code is stopped after this many seconds.
CELL_TIME_LIMIT = 20.0
# While Python runs, `Kernel.tick` is called five times a second. After this many seconds without a
# call, Python must have been idle, so the cell is not in a busy loop.
IDLE_GAP = 2.0
# Code that probably draws a figure, so that matplotlib has to be loaded before it runs.
DRAWING_CODE = re.compile(r"matplotlib|\bfigures\b|(exercises|support)\.\w+(\.| import )display\b")


class Kernel:
    """The hooks into one IPython shell."""

    def __init__(self, shell: Any):
        self._shell = shell
        self._busy_since = 0.0  # when the cell's own code began to run without a break
        self._last_tick = 0.0
        self._stand_in: MissingMatplotlib | None = None
        if not hasattr(pyodide_js.lockfile.packages, "matplotlib"):
            site, _, _ = js.location.href.rpartition("lite/ext")
            self._stand_in = MissingMatplotlib(site)
            sys.meta_path.insert(0, self._stand_in)
            unpacking.install(shell)

    async def before_cell(self, lines: list[str]) -> list[str]:
        """Return the code to run for a cell. JupyterLab sends the cell's metadata along with it."""
        make_course_importable()  # The kernel may have started outside the notebook's folder.
        metadata = self._shell.kernel.get_parent().get("metadata", {})
        figures = metadata.get("labkit", {}).get("figures", [])
        self._last_tick = 0.0
        if "needs-os" in metadata.get("tags", ()):
            return [f"print({NEEDS_OS!r})\n"]
        if self._stand_in:
            self._stand_in.begin_cell(figures)
            return [line for line in lines if not line.startswith("%matplotlib")]
        if figures or _may_draw("".join(lines)):
            await pyodide_js.loadPackage("matplotlib", messageCallback=js.console.log)
        return lines

    def after_cell(self, result: Any) -> None:
        """Show the cell's figures, and pass on `set_next_input`, which this kernel ignores."""
        if self._stand_in:
            self._stand_in.show()
        if self._shell.rl_next_input is not None:
            text = self._shell.rl_next_input
            self._shell.rl_next_input = None
            self._shell.payload_manager.write_payload(
                {"source": "set_next_input", "text": text, "replace": True}
            )

    def tick(self, signal_number: int, frame: FrameType | None) -> None:
        """Stop an endless loop. This is a signal handler, which `ticks.js` triggers regularly.

        It does the work of the watchdog's thread for nodes, and of the Interrupt button for cells.
        """
        watchdog.poll()
        now = time.monotonic()
        was_idle = now - self._last_tick >= IDLE_GAP
        self._last_tick = now

        while frame and _counts_for_its_caller(frame):
            frame = frame.f_back
        in_labkit = frame is not None and is_provided_module(_module_of(frame))
        in_cell = frame is not None and frame.f_globals is self._shell.user_ns

        if was_idle or in_labkit:  # a search or a check may well take longer than the limit
            self._busy_since = now
        elif in_cell and now - self._busy_since > CELL_TIME_LIMIT:
            self._busy_since = now
            raise KeyboardInterrupt(
                f"this code has run for {CELL_TIME_LIMIT:g} seconds: is there an endless loop?"
            )


def _may_draw(source: str) -> bool:
    return bool(DRAWING_CODE.search(sealed.with_sealed_code(source)))


def _counts_for_its_caller(frame: FrameType) -> bool:
    """Return whether a frame runs the standard library, or a part of the stand-in."""
    module = _module_of(frame)
    is_stand_in = module in (unpacking.__name__, MissingMatplotlib.__module__)
    return is_stand_in or module.partition(".")[0] in sys.stdlib_module_names


def _module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__", ""))


def load_ipython_extension(shell: Any) -> None:
    """Install the hooks."""
    kernel = Kernel(shell)
    shell.Completer.use_jedi = False
    shell.rl_next_input = None
    explain_errors(shell)
    shell.kernel.lite_transform_manager.cleanup_transforms.append(kernel.before_cell)
    shell.events.register("post_run_cell", kernel.after_cell)
    signal.signal(signal.SIGUSR1, kernel.tick)
    ticks = run_js(Path(__file__).with_name("ticks.js").read_text("utf-8"))
    pyodide_js.setInterruptBuffer(ticks(int(signal.SIGUSR1)))
