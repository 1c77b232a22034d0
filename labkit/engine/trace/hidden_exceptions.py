"""The exceptions of tasks that have neither crashed their node nor reached its program.

They are not events, because whether the program retrieves one is known only later. So they change
neither a trace's digest nor what a rule sees.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import chain
from typing import Protocol

# More would push the diagram off the screen. The rest appear once these are fixed.
MAX_DESCRIBED = 3


class HiddenException(Protocol):
    """One such exception.

    Attributes:
        node: The id of the task's node.
        time: When the task ended, in virtual seconds.
        may_be_harmless: Whether a correct program may well leave it alone, as it does with the
            timeout of a call if a quorum has already answered.
        error: The exception's class and text.
        place: The program's line that raised it, or "" if the task ran none of the program's lines.
        advice: What to do about the exception, or "".
    """

    @property
    def node(self) -> str: ...
    @property
    def time(self) -> float: ...
    @property
    def may_be_harmless(self) -> bool: ...
    @property
    def error(self) -> str: ...
    @property
    def place(self) -> str: ...
    @property
    def advice(self) -> str: ...


class HiddenExceptions:
    """The hidden exceptions of a run. Nothing is examined or formatted until it is asked for."""

    def __init__(self) -> None:
        self._sources: list[Iterable[HiddenException]] = []

    def add_source(self, source: Iterable[HiddenException]) -> None:
        """Include an iterable that yields what is hidden in one process at that moment."""
        self._sources.append(source)

    def warnings(self) -> list[str]:
        """Describe the exceptions that matter even if the run passes."""
        if not self._sources:  # the usual case, and a scenario asks after every wait
            return []
        hidden = chain.from_iterable(self._sources)
        return _describe_distinct(each for each in hidden if not each.may_be_harmless)

    def remarks(self, until: float) -> list[str]:
        """Describe those that may explain a violation at a virtual time, the likeliest first."""
        hidden = chain.from_iterable(self._sources)
        return _describe_distinct(each for each in hidden if each.time <= until)


def _describe_distinct(exceptions: Iterable[HiddenException]) -> list[str]:
    """Describe the first exception of each line."""
    first_by_place: dict[tuple[bool, str], HiddenException] = {}
    for exception in sorted(exceptions, key=_rank):
        first_by_place.setdefault((exception.may_be_harmless, exception.place), exception)
    return [_describe(exception) for exception in first_by_place.values()][:MAX_DESCRIBED]


def _rank(exception: HiddenException) -> tuple[bool, bool, float]:
    # A task without a line is a bare call, so it had nothing more to do.
    return exception.may_be_harmless, not exception.place, exception.time


def _describe(exception: HiddenException) -> str:
    place = f" ({exception.place})" if exception.place else ""
    ending = f"At {exception.time:.3f} s, a task of {exception.node} ended with {exception.error}"
    if exception.may_be_harmless:
        return (
            f"{ending}{place}. Nothing retrieved that exception, which is harmless unless the task "
            "should have gone on."
        )
    advice = exception.advice or "If you expect it, catch it inside the task"
    return (
        f"{ending}{place}. Nothing has caught that exception, and asyncio's `wait`, `gather` and "
        f"`as_completed` do not raise every exception of their tasks. {advice}."
    )
