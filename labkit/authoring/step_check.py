"""The check of a step: a short coding task in a unit."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from labkit.authoring.parts import Part
from labkit.engine.trace import Trace


@dataclass(frozen=True)
class StepCheck:
    """How `step(name)` checks a learner's code.

    A unit lists these in its `steps.py`, as `STEPS`.

    writes: the names of the classes or functions that the learner defines, the main one first.
    judged: a `Part`, whose roles may name any class of the notebook; or a function `judged(find)`
    that gets the learner's code by `find(name)` and raises AssertionError, or returns a sentence or
    (sentence, trace to replay). For a `Part` only: `tells(trace)` describes its first run if it
    passes, `seeds` are those of its runs, and `shrinking` is the number of runs that shrinking a
    failure may take (0 if the schedule is irrelevant).
    """

    name: str
    writes: tuple[str, ...]
    judged: Part | Callable[[Callable[[str], Any]], str | tuple[str, Trace]]
    tells: Callable[[Trace], str] = lambda trace: "It works."
    seeds: Sequence[int] = (1, 2, 3)
    shrinking: int = 60
