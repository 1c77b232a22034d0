"""`Topology`: the graph of a cluster's links, as plain data."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from numbers import Integral, Real
from typing import TYPE_CHECKING, Any

from labkit.errors import LabkitError, UnknownNode

if TYPE_CHECKING:
    import networkx as nx

Edge = tuple[str, str]
Position = tuple[float, float]

# The weight of a link that has none of its own. The algorithms of networkx assume the same.
DEFAULT_WEIGHT = 1
# A browser reads every number of a trace as a float, which holds integers exactly up to this one.
MAX_NUMBER = 2**53


@dataclass(frozen=True, kw_only=True)
class Reach:
    """One node's own links, which is all that its process learns about a topology.

    `to in reach` says whether the node can send to the node `to`, which may be itself.

    Attributes:
        id: The node's id.
        weights: The weight of the link to each of its peers.
        directed: Whether the topology's links are one-way.
    """

    id: str
    weights: dict[str, int | float] = field(hash=False)  # Decoding must keep an integer as it is.
    directed: bool

    def __contains__(self, to: object) -> bool:
        return to == self.id or to in self.weights

    def missing_link(self, to: str, peers: Sequence[str]) -> UnknownNode:
        """Return the error for a message to a node that is not among the `peers`."""
        known = f"its peers are {', '.join(peers)}" if peers else "it has no peers"
        message = f"{self.id} has no link to {to} in this topology; {known}"
        if self.directed:
            message += (
                ". Links are one-way here, and even a reply that a handler returns needs a link "
                "back: let the peers pass the message on"
            )
        return UnknownNode(message)


@dataclass(frozen=True, kw_only=True)
class Topology:
    """All that labkit takes from a networkx graph.

    The graph's other attributes may hold a lab's answers, so traces and sandboxes get only this.

    Attributes:
        nodes: The ids of the nodes.
        edges: The links, each listed once.
        directed: Whether a link carries messages only from its first node to its second.
        weights: The weight of each of `edges`, or nothing if the graph has no weights.
        positions: Each node's x and y, with y upwards, or nothing if the graph has no positions.
    """

    nodes: tuple[str, ...]
    edges: tuple[Edge, ...]
    directed: bool = False
    weights: Mapping[Edge, float] = field(default_factory=dict, hash=False)
    positions: Mapping[str, Position] = field(default_factory=dict, hash=False)

    @classmethod
    def of(cls, graph: nx.Graph | Topology) -> Topology:
        """Return the topology of a graph.

        Raises:
            LabkitError: No cluster can be this graph.
        """
        if isinstance(graph, Topology):
            return graph
        _check_graph(graph)
        ids = node_ids(graph)
        return cls(
            nodes=tuple(ids.values()),
            edges=tuple((ids[start], ids[end]) for start, end in graph.edges),
            directed=graph.is_directed(),
            weights=_weights(graph, ids),
            positions=_positions(graph, ids),
        )

    @classmethod
    def from_header(cls, header: Mapping[str, Any]) -> Topology | None:
        """Return the topology that a trace's header describes, if it has one."""
        if header["edges"] is None:
            return None
        return cls(
            nodes=tuple(header["nodes"]),
            edges=tuple((start, end) for start, end in header["edges"]),
            directed=header.get("directed", False),
            weights={(start, end): weight for start, end, weight in header.get("weights", ())},
            positions={id: (x, y) for id, (x, y) in header.get("positions", {}).items()},
        )

    def header(self) -> dict[str, Any]:
        """Return the entries of a trace's header that describe this topology."""
        header: dict[str, Any] = {"edges": [list(edge) for edge in self.edges]}
        if self.directed:
            header["directed"] = True
        if self.weights:
            header["weights"] = [[*edge, weight] for edge, weight in self.weights.items()]
        if self.positions:
            header["positions"] = {id: list(place) for id, place in self.positions.items()}
        return header

    def graph(self) -> nx.Graph:
        """Return a new networkx graph whose vertices are the nodes' ids."""
        import networkx as nx  # A late import keeps `import labkit` fast.

        graph = nx.DiGraph() if self.directed else nx.Graph()
        graph.add_nodes_from(self.nodes)
        graph.add_edges_from(self.edges)
        nx.set_edge_attributes(graph, self.weights, "weight")
        nx.set_node_attributes(graph, self.positions, "pos")
        return graph

    def reaches(self) -> dict[str, Reach]:
        """Return each node's own links, by its id."""
        links: dict[str, dict[str, float]] = {id: {} for id in self.nodes}
        for start, end in self.edges:
            weight = self.weights.get((start, end), DEFAULT_WEIGHT)
            links[start][end] = weight
            if not self.directed:
                links[end][start] = weight
        return {id: Reach(id=id, weights=links[id], directed=self.directed) for id in self.nodes}


def node_ids(graph: nx.Graph) -> dict[Any, str]:
    """Return the id of each vertex, in the order of the cluster's nodes.

    A string is its own id. Vertex 3 is n3, or n4 if there is a vertex 0. If some vertices are
    neither strings nor natural numbers, all but the strings are numbered in the graph's order.

    Raises:
        LabkitError: Two vertices would get the same id.
    """
    unnamed = [vertex for vertex in graph if not isinstance(vertex, str)]
    are_numbers = all(isinstance(vertex, Integral) and int(vertex) >= 0 for vertex in unnamed)
    vertices = sorted(graph) if are_numbers and len(unnamed) == len(graph) else list(graph)
    offset = 1 if 0 in graph else 0

    vertex_by_id: dict[str, Any] = {}
    for count, vertex in enumerate(vertices, start=1):
        if isinstance(vertex, str):
            id = str(vertex)  # NumPy's strings are a subclass.
        else:
            id = f"n{int(vertex) + offset if are_numbers else count}"
        if id in vertex_by_id:
            raise LabkitError(
                f"the vertices {vertex_by_id[id]!r} and {vertex!r} would both be the node {id}: "
                "rename one with networkx.relabel_nodes"
            )
        vertex_by_id[id] = vertex
    return {vertex: id for id, vertex in vertex_by_id.items()}


def _check_graph(graph: Any) -> None:
    if isinstance(graph, type) or not hasattr(graph, "is_multigraph"):
        raise LabkitError(
            f'a topology must be a graph, such as networkx.Graph([("a", "b")]), not {graph!r}'
        )
    if graph.is_multigraph():
        simple_class = "DiGraph" if graph.is_directed() else "Graph"
        raise LabkitError(
            "a topology cannot be a multigraph, because a message names its receiver and not its "
            f"link: merge the parallel edges with networkx.{simple_class}(graph)"
        )
    if not graph:
        raise LabkitError("the topology has no vertices, but a cluster needs at least one node")
    for start, end in graph.edges:
        if start == end:
            raise LabkitError(
                f"the vertex {start!r} has an edge to itself, but a node is never its own peer: "
                "call graph.remove_edges_from(list(networkx.selfloop_edges(graph)))"
            )


def _is_number(value: Any) -> bool:
    if isinstance(value, bool) or not isinstance(value, Real):
        return False
    return abs(_plain_number(value)) <= MAX_NUMBER


def _plain_number(value: Any) -> float:
    return int(value) if isinstance(value, Integral) else float(value)


def _weights(graph: nx.Graph, ids: Mapping[Any, str]) -> dict[Edge, float]:
    if not any("weight" in attributes for attributes in graph.edges.values()):
        return {}
    weights = {}
    for start, end, weight in graph.edges(data="weight", default=DEFAULT_WEIGHT):
        if not _is_number(weight):
            raise LabkitError(
                f"the edge {(start, end)!r} has weight={weight!r}: use a number between -2**53 "
                "and 2**53"
            )
        weights[ids[start], ids[end]] = _plain_number(weight)
    return weights


def _is_pair_of_numbers(value: Any) -> bool:
    is_sequence = isinstance(value, tuple | list) or getattr(value, "ndim", None) == 1
    return is_sequence and len(value) == 2 and all(map(_is_number, value))


def _positions(graph: nx.Graph, ids: Mapping[Any, str]) -> dict[str, Position]:
    """Return the vertices' "pos", or else their places in a grid if they are (row, column)."""
    places = dict(graph.nodes(data="pos"))
    if all(place is None for place in places.values()):
        if not all(map(_is_pair_of_numbers, graph)):
            return {}
        places = {(row, column): (column, -_plain_number(row)) for row, column in graph}

    vertex_at: dict[Position, Any] = {}
    for vertex, place in places.items():
        if not _is_pair_of_numbers(place):
            raise LabkitError(
                f"the vertex {vertex!r} has pos={place!r}: give every vertex two finite numbers, "
                "as in pos=(0, 1.5), or give no vertex a position"
            )
        position = (float(place[0]), float(place[1]))
        if position in vertex_at:
            raise LabkitError(
                f"the vertices {vertex_at[position]!r} and {vertex!r} both have pos={position}, "
                "so one would hide the other: move one of them"
            )
        vertex_at[position] = vertex
    return {ids[vertex]: position for position, vertex in vertex_at.items()}
