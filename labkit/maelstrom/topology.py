"""The topologies of the broadcast workload, which suggest neighbours to each node.

A node is free to ignore the suggestion.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import networkx as nx


def grid(count: int) -> Any:
    """Return a square grid of `count` numbered vertices, whose last rows may be incomplete."""
    side = math.ceil(math.sqrt(count))
    number_of_cell = {divmod(number, side): number for number in range(count)}
    occupied_grid = nx.grid_2d_graph(side, side).subgraph(number_of_cell)
    return nx.relabel_nodes(occupied_grid, number_of_cell)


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
    """Return the neighbours of each node, in the order of `nodes`."""
    graph = GRAPHS[topology](len(nodes))
    return {
        node: [nodes[other] for other in sorted(graph[number])] for number, node in enumerate(nodes)
    }
