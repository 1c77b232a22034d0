"""Keeps a checker's verdict from claiming more than its history shows.

A history is *judged alone* if a script, a cell or `labkit history` asks for the verdict. It is then
the only evidence, and shows nothing unless an operation succeeded. In a search or a lab it is one
run of many, in which faults may rightly keep every request from succeeding. That run has violated
nothing, and the search asks whether any run had a success (`labkit.checkers.histories.tally`).
"""

from __future__ import annotations

import json
import shlex
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import replace
from typing import Any

from labkit.checkers.algorithms.initial_values import find_other_start
from labkit.checkers.histories.event_order import sorted_by_time
from labkit.checkers.histories.history import History
from labkit.checkers.histories.tally import has_success
from labkit.checkers.histories.verdict import VIOLATED, Verdict
from labkit.engine.data.direct_calls import is_direct
from labkit.errors import LabkitError

NO_SUCCESS = "No operation succeeded, so there is nothing to judge."

_is_command: ContextVar[bool] = ContextVar("is_command", default=False)


@contextmanager
def as_command() -> Iterator[None]:
    """Return a context in which histories are judged alone, and advice names command options."""
    token = _is_command.set(True)
    try:
        yield
    finally:
        _is_command.reset(token)


def reviewed[V: Verdict](
    history: History, model: Any, check: Callable[[History], V], undecided: Callable[[V, str], V]
) -> V:
    """Check a history, and return the verdict that its evidence supports.

    Args:
        history: The history.
        model: The model as the caller gave it.
        check: Judges a history by the order of its events.
        undecided: Turns a verdict into an unknown one with the given explanation.
    """
    if not has_success(history):
        verdict = check(history)
        return undecided(verdict, NO_SUCCESS) if _is_judged_alone() else verdict

    def check_both_orders(history: History) -> V:
        verdict = check(history)
        doubt = doubt_about_order(history, verdict.outcome, lambda other: check(other).outcome)
        return undecided(verdict, doubt) if doubt else verdict

    verdict = check_both_orders(history)
    if verdict.outcome != VIOLATED:
        return verdict
    hint = hint_at_initial(history, model, verdict, check_both_orders)
    return replace(verdict, why=f"{verdict.why} {hint}") if hint else verdict


def doubt_about_order[R](history: History, result: R, judge: Callable[[History], R]) -> str:
    """Say so if the times contradict the order of the events, and sorting changes a result."""
    if not history.time_leap:
        return ""
    sorted_history = in_time_order(history)
    if sorted_history is not None and judge(sorted_history) == result:
        return ""
    return (
        "The result depends on whether the order of the events or their times are right "
        f"({history.time_leap}). If several logs were joined, sort the events by time. If the "
        "order is right, leave out the times."
    )


def in_time_order(history: History) -> History | None:
    """Return the history sorted by time, or None if one process's operations then overlap."""
    events = sorted_by_time(history.events)
    try:
        return History(events, independent=history.independent, initial=history.initial)
    except LabkitError:
        return None


def hint_at_initial(
    history: History, model: Any, violation: Verdict, check: Callable[[History], Any]
) -> str:
    """Name the initial value that removes the violation of a history judged alone, if any does."""
    if not _is_judged_alone():
        return ""
    start = find_other_start(history, model, violation, check)
    if start is None:
        return ""
    if _is_command.get():
        argument = f"--initial {shlex.quote(json.dumps(start.initial))}"
    else:
        argument = f"History(..., initial={start.initial!r})"
    return (
        "This assumes that a key without a stated initial value starts empty. With "
        f"{argument}, the verdict is “{start.outcome}”."
    )


def _is_judged_alone() -> bool:
    # One checker may call another, so the question is who called the first.
    frame = sys._getframe()
    while frame.f_back is not None and frame.f_globals.get("__package__") == __package__:
        frame = frame.f_back
    return _is_command.get() or is_direct(frame)
