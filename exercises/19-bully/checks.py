"""Checks for the bully algorithm lab (Garcia-Molina 1982), in its textbook form with Election, Answer and Coordinator.
No message is lost, and each takes at most 25 ms."""

from __future__ import annotations

import random

from labkit import Cluster, Fault
from labkit.authoring import Exercise, Measure, Part, until_sent
from labkit.check import no_errors

from .rules import SETTLE, asks_first, elections_cost, falls_quiet, highest_leads, is_told, seldom_looks

STABLE = SETTLE + 0.3  # seconds


def links(cluster: Cluster, name: str) -> random.Random:
    """Messages take as long as the algorithm assumes, or less; those of one node maybe hardly any time."""
    rng = random.Random(f"{name}/{cluster.seed}")
    cluster.link(latency=rng.choice([(0.001, 0.025), 0.025, 0.010]))
    if rng.random() < 0.5:
        cluster.link(rng.choice(cluster.ids), latency=rng.choice([0.001, (0.001, 0.025)]))
    return rng


def up(cluster: Cluster) -> list[str]:
    """Who is up, the highest first."""
    return [id for id in reversed(cluster.ids) if cluster.up(id)]


def crash_the_highest(cluster: Cluster) -> None:
    for node in up(cluster)[:1]:
        cluster.crash(node)


def boot(cluster: Cluster) -> None:
    """Some are switched on, some are not. On the second day all but the highest are."""
    rng = links(cluster, "boot")
    for node in rng.sample(cluster.ids, rng.randint(0, 3)):
        cluster.crash(node)
    cluster.advance(STABLE)
    *others, highest = cluster.ids
    cluster.crash(highest)
    for node in others:
        cluster.restart(node)
    cluster.advance(cluster.now + STABLE)


def crashes(cluster: Cluster) -> None:
    """The leader crashes; and when there is a new one, that one."""
    rng = links(cluster, "crashes")
    cluster.advance(STABLE + rng.uniform(0, 0.2))
    for _ in range(3):
        crash_the_highest(cluster)
        cluster.advance(cluster.now + STABLE + rng.uniform(0, 0.2))


def during(cluster: Cluster) -> None:
    """The leader crashes, and its successor while it is being elected; sometimes the next one too."""
    rng = links(cluster, "during")
    cluster.advance(STABLE + rng.uniform(0, 0.2))
    crash_the_highest(cluster)
    victims = up(cluster)[: rng.choice([1, 2])]
    if rng.random() < 0.7 and not cluster.scripted:
        since = cluster.now + 0.001  # its own looks at the leader count too
        faults = [Fault(since, "crash", node, when=("send", node, rng.randint(1, 8))) for node in victims]
        cluster.inject(faults)
    else:
        for node in victims:
            cluster.advance(cluster.now + rng.uniform(0, 0.25))
            cluster.crash(node)
    cluster.advance(cluster.now + STABLE + 0.5)


def returns(cluster: Cluster) -> None:
    """Nodes crash and come back, the highest above all, also while others are holding an election."""
    rng = links(cluster, "returns")
    cluster.advance(STABLE)
    if cluster.seed % 5 in (1, 3):
        return overtakes(cluster, "Coordinator" if cluster.seed % 5 == 1 else "Election")
    for _ in range(rng.randint(2, 5)):
        node = rng.choice([cluster.ids[-1], rng.choice(cluster.ids)])
        (cluster.crash if cluster.up(node) else cluster.restart)(node)
        cluster.advance(cluster.now + rng.choice([rng.uniform(0, 0.3), STABLE]))
    if not cluster.up(cluster.ids[-1]):
        cluster.restart(cluster.ids[-1])
    cluster.advance(cluster.now + STABLE)


def overtakes(cluster: Cluster, kind: str) -> None:
    """The highest comes back just after its successor has sent this kind of message, so that both announce themselves
    and the older news arrives last. Which kind it takes depends on whether the highest waits before it wins."""
    *_, successor, highest = cluster.ids
    cluster.link(latency=0.025)
    cluster.link(highest, latency=0.001)
    cluster.crash(highest)
    until_sent(cluster, kind, STABLE, lambda sent: sent.node == successor)
    cluster.advance(cluster.now + 0.002)
    cluster.restart(highest)
    cluster.advance(cluster.now + STABLE)


def seven(cluster: Cluster) -> None:
    """Seven nodes; the leader crashes twice."""
    rng = links(cluster, "seven")
    cluster.advance(STABLE)
    for _ in range(2):
        crash_the_highest(cluster)
        cluster.advance(cluster.now + STABLE + rng.uniform(0, 0.2))


RULES = (no_errors, asks_first, is_told, highest_leads, falls_quiet, seldom_looks)
COST = Measure("Election and Answer messages", "messages", elections_cost, reference=130.0, full=1.5, none=4.0)

exercise = Exercise(
    title="The bully algorithm",
    nodes=("Bully",),
    parts=(
        Part("highest", "Everybody agrees on the highest that is up", 2, boot, RULES),
        Part("crash", "A leader that crashes is noticed, and replaced", 2, crashes, RULES),
        Part("during", "Crashes during an election: nobody waits for ever", 2, during, RULES, runs=16),
        Part("return", "A node that comes back takes part, and the highest takes over", 2, returns, RULES, runs=20),
        Part(
            "messages",
            "An election takes no more messages than it must",
            2,
            seven,
            RULES,
            size=7,
            measure=COST,
            runs=12,
        ),
    ),
)
