"""Grades one submission: reads the notebook, runs it under the referee, and produces a grade and a feedback page."""

import contextlib
import io
import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import msgspec

import labkit
from labkit.authoring.exercise import Exercise
from labkit.authoring.labs import load, version
from labkit.authoring.result import ExerciseResult, PartResult
from labkit.authoring.seeds import Draw, Seeds
from labkit.catalog import CourseError, current_course
from labkit.errors import BudgetExceeded, LabkitError
from labkit.grade import feedback, submission
from labkit.grade.budget import Budget, BudgetSpent, SubmissionLimits
from labkit.grade.gradebook import Grade, PartGrade, key
from labkit.grade.processes import LoadError, SubmissionError
from labkit.grade.referee import Referee, SearchRefuted
from labkit.grade.sandbox import Sandbox, SandboxError

GRADER = "6"  # raise it when grades of the same notebook may come out otherwise


@dataclass(frozen=True)
class Submission:
    """One submission to grade, for one exercise."""

    entry: submission.Entry
    exercise: str | None  # None: the one that the notebook names


@dataclass
class Outcome:
    """The result of running a submission, from which its `Grade` is made."""

    status: str
    message: str
    result: ExerciseResult | None = None
    traceback: str = ""
    printed: Sequence[str] = ()
    events: int = 0
    notes: Sequence[str] = ()
    cpu: float = 0.0  # seconds of processor time


def fingerprint(task: Submission, seeds: Seeds) -> str:
    """A digest of all that the grade of this task depends on."""
    try:
        data, notebook = submission.read(task.entry)
    except submission.NotGradable as error:
        return key(str(error), GRADER)
    name = task.exercise or submission.exercise_of(notebook) or ""
    if not _is_lab(name):
        return key(data, name, GRADER)
    return key(data, name, handed_out(name), version(name), str(_draw(task, name, seeds)), labkit.__version__, GRADER)


def grade(
    task: Submission, where: Sandbox, seeds: Seeds, *, limits: SubmissionLimits | None = None,
    outcome: Outcome | None = None,
) -> tuple[Grade, str]:  # fmt: skip
    """Return a submission's grade and feedback page; its errors become a status. A given `outcome` replaces the run."""
    began = time.monotonic()
    entry = task.entry
    made = Grade(student=entry.student, submission=entry.place, exercise=task.exercise or "", sandbox=where.name)
    made.key = fingerprint(task, seeds)
    exercise: Exercise | None = None
    try:
        _, notebook = submission.read(entry)
        made.exercise = _exercise_name(task, notebook)
        exercise = load(made.exercise)
        made.max = exercise.max
        program = submission.program(msgspec.json.decode(handed_out(made.exercise)), notebook)
        made.notes = program.notes
        made.seeds, made.spot = draw = _draw(task, made.exercise, seeds)
        made.version = f"labkit {labkit.__version__}, exercise {version(exercise.name)}"
        outcome = outcome or run(exercise, program, where, draw, limits)
        made.notes += outcome.notes
        made.cpu = round(outcome.cpu, 3)
    except submission.NotGradable as error:
        outcome = Outcome(error.status, str(error))
    made.status, made.message = outcome.status, outcome.message
    made.printed, made.events = list(outcome.printed), outcome.events
    if outcome.result is not None:
        made.score = outcome.result.score
        made.parts = [
            PartGrade(p.name, p.title, p.points, p.max, p.passed, p.message, p.seed) for p in outcome.result.parts
        ]
    elif exercise is not None:
        made.parts = [PartGrade(part.name, part.title, 0, part.points, False, "not reached") for part in exercise.parts]
    made.seconds = round(time.monotonic() - began, 3)
    return made, feedback.page(made, exercise, outcome.result, outcome.traceback)


def handed_out(name: str) -> bytes:
    """A lab's notebook as students get it, which supplies the given cells.

    Raises `CourseError` if that is missing, or the answer to an earlier lab that grading needs.
    """
    course = current_course()
    lab = course.lab(name)
    if not lab.notebook.is_file():
        raise CourseError(f"{lab.notebook} is missing. Run `labkit release` to generate it.")
    for earlier in course.prerequisites(lab):
        if not earlier.solved.is_file():
            raise CourseError(
                f"{earlier.solved} is missing, and {name} is graded on the course's answer to {earlier.name}. Grade "
                "in the instructor's copy of the course, or name it with --course."
            )
    return lab.notebook.read_bytes()


def _is_lab(name: str) -> bool:
    return any(lab.name == name for lab in current_course().labs)


def _draw(task: Submission, exercise: str, seeds: Seeds) -> Draw:
    return seeds.of(exercise, task.entry.student, task.entry.place, load(exercise).runs)


def _exercise_name(task: Submission, notebook: dict[str, Any]) -> str:
    named = submission.exercise_of(notebook)
    if task.exercise is not None:
        if named not in (None, task.exercise):
            raise submission.NotGradable(f"it is for the exercise {named!r:.60}, not for {task.exercise!r}")
        return task.exercise
    if named is None:
        raise submission.NotGradable("it does not say which exercise it is for; grade it with --exercise")
    if not _is_lab(named):
        raise submission.NotGradable(f"it is for the exercise {named!r:.60}, which this course does not have")
    return named


def run(
    exercise: Exercise,
    program: submission.SubmittedProgram,
    where: Sandbox,
    draw: Draw,
    limits: SubmissionLimits | None = None,
) -> Outcome:
    """Judge the program in the sandbox, in bounded time and memory. Points earned before a limit is hit are kept."""
    budget, judged = Budget(limits or SubmissionLimits(cpu=exercise.budget)), PartsSoFar(exercise)
    try:
        with budget.enforced(), Referee(exercise, program, where, draw, budget) as judge:
            try:
                judged.go(judge)
            finally:
                judged.notes, judged.printed, judged.events = judge.notes, judge.printed, judge.events
    except LoadError as error:
        return Outcome("wrong", f"its cells do not run: {error}", traceback=error.traceback)
    except SubmissionError as error:
        return Outcome(error.status, f"while its cells ran, {error.detail}")
    except BudgetSpent as spent:
        judged.stop(spent)
    outcome = judged.outcome()
    outcome.cpu = budget.cpu
    return outcome


class PartsSoFar:
    """Collects the results of a submission's parts, so that they survive an exhausted budget."""

    def __init__(self, exercise: Exercise):
        self.exercise = exercise
        self.notes: Sequence[str] = ()
        self.printed: Sequence[str] = ()
        self.events = 0
        self._results: list[PartResult] = []
        self._status, self._reason = "", ""  # the first thing that went wrong with the grading itself

    def go(self, judge: Referee) -> None:
        """Judge the parts in order. An error costs only the points of the part in which it occurs."""
        while len(self._results) < len(self.exercise.parts):
            part = self.exercise.parts[len(self._results)]
            try:
                with contextlib.redirect_stderr(io.StringIO()):  # a cluster prints the errors of its nodes
                    self._results.append(judge.judge(part))
            except SearchRefuted:
                self._results, self._status, self._reason = [], "", ""
            except SubmissionError as error:
                self._lost(error.status, error.detail)
            except SandboxError:
                raise
            except BudgetExceeded as error:
                self._lost("timeout", str(error))
            except LabkitError as error:
                self._lost("wrong", str(error))
            except Exception as error:  # a check met a public attribute or a message that it can't compare or count
                what = f"{type(error).__name__}: {error}"
                self._lost("wrong", f"the checks cannot read what the nodes show or send ({what:.200})")

    def stop(self, spent: BudgetSpent) -> None:
        """The budget is used up: the part that was being judged, and those after it, earn nothing."""
        self._lost(spent.status, spent.detail)
        while len(self._results) < len(self.exercise.parts):
            self._lost(spent.status, "not reached: the parts before it used up the time or the memory for grading")

    def _lost(self, status: str, reason: str) -> None:
        if len(self._results) < len(self.exercise.parts):
            part = self.exercise.parts[len(self._results)]
            self._results.append(PartResult(part.name, part.title, 0, part.points, reason, 0))
            if not self._reason:
                self._status, self._reason = status, f"in “{part.title}”, {reason}"

    def outcome(self) -> Outcome:
        """The overall outcome of the collected results."""
        exercise = self.exercise
        result = ExerciseResult(exercise.name, exercise.title, exercise.nodes, tuple(self._results))
        failed = [part.title for part in result.parts if not part.passed]
        status, message = ("wrong", f"{len(failed)} of {len(result.parts)} parts fail: {'; '.join(failed)}")
        if not failed:
            status, message = "ok", "every part holds"
        if self._reason:
            status, message = self._status, f"{self._reason}; {message}"
        return Outcome(status, message, result, "", self.printed, self.events, self.notes)
