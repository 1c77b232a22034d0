"""`DistributedSystem`: a builder for a cluster, with the vocabulary of introductory courses.

Each operation has an equivalent in `Cluster` and `Node`:

| DistributedSystem | Cluster |
|---|---|
| `system.add_node("a", A)` | `Cluster(nodes={"a": A, ...})` |
| `system.connect("a", "b")` | `Cluster(topology=...)`: an edge; without any, everybody reaches everybody |
| `system.start()` | `cluster.run(0)`, which boots the nodes, or `cluster.restart` of those that were stopped |
| `system.run(seconds)` | `cluster.run(seconds)` |
| `system.stop("a")`, `system.start("a")` | `cluster.crash("a")`, `cluster.restart("a")` |
| `system.nodes["a"].connections` | `cluster.nodes["a"].peers` |
| `system.cluster` | the cluster itself: its trace, its view, its faults |
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit.cluster.simulation import Cluster
from labkit.errors import LabkitError
from labkit.node import Node


class DistributedSystem:
    """A cluster that is built node by node, then started and stopped::

        system = DistributedSystem(seed=1)
        system.add_node("a", Greeter)
        system.add_node("b", Greeter)
        system.connect("a", "b")
        system.start()
        system.run(1.0)
        system.stop("a")

    The options are those of `Cluster` (seed, latency, faults, ...). Nodes are ordinary `Node`
    classes, and `self.connections` lists a node's neighbours. Stopping a node crashes it: it loses
    its state and keeps its disk.
    """

    def __init__(self, **options: Any):
        self._options = options
        self._programs: dict[str, type[Node]] = {}
        self._edges: list[tuple[str, str]] = []
        self._cluster: Cluster | None = None

    def add_node(self, id: str, node: type[Node]) -> str:
        """Add a node and return its id.

        Raises LabkitError if the id is taken or the system has started.
        """
        self._check_not_started("add a node")
        if id in self._programs:
            raise LabkitError(f"the system already has a node {id!r}; each node needs a unique id")
        self._programs[id] = node
        return id

    def connect(self, a: str, b: str) -> None:
        """Link the nodes `a` and `b`.

        Raises LabkitError if one is unknown, they are equal, or the system started.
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
        """The underlying `Cluster`.

        After the first access, no nodes or connections can be added.
        """
        if self._cluster is None:
            options = dict(self._options)
            if self._edges:
                import networkx as nx

                options["topology"] = graph = nx.Graph()
                graph.add_nodes_from(self._programs)
                graph.add_edges_from(self._edges)
            self._cluster = Cluster(nodes=self._programs, **options)
        return self._cluster

    @property
    def nodes(self) -> Mapping[str, Node]:
        """The running nodes, by id."""
        return self.cluster.nodes

    def start(self, id: str | None = None) -> None:
        """Start the node `id`, or all nodes that are not running. Raises UnknownNode."""
        self.cluster.run(0)
        for each in self.cluster.ids if id is None else [id]:
            if not self.cluster.up(each):
                self.cluster.restart(each)

    def stop(self, id: str | None = None) -> None:
        """Crash the node `id`, or all nodes. Raises UnknownNode."""
        for each in self.cluster.ids if id is None else [id]:
            self.cluster.crash(each)

    def run(self, seconds: float) -> None:
        """Run the system for `seconds` of virtual time."""
        self.cluster.run(seconds)

    def _check_not_started(self, what: str) -> None:
        if self._cluster is not None:
            raise LabkitError(f"the system has already started: {what} before you start it")

    def __repr__(self) -> str:
        return f"<DistributedSystem of {', '.join(self._programs) or 'no nodes yet'}>"
