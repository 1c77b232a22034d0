"""A learner's progress through one challenge: the goal, the attempt on screen, and its story."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial, wraps
from typing import Any, Literal, NamedTuple

from labkit.authoring.attempt import IDLE_SECONDS, Attempt, Move
from labkit.authoring.challenge import Challenge
from labkit.cluster import Cluster
from labkit.course.notebook import attacks, progress
from labkit.engine.data.kinds import MESSAGE_ACTIONS, NODE_ACTIONS
from labkit.engine.stdlib.quiet import quietly
from labkit.engine.trace.trace import Trace
from labkit.errors import LabkitError

# An impossible goal is explained after this many attempts, or after this many moves in all of them.
# By then the learner has had several ideas, and has not yet given up.
ATTEMPTS_BEFORE_EXPLANATION = 3
MOVES_BEFORE_EXPLANATION = 10
# A rehearsal is cut short after this many steps. More would noticeably delay the opening of a goal.
MAX_REHEARSED_STEPS = 400
# A button such as "Next step" does something else each time, so it is rehearsed this often.
REHEARSED_PRESSES = 3

StopKind = Literal["reached", "lost", "impossible", "waiting", "over", "held"]


class Reading(NamedTuple):
    """What the view shows besides the picture, from a virtual time on.

    Attributes:
        time: The virtual time from which the reading holds.
        status: The status line.
        prompt: The prompt, if there is one.
        enabled: Whether each of the attempt's actions can be pressed.
        spent: The controls whose budget is used up.
        choices: For each of the attempt's parameters, the position of its value.
    """

    time: float
    status: str
    prompt: str | None
    enabled: list[bool]
    spent: list[str]
    choices: list[int]


class Stop(NamedTuple):
    """A moment at which the picture stops, and says why.

    Attributes:
        kind: "reached", "lost", "impossible", "waiting" for a move, "over", or "held" if the
            learner's fix has withstood an attack.
        time: The virtual time.
        heading: The verdict, in a few words.
        text: The reason for the verdict.
    """

    kind: StopKind
    time: float
    heading: str
    text: str


class Rehearsal(NamedTuple):
    """What trying out a goal has shown.

    Attributes:
        traces: Some typical runs. The picture keeps room for whatever appears in them.
        starts_by_itself: Whether the picture can move while the learner is still reading.
        longer_traces: Runs that go further. The picture draws their links, but keeps no room for
            them, which would leave the cards of a typical run half empty.
    """

    traces: list[Trace]
    starts_by_itself: bool
    longer_traces: Sequence[Trace] = ()


class Game:
    """The state of a challenge's view, apart from its widget.

    Args:
        challenge: The challenge.
        find: Looks up a name in the notebook.

    Attributes:
        attempt: The attempt on screen. It runs ahead of the picture.
        readings: The attempt's readings so far, in order.
        is_helped: Whether the attempt began as "Show me", so that it is not the learner's own.
        script: The moves that "Show me" has yet to make.
        explanation: Why the goal is impossible, once that may be said, or else "".
        notice: What the learner should know about the latest move, or "".
        has_new_prompt: Whether the latest move has brought up a new prompt.
        is_rematch: Whether the cluster runs the learner's fix, so that a win is bad news.
    """

    is_rematch = False

    def __init__(self, challenge: Challenge, find: Callable[[str], Any] | None = None):
        self.challenge = challenge
        self._find = find
        self.choose_goal(0)

    # --- beginning an attempt

    def _begin(self, attempt: Attempt) -> None:
        self.attempt = attempt
        self.readings: list[Reading] = []
        self.is_helped = False
        self.notice = ""
        self._own_values = attempt.initial_values
        self.script: deque[Move] = deque()
        self._is_scripted = False
        self._script_end: float | None = None
        self._has_uncounted_moves = False
        self._is_achievement_seen = False
        self.has_new_prompt = False
        self._read()

    def choose_goal(self, goal_index: int) -> None:
        """Begin the first attempt at the goal with this `goal_index`."""
        self._begin(Attempt(self.challenge, goal_index, find=self._find))
        self.explanation = ""
        self._attempt_count = 0
        self._move_count = 0
        self._luck = 0

    def skip_reached_goals(self) -> None:
        """Go to the first goal that the learner has not reached, if there is one."""
        reached = self.reached_goals
        if any(reached) and not all(reached):
            self.choose_goal(reached.index(False))

    def start_again(self) -> None:
        """Begin a new attempt, with the parameters with which the learner's last one began."""
        self._begin_own(self._own_values)

    def _begin_own(self, values: Mapping[str, Any]) -> None:
        attempt = self._new_attempt(values)
        self._renew_luck(attempt)
        self._count_attempt()
        self._begin(attempt)

    def show_solution(self) -> None:
        """Begin an attempt that makes the solution's moves as it runs."""
        solved = self._new_attempt({})
        solved.solve()
        solved.finish()  # The closest attempt at an impossible goal has a reason once it is lost.
        self.play(solved.initial_values, solved.moves)
        self._script_end = solved.cluster.now + IDLE_SECONDS

    def play(self, values: Mapping[str, Any], moves: Iterable[Move]) -> None:
        """Begin an attempt with these parameter `values`, which makes the `moves` as it runs."""
        own_values = self._own_values
        self._begin(self._new_attempt(values))
        self._own_values = own_values
        self.is_helped = True
        self.script = deque(moves)
        self._is_scripted = True

    def rehearse(self) -> Rehearsal:
        """Try out the current goal, unseen."""
        solved = self._rehearse(Attempt.solve)
        traces = [solved.cluster.trace]
        if solved.actions:
            # This run comes first, so that the clients are drawn in the order of their buttons.
            traces.insert(0, self._rehearse(_press_every_button).cluster.trace)
        if self.challenge.preview is not None and solved.goal_index == 0:
            # The picture of the preview has the same plan, and needs room for its own run.
            traces.append(self._rehearse(Attempt.preview).cluster.trace)
        longer_runs = [self._rehearse(_play_on), self._rehearse(Attempt.solve, _play_on)]
        return Rehearsal(
            traces=traces,
            starts_by_itself=_is_safe_to_start(solved),
            longer_traces=[attempt.cluster.trace for attempt in longer_runs],
        )

    def _rehearse(self, *plays: Callable[[Attempt], object]) -> Attempt:
        challenge = with_budget(self.challenge, MAX_REHEARSED_STEPS)
        with quietly():
            attempt = Attempt(challenge, self.attempt.goal_index, find=self._find)
            # It may fail on the learner's code, which is reported when the learner gets that far.
            with suppress(LabkitError):
                for play in plays:
                    play(attempt)
        return attempt

    def _new_attempt(self, values: Mapping[str, Any]) -> Attempt:
        return Attempt(self.challenge, self.attempt.goal_index, values=values, find=self._find)

    def _renew_luck(self, attempt: Attempt) -> None:
        """Keep random numbers that have defeated a right idea from doing so again."""
        if attempt.luck != self._luck:
            attempt.reseed(self._luck)

    # --- moving and running

    def move(self, wanted: Move) -> None:
        """Make a move, and forget what came after it.

        Args:
            wanted: The move. Its `time` and `event_count` are those of the picture on screen.

        Raises:
            LabkitError: The move is not possible at that moment.
        """
        attempt = self.attempt
        if wanted.verb == "set" and self.challenge.parameter(wanted.args[0]).apply is None:
            self._restart_with(*wanted.args, time=wanted.time)
            return

        time = max(_time_of(wanted, attempt.cluster.trace), attempt.start_time)
        kept_moves = [move for move in attempt.moves if move.time <= time]
        if wanted.event_count < attempt.cluster.trace.count(time):
            # The picture stands within this instant, and may not show all its moves yet.
            kept_moves = [move for move in kept_moves if move.event_count < wanted.event_count]
        takes_moves_back = len(kept_moves) < len(attempt.moves)
        if takes_moves_back or time < attempt.cluster.now:
            attempt = attempt.rewound(time, len(kept_moves))
        if attempt.loss is not None:
            raise LabkitError("This attempt is over. Rewind, or start again.")
        was_achieved = attempt.achievement is not None
        turn_count = len(attempt.turns)
        self._renew_luck(attempt)
        attempt.make(wanted.verb, *wanted.args, **wanted.options)

        if takes_moves_back:
            self._count_attempt()
        self._resume(attempt)
        self.has_new_prompt = len(attempt.turns) > turn_count
        self._is_achievement_seen = self._is_achievement_seen and was_achieved
        self._count_move()

    def rewind(self) -> None:
        """Go back to the deciding moment of a lost attempt."""
        attempt = self.attempt.before_loss()
        self._renew_luck(attempt)
        self._resume(attempt)

    def _resume(self, attempt: Attempt) -> None:
        """Go on with an attempt that has the same past as the one on screen."""
        self.attempt = attempt
        self.readings = [reading for reading in self.readings if reading.time < attempt.cluster.now]
        self.notice = ""
        self.script.clear()
        self._is_scripted = False
        self._script_end = None
        self._read()

    def _restart_with(self, name: str, value: Any, *, time: float) -> None:
        """Change a parameter that cannot be applied to a running cluster."""
        self._begin_own(self.attempt.values_at(time) | {name: value})
        parameter = self.challenge.parameter(name)
        self.notice = f"{parameter.label}: {parameter.text(value)}. The cluster starts again."
        self._count_move()

    def step(self, limit: float) -> bool:
        """Run on a little, at most to the virtual time `limit`. Return False if the run is over."""
        attempt = self.attempt
        cluster = attempt.cluster
        self._make_due_moves()

        target = min(limit, self.script[0].time if self.script else self._end_time())
        # Playback stands still at single steps, so each needs a reading. At a constant speed it
        # does not, and there may be thousands of steps in a second.
        if self.challenge.speed is None and cluster.loop.heap:
            target = min(target, cluster.loop.heap[0][0])
        if target <= cluster.now:
            return False

        # The picture pauses wherever one of these changes, and needs a reading of that moment.
        def milestones() -> tuple[object, ...]:
            return attempt.is_decided, attempt.prompt, attempt.end_time

        event_count = len(cluster.trace)
        earlier_milestones = milestones()
        attempt.advance(target, until=lambda: milestones() != earlier_milestones)
        if len(cluster.trace) > event_count:
            self._read(since=cluster.trace[-1].time)
        else:
            self._read()
        # The picture may reach this instant at once, and would run past a win that came later.
        self._make_due_moves()
        return True

    def _make_due_moves(self) -> None:
        while self.script and self.script[0].time <= self.attempt.cluster.now:
            move = self.script.popleft()
            self.attempt.make(move.verb, *move.args, **move.options)
            self._read()

    def _read(self, since: float | None = None) -> None:
        """Take a reading that holds `since` a virtual time, by default the present."""
        attempt = self.attempt
        reading = Reading(
            time=attempt.cluster.now if since is None else since,
            status=attempt.status,
            prompt=attempt.prompt,
            enabled=[attempt.can_press(label) for label in attempt.actions],
            spent=attempt.spent_controls,
            choices=[
                parameter.values.index(attempt.values[parameter.name])
                for parameter in attempt.parameters
            ],
        )
        if not self.readings or reading[1:] != self.readings[-1][1:]:
            self.readings.append(reading)

    # --- stops

    def turn_times(self) -> list[float]:
        """Return when the picture pauses for a prompt, although the cluster could run on."""
        attempt = self.attempt
        if self._is_scripted:
            return []
        times = [turn.time for turn in attempt.turns]
        if attempt.is_waiting:  # The stop that follows at once has the same prompt.
            return [time for time in times if time + IDLE_SECONDS < attempt.end_time]
        return times

    def next_stop(self) -> Stop | None:
        """Return where the picture must stop, as far as the run has got."""
        attempt = self.attempt
        end_time = self._end_time()
        has_ended = attempt.cluster.now >= end_time and not self.script
        if attempt.achievement is None or attempt.achieved_at is None:
            return self._end(end_time) if has_ended else None

        heading = "Shown to you" if self.is_helped else "Goal reached"
        if self._is_achievement_seen and has_ended and end_time > attempt.achieved_at:
            # The sentence about the goal may no longer describe the picture, but the goal counts.
            return Stop(
                kind="over", time=end_time, heading=f"{heading} earlier", text="The run ends here."
            )
        return Stop(
            kind="reached", time=attempt.achieved_at, heading=heading, text=attempt.achievement
        )

    def _end_time(self) -> float:
        """Return the virtual time beyond which the picture does not go, unless somebody acts."""
        attempt = self.attempt
        if self._script_end is not None:
            return self._script_end
        if attempt.lost_at is not None:
            return attempt.lost_at
        is_untouched = attempt.cluster.now == attempt.start_time and not attempt.own_moves
        if is_untouched and attempt.is_waiting:
            return attempt.start_time
        return attempt.end_time

    def _end(self, time: float) -> Stop:
        """Return what the view says at the end of a run that has not reached its goal."""
        attempt = self.attempt
        if self._script_end is not None and attempt.goal.impossible:
            reason = attempt.loss.reason if attempt.loss else ""
            return Stop(kind="impossible", time=time, heading="The closest attempt", text=reason)
        if attempt.loss is not None:
            heading = "Bad luck" if attempt.loss.is_bad_luck else "Goal missed"
            return Stop(kind="lost", time=time, heading=heading, text=attempt.loss.reason)
        if attempt.is_waiting:
            return Stop(kind="waiting", time=time, heading="Your move", text=attempt.prompt or "")
        if attempt.can_move:
            return Stop(
                kind="waiting",
                time=time,
                heading="Your move",
                text="The cluster is paused until you act.",
            )
        return Stop(kind="over", time=time, heading="The run is over", text="")

    def arrive(self) -> None:
        """Note that the picture has reached the next stop."""
        stop = self.next_stop()
        if stop is None:
            return
        if stop.kind == "reached":
            self._is_achievement_seen = True
            if not self.is_helped:
                self.notice = self._record_win()
                self._record_try()
        elif stop.kind == "impossible":
            self.explanation = self.attempt.goal.impossible
        elif self.attempt.loss is not None:
            self.notice = ""
            self._record_try()
            if self.attempt.parameters and not self._attempt_count:
                self._has_uncounted_moves = True  # The default settings are one of the choices.
            self._count_attempt()
            if self.attempt.loss.is_bad_luck:
                self._luck = self.attempt.luck + 1

    def _record_win(self) -> str:
        """Keep the goal and the moves that reached it. Return a warning if that fails."""
        attack = attacks.save(self.attempt)
        goal = self.attempt.goal
        return progress.save(progress.ReachedGoal(attack, name=self.challenge.name, key=goal.text))

    @property
    def has_solution(self) -> bool:
        """Whether `show_solution` has anything to show."""
        return True

    @property
    def reached_goals(self) -> list[bool]:
        """For each goal, whether the learner has ever reached it."""
        return [
            progress.load(progress.ReachedGoal, self.challenge.name, goal.text) is not None
            for goal in self.challenge.goals
        ]

    # --- the learner's effort

    def _record_try(self) -> None:
        if self.is_rematch:
            return
        if warning := progress.save_first(progress.TriedChallenge(name=self.challenge.name)):
            self.notice = warning

    def _count_move(self) -> None:
        self._record_try()
        self._has_uncounted_moves = True
        self._move_count += 1
        if self._move_count >= MOVES_BEFORE_EXPLANATION:
            self.explanation = self.attempt.goal.impossible

    def _count_attempt(self) -> None:
        """Count an attempt that has ended, unless the learner did nothing in it."""
        if not self._has_uncounted_moves:
            return
        self._has_uncounted_moves = False
        self._attempt_count += 1
        if self._attempt_count >= ATTEMPTS_BEFORE_EXPLANATION:
            self.explanation = self.attempt.goal.impossible


def with_budget(challenge: Challenge, steps: int) -> Challenge:
    """Return a `challenge` that raises BudgetExceeded after some `steps`, or in an endless one."""

    @wraps(challenge.cluster)
    def build(**arguments: Any) -> Cluster:
        cluster = challenge.cluster(**arguments)
        loop = cluster.loop
        budget = loop.steps_taken + steps
        cluster.limit(budget, seconds=loop.step_cpu_limit, still=loop.standstill_limit)
        return cluster

    return replace(challenge, cluster=build)


def _press_every_button(attempt: Attempt) -> None:
    for label in attempt.actions:
        if attempt.can_press(label):
            attempt.press(label)


def _play_on(attempt: Attempt) -> None:
    """Press each button in turn when it is enabled, and then run to the end."""
    for label in attempt.actions * REHEARSED_PRESSES:
        if attempt.advance(attempt.end_time, until=partial(attempt.can_press, label)):
            attempt.press(label)
    attempt.finish()


def _is_safe_to_start(solved: Attempt) -> bool:
    """Return whether the solution does nothing before a pause."""
    if not solved.turns:
        return False
    pause = solved.turns[0].time
    return pause > solved.start_time and all(move.time >= pause for move in solved.own_moves)


def _time_of(wanted: Move, trace: Trace) -> float:
    """Return the virtual time at which a move that was made in the picture takes effect.

    A move comes after all steps at its time, but the picture may stand between two of them. If the
    move's node or message has only steps that are not shown yet, it comes just before that instant.
    """
    unshown = trace[wanted.event_count : trace.count(wanted.time)]
    if not unshown:
        # The player rounds, and may show an event a moment before its time.
        return max(wanted.time, trace[wanted.event_count - 1].time)

    instant = unshown[0].time
    just_before = math.nextafter(instant, -math.inf)
    shown = trace[trace.count(just_before) : wanted.event_count]
    if wanted.verb in NODE_ACTIONS:
        pending_nodes = {event.node for event in unshown} - {event.node for event in shown}
        return just_before if wanted.args[0] in pending_nodes else instant
    if wanted.verb in MESSAGE_ACTIONS:
        arrivals = [event.id for event in unshown if event.kind in ("deliver", "drop", "wait")]
        return just_before if wanted.args[0] in arrivals else instant
    return instant
