"""The result of an exercise and of its parts, with a counterexample for a part that failed."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from labkit.engine.faults import Faults


@dataclass(frozen=True)
class Failure:
    """A counterexample: the violation, how to reproduce the run, and its replay (`document`).

    before: the number of steps before shrinking. test: the run as Python source. differs: a warning
    if the run was not reproducible.
    """

    property: str
    message: str
    seed: int
    members: dict[str, Any]  # what its cluster is built with: size, or nodes
    faults: Faults
    seconds: float
    seq: int
    time: float
    nodes: tuple[str, ...]
    before: int
    steps: tuple[tuple[str, str, str, bool], ...]  # when, where, what, and whether it is a fault
    differs: str
    test: str = field(repr=False)
    document: dict[str, Any] = field(repr=False)
    found: str = ""  # a caption for the steps that replaces the default one
    hint: str = ""
    statement: str = ""  # of the rule

    def to_json(self) -> dict[str, Any]:
        """All but the trace, as JSON data."""
        names = (
            "property",
            "message",
            "hint",
            "seed",
            "members",
            "seconds",
            "seq",
            "time",
            "before",
            "differs",
            "test",
        )
        lists = {"nodes": list(self.nodes), "steps": [list(step) for step in self.steps]}
        return (
            {name: getattr(self, name) for name in names}
            | lists
            | {"found": self.found, "faults": str(self.faults)}
        )


@dataclass(frozen=True)
class PartResult:
    """The result of a part: `points` out of `max` after `runs` runs, and the smallest
    counterexample, if any.

    repeated: the seed of a run that fails for the same cause as an earlier part, and so is not
    shown again. cause: the rule and the diagnosis, if a rule was violated. status: "undecided" if
    the part has no score, "skipped" if it was not run.
    """

    name: str
    title: str
    points: float
    max: float
    message: str
    runs: int
    failure: Failure | None = None
    repeated: int | None = None
    cause: tuple[str, str] | None = None
    status: str = ""

    @property
    def seed(self) -> int | None:
        """The seed of a failing run, if there is one."""
        return self.repeated if self.failure is None else self.failure.seed

    @property
    def passed(self) -> bool:
        return self.points == self.max

    @property
    def told(self) -> str:
        """The complete feedback, including the hint."""
        return f"{self.message}. {self.failure.hint}" if self.failure is not None else self.message

    def to_json(self) -> dict[str, Any]:
        names = ("name", "title", "points", "max", "passed", "message", "runs", "status")
        failure = None if self.failure is None else self.failure.to_json()
        return {name: getattr(self, name) for name in names} | {"failure": failure}


@dataclass(frozen=True)
class ExerciseResult:
    """The result of an exercise, part by part.

    notes: sentences without their full stop, such as where a passing program was saved. slip: a
    Python mistake, such as a missing `await`, if a part failed.
    """

    exercise: str
    title: str
    nodes: tuple[str, ...]
    parts: tuple[PartResult, ...]
    notes: tuple[str, ...] = ()
    slip: str = ""

    @property
    def score(self) -> float:
        return round(sum(part.points for part in self.parts), 2)

    @property
    def max(self) -> float:
        return round(sum(part.max for part in self.parts), 2)

    def to_json(self) -> dict[str, Any]:
        """The result as JSON data (without the traces)."""
        parts = [part.to_json() for part in self.parts]
        return {
            "exercise": self.exercise,
            "title": self.title,
            "score": self.score,
            "max": self.max,
            "parts": parts,
        }

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        from labkit.authoring.result_view import result_html, result_text

        return {"text/plain": result_text(self), "text/html": result_html(self)}
