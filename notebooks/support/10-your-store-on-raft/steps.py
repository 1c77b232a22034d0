"""What learners write in the unit "Your store on Raft": a coin that is tossed once, and orders that are done once."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import StepCheck

SERVERS = ("n1", "n2", "n3", "n4", "n5")
ORDERS = 10
Find = Callable[[str], Any]


def _run(computer: type, ann: type, seed: int, seconds: float, crash: bool = False) -> tuple[Cluster, str]:
    """Five computers and Ann; and the leader's name. It crashes in the middle of the work if it has to."""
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
    """Explore by chance, and agree on what happened."""
    ended = set()
    for seed in range(1, 9):
        cluster, leader = _run(find("Lucky"), find("Curious"), seed, 0.5)
        node: Any = cluster.nodes[leader]
        log = [entry.command for entry in node.raft.log]
        places = _places(cluster)
        if not any(log):
            raise AssertionError("Nothing gets into the log. What does `self.raft.propose` need from you?")
        if len(places) > 1:
            raise AssertionError(
                f"They think that the rover is in {len(places)} different places. "
                + (
                    "The log says “explore”, and then each computer tosses a coin of its own."
                    if "explore" in log
                    else "`apply` has to do the same on all five."
                )
            )
        ended.add(places[0])
    if len(ended) == 1:
        raise AssertionError(f"Whatever happens, the rover ends up at {ended.pop()}. It should explore by chance.")
    return "One coin, five computers, one place. And in the next run, it's another one.", cluster.trace


def once(find: Find) -> tuple[str, Trace]:
    """Ten orders, ten metres, also if the leader dies."""
    computer, ann = find("Careful"), find("Impatient")
    _judge(*_run(computer, ann, 1, 2.0), "")
    for seed in range(1, 9):
        cluster, leader = _run(computer, ann, seed, 2.0, crash=True)
        _judge(cluster, leader, f"Without a crash, all is well. But then {leader} dies, and ")
    return f"Ten orders, ten metres. The last time, {leader} died in the middle, and it still went ten.", cluster.trace


def _judge(cluster: Cluster, leader: str, crashed: str) -> None:
    """Raises AssertionError if Ann's orders weren't all done once."""
    ann: Any = cluster.nodes["ann"]
    done, places = ann.done, _places(cluster)
    if done < ORDERS:
        why = f"Ann never hears that order {done + 1} is done. "
        why += (
            f"An order that was only in {leader}'s log is gone. Do the others remember it, though it was never applied?"
            if crashed
            else "Is it ever applied? `super().apply(command)` does it, and tells her."
        )
    elif len(places) > 1:
        why = f"they think that the rover is in {len(places)} different places. What does one know that others don't?"
    elif places[0] > ORDERS:
        why = f"the rover goes {places[0]} metres. "
        why += (
            f"An order that {leader} had done was done again. Who else has to know what {leader} knew?"
            if crashed
            else "Some numbers are in the log twice, and `apply` does them twice."
        )
    elif places[0] < ORDERS:
        why = f"the rover goes only {places[0]} metres, though Ann was told that all is done."
    else:
        return
    raise AssertionError(crashed + (why if crashed else why[0].upper() + why[1:]))


STEPS = (StepCheck("one coin", ("Lucky",), coin), StepCheck("ten metres", ("Careful",), once))
