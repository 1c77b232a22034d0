"""Groups the parts of a grade by the lab's stages, and says where a student has stopped."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import groupby

from labkit.authoring.exercise import ADVERSARY_HEADING, Exercise
from labkit.grade.grades import Grade, PartGrade

# Where a student can be, besides a stage.
UNTOUCHED = "Starter unchanged"
FINISHED = "Finished"


def headings_by_part(exercise: Exercise) -> dict[str, str]:
    """Return the heading of each part's stage by the part's name, or {} if there are no stages."""
    return {name: heading for heading, names in exercise.track.items() for name in names}


@dataclass(frozen=True, kw_only=True)
class StageGrade:
    """The grades of one stage's parts."""

    heading: str
    parts: list[PartGrade]

    @property
    def is_numbered(self) -> bool:
        """Whether it is one of the stages that the lab declares."""
        return self.heading != ADVERSARY_HEADING

    @property
    def passed(self) -> bool:
        """Whether all its parts pass.

        A cost counts against the stage that pays for it, whichever part's run has exceeded it.
        """
        return all(part.passed for part in self.parts)

    @property
    def failed(self) -> bool:
        """Whether a part fails. One that is skipped or has no score neither passes nor fails."""
        return any(not (part.passed or part.status) for part in self.parts)


def stages_of(verdict: Grade) -> list[StageGrade]:
    """Return the stages of a grade in order, or none if its lab has no stages."""
    return [
        StageGrade(heading=heading, parts=list(parts))
        for heading, parts in groupby(verdict.parts, key=lambda part: part.stage)
        if heading
    ]


def stop_of(verdict: Grade) -> str:
    """Return the heading of the first stage that does not pass, `UNTOUCHED` or `FINISHED`.

    The result is "" if the lab has no stages, and also for a grade without a score, because a part
    that could not be judged is not the student's fault.
    """
    stages = stages_of(verdict)
    if not stages or verdict.score is None:
        return ""
    if verdict.is_untouched:
        return UNTOUCHED
    return next((stage.heading for stage in stages if not stage.passed), FINISHED)


def count_stops(verdicts: Sequence[Grade]) -> dict[str, int]:
    """Return how many grades of one lab stop at each place, in order, or {} without stages."""
    headings = [stage.heading for verdict in verdicts for stage in stages_of(verdict)]
    if not headings:
        return {}
    counts = Counter(map(stop_of, verdicts))
    return {stop: counts[stop] for stop in (UNTOUCHED, *headings, FINISHED)}
