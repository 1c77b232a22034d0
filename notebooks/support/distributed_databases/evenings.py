"""The runs about which the unit "Distributed databases" asks for predictions."""

from __future__ import annotations

from typing import Any

from labkit import Cluster, Node

from .clocks import Ann, Manager
from .groups import GROUPS, OFFICES, SERVERS, Book

ELECTION_SECONDS = 0.5  # after which a group usually has a leader
LATENCY = 0.02
CLOCK_ERRORS = {"a": 0.09, "b": -0.01}


def leader_of(cluster: Cluster, group: str) -> Any:
    """Return the leader of a group that has exactly one."""
    replicas = [cluster.nodes[id] for id in GROUPS[group] if cluster.up(id)]
    (leader,) = (replica for replica in replicas if replica.raft.role == "leader")
    return leader


def describe_seat(cluster: Cluster, group: str) -> str:
    """Return the state of a group's seat at its leader."""
    leader = leader_of(cluster, group)
    if leader.owner:
        return f"sold to {leader.owner}"
    if leader.lock:
        return f"locked by {leader.lock}"
    return "free"


def theatre(seat: type[Node], office: type[Node]) -> Cluster:
    """Return two offices, and two groups that have elected their leaders."""
    nodes = dict.fromkeys(SERVERS, seat) | dict.fromkeys(OFFICES, office)
    cluster = Cluster(nodes=nodes, latency=LATENCY, seed=1)
    cluster.run(ELECTION_SECONDS)
    return cluster


def abandoned(seat: type[Node], office: type[Node]) -> Cluster:
    """Crash the office and group b's leader when only group a has committed Ann's booking."""
    cluster = theatre(seat, office)
    cluster.client("Ann").invoke("office1", Book(groups=["a", "b"]), timeout=0.8)
    cluster.run(until=lambda cluster: leader_of(cluster, "a").owner, limit=1.0)
    cluster.crash("office1")
    cluster.crash(leader_of(cluster, "b").id)
    cluster.run(2 * ELECTION_SECONDS)
    return cluster


def retried(seat: type[Node], office: type[Node]) -> Cluster:
    """Let Ann send her abandoned booking to the second office."""
    cluster = abandoned(seat, office)
    cluster.client("Ann").call("office2", Book(groups=["a", "b"]), timeout=3.0)
    cluster.run(0.1)  # until the followers have applied the decision too
    return cluster


def swapped(shard: type[Node]) -> Cluster:
    """Let Ann change seats between two groups whose clocks disagree."""
    nodes = {"a": shard, "b": shard, "Ann": Ann, "manager": Manager}
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    for group, error in CLOCK_ERRORS.items():
        cluster.clock(group, offset=error)
    cluster.run(1.5)
    return cluster
