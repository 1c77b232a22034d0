"""Decides which of a student's two attempts counts: normally the later, but never a stray file."""

from dataclasses import replace

import msgspec

from labkit.grade.grades import digest_of
from labkit.grade.submissions.attempts import Answer, Attempt, Work


def prevailing(later: Attempt, earlier: Attempt) -> Attempt:
    """Return the attempt that counts, of those in two arguments of one command."""
    if later.work < earlier.work:
        return despite_stray_file(earlier, later)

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


def despite_stray_file(earlier: Attempt, later: Attempt) -> Attempt:
    """Return the earlier attempt, which a later one without an answer does not replace."""
    stray = later.first.submission
    lack = "its gaps are not filled" if later.work == Work.DRAFT else "it has no answer"
    reason = f"the later {stray.source or stray.file} does not count: {stray.error or lack}"
    return with_texts_of(despite(earlier, later, reason), later)


def despite(earlier: Attempt, later: Attempt, reason: str, *, is_held: bool = False) -> Attempt:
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
    texts = other.first.written
    answers = [replace(each, written=texts | each.written) for each in attempt.answers]
    return replace(attempt, answers=answers)
