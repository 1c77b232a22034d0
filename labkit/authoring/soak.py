"""Long searches for a run in which a correct program loses points, or seeds under which an
incorrect one keeps them.
"""

from __future__ import annotations

import traceback
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from labkit.authoring.measure import Measure
from labkit.authoring.mutation import MutationSuite
from labkit.authoring.parts import Adversary, Build, ModelCheckedPart, Part
from labkit.authoring.system_model import SystemModel

# between the seeds of two classes: a multiple of every number up to 7, as scenarios take turns
STRIDE = 420_000


class Outcome(NamedTuple):
    """The result of one program in one part.

    failures: why it failed, was undecided or lost points, by seed. margin: how close it came to
    losing points, if the part has a measure.
    """

    part: str
    runs: int
    failures: dict[int, str]
    margin: str = ""


def outcomes(
    suite: MutationSuite, name: str, seeds: range, depth: float = 1.0
) -> Iterator[Outcome]:
    """Run the correct program with this name under these seeds in every scripted part, and under
    `depth` times the notebook's number of seeds, from the same first one on, in the adversary.
    """
    build = suite.build(suite.correct[name])
    exercise = suite.exercise
    for part in exercise.parts:
        if isinstance(part, ModelCheckedPart):  # one search covers everything
            result = part.judge(exercise.judge(build), seeds[:1])
            yield Outcome(part.name, 1, {} if result.passed else {seeds[0]: result.message})
        else:
            deep = range(seeds.start, seeds.start + round(depth * part.runs))
            yield _simulated(
                part, build, deep if isinstance(part, Adversary) else seeds, exercise.model
            )


def _simulated(
    part: Part, build: Build, seeds: Sequence[int], model: SystemModel | None
) -> Outcome:
    failures: dict[int, str] = {}
    figures: dict[int, float] = {}
    remaining = list(seeds)
    while remaining:
        try:
            for run in part.all_runs(build, tuple(remaining)):
                forbidden = (
                    {kind for fault in run.faults for kind in model.forbids(fault)} if model else ()
                )
                if run.violation is not None or run.undecided:
                    failures[run.plan.seed] = str(run.violation or f"undecided: {run.undecided}")
                elif forbidden:
                    failures[run.plan.seed] = (
                        "the system model does not allow these faults: "
                        f"{', '.join(sorted(forbidden))}"
                    )
                elif part.measure is not None:
                    figures[run.plan.seed] = part.measure.of(run.trace)
                del remaining[0]
        except Exception as error:
            failures[remaining.pop(0)] = (
                f"the scenario or a rule raises {type(error).__name__}: {error}{_place(error)}"
            )
    lost, margin = _scored(part.measure, figures, part.runs) if part.measure else ({}, "")
    return Outcome(part.name, len(seeds), failures | lost, margin)


def _place(error: BaseException) -> str:
    """The last line of a lab's own files in the traceback of an exception or of its cause, if there
    is one.
    """
    frames = traceback.extract_tb((error.__cause__ or error).__traceback__)
    own = [frame for frame in frames if Path(frame.filename).parent.parent.name == "exercises"]
    return f" ({own[-1].filename}, line {own[-1].lineno})" if own else ""


def _scored(measure: Measure, figures: dict[int, float], runs: int) -> tuple[dict[int, str], str]:
    """Grade every stretch of `runs` runs: an unlucky one weighs far more in a grade than in the
    mean of all.

    Returns the stretches that lose points, by their first seed, and how the worst one fares.
    """
    values = list(figures.values())
    grades = {
        seed: values[first : first + runs]
        for first, seed in enumerate(figures)
        if first + runs <= len(values)
    }
    if not grades:
        return {}, ""
    lost = {
        seed: measure.sentence(grade) for seed, grade in grades.items() if measure.share(grade) < 1
    }
    worst = max(map(measure.times, grades.values()))
    return lost, f"at worst {worst:.2f} times the reference value; the limit is {measure.full:g}"


def false_positives(suite: MutationSuite, seeds: range, depth: float) -> Iterator[tuple[str, bool]]:
    """The lines of a report on the correct programs, as they become known, each paired with whether
    it is good news.
    """
    for name in suite.correct:
        for outcome in outcomes(suite, name, seeds, depth):
            margin = f" ({outcome.margin})" if outcome.margin else ""
            counts = f"{len(outcome.failures)} of {outcome.runs} runs fail"
            yield (
                f"{suite.exercise.name}, {name}, {outcome.part}: {counts}{margin}",
                not outcome.failures,
            )
            for seed, why in outcome.failures.items():
                yield f"  seed {seed}: {why}", False


def false_negatives(suite: MutationSuite, classes: range) -> Iterator[tuple[str, bool]]:
    """A report like `false_positives` on the mutants and cheats, judged with the seeds of several
    classes.

    A notebook always uses the same seeds, so a lab may catch a mutant under those alone; the grader
    uses secret ones.
    """
    lab = suite.exercise.name
    wrong = suite.mutants | suite.cheats
    escapes = 0
    for name, mutant in wrong.items():
        if lucky := sum(
            suite.gets_full_marks(mutant.program, (1 + one) * STRIDE, mutant.loses)
            for one in classes
        ):
            escapes += lucky
            yield (
                f"{lab}: “{name}” gets full marks with the seeds of {lucky} of {len(classes)} "
                "classes",
                False,
            )
    yield (
        f"{lab}: {escapes} of {len(wrong) * len(classes)} incorrect submissions get full marks",
        not escapes,
    )
