"""The state space of a cluster, for the exhaustive search.

A state is a tuple of small ids: one per node and client, for its local state and the messages in
flight to it; one for the observer's state; and one for the remaining fault budget. The effect of a
step on each component is memoized.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from labkit.engine.envelope import Envelope
from labkit.engine.process import CALLS_PER_BOOT
from labkit.engine.state import ClusterState
from labkit.engine.values import plain
from labkit.errors import LabkitError
from labkit.explore.harness import NodeSpec
from labkit.explore.node_states import Effect, InternTable, NodeEvent, NodeStates
from labkit.explore.observer import Observer
from labkit.explore.schedule import Choice
from labkit.explore.script import Clients

State = tuple[int, ...]


@dataclass(frozen=True)
class Limits:
    """How many timers may fire and how many faults may happen on the way to any state.

    None: any number.
    """

    timers: int | None = None
    losses: int | None = 0
    duplicates: int | None = 0
    crashes: int | None = 0
    restarts: int | None = None

    def __post_init__(self) -> None:
        for name, value in vars(self).items():
            if value is not None and not (type(value) is int and value >= 0):
                raise LabkitError(f"{name}={value!r}: pass an integer, or None for no limit")


SPENDS = {
    "timer": "timers",
    "lose": "losses",
    "duplicate": "duplicates",
    "crash": "crashes",
    "restart": "restarts",
}


class TransitionTable(dict[int, int]):
    """Maps the id of one state component to its id after a given change, or to -1 if the change is
    impossible.
    """

    def __init__(self, part: InternTable[Any], change: Any):
        super().__init__()
        self._part = part
        self._change = change

    def __missing__(self, number: int) -> int:
        value = self._change(self._part[number])
        found = self[number] = -1 if value is None else self._part.number(value, value)
        return found


class Transition(NamedTuple):
    """A step of one node or client: its next local state, its effect on other components, and the
    budget it uses.
    """

    place: int
    event: NodeEvent
    after: int
    others: tuple[tuple[int, TransitionTable], ...]
    spends: TransitionTable | None
    error: str | None


class StateSpace:
    """The states and transitions of a cluster, computed on demand."""

    def __init__(
        self,
        members: Sequence[NodeSpec],
        asked: Clients,
        observer: Observer | None,
        crashes: bool,
        exact: bool,
    ):
        self.asked = asked
        self.observer = observer
        self.nodes = NodeStates(members, list(asked), crashes, exact)
        self.places = [*self.nodes.members, *asked]
        self.index = {id: place for place, id in enumerate(self.places)}
        # the places, the observer, the limits
        self.parts = [InternTable[Any]() for _ in range(len(self.places) + 2)]
        self.limits = Limits()
        self.observed, self._limits = self.parts[-2], self.parts[-1]
        self._steps: list[dict[int, list[Transition]]] = []
        self._tables: dict[Any, TransitionTable] = {}

    # --- states

    def limit(self, limits: Limits) -> None:
        """From now on, let so much happen."""
        self.limits = limits
        self._steps = [{} for _ in self.places]

    def with_limits(self, state: State) -> State:
        """The state with all that the limits allow still to come."""
        return (*state[: len(self.parts) - 1], self._limits.number(self.limits, self.limits))

    def starts(self) -> dict[State, list[Choice]]:
        """The states in which all nodes have just booted, with what they drew there."""
        booted = [
            [effect for effect in self.nodes.start(id) if not effect.event.until]
            for id in self.nodes.members
        ]
        states: dict[State, list[Choice]] = {}
        for effects in itertools.product(*booted):
            drawn = zip(self.nodes.members, (effect.event.draws for effect in effects), strict=True)
            inner = [effect.after for effect in effects] + [0] * len(self.asked)
            state = [
                part.number((held, ()), (held, ()))
                for part, held in zip(self.parts, inner, strict=False)
            ]
            seen = self.observer.start if self.observer is not None else None
            state += [self.observed.number(seen, seen), 0]
            for effect in effects:
                for place, table in self._changes(None, effect.sent):
                    state[place] = table[state[place]]
            states.setdefault(
                tuple(state), [Choice("start", id, draws=draws) for id, draws in drawn if draws]
            )
        return states

    def after(self, state: State) -> Iterator[tuple[Transition, State]]:
        """What may happen in a state, and where that leads."""
        limits = len(self.places) + 1
        for place, transitions in enumerate(self._steps):
            found = transitions.get(state[place])
            if found is None:
                found = transitions[state[place]] = list(self._find(place, state[place]))
            for transition in found:
                there = list(state)
                if transition.spends is not None:
                    there[limits] = transition.spends[state[limits]]
                    if there[limits] < 0:
                        continue
                there[place] = transition.after
                for other, table in transition.others:
                    there[other] = table[there[other]]
                yield transition, tuple(there)

    def nodes_of(self, state: State) -> tuple[int, ...]:
        """The states of the nodes alone, without the messages on their way."""
        return tuple(
            [self.parts[place][state[place]][0] for place in range(len(self.nodes.members))]
        )

    def error(self, state: State) -> str | None:
        """The error that ended a node, if one did."""
        return next(
            (error for node in self.nodes_of(state) if (error := self.nodes.states[node].error)),
            None,
        )

    def moment(self, nodes: tuple[int, ...]) -> ClusterState:
        """What nodes in these states show."""
        held = zip(self.nodes.members, map(self.nodes.states.__getitem__, nodes), strict=True)
        return ClusterState(state={id: state.shown for id, state in held if state.events})

    # --- steps

    def _find(self, place: int, number: int) -> Iterator[Transition]:
        """The steps of a node or client that change something."""
        id = self.places[place]
        held, waiting = self.parts[place][number]
        if id in self.asked:
            yield from self._find_of_client(place, held, waiting)
            return
        nodes = self.nodes
        limits = self.limits
        state = nodes.states[held]
        if not state.events:
            for effect in nodes.after(id, held, "restart") if limits.restarts != 0 else ():
                yield self._step(place, "restart", effect, waiting)
            return
        for envelope in dict.fromkeys(waiting):
            rest = _without(waiting, envelope)
            for effect in nodes.after(id, held, "deliver", envelope):
                if effect.after != held or effect.sent:
                    yield self._step(place, "deliver", effect, rest)
                    if limits.duplicates != 0 and effect.event.until is None:
                        yield self._step(place, "duplicate", effect, waiting)
            if limits.losses != 0:
                yield self._step(place, "lose", Effect(NodeEvent("lose", envelope), held, ()), rest)
        for which in state.ready() if limits.timers != 0 else ():
            for effect in nodes.after(id, held, "timer", which):
                if effect.after != held or effect.sent:
                    yield self._step(place, "timer", effect, waiting)
        for kept in range(state.unsynced + 1) if limits.crashes != 0 else ():
            for effect in nodes.after(id, held, "crash", kept):
                yield self._step(place, "crash", effect, waiting)

    def _find_of_client(
        self, place: int, held: int, waiting: tuple[int, ...]
    ) -> Iterator[Transition]:
        """A client sends its next request, or gets the answer that it waits for.

        `held` counts both.
        """
        id = self.places[place]
        done = held // 2
        if held % 2:
            for envelope in waiting:
                if self.nodes.envelopes[envelope].reply == CALLS_PER_BOOT + done + 1:
                    told = Effect(NodeEvent("deliver", envelope), held + 1, ())
                    yield self._step(place, "deliver", told, _without(waiting, envelope))
        elif done < len(self.asked[id]):
            to, message = self.asked[id][done]
            envelope = self.nodes.intern(Envelope(0, id, to, message, CALLS_PER_BOOT + done + 1))
            yield self._step(
                place, "invoke", Effect(NodeEvent("invoke", done), held + 1, (envelope,)), waiting
            )

    def _step(self, place: int, do: str, effect: Effect, waiting: tuple[int, ...]) -> Transition:
        event = effect.event._replace(do=do)
        spent = [name for name in (SPENDS.get(do), "crashes" if event.until else None) if name]
        spent = [name for name in spent if getattr(self.limits, name) is not None]
        after = (effect.after, waiting)
        id = self.places[place]
        delivered = event.which if do in ("deliver", "duplicate") else None
        error = None if id in self.asked else self.nodes.states[effect.after].error
        return Transition(
            place,
            event,
            self.parts[place].number(after, after),
            tuple(self._changes(delivered, effect.sent)),
            self._change(len(self.parts) - 1, _spend, tuple(spent)) if spent else None,
            error,
        )

    def _changes(
        self, delivered: int | None, sent: Sequence[int]
    ) -> Iterator[tuple[int, TransitionTable]]:
        """What a message that was delivered and those that were sent change: at their receivers,
        and for the observer.
        """
        boxes: dict[int, list[int]] = {}
        for envelope in sent:
            boxes.setdefault(self.index[self.nodes.envelopes[envelope].receiver], []).append(
                envelope
            )
        for place, envelopes in boxes.items():
            yield place, self._change(place, _receive, tuple(sorted(envelopes)))
        if self.observer is not None:
            seen = [("sent", envelope) for envelope in sent]
            if delivered is not None:
                seen.insert(0, ("delivered", delivered))
            seen = [
                (what, envelope)
                for what, envelope in seen
                if self.observer.sees(what, self.nodes.envelopes[envelope])
            ]
            if seen:
                yield len(self.places), self._change(len(self.places), self._observe, tuple(seen))

    def _change(self, place: int, change: Any, what: Any) -> TransitionTable:
        key = (place, what)
        if key not in self._tables:
            self._tables[key] = TransitionTable(
                self.parts[place], lambda value: change(value, what)
            )
        return self._tables[key]

    def _observe(self, value: Any, seen: Sequence[tuple[str, int]]) -> Any:
        assert self.observer is not None
        for what, envelope in seen:
            value = getattr(self.observer, what)(value, self.nodes.envelopes[envelope])
        return value

    # --- steps as data

    def choice(self, state: State, transition: Transition) -> Choice:
        """A step from a state, as it stands in a schedule."""
        id = self.places[transition.place]
        event = transition.event
        held, waiting = self.parts[transition.place][state[transition.place]]
        if event.do == "invoke":
            to, message = self.asked[id][event.which]
            return Choice("invoke", id, to, plain(message))
        if event.do in ("deliver", "duplicate", "lose"):
            envelopes = self.nodes.envelopes
            sent = envelopes[event.which]
            like = [
                envelopes[other] for other in set(waiting) if envelopes[other].sender == sent.sender
            ]
            calls = sorted(
                (one.call or 0, one.reply or 0)
                for one in like
                if plain(one.message) == plain(sent.message)
            )
            which = calls.index((sent.call or 0, sent.reply or 0))
            return Choice(
                event.do, id, sent.sender, plain(sent.message), which, event.draws, event.until
            )
        if event.do == "timer":
            names = [name for name, _ in self.nodes.states[held].timers]
            which = names[: event.which].count(names[event.which])
            return Choice("timer", id, None, names[event.which], which, event.draws, event.until)
        return Choice(event.do, id, None, None, event.which, event.draws, event.until)


def _without(envelopes: tuple[int, ...], envelope: int) -> tuple[int, ...]:
    place = envelopes.index(envelope)
    return envelopes[:place] + envelopes[place + 1 :]


def _receive(
    part: tuple[int, tuple[int, ...]], envelopes: tuple[int, ...]
) -> tuple[int, tuple[int, ...]]:
    held, waiting = part
    return held, tuple(sorted(waiting + envelopes))


def _spend(limits: Limits, spent: Sequence[str]) -> Limits | None:
    left: Mapping[str, Any] = vars(limits) | {
        name: getattr(limits, name) - spent.count(name) for name in spent
    }
    return Limits(**left) if all(left[name] >= 0 for name in spent) else None
