"""The graphs of a system model: one for all runs, or one that a function draws for each seed."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from labkit.cluster.membership import vertex_classes
from labkit.engine.data.topology import Topology
from labkit.errors import LabkitError

# The grader's secret seeds are larger than NumPy accepts, as in `networkx.spring_layout(seed=...)`.
GRAPH_SEED_LIMIT = 2**32


def size_of(layout: int | Mapping[str, str]) -> int:
    """Return the number of nodes in one of a model's `clusters`."""
    return layout if isinstance(layout, int) else len(layout)


def model_topology(graph: Any) -> Topology:
    """Return the topology of a model's graph, or raise LabkitError if a model cannot have it."""
    topology = Topology.of(graph)
    if vertex_classes(graph):
        raise LabkitError(
            'the vertices of a model\'s graph cannot have the attribute "node", because the '
            'program supplies the classes: name them, as in clusters={"n1": "Root", "n2": "Leaf"}'
        )
    return topology


def check_fit(topology: Topology, layout: int | Mapping[str, str], source: str) -> None:
    """Raise LabkitError unless a topology, which the message calls `source`, fits a layout."""
    if len(topology.nodes) != size_of(layout):
        raise LabkitError(
            f"{source} has {len(topology.nodes)} nodes, but the cluster is to have "
            f"{size_of(layout)}. A fixed graph needs neither `clusters` nor a part's `size`, and "
            "a function must return a graph of the size that it is given"
        )
    if isinstance(layout, Mapping) and set(layout) != set(topology.nodes):
        raise LabkitError(
            f"{source} has the nodes {', '.join(topology.nodes)}, but the cluster is to have "
            f"{', '.join(layout)}"
        )


def draw_topology(
    draw: Callable[[int, int], Any], layout: int | Mapping[str, str], seed: int
) -> Topology:
    """Return the topology that a model's function draws for a run.

    Raises:
        LabkitError: The function fails, is not repeatable, or returns an unsuitable graph.
    """
    arguments = (size_of(layout), seed % GRAPH_SEED_LIMIT)
    source = f"the topology {getattr(draw, '__name__', 'function')}{arguments}"
    try:
        topology = model_topology(draw(*arguments))
        # Shrinking, the debugger and the grader all rely on getting a seed's graph again.
        is_repeatable = topology == Topology.of(draw(*arguments))
    except Exception as error:
        raise LabkitError(
            f"{source}, called with a size and a seed, failed: {type(error).__name__}: {error}"
        ) from error
    if not is_repeatable:
        raise LabkitError(
            f"{source} returned two different graphs, so no run could be repeated: take every "
            "random choice from the seed, as in random.Random(seed) or networkx's seed=seed"
        )
    check_fit(topology, layout, source)
    return topology


def describe_graphs(samples: Sequence[Topology], *, is_fixed: bool) -> str:
    """Return what a model's text says about graphs like these."""
    variety = "is the same in every run" if is_fixed else "may differ from run to run"
    sentences = [
        f"The links form a graph, which {variety}.",
        "A node can send to the nodes in `self.peers`, but has no links to the others.",
    ]
    if any(topology.directed for topology in samples):
        sentences.append("Links are one-way, so even a reply needs a link of its own.")
    if any(topology.weights for topology in samples):
        sentences.append("Each link has a weight, `self.weight(peer)`, which is not its latency.")
    return " ".join(sentences)
