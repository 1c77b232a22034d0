"""Finds the counterexample that a call of `debug` refers to."""

from __future__ import annotations

from typing import Any

from labkit.errors import LabkitError
from labkit.explore.counterexamples import last_failure
from labkit.explore.counterexamples.counterexample import Counterexample


def find_counterexample(failure: Any) -> Counterexample:
    """Return the counterexample of a `failure`, as described for `debug`.

    Raises:
        LabkitError: There is none, or it was stored and so has no program.
    """
    if failure is None:
        counterexample = last_failure.recall()
        if counterexample is None:
            raise LabkitError(
                "there is no failure to debug, because no run has failed since the kernel started. "
                "Run the cell with check(...), step(...) or explore(...) first."
            )
    elif isinstance(failure, Counterexample):
        counterexample = failure
    elif hasattr(failure, "counterexample"):
        counterexample = failure.counterexample
        if counterexample is None:
            raise LabkitError("this result has no failing run, so there is nothing to debug")
    elif isinstance(failure, int):
        raise LabkitError(
            f"write debug(at={failure}) for a live cluster just before that step, or "
            f"debug(step={failure}) to go through its lines"
        )
    else:
        raise LabkitError(
            f"debug cannot open a {type(failure).__name__}: pass a counterexample, the result of "
            "check(...), step(...) or explore(...), or nothing for the last failure"
        )

    if counterexample.run is None:
        raise LabkitError(
            "this counterexample was stored, so it has no program to debug. Make the run again "
            "with the test that its as_test() returns, or watch it with its view()."
        )
    return counterexample
