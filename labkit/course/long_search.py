"""`labkit audit --right`: the long search for a run in which a correct program fails. It tries the right answers to the
exercises, and the reference protocols."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from labkit.catalogue import holding
from labkit.course.concepts import exercises
from labkit.course.exercise import Build, Part, SearchedPart
from labkit.course.measure import Measure
from labkit.course.trial import Trial, of_exercise, of_protocol
from labkit.errors import LabkitError


class Tried(NamedTuple):
    """What came of one program in one part: the seeds under which it failed or lost points, each with the reason.
    margin: how close it came to losing points, if the part is scored by a figure."""

    program: str
    part: str
    seeds: int
    failures: dict[int, str]
    margin: str = ""


def outcomes(trial: Trial, seeds: Sequence[int]) -> Iterator[Tried]:
    """Try every right program of a trial in every part, under each of these seeds."""
    for name, program in trial.right.items():
        build = trial.build(program)
        for part in trial.exercise.parts:
            if isinstance(part, SearchedPart):  # one search is all
                result = part.judge(build, seeds[:1], trial.exercise.nodes)
                yield Tried(name, part.name, 1, {} if result.passed else {seeds[0]: result.message})
                continue
            yield _tried(name, part, build, seeds)


def _tried(name: str, part: Part, build: Build, seeds: Sequence[int]) -> Tried:
    failures, figures = dict[int, str](), dict[int, float]()

    def noted(seed: int, error: Exception) -> bool:
        failures[seed] = f"the scenario or a rule raises {type(error).__name__}: {error}"
        return True

    for run in part.all_runs(build, seeds, noted):
        if run.violation is not None:
            failures[run.plan.seed] = str(run.violation)
        elif part.measure is not None:
            figures[run.plan.seed] = part.measure.of(run.trace)
    lost, margin = _scored(part.measure, figures, part.runs) if part.measure else ({}, "")
    return Tried(name, part.name, len(seeds), failures | lost, margin)


def _scored(measure: Measure, figures: dict[int, float], runs: int) -> tuple[dict[int, str], str]:
    """Grade every stretch of `runs` runs: an unlucky one weighs far more in a grade than in the mean of all.

    Returns the stretches that lose points, by their first seed, and how the worst one fares."""
    values = list(figures.values())
    grades = {seed: values[first : first + runs] for first, seed in enumerate(figures) if first + runs <= len(values)}
    if not grades:
        return {}, ""
    lost = {seed: measure.sentence(grade) for seed, grade in grades.items() if measure.share(grade) < 1}
    worst = max(map(measure.times, grades.values()))
    return lost, f"at worst {worst:.2f} times the reference's figure, and {measure.full:g} is allowed"


def trials(names: Sequence[str], solutions: Path | None) -> Iterator[tuple[str, Trial]]:
    """What bears these names, or all there is: exercises, and protocols such as "raft-log". An exercise and a protocol
    may share a name. Without solutions, protocols alone. Raises LabkitError if nothing is called so."""
    protocols = [concept.replace("_", "-") for concept in holding("scenarios")]
    labs = () if solutions is None else exercises()
    known = sorted({*labs, *protocols})
    for name in names or known:
        if name not in known:
            what = "no exercise and no protocol" if labs else "no protocol"
            raise LabkitError(f"there is {what} {name!r}; there are: {', '.join(known)}")
        if name in protocols:
            yield f"{name}, the protocol", of_protocol(name.replace("-", "_"))
        if solutions is not None and name in labs:
            if not (solved := solutions / f"{name}.ipynb").exists():
                raise LabkitError(f"{solved} is missing: run this where the course is, or give --solutions")
            yield f"{name}, the exercise", of_exercise(solved)


def report(names: Sequence[str], solutions: Path | None, seeds: Sequence[int]) -> Iterator[tuple[str, bool]]:
    """The lines to print, as they come, each with whether all is well."""
    for name, trial in trials(names, solutions):
        for outcome in outcomes(trial, seeds):
            program = f", “{outcome.program}”" if len(trial.right) > 1 else ""
            where = f"{name}{program}, {outcome.part}"
            margin = f" ({outcome.margin})" if outcome.margin else ""
            yield f"{where}: {len(outcome.failures)} of {outcome.seeds} runs fail{margin}", not outcome.failures
            for seed, why in outcome.failures.items():
                yield f"  seed {seed}: {why}", False
