"""Properties of shared-memory programs.

Safety properties check every reachable state (`always`). Liveness properties check infinite
executions; see `labkit.shared_memory.liveness`.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from labkit.shared_memory.memory import typed
from labkit.shared_memory.process import CRITICAL, DONE, LocalState


class GlobalState:
    """One state of a search: the values in the memory, by name, and where each process is."""

    __slots__ = ("_shown", "inputs", "locals")

    def __init__(
        self,
        shown: Callable[[], dict[str, Any]],
        locals: tuple[LocalState, ...],
        inputs: tuple[Any, ...],
    ):
        self._shown = shown
        self.locals = locals
        self.inputs = inputs

    @property
    def memory(self) -> dict[str, Any]:
        """The value of each object, by its name, such as "flag[0]"."""
        return self._shown()

    @property
    def phases(self) -> list[str]:
        """The phase of each process."""
        return [local.phase for local in self.locals]

    @property
    def results(self) -> dict[int, Any]:
        """What each process that is done has returned, by its number."""
        return {me: local.result for me, local in enumerate(self.locals) if local.phase == DONE}

    @property
    def done(self) -> bool:
        """Whether all processes are done."""
        return len(self.results) == len(self.locals)


@dataclass(frozen=True)
class Property:
    """Something that must hold.

    It has either `check`, which gets a `GlobalState` and says what is wrong in it (or None), or
    `progress`, the name of a kind of progress.
    """

    name: str
    check: Callable[[GlobalState], str | None] | None = None
    progress: str = ""


def always(name: str, check: Callable[[GlobalState], str | None]) -> Property:
    """Return the invariant `name`.

    `check(state)` gets each `GlobalState`, and returns None or what is wrong, as text.
    """
    return Property(name, check=check)


def _one_at_a_time(moment: GlobalState) -> str | None:
    inside = [f"p{me}" for me, phase in enumerate(moment.phases) if phase == CRITICAL]
    return (
        f"{' and '.join(inside)} are in the critical section at the same time"
        if len(inside) > 1
        else None
    )


def _agree(moment: GlobalState) -> str | None:
    results = moment.results
    if len({typed(value) for value in results.values()}) < 2:
        return None
    return "they disagree: " + ", ".join(
        f"p{me} decides {value!r}" for me, value in results.items()
    )


def _valid(moment: GlobalState) -> str | None:
    proposed = {typed(value) for value in moment.inputs}
    for me, value in moment.results.items():
        if typed(value) not in proposed:
            given = " and ".join(sorted({repr(value) for value in moment.inputs}))
            return f"p{me} decides {value!r}, which no process proposed (only {given})"
    return None


MUTUAL_EXCLUSION = always("Mutual exclusion", _one_at_a_time)  # Dijkstra 1965
NO_DEADLOCK = Property("Deadlock freedom", progress="deadlock")
NO_STARVATION = Property("Starvation freedom", progress="starvation")
AGREEMENT = always("Agreement", _agree)
VALIDITY = always("Validity", _valid)
# Herlihy 1991: bounded by the own steps, not the others'
WAIT_FREEDOM = Property("Wait-freedom", progress="wait-free")
