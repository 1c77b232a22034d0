"""Audits a lab.

Correct programs must get full marks, and incorrect ones must fail with the expected feedback.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field

import msgspec

from labkit.authoring.failing_seeds import seeds_file, write_seeds
from labkit.authoring.hunts import UNCAUGHT
from labkit.authoring.mutation import REFERENCE, MutationSuite, ProgramFailsToLoad
from labkit.authoring.parts import Adversary, Part
from labkit.authoring.result import PartResult
from labkit.authoring.soak import SoakResult, outcomes
from labkit.authoring.variants import Mutant
from labkit.checkers import Violation
from labkit.checkers.runs.names import Usage, problem_with, recording_usage
from labkit.checkers.runs.vocabulary import read_vocabulary
from labkit.engine.trace.descriptions import count_of
from labkit.errors import LabkitError
from labkit.explore.counterexamples.counterexample import Counterexample
from labkit.explore.runs.experiment import Experiment, Plan
from labkit.explore.runs.properties import Invariant
from labkit.explore.scenarios.assertions import PROPERTY as ASSERTION
from labkit.explore.scenarios.requests import request
from labkit.explore.scenarios.script import Script
from labkit.explore.searches.gaps import shortfalls
from labkit.explore.shrinking.shrinker import SHRINKING_BUDGET
from labkit.node import Node, as_node

# A cheat must be exposed within this many seeds, because the grader does not use many more.
FEW_SEEDS = 4
# With fewer runs, an adversary may miss a bound of its model by chance.
MIN_RUNS_FOR_GAPS = 50


@dataclass
class Audit:
    """The result of auditing one lab.

    Attributes:
        suite: The lab and the programs that it was tested with.
        reference_runs: The number of runs of the reference answer.
        reference_failures: How many of those runs failed.
        passed: The number of correct programs that got full marks.
        caught: The number of mutants that failed with the expected feedback.
        foiled: The number of cheats that earned nothing in the parts that they must lose.
        stub: The points earned by the solution cells as learners receive them.
        seconds: How long the audit took, in real time.
        problems: A sentence for each defect of the lab. It is empty if the lab is sound.
        idle_handlers: A sentence for each handler of a rule that ran for none of the programs. That
            is no defect if the lab shares the rule with a lab in which the handler does run.
    """

    suite: MutationSuite
    reference_runs: int = 0
    reference_failures: int = 0
    passed: int = 0
    caught: int = 0
    foiled: int = 0
    stub: float = 0.0
    seconds: float = 0.0
    problems: list[str] = field(default_factory=list)
    idle_handlers: list[str] = field(default_factory=list)

    def row(self) -> dict[str, str]:
        """Return the lab's row of a table, by heading. A cell with nothing to count is empty."""
        exercise = self.suite.exercise
        return {
            "lab": exercise.name,
            "parts": str(len(exercise.parts)),
            "points": f"{exercise.max:g}",
            "runs that the reference fails": _ratio(self.reference_failures, self.reference_runs),
            "correct pass": _ratio(self.passed, len(self.suite.correct)),
            "mutants explained": _ratio(self.caught, len(self.suite.mutants)),
            "cheats get nothing": _ratio(self.foiled, len(self.suite.cheats)),
            "untouched stub": f"{self.stub:g}",
            "seconds": f"{self.seconds:.0f}",
        }


def _ratio(count: int, total: int) -> str:
    return f"{count} of {total}" if total else ""


def audit(suite: MutationSuite, seeds: range, depth: float = 1.0) -> Audit:
    """Judge all programs of a suite, and report where the lab misjudges them.

    Args:
        suite: The lab and its programs.
        seeds: The seeds for the correct programs. The cheats and the stub get only a few, and for
            each mutant a failing seed is searched for among those of the part.
        depth: Scales the number of the adversary's runs for the correct programs.

    Raises:
        LabkitError: The reference answer lacks a name that the exercise lists in `nodes`.
    """
    _check_nodes(suite)
    start_time = time.perf_counter()
    report = Audit(suite)
    few_seeds = range(min(FEW_SEEDS, len(seeds)))

    with recording_usage() as usage:
        _audit_correct_programs(report, seeds, depth)
        _audit_mutants(report)
        _audit_cheats(report, few_seeds)
        _audit_stub(report, few_seeds)
    _audit_names(report, usage)
    for (title, handler), has_run in usage.handlers.items():
        # A failure of the reference ends its run, perhaps before the handler's turn.
        if not has_run and not report.reference_failures and title != UNCAUGHT.title:
            report.idle_handlers.append(f"the handler {handler} of the rule {title!r} never ran")

    report.seconds = time.perf_counter() - start_time
    return report


def _check_nodes(suite: MutationSuite) -> None:
    with suppress(ProgramFailsToLoad):  # The audit reports that as a problem.
        namespace = suite.namespace(suite.solution)
        for name in suite.exercise.nodes:
            if name not in namespace:
                raise LabkitError(
                    f"{suite.exercise.name}: `nodes` in checks.py lists {name!r}, which your "
                    "solution does not define. Use the same name in both."
                )


def _audit_correct_programs(report: Audit, seeds: range, depth: float) -> None:
    for name in report.suite.correct:
        with _collect_problems(report, f"correct solution “{name}”") as problems:
            for outcome in outcomes(report.suite, name, seeds, depth):
                if name == REFERENCE:
                    report.reference_runs += outcome.runs
                    report.reference_failures += len(outcome.failures)
                    report.problems += _gaps_of_adversary(report.suite, outcome)
                if outcome.failures:
                    first_seed, reason = next(iter(outcome.failures.items()))
                    problems.append(f"fails {outcome.part} with seed {first_seed}: {reason}")
        if not problems:
            report.passed += 1


def _gaps_of_adversary(suite: MutationSuite, outcome: SoakResult) -> list[str]:
    """Say where the adversary's runs of the reference fall short of the lab's system model."""
    part = suite.part(outcome.part)
    if not isinstance(part, Adversary) or outcome.runs < MIN_RUNS_FOR_GAPS:
        return []
    if outcome.failures:  # A run that fails may end early, or be missing from the coverage.
        return []
    assert outcome.coverage is not None
    findings = shortfalls(part.model, outcome.coverage)
    return [f"in the adversary's {outcome.runs} runs, {finding}" for finding in findings]


def _audit_mutants(report: Audit) -> None:
    for name, mutant in report.suite.mutants.items():
        with _collect_problems(report, f"mutant “{name}”") as problems:
            problems.extend(_verdict_problems(report.suite, mutant))
        if not problems:
            report.caught += 1


def _audit_cheats(report: Audit, seeds: range) -> None:
    for name, cheat in report.suite.cheats.items():
        with _collect_problems(report, f"cheat “{name}”") as problems:
            failing_seeds = (report.suite.find_seed(cheat, part) for part in cheat.loses)
            cheat_seeds = {*seeds, *(seed for seed in failing_seeds if seed is not None)}
            result = report.suite.judge(cheat.program, sorted(cheat_seeds), cheat.loses or None)
            for part in result.parts:
                if part.points:
                    problems.append(
                        f"gets {part.points:g} of {count_of(part.max, 'point')} in {part.name}"
                    )
        if not problems:
            report.foiled += 1


def _audit_stub(report: Audit, seeds: range) -> None:
    suite = report.suite
    # A stub that fails to load earns no points, which is as it should be.
    with _collect_problems(report, "the untouched stub") as problems, suppress(ProgramFailsToLoad):
        report.stub = suite.judge(suite.stub, seeds).score
        if report.stub:
            problems.append(f"earns {report.stub:g} of {count_of(suite.exercise.max, 'point')}")


def _audit_names(report: Audit, usage: Usage) -> None:
    """Check the names that the lab's rules and scenarios have used against the model answer."""
    suite = report.suite
    with suppress(ProgramFailsToLoad):  # That is among the problems already.
        namespace = suite.namespace(suite.solution)
        answers = [as_node(name, namespace.get(name)) for name in suite.exercise.nodes]
        classes = [value for value in (*namespace.values(), *answers) if isinstance(value, type)]
        vocabulary = read_vocabulary(tuple(cls for cls in classes if issubclass(cls, Node)))
        for name, user in usage.names.items():
            if problem := problem_with(name, vocabulary):
                report.problems.append(f"{user} uses the {name.sort} {name.text!r}, {problem}")


def refresh_seeds(suite: MutationSuite) -> Iterator[tuple[str, bool]]:
    """Search for the seeds with which a lab's mutants and cheats fail, and save them.

    Yields:
        The lines of a report as they become known, each paired with whether it is good news.
    """
    lab = suite.exercise.name
    seeds = {}
    for name, mutant in (suite.mutants | suite.cheats).items():
        for part in mutant.loses:
            known_seed = suite.known_seed(mutant, part)
            seed = suite.find_seed(mutant, part)
            seeds[name, part] = known_seed if seed is None else seed
            if seed is None:
                yield f"{lab}: “{name}” {_why_not_caught(suite, mutant, part)}", False
            elif seed != known_seed:
                yield f"{lab}: “{name}” now fails {part} with seed {seed}", True
    write_seeds(seeds_file(lab), seeds)


@contextmanager
def _collect_problems(report: Audit, program_name: str) -> Iterator[list[str]]:
    """Provide a list for the problems of one program, and add them to the report afterwards.

    An exception from the program's cells, a scenario or a rule counts as a problem too.
    """
    problems: list[str] = []
    try:
        yield problems
    except ProgramFailsToLoad as error:
        problems.append(f"does not run: {type(error.__cause__).__name__}: {error.__cause__}")
    except Exception as error:
        problems.append(f"cannot be judged: {type(error).__name__}: {error}")
    report.problems += [f"{program_name} {problem}" for problem in problems]


def _verdict_problems(suite: MutationSuite, mutant: Mutant) -> Iterator[str]:
    """Yield what is wrong with the feedback that a learner who wrote this mutant would get."""
    if not mutant.loses and suite.gets_full_marks(mutant.program):
        yield "gets full marks"
    for part in mutant.loses:
        seed = suite.find_seed(mutant, part)
        if seed is None:
            yield _why_not_caught(suite, mutant, part)
            continue
        (result,) = suite.judge(mutant.program, [seed], [part], shrinking=SHRINKING_BUDGET).parts
        counterexample = result.counterexample
        if result.cause is None and suite.judge(mutant.program, parts=[part]).parts[0].passed:
            # A measure scores all of a part's runs together, so one bad run may cost nothing.
            yield f"passes {part}, although its run with seed {seed} alone would lose points"
        elif not mutant.is_expected(part, result.cause):
            yield _wrong_cause(mutant, result)
        elif counterexample is not None and not reference_passes(suite, part, counterexample):
            yield f"gets a counterexample in {part} that the reference also fails"
        elif counterexample is not None and lacks_evidence(suite, part, counterexample.violation):
            yield (
                f"violates {counterexample.violation.property!r} in {part}, but that rule cites no "
                "evidence. Add some, as in Violation(text, evidence=[cite(step, fact)])"
            )


def _why_not_caught(suite: MutationSuite, mutant: Mutant, part: str) -> str:
    """Say what becomes of a mutant that fails as expected with none of a part's seeds."""
    (result,) = suite.judge(mutant.program, parts=[part]).parts
    if result.passed:
        return f"passes {part} in all of its {count_of(suite.part(part).runs, 'run')}"
    if mutant.is_expected(part, result.cause):
        return (
            f"gets {result.points:g} of {count_of(result.max, 'point')} in {part}: “{result.told}”"
        )
    return _wrong_cause(mutant, result)


def _wrong_cause(mutant: Mutant, result: PartResult) -> str:
    expected = mutant.loses[result.name]
    return f"gets {result.cause} in {result.name} instead of {expected}: “{result.told}”"


def lacks_evidence(suite: MutationSuite, part: str, violation: Violation) -> bool:
    """Return whether a violation in a simulated part has no evidence that its rule has cited."""
    judged_part = suite.part(part)
    if not isinstance(judged_part, Part):
        return False
    # An assertion or an invariant has no means of citing a step.
    invariants = [rule.__name__ for rule in judged_part.rules if isinstance(rule, Invariant)]
    if violation.property in (ASSERTION, *invariants):
        return False
    return all(fact.is_inferred for fact in violation.evidence)


def reference_passes(suite: MutationSuite, part: str, counterexample: Counterexample) -> bool:
    """Return whether the reference answer passes the run of a part's counterexample."""
    judged_part = suite.part(part)
    try:
        if isinstance(judged_part, Part):
            # The generated test would go on to a whole search.
            experiment = judged_part.experiment(suite.build(suite.solution))
            plan = _for_program(counterexample.run.plan, experiment)
            return experiment.run(plan).violation is None
        exec(counterexample.as_test(), suite.namespace(suite.solution))
    except AssertionError, LabkitError, msgspec.ValidationError:
        return False
    return True


def _for_program(plan: Plan, experiment: Experiment) -> Plan:
    """Return a plan whose requests are in the message classes of an experiment's program."""
    if plan.script is None:
        return plan
    cluster = experiment.make(plan.seed)
    requests = []
    for original in plan.script.requests:
        message = original.message
        # A field that only the other program has is at its default.
        fields = {
            field.name: msgspec.to_builtins(getattr(message, field.name))
            for field in msgspec.structs.fields(message)
            if getattr(message, field.name) != field.default
        }
        message_class = type(request(cluster, type(message).__name__, **fields))
        requests.append(original._replace(message=msgspec.convert(fields, message_class)))
    return plan._replace(script=Script(requests, plan.script.seconds))
