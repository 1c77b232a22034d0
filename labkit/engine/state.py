"""`Event`, one entry of a trace, and `ClusterState`, the state of the cluster after a prefix of the
trace.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from labkit.display import Displayable, bundle


class Event(NamedTuple):
    """One event of a trace, at the position `seq`.

    `time` and `due` are virtual seconds. docs/trace.md lists what `node`, `peer`, `id` and `data`
    hold for each `kind`.
    """

    seq: int
    time: float
    kind: str
    node: str | None
    peer: str | None
    id: int | None
    due: float | None
    data: Any

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        return bundle(self)


CHANGING = frozenset(
    {"state", "start", "crash", "pause", "resume", "partition", "heal", "link", "add", "remove"}
)  # kinds of events that change a moment


@dataclass
class ClusterState(Displayable):
    """The state of the cluster just after `event`, reconstructed from the trace.

    `state` maps each running node to its public attributes. `sides` maps nodes to their side of the
    partition, if any. `links` maps pairs of nodes (None: any) to changed link settings. `paused`,
    `added` and `removed` are sets of ids.
    """

    event: Event | None = None
    state: dict[str, dict[str, Any]] = field(default_factory=dict)
    sides: dict[str, int] = field(default_factory=dict)
    paused: frozenset[str] = frozenset()
    links: dict[tuple[str | None, str | None], dict[str, Any]] = field(default_factory=dict)
    added: frozenset[str] = frozenset()
    removed: frozenset[str] = frozenset()

    def apply(self, event: Event) -> None:
        """Update the state with the next event."""
        self.event = event
        node = event.node or ""
        data = event.data
        if event.kind == "state":
            self.state[node] = {**self.state.get(node, {}), **data}
        elif event.kind == "start":
            self.state[node] = {}
        elif event.kind == "crash":
            self.state.pop(node, None)
            self.paused -= {node}
        elif event.kind == "pause":
            self.paused |= {node}
        elif event.kind == "resume":
            self.paused -= {node}
        elif event.kind == "add":
            self.added |= {node}
        elif event.kind == "remove":
            self.removed |= {node}
        elif event.kind == "partition":
            self.sides = {id: side for side, group in enumerate(data) for id in group}
        elif event.kind == "heal":
            self.sides = {}
            self.links = {
                pair: {**settings, "cut": False, "clog": False}
                for pair, settings in self.links.items()
            }
        elif event.kind == "link":
            pairs = (
                [(event.node, event.peer)]
                if event.node or event.peer
                else [(None, None), *self.links]
            )
            for pair in pairs:
                self.links[pair] = {**self.links.get(pair, {}), **data}

    def copy(self) -> ClusterState:
        """Return a copy that can be updated independently."""
        state = dict(self.state)
        sides = dict(self.sides)
        links = dict(self.links)
        return ClusterState(self.event, state, sides, self.paused, links, self.added, self.removed)
