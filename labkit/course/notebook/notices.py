"""Keeps what an update has told the learner, for the start page. On a hub, they see no terminal."""

import time
from collections.abc import Sequence
from datetime import date

from labkit.catalog.schedule import format_time
from labkit.course.notebook import progress

# In seconds. With weekly handouts, the page shows this week's update and the one before.
SHOWN_FOR = 14 * 24 * 3600
_PROBLEMS = "problems"


class Notices(progress.Record, frozen=True):
    """The sentences that the learner was told at one time."""

    lines: Sequence[str]

    @property
    def day(self) -> str:
        return format_time(date.fromtimestamp(self.time))


def news_record(lines: Sequence[str]) -> Notices:
    """Return the record of what has happened to a folder. It replaces one with the same text."""
    return Notices(lines, name="news", key="\n".join(lines))


def keep(news: Sequence[str], problems: Sequence[str]) -> None:
    """Add the news of a start to the earlier news, and replace the problems of the last start."""
    if news:
        progress.save(news_record(news))
    if problems:
        progress.save(Notices(problems, name=_PROBLEMS))
    else:
        progress.delete(Notices, _PROBLEMS)


def recent_notices() -> list[Notices]:
    """Return the notices for the start page, the latest first."""
    records = sorted(progress.load_all(Notices), key=lambda record: record.time, reverse=True)
    return [record for record in records if record.time > time.time() - SHOWN_FOR]
