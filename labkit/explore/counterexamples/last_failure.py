"""Keeps the last counterexample that was reported to the user, which `debug()` opens."""

from __future__ import annotations

from labkit.catalog import plugins
from labkit.explore.counterexamples.counterexample import Counterexample
from labkit.kernel import shell

_last_counterexample: Counterexample | None = None
_last_name = ""
_last_part = ""


def remember(counterexample: Counterexample | None, name: str = "", part: str = "") -> None:
    """Make a `counterexample` the last failure. None, for a pass, leaves the last one in place.

    Args:
        counterexample: The failure.
        name: The name of the lab or the task that has failed, if any.
        part: The name of the lab's part.
    """
    global _last_counterexample, _last_name, _last_part
    _define_debug_in_notebook()
    if counterexample is not None:
        _last_counterexample = counterexample
        _last_name = name
        _last_part = part
        if counterexample.run is not None and counterexample.run.trace.origin is not None:
            counterexample.run.trace.origin.keep_definitions()


def _define_debug_in_notebook() -> None:
    """Without this name, IPython takes `debug()` for `%debug`, whose prompt blocks the kernel."""
    if shell() is not None and "debug" not in shell().user_ns:
        shell().user_ns["debug"] = plugins.debug_function()


def recall(name: str | None = None, part: str | None = None) -> Counterexample | None:
    """Return the last failure, or None if there is none, or it has another `name` or `part`."""
    is_meant = name in (None, _last_name) and part in (None, _last_part)
    return _last_counterexample if is_meant else None
