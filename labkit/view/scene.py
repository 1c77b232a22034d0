"""The state of a recorded run at one moment, computed from its document.

The frontend's scene.js does the same for the player.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from labkit.engine.data.kinds import PAUSED_AFTER, STEP_BEGINNING_KINDS, EventKind
from labkit.engine.trace.descriptions import count_of, id_list, partition_text
from labkit.view.parts import inner_state

# The roles that are drawn as a leader or as a candidate.
LEADER_ROLES = frozenset({"leader", "primary", "coordinator", "master"})
CANDIDATE_ROLES = frozenset(
    {"candidate", "precandidate", "pre-candidate", "proposer", "campaigning"}
)

Columns = dict[str, list[Any]]


@dataclass
class SceneNode:
    """One node at a moment.

    Attributes:
        boot: How often it has started.
        changed: The attributes that changed in the current step.
        drawn: The `drawn` attribute of its class.
    """

    id: str
    up: bool = False
    paused: bool = False
    boot: int = 0
    attributes: dict[str, Any] = field(default_factory=dict)
    changed: set[str] = field(default_factory=set)
    error: str | None = None
    drawn: dict[str, str] = field(default_factory=dict)

    @property
    def role(self) -> str | None:
        role = self.attributes.get(self.drawn.get("role", "role"))
        return role if isinstance(role, str) else None

    @property
    def term(self) -> int | None:
        term = self.attributes.get(self.drawn.get("term", "term"))
        return term if isinstance(term, int) and not isinstance(term, bool) else None

    @property
    def look(self) -> str:
        """How it is drawn: "leader", "candidate", "member", "down" or "new"."""
        if not self.up:
            return "down" if self.boot else "new"
        if self.role in LEADER_ROLES:
            return "leader"
        if self.role and self.role.lower() in CANDIDATE_ROLES:
            return "candidate"
        return "member"

    @property
    def status(self) -> str:
        """Its role, or a word for its condition, such as "crashed"."""
        if self.look == "new":
            return "not started"
        if self.look == "down":
            return "error" if self.error else "crashed"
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
            partition = partition_text(self.groups, is_one_way=self.is_one_way)
            parts.append(f"the network is partitioned: {partition}")
        if self.flights:
            parts.append(f"{count_of(len(self.flights), 'message')} in flight")
        if self.mark:
            prefix = "violated here: " if self.mark["kind"] == "violation" else ""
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

    nodes = _nodes_after(document, count, step_start)
    marks = [mark for mark in document.get("marks") or [] if step_start <= mark["seq"] < count]
    groups, is_one_way = _partition_after(events, count)
    return Scene(
        time=time,
        count=count,
        nodes=list(nodes.values()),
        flights=_flights_after(events, count),
        groups=groups,
        is_one_way=is_one_way,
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


def _first_nodes(document: dict[str, Any]) -> dict[str, SceneNode]:
    drawn = document.get("drawn", {})
    joined = document.get("joined", ())
    return {
        id: SceneNode(id, drawn=drawn.get(id, {})) for id in document["nodes"] if id not in joined
    }


def _nodes_after(document: dict[str, Any], count: int, step_start: int) -> dict[str, SceneNode]:
    """Return the nodes after `count` events. Changes from `step_start` on are marked."""
    events = document["events"]
    nodes = _first_nodes(document)
    for seq, id, node in node_changes(document, count):
        if node is None:
            del nodes[id]
            continue
        nodes[id] = node
        if seq >= step_start and events["kind"][seq] == "state":
            node.changed.update(inner_state(events["data"][seq], node.drawn.get("part")))
    return nodes


def node_changes(
    document: dict[str, Any], count: int | None = None
) -> Iterator[tuple[int, str, SceneNode | None]]:
    """Yield the seq, the id and the node for each of the first `count` events that changes a node.

    The node is None if it was removed. Later events change it in place.
    """
    events = document["events"]
    nodes = _first_nodes(document)
    rows = zip(events["kind"][:count], events["node"], events["data"], strict=False)
    kind: EventKind
    for seq, (kind, id, data) in enumerate(rows):
        node = nodes.get(id)
        if kind == "add":
            nodes[id] = SceneNode(id, drawn=document.get("drawn", {}).get(id, {}))
        elif node is None:
            continue
        elif kind == "state":
            node.attributes |= inner_state(data, node.drawn.get("part"))
        elif kind == "start":
            boot = events["id"][seq] or node.boot + 1
            nodes[id] = SceneNode(id, up=True, paused=node.paused, boot=boot, drawn=node.drawn)
        elif kind == "remove":
            del nodes[id]
        elif kind in ("error", "crash") or kind in PAUSED_AFTER:
            _apply_fault(node, kind, data)
        else:
            continue
        yield seq, id, nodes.get(id)


def _apply_fault(node: SceneNode, kind: EventKind, data: Any) -> None:
    node.paused = PAUSED_AFTER.get(kind, node.paused)
    if kind == "error":
        node.error = data["error"]
    elif kind == "crash":
        node.up = False
        node.attributes = {}
        node.changed = set()


def _partition_after(events: Columns, count: int) -> tuple[list[list[str]] | None, bool]:
    """Return the sides of the partition after `count` events, if any, and whether it is one-way."""
    for seq in reversed(range(count)):
        kind: EventKind = events["kind"][seq]
        if kind == "partition":
            return events["data"][seq], bool(events["id"][seq])
        if kind == "heal":
            break
    return None, False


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
