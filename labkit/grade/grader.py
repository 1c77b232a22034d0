"""Grades one submission: assembles its program, runs it under the referee, and records the result."""

import functools
import hashlib
import json
import os
import time
from collections.abc import Sequence
from dataclasses import dataclass

import labkit
from labkit.authoring.exercise import Exercise
from labkit.authoring.labs import load, reference_source, version
from labkit.authoring.parts import RUNS_VARIABLE, Adversary
from labkit.authoring.result import ExerciseResult, Failure, PartResult
from labkit.catalog import CourseError, Lab, current_course
from labkit.catalog.stock import library_files
from labkit.course.program import Program, saved_program
from labkit.grade import similarity
from labkit.grade.budget import Budget, BudgetSpent, SubmissionLimits
from labkit.grade.grades import UNSCORED, Counterexample, Evidence, Job, PartGrade, Result, Verdict
from labkit.grade.processes import Child, LoadError, SubmissionError
from labkit.grade.program import EARLIER
from labkit.grade.referee import Referee
from labkit.grade.sandbox import Sandbox

SOURCE_LIMIT = 500_000  # characters of a program


@dataclass
class Outcome:
    """What running a program has shown."""

    status: str
    message: str
    result: ExerciseResult | None = None
    traceback: str = ""
    printed: Sequence[str] = ()
    events: int = 0
    notes: Sequence[str] = ()
    cpu: float = 0.0  # seconds of processor time
    seeds: Sequence[int] = ()
    strict_runs: int = 0
    search_runs: int = 0


@functools.cache
def labkit_version() -> str:
    """Labkit's version number with a digest of its Python files, so that every change counts."""
    digest = hashlib.sha256()
    for file in (file for name, file in sorted(library_files().items()) if name.endswith(".py")):
        digest.update(file.read_bytes().replace(b"\r\n", b"\n"))
    return f"{labkit.__version__}+{digest.hexdigest()[:8]}"


def lab_version(lab: str) -> str:
    """All code that the grades of a lab depend on, as a short text."""
    return f"labkit {labkit_version()}, lab {version(lab)}"


def lowered_runs(runs: int | None) -> str:
    """A warning if `--seeds` or the environment limits the runs; otherwise ""."""
    variable = os.environ.get(RUNS_VARIABLE)
    causes = [f"--seeds {runs}"] * (runs is not None) + [f"{RUNS_VARIABLE}={variable}"] * bool(
        variable
    )
    return (
        f"the runs were limited by {' and '.join(causes)}, so this grade is provisional"
        if causes
        else ""
    )


def earlier_answers(lab: Lab) -> list[tuple[str, str]]:
    """The course's answers to the labs that this one builds on, as cells.

    Raises `CourseError` if one is missing.
    """
    found = []
    for earlier in current_course().prerequisites(lab):
        if not earlier.solved.is_file():
            raise CourseError(
                f"{earlier.solved} is missing, and {lab.name} is graded on the course's answer to "
                f"{earlier.name}. Grade in the instructor's copy of the course, or name it with "
                "--course."
            )
        found.append((f"{EARLIER}{earlier.name}", reference_source(earlier)))
    return found


def graded_program(exercise: Exercise, notebook: dict[str, object]) -> Program:
    """The program in a saved notebook, after the course's answers to earlier labs.

    Raises `CourseError`.
    """
    lab = current_course().lab(exercise.name)
    program = saved_program(lab, exercise.nodes, notebook)
    earlier = earlier_answers(lab)
    program.cells[:0] = earlier
    program.given += [name for name, _ in earlier]
    return program


def grade(job: Job, where: Sandbox, limits: SubmissionLimits | None = None) -> Result:
    """Grade a submission.

    Its errors and those of the lab become a status; those of the machine are raised.
    """
    began = time.monotonic()
    try:
        exercise = load(job.lab) if job.runs is None else load(job.lab).limited(job.runs)
        program = graded_program(exercise, job.notebook)
    except CourseError as error:
        return Result(Verdict(status="lab error", message=str(error).rstrip(".")))
    outcome = _without_running(exercise, program) or run(
        exercise, program, where, job.secret, limits
    )
    result = outcome.result
    unreached = [
        PartGrade(part.name, part.title, 0, part.points, False, "not reached")
        for part in exercise.parts
    ]
    missing = [
        f"the notebook does not define {name}" for name in program.missing if result is not None
    ]
    verdict = Verdict(
        status=outcome.status,
        message=outcome.message,
        max=exercise.max,
        score=None if outcome.status in UNSCORED else 0.0 if result is None else result.score,
        notes=[
            *filter(None, [lowered_runs(job.runs)]),
            *missing,
            *program.objections,
            *program.notes,
            *outcome.notes,
        ],
        ambiguous=program.ambiguous or bool(program.objections),
        ran=result is not None,
        parts=unreached if result is None else [_part_grade(part) for part in result.parts],
        events=outcome.events,
        seconds=round(time.monotonic() - began, 3),
        cpu=round(outcome.cpu, 3),
        sandbox=where.name,
        secret=job.secret,
        seeds=list(outcome.seeds),
        strict_runs=outcome.strict_runs,
        search_runs=outcome.search_runs,
        provisional=bool(lowered_runs(job.runs)),
        version=lab_version(job.lab),
    )
    code = [
        (name, source[:SOURCE_LIMIT]) for name, source in program.cells if name not in program.given
    ]
    failures = {
        part.name: _counterexample(part.failure)
        for part in (result.parts if result else ())
        if part.failure
    }
    evidence = Evidence(
        title=exercise.title,
        code=code,
        counterexamples=failures,
        slip=result.slip if result else "",
        traceback=outcome.traceback,
        printed=list(outcome.printed),
    )
    return Result(verdict, evidence, similarity.tokens(source for _, source in code))


def _without_running(exercise: Exercise, program: Program) -> Outcome | None:
    if len(program.missing) == len(exercise.nodes):
        absent = f"the notebook does not define {' or '.join(program.missing)}"
        return Outcome("wrong" if program.ambiguous else "unreadable", absent)
    if sum(map(len, program.own)) > SOURCE_LIMIT:
        return Outcome("unreadable", f"the answer is longer than {SOURCE_LIMIT:,} characters")
    return None


def _part_grade(part: PartResult) -> PartGrade:
    points = None if part.status in UNSCORED else part.points
    return PartGrade(
        part.name,
        part.title,
        points,
        part.max,
        part.passed,
        part.message,
        part.seed,
        part.status,
        part.cause,
    )


def _counterexample(failure: Failure) -> Counterexample:
    document = json.dumps(failure.document, separators=(",", ":"))
    return Counterexample(
        failure.property, failure.statement, failure.message, failure.hint, failure.test, document
    )


def run(
    exercise: Exercise,
    program: Program,
    where: Sandbox,
    secret: str,
    limits: SubmissionLimits | None = None,
) -> Outcome:
    """Judge the program in the sandbox, in bounded time and memory.

    Points earned before a limit is hit are kept.
    """
    budget = Budget(limits or SubmissionLimits(cpu=exercise.budget))
    try:
        with budget.enforced(), Referee(exercise, program, where, secret, budget) as referee:
            referee.judge()
    except LoadError as error:
        return _broken_given_code(program, where) or Outcome(
            "wrong", f"its cells do not run: {error}", traceback=error.traceback
        )
    except (SubmissionError, BudgetSpent) as error:
        return Outcome(error.status, f"while its cells ran, {error.detail}")
    status, message = _summary(referee)
    result = exercise.result(referee.results, program.own)
    return Outcome(
        status,
        message,
        result,
        printed=referee.printed,
        events=referee.events,
        notes=referee.notes,
        cpu=budget.cpu + budget.uncharged,
        seeds=referee.seeds,
        strict_runs=referee.results[-1].runs if isinstance(exercise.parts[-1], Adversary) else 0,
        search_runs=referee.searched,
    )


def _broken_given_code(program: Program, where: Sandbox) -> Outcome | None:
    """The outcome if the course's own cells fail without the student's."""
    given = [(name, source) for name, source in program.cells if name in program.given]
    try:
        with Child(given, (), where, given=program.given) as child:
            child.load()
    except LoadError as error:
        return Outcome(
            "lab error", f"the lab's given code does not run: {error}", traceback=error.traceback
        )
    return None


def _summary(referee: Referee) -> tuple[str, str]:
    """The status and the message of a grade.

    A part without a score decides the status, or else the first problem.
    """
    results = referee.results
    failed = [part.title for part in results if not (part.passed or part.status)]
    told = [f"{len(failed)} of {len(results)} parts fail: {'; '.join(failed)}"] * bool(failed)
    told += [f"the part {part.name!r} was skipped" for part in results if part.status == "skipped"]
    unscored = [
        problem for status in UNSCORED for problem in referee.problems if problem[0] == status
    ]
    if referee.problems:
        status, reason = (unscored or referee.problems)[0]
        return status, "; ".join([reason, *told])
    return ("wrong", "; ".join(told)) if told else ("ok", "every part passes")
