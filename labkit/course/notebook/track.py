"""Checks a lab with stages, as far as the first unfinished one. The adversary is the last stage.

The stage on which the learner is working is judged first, because they are waiting for its
verdict. The earlier stages always follow, because an edit for one stage often breaks another.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import replace
from typing import Any, Protocol

from labkit.authoring.earlier_failures import Retrials
from labkit.authoring.exercise import Exercise, without_points
from labkit.authoring.parts import AnyPart, Part
from labkit.authoring.result import ExerciseResult, PartResult
from labkit.check import Violation
from labkit.course.notebook import progress
from labkit.course.notebook.judging import Judging


class Position(progress.Record, frozen=True):
    """Where a check of the lab called `name` has ended. No tick or point depends on it.

    `key` is that check's argument `stage`, because a notebook may have several such cells.

    Attributes:
        stage: The stage on which the learner is working.
        cleared: The stages that have ever been finished.
        first_code: The digest of the program with which the learner arrived at `stage`.
        last_code: The digest of the program that was checked.
    """

    stage: int = 1
    cleared: frozenset[int] = frozenset()
    first_code: str = ""
    last_code: str = ""


class Watcher(Protocol):
    """Is told what happens while a track is checked."""

    def update(self, part: AnyPart, done: int, total: int) -> None:
        """A part has made some of its runs."""

    def alert(self, violation: Violation) -> None:
        """A run has failed, and is about to be shrunk."""

    def show_stage(self) -> None:
        """The failure to be shown is known, although earlier stages may remain to be checked."""


class Track:
    """One check of a lab with stages.

    Args:
        exercise: The whole lab.
        start: The first stage whose failure stops the check. By default, that is stage 1.
        defined_names: The learner's names whose cells have run.

    Attributes:
        exercise: The whole lab.
        stages: The names of each stage's parts, by the stage's number.
        stage: The stage on which the learner is working, as far as this check has found.
        won: The stages that this check has finished for the first time.
        shown: The failure that is shown, if any. It is that of `stage`, or of a broken stage.
        is_interrupted: Whether the learner has interrupted the check.
    """

    # The arguments of `check`. A track is also shown for code that cannot be checked.
    _judging: Judging
    _retrials: Retrials
    _watcher: Watcher
    _before_search: Callable[[], None]

    def __init__(
        self,
        exercise: Exercise,
        *,
        start: int | None,
        defined_names: Collection[str],
    ):
        self.exercise = exercise
        self.stages = dict(enumerate(exercise.track.values(), start=1))
        self._start = start or 1
        key = str(start or "")
        positions = [item for item in progress.load_all(Position) if item.name == exercise.name]
        first_position = Position(self._start, name=exercise.name, key=key)
        self._before = next((item for item in positions if item.key == key), first_position)
        self._cleared_before = frozenset().union(*(item.cleared for item in positions))
        self._defined_names = defined_names
        self._parts: dict[str, PartResult] = {}
        # For each stage that has been judged, the parts to whose costs its runs were held.
        self._held_to: dict[int, set[str]] = {}
        self._report = exercise.result([])  # has the remarks on the latest replayed stage
        self._code = ""

        # After a skipped stage was shown, the later ones must still be judged. And an update may
        # have removed stages.
        self.stage = min(max(self._before.stage, self._start), len(self.stages))
        self.won: list[int] = []
        self.shown: PartResult | None = None
        self.is_interrupted = False

    def check(
        self,
        judging: Judging,
        retrials: Retrials,
        watcher: Watcher,
        before_search: Callable[[], None],
    ) -> None:
        """Judge stages until one fails, or the learner interrupts that.

        Args:
            judging: Judges the program.
            retrials: The earlier failures to try. Those that are gone are removed from it.
            watcher: Shows the progress.
            before_search: Called when the stages are judged, and the adversary is about to begin.
        """
        self._judging = judging
        self._retrials = retrials
        self._watcher = watcher
        self._before_search = before_search
        self._code = judging.program.digest
        try:
            self._advance()
        except KeyboardInterrupt:
            self.is_interrupted = True
            for part in list(self._parts.values()):
                if part.points and not self._is_confirmed(part.name):
                    del self._parts[part.name]

    # --- What is known

    def passes(self, number: int) -> bool | None:
        """Return whether a stage passes, or None if this check has not found that out."""
        if self.failure_in(number):
            return False
        return True if all(map(self._is_confirmed, self.stages[number])) else None

    def failure_in(self, number: int) -> PartResult | None:
        """Return the first of a stage's parts that is known to lose points."""
        results = [self._parts[name] for name in self.stages[number] if name in self._parts]
        return next((result for result in results if not result.passed), None)

    def stage_of(self, part_name: str) -> int:
        """Return the number of the stage to which a part belongs."""
        return next(number for number, names in self.stages.items() if part_name in names)

    def is_adversary(self, number: int) -> bool:
        """Return whether a stage is the adversary, whose number the learner does not see."""
        return number > len(self.exercise.stages)

    def is_skipped(self, number: int) -> bool:
        """Return whether the learner has asked to go on without this stage."""
        return number < self._start

    def is_broken(self, number: int) -> bool:
        """Return whether a stage before the learner's has passed before, and fails now."""
        return number < self.stage and number in self._cleared and self.passes(number) is False

    def missing_names(self, number: int) -> list[str]:
        """Return the names that a stage needs, and whose cells have not run."""
        nodes = self.exercise.nodes
        parts = map(self.exercise.part, self.stages[number])
        needed_names = {name for part in parts for name in part.classes(nodes)}
        return [name for name in nodes if name in needed_names and name not in self._defined_names]

    @property
    def is_finished(self) -> bool:
        """Whether every stage passes."""
        return all(self.passes(number) for number in self.stages)

    @property
    def is_arrival(self) -> bool:
        """Whether the learner has not edited their code since they reached their stage."""
        return self.position.first_code == self._code

    @property
    def is_unchanged(self) -> bool:
        """Whether the same call has checked the same code last time."""
        return self._before.last_code == self._code

    @property
    def position(self) -> Position:
        """What the next check should know."""
        before = self._before
        has_stayed = self.stage == before.stage and before.first_code != ""
        return Position(
            stage=self.stage,
            cleared=self._cleared,
            first_code=before.first_code if has_stayed else self._code,
            last_code=self._code,
            name=before.name,
            key=before.key,
        )

    @property
    def failures(self) -> list[PartResult]:
        """The parts that lose points, beginning with the one that is shown."""
        failed_parts = [part for part in self._parts.values() if not part.passed]
        return sorted(failed_parts, key=lambda part: part is not self.shown)

    def result(self) -> ExerciseResult:
        """Return the result of the whole lab so far. Only `shown` has a counterexample in it."""
        missing_status = "interrupted" if self.is_interrupted else "stopped"
        results = []
        for part in self.exercise.parts:
            result = self._parts.get(part.name)
            if result is None:
                result = without_points(part, missing_status, "not checked")
            elif result is not self.shown:
                result = replace(result, counterexample=None, repeated=result.seed)
            results.append(result)
        return replace(self._report, title=self.exercise.title, parts=tuple(results))

    @property
    def _cleared(self) -> frozenset[int]:
        return self._cleared_before.union(self.won)

    def _is_confirmed(self, name: str) -> bool:
        """Return whether a part is judged, and no earlier stage's run can still charge it."""
        if name not in self._parts:
            return False
        if not self._pays_for_costs(name):
            return True
        return not any(self._awaits(number, {name}) for number in range(1, self.stage_of(name)))

    def _awaits(self, number: int, payers: set[str]) -> bool:
        """Return whether a stage can be judged, and has not been with these parts' costs."""
        is_judged = number in self._held_to and payers <= self._held_to[number]
        return not is_judged and not self.missing_names(number)

    def _pays_for_costs(self, name: str) -> bool:
        part = self.exercise.part(name)
        return isinstance(part, Part) and bool(part.pays_for)

    # --- Judging

    def _advance(self) -> None:
        # If a skipped part has lost its points anyway, its cost must not be shown as a failure.
        for number in range(1, self.stage):
            if self.is_skipped(number) and any(map(self._pays_for_costs, self.stages[number])):
                self._judge_quietly(number)

        while self._try_stage():
            if self.passes(self.stage) and self.stage not in self._cleared:
                self.won.append(self.stage)
            if self.stage < len(self.stages):
                self.stage += 1
            elif self.is_finished:
                return
            else:  # Only skipped stages are left.
                self.stage = next(number for number in self.stages if not self.passes(number))

    def _try_stage(self) -> bool:
        """Judge the learner's stage and those before it. Return whether the check goes on."""
        failure = None
        if not self.missing_names(self.stage):
            failure = self._find_failure()
            if failure is None:
                return True
        self.shown = failure
        self._watcher.show_stage()
        self._judge_earlier_stages()
        return False

    def _find_failure(self) -> PartResult | None:
        """Return the failure that keeps the learner at their stage, with a replay, if any does."""
        stage = self._stage(self.stage)
        is_adversary = self.is_adversary(self.stage)
        failure = self._repeat_search(stage) if is_adversary else self._judge(stage)
        if failure:
            return failure

        self._note_costs(self.stage)
        self._judge_earlier_stages()
        if is_adversary and not self._blocking_failure():
            if self.exercise.skipped(stage.parts[0], self._parts.values()):
                return None
            self._before_search()
            if failure := self._judge(self._stage(self.stage)):
                return failure
        failure = self._blocking_failure()
        return self._with_replay(failure) if failure else None

    def _blocking_failure(self) -> PartResult | None:
        """Return the first failure up to the learner's stage, except in skipped stages."""
        numbers = [number for number in range(1, self.stage) if not self.is_skipped(number)]
        return next(filter(None, map(self.failure_in, [*numbers, self.stage])), None)

    def _stage(self, number: int) -> Exercise:
        return self.exercise.stage(number, payers=self._payers().union(self.stages[number]))

    def _payers(self) -> set[str]:
        """Return the parts whose costs count so far, without skipped ones that have paid."""
        payers = set()
        for number in range(1, self.stage + 1):
            for name in filter(self._pays_for_costs, self.stages[number]):
                has_lost = name in self._parts and not self._parts[name].points
                if not (has_lost and self.is_skipped(number) and number < self.stage):
                    payers.add(name)
        return payers

    def _note_costs(self, number: int) -> None:
        """Note that a stage's runs have been held to the costs that count so far."""
        self._held_to.setdefault(number, set()).update(self._payers())

    def _judge(self, stage: Exercise) -> PartResult | None:
        """Judge a stage until it fails, and return its own failure with a replay."""
        self._report = self._evaluate(stage, stops_early=True, alert=self._watcher.alert)
        self._add(self._report)
        own_names = {part.name for part in stage.parts}
        return next((part for part in self._report.failed_parts if part.name in own_names), None)

    def _judge_earlier_stages(self) -> None:
        for number in range(1, self.stage):
            self._judge_quietly(number)

    def _judge_quietly(self, number: int) -> None:
        """Judge a stage without a replay. It is judged again when a further cost counts."""
        if self._awaits(number, self._payers()):
            self._add(self._evaluate(self._stage(number), is_interactive=False, shrinking=0))
            self._note_costs(number)

    def _repeat_search(self, stage: Exercise) -> PartResult | None:
        """Return the adversary's failure if the run that it found last still fails.

        This spares the learner the wait for the stages, which otherwise precede the long search.
        """
        adversary = stage.parts[0].name
        failures = list(self._retrials.failures)
        if not any(failure.part == adversary for failure in failures):
            return None
        failure = self._judge(stage.limited(1))
        if failure is None:  # So few runs confirm nothing.
            self._retrials.failures = failures
            self._parts.pop(adversary, None)
        return failure

    def _with_replay(self, failure: PartResult) -> PartResult:
        """Return a failure with a shrunk and traced run, if it has a run."""
        if self._report.failed_parts[:1] != [failure]:
            self._judge(self._stage(self.stage_of(failure.found_in)).only(failure.found_in))
        # If the program's runs cannot be repeated, the failure may not recur.
        failures = {part.name: part for part in self._report.failed_parts}
        return failures.get(failure.name, failure)

    def _evaluate(self, stage: Exercise, **options: Any) -> ExerciseResult:
        retrials = Retrials(self._retrials.failures)  # Its remark must be about this stage.
        result = self._judging.evaluate(
            stage,
            retrials=retrials,
            payers=self.exercise.parts,
            progress=self._watcher.update,
            **options,
        )
        if result.is_provisional:
            raise KeyboardInterrupt
        self._retrials.failures = retrials.failures
        return result

    def _add(self, result: ExerciseResult) -> None:
        """Keep the lower result of each part, because another stage's run may have charged it."""
        for part in result.parts:
            known = self._parts.get(part.name)
            if part.is_open or (known and known is self.shown and _rank(part) == _rank(known)):
                continue
            if known is None or _rank(part) <= _rank(known):
                self._parts[part.name] = part


def _rank(part: PartResult) -> tuple[float, bool, bool]:
    """Order a part's results from the worst. A bug is worse than a cost."""
    return part.points, part.passed, not part.is_incorrect
