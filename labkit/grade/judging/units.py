"""Grades an assignment of units. Each task runs in a process of its own."""

import time
from collections.abc import Callable
from functools import cache, partial

import msgspec

from labkit.authoring.step_check import StepCheck
from labkit.catalog import CourseError, Unit, UnitAssignment
from labkit.course.files.versions import mark_version
from labkit.course.notebook.hand_in import cells_of_unit, progress_in
from labkit.course.notebook.unit_work import Participation, describe_change_of_checks, judge_unit
from labkit.course.program.unit_outline import Sources, outline_of, program_of
from labkit.explore.counterexamples.counterexample_view import sentence
from labkit.grade.confined import wire
from labkit.grade.grades import (
    INFRASTRUCTURE,
    NEEDS_REVIEW,
    OUT_OF_TIME,
    FeedbackDetails,
    Grade,
    GradingResult,
    Job,
    round_points,
)
from labkit.grade.sandboxing.budget import BudgetSpent, ResourceBudget, SubmissionLimits
from labkit.grade.sandboxing.processes import Child, SubmissionError
from labkit.grade.sandboxing.sandbox import Sandbox, SandboxError

# What one task may use. The slowest reference code needs a few seconds. A task is a single
# reply, so one that never ends exceeds `event_cpu` and fails, long before the total time is up.
TASK_LIMITS = SubmissionLimits(cpu=60.0, event_cpu=30.0)


def grade_units(
    assignment: UnitAssignment, job: Job, sandbox: Sandbox, limits: SubmissionLimits | None = None
) -> GradingResult:
    """Grade a hand-in. The `limits` apply to each task.

    Raises:
        CourseError: A file of one of the units is missing or invalid.
        SandboxError: The machine has failed.
    """
    started_at = time.monotonic()
    notebooks = {unit: cells_of_unit(job.notebook, unit) for unit in assignment.units}
    if not any(notebooks.values()):
        message = f"the file has none of the units of {assignment.name}"
        return GradingResult(Grade(status="unreadable", message=message, max=assignment.points))

    participation, notes = _read_progress(job, assignment)
    version = mark_version(assignment.name)
    works = []
    malformed: list[str] = []
    evidence = FeedbackDetails()
    for unit, notebook in notebooks.items():
        if not notebook:
            notes.append(
                f"the unit {unit.name} was not handed in, so its tasks earn nothing. Run "
                f'`submit("{assignment.name}")`, and hand in the file that it names'
            )
        run = partial(
            run_in_process, sandbox, limits or TASK_LIMITS, unit, report_malformed=malformed.append
        )
        work, judged_code = judge_unit(unit, notebook, participation, run)
        failed_tasks = [task for task in work.tasks if task.state == "failed"]
        for task in failed_tasks:
            _check_reference(sandbox, unit, task.title, version)
        change = describe_change_of_checks(unit, participation.checks.get(unit.name, ""))
        if failed_tasks and change:
            notes.append(
                f"the checks of the unit {unit.name} {change} since this file was written, so a "
                "task that passed then can fail now"
            )
        works.append(work)
        evidence.code += judged_code

    items = [item for work in works for item in work.counts]
    points = [
        (unit.points or 0) * work.share for unit, work in zip(assignment.units, works, strict=True)
    ]
    verdict = Grade(
        status="ok" if all(items) else "wrong",
        message=f"{sum(items)} of {len(items)} tasks, predictions and challenges count",
        score=round_points(sum(points)),
        max=assignment.points,
        unrounded_score=sum(points),
        notes=notes,
        ambiguous=bool(notes),
        ran=True,
        units=works,
        seconds=round(time.monotonic() - started_at, 3),
        sandbox=sandbox.name,
        secret=job.secret or "",
        version=version,
    )
    if malformed:
        verdict.status = NEEDS_REVIEW
        verdict.message = malformed[0]
        verdict.score = None
    return GradingResult(verdict, evidence)


def _read_progress(job: Job, assignment: UnitAssignment) -> tuple[Participation, list[str]]:
    """Return a hand-in's votes and challenges, or else none and a note that says why."""
    text = progress_in(job.notebook)
    problem = "only a unit's own notebook was handed in, which has no record of progress"
    if text is not None:
        try:
            return msgspec.json.decode(text, type=Participation), []
        except (msgspec.MsgspecError, RecursionError) as error:
            problem = f"the file's record of progress is damaged ({error!s:.200})"
    note = (
        f"{problem}, so predictions and challenges earn nothing. Run "
        f'`submit("{assignment.name}")`, and hand in the file that it names'
    )
    return Participation(), [note]


@cache
def _check_reference(sandbox: Sandbox, unit: Unit, step: str, version: str) -> None:
    """Raise `CourseError` if not even the reference code passes. `version` only keys the cache."""
    outline = outline_of(unit)
    task = next(task for task in outline.tasks if task.check.name == step)
    program = program_of(task, outline, answers={})
    if failure := run_in_process(sandbox, TASK_LIMITS, unit, task.check, program):
        raise CourseError(
            f"the reference code of the task {step!r} fails in the grader: {failure} Correct "
            f"{unit.solved.name}, or give the task's `StepCheck` `needs_servers=True`."
        )


def run_in_process(
    sandbox: Sandbox,
    limits: SubmissionLimits,
    unit: Unit,
    check: StepCheck,
    program: Sources,
    *,
    report_malformed: Callable[[str], None] = lambda detail: None,
) -> str:
    """Judge a task, and return why it fails or "". Raises `SandboxError` if the machine fails."""
    task = wire.Task(unit=unit.name, step=check.name)
    try:
        budget = ResourceBudget(limits)
        with Child(program, (), sandbox, budget, serves="tasks") as child, budget.enforced():
            return child.start().ask(task, wire.decode_task_judged, "your code").failure
    except (SubmissionError, BudgetSpent) as error:
        if error.status in (INFRASTRUCTURE, OUT_OF_TIME):
            raise SandboxError(error.detail) from None
        if error.status == NEEDS_REVIEW:
            report_malformed(f"in the task {check.name!r}, {error.detail}")
        return sentence(error.detail)
