"""`DistributedSystem`: a builder for a cluster, with the vocabulary of introductory courses.

Each operation has an equivalent in `Cluster` and `Node`:

- `system.add_node("a", A)` is `Cluster(nodes={"a": A, ...})`.
- `system.connect("a", "b")` is an edge of `Cluster(topology=...)`.
- `system.start()` is `cluster.run(0)`, and `cluster.restart` for the nodes that were stopped.
- `system.run(seconds)` is `cluster.run(seconds)`.
- `system.stop("a")` is `cluster.crash("a")`, and `system.start("a")` is `cluster.restart("a")`.
- `system.nodes["a"].connections` is `cluster.nodes["a"].peers`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NoReturn

from labkit.cluster.membership import node_classes
from labkit.cluster.simulation import Cluster
from labkit.errors import LabkitError
from labkit.node import Node


class DistributedSystem:
    """A cluster that is built node by node, then started and stopped.

    Nodes are ordinary `Node` classes, and `self.connections` lists a node's neighbours. If no nodes
    are connected, all are. Stopping a node crashes it: it loses its state and keeps its disk.

    Args:
        nodes: Maps the ids of its first nodes to their classes. `add_node` adds others.
        **options: The options of `Cluster`, such as `seed`, `latency` and `faults`.

    Example:
        >>> from labkit import DistributedSystem, Node
        >>> system = DistributedSystem(seed=1)
        >>> for id in ("a", "b", "c"):
        ...     _ = system.add_node(id, Node)
        >>> system.connect("a", "b")
        >>> system.start()
        >>> system.nodes["a"].connections
        ('b',)
        >>> system.stop("a")
        >>> list(system.nodes)
        ['b', 'c']
    """

    def __init__(self, nodes: Mapping[str, type[Node]] | None = None, **options: Any):
        self._options = options
        self._programs = node_classes(nodes or {}, 'DistributedSystem({"a": Shop, "b": Bank})')
        self._edges: list[tuple[str, str]] = []
        self._cluster: Cluster | None = None

    def add_node(self, id: str, node: type[Node]) -> str:
        """Add a node, and return its id.

        Args:
            id: A unique id, such as "a".
            node: The node's class.

        Raises:
            LabkitError: The id is taken, `node` is not a class of nodes, or the system has started.
        """
        self._check_not_started("add a node")
        if id in self._programs:
            raise LabkitError(f"the system already has a node {id!r}; each node needs a unique id")
        self._programs |= node_classes({id: node}, 'system.add_node("a", Shop)')
        return id

    def connect(self, a: str, b: str) -> None:
        """Link the nodes `a` and `b`, in both directions.

        Raises:
            LabkitError: A node is unknown, the two are the same, or the system has started.
        """
        self._check_not_started("connect nodes")
        for id in (a, b):
            if id not in self._programs:
                raise LabkitError(
                    f"there is no node {id!r} to connect; add it first: system.add_node({id!r}, "
                    "...)"
                )
        if a == b:
            raise LabkitError(f"{a} cannot be connected to itself")
        self._edges.append((a, b))

    @property
    def cluster(self) -> Cluster:
        """The underlying `Cluster`, with its trace, its view and its faults.

        After the first access, no nodes or connections can be added.
        """
        if self._cluster is None:
            options = dict(self._options)
            if self._edges:
                import networkx as nx  # A late import keeps `import labkit` fast.

                graph = nx.Graph()
                graph.add_nodes_from(self._programs)
                graph.add_edges_from(self._edges)
                options["topology"] = graph
            self._cluster = Cluster(nodes=self._programs, **options)
        return self._cluster

    @property
    def nodes(self) -> Mapping[str, Node]:
        """The running nodes, by id."""
        return self.cluster.nodes

    def start(self, id: str | None = None) -> None:
        """Start the node `id`, or by default all nodes that are not running.

        Raises:
            UnknownNode: There is no such node.
        """
        self.cluster.run(0)
        for node_id in self._selected_ids(id):
            if not self.cluster.up(node_id):
                self.cluster.restart(node_id)

    def stop(self, id: str | None = None) -> None:
        """Crash the node `id`, or by default all nodes.

        Raises:
            UnknownNode: There is no such node.
        """
        for node_id in self._selected_ids(id):
            self.cluster.crash(node_id)

    def run(self, seconds: float) -> None:
        """Run the system for `seconds` of virtual time."""
        self.cluster.run(seconds)

    def view(self, *views: str, **options: Any) -> None:
        """Show the system live. `views` and `options` are as for `Cluster.view`."""
        self.cluster.view(*views, **options)

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(
            f"a DistributedSystem has no attribute {name!r}. For faults, clients and the trace, "
            'use its Cluster, as in system.cluster.crash("a")'
        )

    def _selected_ids(self, id: str | None) -> Sequence[str]:
        return self.cluster.ids if id is None else [id]

    def _check_not_started(self, action: str) -> None:
        if self._cluster is not None:
            raise LabkitError(f"the system has already started: {action} before you start it")

    def __repr__(self) -> str:
        return f"<DistributedSystem of {', '.join(self._programs) or 'no nodes yet'}>"
