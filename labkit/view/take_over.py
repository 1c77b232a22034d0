"""Lets the reader turn a replay into a live cluster, while the kernel that made it is running.

A replay is plain HTML, so that it works without a kernel. It only carries a key. The kernel keeps
the replays that it can continue, and has one small widget that is never displayed: the `Bridge`.
In the browser, that widget tells the replays with these keys to show their button. So nothing of
this is saved with the notebook, and without a kernel there is no button.
"""

from __future__ import annotations

import asyncio
import hashlib
from dataclasses import dataclass
from functools import cache
from typing import Any

import anywidget
import traitlets

from labkit.engine.trace import Trace
from labkit.errors import LabkitError
from labkit.view import assets
from labkit.view.director import Focus
from labkit.view.kernel import main_loop

# The kernel keeps this many replays, which is more than a unit has. Each holds its whole trace.
MAX_OFFERS = 20
# The key is a hash of the replay, so that executing a notebook twice gives the same output.
_KEY_DIGITS = 12


@dataclass(frozen=True)
class Offer:
    """A replay that can be taken over. The attributes are those of `Replay`."""

    subject: Any
    views: list[str]
    layout: str
    focus: Focus
    speed: float | None = None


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
        from labkit.debugger.live import take_over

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


def register(offer: Offer, page: str) -> str:
    """Keep an `offer` if there is a kernel, and return its key.

    Args:
        offer: The replay.
        page: Its HTML page.

    Returns:
        The key, or "" if there is no kernel or the run cannot be made again.
    """
    trace = getattr(offer.subject, "trace", offer.subject)
    if main_loop() is None or not isinstance(trace, Trace) or trace.origin is None:
        return ""
    trace.origin.keep_definitions()
    key = hashlib.sha256(page.encode(errors="replace")).hexdigest()[:_KEY_DIGITS]
    _bridge().add(key, offer)
    return key


def is_offered(key: str) -> bool:
    """Return whether the replay with this `key` has the button that takes it over."""
    return key in _bridge().offered


@cache
def _bridge() -> Bridge:
    loop = main_loop()
    assert loop is not None
    return Bridge(loop)
