"""The tasks of the unit "Your store on Raft": a deterministic state machine, and duplicate
detection.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import StepCheck

SERVERS = ("n1", "n2", "n3", "n4", "n5")
ORDERS = 10
Find = Callable[[str], Any]


def _run(
    computer: type, ann: type, seed: int, seconds: float, crash: bool = False
) -> tuple[Cluster, str]:
    """Run five replicas and Ann.

    Returns the cluster and its first leader, which crashes midway if `crash` is set.
    """
    cluster = Cluster(nodes=dict.fromkeys(SERVERS, computer) | {"ann": ann}, seed=seed)
    cluster.run(0.7)
    nodes: Mapping[str, Any] = cluster.nodes
    leader = next((id for id in SERVERS if nodes[id].raft.role == "leader"), SERVERS[0])
    if crash:
        cluster.crash(leader)
    cluster.run(seconds)
    return cluster, leader


def _places(cluster: Cluster) -> list[int]:
    nodes: Mapping[str, Any] = cluster.nodes
    return sorted({nodes[id].place for id in SERVERS if cluster.up(id)})


def coin(find: Find) -> tuple[str, Trace]:
    """Check that the rover explores at random, and that all replicas agree on its position."""
    ended = set()
    for seed in range(1, 9):
        cluster, leader = _run(find("Lucky"), find("Curious"), seed, 0.5)
        node: Any = cluster.nodes[leader]
        log = [entry.command for entry in node.raft.log]
        places = _places(cluster)
        if not any(log):
            raise AssertionError(
                "The log is empty. Does `drive` pass a command to `self.raft.propose`?"
            )
        if len(places) > 1:
            raise AssertionError(
                f"The replicas compute {len(places)} different positions. "
                + (
                    "The log contains “explore”, so each replica tosses its own coin."
                    if "explore" in log
                    else "`apply` must have the same effect on every replica."
                )
            )
        ended.add(places[0])
    if len(ended) == 1:
        raise AssertionError(
            f"In every run, the rover ends up at {ended.pop()}. It should explore at random."
        )
    return "All five replicas agree on the position, and it varies from run to run.", cluster.trace


def once(find: Find) -> tuple[str, Trace]:
    """Check that each command is applied exactly once, even if the leader crashes or replies are
    lost.
    """
    computer = find("Careful")
    ann = find("Impatient")
    _judge(*_run(computer, ann, 1, 2.0), "")
    for seed in range(1, 9):
        cluster, leader = _run(computer, ann, seed, 2.0, crash=True)
        _judge(cluster, leader, f"Your code works without a crash. But when {leader} crashes, ")
    _check_with_lost_replies(computer, ann)
    return (
        "The rover goes ten metres, even when the leader crashes or replies are lost. The record "
        "of applied commands is part of the replicated state, so the next leader has it too.",
        cluster.trace,
    )


def _check_with_lost_replies(computer: type, client: type) -> None:
    """Lose every reply to Ann's first command for a while, so that only a retry can get one."""
    cluster = Cluster(nodes=dict.fromkeys(SERVERS, computer) | {"ann": client}, seed=1)
    cluster.link(None, "ann", one_way=True, cut=True)
    cluster.run(0.8)
    cluster.link(None, "ann", one_way=True, cut=False)
    cluster.run(2.0)

    ann: Any = cluster.nodes["ann"]
    if ann.done < ORDERS:
        raise AssertionError(
            f"When the first replies are lost, Ann retries command {ann.done + 1} forever. "
            "A duplicate must not be applied again, but it still needs a reply."
        )
    if _places(cluster) != [ORDERS]:
        raise AssertionError(
            "When the first replies are lost, the rover does not go exactly ten metres."
        )


def _judge(cluster: Cluster, leader: str, crashed: str) -> None:
    """Raises AssertionError if Ann's commands were not all applied exactly once."""
    ann: Any = cluster.nodes["ann"]
    done = ann.done
    places = _places(cluster)
    if done < ORDERS:
        why = f"Ann never gets a reply to command {done + 1}. "
        why += (
            "Do the replicas treat it as a duplicate, although it was never applied?"
            if crashed
            else "Is it ever applied? `super().apply(command)` applies it and replies to her."
        )
    elif len(places) > 1:
        why = (
            f"the replicas compute {len(places)} different positions. Does `apply` use state that "
            "is not replicated?"
        )
    elif places[0] > ORDERS:
        why = f"the rover goes {places[0]} metres. "
        why += (
            f"A command was applied twice. How can the next leader recognise what {leader} had "
            "already seen?"
            if crashed
            else "Some command numbers are in the log twice, and `apply` executes them twice."
        )
    elif places[0] < ORDERS:
        why = (
            f"the rover goes only {places[0]} metres, although all ten commands were acknowledged."
        )
    else:
        return
    raise AssertionError(crashed + (why if crashed else why[0].upper() + why[1:]))


STEPS = (StepCheck("one coin", ("Lucky",), coin), StepCheck("ten metres", ("Careful",), once))
