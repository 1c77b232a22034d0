"""Decides which of a student's two attempts counts: normally the later, but never a stray file."""

from dataclasses import replace

import msgspec

from labkit.course.notebook.hand_in import progress_in
from labkit.grade.grades import WrittenAnswer, digest_of
from labkit.grade.submissions.attempts import Answer, Attempt


def counting_attempt(later: Attempt, earlier: Attempt) -> Attempt:
    """Return the attempt that counts, of those in two arguments of one command."""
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
    """Say why all that is new in the later attempt is no answer, or return "" if it may count."""
    if later.work < earlier.work:
        stray = later.first.submission
        problem = stray.error or "it has no answer"
        return f"the later {stray.source or stray.file} does not count: {problem}"
    if later.refusal and not earlier.refusal and not changed_file(later, earlier):
        return f"the answer is unchanged, and the later {later.refusal}"
    return ""


def changed_file(attempt: Attempt, other: Attempt) -> str:
    """Return a file of an attempt whose work the other attempt lacks, or "" if there is none."""
    for answer in attempt.answers:
        is_known = any(
            answer.notebook["cells"] == each.notebook["cells"]
            and progress_in(answer.notebook) == progress_in(each.notebook)
            and answer.texts.items() <= each.texts.items()
            for each in other.answers
        )
        if not is_known:
            return answer.submission.file
    return ""


def kept_attempt(
    earlier: Attempt, later: Attempt, reason: str, *, is_held: bool = False
) -> Attempt:
    """Return the earlier attempt as the one that counts, with the reason why the later does not."""

    def with_place_for_feedback(answer: Answer) -> Answer:
        # The student may have left their earlier group, which would get this feedback.
        earlier_place = "" if answer.submission.group else answer.submission.feedback
        feedback = earlier_place or later.first.submission.feedback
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
