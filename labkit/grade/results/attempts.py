"""Decides which of a student's attempts are late, and which one counts.

Nothing here depends on the order in which attempts were imported: ties are broken by their content.
"""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone, tzinfo
from zoneinfo import ZoneInfo

import msgspec

from labkit.catalog import Assignment, UnitAssignment
from labkit.catalog.schedule import is_past
from labkit.grade.grades import LAB_ERROR, PENDING, STATUS_OF, Grade, Submission, round_points
from labkit.grade.results.gradebook import Legacy, StoredAttempt


@dataclass(frozen=True)
class Deadline:
    """When the work of one student or group is due, and what late work keeps.

    Attributes:
        due: The assignment's due date.
        extension: A date that replaces it, if it is later.
        late_share: As in `Course`.
        time_zone: As in `Course`.
    """

    due: datetime | None = None
    extension: datetime | None = None
    late_share: float | None = None
    time_zone: str = ""

    @property
    def end(self) -> datetime | None:
        """The later of the due date and the extension."""
        return max(filter(None, (self.due, self.extension)), default=None)

    def with_zone(self, time: datetime) -> datetime:
        """Return a time in the course's zone, or else the due date's, which is also the default."""
        if self.time_zone:
            zone: tzinfo | None = ZoneInfo(self.time_zone)
        elif self.due is not None:
            zone = self.due.tzinfo
        else:
            return time if time.tzinfo else time.astimezone()
        local_time = time.astimezone(zone) if time.tzinfo else time.replace(tzinfo=zone)
        # With a fixed offset, times are ordered correctly even when the clocks go back.
        return local_time.replace(tzinfo=timezone(local_time.utcoffset() or timedelta()))

    def is_late(self, submission: Submission) -> bool | None:
        """Return whether a submission is late, or None if that is unknown."""
        if submission.time is not None and self.end is not None:
            return is_past(self.end, self.with_zone(submission.time))
        if submission.late and self.end != self.due:
            return None  # The LMS may not know of the extension.
        return submission.late


@dataclass(frozen=True)
class RatedAttempt:
    """An attempt, and what it is worth under the present points and deadline.

    Attributes:
        verdict: Its grade, scaled to the assignment's present points.
        time: When its code was first handed in, if that is known.
        late: Whether it is late, or None if that is unknown.
        share: The share of its score that it keeps.
    """

    stored: StoredAttempt
    verdict: Grade
    time: datetime | None
    late: bool | None
    share: float

    @property
    def points(self) -> float | None:
        """Its score after the rule for late work."""
        if self.share == 0:
            return 0.0
        if self.verdict.score is None:
            return None
        return round_points(self.verdict.score * self.share)

    def may_earn_more_than(self, points: float) -> bool:
        """Whether it has no score, and full marks for it would beat these points."""
        return self.points is None and round_points(self.verdict.max * self.share) > points


def rate(
    attempts: Sequence[StoredAttempt],
    deadline: Deadline,
    assignment: Assignment | None,
    max_points: float,
) -> list[RatedAttempt]:
    """Rate the attempts of one student or group. The earlier ones come first.

    Args:
        attempts: The attempts. Those of a group's members with the same code become one.
        deadline: The deadline of the student or group.
        assignment: What they are for, unless it has left the course.
        max_points: Its present points, or 0 if they are unknown.
    """
    copies_by_digest: dict[str, list[StoredAttempt]] = defaultdict(list)
    for attempt in attempts:
        copies_by_digest[attempt.digest].append(attempt)
    contested = _contested_times(attempts)

    rated_attempts = []
    for copies in copies_by_digest.values():
        submissions = [submission for copy in copies for submission in copy.submissions]
        submissions = _without_contested(submissions, contested)
        times = [deadline.with_zone(each.time) for each in submissions if each.time is not None]
        # Code that was once on time stays so, and a copy without a time excuses no late one.
        known_lateness = [late for late in map(deadline.is_late, submissions) if late is not None]
        late = all(known_lateness) if known_lateness else None
        time = min(times, default=None)
        if not late and time and deadline.end and is_past(deadline.end, time):
            time = None  # That is the time of a later copy.

        stored = max(copies, key=lambda copy: (copy.verdict is not None, copy.submission.student))
        share = deadline.late_share if late and deadline.late_share is not None else 1.0
        verdict = _scaled(_verdict_of(stored), assignment, max_points)
        rated_attempts.append(RatedAttempt(stored, verdict, time=time, late=late, share=share))
    return sorted(rated_attempts, key=_chronologically)


def _chronologically(attempt: RatedAttempt) -> tuple[bool, float, float, str, str]:
    submission = attempt.stored.submission
    time = attempt.time.timestamp() if attempt.time else 0.0
    return bool(attempt.late), time, submission.order, submission.file, attempt.stored.digest


def _contested_times(attempts: Sequence[StoredAttempt]) -> set[datetime]:
    """Return the times that Moodle's worksheets give to two versions of the same file.

    That happens if a new download is imported with an old worksheet, or the other way round.
    """
    digests: dict[tuple[str, datetime], set[str]] = defaultdict(set)
    for attempt in attempts:
        for submission in attempt.submissions:
            if submission.layout == "moodle" and submission.time is not None:
                digests[submission.file, submission.time].add(attempt.digest)
    return {time for (_, time), versions in digests.items() if len(versions) > 1}


def has_outdated_worksheet(attempts: Sequence[StoredAttempt]) -> bool:
    """Whether two versions of a file share a time, and no worksheet has given either another."""
    contested = _contested_times(attempts)
    times_left: list[datetime] = []
    for attempt in attempts:
        submissions = _without_contested(list(attempt.submissions), contested)
        times_left += {each.time for each in submissions if each.time and each.time in contested}
    return len(times_left) > len(set(times_left))


def _without_contested(submissions: list[Submission], contested: set[datetime]) -> list[Submission]:
    """Leave out the submissions with a contested time, if another one has a time."""
    uncontested = [submission for submission in submissions if submission.time not in contested]
    return uncontested if any(submission.time for submission in uncontested) else submissions


def _verdict_of(attempt: StoredAttempt) -> Grade:
    if attempt.submission.error:
        return Grade(status="unreadable", message=attempt.submission.error)
    return attempt.verdict or Grade(status=PENDING, message="it has not been graded yet")


def _scaled(verdict: Grade, assignment: Assignment | None, max_points: float) -> Grade:
    """Return a grade as it would be if it had been made with the present points."""
    if not max_points:
        return verdict
    factor = max_points / verdict.max if verdict.max else 1.0

    def scale(points: float | None) -> float | None:
        return None if points is None else round_points(points * factor)

    score = scale(verdict.score)
    if score is not None and verdict.units and isinstance(assignment, UnitAssignment):
        shares = {work.unit: work.share for work in verdict.units}
        earned = [(unit.points or 0) * shares.get(unit.name, 0) for unit in assignment.units]
        score = round_points(sum(earned))
    parts = [
        msgspec.structs.replace(part, points=scale(part.points), max=scale(part.max))
        for part in verdict.parts
    ]
    return msgspec.structs.replace(verdict, score=score, max=max_points, parts=parts)


def eligible(attempts: Sequence[StoredAttempt], deadline: Deadline) -> list[StoredAttempt]:
    """Return those attempts of a student or group among which the best counts."""
    # A file that may be a stranger's never competes with the student's own work.
    if any(not (each.submission.is_uncertain or each.submission.error) for each in attempts):
        attempts = [attempt for attempt in attempts if not attempt.submission.is_uncertain]

    counted_before = [attempt for attempt in attempts if attempt.legacy == Legacy.COUNTED]
    if deadline.late_share is not None or not counted_before:
        return list(attempts)
    # Until a rule is set, what an earlier labkit had superseded does not come back.
    newest = _newest(counted_before)
    return [each for each in attempts if each is newest or _came_after(each, newest)]


def _newest(attempts: list[StoredAttempt]) -> StoredAttempt:
    """Return the attempt that an earlier labkit counted for a group."""
    candidates = [attempt for attempt in attempts if not attempt.submission.error] or attempts
    layout = max(candidates, key=lambda attempt: attempt.id).submission.layout
    comparable = [attempt for attempt in candidates if attempt.submission.layout == layout]
    return max(comparable, key=lambda attempt: (attempt.submissions[0].order, attempt.id))


def _came_after(attempt: StoredAttempt, counted: StoredAttempt) -> bool:
    """Whether an attempt is new work, and not an old file that has been imported again."""
    new = attempt.submission
    old = counted.submissions[0]
    is_older = new.layout == old.layout and 0 < new.order < old.order
    return attempt.legacy == Legacy.NONE and not is_older and new.file not in old.others


def counting(attempts: Sequence[RatedAttempt]) -> RatedAttempt | None:
    """Return the attempt that decides the mark: the best after the rule, and of equals the last.

    An attempt without a score that may be better takes its place, so that there is no mark yet,
    if the missing score is our fault or if no other attempt earns anything.
    """
    scored_attempts = [attempt for attempt in attempts if attempt.points is not None]
    best = max(reversed(scored_attempts), key=_merit, default=None)
    best_points = (best.points or 0.0) if best else -1.0

    open_attempts = [attempt for attempt in attempts if attempt.may_earn_more_than(best_points)]
    for attempt in open_attempts:
        if STATUS_OF[attempt.verdict.status] in (PENDING, LAB_ERROR):
            return attempt
    if open_attempts and best_points <= 0:
        return max(reversed(open_attempts), key=lambda each: not each.stored.submission.error)
    return best


def _merit(attempt: RatedAttempt) -> tuple[float, bool, bool, float]:
    is_on_time = attempt.late is False
    return attempt.points or 0.0, is_on_time, not attempt.late, attempt.verdict.score or 0.0
