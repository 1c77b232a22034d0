"""Measures the rounds that gossip takes.

All nodes begin a round together, and its messages arrive before the next.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from statistics import fmean

from labkit import Cluster
from labkit.protocols.gossip import Gossip


def mean_rounds(program: type[Gossip], size: int, runs: int) -> float:
    """Return the mean number of rounds until all nodes know what one knew."""
    return fmean(_rounds_until_all_know(program, size, seed) for seed in range(runs))


def uninformed(program: type[Gossip], size: int, informed: int, rounds: int) -> list[int]:
    """Return how many nodes do not know at the start, and after each round."""
    return list(islice(_count_uninformed(program, size, informed, seed=1), rounds + 1))


def _rounds_until_all_know(program: type[Gossip], size: int, seed: int) -> int:
    counts = _count_uninformed(program, size, informed=1, seed=seed)
    return next(rounds for rounds, count in enumerate(counts) if count == 0)


def _count_uninformed(program: type[Gossip], size: int, informed: int, seed: int) -> Iterator[int]:
    """Yield the number of nodes that do not know before each round, without end."""
    cluster = Cluster(program, size=size, seed=seed, latency=program.ROUND / 10, trace=False)
    cluster.run(program.ROUND / 2)
    nodes = [node for node in cluster.nodes.values() if isinstance(node, Gossip)]
    for node in nodes[:informed]:
        node.hear("closing early")
    while True:
        yield sum(not node.rumours for node in nodes)
        cluster.run(program.ROUND)
