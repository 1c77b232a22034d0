"""Judges a learner's work in a unit.

`submit` and the grader judge its saved cells, with `judge_unit`. `step` and a challenge take the
same program from its executed cells, with `executed_program`.
"""

from __future__ import annotations

import traceback
from collections.abc import Callable, Sequence
from typing import Any, Literal

import msgspec

from labkit.authoring.exercise import builder
from labkit.authoring.parts import Judge, Part
from labkit.authoring.step_check import StepCheck
from labkit.authoring.task_sharing import TaskWatch, find_sharing
from labkit.catalog import CourseError, Unit, current_course
from labkit.course.files.versions import lab_version
from labkit.course.notebook.progress import Choice
from labkit.course.program.definitions import Cell
from labkit.course.program.kernel import executed_cells
from labkit.course.program.unit_code import UnitProgram
from labkit.course.program.unit_outline import (
    Sources,
    TaskAnswer,
    UnitOutline,
    UnitTask,
    answer_in,
    answers_to,
    outline_of,
    program_of,
)
from labkit.engine.data.tracebacks import program_stack
from labkit.engine.stdlib.quiet import quietly
from labkit.engine.trace.trace import Trace
from labkit.errors import Unreadable
from labkit.explore.counterexamples.counterexample import Counterexample
from labkit.explore.counterexamples.counterexample_view import ended, sentence, verdict_sentence
from labkit.tracing import GIVEN_LABEL

# The notebook's global variable that says whether each program that was judged has passed.
VERDICTS_VARIABLE = "_labkit_task_verdicts"

# Judges a task by a program, and returns why it fails, or "" if it passes.
RunTask = Callable[[StepCheck, Sources], str]


class Participation(msgspec.Struct):
    """The part of a learner's progress that they hand in.

    Attributes:
        votes: The learner's first answer to each prediction, by its question.
        challenges: The names of the challenges that they have tried.
        checks: The `lab_version` with which `submit` has judged each unit, by the unit's name.
    """

    votes: dict[str, Choice] = {}
    challenges: list[str] = []
    checks: dict[str, str] = {}


class TaskWork(msgspec.Struct, kw_only=True):
    """What became of one task of a unit. The title is the course's, never a student's text."""

    title: str
    state: Literal["passed", "failed", "untouched"]
    message: str = ""  # why it failed, which may quote the student's code


class Vote(msgspec.Struct, kw_only=True):
    """A student's first answer to one prediction.

    A prediction computes its options and its answer as it runs, so they come from the student's
    file, and are empty without a vote. Show them to others only if several students agree on them.
    """

    question: str  # the course's text
    options: list[str]
    answer: str  # the correct option, or "" if it is unknown
    given: str | None  # one of the options if there are any, or None if the student has not voted


class UnitWork(msgspec.Struct, kw_only=True):
    """What a student has done in one unit: all that carries points, in the unit's order."""

    unit: str
    tasks: list[TaskWork]
    votes: list[Vote]
    challenges: dict[str, bool]  # whether each was tried, by its name

    @property
    def counts(self) -> list[bool]:
        """For each task, prediction and challenge, whether it counts."""
        return [
            *(task.state == "passed" for task in self.tasks),
            *(vote.given is not None for vote in self.votes),
            *self.challenges.values(),
        ]

    @property
    def share(self) -> float:
        """The share of the unit's points that was earned. Every item has the same weight."""
        return sum(self.counts) / len(self.counts) if self.counts else 1.0


def describe_change_of_checks(unit: Unit, earlier_version: str) -> str:
    """Return "have changed" or "may have changed", or "" if a unit's checks are as they were."""
    if not earlier_version:
        return "may have changed"
    return "" if earlier_version == lab_version(current_course(), unit) else "have changed"


def judge_unit(
    unit: Unit, notebook: Sequence[Cell], participation: Participation, run: RunTask
) -> tuple[UnitWork, Sources]:
    """Judge the code cells of a learner's notebook, and count their votes and challenges.

    Returns:
        The result, and the learner's code that was judged.

    Raises:
        CourseError: The unit's own files are missing or invalid.
    """
    outline = outline_of(unit)
    passed_answers: dict[str, TaskAnswer] = {}
    tasks = []
    judged_code: Sources = []
    for task in outline.tasks:
        if task.has_points:
            task_work, answer = _judge_task(task, outline, notebook, passed_answers, run)
            tasks.append(task_work)
            judged_code += answer.sources if answer else []
            if answer and task_work.state == "passed":
                passed_answers[task.check.name] = answer

    work = UnitWork(
        unit=unit.name,
        tasks=tasks,
        votes=[_vote(question, participation) for question in outline.questions],
        challenges={name: name in participation.challenges for name in outline.challenges},
    )
    return work, list(dict.fromkeys(judged_code))


def _judge_task(
    task: UnitTask,
    outline: UnitOutline,
    notebook: Sequence[Cell],
    passed_answers: dict[str, TaskAnswer],
    run: RunTask,
) -> tuple[TaskWork, TaskAnswer | None]:
    """Return the result of a task, and the answer that it is about."""
    name = task.check.name
    failures = []
    answers = answers_to(task, outline, notebook)
    for answer in answers:
        failure = run(task.check, program_of(task, outline, passed_answers | {name: answer}))
        if not failure:
            return TaskWork(title=name, state="passed"), answer
        failures.append(f"{failure} {answer.warning}".strip())

    for cell in notebook:
        if cell.error and any(map(cell.defines, task.check.writes)):
            place = cell.describe(notebook)
            failures.insert(0, f"The code in {place} does not compile: {cell.error}.")
    if not failures:
        return TaskWork(title=name, state="untouched"), None
    return TaskWork(title=name, state="failed", message=failures[0]), next(iter(answers), None)


def _vote(question: str, participation: Participation) -> Vote:
    choice = participation.votes.get(question)
    if choice is None:
        return Vote(question=question, options=[], answer="", given=None)
    return Vote(question=question, options=choice.options, answer=choice.answer, given=choice.given)


def run_task(check: StepCheck, sources: Sources) -> str:
    """Judge a task in this process, without shrinking a run. This is a `RunTask`."""
    watch = TaskWatch()
    with watch.watching():
        failure = _failure(check, UnitProgram(sources))
    return failure or shared_memory_in(check, sources, watch)


def shared_memory_in(check: StepCheck, sources: Sources, watch: TaskWatch) -> str:
    """Return how the pass that a `watch` has seen rests on shared memory, or "" if it does not."""
    if not watch.has_variables:
        return ""
    program = UnitProgram(sources)
    return str(find_sharing(lambda: not _failure(check, program)) or "")


def _failure(check: StepCheck, program: UnitProgram) -> str:
    try:
        with quietly():
            if not isinstance(check.judged, Part):
                check.judged(program.find)
                return ""
            judge = Judge(builder(program.find, check.writes[0]), nodes=check.writes, shrinking=0)
            result = check.judged.judge(judge, check.seeds)
    except Exception as error:
        return explain_exception(error, program)
    counterexample = result.counterexample
    if counterexample is None:
        return sentence(result.message) if result.status else ""
    return verdict_sentence(counterexample)


def explain_exception(error: Exception, program: UnitProgram) -> str:
    """Explain an exception in a check, citing the learner's line if it was raised there."""
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    own_files = {
        frame.f_code.co_filename for frame in frames if frame.f_globals is program.namespace
    }
    for place in reversed(program_stack(error)):
        if place.file in own_files:
            return f"Your code raised {type(error).__name__}: {error} ({place})."
    if counterexample := counterexample_in(error):
        return verdict_sentence(counterexample)
    if failing_trace_of(error) is not None:
        message, _ = error.args[0]
        return ended(message)
    if isinstance(error, AssertionError | CourseError | Unreadable):
        return ended(str(error) or "An assertion of the check has failed")
    return (
        f"Your code did something that this check does not expect ({type(error).__name__}: "
        f"{error})."
    )


def counterexample_in(error: Exception) -> Counterexample | None:
    """Return the counterexample of an assertion such as `assert is_safe, counterexample`."""
    match error:
        case AssertionError(args=[Counterexample() as counterexample]):
            return counterexample
    return None


def failing_trace_of(error: Exception) -> Trace | None:
    """Return the trace of an assertion such as `assert is_safe, (sentence, trace)`."""
    match error:
        case AssertionError(args=[(str(), Trace() as trace)]):
            return trace
    return None


# --- In a running notebook


def finder(unit: Unit, notebook: dict[str, Any]) -> Callable[[str], Any]:
    """Return the `find` of a unit's challenges, given the notebook's globals or else {}."""
    outline = outline_of(unit, needs_original=False)
    return UnitProgram(executed_program(None, outline, notebook)).find


def executed_program(
    task: UnitTask | None, outline: UnitOutline, notebook: dict[str, Any]
) -> Sources:
    """Return `program_of` a task, with the answers in the cells that a notebook has executed."""
    executed = executed_cells(notebook)
    answers: dict[str, TaskAnswer] = {}
    for other in outline.tasks:
        answer = answer_in(executed, other, outline)
        with_answer = answers | {other.check.name: answer}
        if other is task:
            answers = with_answer
            break
        # `submit` judges only the tasks with points, so those can build on no others.
        is_ignored = task is not None and task.has_points and not other.has_points
        if answer.is_stub or is_ignored:
            continue
        if _passes(other.check, program_of(other, outline, with_answer), notebook):
            answers = with_answer

    # Reports and breakpoints know a given cell by the label under which the learner has run it.
    labels = {cell.source: cell.label for cell in executed}
    return [
        (labels.get(source, label) if label.startswith(GIVEN_LABEL) else label, source)
        for label, source in program_of(task, outline, answers)
    ]


def remember_verdict(sources: Sources, notebook: dict[str, Any], *, passed: bool) -> None:
    """Keep the verdict on a task's program, so that later cells need not judge it again."""
    notebook.setdefault(VERDICTS_VARIABLE, {})[_code_of(sources)] = passed


def _passes(check: StepCheck, sources: Sources, notebook: dict[str, Any]) -> bool:
    verdicts: dict[tuple[str, ...], bool] = notebook.setdefault(VERDICTS_VARIABLE, {})
    code = _code_of(sources)
    if code not in verdicts:  # The learner has not run its `step` since the last edit.
        verdicts[code] = not check.needs_servers and not run_task(check, sources)
    return verdicts[code]


def _code_of(sources: Sources) -> tuple[str, ...]:
    return tuple(source for _, source in sources)
