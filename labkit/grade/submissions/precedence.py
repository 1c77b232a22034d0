"""Decides which of a student's two attempts counts: normally the later, but never a stray file."""

from dataclasses import replace

import msgspec

from labkit.course.notebook.hand_in import progress_in
from labkit.grade.grades import WrittenAnswer, digest_of
from labkit.grade.submissions.attempts import Answer, Attempt


def counting_attempt(later: Attempt, earlier: Attempt) -> Attempt:
    """Return the attempt that counts, of those in two arguments of one command."""
    later = without_new_refusal(later, earlier)
    if reason := stray_file_reason(later, earlier):
        return with_texts_of(kept_attempt(earlier, later, reason), later)

    notebooks = [answer.notebook for answer in later.answers]
    lost = [each.submission for each in earlier.answers if each.notebook not in notebooks]
    replaced = earlier.first.submission
    old_digests = {digest_of(answer.notebook) for answer in earlier.answers}
    replaced_digests = old_digests.union(replaced.replaced_digests) - set(map(digest_of, notebooks))
    for answer in later.answers:
        submission = answer.submission
        submission.replaced_digests = sorted(replaced_digests)
        if lost:
            submission.replaced = replaced.source or " and ".join(each.file for each in lost)
        # Even if an emailed notebook counts, the LMS attaches the feedback to the student's upload,
        # and deducts points if that was late.
        if not submission.feedback:
            # A group's place for feedback is also that of the partners.
            submission.feedback = "" if replaced.group else replaced.feedback
            submission.late = submission.late or replaced.late
    return with_texts_of(later, earlier)


def stray_file_reason(later: Attempt, earlier: Attempt) -> str:
    """Say why the later attempt must not replace the earlier one, or return "" if it may."""
    if later.work >= earlier.work:
        return ""
    stray = later.first.submission
    problem = stray.error or "it has no answer"
    return f"the later {stray.source or stray.file} does not count: {problem}"


def without_new_refusal(later: Attempt, earlier: Attempt) -> Attempt:
    """Keep a file that labkit does not open from withholding the mark of an unchanged program."""
    known_work = [_work_in(answer) for answer in earlier.answers]
    is_unchanged = all(_work_in(answer) in known_work for answer in later.answers)
    if later.refusal and is_unchanged and not earlier.refusal:
        return replace(later, refusal="", damage=[later.refusal, *later.damage])
    return later


def changed_file(attempt: Attempt, other: Attempt) -> str:
    """Return a file of an attempt whose work or text the other lacks, or "" if there is none."""
    for answer in attempt.answers:
        is_known = any(
            _work_in(answer) == _work_in(each) and answer.texts.items() <= each.texts.items()
            for each in other.answers
        )
        if not is_known:
            return answer.submission.file
    return ""


def _work_in(answer: Answer) -> tuple[list[str], str | None]:
    """Return all that can earn points in a file: its code, and its progress in units."""
    sources = [cell["source"] for cell in answer.notebook["cells"] if cell["source"]]
    return sources, progress_in(answer.notebook)


def kept_attempt(
    earlier: Attempt, later: Attempt, reason: str, *, is_held: bool = False
) -> Attempt:
    """Return the earlier attempt as the one that counts, with the reason why the later does not."""

    def with_place_for_feedback(answer: Answer) -> Answer:
        new = later.first.submission
        feedback = new.feedback or answer.submission.feedback
        if new.group != answer.submission.group:
            feedback = ""  # Either group's place would show the work to other students.
        submission = msgspec.structs.replace(answer.submission, feedback=feedback)
        return replace(answer, submission=submission)

    answers = list(map(with_place_for_feedback, earlier.answers))
    return replace(earlier, answers=answers, passed_over=reason, is_held=is_held)


def with_texts_of(attempt: Attempt, other: Attempt) -> Attempt:
    """Return an attempt with the written answers that only the other one has."""
    texts = {}
    for name, written in other.first.written.items():
        is_namesake = written.file in attempt.paths  # In Moodle, a new upload has the old path.
        file = f"another hand-in's {written.file}" if is_namesake else written.file
        texts[name] = WrittenAnswer(written.text, file)
    answers = [replace(each, written=texts | each.written) for each in attempt.answers]
    return replace(attempt, answers=answers)
