"""The state of a recorded run at one moment, computed from its document.

`ClusterState` reads the events. The frontend's world.js and scene.js do the same for the player.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from typing import Any

from labkit.engine.data.kinds import STEP_BEGINNING_KINDS, EventKind
from labkit.engine.data.large.lazy import joined
from labkit.engine.trace.descriptions import count_of, id_list, partition_text
from labkit.engine.trace.state import STATE_CHANGING_KINDS, ClusterState, Event
from labkit.engine.trace.trace import COLUMNS
from labkit.view.parts import inner, inner_state
from labkit.view.roles import CANDIDATE_ROLES, LEADER_ROLES, role_of

Columns = dict[str, list[Any]]


@dataclass
class SceneNode:
    """One node at a moment.

    Attributes:
        crash_reason: Why the node is down, unless it is up or has never started.
        changed: The attributes that changed in the current step.
        drawn: The `drawn` attribute of its class.
    """

    id: str
    up: bool = False
    paused: bool = False
    crash_reason: str | None = None
    attributes: dict[str, Any] = field(default_factory=dict)
    changed: set[str] = field(default_factory=set)
    drawn: dict[str, str] = field(default_factory=dict)

    @property
    def role(self) -> str | None:
        return role_of(self.id, self.attributes, self.drawn)

    @property
    def term(self) -> int | None:
        term = self.attributes.get("term")
        return term if isinstance(term, int) and not isinstance(term, bool) else None

    @property
    def look(self) -> str:
        """How it is drawn: "leader", "candidate", "member", "down" or "new"."""
        if not self.up:
            return "down" if self.crash_reason else "new"
        if self.role and self.role.lower() in LEADER_ROLES:
            return "leader"
        if self.role and self.role.lower() in CANDIDATE_ROLES:
            return "candidate"
        return "member"

    @property
    def status(self) -> str:
        """The node's role, or a word for its condition, such as "crashed"."""
        if self.look == "new":
            return "not started"
        if self.look == "down":
            return "error" if self.crash_reason == "error" else "crashed"
        if self.paused:
            return f"{self.role} · paused" if self.role else "paused"
        return self.role or "up"


@dataclass
class Scene:
    """The visible state after the first `count` events of a run, at the virtual time `time`.

    Attributes:
        flights: The ids of the messages in flight.
        groups: The sides of the partition, if there is one.
        mark: The violation or other mark in the current step, if there is one.
        is_one_way: Whether the partition blocks only one direction.
    """

    time: float
    count: int
    nodes: list[SceneNode]
    flights: list[int]
    groups: list[list[str]] | None
    mark: dict[str, Any] | None
    is_one_way: bool = False

    @property
    def leaders(self) -> list[SceneNode]:
        return [node for node in self.nodes if node.look == "leader"]

    def sentence(self) -> str:
        """Describe the moment in words."""
        parts = [f"{count_of(len(self.nodes), 'node')} at {self.time:.3f} s"]
        for node in self.leaders:
            term = "" if node.term is None else f" term {node.term}"
            parts.append(f"{node.id} leads{term}")
        down = [node.id for node in self.nodes if node.look == "down"]
        if down:
            parts.append(f"{id_list(down)} crashed")
        paused = [node.id for node in self.nodes if node.up and node.paused]
        if paused:
            parts.append(f"{id_list(paused)} paused")
        if self.groups:
            parts.append(partition_text(self.groups, is_one_way=self.is_one_way))
        if self.flights:
            parts.append(f"{count_of(len(self.flights), 'message')} in flight")
        if self.mark:
            prefix = "violation found: " if self.mark["kind"] == "violation" else ""
            parts.append(f"{prefix}{self.mark['label']}")
        return "; ".join(parts)


def moment(document: dict[str, Any], *, seq: int | None = None, time: float | None = None) -> Scene:
    """Return the scene at the end of the step that holds event `seq`, or at a virtual time.

    If neither is given, return the scene at the end of the run.
    """
    events = document["events"]
    times = events["time"]
    if seq is not None and times:
        step_start, count = _step_bounds(events, min(seq, len(times) - 1))
        time = times[step_start]
    else:
        if time is None:
            time = max(document.get("now") or 0.0, times[-1] if times else 0.0)
        count = bisect_right(times, time)
        step_start = _step_bounds(events, count - 1)[0] if count else 0

    state = ClusterState()
    changed: dict[str | None, set[str]] = {}
    for event in read_events(document, STATE_CHANGING_KINDS, count):
        state.apply(event)
        if event.seq >= step_start and event.kind == "state":
            changed.setdefault(event.node, set()).update(event.data)

    nodes = [_node_in(state, id, document, changed.get(id, ())) for id in document["nodes"]]
    marks = [mark for mark in document.get("marks") or [] if step_start <= mark["seq"] < count]
    return Scene(
        time=time,
        count=count,
        nodes=[node for node in nodes if node is not None],
        flights=_flights_after(events, count),
        groups=state.sides or None,
        is_one_way=state.is_one_way,
        mark=marks[0] if marks else None,
    )


def _step_bounds(events: Columns, seq: int) -> tuple[int, int]:
    """Return the range of events of the step that holds `seq`: a cause and its instant effects."""
    start = seq
    while not _begins_step(events, start):
        start -= 1
    stop = seq + 1
    while stop < len(events["time"]) and not _begins_step(events, stop):
        stop += 1
    return start, stop


def _begins_step(events: Columns, seq: int) -> bool:
    kinds: list[EventKind] = events["kind"]
    if seq == 0 or events["time"][seq] != events["time"][seq - 1]:
        return True
    if kinds[seq] == "crash":
        return kinds[seq - 1] != "error"  # a crash belongs to the step that raised the error
    if kinds[seq] == "drop":
        return not _was_just_sent(events, seq)
    return kinds[seq] in STEP_BEGINNING_KINDS


def _was_just_sent(events: Columns, drop_seq: int) -> bool:
    """Return whether a dropped message was sent at the same instant."""
    seq = drop_seq - 1
    while seq >= 0 and events["time"][seq] == events["time"][drop_seq]:
        if (
            events["kind"][seq] in ("send", "duplicate")
            and events["id"][seq] == events["id"][drop_seq]
        ):
            return True
        seq -= 1
    return False


def read_events(
    document: dict[str, Any], kinds: Collection[EventKind], count: int | None = None
) -> Iterator[Event]:
    """Yield the events of these kinds, among the first `count` or else among all."""
    columns = [document["events"][name] for name in COLUMNS]
    for seq, kind in enumerate(document["events"]["kind"][:count]):
        if kind in kinds:
            yield Event(seq, *[column[seq] for column in columns])


def node_changes(document: dict[str, Any]) -> Iterator[tuple[int, str, SceneNode | None]]:
    """Yield the seq, the id and the node, or None if it was removed, whenever a node changes."""
    state = ClusterState()
    ids = set(document["nodes"])
    for event in read_events(document, STATE_CHANGING_KINDS - {"link"}):
        state.apply(event)
        if event.node is not None and event.node in ids:
            yield event.seq, event.node, _node_in(state, event.node, document)


def _node_in(
    state: ClusterState, id: str, document: dict[str, Any], changed: Collection[str] = ()
) -> SceneNode | None:
    """Return a node as it is drawn, or None if it does not belong to the cluster at that moment."""
    joins_later = id in document.get("joined", ()) and id not in state.added
    if joins_later or id in state.removed:
        return None
    drawn = document.get("drawn", {}).get(id, {})
    attributes = joined(dict, inner_state(state.shown.get(id, {}), drawn.get("part")))
    return SceneNode(
        id,
        up=id in state.state,
        paused=id in state.paused,
        crash_reason=state.crashed.get(id),
        attributes=attributes,
        changed={inner(name, drawn.get("part")) for name in changed} & attributes.keys(),
        drawn=drawn,
    )


def _flights_after(events: Columns, count: int) -> list[int]:
    """Return the ids of the messages in flight after `count` events."""
    in_flight = set()
    kind: EventKind
    for kind, id in zip(events["kind"][:count], events["id"], strict=False):
        if kind in ("send", "duplicate"):
            in_flight.add(id)
        elif kind in ("deliver", "drop"):
            in_flight.discard(id)
    return sorted(in_flight)
