"""Checks for the lab on vector clocks (Fidge; Mattern) and causal broadcast (Birman, Schiper and Stephenson 1991,
section 5.1). Each member of the chat has a client that tells it what to say."""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from functools import partial

from labkit import Cluster
from labkit.authoring import Exercise, Part, Program, client_random, drive, request
from labkit.check import no_errors

from .rules import all_shown, all_talk, causes_first, exact_stamps, right_comparisons, said_at_once, shown_once

TEXTS = 5  # that each friend types
TALK = 2.5  # seconds until everybody has typed them
STABLE = 2.5  # seconds: longer than any message takes
LOOK = 0.01  # seconds between two looks at the screen
QUESTIONS = 16  # about pairs of stamps


def friend(cluster: Cluster, name: str, member: str) -> Program:
    """Types five texts: after a while, or at once when something new on the screen calls for an answer."""
    rng, seen = client_random(cluster, name), 0
    for number in range(1, TEXTS + 1):
        ready = cluster.now + rng.uniform(0.05, 0.4)
        while cluster.now < ready:
            yield LOOK
            shown = len(getattr(cluster.nodes[member], "shown", ())) if cluster.up(member) else seen
            if shown > seen and rng.random() < 0.3:
                break
            seen = shown
        yield member, request(cluster, "Say", text=f"{member}.{number}"), LOOK


def chat(cluster: Cluster, injections: Sequence[tuple[float, Callable[[], None]]] = (), seconds: float = TALK) -> None:
    """Let a friend of each member type, for so many seconds, while faults strike at their times."""
    coming = sorted(injections, key=lambda inject: inject[0])

    def step() -> None:
        while coming and coming[0][0] <= cluster.now:
            coming.pop(0)[1]()

    cluster.advance(cluster.now)
    friends = {f"c{number}": member for number, member in enumerate(cluster.ids, 1)}
    drive(cluster, {name: friend(cluster, name, member) for name, member in friends.items()}, seconds, step)


def in_step(cluster: Cluster) -> None:
    """All messages take equally long: nothing ever has to wait for its causes."""
    cluster.link(latency=0.020)
    chat(cluster)
    cluster.advance(TALK + STABLE)


def questions(cluster: Cluster) -> None:
    """Members are asked how two stamps relate: equal ones, ordered ones, and any."""
    rng = random.Random(f"compare/{cluster.seed}")
    cluster.advance(cluster.now)

    def stamps() -> dict[str, dict[str, int]]:
        one = {id: rng.randint(0, 3) for id in cluster.ids}
        later = {id: count + rng.choice([0, 0, 1, 2]) for id, count in one.items()}
        other = rng.choice([dict(one), later, {id: rng.randint(0, 3) for id in cluster.ids}])
        return dict(zip(rng.sample(["one", "other"], 2), (one, other), strict=True))

    def asks() -> Program:
        for _ in range(QUESTIONS):
            yield rng.choice(cluster.ids), request(cluster, "Compare", **stamps()), 1.0

    drive(cluster, {"c1": asks()}, QUESTIONS * 1.1)


def overtaking(cluster: Cluster) -> None:
    """Messages overtake one another, and one member is far away from another."""
    rng = random.Random(f"overtaking/{cluster.seed}")
    cluster.link(latency=(0.005, rng.choice([0.1, 0.4])), reorder=rng.choice([0.0, 0.3]))
    here, there = rng.sample(cluster.ids, 2)
    cluster.link(here, there, one_way=True, latency=(0.4, 0.8))
    chat(cluster)
    cluster.advance(TALK + 2 * STABLE)


def trouble(cluster: Cluster) -> None:
    """Copies of messages, a link that holds everything for a while, and a member that joins late."""
    rng = random.Random(f"trouble/{cluster.seed}")
    cluster.link(latency=(0.005, 0.2), reorder=0.2)
    copies = rng.choice([0.1, 0.4])
    for number, one in enumerate(cluster.ids):
        for other in cluster.ids[number + 1 :]:
            cluster.link(one, other, duplicate=copies)  # a friend types everything once
    late, here, there = rng.choice(cluster.ids), *rng.sample(cluster.ids, 2)
    cluster.pause(late)
    cluster.link(here, there, one_way=True, clog=True)
    joins = rng.uniform(0.3, 1.0)
    chat(cluster, [(joins, lambda: cluster.resume(late)), (joins + rng.uniform(0.1, 0.6), cluster.heal)])
    cluster.advance(TALK + 2 * STABLE)


def reboots(cluster: Cluster) -> None:
    """Members are restarted while messages wait. Nothing is lost on the way."""
    rng = random.Random(f"reboots/{cluster.seed}")
    cluster.link(latency=(0.005, 0.4), reorder=0.2)
    times = [0.3 * number + rng.uniform(0.1, 0.3) for number in range(1, 6)]
    chat(cluster, [(time, partial(cluster.restart, rng.choice(cluster.ids))) for time in times])
    cluster.advance(TALK + 2 * STABLE)


ONCE = (no_errors, said_at_once, causes_first, shown_once, all_shown)
GUARDS = (partial(all_talk, texts=TEXTS, seconds=TALK + STABLE),)

exercise = Exercise(
    title="Vector clocks and causal broadcast",
    nodes=("Member",),
    parts=(
        Part("stamps", "Every message carries exactly what its author knew", 2, in_step,
             (no_errors, said_at_once, exact_stamps, all_shown), GUARDS, 4),
        Part("compare", "Two stamps tell before, after and concurrent apart", 2, questions,
             (no_errors, right_comparisons), size=4),
        Part("causes", "Nothing is shown before its causes", 2, overtaking,
             (no_errors, said_at_once, causes_first, all_shown), GUARDS, 4),
        Part("once", "Everything is shown in the end, and once", 2, trouble, ONCE, GUARDS, 4),
        Part("restart", "All this across restarts", 2, reboots, (exact_stamps, *ONCE), GUARDS, 4),
    ),
)  # fmt: skip
