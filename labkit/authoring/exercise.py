"""`Exercise`: the checks of a lab as data."""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate, pairwise
from typing import Any

from labkit.authoring.parts import Adversary, Build, Judge, ModelCheckedPart, Part
from labkit.authoring.python_mistakes import find_mistake, find_shared_state
from labkit.authoring.result import ExerciseResult, PartResult
from labkit.authoring.system_model import SystemModel
from labkit.catalog import CourseError
from labkit.cluster import Cluster
from labkit.errors import LabkitError
from labkit.node import as_node

AnyPart = Part | ModelCheckedPart


def builder(find: Callable[[str], Any], first: str) -> Build:
    """A cluster factory that looks up classes with `find(name)`.

    Given only a size, it uses the class `first`.
    """

    def build(*, nodes: Mapping[str, str] | None = None, **options: Any) -> Cluster:
        if nodes is None:
            return Cluster(as_node(first, find(first)), **options)
        return Cluster(
            nodes={id: as_node(name, find(name)) for id, name in nodes.items()}, **options
        )

    return build


def skipped(part: AnyPart, earlier: Iterable[PartResult]) -> PartResult | None:
    """The result of the adversary if one of the earlier results violates a rule; None if the part
    is to be judged.
    """
    failed = next((result for result in earlier if result.cause is not None), None)
    if failed is None or not isinstance(part, Adversary):
        return None
    message = (
        f"not run: this part runs only if no other part finds a violation, and {failed.name!r} "
        "found one"
    )
    return PartResult(part.name, part.title, 0, part.points, message, 0, status="skipped")


@dataclass(frozen=True)
class Exercise:
    """The checks of a lab. A lab's `checks.py` defines one, as `exercise`.

    title: the heading of the result. nodes: the names that the learner defines: node classes, or
    plain data in lower case. parts: what is judged, in order; the last is an `Adversary` if the lab
    is judged by simulation. name: the lab's name, set by `load`. budget: the CPU seconds that
    grading one submission may take. Allow several times what the reference answer needs on a slow
    machine, because a correct answer may send many more messages. model: the system model; by
    default the adversary's. Raises `LabkitError` if `nodes` is not a tuple of names, there is no
    part, or two parts have the same name.
    """

    title: str
    nodes: tuple[str, ...]
    parts: tuple[AnyPart, ...]
    budget: float = 240.0
    name: str = ""
    model: SystemModel | None = None  # by default the adversary's

    def __post_init__(self) -> None:
        if (
            isinstance(self.nodes, str)
            or not self.nodes
            or not all(isinstance(name, str) for name in self.nodes)
        ):
            raise LabkitError(
                f'nodes={self.nodes!r}: pass the names of the learner\'s classes, such as ("Server",)'
            )
        names = [part.name for part in self.parts]
        if not names or len(set(names)) < len(names):
            raise LabkitError(
                "an exercise needs at least one part, and no two with the same name; it has "
                f"{names}"
            )
        if any(isinstance(part, Adversary) for part in self.parts[:-1]):
            raise LabkitError(
                "the Adversary must be the last part, because it runs only if the others pass"
            )
        if self.model is None and isinstance(last := self.parts[-1], Adversary):
            object.__setattr__(self, "model", last.model)

    @property
    def max(self) -> float:
        """The points for a correct answer."""
        return round(sum(part.points for part in self.parts), 2)

    def part(self, name: str) -> Any:
        """The part with this name. Raises `CourseError`, listing the parts, if there is none."""
        for part in self.parts:
            if part.name == name:
                return part
        raise CourseError(
            f"{self.name} has no part {name!r}; its parts are "
            f"{', '.join(one.name for one in self.parts)}"
        )

    def only(self, *names: str) -> Exercise:
        """This exercise with only the parts that have these `names`.

        Raises `CourseError` for an unknown name.
        """
        chosen = [self.part(name) for name in names]
        return replace(
            self, parts=tuple(part for part in self.parts if any(part is one for one in chosen))
        )

    def scaled(self, total: float) -> Exercise:
        """This exercise with `total` points, divided among the parts in the same proportions, to
        two decimals.
        """
        if total == self.max or not self.max:
            return self
        ends = [
            round(end * total / self.max, 2)
            for end in accumulate((part.points for part in self.parts), initial=0)
        ]
        parts = tuple(map(copy.copy, self.parts))
        for part, (start, end) in zip(parts, pairwise(ends), strict=True):
            vars(part)["points"] = round(end - start, 2)
        return replace(self, parts=parts)

    def judge(self, build: Build, **options: Any) -> Judge:
        """The `Judge` of the program behind the cluster factory `build`.

        options: further fields of `Judge`.
        """
        return Judge(build, self.nodes, self.model, self.name, **options)

    def evaluate(
        self,
        build: Build,
        seeds: Iterable[int] | None = None,
        *,
        texts: Sequence[str] = (),
        **options: Any,
    ) -> ExerciseResult:
        """Judge the program behind the cluster factory `build`, part by part.

        Raises `LabkitError` if `seeds` is empty.

        seeds: used for every part; by default `range(part.runs)`. texts: the program's source,
        searched for Python mistakes. options: fields of `Judge`.
        """
        chosen: Sequence[int] | None = None if seeds is None else list(seeds)
        if chosen == []:
            raise LabkitError("no seeds were given, so there is nothing to judge")
        judge = self.judge(build, **options)
        results: list[PartResult] = []
        for part in self.parts:
            judge.progress(part, 0, len(chosen or range(part.runs)))
            results.append(skipped(part, results) or part.judge(judge, chosen or range(part.runs)))
        return self.result(results, texts)

    def result(self, parts: Sequence[PartResult], texts: Sequence[str] = ()) -> ExerciseResult:
        """The result with these parts.

        texts: the program's source, searched for Python mistakes.
        """
        failures = " ".join(part.message for part in parts if not part.passed)
        slip = find_mistake(texts, failures) if failures else ""
        shared = "" if failures else find_shared_state(texts)
        notes = (
            f"{shared}. The grader runs each node in its own process, so its result may differ",
        ) * bool(shared)
        return ExerciseResult(
            self.name, self.title, self.nodes, tuple(parts), notes=notes, slip=slip
        )

    def limited(self, runs: int) -> Exercise:
        """This exercise with at most this many runs in each part."""
        parts = tuple(map(copy.copy, self.parts))
        for part in parts:
            vars(part).update(
                {
                    name: min(runs, vars(part)[name])
                    for name in {"runs", "strict_runs"} & {*vars(part)}
                }
            )
        return replace(self, parts=parts)
