"""The widget, never displayed, through which a replay in the browser reaches the kernel."""

from __future__ import annotations

import asyncio
from functools import cache
from typing import Any

import traitlets

from labkit.debugger.live import take_over
from labkit.debugger.on_demand import StepsOnDemand
from labkit.errors import LabkitError
from labkit.kernel import main_loop
from labkit.view.take_over import Offer
from labkit.view.widget import Widget

# The kernel keeps this many replays, which is more than a unit has. Each holds its whole trace.
MAX_OFFERS = 20


class Bridge(Widget):
    """Tells the browser which replays the kernel has, traces their steps, and takes them over.

    Args:
        loop: The kernel's event loop.
    """

    offered = traitlets.List(traitlets.Unicode()).tag(sync=True)

    def __init__(self, loop: asyncio.AbstractEventLoop):
        self._loop = loop
        self._offers: dict[str, Offer] = {}  # by key, oldest first
        self._steps: dict[str, StepsOnDemand] = {}  # of the offers that have asked, by key
        super().__init__("bridge.js", loop)

    def add(self, key: str, offer: Offer) -> None:
        """Keep an `offer` under a `key`, and forget the oldest one if there are too many."""
        self._forget(key)
        self._offers[key] = offer
        if len(self._offers) > MAX_OFFERS:
            self._forget(next(iter(self._offers)))
        self.offered = list(self._offers)

    def _forget(self, key: str) -> None:
        self._offers.pop(key, None)
        self._steps.pop(key, None)

    def answer(self, request: dict[str, Any]) -> None:
        """Reply to a `request` with the steps or the live view that it asks for, or an error."""
        reply = {"request": request["request"], "error": "labkit has failed; see the log console"}
        try:
            offer = self._offers.get(request["key"])
            if offer is None:
                raise LabkitError("the kernel has forgotten this run, so run its cell again")
            if "question" in request:
                reply["answer"] = self._steps_of(request["key"]).answer(request["question"])
            else:
                reply["model"] = take_over(offer, request, self._loop).model_id
            reply["error"] = None
        except LabkitError as error:
            reply["error"] = str(error)
        finally:
            self.send(reply)

    def _steps_of(self, key: str) -> StepsOnDemand:
        if key not in self._steps:
            self._steps[key] = StepsOnDemand(self._offers[key].subject)
        return self._steps[key]


@cache
def kernel_bridge() -> Bridge:
    """Return the kernel's one bridge. A replay finds it through `labkit.catalog.plugins`."""
    loop = main_loop()
    assert loop is not None
    return Bridge(loop)
