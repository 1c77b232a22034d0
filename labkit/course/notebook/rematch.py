"""A challenge that is played again, against the learner's repair of the code that it broke."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import wraps
from typing import Any, Literal, NamedTuple

from labkit.authoring.attempt import Attempt, Move
from labkit.authoring.challenge import Goal
from labkit.authoring.step_check import Repair, StepCheck
from labkit.checkers import no_errors
from labkit.cluster import Cluster
from labkit.course.notebook import attacks, progress
from labkit.course.notebook.attacks import SavedAttack
from labkit.course.notebook.challenge_game import Game, Rehearsal, Stop, StopKind, with_budget
from labkit.course.notebook.challenge_view import ChallengeView
from labkit.course.notebook.challenges import locate_challenge
from labkit.display import Card
from labkit.engine.stdlib.quiet import quietly
from labkit.engine.trace.descriptions import join_names
from labkit.errors import BudgetExceeded, LabkitError
from labkit.explore.counterexamples.counterexample_view import ended
from labkit.kernel import main_loop
from labkit.view.fallback import Fallback

# An attack that fails is judged to the end of its run. A run that never comes to rest is shown for
# at most this many times as long as it once took to win: enough to see what happens instead.
SHOWN_DURATIONS = 2
# The model answers need under 1,000 steps. A message storm must not keep the cell busy for long.
MAX_REPLAYED_STEPS = 10_000

# How the picture stops after each kind of replay that can be shown.
_STOP_KINDS: dict[str, StopKind] = {
    "works": "reached",
    "raises": "lost",
    "stopped": "held",
    "outdated": "over",
}

_HINT = (
    "If your fix is right, this cannot be done. What does your code assume about the order, the "
    "number or the timing of events? Try to make that false."
)


class Replayed(NamedTuple):
    """What has come of the learner's attack on their fix.

    Attributes:
        kind: The attack still "works", the fix "raises" an exception, a move is "outdated", the fix
            has "stopped" it, it is "unplayable", or there is "nothing" to replay.
        headline: The outcome in a few words.
        reason: The sentences that follow.
        attempt: The replay, if there is one.
        shown_until: The virtual time up to which it is worth watching.
    """

    kind: Literal["works", "raises", "outdated", "stopped", "unplayable", "nothing"]
    headline: str
    reason: str
    attempt: Attempt | None = None
    shown_until: float = 0.0

    @property
    def still_works(self) -> bool:
        """Whether the attack reaches the goal, or makes the fix raise an exception."""
        return self.kind in ("works", "raises")

    @property
    def sentence(self) -> str:
        """The headline and the reason."""
        return f"{self.headline}. {self.reason}"


class Rematch:
    """A goal of a challenge, with the learner's fix in place of the faulty code.

    Args:
        check: A step that `repairs` the challenge.
        find: Looks up a name in the step's program.

    Attributes:
        challenge: A challenge with only that goal.
        names: The names of the fix, for use in a sentence.
    """

    def __init__(self, check: StepCheck, find: Callable[[str], Any]):
        repair = check.repairs
        assert repair is not None
        _, original = locate_challenge(repair.challenge)
        self.names = join_names(check.writes)
        self._repair = repair
        self._find_given = find
        self._original = original
        self._goal = original.goals[repair.goal]
        goal = _against_fix(self._goal, self.names, repair)
        # The challenge's own title asks about the faulty code.
        focus = replace(original.focus, title=f"An attack on your {self.names}")
        self.challenge = replace(original, goals=(goal,), focus=focus)

    def find(self, name: str) -> Any:
        """Return the fix if this is the `name` of faulty code, and otherwise the unit's object."""
        return self._find_given(self._repair.replaces.get(name, name))

    def record_win(self, attempt: Attempt) -> str:
        """Keep an `attempt` that has broken the fix. Return a warning if it cannot be stored."""
        attack = attacks.save(attempt)
        return progress.save(progress.BrokenFix(attack, name=self.challenge.name, key=self.names))

    def replay_own_attacks(self) -> Replayed:
        """Replay the learner's wins. Prefer one that still works, then one that can be shown."""
        results = [self.replay(attack) for attack in self._own_attacks()]
        if results:
            return max(results, key=lambda result: (result.still_works, result.attempt is not None))

        advice = f"Reach this goal above, and run this cell again: “{self._goal.text}”"
        return Replayed(kind="nothing", headline="You have no attack to replay yet", reason=advice)

    def _own_attacks(self) -> Iterator[SavedAttack]:
        """Yield the last win against a fix, and then those against the faulty code."""
        if broken_fix := progress.load(progress.BrokenFix, self.challenge.name, self.names):
            yield broken_fix.attack
        for goal in self._original.goals:
            win = progress.load(progress.ReachedGoal, self.challenge.name, goal.text)
            if win is None:
                continue
            if goal is self._goal or self._breaks_faulty_code(win.attack):
                yield win.attack

    def _breaks_faulty_code(self, attack: SavedAttack) -> bool:
        """Return whether a win at another goal also reaches the one that the fix is about."""
        challenge = replace(self._original, goals=(self._goal,))
        try:
            with quietly():
                attempt, _ = attacks.repeat(attack, challenge, self._find_given)
        except LabkitError:  # This goal forbids one of the moves.
            return False
        return attempt.achievement is not None

    def replay(self, attack: SavedAttack) -> Replayed:
        """Make the moves of an `attack` against the fix."""
        try:
            with quietly():
                return self._replay(attack)
        except LabkitError as error:
            reason = ended(f"The cause: {error}")
            if type(error) is BudgetExceeded:
                reason = "Look for an endless loop, or a great many messages or timers."
            return Replayed(
                kind="unplayable", headline="Your attack cannot be replayed", reason=reason
            )

    def _replay(self, attack: SavedAttack) -> Replayed:
        challenge = with_budget(self.challenge, MAX_REPLAYED_STEPS)
        attempt, obstacles = attacks.repeat(attack, challenge, self.find)
        end = attempt.cluster.now
        if attempt.achievement is not None:
            return Replayed(
                kind="works",
                headline="Your attack still works",
                reason=attempt.achievement,
                attempt=attempt,
                shown_until=end,
            )
        if exception := _exception_in(attempt.cluster):
            return Replayed(
                kind="raises",
                headline="Your attack ends in an exception",
                reason=exception,
                attempt=attempt,
                shown_until=end,
            )

        shown_seconds = SHOWN_DURATIONS * (attack.won_at - attempt.start_time)
        last_move_time = attempt.moves[-1].time if attempt.moves else attempt.start_time
        if not attempt.cluster.is_idle:
            end = min(end, last_move_time + shown_seconds)
        outcome = self._repair.outcome(attempt.rewound(end).cluster) if self._repair.outcome else ""
        if obstacles:
            rest = outcome or "What is left of the attack does not reach the goal."
            reason = f"{obstacles[0]} {rest}"
            return Replayed(
                kind="outdated",
                headline="Your attack does not fit this code",
                reason=reason,
                attempt=attempt,
                shown_until=end,
            )
        reason = outcome or f"Against your {self.names}, the same moves miss the goal."
        return Replayed(
            kind="stopped",
            headline="Your attack no longer works",
            reason=reason,
            attempt=attempt,
            shown_until=end,
        )


def _against_fix(goal: Goal, names: str, repair: Repair) -> Goal:
    """Return a goal without its hint and its reasons for a loss, which presume the faulty code."""

    @wraps(goal.reached)  # An attempt passes the parameters that the function names.
    def reached(cluster: Cluster, **values: Any) -> str | None:
        return None if _exception_in(cluster) else goal.reached(cluster, **values)

    def is_lost(cluster: Cluster) -> bool:
        return _exception_in(cluster) is not None

    def why_lost(cluster: Cluster) -> str:
        if exception := _exception_in(cluster):
            return exception
        if repair.outcome:
            return repair.outcome(cluster)
        return f"Against your {names}, this attempt misses the goal."

    return replace(
        goal,
        text=f"Against your {names}: {goal.text}",
        reached=reached,
        hint=_HINT,
        is_lost=is_lost,
        why_lost=why_lost,
    )


def _exception_in(cluster: Cluster) -> str | None:
    """Describe the exception that has crashed a node, if any has."""
    if all(map(cluster.up, cluster.ids)):
        return None  # This is asked after every step, and searching the trace is slow.
    violation = no_errors(cluster.trace)
    return f"{violation.message}." if violation else None


def show(rematch: Rematch, replayed: Replayed) -> None:
    """Display the live view of a `rematch`, which begins with the `replayed` attack."""
    loop = main_loop()
    if loop is None:
        return
    try:
        view = ChallengeView(RematchGame(rematch, replayed), loop)
    except LabkitError as error:
        print(ended(f"There is no live view of this code. The cause: {error}"))
        return
    Fallback(view, Card(f"<p>Here you can attack your fix by hand.</p>{view.still()}", ""))


class RematchGame(Game):
    """A game that begins with the learner's own attack, which takes the place of "Show me".

    Args:
        rematch: The goal and the fix.
        replayed: What has come of that attack.
    """

    is_rematch = True

    def __init__(self, rematch: Rematch, replayed: Replayed):
        super().__init__(rematch.challenge, rematch.find)
        self._rematch = rematch
        self._replayed = replayed
        self.show_solution()

    def show_solution(self) -> None:
        """Begin an attempt that repeats the learner's attack, if there is one."""
        if attempt := self._replayed.attempt:
            self.play(attempt.initial_values, attempt.moves)
            introduction = Move(
                time=attempt.start_time,
                verb="say",
                args=("Your own attack, replayed.",),
                options={},
                event_count=len(self.attempt.cluster.trace),
            )
            self.script.appendleft(introduction)
            self._script_end = self._replayed.shown_until

    def rehearse(self) -> Rehearsal:
        """Try out the learner's attack. The goal's solution may not fit their code."""
        attempt = self._replayed.attempt or self._rehearse(Attempt.finish)
        return Rehearsal(traces=[attempt.cluster.trace], starts_by_itself=self.is_helped)

    @property
    def has_solution(self) -> bool:
        """Whether there is an attack to replay."""
        return self._replayed.attempt is not None

    def _resume(self, attempt: Attempt) -> None:
        super()._resume(attempt)
        self.is_helped = False  # The replayed moves are the learner's own too.

    def next_stop(self) -> Stop | None:
        """Return where the picture must stop, with a verdict on the fix."""
        stop = super().next_stop()
        if stop is None or (stop.kind == "over" and self.attempt.achievement):
            return stop
        if self.is_helped:
            replayed = self._replayed
            return Stop(
                kind=_STOP_KINDS[replayed.kind],
                time=stop.time,
                heading=replayed.headline,
                text=replayed.reason,
            )
        if stop.kind == "reached":
            text = f"{stop.text} The next check replays this attack."
            return stop._replace(heading="You broke your fix", text=text)
        if stop.kind != "lost":
            return stop
        if _exception_in(self.attempt.cluster):
            return stop._replace(heading="The run ends in an exception")
        return stop._replace(kind="held", heading="This attack failed")

    def _record_win(self) -> str:
        self._replayed = self._rematch.replay(attacks.save(self.attempt))
        return self._rematch.record_win(self.attempt)
