"""The tests of the unit "Real systems on trial": each is a workload and a nemesis, and takes a
running cluster.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator
from itertools import count
from typing import Any

from labkit.check import Undecided
from labkit.testbed import Operation, RealCluster

TRANSACTIONS = 25  # of each client


def set_test(cluster: RealCluster) -> None:
    """Three clients add numbers to a set while the primary is cut off.

    In the end, the set is read.
    """
    for first, (name, node) in enumerate([("Ann", "n1"), ("Bob", "n2"), ("Eve", "n3")], 1):
        additions = (("add", "numbers", number) for number in count(first, 3))
        cluster.client(f"{name} at {node}", at=node).start(additions, pause=0.1)
    cut_off_leader(cluster, "primary")
    cluster.stop_clients()
    cluster.client("final read", at="n2", timeout=5).call("read", "numbers")


def cut_off_leader(cluster: Any, role: str = "leader") -> None:
    """Isolate the leader until the others have replaced it, and for two seconds more."""
    old = cluster.leader()
    cluster.run(1)
    cluster.partition({old}, label=f"{role} {old} cut off")
    if not cluster.run(until=lambda _: cluster.leader() not in (old, None), limit=10):
        raise Undecided("no new leader was elected within 10 s")
    cluster.mark(f"{cluster.leader()} takes over")
    cluster.run(2)
    cluster.heal()
    cluster.run(1.5)


def register_test(cluster: Any, nemesis: Callable[[Any], None] = cut_off_leader) -> None:
    """A writer and a reader of one key at the leader, and another pair at a follower.

    cluster: real or simulated.
    """
    if not cluster.run(until=lambda _: cluster.leader(), limit=10):
        raise Undecided("no leader was elected within 10 s")
    leader = cluster.leader()
    follower = next(node for node in cluster.ids if node != leader)
    for first, node in enumerate([leader, follower], 1):
        cluster.client(f"writer at {node}", at=node).start(
            ("write", "x", value) for value in count(first, 2)
        )
        cluster.client(f"reader at {node}", at=node).start(("read", "x") for _ in count())
    nemesis(cluster)
    cluster.stop_clients()


def transaction_test(cluster: RealCluster) -> None:
    """Four clients at the primary, and no faults.

    Each transaction reads x and y, and then writes one of them.
    """

    def transactions(first: int) -> Iterator[Operation]:
        for value in range(first, 4 * TRANSACTIONS + 1, 4):
            yield Operation(
                "txn", None, [["r", "x", None], ["r", "y", None], ["w", random.choice("xy"), value]]
            )

    clients = [cluster.client(name, at="n1", timeout=5) for name in ("Ann", "Bob", "Eve", "Joe")]
    for client in clients:  # connecting takes longer than several transactions
        client.connect()
    for first, client in enumerate(clients, 1):
        client.start(transactions(first), pause=0.002)
    cluster.run(until=lambda _: not any(client.busy for client in clients))


def replica_test(cluster: RealCluster) -> None:
    """One client writes at the primary and another reads at the replica, which is cut off for two
    seconds.
    """
    cluster.client("writer at primary", at="n1").start(("write", "x", value) for value in count(1))
    cluster.client("reader at replica", at="n2").start(("read", "x") for _ in count())
    cluster.run(1)
    cluster.partition({"n2"}, label="replica cut off")
    cluster.run(2)
    cluster.heal()
    cluster.run(1)
