"""The work of each week of a course, as the syllabus and the start page show it."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import date, datetime

from labkit.catalog.course import Course, Hours, Lab, Unit


@dataclass(frozen=True)
class Week:
    """A week of a course.

    Attributes:
        number: The week's position in the term, from 1.
        entries: What learners work on, in order. A long lab is in each of its weeks.
    """

    number: int
    entries: tuple[Unit | Lab, ...]

    @property
    def hours(self) -> Hours | None:
        """The week's work, or None if an estimate is missing, as a partial sum would mislead."""
        least = 0.0
        most = 0.0
        for entry in self.entries:
            if entry.hours is None:
                return None
            least += entry.hours.least / len(entry.weeks)
            most += entry.hours.most / len(entry.weeks)
        return Hours(least, most)


def weeks_of(course: Course) -> list[Week]:
    """List the weeks in which there is work."""
    entries_by_week: dict[int, list[Unit | Lab]] = {}
    for entry in course.reading_order:
        for number in entry.weeks:
            entries_by_week.setdefault(number, []).append(entry)
    return [Week(number, tuple(entries_by_week[number])) for number in sorted(entries_by_week)]


def describe_workload(course: Course) -> str:
    """Sum up a schedule, as in "13 weeks, 70 to 130 hours, 6 to 12 in the busiest week"."""
    weeks = weeks_of(course)
    last_week = max((week.number for week in weeks), default=0)
    length = "1 week" if last_week == 1 else f"{last_week} weeks"
    hours = [week.hours for week in weeks if week.hours is not None]
    if not weeks or len(hours) < len(weeks):
        return length
    total = Hours(sum(week.least for week in hours), sum(week.most for week in hours))
    if len(weeks) == 1:
        return f"{length}, {format_hours(total)} hours"
    busiest_week = max(hours, key=sum)
    return (
        f"{length}, {format_hours(total)} hours, {format_hours(busiest_week)} in the busiest week"
    )


def format_hours(hours: Hours | None) -> str:
    """Return an estimate as in "1.5 to 3", or "" if there is none."""
    if hours is None:
        return ""
    bounds = dict.fromkeys(map(_round_estimate, hours))
    return " to ".join(f"{bound:g}" for bound in bounds)


def _round_estimate(hours: float) -> float:
    """Round hours so that they claim no more precision than an estimate has."""
    hours = round(hours, 6)  # The last digits of a sum depend on Python's version.
    if hours < 1:
        return round(hours, 1)
    if hours < 10:
        return round(2 * hours) / 2
    return round(hours)


def format_time(time: date) -> str:
    """Return a date with any time and offset that it has, as in "Mon 1 Mar 2027, 23:59"."""
    day = f"{time:%a} {time.day} {time:%b %Y}"
    if not isinstance(time, datetime):
        return day
    clock = f"{time:%H:%M:%S}".removesuffix(":00")
    return f"{day}, {clock} {time:%Z}".strip()


def describe_deadline(due: date | None) -> str:
    """Return a sentence that tells students when to hand something in, or "" without a date."""
    return "" if due is None else f"The work is due on {format_time(due)}."
