"""What history checkers share: a budget of steps, pausing the garbage collector, reporting errors
in a custom model.
"""

from __future__ import annotations

import gc
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from labkit.check.operation import Op
from labkit.errors import LabkitError

MAX_STEPS = 50_000_000  # the default budget of a checker
MAX_STEPS_PER_RUN = 5_000_000  # the budget where each of many runs is checked


@dataclass
class Budget:
    """The steps that a search has left.

    A step is about one operation tried in one state. Unlike seconds, steps give the same verdict on
    every machine.
    """

    left: int

    def spend(self, steps: int) -> bool:
        """Charge some steps, and return whether the budget covered them."""
        self.left -= steps
        return self.left >= 0


@contextmanager
def collector_paused() -> Iterator[None]:
    """Pause the cyclic garbage collector.

    A history has no cycles, and scanning it costs as much as checking it.
    """
    collecting = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if collecting:
            gc.enable()


@contextmanager
def judging(model: Any, operations: Iterable[Op], place: Callable[[int], str]) -> Iterator[None]:
    """Raises LabkitError for whatever the model raises, with the operation and its place in the
    history.
    """
    with collector_paused():
        try:
            yield
        except LabkitError:
            raise
        except Exception as error:
            name = getattr(model, "name", type(model).__name__)
            said = f"the model {name} raised {type(error).__name__}: {error}"
            asked = _step_asked(model, error)
            if asked is None:
                hint = (
                    "; a state must be hashable: use tuples, not lists"
                    if "unhashable" in str(error)
                    else ""
                )
                raise LabkitError(f"{said}{hint}") from error
            state, f, value, result = asked
            op = next(
                (
                    o
                    for o in operations
                    if o.f == f and o.result is result and o.value in (value, None)
                ),
                None,
            )
            where = f"{f} of {value!r}" if op is None else f"{place(op.invoked)}: {op}"
            raise LabkitError(f"{said} (at {where}, in state {state!r})") from error


def _step_asked(model: Any, error: BaseException) -> tuple[Any, Any, Any, Any] | None:
    """The arguments of the model's `step` that raised; None if it was not `step`."""
    trace = error.__traceback__
    method = getattr(model, "step", None)
    body = getattr(getattr(method, "__func__", method), "__code__", None)
    while trace is not None:
        code = trace.tb_frame.f_code
        values = trace.tb_frame.f_locals
        if code is body and code.co_argcount == 5:
            state, f, value, result = (values.get(name) for name in code.co_varnames[1:5])
            return state, f, value, result
        trace = trace.tb_next
    return None
