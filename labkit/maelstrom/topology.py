"""The topologies that Maelstrom offers to nodes: who is whose neighbour.

A node is free to ignore it.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import networkx as nx


def grid(count: int) -> Any:
    """Rows and columns of a square, the last row perhaps not full."""
    side = math.ceil(math.sqrt(count))
    cells = [(number // side, number % side) for number in range(count)]
    return nx.relabel_nodes(
        nx.grid_2d_graph(side, side).subgraph(cells),
        {cell: number for number, cell in enumerate(cells)},
    )


GRAPHS: dict[str, Callable[[int], Any]] = {
    "grid": grid,
    "line": nx.path_graph,
    "total": nx.complete_graph,
    "tree": partial(nx.full_rary_tree, 2),
    "tree2": partial(nx.full_rary_tree, 2),
    "tree3": partial(nx.full_rary_tree, 3),
    "tree4": partial(nx.full_rary_tree, 4),
}


def neighbours(topology: str, nodes: Sequence[str]) -> dict[str, list[str]]:
    """Each node's neighbours, in order."""
    graph = GRAPHS[topology](len(nodes))
    return {
        node: [nodes[other] for other in sorted(graph[number])] for number, node in enumerate(nodes)
    }
