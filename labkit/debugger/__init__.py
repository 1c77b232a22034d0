"""`debug`: opens a failing run as a live cluster, or stops in the code of one of its steps."""

from __future__ import annotations

from typing import Any

from labkit.debugger.breakpoints import stop_at
from labkit.debugger.case import Case
from labkit.debugger.failures import find_counterexample
from labkit.debugger.live import show
from labkit.debugger.session import Session
from labkit.debugger.shared_memory import execution_before
from labkit.errors import LabkitError
from labkit.shared_memory import Execution

__all__ = ["Session", "debug"]


def debug(failure: Any = None, *, at: int | None = None, step: int | None = None) -> Any:
    """Open a failing run as a live cluster, or stop in the code of one of its steps.

    Args:
        failure: A `Counterexample`, or the result of `check`, `step` or `explore`. By default it is
            the last failure that one of these or `submit` reported.
        at: The number of the step just before which the live cluster opens. By default it opens at
            the violation.
        step: The number of a step at whose first line pdb or JupyterLab's debugger stops.

    Returns:
        The live cluster's `Session`, or None with `step`. A notebook also shows its live view, and
        binds the variable `session` to it unless that has another use. For processes in shared
        memory, the result is their `Execution`.

    Raises:
        LabkitError: There is no failure, or its run has no such step.
    """
    if at is not None and step is not None:
        raise LabkitError("pass either at= for a live cluster, or step= to go through its lines")
    counterexample = find_counterexample(failure)
    if step is not None:
        stop_at(counterexample, step)
        return None
    if isinstance(counterexample.run, Execution):
        return execution_before(counterexample.run, at)

    case = Case(counterexample)
    session = Session(case, case.rerun_to_violation() if at is None else case.rerun_before_step(at))
    show(session)
    return session
