"""Exercise: leader election with Raft. What is asked is Ongaro and Ousterhout 2014, section 5.2 and the vote's part of
Figure 2."""

from __future__ import annotations

import random
from functools import partial

from labkit import Cluster
from labkit.authoring import Exercise, Part
from labkit.check import no_errors
from labkit.protocols.raft.invariants import (
    elected_by_majority,
    election_safety,
    leader_within,
    one_vote_per_term,
    terms_only_grow,
)

from .rules import (
    candidates_give_way,
    heartbeats_in_measure,
    leader_stays,
    leaders_do_not_stand,
    leaders_speak_up,
    someone_led,
    stands_in_a_new_term,
    steps_down,
    waits_differ,
    waits_for_the_leader,
)

STABLE = 1.5  # seconds: several election timeouts of at most 0.3 s
LATE = 1.6  # seconds: longer than anybody could refuse to vote after a restart, and still elect a leader in time


def in_role(cluster: Cluster, role: str) -> list[str]:
    """Who is in this role, as the nodes themselves say. Read from the trace, as everything is."""
    roles: dict[str, object] = {}
    for event in cluster.trace.select("state", "crash", "start"):
        node = str(event.node)
        roles[node] = event.data.get("role", roles.get(node)) if event.kind == "state" else None
    return [node for node, found in roles.items() if found == role]


def leaders(cluster: Cluster) -> list[str]:
    """Who leads, as the nodes themselves say."""
    return in_role(cluster, "leader")


def quiet(cluster: Cluster) -> None:
    """Nothing goes wrong. But one of the three is not there, and on the second day neither is who led on the first: so
    nobody can know beforehand who will lead, or count on five servers."""
    rng = random.Random(f"quiet/{cluster.seed}")
    cluster.crash(rng.choice(cluster.ids))
    cluster.advance(STABLE + 1.5)
    led = leaders(cluster)[:1]
    for id in cluster.ids:
        (cluster.crash if id in led else cluster.restart)(id)
    cluster.advance(cluster.now + STABLE + 1.5)


def chaos(cluster: Cluster) -> None:
    """Somebody is elected. Then there are losses, partitions, crashes and restarts at random; then calm."""
    rng = random.Random(f"chaos/{cluster.seed}")
    until(cluster, "leader", STABLE + 0.1)  # nobody can wait until it's all over
    if cluster.seed % 4 == 2:
        echoes(cluster)
    latency = (0.005, 0.4) if cluster.seed % 2 else None  # so slow that votes of an old term arrive in a new one
    cluster.link(
        latency=latency,
        loss=rng.choice([0.0, 0.1, 0.3]),
        duplicate=rng.choice([0.0, 0.2]),
        reorder=rng.choice([0.0, 0.2]),
    )
    for _ in range(rng.randint(4, 9)):
        cluster.advance(cluster.now + rng.uniform(0.1, 0.5))
        inject = rng.choice(["crash", "crash leader", "restart", "partition", "heal"])
        node = rng.choice(cluster.ids)
        if inject == "crash":
            cluster.crash(node)
        elif inject == "crash leader":
            cluster.crash((leaders(cluster) or [node])[0])
        elif inject == "restart":
            cluster.restart(node)
        elif inject == "partition":
            cluster.partition(set(rng.sample(cluster.ids, rng.randint(1, 2))))
        else:
            cluster.heal()
    cluster.link(latency=None, loss=0.0, duplicate=0.0, reorder=0.0)
    cluster.heal()
    for node in cluster.ids:
        if not cluster.up(node):
            cluster.restart(node)
    lose_the_leader(cluster)


def echoes(cluster: Cluster) -> None:
    """Two followers are cut off for a while, and every message comes twice: one vote must not count as two."""
    leader = leaders(cluster)[:1]
    cluster.partition([id for id in cluster.ids if id not in leader][:2])
    cluster.link(duplicate=1.0)
    cluster.advance(cluster.now + 0.7)
    cluster.heal()


def reboots(cluster: Cluster) -> None:
    """Everybody is restarted in the middle of elections: who has voted must remember it."""
    rng = random.Random(f"reboots/{cluster.seed}")
    late_request(cluster, 0.3)
    cluster.advance(cluster.now + STABLE)  # long enough that nobody has just come up
    late_request(cluster, LATE)
    cluster.link(loss=0.2)
    for _ in range(12):
        cluster.advance(cluster.now + rng.uniform(0.02, 0.2))
        cluster.restart(rng.choice(cluster.ids))
    cluster.link(loss=0.0)
    lose_the_leader(cluster)


def late_request(cluster: Cluster, late: float) -> None:
    """Whoever leads crashes, and two others ask for votes in the same term. The second is elected; its voters are
    restarted, and only then, so many seconds late, hear from the first."""
    for id in leaders(cluster):
        cluster.crash(id)
    cluster.link(latency=late)
    until(cluster, "candidate")
    first = in_role(cluster, "candidate")
    cluster.link(latency=0.001)  # so that nobody else stands meanwhile
    until(cluster, "leader")
    cluster.link(latency=None)
    cluster.advance(cluster.now + 0.05)
    for id in cluster.ids:
        if id not in (*first, *leaders(cluster)):
            cluster.restart(id)
    cluster.advance(cluster.now + late)


def until(cluster: Cluster, role: str, seconds: float = 0.4) -> None:
    """Run until somebody is in this role; not for longer than this."""
    end = cluster.now + seconds
    found = bool(in_role(cluster, role))
    while not found and cluster.now < end:
        seen = len(cluster.trace)
        cluster.advance(cluster.now + 0.002)
        if any(event.kind == "state" and event.data.get("role") == role for event in cluster.trace[seen:]):
            found = bool(in_role(cluster, role))


def lose_the_leader(cluster: Cluster) -> None:
    """Calm; then the leader crashes for good, and calm again."""
    cluster.advance(cluster.now + STABLE + 0.5)
    for leader in leaders(cluster):
        cluster.crash(leader)
    cluster.advance(cluster.now + STABLE + 0.1)


def minority(cluster: Cluster) -> None:
    """Two of five are cut off, the leader among them, and come back; so often that somebody is elected twice."""
    cluster.advance(STABLE)
    rng = random.Random(f"minority/{cluster.seed}")
    for stable_from in (STABLE, 0.4, 0.4, 0.4, 0.4, STABLE):
        first = (leaders(cluster) or [cluster.ids[0]])[0]
        cluster.partition({first, rng.choice([id for id in cluster.ids if id != first])})
        cluster.advance(cluster.now + stable_from + 0.3)
        cluster.heal()
        cluster.advance(cluster.now + stable_from + 0.3)


def successions(cluster: Cluster) -> None:
    """The leader crashes, and the next one too; then both come back."""
    cluster.advance(STABLE + 0.2)
    crashed = []
    for _ in range(2):
        leader = leaders(cluster)
        if not leader:
            return
        crashed.append(leader[0])
        cluster.crash(leader[0])
        cluster.advance(cluster.now + STABLE + 0.2)
    for node in crashed:
        cluster.restart(node)
    cluster.advance(cluster.now + STABLE + 0.2)


progress = partial(leader_within, seconds=STABLE)
STANDING = (
    waits_for_the_leader,
    leaders_do_not_stand,
    candidates_give_way,
    leaders_speak_up,
    stands_in_a_new_term,
    steps_down,
    waits_differ,
)
SAFETY = (*STANDING, election_safety, one_vote_per_term, elected_by_majority, terms_only_grow)
STEADY = (progress, *SAFETY, leader_stays, heartbeats_in_measure)
GUARDS = (no_errors, someone_led)

exercise = Exercise(
    title="Leader election with Raft",
    nodes=("Raft",),
    parts=(
        Part("quiet", "A quiet cluster elects one leader, and keeps it", 2, quiet, STEADY, GUARDS, size=3),
        Part("succession", "When the leader crashes, the others elect another", 2, successions, STEADY, GUARDS),
        Part("minority", "A minority elects nobody, and an old leader steps down", 2, minority, STEADY, GUARDS),
        Part("memory", "A vote once given is remembered, also through a crash", 2, reboots,
             (progress, *SAFETY), GUARDS),
        Part("chaos", "Never two leaders in a term, whatever happens", 2, chaos, (progress, *SAFETY), GUARDS, runs=12),
    ),
)  # fmt: skip
