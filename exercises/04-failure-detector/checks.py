"""Checks for the failure detector lab: completeness and eventual accuracy (Chandra and Toueg 1996, section 2.4);
constant load per member, indirect probes and detection of stale news (Das, Gupta and Motivala 2002); and the metrics of
Chen, Toueg and Aguilera 2002. Any messages are allowed: the checks read the public attribute `suspects`."""

from __future__ import annotations

import random
from functools import partial

from labkit import Cluster
from labkit.authoring import Exercise, Measure, Part
from labkit.check import no_errors

from .rules import accurate, detected, detection_time, load, mistakes, no_storm, seldom, tells, withdrawn

LONGEST = 0.05  # seconds that a message takes at most, where the network is in order
SOON = 6.0  # seconds within which everybody must suspect who is down
QUICK = 3.0  # seconds within which a crash is seen before the network becomes slow,
SLOW = 6.0  # s: when it does, for good,
LEARNT = 25.0  # from when on nobody should still be surprised,
VERY_SLOW = 25.0  # and how long a crash may then go unseen
NEMESIS = 1_500  # messages for each member: nobody needs as many, and a run ends there


def in_order(cluster: Cluster) -> None:
    cluster.link(latency=(0.005, LONGEST))


def flooded(cluster: Cluster) -> bool:
    """Whether there has been a storm of messages. Time stands still from then on."""
    return len(cluster.trace) >= 4 * NEMESIS * len(cluster.ids)


def until(cluster: Cluster, time: float) -> None:
    """Run on to a moment; not through a storm of messages."""
    if not flooded(cluster):
        cluster.advance(max(time, cluster.now), lambda: flooded(cluster))


def dead(cluster: Cluster) -> None:
    """Two members of six crash, at random moments. The network is in order."""
    rng = random.Random(f"dead/{cluster.seed}")
    in_order(cluster)
    for victim in rng.sample(cluster.ids, 2):
        until(cluster, cluster.now + rng.uniform(2.0, 4.0))
        cluster.crash(victim)
    until(cluster, cluster.now + SOON + 1)


def slow(cluster: Cluster) -> None:
    """A member crashes. Then the network becomes slow for good: again and again nothing arrives for some seconds, more
    than anybody should have waited before, and then everything. Long after, another member crashes."""
    rng = random.Random(f"slow/{cluster.seed}")
    in_order(cluster)
    first, second = rng.sample(cluster.ids, 2)
    until(cluster, rng.uniform(2.0, 2.5))
    cluster.crash(first)
    until(cluster, SLOW)
    gap = rng.choice([4.0, 5.0, 6.0])
    while cluster.now < LEARNT + 4 * gap + VERY_SLOW and not flooded(cluster):
        cluster.link(clog=True)
        until(cluster, cluster.now + gap)
        cluster.link(clog=False)
        until(cluster, cluster.now + 0.5)
        if cluster.now > LEARNT + 3 * gap and cluster.up(second):
            cluster.crash(second)


def few(cluster: Cluster) -> None:
    """Twenty members, two of which crash. One message in twenty is lost."""
    rng = random.Random(f"few/{cluster.seed}")
    in_order(cluster)
    cluster.link(loss=0.05)
    until(cluster, rng.uniform(6.0, 8.0))
    for victim in rng.sample(cluster.ids, 2):
        cluster.crash(victim)
    until(cluster, 16.0)


def link(cluster: Cluster) -> None:
    """One link is cut, in one direction or both; later somebody crashes."""
    rng = random.Random(f"link/{cluster.seed}")
    in_order(cluster)
    one, other, victim = rng.sample(cluster.ids, 3)
    until(cluster, rng.uniform(1.0, 3.0))
    cluster.link(one, other, cut=True, one_way=rng.random() < 0.5)
    until(cluster, 12.0)
    cluster.crash(victim)
    until(cluster, 12.0 + SOON + 1)


def back(cluster: Cluster) -> None:
    """A member crashes, comes back, and crashes again; another is restarted at once. What is said on one link while the
    first is down arrives twelve seconds late, among what is said then."""
    rng = random.Random(f"back/{cluster.seed}")
    in_order(cluster)
    victim, one, other, quick = rng.sample(cluster.ids, 4)
    until(cluster, rng.uniform(2.5, 3.5))
    cluster.link(one, other, latency=12.0, one_way=True)
    cluster.crash(victim)
    until(cluster, 12.0)
    cluster.link(one, other, latency=(0.005, LONGEST), one_way=True)
    cluster.restart(victim)
    until(cluster, rng.uniform(20.0, 21.0))
    cluster.restart(quick)
    until(cluster, 24.0)
    cluster.crash(victim)
    until(cluster, 24.0 + SOON + 1)


complete = partial(detected, within=SOON)
learnt = partial(
    seldom,
    most=2,
    hint="The network has been this slow for a long time: if you were wrong about a node, wait longer the next time",
    since=LEARNT,
)
one_is_bad = "Only one link is bad: a member that others hear from is alive"
old_news = "A member that is back must be trusted again: what was said of its last life is old news"
refuted = partial(
    withdrawn,
    within=3.0,
    hint="A lost message is no crash: whoever is suspected must hear of it, and say that it is alive",
)
late_but_alive = "It is slow, but its messages come: once you hear from it, or of it, trust it again"
comes_late = partial(withdrawn, within=12.0, hint=late_but_alive, back=late_but_alive)
believed = partial(withdrawn, within=3.0, hint=one_is_bad)
trusted = partial(withdrawn, within=3.0, hint=f"{one_is_bad}. Or it is back, and this is old news", back=old_news)
asks_others = partial(
    seldom,
    most=2,
    hint="Only one link is bad, and others reach it well: ask them before you suspect, or listen to them",
)
not_again = partial(seldom, most=3, hint="What was said of its last life is old news, whenever it comes")
stable_from = partial(no_storm, each=NEMESIS)
ALWAYS = (no_errors, stable_from, tells)

exercise = Exercise(
    title="A failure detector",
    nodes=("Detector",),
    parts=(
        Part("dead", "Everybody soon notices a crash, and suspects nobody else", 2, dead,
             (*ALWAYS, partial(accurate, longest=LONGEST), complete), size=6,
             measure=Measure("time to detect a crash", "s", detection_time, reference=0.9, full=1.5, none=4.0), runs=8),
        Part("slow", "The network becomes slow, and the mistakes come to an end", 2, slow,
             (*ALWAYS, partial(detected, within=QUICK, until=SLOW), learnt, comes_late,
              partial(detected, within=VERY_SLOW)), size=5,
             measure=Measure("mistakes", "mistakes", mistakes, reference=12.2, full=3.0, none=12.0)),
        Part("few", "Few messages, even in a group of twenty", 2, few,
             (*ALWAYS, complete, refuted), size=20,
             measure=Measure("messages that a member sends each second", "messages", load, reference=7.5, full=1.25,
                             none=3.0)),
        Part("link", "One link is bad, and nobody is suspected because of it", 2, link,
             (*ALWAYS, believed, asks_others, complete), size=6),
        Part("back", "Whoever comes back is trusted again, whatever old news says", 2, back,
             (*ALWAYS, trusted, not_again, complete), size=6),
    ),
    budget=120.0,
)  # fmt: skip
