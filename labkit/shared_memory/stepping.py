"""Processes that wait before each step, so that a person can be the scheduler."""

from __future__ import annotations

from typing import Any

from labkit.errors import LabkitError
from labkit.node import on
from labkit.shared_memory.process import CRITICAL, REMAINDER, Access, Process, Read, Response


def stepped_by_hand(program: Any) -> type[Process]:
    """Return a variant of a program for `run_together`, which takes no step until it is told to.

    Args:
        program: A subclass of `Process`.

    Returns:
        A subclass with the methods `can_step()` and `take_step()`. Its attribute `taken_steps`
        lists the steps so far, each as a pair of texts: the step and its result. The program's
        notes are discarded.
    """

    class Stepped(program):  # type: ignore[misc]
        def start(self) -> None:
            self.taken_steps: list[tuple[str, str]] = []  # each with its result, if it has one
            self._held_request: Access | None = None
            super().start()

        def _labkit_request(self, request: Access) -> None:
            self._is_reading = isinstance(request, Read)
            # Leaving the remainder section touches no register, so it is not worth a click.
            if request.op == REMAINDER:
                super()._labkit_request(request)
            else:
                self._held_request = request

        def note(self, text: str) -> None:
            """Say nothing, since the label already shows that the process has finished."""

        def can_step(self) -> bool:
            return self._held_request is not None

        def take_step(self) -> None:
            if not self.can_step():
                raise LabkitError(f"{self.id} has no step to take now: ask `can_step()` first")
            super()._labkit_request(self._held_request)
            self._held_request = None

        @on(Response)
        def _labkit_on_response(self, msg: Response, sender: str) -> None:
            if self.next not in (REMAINDER, CRITICAL):
                has_result = self._is_reading or msg.value is not None
                self.taken_steps.append((self.next, repr(msg.value) if has_result else ""))
            super()._labkit_on_response(msg, sender)

    return Stepped
