"""Renders a student's feedback page and the instructor's `class.html`.

Both are self-contained: all text from submissions is escaped, the security policy forbids network
access, and replays run in sandboxed frames.
"""

import functools
import hashlib
import json
import statistics
from collections import defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import jinja2
from markupsafe import Markup

from labkit.authoring.result_view import replay_of, sentence, with_code
from labkit.catalog import Course
from labkit.grade.gradebook import Gradebook
from labkit.grade.grader import labkit_version
from labkit.grade.grades import STATUSES, Counterexample, Evidence, PartGrade
from labkit.grade.marks import Mark
from labkit.grade.similarity import Similarity

TEMPLATES = Path(__file__).with_name("templates")
# for each lab: the failures with a replay, the pairs, and those with their code
FAILURES = 3
PAIRS = 40
COMPARED = 10
BINS = 10
KEPT = "The points that you earned in other parts count."
STAFF = "The teaching staff will look at it."
EXPLANATIONS = {
    "ok": ("All parts pass", "No run violated a rule."),
    "wrong": ("Some parts fail", "Each failing part below says what went wrong."),
    "timeout": (
        "Time limit exceeded",
        f"Your code was stopped. Look for a loop that never waits. {KEPT}",
    ),
    "out of memory": (
        "Memory limit exceeded",
        f"Look for state or messages that grow in every step. {KEPT}",
    ),
    "crashed": (
        "Your code ended its process",
        f"A node must not call os._exit or crash the interpreter. {KEPT}",
    ),
    "tampered": (
        "Your code interfered with the grader",
        f"It sent the grader data that no node can send. {STAFF}",
    ),
    "unreadable": (
        "No answer could be read",
        "Run submit(…) in your notebook, and hand in the file that it names.",
    ),
    "undecided": (
        "No score yet",
        f"The checks could not decide a part; that is not a mistake of yours. {STAFF}",
    ),
    "lab error": ("No score yet", f"The lab's own code failed. {STAFF}"),
    "infrastructure error": ("No score yet", "Grading was interrupted, and will be repeated."),
    "pending": ("No score yet", "Your notebook has been received."),
}


@functools.cache
def _environment() -> jinja2.Environment:
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(TEMPLATES),
        autoescape=True,
        trim_blocks=True,
        lstrip_blocks=True,
        undefined=jinja2.StrictUndefined,
    )
    environment.filters |= {
        "points": lambda value: "–" if value is None else f"{value:g}",
        "percent": lambda share: f"{share:.0%}",
        "sentence": lambda text: Markup(with_code(sentence(text))),
        "numbered": lambda source: [
            (n, line) for n, line in enumerate(source.split("\n"), 1) if line.strip()
        ],
        "replay": _replay,
    }
    return environment


@functools.cache
def version() -> str:
    """Changes whenever a page may be rendered differently."""
    templates = b"".join(file.read_bytes() for file in sorted(TEMPLATES.iterdir()))
    return labkit_version() + hashlib.sha256(templates).hexdigest()[:8]


def _replay(found: Counterexample) -> Markup:
    try:
        return Markup(replay_of(json.loads(found.document), found.message))
    except Exception:  # the run holds a student's data, which must not stop the pages of the others
        return Markup("<p>This run cannot be shown here.</p>")


def feedback_page(mark: Mark, evidence: Evidence) -> str:
    """The page that a student gets back."""
    verdict = mark.verdict
    headline, explanation = EXPLANATIONS[verdict.status]
    if verdict.status == "wrong" and not verdict.ran:
        headline = "Your code does not run"
        explanation = "No part could be checked."
    template = _environment().get_template("feedback.html.j2")
    return template.render(
        mark=mark, verdict=verdict, evidence=evidence, headline=headline, explanation=explanation
    )


def class_page(
    book: Gradebook,
    course: Course,
    marks: Mapping[str, Sequence[Mark]],
    similar: Mapping[str, Similarity],
) -> str:
    """The overview of a class. marks, similar: by lab."""
    labs = [
        _summary(book, lab, those, similar.get(lab, Similarity([], {})))
        for lab, those in marks.items()
    ]
    return _environment().get_template("class.html.j2").render(title=course.title, labs=labs)


def _summary(
    book: Gradebook, lab: str, marks: Sequence[Mark], similar: Similarity
) -> dict[str, Any]:
    scores = [mark.score for mark in marks if mark.score is not None]
    total = max(mark.verdict.max for mark in marks)
    bins = [0] * (BINS + 1)
    for score in scores:
        bins[min(BINS, int(BINS * score / total + 1e-9)) if total else 0] += 1
    parts: dict[str, list[PartGrade]] = defaultdict(list)
    for part in (
        part for mark in marks if mark.verdict.score is not None for part in mark.verdict.parts
    ):
        parts[part.name].append(part)
    by_id = {mark.student: mark for mark in marks}
    pairs = [(share, by_id[one], by_id[other]) for share, one, other in similar.pairs[:PAIRS]]
    return {
        "name": lab,
        "marks": marks,
        "total": total,
        "scores": scores,
        "bins": bins,
        "parts": parts,
        "median": statistics.median(scores) if scores else None,
        "statuses": {
            status: n
            for status in STATUSES
            if (n := sum(mark.verdict.status == status for mark in marks))
        },
        "review": [mark for mark in marks if mark.review],
        "missing": [mark for mark in marks if mark.attempt is None],
        "late": [mark for mark in marks if mark.late],
        "provisional": sum(mark.verdict.provisional for mark in marks),
        "failures": _common_failures(book, marks),
        "pairs": pairs,
        "more_pairs": len(similar.pairs) > PAIRS,
        "code": {
            mark.student: _evidence(book, mark).code
            for _, *both in pairs[:COMPARED]
            for mark in both
        },
        "copies": [
            by_id[one]
            for one in sorted(similar.references, key=similar.references.__getitem__, reverse=True)
        ],
    }


def _evidence(book: Gradebook, mark: Mark) -> Evidence:
    return book.evidence(mark.attempt.result if mark.attempt else None)


def _common_failures(book: Gradebook, marks: Sequence[Mark]) -> list[dict[str, Any]]:
    """The causes that most students share, each with the shortest of a few of their
    counterexamples.

    Exceptions are left out: they are Python mistakes, and their messages may identify a student.
    """
    causes: dict[tuple[str, str], dict[str, tuple[Mark, str]]] = defaultdict(dict)
    for mark in marks:
        for part in mark.verdict.parts:
            if part.cause and part.seed is not None and part.cause[0] != "No exceptions":
                causes[part.cause].setdefault(mark.student, (mark, part.name))
    found = []
    for cause, students in sorted(causes.items(), key=lambda pair: (-len(pair[1]), pair[0]))[
        :FAILURES
    ]:
        examples = (
            _evidence(book, mark).counterexamples.get(part)
            for mark, part in list(students.values())[:5]
        )
        if shortest := min(filter(None, examples), key=lambda one: len(one.document), default=None):
            found.append({"students": len(students), "diagnosis": cause[1], "example": shortest})
    return found
