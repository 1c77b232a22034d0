"""Writes the files that are generated from the gradebook: tables, pages, and what is uploaded to
the LMS.
"""

import hashlib
import re
import zipfile
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

import msgspec

from labkit.catalog import Course
from labkit.grade import pages, similarity
from labkit.grade.adjustments import COLUMNS as ADJUSTMENT_COLUMNS
from labkit.grade.gradebook import Gradebook
from labkit.grade.marks import ADJUSTMENTS, Mark, read_marks
from labkit.grade.sheets import write_sheet

COLUMNS = (
    "student",
    "exercise",
    "status",
    "score",
    "max",
    "name",
    "autograded",
    "late",
    "submitted",
    "attempts",
    "defence",
    "review",
    "message",
    "notes",
    "submission",
    "feedback",
)


def write_reports(
    book: Gradebook, course: Course, *, feedback: bool = True
) -> tuple[list[Mark], list[str]]:
    """Bring the generated files up to date, without the feedback pages and uploads if `feedback` is
    false.

    Returns the marks and warnings. Raises `LabkitError` if `adjustments.csv` is not valid.
    """
    with book.publishing():
        with suppress(FileExistsError), (book.folder / ADJUSTMENTS).open("xb") as file:
            file.write(write_sheet([ADJUSTMENT_COLUMNS]))
        marks, warnings = read_marks(book, course)
        by_lab: dict[str, list[Mark]] = defaultdict(list)
        for mark in marks:
            by_lab[mark.lab].append(mark)
        order = [lab.name for lab in course.labs]
        by_lab = {
            lab: by_lab[lab]
            for lab in sorted(by_lab, key=lambda lab: order.index(lab) if lab in order else -1)
        }
        _name_pages(marks)
        similar = {
            lab: _compare(book, course, lab, those) for lab, those in by_lab.items() if lab in order
        }
        backups = [book.publish(name, content) for name, content in _tables(book, marks, by_lab)]
        backups.append(
            book.publish(
                "class.html",
                pages.class_page(book, course, by_lab, similar).encode(errors="replace"),
            )
        )
        if feedback:
            backups += [
                backup for lab, those in by_lab.items() for backup in _feedback(book, lab, those)
            ]
    advice = (
        f"was edited by hand and has been generated again. Put changes of marks into {ADJUSTMENTS}"
    )
    return marks, warnings + [
        f"a file {advice}; your version is now {path}" for path in backups if path
    ]


def _name_pages(marks: Sequence[Mark]) -> None:
    """Give each page a name that is valid and unique on every file system."""
    plain = {
        mark.student: re.sub(r"[^\w.@ -]", "_", mark.student).strip(". ")[:50] or "_"
        for mark in marks
    }
    uses = Counter(name.lower() for name in plain.values())
    for mark in (mark for mark in marks if mark.attempt is not None):
        name = plain[mark.student]
        suffix = f"-{hashlib.sha256(mark.student.encode()).hexdigest()[:6]}" * (
            uses[name.lower()] > 1
        )
        mark.page = f"feedback/{mark.lab}/{name}{suffix}.html"


def _compare(
    book: Gradebook, course: Course, lab: str, marks: Sequence[Mark]
) -> similarity.Similarity:
    programs = {
        mark.student: book.tokens(mark.attempt.result) for mark in marks if mark.attempt is not None
    }
    found = similarity.compare(course, course.lab(lab), programs)
    for mark in (mark for mark in marks if mark.student in found.references):
        mark.similar = "{:.0%} of the code matches {}".format(*found.references[mark.student])
    return found


def _row(mark: Mark) -> dict[str, Any]:
    """A mark as it stands in grades.json."""
    submission = mark.submission
    verdict = mark.verdict
    submitted = (
        ""
        if submission.time is None
        else datetime.fromtimestamp(submission.time, UTC).isoformat(" ", "seconds")
    )
    return {
        "student": mark.student,
        "name": mark.name,
        "exercise": mark.lab,
        "submission": submission.file,
        **msgspec.to_builtins(verdict),
        "score": mark.score,
        "autograded": verdict.score,
        "late": mark.late,
        "submitted": submitted,
        "attempts": mark.attempt.number if mark.attempt else 0,
        "defence": mark.defence,
        "adjustments": msgspec.to_builtins(mark.adjustments),
        "review": mark.review,
        "notes": [*verdict.notes, *filter(None, [mark.similar])],
        "feedback": mark.page,
    }


def _tables(
    book: Gradebook, marks: Sequence[Mark], by_lab: dict[str, list[Mark]]
) -> Iterator[tuple[str, bytes]]:
    rows = [_row(mark) for mark in marks]
    document = {"format": "labkit-grades", "version": 2, "grades": rows}
    yield "grades.json", msgspec.json.format(msgspec.json.encode(document), indent=1)
    for row in rows:
        row |= {
            "late": "late" * row["late"],
            "review": "; ".join(row["review"]),
            "notes": "; ".join(row["notes"]),
        }
    yield (
        "grades.csv",
        write_sheet([COLUMNS, *([row[column] for column in COLUMNS] for row in rows)]),
    )
    if defences := sorted(book.defences(), key=lambda one: (one.lab, one.word, one.student)):
        yield (
            "defences.csv",
            write_sheet([list(vars(defences[0])), *(list(vars(one).values()) for one in defences)]),
        )
    for lab, those in by_lab.items():
        if found := book.roster(lab):
            scores = {
                mark.student: (mark.score, mark.verdict.max)
                for mark in those
                if mark.score is not None
            }
            yield f"upload/{lab}-marks.csv", found[0].filled(found[1], scores)


def _feedback(book: Gradebook, lab: str, marks: Sequence[Mark]) -> Iterator[Any]:
    """Write the pages that have changed, and the lab's zip of them.

    Yields what `Gradebook.publish` returns.
    """
    members = {}
    for mark in (mark for mark in marks if mark.attempt is not None):
        assert mark.attempt is not None
        shown = (
            mark.attempt.result,
            mark.name,
            mark.submission,
            mark.late,
            mark.adjustments,
            mark.defence,
            pages.version(),
        )
        inputs = hashlib.sha256(msgspec.json.encode(shown)).hexdigest()
        if not book.is_generated_from(mark.page, inputs):
            page = pages.feedback_page(mark, book.evidence(mark.attempt.result))
            yield book.publish(mark.page, page.encode(errors="replace"), inputs)
        if mark.submission.feedback:
            members[mark.submission.feedback] = mark.page, inputs
    name = f"upload/{lab}-feedback.zip"
    inputs = hashlib.sha256(msgspec.json.encode(members)).hexdigest()
    if members and not book.is_generated_from(name, inputs):
        with zipfile.ZipFile(
            draft := book.draft(name), "w", zipfile.ZIP_DEFLATED, compresslevel=1
        ) as archive:
            for member, (page, _) in members.items():
                archive.write(book.folder / page, member)
        yield book.publish(name, draft, inputs)
