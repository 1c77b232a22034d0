"""Finds the assignment that a download is for, and refuses one that is for another."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from pathlib import Path

from labkit.errors import LabkitError
from labkit.grade.submissions.answers import BlankAssignment
from labkit.grade.submissions.attempts import is_answer
from labkit.grade.submissions.candidates import Candidate


def _answered_labs(candidates: Sequence[Candidate]) -> dict[str, set[str]]:
    """Return the assignments that each student has answered."""
    answered: dict[str, set[str]] = {}
    for candidate in candidates:
        if candidate.is_answer:
            answered.setdefault(candidate.upload.student, set()).add(candidate.lab)
    return answered


def _labs_by_student(candidates: Sequence[Candidate]) -> list[set[str]]:
    """Return the assignments that each student has handed in.

    A whole folder has the starters of all labs, so those count only if none is answered.
    """
    named = defaultdict(set)
    answered = _answered_labs(candidates)
    for candidate in candidates:
        if candidate.lab:
            named[candidate.upload.student].add(candidate.lab)
    return [answered.get(student, labs) for student, labs in sorted(named.items())]


def _votes(candidates: Sequence[Candidate]) -> Counter[str]:
    """Count the students who have handed in each assignment."""
    return Counter(lab for labs in _labs_by_student(candidates) for lab in sorted(labs))


def usual_lab(source: Path, candidates: Sequence[Candidate], labs: Sequence[str]) -> str:
    """Return the assignment that most students have handed in. Some may upload a wrong one."""
    labelled = [each for each in candidates if each.lab in labs]
    votes = _votes(labelled)
    if not votes:
        for candidate in candidates:
            if candidate.unit:
                raise LabkitError(
                    f"{candidate.path} cannot be graded: {candidate.error}. Add them."
                )
        raise LabkitError(
            f"no notebook in {source} names an assignment of this course: name it with --lab"
        )
    # A whole folder also has the answers of earlier weeks, so it cannot say which lab is due.
    hand_ins = _labs_by_student(labelled)
    single_votes = Counter(min(names) for names in hand_ins if len(names) == 1)
    lab = max(sorted(votes), key=lambda name: single_votes[name])
    count = single_votes[lab]
    is_clear = count > single_votes.total() / 2 and count >= len(hand_ins) / 2
    nbgrader_folders = {each.upload.assignment for each in labelled}
    if not is_clear or len(nbgrader_folders - {""}) > 1:
        raise LabkitError(
            f"{source} has work for several assignments ({', '.join(sorted(votes))}). Grade one at "
            "a time, and name it with --lab."
        )
    return lab


def files_by_student(
    source: Path, candidates: Sequence[Candidate], lab: str
) -> dict[str, list[Candidate]]:
    """Group the files for an assignment, and refuse a source that is for another."""
    votes = _votes(candidates)
    unlabelled_count = _count_unlabelled(candidates)
    has_none = lab not in votes and votes.total() > unlabelled_count
    # An LMS's download is for one assignment, so a few notebooks for this one are mistakes.
    is_from_lms = any(each.upload.layout in ("canvas", "moodle") for each in candidates)
    # A whole folder is no vote against it, even if only earlier labs are answered there.
    students = {each.upload.student for each in candidates if each.lab == lab}
    other_votes = _votes([each for each in candidates if each.upload.student not in students])
    is_outvoted = len(students) + unlabelled_count < max(other_votes.values(), default=0) / 2
    if has_none or (is_from_lms and is_outvoted):
        [(other_lab, _)] = votes.most_common(1)
        raise LabkitError(
            f"nothing was graded: {source} is for {other_lab!r}, not for {lab!r}. Grade one "
            "assignment at a time."
        )

    # nbgrader's folder holds all assignments, each in a folder of any name.
    other_folders = set()
    for folder in {each.upload.assignment for each in candidates} - {""}:
        folder_votes = _votes([each for each in candidates if each.upload.assignment == folder])
        if lab in votes and folder_votes[lab] <= folder_votes.total() / 2 and folder != lab:
            other_folders.add(folder)

    files = defaultdict(list)
    for candidate in candidates:
        if candidate.upload.assignment not in other_folders:
            files[candidate.upload.student].append(candidate)
    return files


def _count_unlabelled(candidates: Sequence[Candidate]) -> int:
    """Count the programs that name no assignment, except scripts beside one that does."""
    labelled_students = {each.upload.student for each in candidates if each.lab}
    count = 0
    for candidate in candidates:
        is_script = candidate.is_source_file and candidate.upload.student in labelled_students
        if not (candidate.lab or candidate.error or is_script):
            count += 1
    return count


def check_lab_is_answered(
    candidates: Sequence[Candidate], lab: str, blank: BlankAssignment
) -> None:
    """Refuse an assignment that nobody has answered, if most students have answered others.

    Whole folders have the starters of all labs, so with a wrong --lab those would be graded.
    """
    if any(is_answer(each, lab, blank) for each in candidates):
        return
    answers = [each for each in candidates if each.is_answer]
    authors = {each.upload.student for each in answers}
    students = {each.upload.student for each in candidates}
    if len(authors) > len(students) / 2:
        other_labs = ", ".join(sorted({each.lab for each in answers}))
        raise LabkitError(
            f"nothing was graded: nobody has answered {lab!r}, and the answers are for "
            f"{other_labs}. Check the download and --lab."
        )
