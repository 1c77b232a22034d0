"""The local states of each node and their transitions, computed on demand and memoized.

A state is identified by the node's attributes, timers and disk, and is stored with one event
sequence that reaches it. Coroutines cannot be copied, so a state is restored by replaying those
events in a new process. While a coroutine is suspended, states cannot be compared, and the event
sequence itself identifies the state.
"""

from __future__ import annotations

import gc
import random
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from labkit.engine.data import changes
from labkit.engine.data.envelope import Envelope
from labkit.engine.data.freezing import NotComparable, attributes_of, freeze
from labkit.engine.data.watcher import Watcher
from labkit.engine.runtime.loop import VirtualLoop
from labkit.engine.runtime.timers import Timer
from labkit.explore.runs.isolated_node import CrashPoint, Harness, NodeSpec
from labkit.explore.runs.random_choices import (
    EnumeratedRandom,
    Interval,
    lower_bound,
    nominal,
    upper_bound,
)
from labkit.explore.runs.schedule import NotRepeatable

# The search turns automatic garbage collection off, but discarded processes form cycles. They are
# collected whenever this many new events have been computed.
GC_INTERVAL = 500

# The search leaves out these rare cases. Its verdict names those that apply to the program.
# A node crashes in the middle of `start` only after a restart.
NO_CRASH_IN_FIRST_BOOT = "no crash during a first boot"
# With `disk.autosync = False`, some unsynced writes survive only in a crash between two steps.
NO_PARTIAL_SYNC = "a crash within a step loses all unsynced writes"
# A rule sees one typical value for a number from `random()` or `uniform()`.
ONE_RANDOM_VALUE = "with one choice of the random numbers in public attributes"


class InternTable[Value]:
    """Assigns consecutive ids, from 0, to distinct values."""

    def __init__(self) -> None:
        self._values: list[Value] = []
        self._ids: dict[Hashable, int] = {}

    def intern(self, value: Value, key: Hashable = None) -> int:
        """Return the id of a value. If a `key` is given, values with equal keys count as equal."""
        id = self._ids.setdefault(value if key is None else key, len(self._values))
        if id == len(self._values):
            self._values.append(value)
        return id

    def __getitem__(self, id: int) -> Value:
        return self._values[id]


class NodeEvent(NamedTuple):
    """Something that happens to a node.

    Attributes:
        action: One of `schedule.ACTIONS`.
        target: For a message, the id of its envelope. For "timer", the index of the timer. For
            "crash", the number of unsynced writes that survive. For "invoke", the request's index.
        draws: The outcomes of the node's random choices in this step.
        until: The point in the middle of the step at which the node crashes, if it does.
    """

    action: str
    target: int = 0
    draws: tuple[int, ...] = ()
    until: CrashPoint | None = None


@dataclass(frozen=True)
class NodeState:
    """A local state of one node. The default is that of a node before its first boot.

    Attributes:
        events: The events that lead here, starting with its last boot. Empty if it is down.
        disk_at_boot: The contents of its disk before that boot.
        time_at_boot: The time on its clock before that boot.
        durable: The durable contents of its disk.
        time: The time on its clock.
        unsynced_writes: The number of its writes that are not durable yet.
        boots: How often it has booted.
        last_call: The number of its latest call, or 0.
        timers: The name and the delay of each timer, in the order in which they were set.
        attributes: Snapshots of its public attributes.
        error: A description of the exception that ended it, if any.
        sent: The ids of the envelopes that it sent during the last event.
    """

    events: tuple[NodeEvent, ...] = ()
    disk_at_boot: dict[Any, Any] = field(default_factory=dict)
    time_at_boot: float = 0.0
    durable: dict[Any, Any] = field(default_factory=dict)
    time: float = 0.0
    unsynced_writes: int = 0
    boots: int = 0
    last_call: int = 0
    timers: tuple[tuple[str, float], ...] = ()
    attributes: dict[str, Any] = field(default_factory=changes.NodeState)
    error: str | None = None
    sent: tuple[int, ...] = ()

    @property
    def is_up(self) -> bool:
        return bool(self.events)

    def enabled_timers(self) -> list[int]:
        """Return the indices of the timers that may fire next.

        A timer must wait for one that was set earlier with a delay that is certainly no longer
        (Michael et al., EuroSys 2019).
        """
        delays = [delay for _, delay in self.timers]
        return [
            index
            for index, delay in enumerate(delays)
            if not any(
                lower_bound(delay) >= upper_bound(earlier_delay) for earlier_delay in delays[:index]
            )
        ]


class Effect(NamedTuple):
    """One possible outcome of an event.

    Attributes:
        event: The event, with the random draws and the crash point that give this outcome.
        new_state: The id of the node's local state afterwards.
        sent: The ids of the envelopes that it sends.
    """

    event: NodeEvent
    new_state: int
    sent: tuple[int, ...]


class NodeStates:
    """The local states of some nodes, and the effects of events on them.

    Args:
        specs: The nodes.
        clients: The ids of the clients that they may reply to.
        may_crash: Whether to include crashes in the middle of a step.
        exact: Whether nodes may read their clocks and branch on any random number. Each then has a
            clock that advances with its events, and the random numbers of one seed. Its state is
            identified by its whole sequence of events, so far fewer states are merged.

    Attributes:
        bounds: A phrase for each kind of behaviour that the nodes have and the search leaves out.
    """

    def __init__(
        self, specs: Sequence[NodeSpec], clients: Sequence[str], may_crash: bool, exact: bool
    ):
        self.specs = {spec.id: spec for spec in specs}
        self.states: InternTable[NodeState] = InternTable()
        self.envelopes: InternTable[Envelope] = InternTable()
        self.bounds: set[str] = set()
        self._clients = frozenset(clients)
        self._may_crash = may_crash
        self._exact = exact
        self._loop = VirtualLoop()  # type: ignore[abstract]
        self._random = EnumeratedRandom()
        self._effects: dict[tuple[str, int, str, int], list[Effect]] = {}

    def intern(self, envelope: Envelope) -> int:
        """Return the id of an envelope. Equal envelopes share one."""
        _, sender, receiver, message, call, reply = envelope
        return self.envelopes.intern(envelope, key=(sender, receiver, freeze(message), call, reply))

    def first_boots(self, id: str) -> list[Effect]:
        """Return the possible outcomes of a node's first boot, without a crash in it."""
        unbooted_state = self.states.intern(NodeState(), key=(id, "new"))
        effects = self.effects(id, unbooted_state, "start")
        if any(effect.event.until for effect in effects):
            self.bounds.add(NO_CRASH_IN_FIRST_BOOT)
        return [effect for effect in effects if not effect.event.until]

    @property
    def has_only_boots(self) -> bool:
        """Whether nothing has happened to any node after its first boot."""
        return all(action == "start" for _, _, action, _ in self._effects)

    def effects(self, id: str, state: int, action: str, target: int = 0) -> list[Effect]:
        """Return all possible outcomes of an event at the node `id` in a local state."""
        key = (id, state, action, target)
        if key not in self._effects:
            with self._loop.running():
                self._effects[key] = self._find_effects(id, self.states[state], action, target)
            if len(self._effects) % GC_INTERVAL == 0:
                gc.collect(0)
        return self._effects[key]

    def _find_effects(
        self, id: str, state_before: NodeState, action: str, target: int
    ) -> list[Effect]:
        """Run an event once for each outcome of its random draws, and for each crash point."""
        effects = []
        draws: tuple[int, ...] | None = ()
        while draws is not None:
            harness = self._restore_harness(id, state_before)
            self._apply_event(harness, NodeEvent(action, target, draws))
            event = NodeEvent(action, target, self._random.draws)
            draws = self._random.next_prefix()
            effects.append(self._read_effect(harness, state_before, event))

            if self._may_crash and action != "crash":
                if harness.has_delayed_sync:
                    self.bounds.add(NO_PARTIAL_SYNC)
                for point in harness.crash_points:
                    interrupted_event = event._replace(until=point)
                    crashing_harness = self._restore_harness(id, state_before)
                    self._apply_event(crashing_harness, interrupted_event)
                    effects.append(
                        self._read_effect(crashing_harness, state_before, interrupted_event)
                    )
        return effects

    # --- running a node

    def _restore_harness(self, id: str, state: NodeState) -> Harness:
        """Return a new harness whose node is in a given state."""
        harness = Harness(
            self.specs[id], self._clients, self._loop, self._make_random, has_clock=self._exact
        )
        harness.last_call = state.last_call
        if not state.is_up:
            harness.boots = state.boots
            harness.durable = dict(state.durable)
            harness.time = state.time
            return harness

        harness.boots = state.boots - 1  # The first event boots it again.
        harness.durable = dict(state.disk_at_boot)
        harness.time = state.time_at_boot
        for event in state.events:
            self._apply_event(harness, event)
        if self._sent_ids(harness) != state.sent:
            raise NotRepeatable(
                f"{id} behaves differently when the same event is replayed. Does it use state "
                "from outside the node, such as a global variable or a class attribute?"
            )
        return harness

    def _make_random(self, seed: str) -> random.Random:
        return random.Random(seed) if self._exact else self._random

    def _apply_event(self, harness: Harness, event: NodeEvent) -> None:
        self._random.begin_step(event.draws)
        if event.action == "deliver":
            harness.deliver(self.envelopes[event.target], event.until)
        elif event.action == "timer":
            harness.fire(event.target, event.until)
        elif event.action == "crash":
            harness.crash(event.target)
        else:
            harness.boot(event.until)

    def _sent_ids(self, harness: Harness) -> tuple[int, ...]:
        return tuple(map(self.intern, harness.sent))

    # --- reading a node's state

    def _read_effect(self, harness: Harness, state_before: NodeState, event: NodeEvent) -> Effect:
        """Return the outcome of the event that a harness has just run."""
        events: tuple[NodeEvent, ...] = ()
        if harness.process is not None:
            events = (*state_before.events, event)

        state = NodeState(
            events=events,
            disk_at_boot=state_before.disk_at_boot if state_before.is_up else state_before.durable,
            time_at_boot=state_before.time_at_boot if state_before.is_up else state_before.time,
            durable=harness.durable,
            time=harness.time,
            unsynced_writes=len(harness.unsynced),
            boots=harness.boots,
            last_call=harness.last_call,
            timers=tuple([(alarm.name, alarm.delay) for alarm in harness.alarms]),
            error=harness.error,
            sent=self._sent_ids(harness),
        )
        key = (harness.spec.id, *self._state_key(harness, state))
        index = self.states.intern(state, key)
        is_new = self.states[index] is state
        if is_new and harness.process is not None:
            watcher = Watcher(harness.process.node, substitute=self._value_for_rules)
            # The data is empty, but has exact values, if all attributes are the class's.
            if (data := watcher.changes()) is not None:
                state.attributes.update(changes.read(data, "own"))
        return Effect(event, index, state.sent)

    def _value_for_rules(self, value: Any) -> Any:
        """Return what a rule sees in place of a constant in a public attribute."""
        if isinstance(value, Interval):
            self.bounds.add(ONE_RANDOM_VALUE)
        return nominal(value)

    def _state_key(self, harness: Harness, state: NodeState) -> tuple[Any, ...]:
        """Return a key such that states with equal keys behave equally from now on."""
        # The number of boots matters only through call numbers and the seed of random numbers.
        boots = state.boots if self._exact or state.last_call else 0
        if harness.process is None:
            return ("down", state.error, state.time, boots, state.last_call, freeze(state.durable))

        contents = None if self._exact else self._freeze_contents(harness)
        if contents is not None:
            return ("up", boots, state.last_call, contents)
        # Fall back on the node's history, which merges only identical sequences of events.
        return ("up", state.boots, state.time_at_boot, freeze(state.disk_at_boot), state.events)

    def _freeze_contents(self, harness: Harness) -> Any:
        """Freeze a node's attributes, disk and timers. Return None if it has any other state."""
        process = harness.process
        assert process is not None
        timers = [alarm.argument for alarm in harness.alarms]
        if not process.idle or any(type(timer) is not Timer for timer in timers):
            return None

        # A node's attributes may refer to these objects. The key names each one by its position,
        # instead of freezing its contents.
        engine_objects = (process, process.node, process.disk, self._random)
        keys_by_object_id: dict[int, Any] = {
            id(item): index for index, item in enumerate(engine_objects)
        }
        keys_by_object_id |= {id(timer): ("timer", index) for index, timer in enumerate(timers)}

        contents = [
            attributes_of(process.node),
            process.disk.autosync,
            harness.durable,
            harness.unsynced,
            [(timer.method, timer.args, timer.delay, timer.interval) for timer in timers],
        ]
        try:
            return freeze(contents, keys_by_object_id)
        except NotComparable:
            return None
