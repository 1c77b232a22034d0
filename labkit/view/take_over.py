"""Lets the reader turn a replay into a live cluster, while the kernel that made it is running.

A replay is plain HTML, so that it works without a kernel. It only carries a key. The debugger's
`Bridge` keeps the replays that the kernel can continue, and tells those with its keys to show their
button. So nothing of this is saved with the notebook, and without a kernel there is no button.
"""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from typing import Any

from labkit.catalog import plugins
from labkit.engine.trace.trace import Trace
from labkit.kernel import main_loop
from labkit.view.director import Focus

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


def register(offer: Offer, page: str) -> str:
    """Keep an `offer` if there is a kernel, and return its key.

    Args:
        offer: The replay.
        page: The replay's HTML page.

    Returns:
        The key, or "" if there is no kernel or the run cannot be made again.
    """
    trace = getattr(offer.subject, "trace", offer.subject)
    if main_loop() is None or not isinstance(trace, Trace) or trace.origin is None:
        return ""
    trace.origin.keep_definitions()
    key = hashlib.sha256(page.encode(errors="replace")).hexdigest()[:_KEY_DIGITS]
    plugins.bridge().add(key, offer)
    return key
