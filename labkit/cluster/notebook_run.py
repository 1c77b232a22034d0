"""What a live view needs from a cluster's past: the code that it began with, and its output.

A cluster that a cell creates collects both from the start, because a later cell may show it. The
clusters of scripts, searches and the grader collect nothing.
"""

from __future__ import annotations

import sys
import traceback
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager

from labkit.cluster.definitions import restored, used_by
from labkit.cluster.printout import Printout
from labkit.engine.data.direct_calls import is_direct
from labkit.engine.data.tracebacks import SourceLocation
from labkit.engine.runtime.loop import VirtualLoop
from labkit.engine.stdlib.quiet import listening
from labkit.engine.trace.trace import Trace
from labkit.run_times import INPUT_HISTORY


def calling_cell() -> SourceLocation | None:
    """Return the line of a notebook's cell that has led to this call, if there is one."""
    for frame, line in traceback.walk_stack(sys._getframe()):
        code = frame.f_code
        if code.co_name == "<module>" and INPUT_HISTORY in frame.f_globals:
            return SourceLocation(code.co_filename, line, code.co_name)
    return None


class KeptCode:
    """The global definitions of a cluster and its forks.

    Attributes:
        programs: The classes of the nodes.
        created_at: The line of the cell that created the cluster, if that is known.
    """

    def __init__(self, programs: tuple[type, ...], created_at: SourceLocation | None):
        self.programs = programs
        self.created_at = created_at
        self._definitions = used_by(programs)
        self._is_frozen = False

    def freeze(self) -> None:
        """Keep later definitions from the nodes. Only a view does this, because it can say so."""
        has_old_classes = any(
            isinstance(entry.value, type) and entry.is_replaced for entry in self._definitions
        )
        if not self._is_frozen and not has_old_classes:
            # A constant or a helper that was defined after the cluster is meant for it.
            self._definitions = used_by(self.programs)
        self._is_frozen = True

    def in_force(self) -> AbstractContextManager[None]:
        """Return a context in which the frozen definitions apply."""
        return restored(self._definitions if self._is_frozen else ())

    def replaced_names(self) -> list[str]:
        """Return the names that mean something else in the notebook than to the nodes."""
        return [
            entry.name
            for entry in self._definitions
            if entry.is_replaced and entry.name in entry.namespace
        ]


class NotebookRun:
    """Applies the `code` and collects the `printout` whenever a cluster's `loop` runs its nodes."""

    def __init__(self, loop: VirtualLoop, trace: Trace, code: KeptCode):
        self.code = code
        self.printout = Printout(trace)
        loop.surroundings = self._surroundings

    @classmethod
    def if_created_by_cell(cls, loop: VirtualLoop, trace: Trace) -> NotebookRun | None:
        """Return one for the new cluster with this `loop` and `trace`, if a cell is creating it."""
        if is_direct(sys._getframe()) and (cell := calling_cell()):
            return cls(loop, trace, KeptCode(trace.programs, cell))
        return None

    @contextmanager
    def _surroundings(self) -> Iterator[None]:
        with self.code.in_force(), listening(self.printout.write):
            yield
