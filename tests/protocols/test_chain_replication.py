"""The reference chain replication confirms an update only once the tail has it."""

from typing import Any

from labkit import Cluster
from labkit.protocols.chain_replication import Master, Server
from labkit.protocols.sessions import Done, Put


def test_a_server_without_updates_is_not_mistaken_for_a_new_one() -> None:
    """It would get a copy in place of the updates, and take them for acknowledged, since it has
    forwarded none.
    """
    servers = dict.fromkeys(("n2", "n3", "n4", "n5", "n6", "n7"), Server)
    cluster = Cluster(nodes={"n1": Master, **servers}, seed=1, latency=0.001)
    nodes: Any = cluster.nodes
    cluster.link("n5", "n7", latency=0.04)
    cluster.run(0.1)
    cluster.crash("n4")
    write = cluster.client("c1").invoke("n2", Put(key="x", value=1), timeout=2.0)
    cluster.run(until=lambda cluster: nodes["n5"].number == 1, limit=1.0)
    cluster.crash("n3")
    cluster.crash("n6")
    cluster.run(until=lambda cluster: write.outcome != "pending", limit=1.0)
    assert write.reply == Done() and nodes["n7"].store == {"x": 1}
