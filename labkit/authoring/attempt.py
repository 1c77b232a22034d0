"""`Attempt`: one try at a challenge's goal. The view, "Show me" and the tests all make these.

An attempt is a function of its parameters and its moves. So it is rewound by building the cluster
again and repeating the earlier moves, whatever an author's action has done to the nodes.
"""

from __future__ import annotations

import inspect
import math
from collections.abc import Callable, Iterable, Mapping
from functools import cache
from typing import Any, NamedTuple

from labkit.authoring.challenge import Challenge, Highlight, Loss, Parameter
from labkit.cluster import Cluster
from labkit.engine.data.kinds import FAULTS, MESSAGE_ACTIONS, NODE_ACTIONS, controls_for
from labkit.engine.data.tracebacks import program_stack
from labkit.engine.faults.message_faults import in_flight
from labkit.engine.runtime.process import Process
from labkit.errors import LabkitError

# A run ends this many virtual seconds after its cluster has become idle. So the last step can be
# seen, and further moves can be made at its instant, such as a restart after a crash.
IDLE_SECONDS = 0.02
# Under a heavy load, a run ends before its horizon if this many events follow the last move.
MAX_UNATTENDED_EVENTS = 100_000
# Times that are closer than this are one instant. A fault at time 0 moves the clock by less.
_SAME_INSTANT_SECONDS = 1e-9
# These moves are recorded and repeated like the others, but the learner does not make them.
_AUTOMATIC_VERBS = ("say", "reseed")

# The options that the view's controls can give to a fault. The other faults have none.
_OFFERED_OPTIONS = {
    "link": ("cut", "one_way"),
    "clock": ("jump", "drift"),
    "slow": ("seconds",),
    "delay": ("seconds",),
}


class Turn(NamedTuple):
    """A moment at which the learner may have to act.

    Attributes:
        time: The virtual time.
        prompt: What `Goal.turn` returned.
    """

    time: float
    prompt: str


class Move(NamedTuple):
    """Something that was done in an attempt, after all steps at its time.

    Attributes:
        time: The virtual time.
        verb: "set", "press", "say", "reseed", or the name of a fault.
        args: The positional arguments.
        options: The keyword arguments.
        event_count: The number of events before it.
    """

    time: float
    verb: str
    args: tuple[Any, ...]
    options: Mapping[str, Any]
    event_count: int


class InFlight(NamedTuple):
    """A message in flight, as `Attempt.in_flight` lists it.

    Attributes:
        name: The name of the message's class.
        sender: The id of the message's sender.
        receiver: The id of the message's receiver.
        message: The message itself.
        id: The message's id in the trace.
    """

    name: str
    sender: str
    receiver: str
    message: Any
    id: int


def messages_in_flight(cluster: Cluster) -> list[InFlight]:
    """Return the messages in flight in a `cluster`, in the order in which they were sent."""
    return [
        InFlight(
            name=delivery.kind,
            sender=delivery.sender,
            receiver=delivery.receiver,
            message=delivery.envelope.message,
            id=delivery.id,
        )
        for delivery in in_flight(cluster.network)
    ]


class Attempt:
    """A challenge without its view. It can do exactly what a learner with a mouse can.

    Args:
        challenge: The challenge.
        goal_index: The position of the goal in its `goals`.
        values: The parameters that do not begin at their defaults.
        find: Looks up a name in the notebook, for a challenge whose cluster needs that.

    Attributes:
        cluster: The running cluster. Read it, but change it only through this attempt.
        values: The current value of each parameter.
        moves: What has been done since the cluster was built.
        start_time: The virtual time at which the learner got the cluster.
        achievement: The sentence that `Goal.reached` returned first, or None.
        achieved_at: The virtual time at which it did, or None.
        achieved_after: The number of events that had happened by then.
        highlights: What was wrong by then.
        loss: Why the attempt is lost, or None. It cannot be both won and lost.
        lost_at: The virtual time at which it was lost, or None.
        prompt: What `Goal.turn` returns at present.
        turns: The moments at which a new prompt has appeared.
        end_time: The virtual time at which the run ends without another move, as far as is known.
        luck: Which variant of its random numbers the cluster draws. It is 0 until `reseed`.

    Raises:
        LabkitError: One of the challenge's functions has failed. The methods raise it too, and
            also for a move that the challenge does not offer.

    Example:
        >>> from labkit import Node
        >>> from labkit.authoring import Goal
        >>> goal = Goal(
        ...     "Stop n1.",
        ...     reached=lambda cluster: None if cluster.up("n1") else "n1 is down.",
        ...     hint="Click it.",
        ...     solution=lambda attempt: attempt.crash("n1"),
        ... )
        >>> stop = Challenge("stop", lambda: Cluster(Node, size=2), (goal,), controls=("crash",))
        >>> attempt = Attempt(stop)
        >>> attempt.solve()
        >>> attempt.achievement
        'n1 is down.'
    """

    def __init__(
        self,
        challenge: Challenge,
        goal_index: int = 0,
        *,
        values: Mapping[str, Any] | None = None,
        find: Callable[[str], Any] | None = None,
    ):
        if not 0 <= goal_index < len(challenge.goals):
            challenge.refuse(f"there is no goal {goal_index}; they are numbered from 0")
        self.challenge = challenge
        self.goal_index = goal_index
        self.goal = challenge.goals[goal_index]
        self._find = find

        self.values = {parameter.name: parameter.default for parameter in challenge.parameters}
        for name, value in {**(values or {}), **self.goal.settings}.items():
            challenge.check_value(name, value)
            self.values[name] = value
        self._build()

    def _build(self) -> None:
        """Begin with a new cluster, which has the current values of the parameters."""
        build = self.challenge.cluster
        arguments = dict(self.values)
        if "find" in _parameter_names(build):
            if self._find is None:
                self.challenge.refuse("its cluster needs a notebook: pass `find` to the Attempt")
            arguments["find"] = self._find
        cluster = self._guarded("cluster", build, **arguments)
        if not isinstance(cluster, Cluster):
            self.challenge.refuse(f"`cluster` must return a Cluster, not {cluster!r}")

        for id in self.goal.spares:
            cluster.check_id(id)

        self.cluster = cluster
        self.initial_values = dict(self.values)
        self.moves: list[Move] = []
        self.start_time = cluster.now
        self.achievement: str | None = None
        self.achieved_at: float | None = None
        self.achieved_after = 0
        self.highlights: list[Highlight] = []
        self.loss: Loss | None = None
        self.lost_at: float | None = None
        self.prompt: str | None = None
        self.turns: list[Turn] = []
        self.luck = 0
        self._attend()

    def _attend(self) -> None:
        """Put off the end of the run, and judge it anew: a move may count without any event."""
        self.end_time = self.cluster.now + self.challenge.horizon
        self._attended_events = len(self.cluster.trace)
        self._judged_events = -1
        self.cluster.advance(self.cluster.now, self._judge)

    # --- running

    def run(
        self,
        seconds: float | None = None,
        *,
        until: Callable[[Cluster], object] | None = None,
        limit: float | None = None,
    ) -> bool | None:
        """Run for some virtual time, or until a condition holds.

        Args:
            seconds: How long to run. Pass either this or `until`.
            until: A condition, which is called with the cluster before every step. The other steps
                at the same instant are still taken, because nobody could act between them.
            limit: The longest time to wait for `until`. By default it is the challenge's horizon.

        Returns:
            Whether `until` became true, or None without `until`.
        """
        if (seconds is None) == (until is None):
            raise LabkitError("specify how long to run: attempt.run(5.0), or run(until=predicate)")
        if seconds is None:
            seconds = self.challenge.horizon if limit is None else limit

        with self.cluster.node_errors:
            has_stopped = self.advance(
                self.cluster.now + seconds, until=lambda: until is not None and until(self.cluster)
            )
        return None if until is None else has_stopped

    def advance(self, to: float, until: Callable[[], object] = lambda: False) -> bool:
        """Run up to a virtual time, and take all steps at that time.

        Args:
            to: The virtual time to run up to.
            until: A condition that stops the run earlier, after the instant at which it holds.

        Returns:
            Whether `until` became true.
        """
        cluster = self.cluster
        has_stopped = bool(until())

        def should_stop() -> bool:
            nonlocal has_stopped
            self._judge()
            has_stopped = has_stopped or bool(until())
            return has_stopped or cluster.now < self.end_time < target

        # The run halts at its end, which may come closer on the way, so that it is judged there.
        while cluster.now < to and not has_stopped:
            target = to if self.has_ended else min(to, self.end_time)
            cluster.advance(target, should_stop)
        cluster.advance(cluster.now, self._judge)
        return has_stopped

    def _judge(self) -> bool:
        """Note a win, a loss, a turn or the end. Return False, so that the cluster runs on."""
        # Asking only after an event makes the verdict independent of where the run was paused.
        event_count = len(self.cluster.trace)
        if event_count != self._judged_events and not self.is_decided:
            self._judged_events = event_count
            self._judge_step()
        if self.cluster.loop.is_instant_over:
            self._judge_instant()
        return False

    def _judge_step(self) -> None:
        self._is_instant_unjudged = True
        sentence = self._ask("reached", self.goal.reached)
        if sentence and not isinstance(sentence, str):
            self.challenge.refuse(f"`reached` must return a sentence or None, not {sentence!r}")
        if sentence:
            self.achievement = sentence
            self.achieved_at = self.cluster.now
            self.achieved_after = len(self.cluster.trace)
            self.prompt = None
            if self.goal.highlights is not None:
                self.highlights = list(self._ask("highlights", self.goal.highlights))

    def _judge_instant(self) -> None:
        cluster = self.cluster
        is_overloaded = len(cluster.trace) - self._attended_events > MAX_UNATTENDED_EVENTS
        early_end = cluster.now + IDLE_SECONDS
        comes_to_rest = early_end < self.end_time and (cluster.is_idle or is_overloaded)
        if comes_to_rest:
            self.end_time = early_end
        # A goal may depend on idleness or on the time, which change without any event.
        if (comes_to_rest or cluster.now == self.end_time) and not self.is_decided:
            self._judge_step()
        if self.is_decided or not self._is_instant_unjudged:
            return

        self._is_instant_unjudged = False
        is_hopeless = self.goal.is_lost is not None and self._ask("is_lost", self.goal.is_lost)
        if is_hopeless or (self.has_ended and not self.is_waiting):
            self._lose()
        elif not self.has_ended:
            self._update_prompt()

    def _update_prompt(self) -> None:
        prompt = self._ask("turn", self.goal.turn) if self.goal.turn else None
        if not prompt or not self.can_move:
            self.prompt = None
        elif prompt != self.prompt:
            self.prompt = prompt
            self.turns.append(Turn(time=self.cluster.now, prompt=prompt))

    def _lose(self) -> None:
        loss = "The run ended before the goal was reached."
        if self.goal.why_lost is not None:
            loss = self._ask("why_lost", self.goal.why_lost)
        if not loss or not isinstance(loss, str | Loss):
            self.challenge.refuse(f"`why_lost` must return a Loss or a sentence, not {loss!r}")
        self.loss = Loss(loss) if isinstance(loss, str) else loss
        self.lost_at = self.cluster.now
        self.prompt = None

    def next_turn(self) -> str | None:
        """Run to where the picture pauses next, and return the prompt, or None if there is none."""
        turn_count = len(self.turns)
        self.advance(
            math.inf, lambda: self.is_decided or self.has_ended or len(self.turns) > turn_count
        )
        return self.prompt if len(self.turns) > turn_count else None

    def finish(self) -> None:
        """Run without further moves, until the attempt is decided or has to wait for a move."""
        self.advance(math.inf, lambda: self.is_decided or self.has_ended)

    def preview(self) -> None:
        """Make the moves of the challenge's preview, or raise LabkitError if it has none."""
        if self.challenge.preview is None:
            self.challenge.refuse(
                "it has no preview to draw; add one, as in `preview=lambda attempt: attempt.run(2)`"
            )
        self._guarded("preview", self.challenge.preview, self)

    def solve(self) -> None:
        """Make the moves of the goal's solution."""
        self._guarded("solution", self.goal.solution, self)

    def rewound(self, time: float, move_count: int | None = None) -> Attempt:
        """Return a new attempt that has repeated this one up to some point.

        Args:
            time: The virtual time of that point.
            move_count: The most moves to repeat. By default, all up to that time are repeated.
        """
        copy = Attempt(self.challenge, self.goal_index, values=self.initial_values, find=self._find)
        for move in self.moves[:move_count]:
            if move.time <= time:
                copy.advance(move.time)
                copy.make(move.verb, *move.args, **move.options)
        copy.advance(time)
        return copy

    def before_loss(self) -> Attempt:
        """Return a new attempt that stands at the deciding moment of this lost one.

        Raises:
            LabkitError: This attempt is not lost.
        """
        if self.loss is None or self.lost_at is None:
            raise LabkitError("this attempt is not lost")
        time = self.loss.rewind_to
        if time is None:
            move_times = [move.time for move in self.own_moves if move.time <= self.lost_at]
            time = max(move_times, default=self.start_time)

        earlier_moves = [move for move in self.moves if move.time < time - _SAME_INSTANT_SECONDS]
        copy = self.rewound(time, len(earlier_moves))
        # The author's moment may be too late for moves that nobody foresaw.
        return self.rewound(self.start_time, 0) if copy.is_decided else copy

    # --- reading

    @property
    def is_decided(self) -> bool:
        """Whether the attempt is won or lost."""
        return self.achievement is not None or self.loss is not None

    @property
    def has_ended(self) -> bool:
        """Whether the run has reached its `end_time`."""
        return self.cluster.now >= self.end_time

    @property
    def is_waiting(self) -> bool:
        """Whether the cluster is idle, and the learner is asked for a move."""
        if not self.cluster.is_idle:
            return False
        if self.goal.turn is None:
            return self.can_move  # Nothing tells whether a move could still help.
        return self.prompt is not None

    @property
    def can_move(self) -> bool:
        """Whether any move is possible at this moment, other than starting again."""
        if any(self.can_press(label) for label in self.actions):
            return True
        if any(parameter.apply or not self.own_moves for parameter in self.parameters):
            return True
        return any(self._has_target(control) for control in self.controls)

    @property
    def is_predetermined(self) -> bool:
        """Whether the learner can only watch the run, or start it again with other parameters."""
        has_live_parameters = any(parameter.apply for parameter in self.parameters)
        return not (self.controls or self.actions or has_live_parameters)

    def _has_target(self, control: str) -> bool:
        if control in self.spent_controls:
            return False
        if control in MESSAGE_ACTIONS:
            return bool(in_flight(self.cluster.network))
        spared = self.goal.spares if control in NODE_ACTIONS else ()
        targets = [id for id in self.cluster.ids if id not in spared]
        return any(control == "restart" or self.cluster.up(id) for id in targets)

    @property
    def own_moves(self) -> list[Move]:
        """The moves so far, without remarks and changes of luck."""
        return [move for move in self.moves if move.verb not in _AUTOMATIC_VERBS]

    @property
    def actions(self) -> list[str]:
        """The labels of the challenge's actions that the goal allows."""
        labels = [action.label for action in self.challenge.actions]
        return [label for label in labels if label not in self.goal.forbids]

    @property
    def parameters(self) -> list[Parameter]:
        """The challenge's parameters that the goal does not fix."""
        fixed = self.goal.settings
        return [parameter for parameter in self.challenge.parameters if parameter.name not in fixed]

    @property
    def controls(self) -> list[str]:
        """The challenge's controls that the goal allows."""
        return [name for name in self.challenge.controls if name not in self.goal.forbids]

    @property
    def spent_controls(self) -> list[str]:
        """The controls that have been used as often as the goal's budget allows."""
        verbs = [move.verb for move in self.moves]
        return [name for name, count in self.goal.budget.items() if verbs.count(name) >= count]

    @property
    def status(self) -> str:
        """The challenge's status line at this moment, or "" if it has none."""
        if self.challenge.status is None:
            return ""
        return str(self._ask("status", self.challenge.status) or "")

    def can_press(self, label: str) -> bool:
        """Return whether the action with this `label` is enabled at this moment."""
        enabled = self.challenge.action(label).enabled
        if label in self.goal.forbids:
            return False
        return enabled is None or bool(self._ask("enabled", enabled))

    def values_at(self, time: float) -> dict[str, Any]:
        """Return the values that the parameters had at a virtual `time`."""
        changes = [move.args for move in self.moves if move.verb == "set" and move.time <= time]
        return self.initial_values | dict(changes)

    def in_flight(self) -> list[InFlight]:
        """Return the messages in flight, in the order in which they were sent."""
        return messages_in_flight(self.cluster)

    # --- moves

    def set(self, name: str, value: Any) -> None:
        """Give the parameter `name` a `value`. Without `apply`, this restarts the cluster."""
        self.make("set", name, value)

    def press(self, label: str) -> None:
        """Press the button of the action with this `label`."""
        self.make("press", label)

    def say(self, sentence: str) -> None:
        """Show a `sentence` as a caption at this moment of "Show me"."""
        self.make("say", sentence)

    def reseed(self, luck: int) -> None:
        """Draw other random numbers from now on. The same `luck` gives the same ones."""
        self.make("reseed", luck)

    def crash(self, id: str) -> None:
        """Crash the node `id`."""
        self.make("crash", id)

    def restart(self, id: str) -> None:
        """Boot the node `id`, crashing it first if it is running."""
        self.make("restart", id)

    def pause(self, id: str) -> None:
        """Pause the node `id`."""
        self.make("pause", id)

    def resume(self, id: str) -> None:
        """Resume the paused node `id`."""
        self.make("resume", id)

    def slow(self, id: str, seconds: float) -> None:
        """Make the node `id` spend some virtual `seconds` on each message and timer."""
        self.make("slow", id, seconds=seconds)

    def clock(self, id: str, **settings: float) -> None:
        """Change the clock of the node `id`. The `settings` are `jump` and `drift`."""
        self.make("clock", id, **settings)

    def partition(self, *groups: str | Iterable[str]) -> None:
        """Split the nodes into two `groups`. Those that are not named form the second."""
        sides = [[group] if isinstance(group, str) else sorted(group) for group in groups]
        self.make("partition", *sides)

    def heal(self) -> None:
        """End the partition, and repair all links."""
        self.make("heal")

    def link(self, a: str, b: str, *, cut: bool, one_way: bool = False) -> None:
        """`cut` or repair the link between `a` and `b`, or with `one_way` only that direction."""
        self.make("link", a, b, cut=cut, one_way=one_way)

    def drop(self, message: InFlight) -> None:
        """Drop a `message`."""
        self.make("drop", message.id)

    def delay(self, message: InFlight, seconds: float) -> None:
        """Delay a `message` by some virtual `seconds`."""
        self.make("delay", message.id, seconds=seconds)

    def duplicate(self, message: InFlight) -> None:
        """Let a `message` arrive twice."""
        self.make("duplicate", message.id)

    def deliver(self, message: InFlight) -> None:
        """Deliver a `message` now."""
        self.make("deliver", message.id)

    def make(self, verb: str, *args: Any, **options: Any) -> None:
        """Make a move by its name, as the view does. A message is given by its id.

        Args:
            verb: The name of the method that makes this move, such as "crash".
            *args: The method's positional arguments.
            **options: The method's keyword arguments.
        """
        event_count = len(self.cluster.trace)
        move = Move(
            time=self.cluster.now, verb=verb, args=args, options=options, event_count=event_count
        )
        if verb == "set":
            self._set(move)
        elif verb == "press":
            self._press(move)
        elif verb == "say":
            self.moves.append(move)
        elif verb == "reseed":
            self._reseed(move)
        else:
            self._inject(move)

        if move in self.own_moves[-1:]:  # A parameter that keeps its value makes no move.
            self._attend()

    def _reseed(self, move: Move) -> None:
        (self.luck,) = move.args
        network = self.cluster.network
        network.reseed(self.luck)
        for id, machine in network.machines.items():
            if isinstance(machine.process, Process):
                machine.process.reseed(f"{network.stream_seed}/node/{id}")
        self.moves.append(move)

    def _set(self, move: Move) -> None:
        name, value = move.args
        parameter = self.challenge.parameter(name)
        self.challenge.check_value(name, value)
        if value == self.values[name]:
            return
        if name in self.goal.settings:
            self.challenge.refuse(f"this goal fixes {name} at {self.values[name]!r}")

        self.values[name] = value
        if parameter.apply is not None:
            self._guarded("apply", parameter.apply, self.cluster, value)
            self._log(move)
            return

        # What a solution has said before anything happened also introduces the new cluster.
        introduction = [said for said in self.moves if said[:2] == (self.start_time, "say")]
        self._build()
        for said in introduction:
            self.say(*said.args)

    def _press(self, move: Move) -> None:
        (label,) = move.args
        if not self.can_press(label):
            raise LabkitError(f"“{label}” cannot be pressed at this moment")
        self._ask(label, self.challenge.action(label).do)
        self._log(move)

    def _log(self, move: Move) -> None:
        """Keep a move that one of the author's functions has carried out."""
        if self.cluster.now - move.time > _SAME_INSTANT_SECONDS:
            self.challenge.refuse(
                f"{move.args[0]!r} ran the cluster, which only the view may do; to send a request "
                "without waiting, use `invoke` instead of `call`"
            )
        self.moves.append(move)

    def _inject(self, move: Move) -> None:
        self._check_offered(move)
        args = move.args
        if move.verb in MESSAGE_ACTIONS:
            args = self._address_of(*args)
        getattr(self.cluster, move.verb)(*args, **move.options)
        self.moves.append(move)

    def _check_offered(self, move: Move) -> None:
        challenge = self.challenge
        controls = controls_for(move.verb) if move.verb in FAULTS else [move.verb]
        if not any(control in self.controls for control in controls):
            challenge.refuse(f"it does not offer the control {controls[0]!r}")
        if move.verb in self.spent_controls:
            challenge.refuse(f"this goal allows no further {move.verb}; go back, or start again")
        if move.verb in NODE_ACTIONS and move.args[0] in self.goal.spares:
            challenge.refuse(f"this goal spares {move.args[0]}")
        for option in move.options:
            if option not in _OFFERED_OPTIONS.get(move.verb, ()):
                challenge.refuse(f"its control {move.verb!r} has no setting {option!r}")

        if move.verb == "partition":
            named = [id for side in move.args for id in side]
            has_rest = not set(self.cluster.ids) <= set(named)
            side_count = len(move.args) + (1 if has_rest else 0)
            if side_count != 2 or not all(move.args) or len(named) > len(set(named)):
                challenge.refuse(f"a partition needs two separate sides, unlike {move.args}")

    def _address_of(self, message_id: int) -> tuple[Any, ...]:
        """Return the arguments by which a fault names a message in flight."""
        for delivery in in_flight(self.cluster.network):
            if delivery.id == message_id:
                return delivery.address
        raise LabkitError("this message is no longer in flight")

    # --- the author's functions

    def _ask(self, role: str, function: Callable[..., Any]) -> Any:
        """Call a function with the cluster, and with the parameters that it names."""
        wanted = _parameter_names(function)[1:]
        available = {"moves": self.own_moves, **self.values}
        values = {name: available[name] for name in wanted if name in available}
        return self._guarded(role, function, self.cluster, **values)

    def _guarded(
        self, role: str, function: Callable[..., Any], /, *args: Any, **kwargs: Any
    ) -> Any:
        """Call a function. If it fails, say which one it was, and where."""
        try:
            return function(*args, **kwargs)
        except LabkitError:
            raise  # It says what to do already.
        except Exception as error:
            places = program_stack(error)
            where = f" ({places[-1]})" if places else ""
            raise LabkitError(
                f"the challenge {self.challenge.name!r}: its function for `{role}` raised "
                f"{type(error).__name__}: {error}{where}"
            ) from error


@cache
def _parameter_names(function: Callable[..., Any]) -> tuple[str, ...]:
    return tuple(inspect.signature(function).parameters)
