"""The check of a step: a short coding task in a unit."""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from labkit.authoring.parts import Part, copy_part
from labkit.cluster import Cluster
from labkit.engine.trace.trace import Trace
from labkit.explore.shrinking.shrinker import SHRINKING_BUDGET
from labkit.view.director import Focus
from labkit.view.director.protocols import check_protocol


@dataclass(frozen=True)
class Repair:
    """Says that a step repairs what a challenge broke, so that it must face the learner's attack.

    Pass it to a `StepCheck`, as in `repairs=Repair("pay twice", replaces={"Shop": "SafeShop"})`.
    `step` then replays the learner's winning moves, with `SafeShop` wherever the challenge calls
    `find("Shop")`. This works under five conditions:

    - The challenge finds only what is defined above the task. It calls `find` for the faulty class
      itself, because a subclass keeps its original base.
    - The goal's `text`, `reached` and `turn`, and the drawing, read only what every correct fix
      has.
    - The check injects at least the faults that the goal offers, so that a fix which stops only
      one attack fails.
    - No attack beats a correct answer, or the task could never pass again. If the task bounds the
      number of faults, give the goal a `budget`.
    - The challenge and the check use the same scale of time, because the learner's timeouts must
      work in both. Slow the picture down with `speed`.

    Attributes:
        challenge: The challenge's name.
        replaces: For each name of faulty code that the challenge passes to `find`, the name of
            the learner's repair, or of given code that uses it.
        goal: The position of the goal that the repair puts out of reach.
        outcome: Says what has happened in a run that the repair has withstood. It must be true of
            any program, and at any moment.

    Example:
        >>> repair = Repair("pay twice", replaces={"Shop": "Careful"})
    """

    challenge: str
    replaces: Mapping[str, str]
    goal: int = 0
    outcome: Callable[[Cluster], str] | None = None


@dataclass(frozen=True)
class Seeded:
    """A step's function that draws its data.

    `step` and the grader always make the same draws. `labkit audit` tries other seeds too.

    Attributes:
        judged: A function `judged(find, rng)`, which is otherwise as in `StepCheck`. It takes all
            its random data from `rng`, a `random.Random`.
    """

    judged: Callable[[Callable[[str], Any], random.Random], str | tuple[str, Trace]]

    def __call__(self, find: Callable[[str], Any], seed: int = 0) -> str | tuple[str, Trace]:
        """Judge the code that `find` looks up, with the draws of this seed."""
        return self.judged(find, random.Random(seed))


@dataclass(frozen=True)
class StepCheck:
    """How `step(name)` checks a learner's code.

    A unit lists these in its `steps.py`, as `STEPS`. `tells`, `seeds` and `shrinking` apply only
    if `judged` is a `Part`.

    Attributes:
        name: The name that is passed to `step`.
        writes: The names of the classes or functions that the learner defines, the main one first.
        judged: A `Part`, whose roles may name any class of the notebook, or a function
            `judged(find)` that looks up the learner's code with `find(name)`. The function raises
            AssertionError, with a sentence or a `Counterexample`, if the code is wrong. Otherwise
            it returns a sentence of feedback, or a pair of that sentence and a trace to replay.
            If it draws its data, wrap it in `Seeded`.
        tells: Returns the feedback for a passing program, given the trace of its first run.
        seeds: The seeds of the runs.
        shrinking: How many events shrinking may simulate. Use 0 if the schedule is irrelevant,
            or if correct code depends on the faults, as on latencies that put the nodes in order.
        repairs: The challenge whose faulty code this step repairs, if any.
        needs_servers: Whether the check starts real servers. The grader has none, so the step then
            carries no points.
        focus: How the replay of a passing run is drawn. Without one, a run is replayed only if its
            trace has a mark.
        protocol: The protocol whose captions its runs get, such as "raft", or a list of protocols.

    Raises:
        LabkitError: The protocol is unknown.
    """

    name: str
    writes: tuple[str, ...]
    judged: Part | Callable[[Callable[[str], Any]], str | tuple[str, Trace]]
    tells: Callable[[Trace], str] = lambda trace: "It works."
    seeds: Sequence[int] = (1, 2, 3)
    shrinking: int = SHRINKING_BUDGET
    repairs: Repair | None = None
    needs_servers: bool = False
    focus: Focus | None = None
    protocol: str | Sequence[str] = ()

    def __post_init__(self) -> None:
        check_protocol(self.protocol)
        if self.protocol and isinstance(self.judged, Part):
            part = copy_part(self.judged, protocol=self.protocol)
            object.__setattr__(self, "judged", part)  # the class is frozen
