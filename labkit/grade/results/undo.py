"""Takes an import back, and says what the next upload will not correct."""

from collections.abc import Sequence

from labkit.catalog import Course
from labkit.grade.results.gradebook import Gradebook
from labkit.grade.results.marks import Mark, read_marks


def take_back(book: Gradebook, course: Course, import_id: int) -> list[str]:
    """Undo an import, and return warnings for the instructor."""
    old_marks, _ = read_marks(book, course)
    labs_with_roster = {mark.lab for mark in old_marks if book.roster(mark.lab)}
    book.undo(import_id)
    marks, _ = read_marks(book, course)

    warnings = [
        f"{lab} now has no roster, and so no upload. Give one with --roster and --lab"
        for lab in sorted(labs_with_roster & {mark.lab for mark in marks})
        if book.roster(lab) is None
    ]
    for mark in _lost_marks(book, old_marks, marks):
        warnings.append(
            f"{mark.label} no longer has a mark for {mark.lab}. If you have uploaded one, remove "
            "it and its feedback page in the LMS"
        )
    return warnings


def _lost_marks(book: Gradebook, old_marks: Sequence[Mark], marks: Sequence[Mark]) -> list[Mark]:
    """Return the old marks whose students have no score now, under the same id or another."""
    scored_marks = [mark for mark in marks if mark.score is not None]
    scored_students = {(mark.student, mark.lab) for mark in scored_marks}
    scored_attempts = {attempt.stored.id for mark in scored_marks for attempt in mark.attempts}
    translate = book.id_translator()

    def is_still_scored(mark: Mark) -> bool:
        if (translate(mark.student, mark.lab), mark.lab) in scored_students:
            return True
        # Without a roster, only the work itself tells that two ids are one student's.
        return any(attempt.stored.id in scored_attempts for attempt in mark.attempts)

    return [mark for mark in old_marks if mark.score is not None and not is_still_scored(mark)]
