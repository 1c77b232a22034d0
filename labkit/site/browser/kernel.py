"""What a browser lacks, and what the kernel does instead: threads, sockets, processes, and perhaps
matplotlib.
"""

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

from labkit.engine.watchdog import watchdog
from labkit.site.browser.figures import MissingMatplotlib

NEEDS_OS = (
    "This cell was skipped: it needs sockets, threads or processes, which a browser does not "
    "have. You can go on with the next cell. To run this one, install labkit on your computer."
)
PATIENCE = 20.0  # seconds for which a cell's own code may run without a break
DRAWS = re.compile(r"matplotlib|\bfigures\b|labkit\.(labs|units)\.\w+(\.| import )display\b")


class Kernel:
    """The hooks into one IPython shell."""

    def __init__(self, shell: Any):
        self._shell = shell
        self._since = 0.0
        self._ticked = 0.0
        has_matplotlib = hasattr(pyodide_js.lockfile.packages, "matplotlib")
        self._missing = (
            None
            if has_matplotlib
            else MissingMatplotlib(js.location.href.rpartition("lite/ext")[0])
        )
        if self._missing:
            sys.meta_path.insert(0, self._missing)

    async def before_cell(self, lines: list[str]) -> list[str]:
        """Return the code to run for a cell. JupyterLab sends the cell's metadata along with it."""
        metadata = self._shell.kernel.get_parent().get("metadata", {})
        figures = metadata.get("labkit", {}).get("figures", [])
        self._ticked = 0.0
        if "needs-os" in metadata.get("tags", ()):
            return [f"print({NEEDS_OS!r})\n"]
        if self._missing:
            self._missing.begin_cell(figures)
            return [line for line in lines if not line.startswith("%matplotlib")]
        if figures or DRAWS.search("".join(lines)):
            await pyodide_js.loadPackage("matplotlib", messageCallback=js.console.log)
        return lines

    def after_cell(self, result: Any) -> None:
        """Show the cell's figures, and pass on `set_next_input`, which this kernel ignores."""
        if self._missing:
            self._missing.show()
        if self._shell.rl_next_input is not None:
            text = self._shell.rl_next_input
            self._shell.rl_next_input = None
            self._shell.payload_manager.write_payload(
                {"source": "set_next_input", "text": text, "replace": True}
            )

    def tick(self, number: int, frame: FrameType | None) -> None:
        """Stop an endless loop: in a node, as the watchdog's thread would, or in a cell, which has
        no interrupt.
        """
        watchdog.poll()
        while (
            frame
            and frame.f_globals.get("__name__", "").partition(".")[0] in sys.stdlib_module_names
        ):
            frame = frame.f_back
        now = time.monotonic()
        in_cell = frame is not None and frame.f_globals is self._shell.user_ns
        if in_cell and now - self._ticked < 2 and now - self._since > PATIENCE:
            self._since = now
            raise KeyboardInterrupt(
                f"this code has run for {PATIENCE:g} seconds: is there an endless loop?"
            )
        if now - self._ticked >= 2 or (
            frame and frame.f_globals.get("__name__", "").startswith("labkit.")
        ):
            self._since = now
        self._ticked = now


def load_ipython_extension(shell: Any) -> None:
    """Install the hooks."""
    kernel = Kernel(shell)
    shell.Completer.use_jedi = False
    shell.rl_next_input = None
    shell.kernel.lite_transform_manager.cleanup_transforms.append(kernel.before_cell)
    shell.events.register("post_run_cell", kernel.after_cell)
    signal.signal(signal.SIGUSR1, kernel.tick)
    ticks = run_js(Path(__file__).with_name("ticks.js").read_text("utf-8"))
    pyodide_js.setInterruptBuffer(ticks(int(signal.SIGUSR1)))
