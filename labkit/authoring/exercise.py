"""`Exercise`: the checks of a lab as data."""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate, pairwise
from typing import Any

from labkit.authoring.earlier_failures import EarlierFailure, judge_again
from labkit.authoring.parts import Adversary, Build, Judge, ModelCheckedPart, Part
from labkit.authoring.python_mistakes import find_mistake, find_shared_state
from labkit.authoring.result import ExerciseResult, PartResult
from labkit.authoring.seeds import seeds_from
from labkit.catalog import CourseError
from labkit.check import Violation
from labkit.cluster import Cluster
from labkit.engine.stdlib.quiet import noticing
from labkit.engine.trace.descriptions import count_of
from labkit.errors import LabkitError
from labkit.explore.scenarios.system_model import SystemModel
from labkit.node import as_node

AnyPart = Part | ModelCheckedPart

# Stands in for the grader's secret in a notebook, so that the further runs cover the same variants
# of a scenario as the grader's do.
PUBLIC_SECRET = "submit"


def builder(find: Callable[[str], Any], first: str) -> Build:
    """Make a cluster factory for a program.

    Args:
        find: Returns the program's class with a given name.
        first: The name of the class for all nodes of a cluster that is given only a size.
    """

    def build(*, nodes: Mapping[str, str] | None = None, **options: Any) -> Cluster:
        if nodes is None:
            cluster = Cluster(as_node(first, find(first)), **options)
        else:
            classes = {node_id: as_node(name, find(name)) for node_id, name in nodes.items()}
            cluster = Cluster(nodes=classes, **options)
        # A learner's program may lack a name that the lab's rules use, and that is no error in the
        # lab. `labkit audit` checks those names against the model answer.
        cluster.trace.programs = ()
        return cluster

    return build


def _copy_part(part: AnyPart, **changes: Any) -> AnyPart:
    """Copy a part with some attributes changed.

    `dataclasses.replace` cannot do this, because `Adversary` has a constructor of its own.
    """
    duplicate = copy.copy(part)
    vars(duplicate).update(changes)  # parts are frozen dataclasses, so `setattr` would fail
    return duplicate


class _PartSoFar:
    """Follows the judging of a part, to have a result if it is interrupted.

    Attributes:
        judge: The judge to use, which reports here too.
    """

    def __init__(self, part: AnyPart, judge: Judge):
        self._part = part
        self._outer_judge = judge
        self._runs = 0
        self._violation: Violation | None = None
        self.judge = replace(judge, progress=self._note_run, alert=self._note_violation)

    def _note_run(self, part: AnyPart, done: int, total: int) -> None:
        self._runs += 1
        self._outer_judge.progress(part, done, total)

    def _note_violation(self, violation: Violation) -> None:
        self._violation = self._violation or violation
        self._outer_judge.alert(violation)

    def result(self) -> PartResult:
        if self._violation is not None:
            message = f"{self._violation.property}: {self._violation.message}"
        elif self._runs:
            message = f"interrupted after {count_of(self._runs, 'run')} without a violation"
        else:
            message = "not checked"
        return PartResult(
            name=self._part.name,
            title=self._part.title,
            points=0,
            max=self._part.points,
            message=message,
            runs=self._runs,
            cause=None if self._violation is None else self._violation.cause,
            status="interrupted",
        )


@dataclass(frozen=True)
class Exercise:
    """The checks of a lab. A lab's `checks.py` defines one, as `exercise`.

    Its rules and scenarios get all values as plain data, so they need not care which classes and
    collections a learner has chosen. A tuple or a set is a list, a member of an enum is its name, a
    dataclass or a message is a dict, and every key is a string.

    Attributes:
        title: The heading of the result.
        nodes: The names that the learner defines: node classes, or plain data in lower case.
        parts: What is judged, in order. The last part is an `Adversary` if the lab is judged by
            simulation.
        budget: The CPU seconds that grading one submission may take. Allow several times what the
            reference answer needs on a slow machine, because a correct answer may send many more
            messages.
        name: The lab's name, which is set when the lab is loaded.
        model: The system model. By default it is the adversary's.

    Raises:
        LabkitError: `nodes` is not a tuple of names, there is no part, two parts have the same
            name, or an `Adversary` is not the last part.
    """

    title: str
    nodes: tuple[str, ...]
    parts: tuple[AnyPart, ...]
    budget: float = 240.0
    name: str = ""
    model: SystemModel | None = None

    def __post_init__(self) -> None:
        if (
            isinstance(self.nodes, str)
            or not self.nodes
            or not all(isinstance(name, str) for name in self.nodes)
        ):
            raise LabkitError(
                f"nodes={self.nodes!r}: pass the names of the learner's classes, such as "
                '("Server",)'
            )

        names = [part.name for part in self.parts]
        if not names or len(set(names)) < len(names):
            raise LabkitError(
                "an exercise needs at least one part, and no two with the same name; it has "
                f"{names}"
            )

        *earlier_parts, last_part = self.parts
        if any(isinstance(part, Adversary) for part in earlier_parts):
            raise LabkitError(
                "the Adversary must be the last part, because the others decide whether it runs"
            )
        if self.model is None and isinstance(last_part, Adversary):
            object.__setattr__(self, "model", last_part.model)

        parts = [
            _copy_part(part, form="plain") if isinstance(part, Part) else part
            for part in self.parts
        ]
        object.__setattr__(self, "parts", tuple(parts))

    @property
    def max(self) -> float:
        """The points for a correct answer."""
        return round(sum(part.points for part in self.parts), 2)

    def part(self, name: str) -> Any:
        """Return the part with this name.

        Raises:
            CourseError: There is no such part.
        """
        for part in self.parts:
            if part.name == name:
                return part
        names = ", ".join(part.name for part in self.parts)
        raise CourseError(f"{self.name} has no part {name!r}; its parts are {names}")

    def only(self, *names: str) -> Exercise:
        """Return a copy with only the named parts, in their original order.

        Raises:
            CourseError: A name is unknown.
        """
        chosen_names = {self.part(name).name for name in names}
        return replace(self, parts=tuple(part for part in self.parts if part.name in chosen_names))

    def scaled(self, total: float) -> Exercise:
        """Return a copy worth `total` points, divided among the parts in the same proportions."""
        if total == self.max or not self.max:
            return self

        # Rounding the running totals, rather than each part, makes the parts add up to `total`.
        running_totals = accumulate((part.points for part in self.parts), initial=0)
        boundaries = [round(points * total / self.max, 2) for points in running_totals]
        parts = []
        for part, (start, end) in zip(self.parts, pairwise(boundaries), strict=True):
            parts.append(_copy_part(part, points=round(end - start, 2)))
        return replace(self, parts=tuple(parts))

    def limited(self, runs: int) -> Exercise:
        """Return a copy in which no part makes more than this many runs."""
        parts = []
        for part in self.parts:
            limits = {}
            if isinstance(part, Part):
                limits["runs"] = min(runs, part.runs)
            if isinstance(part, Adversary):
                limits["strict_runs"] = min(runs, part.strict_runs)
            parts.append(_copy_part(part, **limits))
        return replace(self, parts=tuple(parts))

    def judge(self, build: Build, **options: Any) -> Judge:
        """Make the `Judge` with which the parts judge one program.

        Args:
            build: The program's cluster factory.
            **options: Further fields of `Judge`.
        """
        return Judge(build, nodes=self.nodes, model=self.model, lab=self.name, **options)

    def skipped(self, part: AnyPart, earlier_results: Iterable[PartResult]) -> PartResult | None:
        """Return the result of a part that is skipped, or None if the part must be judged.

        Only the adversary is ever skipped, namely if its classes are known to be incorrect. A
        program that is merely expensive, or that lacks another task, can still earn its points.

        Args:
            part: The next part.
            earlier_results: The results of the parts before it.
        """
        if not isinstance(part, Adversary):
            return None
        for result in earlier_results:
            if result.kind not in ("safety", "liveness"):
                continue
            # Any class in the failing part may be at fault, so the adversary must run them all.
            suspects = self.part(result.name).classes(self.nodes)
            if suspects and suspects <= part.classes(self.nodes):
                return PartResult(
                    name=part.name,
                    title=part.title,
                    points=0,
                    max=part.points,
                    message=f"not run: the part {result.name!r} has already found a violation",
                    runs=0,
                    status="skipped",
                )
        return None

    def evaluate(
        self,
        build: Build,
        seeds: Iterable[int] | None = None,
        *,
        texts: Sequence[str] = (),
        earlier_failures: Mapping[str, Sequence[EarlierFailure]] | None = None,
        is_deep: bool = False,
        finished: Callable[[PartResult], None] = lambda result: None,
        **options: Any,
    ) -> ExerciseResult:
        """Judge a program, part by part. If a learner interrupts that, the result is provisional.

        Args:
            build: The program's cluster factory.
            seeds: The seeds for every part. By default each part uses `range(part.runs)`.
            texts: The program's source, cell by cell. It is searched for common Python mistakes.
            earlier_failures: The failures that each part tries before its seeds, by its name.
            is_deep: Whether each part goes on until it has made as many runs as the grader.
            finished: Called with the result of each part.
            **options: Further fields of `Judge`.

        Raises:
            LabkitError: `seeds` is empty.
        """
        chosen_seeds = None if seeds is None else list(seeds)
        if chosen_seeds == []:
            raise LabkitError("no seeds were given, so there is nothing to judge")

        judge = self.judge(build, **options)
        results: list[PartResult] = []
        for part in self.parts:
            part_seeds: Sequence[int] = chosen_seeds or range(part.runs)
            failures = (earlier_failures or {}).get(part.name, ())
            so_far = _PartSoFar(part, judge)
            try:
                judge.progress(part, 0, len(part_seeds))
                with noticing() as muted:
                    result = self.skipped(part, results)
                    if result is None:
                        result = judge_again(part, so_far.judge, part_seeds, failures)
                    if is_deep and isinstance(part, Part):
                        further = seeds_from(PUBLIC_SECRET, part.name, range(part.further_runs))
                        result = part.judge_further(so_far.judge, further, result)
                finished(result)
            except KeyboardInterrupt:
                if not judge.is_interactive:
                    raise
                results.append(so_far.result())
                results += [_PartSoFar(rest, judge).result() for rest in self.parts[len(results) :]]
                break
            results.append(replace(result, muted=muted))
        return replace(self.result(results, texts), is_scored=chosen_seeds is None)

    def result(self, parts: Sequence[PartResult], texts: Sequence[str] = ()) -> ExerciseResult:
        """Combine the results of the parts.

        Args:
            parts: The result of each part.
            texts: The program's source, cell by cell. It is searched for common Python mistakes.
        """
        result = ExerciseResult(self.name, self.title, self.nodes, tuple(parts))
        failed_parts = [part for part in parts if not (part.passed or part.is_open)]
        failure_messages = " ".join(part.message for part in failed_parts)
        if failure_messages:
            return replace(result, slip=find_mistake(texts, failure_messages))

        if shared_state := find_shared_state(texts):
            warning = (
                f"{shared_state}. The grader runs each node in its own process, so its result may "
                "differ"
            )
            return replace(result, notes=(warning,))
        return result
