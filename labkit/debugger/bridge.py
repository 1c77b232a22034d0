"""The widget, never displayed, through which a replay in the browser asks to be taken over."""

from __future__ import annotations

import asyncio
from functools import cache
from typing import Any

import anywidget
import traitlets

from labkit.debugger.live import take_over
from labkit.errors import LabkitError
from labkit.view import assets
from labkit.view.kernel import main_loop
from labkit.view.take_over import Offer

# The kernel keeps this many replays, which is more than a unit has. Each holds its whole trace.
MAX_OFFERS = 20


class Bridge(anywidget.AnyWidget):
    """Tells the browser which replays can be taken over, and opens their live views.

    Args:
        loop: The kernel's event loop.
    """

    _esm = traitlets.Unicode().tag(sync=True)
    offered = traitlets.List(traitlets.Unicode()).tag(sync=True)

    def __init__(self, loop: asyncio.AbstractEventLoop):
        self._loop = loop
        self._offers: dict[str, Offer] = {}  # by key, oldest first
        super().__init__(_esm=assets.script("bridge.js"))
        self.on_msg(self._on_message)

    def add(self, key: str, offer: Offer) -> None:
        """Keep an `offer` under a `key`, and forget the oldest one if there are too many."""
        self._offers.pop(key, None)
        self._offers[key] = offer
        if len(self._offers) > MAX_OFFERS:
            del self._offers[next(iter(self._offers))]
        self.offered = list(self._offers)

    def _on_message(self, widget: Any, message: dict[str, Any], buffers: Any) -> None:
        # This may be called on another thread.
        self._loop.call_soon_threadsafe(self.answer, message)

    def answer(self, request: dict[str, Any]) -> None:
        """Open the live view that a `request` asks for, and send its id or an error."""
        reply = {"request": request["request"], "error": "labkit has failed; see the log console"}
        try:
            offer = self._offers.get(request["key"])
            if offer is None:
                raise LabkitError("the kernel has forgotten this run, so run its cell again")
            view = take_over(offer, int(request["count"]), float(request["time"]), self._loop)
            reply |= {"model": view.model_id, "error": None}
        except LabkitError as error:
            reply["error"] = str(error)
        finally:
            self.send(reply)


@cache
def kernel_bridge() -> Bridge:
    """Return the kernel's one bridge. A replay finds it through `labkit.catalog.plugins`."""
    loop = main_loop()
    assert loop is not None
    return Bridge(loop)
