"""Properties of shared-memory programs.

Safety properties check every reachable state (`always`). Liveness properties check infinite
executions; see `labkit.shared_memory.liveness`.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from labkit.engine.trace.descriptions import join_names
from labkit.shared_memory.memory import typed_key
from labkit.shared_memory.process import CRITICAL, DONE, LocalState


class GlobalState:
    """One state of a search, as a property sees it.

    Attributes:
        locals: The local state of each process.
        inputs: The input of each process.
    """

    __slots__ = ("_get_memory", "inputs", "locals")

    def __init__(
        self,
        get_memory: Callable[[], dict[str, Any]],
        locals: tuple[LocalState, ...],
        inputs: tuple[Any, ...],
    ):
        # The dictionary is built on demand, because most properties never look at the memory.
        self._get_memory = get_memory
        self.locals = locals
        self.inputs = inputs

    @property
    def memory(self) -> dict[str, Any]:
        """The value of each object, by its name, such as "flag[0]"."""
        return self._get_memory()

    @property
    def phases(self) -> list[str]:
        """The phase of each process."""
        return [local.phase for local in self.locals]

    @property
    def results(self) -> dict[int, Any]:
        """The return value of each process that is done, by process number."""
        return {me: local.result for me, local in enumerate(self.locals) if local.phase == DONE}

    @property
    def done(self) -> bool:
        """Whether all processes are done."""
        return len(self.results) == len(self.locals)


@dataclass(frozen=True)
class Property:
    """A safety property, which has a `check`, or a liveness property, which has a `progress`.

    Attributes:
        name: The name shown in results.
        check: Returns a description of what is wrong in a state, or None.
        progress: The condition to check: "deadlock", "starvation" or "wait-free".
    """

    name: str
    check: Callable[[GlobalState], str | None] | None = None
    progress: str = ""


def always(name: str, check: Callable[[GlobalState], str | None]) -> Property:
    """Create an invariant: a property that must hold in every reachable state.

    Args:
        name: The name shown in results.
        check: Returns a description of what is wrong in a state, or None. The state has the
            attributes `memory`, `phases`, `inputs`, `results` and `done`.
    """
    return Property(name, check=check)


def _check_mutual_exclusion(state: GlobalState) -> str | None:
    critical_processes = [f"p{me}" for me, phase in enumerate(state.phases) if phase == CRITICAL]
    if len(critical_processes) < 2:
        return None
    return f"{join_names(critical_processes)} are in the critical section at the same time"


def _check_agreement(state: GlobalState) -> str | None:
    decisions = state.results
    if len({typed_key(value) for value in decisions.values()}) < 2:
        return None
    details = ", ".join(f"p{me} decides {value!r}" for me, value in decisions.items())
    return f"they disagree: {details}"


def _check_validity(state: GlobalState) -> str | None:
    proposed_keys = {typed_key(value) for value in state.inputs}
    for me, decision in state.results.items():
        if typed_key(decision) not in proposed_keys:
            proposals = join_names(sorted({repr(value) for value in state.inputs}))
            return f"p{me} decides {decision!r}, which no process proposed (only {proposals})"
    return None


# The properties of a lock (Dijkstra 1965).
MUTUAL_EXCLUSION = always("Mutual exclusion", _check_mutual_exclusion)
NO_DEADLOCK = Property("Deadlock freedom", progress="deadlock")
NO_STARVATION = Property("Starvation freedom", progress="starvation")

# The properties of consensus. Wait-freedom means that each process finishes in a finite number of
# its own steps, whatever the others do (Herlihy 1991).
AGREEMENT = always("Agreement", _check_agreement)
VALIDITY = always("Validity", _check_validity)
WAIT_FREEDOM = Property("Wait-freedom", progress="wait-free")

# These properties do not read the memory, so a search for them may ignore a program's counters.
STANDARD_PROPERTIES = frozenset(
    {MUTUAL_EXCLUSION, NO_DEADLOCK, NO_STARVATION, AGREEMENT, VALIDITY, WAIT_FREEDOM}
)
