"""What came of an exercise, part by part, with the run that shows why a part failed."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from labkit.engine.faults import Faults


@dataclass(frozen=True)
class Failure:
    """A small run that breaks a property: how to make it again, what happens in it, and its picture up to the
    violation. `before` is how many steps the run had before it was made small; `test` is the run as a Python test;
    `hint` is what to do about it, for those who ask."""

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
    found: str = ""  # how it was found, if not by making runs
    hint: str = ""

    def to_json(self) -> dict[str, Any]:
        """All but the trace, as JSON data."""
        names = (
            "property", "message", "hint", "seed", "members", "seconds", "seq", "time", "before", "differs", "test",
        )  # fmt: skip
        lists = {"nodes": list(self.nodes), "steps": [list(step) for step in self.steps]}
        return {name: getattr(self, name) for name in names} | lists | {"found": self.found, "faults": str(self.faults)}


@dataclass(frozen=True)
class PartResult:
    """What came of a part: `points` of `max`, and the smallest failing run found if there was one.

    repeated: the seed of a run that fails for the same cause as an earlier part, and so is not shown again."""

    name: str
    title: str
    points: float
    max: float
    message: str
    runs: int
    failure: Failure | None = None
    repeated: int | None = None

    @property
    def seed(self) -> int | None:
        """The seed of a failing run, if there is one."""
        return self.repeated if self.failure is None else self.failure.seed

    @property
    def passed(self) -> bool:
        return self.points == self.max

    @property
    def told(self) -> str:
        """All that a learner can read about it, the hint included."""
        return f"{self.message}. {self.failure.hint}" if self.failure is not None else self.message

    def to_json(self) -> dict[str, Any]:
        names = ("name", "title", "points", "max", "passed", "message", "runs")
        failure = None if self.failure is None else self.failure.to_json()
        return {name: getattr(self, name) for name in names} | {"failure": failure}


@dataclass(frozen=True)
class ExerciseResult:
    """What came of an exercise, part by part. `kept` says what became of a program that passes."""

    exercise: str
    title: str
    nodes: tuple[str, ...]
    parts: tuple[PartResult, ...]
    kept: str = ""

    @property
    def score(self) -> float:
        return round(sum(part.points for part in self.parts), 2)

    @property
    def max(self) -> float:
        return round(sum(part.max for part in self.parts), 2)

    def to_json(self) -> dict[str, Any]:
        """The result as JSON data (without the traces)."""
        parts = [part.to_json() for part in self.parts]
        return {"exercise": self.exercise, "title": self.title, "score": self.score, "max": self.max, "parts": parts}

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        from labkit.authoring.result_view import result_html, result_text

        return {"text/plain": result_text(self), "text/html": result_html(self)}
