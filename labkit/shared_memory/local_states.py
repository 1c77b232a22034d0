"""The local states of each process and their transitions, computed on demand.

A coroutine cannot be copied, but a process is a function of the results of its steps. So each local
state is stored with one sequence of results that reaches it, and is restored by feeding them to a
new coroutine.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from inspect import CO_COROUTINE
from types import FrameType
from typing import Any

from labkit.shared_memory.memory import typed
from labkit.shared_memory.objects import MemoryStep, ProgramError
from labkit.shared_memory.process import (
    CRASHED,
    CRITICAL,
    DONE,
    FAILED,
    LocalState,
    Process,
    phase_after,
    state_after,
)

# (process, input, lists of results)
Ask = Callable[[int, Any, Sequence[tuple[Any, ...]]], list[LocalState]]

GONE = LocalState(None, CRASHED, None, "", ("crashed",))
LINES = 2_000  # that a program may execute between two steps


@contextmanager
def _line_budget() -> Iterator[None]:
    """Raise ProgramError in a program that loops without taking a step, which would otherwise hang
    the kernel.
    """
    left = LINES
    before = sys.gettrace()

    def count(frame: FrameType, event: str, arg: Any) -> Any:
        nonlocal left
        if not frame.f_code.co_flags & CO_COROUTINE:
            # an error elsewhere, such as in the printing of a warning, may be swallowed
            return None
        left -= 1
        if left < 0:
            raise ProgramError(
                f"{LINES:,} lines ran without a step: does this loop await a shared object each "
                "time?"
            )
        return count

    sys.settrace(count)
    try:
        yield
    finally:
        sys.settrace(before)


def here(program: type[Process], n: int, rounds: int | None) -> Ask:
    """Asks a program in this process of the operating system."""

    def ask(me: int, input: Any, lists: Sequence[tuple[Any, ...]]) -> list[LocalState]:
        return [
            state_after(program, me, n, input, rounds, results, _line_budget) for results in lists
        ]

    return ask


class LocalStates:
    """Local states, numbered from 1; 0 is that of a process that crashed."""

    def __init__(self, name: str, ask: Ask):
        self._name = name
        self._ask = ask
        self.records: list[LocalState] = [GONE]
        self.results: list[tuple[Any, ...]] = [()]  # a way to get there
        self.owner: list[tuple[int, Any]] = [(-1, None)]  # whose it is, and its input
        self.entered: list[int] = [0]  # critical sections left, on that way
        self.step: list[int] = [-1]  # the number of its next step
        self.steps: list[MemoryStep] = []
        self._numbers: dict[Any, int] = {}
        self._step_numbers: dict[Any, int] = {}
        self._next: dict[tuple[int, Any], int] = {}
        self.unplain = ""

    def first(self, me: int, input: Any) -> int:
        """The local state in which a process begins."""
        return self._number(me, input, (), self._ask(me, input, [()])[0], 0)

    def after(self, number: int, result: Any) -> int | None:
        """The local state after a step that returned this; None if that is to be learnt first."""
        return self._next.get((number, result if type(result) is int else typed(result)))

    def ways(self) -> Iterator[tuple[LocalState, LocalState]]:
        """Each step of a process that was met: the local states before and after it."""
        for (number, _), after in self._next.items():
            yield self.records[number], self.records[after]

    def learn(self, wanted: Sequence[tuple[int, Any]]) -> None:
        """Find out what comes after these local states, with these results of their steps."""
        groups: dict[Any, list[tuple[int, Any]]] = {}
        for number, result in wanted:
            me, input = self.owner[number]
            groups.setdefault((me, typed(input)), []).append((number, result))
        for items in groups.values():
            me, input = self.owner[items[0][0]]
            lists = [(*self.results[number], result) for number, result in items]
            for (number, result), results, local in zip(
                items, lists, self._ask(me, input, lists), strict=True
            ):
                before = self.records[number]
                if local.phase not in (
                    DONE,
                    FAILED,
                    phase_after(before.phase, before.step, local.step),
                ):
                    raise ProgramError(
                        f"{self._name} says that it is {local.phase}, which it cannot be after "
                        f"{before.step}"
                    )
                left = self.entered[number] + (
                    before.step is not None and before.step.op == CRITICAL
                )
                found = self._number(me, input, results, local, left)
                self._next[number, result if type(result) is int else typed(result)] = found

    def number(self, me: int, input: Any, local: LocalState) -> int | None:
        """The number of a local state; None if it was never met.

        Raises ProgramError if it is not as it was.
        """
        number = self._numbers.get(_key(me, input, local))
        if number is not None:
            known = self.records[number]
            if (known.step, known.phase) != (local.step, local.phase):
                raise ProgramError(
                    f"{self._name} is not deterministic: from the same state and with the same "
                    f"results, it continues once with {known.step} and once with {local.step}. "
                    "Does it keep something in a global variable or a class attribute, use "
                    "randomness, or read a clock? Processes share the declared objects and "
                    "nothing else"
                )
        return number

    def _number(
        self, me: int, input: Any, results: tuple[Any, ...], local: LocalState, entered: int
    ) -> int:
        number = self.number(me, input, local)
        if number is None:
            number = self._numbers[_key(me, input, local)] = len(self.records)
            self.records.append(local)
            self.results.append(results)
            self.owner.append((me, input))
            self.entered.append(entered)
            self.step.append(self._step_number(local.step))
            if not local.plain and not self.unplain:
                self.unplain = local.why
        return number

    def _step_number(self, step: MemoryStep | None) -> int:
        if step is None:
            return -1
        key = (step.op, typed(step.place), typed(step.args))
        if key not in self._step_numbers:
            self._step_numbers[key] = len(self.steps)
            self.steps.append(step)
        return self._step_numbers[key]

    def audit(self, histories: Sequence[tuple[int, Any, tuple[Any, ...], int]]) -> None:
        """Hold the program to what it said: each of these (process, input, results, local state
        that they lead to) is run again from the beginning.

        Raises ProgramError if one leads elsewhere.
        """
        for me, input, results, expected in histories:
            (local,) = self._ask(me, input, [results])
            if self.number(me, input, local) != expected:
                raise ProgramError(
                    f"{self._name} is not deterministic: when it is replayed, the same results "
                    f"lead to a different step ({self.records[expected].step or 'its end'}, and "
                    f"then {local.step or 'its end'}). Processes share the declared objects and "
                    "nothing else"
                )


def _key(me: int, input: Any, local: LocalState) -> Any:
    if local.phase == FAILED:
        return (me, typed(input), FAILED, local.error)
    return (me, typed(input), local.key)
