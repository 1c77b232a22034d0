"""Audits a lab: correct programs must get full marks, and incorrect ones must fail with the
expected feedback.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field

from labkit.authoring.failures import THOROUGH_SHRINKING
from labkit.authoring.mutation import REFERENCE, MutationSuite, ProgramFailsToLoad
from labkit.authoring.result import Failure
from labkit.authoring.soak import outcomes
from labkit.authoring.variants import Mutant
from labkit.errors import LabkitError

FEW_SEEDS = 4  # must be enough to expose a cheat: the grader uses more, but not many more
HEAD = (
    "lab",
    "parts",
    "points",
    "runs that the reference fails",
    "correct pass",
    "mutants explained",
    "cheats get nothing",
    "untouched stub",
    "seconds",
)


@dataclass
class Audit:
    """The result of auditing one lab. `problems` is empty if the lab is sound."""

    suite: MutationSuite
    reference_runs: int = 0
    reference_failures: int = 0
    passed: int = 0
    caught: int = 0
    foiled: int = 0
    stub: float = 0.0
    seconds: float = 0.0
    problems: list[str] = field(default_factory=list)

    def row(self) -> tuple[str, ...]:
        """The lab's row under `HEAD`."""
        suite = self.suite
        exercise = self.suite.exercise
        counts = (
            (self.reference_failures, self.reference_runs),
            (self.passed, len(suite.correct)),
            (self.caught, len(suite.mutants)),
            (self.foiled, len(suite.cheats)),
        )
        shares = (f"{some} of {total}" for some, total in counts)
        size = str(len(exercise.parts)), f"{exercise.max:g}"
        return exercise.name, *size, *shares, f"{self.stub:g}", f"{self.seconds:.0f}"


def audit(suite: MutationSuite, seeds: range, depth: float = 1.0) -> Audit:
    """Judge the correct programs as `outcomes` does, each mutant under its own seed, and the cheats
    and the stub under a few seeds.
    """
    began = time.perf_counter()
    found = Audit(suite)
    few = range(min(FEW_SEEDS, len(seeds)))
    for name in suite.correct:
        with _program(found, f"correct solution “{name}”") as problems:
            for outcome in outcomes(suite, name, seeds, depth):
                if name == REFERENCE:
                    found.reference_runs += outcome.runs
                    found.reference_failures += len(outcome.failures)
                for seed, why in list(outcome.failures.items())[:1]:
                    problems.append(f"fails {outcome.part} with seed {seed}: {why}")
        found.passed += not problems
    for name, mutant in suite.mutants.items():
        with _program(found, f"mutant “{name}”") as problems:
            problems += _unexplained(suite, mutant)
        found.caught += not problems
    for name, cheat in suite.cheats.items():
        with _program(found, f"cheat “{name}”") as problems:
            parts = suite.judge(
                cheat.program, sorted({cheat.seed, *few}), cheat.loses or None
            ).parts
            problems += [
                f"gets {part.points:g} of {part.max:g} points in {part.name}"
                for part in parts
                if part.points
            ]
        found.foiled += not problems
    # then it gets 0
    with _program(found, "the untouched stub") as problems, suppress(ProgramFailsToLoad):
        found.stub = suite.judge(suite.stub, few).score
        if found.stub:
            problems.append(f"earns {found.stub:g} of {suite.exercise.max:g} points")
    found.seconds = time.perf_counter() - began
    return found


@contextmanager
def _program(found: Audit, name: str) -> Iterator[list[str]]:
    """Collects the problems of one program, including an error in its cells, in a scenario or in a
    rule.
    """
    problems: list[str] = []
    try:
        yield problems
    except ProgramFailsToLoad as error:
        problems.append(f"does not run: {type(error.__cause__).__name__}: {error.__cause__}")
    except Exception as error:
        problems.append(f"cannot be judged: {type(error).__name__}: {error}")
    found.problems += [f"{name} {problem}" for problem in problems]


def _unexplained(suite: MutationSuite, mutant: Mutant) -> Iterator[str]:
    """What is wrong with the verdict that the author of this mutant would see in a handout."""
    if not mutant.loses and suite.gets_full_marks(mutant.program):
        yield "gets full marks"
    for part in mutant.loses:
        (result,) = suite.judge(
            mutant.program, [mutant.seed], [part], shrinking=THOROUGH_SHRINKING
        ).parts
        if result.passed:
            yield f"passes {part} with seed {mutant.seed}"
        elif not mutant.is_expected(part, result.cause):
            yield f"gets {result.cause} in {part} instead of {mutant.loses[part]}: “{result.told}”"
        elif result.failure is not None and not reference_passes(suite, result.failure):
            yield f"gets a counterexample in {part} that the reference also fails"


def reference_passes(suite: MutationSuite, failure: Failure) -> bool:
    """Whether the reference answer passes the test that reproduces this failure."""
    try:
        exec(failure.test, suite.namespace(suite.solution))
    except (AssertionError, LabkitError):
        return False
    return True
