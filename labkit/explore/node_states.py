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
from dataclasses import dataclass
from typing import Any, Generic, NamedTuple, TypeVar

from labkit.engine.envelope import Envelope
from labkit.engine.freezing import NotComparable, freeze
from labkit.engine.loop import VirtualLoop
from labkit.engine.timers import Timer
from labkit.engine.values import is_shown, plain
from labkit.errors import LabkitError
from labkit.explore.harness import Harness, NodeSpec
from labkit.explore.random_choices import EnumeratedRandom, high, low, value

COLLECT = 500  # steps between two garbage collections, which do not run otherwise
Value = TypeVar("Value")


class InternTable(Generic[Value]):
    """Assigns consecutive ids, from 0, to values with distinct keys."""

    def __init__(self) -> None:
        self.values: list[Value] = []
        self._numbers: dict[Hashable, int] = {}

    def number(self, key: Hashable, value: Value) -> int:
        found = self._numbers.setdefault(key, len(self.values))
        if found == len(self.values):
            self.values.append(value)
        return found

    def __getitem__(self, number: int) -> Value:
        return self.values[number]


class NodeEvent(NamedTuple):
    """What happens to a node: "start", "restart", "deliver" (which envelope), "timer" (which of
    those set) or "crash" (how many unsynced writes reach the disk), and what the node's random
    choices came to.
    """

    do: str
    which: int = 0
    draws: tuple[int, ...] = ()
    until: tuple[str, int] | None = None  # the node crashes in the middle of it, after this


@dataclass(frozen=True)
class NodeState:
    """A state of one node.

    `events` lead there from its last boot, or are empty if it is down. Before that boot its disk
    held `booted`, and its clock showed `booted_at`; now its disk holds `durable`, and `unsynced`
    writes more.
    """

    events: tuple[NodeEvent, ...]
    booted: dict[Any, Any]
    booted_at: float
    durable: dict[Any, Any]
    time: float
    unsynced: int
    boots: int
    last_call: int
    timers: tuple[tuple[str, float], ...]  # name and delay, in the order in which they were set
    shown: dict[str, Any]  # its public attributes
    error: str | None  # that ended it
    sent: tuple[int, ...]  # by the last event

    def ready(self) -> list[int]:
        """The timers that may fire next.

        One goes first if it was set earlier and is sure to be due first: t1 precedes t2 where t2's
        least delay is no less than t1's greatest (Michael et al., EuroSys 2019).
        """
        delays = [delay for _, delay in self.timers]
        return [
            which
            for which, delay in enumerate(delays)
            if not any(low(delay) >= high(earlier) for earlier in delays[:which])
        ]


class Effect(NamedTuple):
    """One way in which an event comes out: the state after it, and the numbers of the envelopes
    sent.
    """

    event: NodeEvent
    after: int
    sent: tuple[int, ...]


class NodeStates:
    """The states of some nodes, and what leads from one to another.

    `exact`: nodes may look at their clocks and decide by any random number. Then a node has a clock
    of its own, which goes on with each event, and the random numbers of one seed; and what happened
    to it so far is its state.
    """

    def __init__(
        self, members: Sequence[NodeSpec], clients: Sequence[str], crashes: bool, exact: bool
    ):
        self.members = {member.id: member for member in members}
        self.clients = frozenset(clients)
        self.crashes = crashes
        self.exact = exact
        self.states = InternTable[NodeState]()
        self.envelopes = InternTable[Envelope]()
        self._loop = VirtualLoop()  # type: ignore[abstract]
        self._draws = EnumeratedRandom()
        self._known: dict[tuple[str, int, str, int], list[Effect]] = {}

    def intern(self, envelope: Envelope) -> int:
        """The number of an envelope; equal envelopes share one."""
        _, sender, receiver, message, call, reply = envelope
        return self.envelopes.number((sender, receiver, freeze(message), call, reply), envelope)

    def start(self, id: str) -> list[Effect]:
        """What a node may do when it boots for the first time."""
        new = NodeState((), {}, 0.0, {}, 0.0, 0, 0, 0, (), {}, None, ())
        return self.after(id, self.states.number((id, "new"), new), "start")

    def after(self, id: str, state: int, do: str, which: int = 0) -> list[Effect]:
        """All that may come of an event."""
        key = (id, state, do, which)
        if key not in self._known:
            self._known[key] = self._find(id, self.states[state], do, which)
            if len(self._known) % COLLECT == 0:
                gc.collect(0)
        return self._known[key]

    def _find(self, id: str, before: NodeState, do: str, which: int) -> list[Effect]:
        effects = []
        draws: tuple[int, ...] | None = ()
        with self._loop.running():
            while draws is not None:
                harness = self._harness(id, before)
                self._happen(harness, NodeEvent(do, which, draws))
                drawn = self._draws.drawn
                draws = self._draws.another()
                event = NodeEvent(do, which, drawn)
                effects.append(self._effect(harness, before, event))
                for point in harness.points if self.crashes and do != "crash" else ():
                    harness = self._harness(id, before)
                    self._happen(harness, event._replace(until=point))
                    effects.append(self._effect(harness, before, event._replace(until=point)))
        return effects

    # --- running a node

    def _harness(self, id: str, state: NodeState) -> Harness:
        """A node in this state."""
        harness = Harness(
            self.members[id], self.clients, self._loop, self._generator, clock=self.exact
        )
        harness.boots = state.boots - bool(state.events)
        harness.last_call = state.last_call
        harness.durable = dict(state.booted if state.events else state.durable)
        harness.time = state.booted_at if state.events else state.time
        for event in state.events:
            self._happen(harness, event)
        if state.events and self._sent(harness) != state.sent:
            raise LabkitError(
                f"{id} behaves differently when the same event is replayed. Does it use state "
                "from outside the node: a global variable, a class attribute, time.time(), "
                "random.random()?"
            )
        return harness

    def _generator(self, seed: str) -> random.Random:
        return random.Random(seed) if self.exact else self._draws

    def _happen(self, harness: Harness, event: NodeEvent) -> None:
        self._draws.begin(event.draws)
        if event.do == "deliver":
            harness.deliver(self.envelopes[event.which], event.until)
        elif event.do == "timer":
            harness.fire(event.which, event.until)
        elif event.do == "crash":
            harness.crash(event.which)
        else:
            harness.boot(event.until)

    def _sent(self, harness: Harness) -> tuple[int, ...]:
        return tuple(map(self.intern, harness.sent))

    # --- its state

    def _effect(self, harness: Harness, before: NodeState, event: NodeEvent) -> Effect:
        sent = self._sent(harness)
        process = harness.process
        events = (*before.events, event) if process is not None else ()
        timers = tuple([(alarm.name, alarm.delay) for alarm in harness.alarms])
        attributes = {} if process is None else vars(process.node)
        shown = {
            name: plain(value(held)) for name, held in attributes.items() if is_shown(name, held)
        }
        state = NodeState(
            events,
            before.booted if before.events else before.durable,
            before.booted_at if before.events else before.time,
            harness.durable,
            harness.time,
            len(harness.unsynced),
            harness.boots,
            harness.last_call,
            timers,
            shown,
            harness.error,
            sent,
        )
        return Effect(
            event, self.states.number((harness.member.id, *self._key(harness, state)), state), sent
        )

    def _key(self, harness: Harness, state: NodeState) -> tuple[Any, ...]:
        """What tells a state from others: equal keys, equal futures."""
        process = harness.process
        # they number calls, and seed random numbers
        boots = state.boots if self.exact or state.last_call else 0
        if process is None:
            return ("down", state.error, state.time, boots, state.last_call, freeze(state.durable))
        timers = [alarm.argument for alarm in harness.alarms]
        if not self.exact and process.idle and all(type(timer) is Timer for timer in timers):
            own = (process, process.node, process.disk, self._draws)
            known: dict[int, Any] = {id(thing): which for which, thing in enumerate(own)}
            known |= {id(timer): ("timer", which) for which, timer in enumerate(timers)}
            set_to = [(timer.method, timer.args, timer.delay, timer.interval) for timer in timers]
            held = [
                vars(process.node),
                process.disk.autosync,
                state.durable,
                harness.unsynced,
                set_to,
            ]
            try:
                return ("up", boots, state.last_call, freeze(held, known))
            except NotComparable:
                pass
        return ("up", state.boots, state.booted_at, freeze(state.booted), state.events)
