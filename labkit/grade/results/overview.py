"""`overview.html`: slides about the whole class, for the projector.

They show the course's own texts, shares of the class, and runs that `anonymous` has rebuilt.
Students who have handed in nothing do not occur.
"""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from markupsafe import Markup

from labkit.authoring.labs import load
from labkit.catalog import Course, Lab
from labkit.checkers.runs.invariants import NO_EXCEPTIONS
from labkit.course.files.sealed import rendered_without_host
from labkit.course.notebook.unit_work import UnitWork
from labkit.errors import LabkitError
from labkit.explore.counterexamples.counterexample import Counterexample
from labkit.grade.grades import PartGrade
from labkit.grade.results.anonymous import anonymous_run, public_diagnosis
from labkit.grade.results.marks import Mark
from labkit.grade.results.pages import render, titles_of_tasks
from labkit.grade.stages import APART, FINISHED, assignment_title, count_stops
from labkit.view import Replay

# With fewer hand-ins behind a figure, the class could tell whose they are.
MIN_HAND_INS = 5
# A lecture has no time for more.
MAX_PREDICTIONS = 4
MAX_FAILURES = 3
# Reading a counterexample takes time, so the shortest is chosen among a few.
EXAMPLE_CANDIDATES = 5

Mistake = tuple[str, str]  # a rule and a diagnosis


@dataclass(frozen=True, kw_only=True)
class Poll:
    """The first votes on one prediction. The question is HTML, and `votes` is keyed by option."""

    question: Markup
    answer: str
    votes: dict[str, int]

    @property
    def total(self) -> int:
        """The number of votes."""
        return sum(self.votes.values())

    @property
    def wrong_share(self) -> float:
        """The share of the votes that were wrong."""
        return 1 - self.votes.get(self.answer, 0) / self.total


@dataclass(frozen=True, kw_only=True)
class Progress:
    """How far the class has come in a unit's tasks, or in the parts of a lab without stages.

    Attributes:
        title: The unit's name, or "" for a lab.
        rows: For each title, how many hand-ins have each state of `TaskWork`.
        hardest: The title at which the most hand-ins have stopped, or "" if none has.
    """

    title: str
    total: int
    rows: dict[str, Counter[str]]
    hardest: str


@dataclass(frozen=True, kw_only=True)
class Failure:
    """A rule that many programs violate in one way, with the page of a replay if a run is stored.

    `diagnosis` names that way in words, or is "". `part` is the title of the part in which most
    violate the rule first, and `stage` is that part's.
    """

    rule: str
    diagnosis: str
    count: int
    part: str
    stage: str
    statement: str = ""
    message: str = ""
    hint: str = ""
    replay: str = ""


def overview_page(course: Course, lab: str, marks: Sequence[Mark]) -> str:
    """Render the slides about one assignment."""
    assignment = course.assignment(lab)
    hand_ins = [mark for mark in marks if mark.score is not None]
    is_shown = len(hand_ins) >= MIN_HAND_INS
    stops = count_stops([mark.verdict for mark in hand_ins]) if is_shown else {}
    if isinstance(assignment, Lab):
        polls = []
        progress = [] if stops else [_progress("", [_part_states(mark) for mark in hand_ins])]
        identities = [text for mark in marks for text in (mark.student, mark.name)]
        failures = _failures(course, assignment, hand_ins, identities)
    else:
        works = [work for mark in hand_ins for work in mark.verdict.units]
        polls = _polls(works)
        progress = [
            _progress(unit, _task_states(works, unit, titles))
            for unit, titles in titles_of_tasks(course, lab).items()
        ]
        failures = []
    name = load(lab).title if isinstance(assignment, Lab) else lab
    return render(
        "overview.html.j2",
        title=course.title,
        lab=assignment_title(name, marks[0].stage if marks else None),
        total=len(hand_ins),
        is_shown=is_shown,
        polls=polls,
        stops=stops,
        hardest_stages=_hardest_stages(stops),
        progresses=[figure for figure in progress if figure.rows],
        failures=failures,
    )


# --- Predictions


def _polls(works: Sequence[UnitWork]) -> list[Poll]:
    """Return the predictions that were most often wrong, in that order.

    The options and the answer come from the students' files, so only votes that agree on them are
    counted together.
    """
    ballots: dict[tuple[str, tuple[str, ...], str], Counter[str]] = defaultdict(Counter)
    for work in works:
        for vote in work.votes:
            if vote.given in vote.options and vote.answer in vote.options:
                ballots[vote.question, tuple(vote.options), vote.answer][vote.given] += 1

    polls = []
    for (question, options, answer), votes in ballots.items():
        if votes.total() >= MIN_HAND_INS and votes[answer] < votes.total():
            poll = Poll(
                question=Markup(rendered_without_host(question)),
                answer=answer,
                votes={option: votes[option] for option in options},
            )
            polls.append(poll)
    return sorted(polls, key=lambda poll: -poll.wrong_share)[:MAX_PREDICTIONS]


# --- Stages, tasks and parts


def _hardest_stages(stops: Mapping[str, int]) -> list[str]:
    """Return the stages at which the most students have stopped. There are several in a tie."""
    counts = {stop: count for stop, count in stops.items() if stop not in (*APART, FINISHED)}
    return [stage for stage, count in counts.items() if 0 < count == max(counts.values())]


def _task_states(
    works: Sequence[UnitWork], unit: str, titles: Mapping[str, str]
) -> list[dict[str, str]]:
    unit_works = [work for work in works if work.unit == unit]
    return [{titles[task.title]: task.state for task in work.tasks} for work in unit_works]


def _part_states(mark: Mark) -> dict[str, str]:
    def state(part: PartGrade) -> str:
        if part.status or not mark.verdict.ran:
            return "untouched"
        return "passed" if part.passed else "failed"

    return {part.title: state(part) for part in mark.verdict.parts}


def _progress(title: str, hand_ins: Sequence[dict[str, str]]) -> Progress:
    """Count the states of each task. A hand-in has stopped at the first that it does not pass."""
    rows: dict[str, Counter[str]] = defaultdict(Counter)
    stops: Counter[str] = Counter()
    for states in hand_ins:
        for task, state in states.items():
            rows[task][state] += 1
        open_tasks = [task for task, state in states.items() if state != "passed"]
        stops.update(open_tasks[:1])

    shown_rows = {task: row for task, row in rows.items() if row.total() >= MIN_HAND_INS}
    stopping_tasks = [task for task in shown_rows if stops[task]]
    hardest = max(stopping_tasks, key=stops.__getitem__, default="")
    return Progress(title=title, total=len(hand_ins), rows=shown_rows, hardest=hardest)


# --- Failures


def _failures(
    course: Course, lab: Lab, hand_ins: Sequence[Mark], identities: Sequence[str]
) -> list[Failure]:
    """Return the failures that the most hand-ins share, each a rule with one diagnosis."""
    # For each mistake and student, the first part that failed by it.
    violators: dict[Mistake, dict[str, PartGrade]] = defaultdict(dict)
    for mark in hand_ins:
        for part in mark.telling_parts:
            if mistake := _mistake(part):
                violators[mistake].setdefault(mark.student, part)

    failures = []
    for mistake in sorted(violators, key=lambda each: (-len(violators[each]), each))[:MAX_FAILURES]:
        parts = violators[mistake]
        if len(parts) < MIN_HAND_INS:
            break
        rule, diagnosis = mistake
        places = Counter((part.title, part.stage) for part in parts.values())
        [((title, stage), _)] = places.most_common(1)
        failure = Failure(
            rule=rule,
            diagnosis=public_diagnosis(diagnosis, course, lab, identities),
            count=len(parts),
            part=title,
            stage=stage,
        )
        # One student's malformed data must not stop the other pages.
        with suppress(LabkitError, LookupError, RecursionError, TypeError, ValueError):
            if example := _example([each for each in hand_ins if each.student in parts], mistake):
                run = anonymous_run(example, course, lab, identities)
                failure = replace(
                    failure,
                    statement=example.violation.statement,
                    message=run.message,
                    hint=run.hint,
                    replay=Replay(run.document, at=0.0).html(still=False),
                )
        failures.append(failure)
    return failures


def _mistake(part: PartGrade) -> Mistake | None:
    """Return the rule and the diagnosis by which a part fails, if it does."""
    if part.cause is None:
        return None
    rule, diagnosis = part.cause
    # The diagnosis of an exception is its line, which says nothing about another student's program.
    return rule, "" if rule == NO_EXCEPTIONS else diagnosis


def _example(marks: Sequence[Mark], mistake: Mistake) -> Counterexample | None:
    """Return a short run of a cluster that shows a mistake of these students.

    Of a program's parts that fail in the same way only one has the run, in whichever stage.
    """
    examples: list[Counterexample] = []
    for mark in marks:
        parts = [part for part in mark.verdict.parts if _mistake(part) == mistake]
        runs = mark.evidence().counterexamples
        texts = [runs[part.name] for part in parts if part.seed is not None and part.name in runs]
        examples += map(Counterexample.from_json, texts[:1])
        if len(examples) == EXAMPLE_CANDIDATES:
            break
    return min(examples, key=lambda example: example.length, default=None)
