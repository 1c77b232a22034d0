"""The options of a test. The names and defaults are those of Maelstrom's command line."""

from __future__ import annotations

import random
from dataclasses import dataclass, field
from pathlib import Path


@dataclass
class Options:
    """The options of one test.

    All times are in seconds, including `latency`. `rate` is the number of operations per second of
    all clients together.
    """

    workload: str
    command: list[str]
    nodes: list[str]
    time_limit: float = 60.0
    rate: float = 5.0
    concurrency: int = 0  # The number of clients. 0 means one for each node.
    latency: float = 0.0
    latency_dist: str = "constant"
    nemesis: tuple[str, ...] = ()
    nemesis_interval: float = 10.0
    topology: str = "grid"
    key_count: int | None = None
    max_txn_length: int = 4
    max_writes_per_key: int | None = None
    consistency_models: tuple[str, ...] = ("strict-serializable",)
    availability: float | None = None  # The share of operations that must succeed.
    timeout: float | None = None  # How long a client waits. None means the workload's default.
    init_timeout: float = 10.0
    recovery: float = 10.0  # The pause between the last operation and the final reads.
    log_stderr: bool = False
    log_net_send: bool = False
    log_net_recv: bool = False
    seed: int = 0
    store: Path = field(default_factory=lambda: Path("store"))

    def __post_init__(self) -> None:
        self.concurrency = self.concurrency or len(self.nodes)

    def stream(self, name: str) -> random.Random:
        """Return a random number generator that depends only on the seed and the name."""
        return random.Random(f"{self.seed}/maelstrom/{name}")
