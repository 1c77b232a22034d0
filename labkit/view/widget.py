"""What all of labkit's widgets share. Its side in the browser is `frontend/widgets/`.

The kernel acknowledges every message once it has handled it. From that, the page knows whether a
widget works, and whether it is waiting for the kernel.
"""

from __future__ import annotations

import asyncio
import uuid
from collections import defaultdict
from functools import cache
from typing import Any

import anywidget
import traitlets

from labkit.kernel import shell
from labkit.view import assets


class Widget(anywidget.AnyWidget):
    """A widget that answers the messages of its page.

    Args:
        script: The name of its bundle, such as "widget.js".
        loop: The kernel's main loop, on which it answers. With None, it answers on the thread that
            receives the message.
        **traits: The first values of its traits.

    Attributes:
        widget_id: The id of its model, by which its script and its fallback find it.
    """

    _esm = traitlets.Unicode().tag(sync=True)
    _css = traitlets.Unicode().tag(sync=True)
    widget_id = traitlets.Unicode().tag(sync=True)

    def __init__(self, script: str, loop: asyncio.AbstractEventLoop | None, **traits: Any):
        self._answering_loop = loop
        widget_id = uuid.uuid4().hex
        # These are in the message that creates the widget, because a slow page may miss others.
        super().__init__(
            model_id=widget_id,
            widget_id=widget_id,
            _dom_classes=("labkit-widget", f"labkit-{widget_id}"),
            _esm=assets.script(script),
            **traits,
        )
        self.on_msg(self._on_message)

    def answer(self, message: dict[str, Any]) -> None:
        """Handle a message from the page. A widget that has only traits gets none."""
        raise NotImplementedError

    def close_with_cell(self) -> None:
        """Close the widget when the running cell is run again, which removes its output.

        Jupyter never frees a widget, and every reload of the page would fetch it again.
        """
        if cell := _running_cell():
            _widgets_by_cell(shell())[cell].append(self)

    def close(self) -> None:
        """Close the widget, and the one that ipywidgets has made for its layout."""
        was_open = self.comm is not None
        super().close()
        if was_open:
            self.layout.close()

    def _on_message(self, widget: Any, message: dict[str, Any], buffers: Any) -> None:
        # This may be called on another thread.
        if self._answering_loop is None:
            self._answer_and_acknowledge(message)
        else:
            self._answering_loop.call_soon_threadsafe(self._answer_and_acknowledge, message)

    def _answer_and_acknowledge(self, message: dict[str, Any]) -> None:
        if self.comm is None:
            return  # It was closed while the message waited for a busy kernel.
        ticket = message.pop("ticket", None)
        try:
            if message.get("type") == "connect":
                # The page may have missed changes while it was loading.
                self.send_state([name for name in self.keys if not name.startswith("_")])
            elif message.get("type") != "ping":
                self.answer(message)
        finally:
            self.send({"type": "acknowledged", "ticket": ticket})


def _running_cell() -> str | None:
    """Return the id of the running cell, or None if there is none or its host gives it no id."""
    if shell() is None:
        return None
    cell: str | None = shell().kernel.get_parent().get("metadata", {}).get("cellId")
    return cell


@cache
def _widgets_by_cell(ipython: Any) -> dict[str | None, list[Widget]]:
    """Return the table of the widgets that are closed before their cell runs again."""
    widgets: dict[str | None, list[Widget]] = defaultdict(list)

    def close_replaced_widgets(info: Any) -> None:
        for widget in widgets.pop(_running_cell(), ()):
            widget.close()

    ipython.events.register("pre_run_cell", close_replaced_widgets)
    return widgets
