"""The run that the unit "Mutual exclusion in shared memory" explains step by step."""

from __future__ import annotations

from labkit.protocols.mutual_exclusion import Peterson
from labkit.shared_memory import Execution, play


def peterson() -> Execution:
    """Return a run in which both processes compete, and both get the lock."""
    schedule = [0, 0, 1, 1]  # Both raise their flags.
    schedule += [1, 0]  # p0 is the last to give the turn away.
    schedule += [0, 0, 1, 1]  # Both look, and p1 enters.
    schedule += [1, 1, 0]  # p1 leaves, and p0 enters.
    return play(Peterson, 2, schedule)
