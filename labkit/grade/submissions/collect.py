"""Collects what each student has handed in, from all arguments of `labkit grade`.

`layouts` says whose a file is, `candidates` reads it, `assignments` finds the assignment, and
`attempts` finds the answers among one student's files. `precedence` chooses among the arguments.
"""

from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cache, cached_property, partial
from pathlib import Path

from labkit.catalog import Course
from labkit.errors import LabkitError
from labkit.grade.grades import Submission
from labkit.grade.submissions import assignments
from labkit.grade.submissions.answers import BlankAssignment
from labkit.grade.submissions.archives import files_in, on_disk
from labkit.grade.submissions.attempts import MAX_LISTED_FILES, Attempt, attempt_of, is_answer
from labkit.grade.submissions.candidates import (
    Candidate,
    CandidateReader,
    Notebook,
    refusing_on_failure,
)
from labkit.grade.submissions.layouts import Upload, file_stem, is_download, uploads_in
from labkit.grade.submissions.precedence import counting_attempt
from labkit.grade.submissions.roster import Roster


@dataclass(frozen=True, kw_only=True)
class Collection:
    """What a class has handed in for one assignment.

    Attributes:
        lab: The assignment's name.
        attempts: What each student has in the last source with their work, by their id.
        unassigned: A sentence about each file that does not name exactly one student.
    """

    lab: str
    attempts: dict[str, Attempt]
    unassigned: list[str]

    @cached_property
    def submissions(self) -> dict[str, Submission]:
        """The submission of each student's preferred answer."""
        return {student: attempt.first.submission for student, attempt in self.attempts.items()}

    @cached_property
    def notebooks(self) -> dict[str, Notebook]:
        """The notebook of each student's preferred answer."""
        return {student: attempt.first.notebook for student, attempt in self.attempts.items()}


def collect(
    sources: Sequence[Path],
    course: Course,
    *,
    lab: str | None = None,
    roster: Roster | None = None,
    authors: Sequence[str] = (),
) -> Collection:
    """Find each student's answers, in the last source that has work of theirs.

    Args:
        sources: Zips, folders and single notebooks.
        course: The course.
        lab: The assignment that they were handed in for. By default, the notebooks say.
        roster: The class list, if there is one.
        authors: The students who wrote the last sources, one each, whatever the paths say.

    Raises:
        LabkitError: A source is unreadable, has no student's work, or is for another assignment.
    """
    if len(authors) > len(sources):
        raise LabkitError("each --student names the author of one notebook: give that file too")
    padded_authors = [None] * (len(sources) - len(authors)) + list(authors)
    labs = [assignment.name for assignment in course.assignments]
    reader = CandidateReader(course)
    blank_of = cache(partial(BlankAssignment, course))

    attempts: dict[str, Attempt] = {}
    unassigned = []
    all_candidates = []
    for source, author in zip(sources, padded_authors, strict=True):
        uploads = _uploads_of(source, author, labs, roster)
        if author is None and roster is None and len(sources) > 1:
            _check_name_is_a_students(source, labs)
        unassigned += [_describe(upload) for upload in uploads if upload.problem]

        candidates = _read(uploads, reader)
        for candidate in candidates:
            if candidate.lab in labs:
                blank = blank_of(candidate.lab)
                with refusing_on_failure([candidate]):
                    candidate.is_answer = is_answer(candidate, candidate.lab, blank)
        all_candidates += candidates
        lab = lab or assignments.usual_lab(source, candidates, labs)
        for student, files in assignments.files_by_student(source, candidates, lab).items():
            attempt = _attempt_or_refusal(files, lab, blank_of(lab))
            if author is not None or not is_download(source):
                for answer in attempt.answers:
                    answer.submission.source = str(source)
            earlier = attempts.get(student)
            attempts[student] = attempt if earlier is None else counting_attempt(attempt, earlier)

    assert lab is not None, "there is at least one source"
    assignments.check_lab_is_answered(all_candidates, lab, blank_of(lab))
    return Collection(lab=lab, attempts=attempts, unassigned=unassigned)


def _read(uploads: Sequence[Upload], reader: CandidateReader) -> list[Candidate]:
    """Read the uploads of one student after another, each within limits of their own."""
    hand_ins = defaultdict(list)
    for upload in uploads:
        if upload.student:
            hand_ins[upload.student, upload.assignment].append(upload)
    return [candidate for hand_in in hand_ins.values() for candidate in reader.read(hand_in)]


def _attempt_or_refusal(files: Sequence[Candidate], lab: str, blank: BlankAssignment) -> Attempt:
    with refusing_on_failure(files):
        return attempt_of(files, lab, blank)
    return attempt_of(files, lab, blank)  # The files are now refused, so no code is analysed.


# --- Whose the files are


def _uploads_of(
    source: Path, author: str | None, labs: Sequence[str], roster: Roster | None
) -> list[Upload]:
    """List the files of a source, at least one of which has a student."""
    if not source.exists():
        raise LabkitError(
            f"{source.absolute()} does not exist: give the downloaded zip, a folder of "
            "submissions, or a notebook"
        )
    if source.suffix.lower() == ".csv":
        raise LabkitError(f"{source} is a table. If it is the class list, put --roster before it.")
    if author is not None:
        return _uploads_by(author, source, labs, roster)

    uploads = uploads_in(source, labs, roster)
    if not uploads:
        raise LabkitError(
            f"{source} holds no submissions: give the downloaded zip, or the folder of the "
            "notebooks"
        )
    if any(upload.student for upload in uploads):
        return uploads
    problems = "; ".join(map(_describe, uploads[:MAX_LISTED_FILES]))
    if not is_download(source):
        raise LabkitError(f"{problems}. Name its author with --student.")
    raise LabkitError(
        f"no file in {source} belongs to a student on the roster: {problems}. Give the roster of "
        "this class, with the ids, logins or names that are in these paths. From Moodle, that is "
        "the worksheet of the same assignment."
    )


def _uploads_by(
    author: str, source: Path, labs: Sequence[str], roster: Roster | None
) -> list[Upload]:
    """List one student's notebook, source file, zip or folder."""
    if not author.strip():
        raise LabkitError(f"--student is empty. Give the id of the author of {source}.")
    if is_download(source) and _is_work_of_several(source, labs, roster):
        raise LabkitError(
            f"--student names the author of the last argument, but {source} has the work of "
            "several students. Give the student's own file, zip or folder, after any downloads."
        )
    files = files_in(source) if source.is_dir() else [on_disk(source.resolve(), source.name)]
    if not files:
        raise LabkitError(f"{source} is empty: give the student's file, zip or folder")
    if roster is None:
        return [Upload(file=file, student=author) for file in files]
    student = roster.require(author, place="--student")
    return [Upload(file=file, student=student.id, name=student.name) for file in files]


def _is_work_of_several(source: Path, labs: Sequence[str], roster: Roster | None) -> bool:
    """Return whether an LMS's names, or those of a roster, show several authors in a download."""
    if roster is not None:
        with suppress(LabkitError):  # A student's own files need not fit any layout.
            uploads = uploads_in(source, labs, roster)
            if len({upload.group or upload.student for upload in uploads if upload.student}) > 1:
                return True
            if all(upload.group for upload in uploads):
                return False
    with suppress(LabkitError):
        uploads = uploads_in(source, labs, roster=None)
        return len({upload.student for upload in uploads if upload.layout != "plain"}) > 1
    return False


def _check_name_is_a_students(source: Path, labs: Sequence[str]) -> None:
    if not is_download(source) and file_stem(source.name) in labs:
        raise LabkitError(f"{source} does not say whose it is. Name its author with --student.")


def _describe(upload: Upload) -> str:
    return f"{str(upload.file.path)!r} {upload.problem}"
