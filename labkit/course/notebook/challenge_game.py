"""A learner's progress through one challenge: the goal, the attempt on screen, and its story."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from labkit.authoring.attempt import Attempt, Move
from labkit.authoring.challenge import Challenge
from labkit.course.notebook import progress
from labkit.engine.data.kinds import MESSAGE_ACTIONS, NODE_ACTIONS
from labkit.engine.stdlib.quiet import quietly
from labkit.engine.trace.trace import Trace
from labkit.errors import LabkitError
from labkit.view.live import OUTCOME_DELAY

# An impossible goal is explained after this many attempts, or after this many moves in all of them.
# By then the learner has had several ideas, and has not yet given up.
ATTEMPTS_BEFORE_EXPLANATION = 3
MOVES_BEFORE_EXPLANATION = 10
# Under a heavy load, the run ends before its horizon if this many events follow the last move.
MAX_UNATTENDED_EVENTS = 100_000


class Reading(NamedTuple):
    """The status line, and whether each action is enabled, from a virtual time on."""

    time: float
    status: str
    enabled: list[bool]


class Stop(NamedTuple):
    """A moment at which the picture pauses.

    Attributes:
        kind: "reached", "impossible", "idle" if nothing can happen without a move, or "over".
        time: The virtual time.
        heading: The small line above the sentences.
        sentences: The headline, and what follows it.
    """

    kind: str
    time: float
    heading: str
    sentences: tuple[str, ...]


class Game:
    """The state of a challenge's view, apart from its widgets.

    Args:
        challenge: The challenge.
        find: Looks up a name in the notebook.

    Attributes:
        attempt: The attempt on screen. It runs ahead of the picture.
        readings: Its readings so far, in order.
        is_helped: Whether it began as "Show me", so that it is not the learner's own.
        script: The moves that "Show me" has yet to make.
        explanation: Why the goal is impossible, once that may be said, or else "".
        notice: What the learner should know about the latest move, or "".
    """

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
        self._script_end: float | None = None
        self._has_uncounted_moves = False
        self._is_achievement_seen = False
        self._read()

    def choose_goal(self, goal_index: int) -> None:
        """Begin the first attempt at the goal with this `goal_index`."""
        self._begin(Attempt(self.challenge, goal_index, find=self._find))
        self.explanation = ""
        self._attempt_count = 0
        self._move_count = 0

    def start_again(self) -> None:
        """Begin a new attempt, with the parameters with which the learner's last one began."""
        self._count_attempt()
        self._begin(self._new_attempt(self._own_values))

    def show_solution(self) -> None:
        """Begin an attempt that makes the solution's moves as it runs."""
        solved = self._new_attempt({})
        solved.solve()
        own_values = self._own_values
        self._begin(self._new_attempt(solved.initial_values))
        self._own_values = own_values
        self.is_helped = True
        self.script = deque(solved.moves)
        self._script_end = solved.cluster.now

    def rehearse(self) -> list[Trace]:
        """Return a run in which each button is pressed, and the run of each goal's solution."""
        plans: list[tuple[int, Callable[[Attempt], None]]] = [(0, _press_every_button)]
        plans += [(goal_index, Attempt.solve) for goal_index in range(len(self.challenge.goals))]
        traces = []
        for goal_index, play in plans:
            # It may fail on the learner's code, which is reported when the learner gets that far.
            with quietly(), suppress(LabkitError):
                attempt = Attempt(self.challenge, goal_index, find=self._find)
                play(attempt)
                traces.append(attempt.cluster.trace)
        return traces

    def _new_attempt(self, values: Mapping[str, Any]) -> Attempt:
        return Attempt(self.challenge, self.attempt.goal_index, values=values, find=self._find)

    # --- moving and running

    def move(self, wanted: Move) -> None:
        """Make a move, and forget what came after it.

        Args:
            wanted: The move. Its `time` and `event_count` are those of the picture on screen.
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
        was_achieved = attempt.achievement is not None
        attempt.make(wanted.verb, *wanted.args, **wanted.options)

        if takes_moves_back:
            self._count_attempt()
        self.attempt = attempt
        self.readings = [reading for reading in self.readings if reading.time <= time]
        self.notice = ""
        self.script.clear()
        self._script_end = None
        self._is_achievement_seen = self._is_achievement_seen and was_achieved
        self._read()
        self._count_move()

    def _restart_with(self, name: str, value: Any, *, time: float) -> None:
        """Change a parameter that cannot be applied to a running cluster."""
        attempt = self._new_attempt(self.attempt.values_at(time) | {name: value})
        self._count_attempt()
        self._begin(attempt)
        parameter = self.challenge.parameter(name)
        self.notice = f"{parameter.label} is now {parameter.text(value)}: the cluster starts again."
        self._count_move()

    def step(self, limit: float) -> bool:
        """Run on a little, at most to the virtual time `limit`. Return False if the run is over."""
        attempt = self.attempt
        cluster = attempt.cluster
        while self.script and self.script[0].time <= cluster.now:
            move = self.script.popleft()
            attempt.make(move.verb, *move.args, **move.options)
            self._read()

        target = min(limit, self._end().time)
        if self.script:
            target = min(target, self.script[0].time)
        # Playback stands still at single steps, so each needs a reading. At a constant speed it
        # does not, and there may be thousands of steps in a second.
        if self.challenge.speed is None and cluster.loop.heap:
            target = min(target, cluster.loop.heap[0][0])
        if target <= cluster.now:
            return False
        # The picture pauses at the goal, and just after the last event of an idle cluster. A
        # reading with a later time is not shown there, and could leave every button disabled.
        event_count = len(cluster.trace)
        attempt.advance_until_achieved(target)
        if len(cluster.trace) > event_count:
            self._read(since=cluster.trace[-1].time)
        else:
            self._read()
        return True

    def _read(self, since: float | None = None) -> None:
        """Take a reading that holds `since` a virtual time, by default the present."""
        attempt = self.attempt
        reading = Reading(
            time=attempt.cluster.now if since is None else since,
            status=attempt.status,
            enabled=[attempt.can_press(action.label) for action in self.challenge.actions],
        )
        if not self.readings or reading[1:] != self.readings[-1][1:]:
            self.readings.append(reading)

    # --- stops

    def next_stop(self) -> Stop | None:
        """Return where the picture must pause, as far as the run has got."""
        attempt = self.attempt
        end = self._end()
        has_ended = attempt.cluster.now >= end.time and not self.script
        if attempt.achievement is None or attempt.achieved_at is None:
            return end if has_ended else None
        if self._is_achievement_seen and has_ended and end.time > attempt.achieved_at:
            if self.is_helped:
                return end
            # The sentence about the goal may no longer describe the picture, but the goal counts.
            return end._replace(heading="✓ Goal reached earlier")
        return self._achievement(attempt.achievement, attempt.achieved_at)

    def _achievement(self, sentence: str, time: float) -> Stop:
        if self.is_helped:
            advice = "To do it yourself, press “Start again”."
            return Stop("reached", time, "Shown to you", (sentence, advice))
        return Stop("reached", time, "✓ Goal reached", (sentence,))

    def _end(self) -> Stop:
        """Return where the run ends unless somebody acts."""
        attempt = self.attempt
        cluster = attempt.cluster
        if self._script_end is not None:
            time = self._script_end + OUTCOME_DELAY
            if attempt.goal.impossible:
                return Stop("impossible", time, "The closest attempt", ("It cannot be done.",))
            return Stop("over", time, "Your turn", ("Press “Start again”, and do it yourself.",))

        last_move = attempt.moves[-1] if attempt.moves else None
        attended_until = last_move.time if last_move else attempt.start_time
        if not cluster.loop.heap:
            last_event = cluster.trace[-1].time
            time = max(attended_until, last_event) + OUTCOME_DELAY
            return Stop("idle", time, "Your move", ("Nothing more happens until you act.",))

        time = attended_until + self.challenge.horizon
        if len(cluster.trace) - (last_move.event_count if last_move else 0) > MAX_UNATTENDED_EVENTS:
            time = min(time, cluster.now)
        advice = "Make a move, go back on the timeline, or start again."
        return Stop("over", time, "Your move", ("The cluster waits for you.", advice))

    def arrive(self) -> None:
        """Note that the picture has reached the next stop."""
        stop = self.next_stop()
        if stop is None:
            return
        if stop.kind == "reached":
            self._is_achievement_seen = True
            if not self.is_helped:
                record = progress.ReachedGoal(name=self.challenge.name, key=self.attempt.goal.text)
                self.notice = progress.save(record)
        elif stop.kind == "impossible":
            self.explanation = self.attempt.goal.impossible
        elif stop.kind == "over":
            self._count_attempt()

    @property
    def was_reached(self) -> bool:
        """Whether the learner has ever reached the current goal."""
        record = progress.load(progress.ReachedGoal, self.challenge.name, self.attempt.goal.text)
        return record is not None

    # --- the learner's effort

    def _count_move(self) -> None:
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


def _press_every_button(attempt: Attempt) -> None:
    for action in attempt.challenge.actions:
        if attempt.can_press(action.label):
            attempt.press(action.label)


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
