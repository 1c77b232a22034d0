"""What a student's feedback says, whether it is a web page, a notebook or comment lines.

All texts are plain. Backticks mark code.
"""

from dataclasses import dataclass

from labkit.catalog import Course
from labkit.course.notebook.hand_in import RULE
from labkit.course.notebook.unit_work import UnitWork
from labkit.course.program.unit_outline import task_titles
from labkit.engine.trace.descriptions import count_of
from labkit.explore.counterexamples.counterexample_view import sentence
from labkit.grade.grades import (
    DOES_NOT_LOAD,
    NEEDS_REVIEW,
    OUT_OF_TIME,
    PartGrade,
    round_points,
)
from labkit.grade.results.marks import Mark
from labkit.grade.stages import UNTOUCHED, checkpoint_note

POINTS_KEPT = "The points that you earned in other parts count."
STAFF_REVIEW = "The teaching staff will look at it."
EXPLANATIONS = {
    "ok": ("All parts pass", "No run violated a rule."),
    "wrong": ("Some parts fail", "Each failing part below says what went wrong."),
    "timeout": (
        "Time limit exceeded",
        f"Your code was stopped. Look for an endless loop, or a call that blocks. {POINTS_KEPT}",
    ),
    "out of memory": (
        "Memory limit exceeded",
        f"Look for state or messages that grow in every step. {POINTS_KEPT}",
    ),
    "crashed": (
        "Your code ended its process",
        f"A node must not call os._exit or crash the interpreter. {POINTS_KEPT}",
    ),
    "limit exceeded": (
        "A limit of the grader was exceeded",
        f"Your code was stopped, and the message names the limit. {POINTS_KEPT}",
    ),
    "needs review": (
        "No score yet",
        f"This may be a fault of the grader, so your work has no mark yet. {STAFF_REVIEW}",
    ),
    "does not load": ("No score yet: your code does not load on the grader", STAFF_REVIEW),
    "unreadable": (
        "No answer could be read",
        "Run submit(…) in your notebook, or labkit check --submit. Hand in the file that it names.",
    ),
    "undecided": (
        "No score yet",
        f"The checks could not decide a part; that is not a mistake of yours. {STAFF_REVIEW}",
    ),
    "lab error": ("No score yet", f"The lab's own code failed. {STAFF_REVIEW}"),
    "out of time": (
        "No score yet",
        "The time for grading ran out, perhaps on a slow machine. Grading will be repeated.",
    ),
    "infrastructure error": ("No score yet", "Grading was interrupted, and will be repeated."),
}
UNTOUCHED_EXPLANATION = (
    "This file has only the starter's code",
    "If you have written more, it was not saved in this file. Ask the teaching staff what to do.",
)


@dataclass(frozen=True, kw_only=True)
class Summary:
    """What feedback says before it comes to the parts.

    Attributes:
        score: The points as the LMS shows them.
        maximum: What they are out of.
        problem: Why the program could not be judged, or "".
        notes: Sentences about what was graded, and how.
    """

    score: str
    maximum: str
    headline: str
    problem: str
    explanation: str
    notes: list[str]


@dataclass(frozen=True, kw_only=True)
class Item:
    """A task, a prediction or a challenge of a graded unit."""

    counts: bool
    title: str
    outcome: str


@dataclass(frozen=True, kw_only=True)
class UnitFeedback:
    """What a student has earned in one unit. `points` says that in words."""

    title: str
    is_complete: bool
    points: str
    items: list[Item]


def points_text(points: float | None) -> str:
    """Return points as all reports write them."""
    return "–" if points is None else f"{round_points(points):g}"


def summary_of(mark: Mark) -> Summary:
    """Return the beginning of a student's feedback."""
    verdict = mark.verdict
    headline, explanation = EXPLANATIONS[verdict.status]
    if verdict.units and verdict.score is not None:
        headline = verdict.message
        explanation = RULE
    elif verdict.status == "wrong" and mark.stop == UNTOUCHED:
        headline, explanation = UNTOUCHED_EXPLANATION
    has_problem = not verdict.ran or verdict.status in (DOES_NOT_LOAD, NEEDS_REVIEW, OUT_OF_TIME)
    score, maximum = mark.scaled or (points_text(mark.score), verdict.max)
    return Summary(
        score=score,
        maximum=points_text(maximum),
        headline=headline,
        problem=sentence(verdict.message) if has_problem else "",
        explanation=explanation,
        notes=_notes(mark),
    )


def _notes(mark: Mark) -> list[str]:
    notes = [sentence(note) for note in mark.verdict.notes]
    if mark.stage is not None:
        notes.insert(0, sentence(checkpoint_note(mark.stage)))
    if mark.passed_over:
        notes.append(sentence(mark.passed_over))
    if mark.submission and mark.submission.others:
        notes.append(f"Your other files were not graded: {', '.join(mark.submission.others)}.")
    if mark.scaled:
        _, maximum = mark.scaled
        notes.append(
            f"Your work earns {points_text(mark.score)} of {points_text(mark.verdict.max)} in the "
            "checks, which is scaled to the assignment's "
            f"{count_of(round_points(maximum), 'point')}."
        )
    if mark.late and mark.score is not None:
        notes.append("This is what your work earns, before any deduction for late work.")
    return notes


def sign_of(part: PartGrade) -> str:
    """Return a tick or a cross, or a circle for a part that has not been judged."""
    if part.status:
        return "○"
    return "✓" if part.passed else "✗"


def points_of(part: PartGrade) -> str:
    """Return what a part has earned, as in "0 of 2, skipped"."""
    points = f"{points_text(part.points)} of {points_text(part.max)}"
    return f"{points}, {part.status}" if part.status else points


def origin_of(mark: Mark) -> str:
    """Return the sentence that names the graded file, or "" if there is none."""
    if mark.submission is None:
        return ""
    version = f" with version {mark.verdict.version}" if mark.verdict.version else ""
    return f"Graded from {mark.submission.file}{version}."


def units_of(mark: Mark, course: Course) -> list[UnitFeedback]:
    """Return the feedback on each graded unit. A lab has none."""
    units = {unit.name: unit for unit in course.units if unit.assignment == mark.lab}
    bound = "at least " if mark.score is None else ""
    feedback = []
    for work in mark.verdict.units:
        unit = units.get(work.unit)
        if unit is not None and unit.points is not None:
            points = (
                f"{points_text(unit.points * work.share)} of "
                f"{count_of(round_points(unit.points), 'point')}"
            )
            unit_feedback = UnitFeedback(
                title=f"Unit {unit.number}: {unit.name}",
                is_complete=work.share == 1,
                points=f"{sum(work.counts)} of {len(work.counts)} done: {bound}{points}",
                items=_items(work, task_titles(unit)),
            )
            feedback.append(unit_feedback)
    return feedback


def _items(work: UnitWork, titles: dict[str, str]) -> list[Item]:
    items = []
    for task in work.tasks:
        passes = task.state == "passed"
        outcome = sentence(task.message or ("passes" if passes else "not done"))
        items.append(Item(counts=passes, title=f"Task: {titles[task.title]}", outcome=outcome))
    for vote in work.votes:
        is_given = vote.given is not None
        outcome = "Answered." if is_given else "Not answered."
        items.append(Item(counts=is_given, title=f"Prediction: {vote.question}", outcome=outcome))
    for name, is_tried in work.challenges.items():
        outcome = "Tried." if is_tried else "Not tried."
        items.append(Item(counts=is_tried, title=f"Challenge: {name}", outcome=outcome))
    return items
