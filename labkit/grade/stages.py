"""A lab's stages in grading: which a checkpoint judges, and where a student has stopped."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import groupby, islice

from labkit.authoring.exercise import ADVERSARY_HEADING, Exercise
from labkit.authoring.labs import load
from labkit.catalog import CourseError
from labkit.checkers.runs.invariants import NO_EXCEPTIONS
from labkit.grade.grades import Grade, PartGrade
from labkit.shared_memory.graph import NO_ERRORS

# Where a student can be, besides a stage.
UNTOUCHED = "Starter unchanged"
RAISES = "Exceptions in most parts"
FINISHED = "Finished"
# The grades at these places do not show how far their authors have come.
APART = (UNTOUCHED, RAISES)


def load_up_to(lab: str, stage: int | None) -> Exercise:
    """Load the checks of a lab's stages 1 to `stage`, or all of them for None.

    Raises:
        CourseError: As for `load`, or there is no such stage, or those stages have no points.
    """
    exercise = load(lab)
    if stage is None:
        return exercise
    if not exercise.stages:
        raise CourseError(f"{lab} has no stages, so it has no checkpoint. Leave out --stage.")
    exercise.stage(stage)  # raises if there is none
    names = [name for names in islice(exercise.track.values(), stage) for name in names]
    stages = dict(islice(exercise.stages.items(), stage))
    checkpoint = replace(exercise.only(*names), stages=stages, skippable=())
    if not checkpoint.max:
        raise CourseError(f"{lab} has no points in {stages_up_to(stage)}. Choose a later stage.")
    return checkpoint


def stages_up_to(stage: int) -> str:
    """Name the stages of a checkpoint."""
    return "stage 1" if stage == 1 else f"stages 1 to {stage}"


def checkpoint_note(stage: int) -> str:
    """Tell a student what a checkpoint's points are for."""
    return f"this is a checkpoint, which covers only {stages_up_to(stage)}"


def assignment_title(name: str, stage: int | None) -> str:
    """Return an assignment's name, with the stages of its checkpoint if it is one."""
    return name if stage is None else f"{name}, {stages_up_to(stage)}"


def headings_by_part(exercise: Exercise) -> dict[str, str]:
    """Return the heading of each part's stage by the part's name, or {} if there are no stages."""
    return {name: heading for heading, names in exercise.track.items() for name in names}


@dataclass(frozen=True, kw_only=True)
class StageGrade:
    """The grades of one stage's parts."""

    heading: str
    parts: list[PartGrade]

    @property
    def is_numbered(self) -> bool:
        """Whether it is one of the stages that the lab declares."""
        return self.heading != ADVERSARY_HEADING

    @property
    def passed(self) -> bool:
        """Whether all its parts pass."""
        return all(part.passed for part in self.parts)

    @property
    def failed(self) -> bool:
        """Whether a part fails. One that is skipped or has no score neither passes nor fails."""
        return any(not (part.passed or part.status) for part in self.parts)


def stages_of(verdict: Grade) -> list[StageGrade]:
    """Return the stages of a grade in order, or none if its lab has no stages."""
    return [
        StageGrade(heading=heading, parts=list(parts))
        for heading, parts in groupby(verdict.parts, key=lambda part: part.stage)
        if heading
    ]


def fails_by_exceptions(verdict: Grade) -> bool:
    """Return whether no part passes, and an exception has ended most of those that were run.

    Most are enough, because a run may violate a rule before it reaches the faulty line.
    """
    parts = [part for part in verdict.parts if part.status != "skipped"]
    rules = [part.cause[0] for part in parts if part.cause]
    exception_count = sum(rule in (NO_EXCEPTIONS, NO_ERRORS) for rule in rules)
    return exception_count > len(parts) / 2 and not any(part.passed for part in parts)


def stop_of(verdict: Grade) -> str:
    """Return the heading of the stage where a student has stopped, one of `APART`, or `FINISHED`.

    That stage is the one after the last stage that passes. A stage rarely passes before its task is
    done, so the student has moved on from any earlier one that misses a cost, or that a later edit
    has broken. Such an earlier stage counts only if no later one fails.

    The result is "" if the lab has no stages, and also for a grade without a score, because a part
    that could not be judged is not the student's fault.
    """
    stages = stages_of(verdict)
    if not stages or verdict.score is None:
        return ""
    if verdict.is_untouched:
        return UNTOUCHED
    if fails_by_exceptions(verdict):
        return RAISES
    stages_done = max((number for number, stage in enumerate(stages, 1) if stage.passed), default=0)
    candidates = [*stages[stages_done:], *stages[:stages_done]]
    return next((stage.heading for stage in candidates if stage.failed), FINISHED)


def count_stops(verdicts: Sequence[Grade]) -> dict[str, int]:
    """Return how many grades of one lab stop at each place, in order, or {} without stages."""
    headings = [stage.heading for verdict in verdicts for stage in stages_of(verdict)]
    if not headings:
        return {}
    counts = Counter(map(stop_of, verdicts))
    return {stop: counts[stop] for stop in (*APART, *headings, FINISHED)}
