"""A transient progress line for a search, on a terminal or in a notebook cell."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from typing import Any, Self

from labkit.display import Card, markup
from labkit.kernel import display_replaceable, shell

# Updates are dropped for this many seconds after one was shown, since each has to be drawn.
MIN_UPDATE_INTERVAL = 0.4

_STATUS_TEMPLATE = '<div role="status" style="{{ style }}">{{ text }}</div>'
_STATUS_STYLE = "font:13px system-ui,sans-serif;color:var(--jp-content-font-color2,#666)"


class Progress:
    """A context manager that shows a progress line, and removes it on exit.

    It shows nothing if it is not `enabled`, or if there is neither a terminal nor a notebook.
    """

    def __init__(self, enabled: bool = True):
        self._enabled = enabled
        self._last_update_time = 0.0
        self._cell_output: Any = None
        self._terminal_line: Any = None

    def __enter__(self) -> Self:
        if not self._enabled:
            return self
        if shell() is not None:
            self._cell_output = display_replaceable(_status_card(""))
        elif sys.stderr.isatty():
            from rich.console import Console
            from rich.live import Live

            self._terminal_line = Live(
                console=Console(file=sys.stderr),  # A search may redirect `sys.stderr` later.
                transient=True,
                auto_refresh=False,
                redirect_stdout=False,
                redirect_stderr=False,
            )
            self._terminal_line.start()
        return self

    def __exit__(self, *exception_info: object) -> None:
        if self._terminal_line is not None:
            self._terminal_line.stop()
        if self._cell_output is not None:
            self._cell_output.update(_status_card(""))

    def update(self, get_text: Callable[[], str], *, force: bool = False) -> None:
        """Show `get_text()`. Unless `force` is true, do nothing right after another update."""
        if self._terminal_line is None and self._cell_output is None:
            return
        if not force and time.monotonic() - self._last_update_time < MIN_UPDATE_INTERVAL:
            return

        self._last_update_time = time.monotonic()
        if self._terminal_line is not None:
            self._terminal_line.update(get_text(), refresh=True)
        else:
            self._cell_output.update(_status_card(get_text()))


def _status_card(text: str) -> Card:
    html = str(markup(_STATUS_TEMPLATE, style=_STATUS_STYLE, text=text)) if text else ""
    return Card(html, text)
