"""`Event`, one entry of a trace, and `ClusterState`, the state after a prefix of the trace."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from labkit.display import Displayable, bundle
from labkit.engine.data.changes import Form, NodeState, updated
from labkit.engine.data.kinds import PAUSED_AFTER, EventKind
from labkit.engine.data.large.lazy import joined


class Event(NamedTuple):
    """One event of a trace.

    What `node`, `peer`, `id`, `due` and `data` hold depends on the kind; docs/trace.md has the
    table.

    Attributes:
        seq: The event's position in the trace, from 0.
        time: When the event happened, in virtual seconds.
        kind: What happened, such as "send", "deliver", "timer", "state" or "crash".
        node: The node at which the event happened.
        peer: The other node that the event concerns, such as the receiver of a send.
        id: The number of the message, timer, boot or operation.
        due: The virtual time at which a message is to arrive, or a timer is to fire.
        data: The details, such as the message or the changed attributes.

    Example:
        >>> from labkit import Cluster, Node
        >>> cluster = Cluster(Node, size=1)
        >>> cluster.run(1.0)
        >>> event = cluster.trace[0]
        >>> event.time, event.kind, event.node
        (0.0, 'start', 'n1')
    """

    seq: int
    time: float
    kind: EventKind
    node: str | None
    peer: str | None
    id: int | None
    due: float | None
    data: Any

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        return bundle(self)


# The kinds of events that change a `ClusterState`.
STATE_CHANGING_KINDS = frozenset[EventKind](
    {"state", "start", "crash", "partition", "heal", "link", "add", "remove", *PAUSED_AFTER}
)


class LinkScope(NamedTuple):
    """The links from `sender` to `receiver`. None is any node, and with `clients` any client."""

    sender: str | None = None
    receiver: str | None = None
    clients: bool = True


@dataclass
class ClusterState(Displayable):
    """The state of the cluster just after an event, reconstructed from the trace.

    Attributes:
        event: The last event that the state includes, or None for the initial state.
        state: Maps each running node to its public attributes, with the values that it held.
        sides: The ids on each side of the partition, if there is one. A bridge is on several.
        is_one_way: Whether the partition blocks messages only from an earlier side to a later one.
        paused: The ids of the paused nodes.
        crashed: Maps each node that is down to the reason: "fault", "error" or "removed".
        cuts: Whether links are cut. Where scopes overlap, the later entry holds.
        added: The ids of the nodes that have joined during the run.
        removed: The ids of the nodes that have been removed.
        shown: Like `state`, but as the picture shows it. It is empty if no trace gave the state.

    Example:
        >>> from labkit import Cluster, Node
        >>> cluster = Cluster(Node, size=3)
        >>> cluster.run(1.0)
        >>> cluster.crash("n2")
        >>> list(cluster.trace.at(0.5).state)
        ['n1', 'n2', 'n3']
        >>> list(cluster.trace.at(1.0).state)
        ['n1', 'n3']
    """

    event: Event | None = None
    state: dict[str, dict[str, Any]] = field(default_factory=dict)
    sides: list[list[str]] = field(default_factory=list)
    is_one_way: bool = False
    paused: frozenset[str] = frozenset()
    crashed: dict[str, str] = field(default_factory=dict)
    cuts: dict[LinkScope, bool] = field(default_factory=dict)
    added: frozenset[str] = frozenset()
    removed: frozenset[str] = frozenset()
    shown: dict[str, dict[str, Any]] = field(default_factory=dict, repr=False)

    def apply(self, event: Event, form: Form = "own") -> None:
        """Update the state with the next event, whose values are read in the given form."""
        # Inner dicts are replaced and never modified, so that `copy` can share them.
        self.event = event
        node = event.node or ""
        if event.kind in PAUSED_AFTER:
            self.paused = self.paused | {node} if PAUSED_AFTER[event.kind] else self.paused - {node}

        if event.kind == "state":
            self.state[node] = updated(NodeState, self.state.get(node, {}), event.data, form)
            self.shown[node] = joined(dict, self.shown.get(node, {}), event.data)
        elif event.kind == "start":
            self.state[node] = NodeState()
            self.shown[node] = {}
            self.crashed.pop(node, None)
        elif event.kind == "crash":
            self.state.pop(node, None)
            self.shown.pop(node, None)
            self.crashed[node] = event.data
        elif event.kind == "add":
            self.added |= {node}
            if self.cuts:  # A new node inherits only what was set for all links.
                is_cut = self.cuts.get(LinkScope(), False)
                self._set_cut(LinkScope(sender=node), is_cut)
                self._set_cut(LinkScope(receiver=node), is_cut)
        elif event.kind == "remove":
            self.removed |= {node}
        elif event.kind in ("partition", "heal", "link"):
            self._apply_network_fault(event)

    def _apply_network_fault(self, event: Event) -> None:
        if event.kind == "partition":
            self.sides = [list(group) for group in event.data]
            self.is_one_way = bool(event.id)
        elif event.kind == "heal":
            self.sides = []
            self.is_one_way = False
            self.cuts = {}
        elif "cut" in event.data:
            clients = event.data.get("clients", True)
            self._set_cut(LinkScope(event.node, event.peer, clients), event.data["cut"])
            if not event.data.get("one_way"):
                self._set_cut(LinkScope(event.peer, event.node, clients), event.data["cut"])

    def _set_cut(self, scope: LinkScope, is_cut: bool) -> None:
        self.cuts.pop(scope, None)  # so that it becomes the last entry
        self.cuts[scope] = is_cut

    def copy(self) -> ClusterState:
        """Return a copy that can be updated independently."""
        return replace(
            self,
            state=dict(self.state),
            sides=[list(side) for side in self.sides],
            crashed=dict(self.crashed),
            cuts=dict(self.cuts),
            shown=dict(self.shown),
        )
