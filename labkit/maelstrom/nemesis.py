"""The nemesis: partitions and heals the network periodically."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from labkit.maelstrom.history import Recorder
from labkit.maelstrom.network import Network
from labkit.maelstrom.options import Options

FAULTS = ("partition",)


def groups(nodes: Sequence[str], rng: random.Random) -> tuple[str, list[list[str]]]:
    """A way to partition the nodes, by name, and who can still talk to whom (a node may be in
    several groups).
    """
    order = list(nodes)
    rng.shuffle(order)
    half = (len(order) + 1) // 2
    kind = rng.choice(
        ["one alone", "two halves"] + (["overlapping majorities"] if len(order) > 4 else [])
    )
    if kind == "one alone":
        return kind, [order[:1], order[1:]]
    if kind == "two halves":
        return kind, [order[:half], order[half:]]
    # Jepsen's ring: each node sees a majority, and no two see the same one.
    reach = (len(order) // 2 + 1) // 2
    ring = [
        [order[(at + step) % len(order)] for step in range(reach + 1)] for at in range(len(order))
    ]
    return kind, ring


@contextmanager
def partitions(options: Options, network: Network, recorder: Recorder) -> Iterator[None]:
    """Partition and heal the network in turn for as long as the block lasts, if the options ask for
    it.
    """
    rng = options.stream("nemesis")

    def heal() -> None:
        network.heal()
        recorder.add("nemesis", "info", "stop-partition")

    async def inject() -> None:
        while True:
            await asyncio.sleep(options.nemesis_interval * rng.uniform(0.5, 1.5))
            kind, parts = groups(options.nodes, rng)
            network.partition(parts)
            recorder.add(
                "nemesis", "info", "start-partition", value={"kind": kind, "groups": parts}
            )
            await asyncio.sleep(options.nemesis_interval * rng.uniform(0.5, 1.5))
            heal()

    if "partition" not in options.nemesis or len(options.nodes) == 1:
        yield
        return
    injecting = asyncio.create_task(inject())
    try:
        yield
    finally:
        injecting.cancel()
        if network.blocked:
            heal()
