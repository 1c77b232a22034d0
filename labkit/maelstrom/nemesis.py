"""The nemesis: partitions and heals the network periodically."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from labkit.maelstrom.history import HistoryRecorder
from labkit.maelstrom.network import Network
from labkit.maelstrom.options import Options

FAULTS = ("partition",)


def groups(nodes: Sequence[str], rng: random.Random) -> tuple[str, list[list[str]]]:
    """Choose a random partition.

    Returns:
        The kind of partition, and the groups of nodes that can still reach each other. A node
        may be in several groups.
    """
    shuffled_nodes = list(nodes)
    rng.shuffle(shuffled_nodes)
    kinds = ["one alone", "two halves"]
    if len(nodes) >= 5:
        kinds.append("overlapping majorities")
    kind = rng.choice(kinds)

    if kind == "one alone":
        return kind, [shuffled_nodes[:1], shuffled_nodes[1:]]
    if kind == "two halves":
        half = (len(nodes) + 1) // 2
        return kind, [shuffled_nodes[:half], shuffled_nodes[half:]]
    return kind, _overlapping_majorities(shuffled_nodes)


def _overlapping_majorities(ring: list[str]) -> list[list[str]]:
    """Return groups in which each node reaches a majority, and no two reach the same one.

    This is Jepsen's `majorities-ring`: a node reaches its nearest neighbours on both sides.
    """
    majority = len(ring) // 2 + 1
    neighbours_per_side = majority // 2
    doubled_ring = ring + ring
    return [doubled_ring[start : start + neighbours_per_side + 1] for start in range(len(ring))]


@contextmanager
def partitions(options: Options, network: Network, recorder: HistoryRecorder) -> Iterator[None]:
    """Partition and heal the network in turn during the block, if the options ask for it."""
    if "partition" not in options.nemesis or len(options.nodes) == 1:
        yield
        return

    rng = options.stream("nemesis")

    async def wait_an_interval() -> None:
        await asyncio.sleep(options.nemesis_interval * rng.uniform(0.5, 1.5))

    def partition() -> None:
        kind, connected_groups = groups(options.nodes, rng)
        network.partition(connected_groups)
        description = {"kind": kind, "groups": connected_groups}
        recorder.add("nemesis", "info", "start-partition", value=description)

    def heal() -> None:
        network.heal()
        recorder.add("nemesis", "info", "stop-partition")

    async def inject_partitions() -> None:
        while True:
            await wait_an_interval()
            partition()
            await wait_an_interval()
            heal()

    injection_task = asyncio.create_task(inject_partitions())
    try:
        yield
    finally:
        injection_task.cancel()
        if network.blocked:
            heal()
