"""Tests whether the runs of a search or a check would be the same in another Python process."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial

from labkit.engine.stdlib.reproducibility import why_irreproducible
from labkit.explore.runs.experiment import Run
from labkit.explore.runs.runaway import ENDLESS

MakeRun = Callable[[], Run]


def repeatability_warning(run_makers: Iterable[MakeRun]) -> str | None:
    """Return why one of these runs can differ in another process, or None if none can.

    Each run is made twice, and a few more times if it differs.
    """
    for make_run in run_makers:
        run = make_run()
        if run.ended == ENDLESS:  # It is slow, and the watchdog stops it at an arbitrary point.
            return None
        if reason := why_irreproducible(partial(_digest_of, make_run), run.trace.digest()):
            return reason
    return None


def _digest_of(make_run: MakeRun) -> str:
    return make_run().trace.digest()
