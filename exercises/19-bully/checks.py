"""Checks for the bully algorithm lab (Garcia-Molina 1982), in its textbook form."""

from __future__ import annotations

from dataclasses import dataclass
from itertools import permutations

from labkit.authoring import (
    Adversary,
    Attack,
    Exercise,
    Measure,
    Nemesis,
    Part,
    Process,
    Scenario,
    SystemModel,
    Until,
    scenario,
)
from labkit.protocols.bully.invariants import highest_leads

from .diagnose import DELAY, astray
from .rules import (
    MESSAGES,
    SETTLE,
    WINDOW,
    election_messages,
    few_probes,
    no_usurpation,
    valid_leader,
)

FAST = 0.001  # seconds: the shortest delay of a message
STABLE = SETTLE + 0.3  # seconds for which a scenario waits after a fault


@dataclass(frozen=True, kw_only=True)
class Churn(Nemesis):
    """Nodes crash and restart during elections.

    Unlike with `Crashes`, those that are down at the end stay down.
    """

    kinds = ("crash",)

    def describe(self) -> str:
        return (
            "Any number of nodes may crash, even in the middle of a handler, and restart at any "
            "time or never."
        )

    def run(self, a: Attack) -> Process:
        s = a.s
        rng = a.rng
        while True:
            running = s.running()
            down = sorted(s.lost)
            victim = rng.choice([*running[-1:], *down[-1:], rng.choice(a.nodes)])
            if rng.random() < a.aim:
                message = yield Until(
                    s.sends(rng.choice(["Election", "Answer", "Coordinator", "Pong"])), 0.3
                )
                victim = rng.choice([victim, message.sender]) if message else victim
                yield rng.choice([0.0, rng.uniform(0, 3 * DELAY)])
            else:
                yield rng.expovariate(1 / a.pace)
            if victim in s.lost or rng.random() < 0.15:
                s.lost.discard(victim)
                s.restart(victim)
                continue
            s.lost.add(victim)
            if rng.random() < 0.3:
                s.crash_at(victim, "send", rng.randint(1, 5), 0.2)
                yield Until(lambda victim=victim: not s.cluster.up(victim), 0.201)  # type: ignore[misc]
            if s.cluster.up(victim):
                s.crash(victim)


MODEL = SystemModel(
    clusters=(2, 3, 3, 4, 4, 5, 5, 7),
    faults=(Churn(),),
    latency=(FAST, DELAY),
    assumptions=(
        "Messages may be reordered. A message that arrives while its receiver is down is lost.",
        "Clocks are accurate, and handlers run instantaneously.",
        no_usurpation.statement,
        valid_leader.statement,
        f"From {SETTLE:g} s after the last crash or restart, every node must follow the highest "
        f"running node, and the cluster may send at most {MESSAGES} messages per follower in any "
        f"{WINDOW:g} s.",
    ),
)


def vary_links(s: Scenario) -> None:
    """Give the links delays within the model's bounds, often the extreme ones."""
    s.cluster.link(latency=s.random.choice([(FAST, DELAY), DELAY, 0.010]))
    if s.random.random() < 0.5:
        s.cluster.link(s.random.choice(s.nodes()), latency=s.random.choice([FAST, (FAST, DELAY)]))


def crash_the_highest(s: Scenario) -> None:
    s.crash(*s.running()[-1:])


@scenario
def boot(s: Scenario) -> None:
    """Some nodes are down from the start. Then all restart, except the highest."""
    vary_links(s)
    s.crash(*s.others()[: s.random.randint(0, 3)])
    s.wait(STABLE)
    *others, highest = s.nodes()
    s.crash(highest)
    s.restart(*others)
    s.wait(STABLE)


@scenario
def crashes(s: Scenario) -> None:
    """Three leaders crash, one after another."""
    vary_links(s)
    for _ in range(3):
        s.wait(STABLE, STABLE + 0.2)
        crash_the_highest(s)
    s.wait(STABLE)


@scenario
def during(s: Scenario) -> None:
    """The leader crashes, and so does its successor while it is being elected; sometimes the next
    one too.
    """
    vary_links(s)
    s.wait(STABLE, STABLE + 0.2)
    crash_the_highest(s)
    aimed = s.random.random() < 0.7
    for node in s.running()[::-1][: s.random.choice([1, 2])]:
        if aimed:
            s.crash_at(node, "send", s.random.randint(1, 8))
        else:
            s.wait(0, 0.25)
            s.crash(node)
    s.wait(STABLE + 0.5)


@scenario
def returns(s: Scenario) -> None:
    """Nodes crash and restart, above all the highest.

    In two runs out of five it restarts just as its successor wins, so that the older announcement
    arrives last.
    """
    *_, successor, highest = s.nodes()
    vary_links(s)
    s.wait(STABLE)
    # the highest may or may not wait to win
    if kind := {1: "Coordinator", 3: "Election"}.get(s.cluster.seed % 5):
        s.cluster.link(latency=DELAY)
        s.cluster.link(highest, latency=FAST)
        s.crash(highest)
        s.wait_until(s.sends(kind, lambda message: message.sender == successor), STABLE)
        s.wait(0.002)
    else:
        for _ in range(s.random.randint(2, 5)):
            node = s.random.choice([highest, s.others()[0]])
            (s.crash if s.cluster.up(node) else s.restart)(node)
            s.wait(s.random.choice([s.random.uniform(0, 0.3), STABLE]))
    if not s.cluster.up(highest):
        s.restart(highest)
    s.wait(STABLE)


@scenario
def seven(s: Scenario) -> None:
    """The leader of seven nodes crashes twice."""
    vary_links(s)
    for _ in range(2):
        s.wait(STABLE, STABLE + 0.2)
        crash_the_highest(s)
    s.wait(STABLE)


@scenario
def adversary(s: Scenario) -> None:
    vary_links(s)
    for ends in permutations(s.nodes()[-4:], 2) if s.random.random() < 0.5 else ():
        s.cluster.link(*ends, one_way=True, latency=s.random.choice([FAST, DELAY]))
    s.wait(s.random.choice([0.0, 0.3]))
    churn = s.spawn(*MODEL.nemeses(s, s.now + 1.5)) if not s.cluster.scripted else []
    s.wait(0.1, 1.5)
    s.stop(churn)  # no repair: the links keep their delays
    s.wait(STABLE + s.random.choice([0.0] * 9 + [2.0]))


RULES = (valid_leader, no_usurpation, highest_leads(SETTLE, astray), few_probes)
COST = Measure(
    "messages for elections", "messages", election_messages, reference=145.0, full=2.1, none=5.0
)

exercise = Exercise(
    "The bully algorithm",
    ("Bully",),
    (
        Part("highest", "All nodes agree on the highest running node", 1.5, boot, RULES),
        Part("crash", "A crashed leader is detected and replaced", 1.5, crashes, RULES),
        Part(
            "during",
            "A crash during an election does not block any node",
            1.5,
            during,
            RULES,
            runs=16,
        ),
        Part(
            "return",
            "A restarted node rejoins, and the highest node takes over",
            1.5,
            returns,
            RULES,
            runs=20,
        ),
        Part(
            "messages",
            "An election takes few messages",
            1.5,
            seven,
            RULES,
            size=7,
            measure=COST,
            runs=12,
        ),
        Adversary(2.5, MODEL, adversary, RULES, runs=2400, strict_runs=80),
    ),
)
