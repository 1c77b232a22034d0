"""Checks for the failure detector lab: completeness and accuracy (Chandra and Toueg 1996, section
2.4), and constant load per member, indirect probes and incarnation numbers (Das, Gupta and Motivala
2002).

Any messages are allowed.
"""

from __future__ import annotations

from labkit.authoring import (
    Adversary,
    Crashes,
    Delays,
    Exercise,
    Measure,
    MessageLoss,
    NodeLoss,
    Part,
    Partitions,
    Scenario,
    SystemModel,
    scenario,
)
from labkit.protocols.failure_detector.invariants import completeness, eventual_accuracy, suspects

from .rules import (
    LONGEST,
    accuracy,
    detected,
    detection_time,
    few_mistakes,
    load,
    mistakes,
    shows_suspects,
    still_suspected,
    unnoticed,
    withdrawn,
)

LATENCY = (0.005, LONGEST)
SOON = 6.0  # seconds in which every node must suspect a crashed one
QUICK = 3.0  # the same in the part "slow", before the network stalls
PATIENT = 25.0  # the same while it keeps stalling
SLOW = 6.0  # when the stalls begin
STALLS = 4  # after so many, a detector must have adapted
ATTACK = 8.0  # seconds for which the adversary injects faults, at most
# seconds in which a detector must be right after that, however much its timeouts have grown
EVENTUALLY = 60.0
WATCH = 4.0  # seconds for which the adversary then watches it

MODEL = SystemModel(
    clusters=(3, 4, 4, 5, 6, 8),
    faults=(
        Crashes(downtime=(0.0, 6.0)),
        NodeLoss(at_most=2),
        Partitions(),
        MessageLoss(),
        Delays(),
    ),
    latency=LATENCY,
    epoch=("suspects",),
    assumptions=(
        accuracy.statement,
        f"The adversary's faults last for at most {ATTACK:g} s. From {EVENTUALLY:g} s after they "
        "end, every running node must suspect exactly the nodes that are down.",
        "The other parts use their own cluster sizes and set tighter bounds for the faults that "
        "they inject.",
    ),
)


@scenario
def dead(s: Scenario) -> None:
    """Two members of six crash. The network is healthy."""
    for victim in s.others()[:2]:
        s.wait(2.0, 4.0)
        s.crash(victim)
    s.wait(SOON + 1)


@scenario
def slow(s: Scenario) -> None:
    """A member crashes.

    Then the network keeps stalling: nothing arrives for some seconds, and then everything does.
    Much later, another member crashes.
    """
    first, second = s.others()[:2]
    s.wait(2.0, 2.5)
    s.crash(first)
    s.wait(SLOW - s.now)
    stall = s.random.choice([4.0, 5.0, 6.0])
    for number in range(STALLS + 4 + int(PATIENT // stall)):
        if number == STALLS + 3:
            s.crash(second)
        s.cluster.link(clog=True)
        s.wait(stall)
        s.cluster.link(clog=False)
        s.wait(0.5)


@scenario
def few(s: Scenario) -> None:
    """Two members of twenty crash. One message in twenty is lost."""
    s.cluster.link(loss=0.05)
    s.wait(6.0, 8.0)
    s.crash(*s.others()[:2])
    s.wait(16.0 - s.now)


@scenario
def link(s: Scenario) -> None:
    """One link is cut, in one direction or in both.

    Later a member crashes, which may be at one end of that link.
    """
    one, other, third = s.others()[:3]
    s.wait(1.0, 3.0)
    s.cluster.link(one, other, cut=True, one_way=s.random.random() < 0.5)
    s.wait(12.0 - s.now)
    s.crash(s.random.choice([one, third]))
    s.wait(SOON + 1)


@scenario
def back(s: Scenario) -> None:
    """A member crashes, restarts and crashes again; another restarts at once.

    What is sent on one link while the first is down arrives twelve seconds late.
    """
    victim, one, other, quick = s.others()[:4]
    s.wait(2.5, 3.5)
    s.cluster.link(one, other, latency=12.0, one_way=True)
    s.crash(victim)
    s.wait(12.0 - s.now)
    s.cluster.link(one, other, latency=None, one_way=True)
    s.restart(victim)
    s.wait(8.0, 9.0)
    s.restart(quick)
    s.wait(24.0 - s.now)
    s.crash(victim)
    s.wait(SOON + 1)


def converge(s: Scenario) -> None:
    """Run until every node has been right for `WATCH` seconds, or until it should have been."""
    end = s.now + EVENTUALLY + WATCH

    def right() -> bool:
        running = s.running()
        down = sorted(id for id in s.nodes() if id not in running)
        return all(suspects(s.state(id)) == down for id in running)

    while s.now < end and (s.wait_until(s.changes("suspects"), WATCH) or not right()):
        pass


@scenario
def adversary(s: Scenario) -> None:
    """An attack, or else only crashes.

    Afterwards a member may crash, to show that all are still being watched.
    """
    if s.random.random() < 0.85:
        s.attack(MODEL, s.random.choice([ATTACK / 2, ATTACK]))
    else:
        s.wait(0.0, 3.0)
        s.crash(s.others()[0])
    if s.random.random() < 0.5:
        s.wait(0.0, 2.0)
        s.crash(*s.others(among=s.running())[: len(s.running()) > 2])
    converge(s)


CRASHES = (shows_suspects, detected(SOON))
ADAPTS = few_mistakes(
    2,
    "The stalls all have the same length. By how much do you increase the timeout after a false "
    "suspicion?",
    STALLS,
)
ASKS_OTHERS = few_mistakes(
    2, "Only one link is cut. Do you ask other members before you suspect one?"
)
NEWEST_WINS = few_mistakes(
    3, "One link delays messages. How does a node tell which of two reports is newer?"
)
SLOW_RULES = (
    shows_suspects,
    detected(QUICK, until=SLOW),
    ADAPTS,
    withdrawn(12.0),
    detected(PATIENT),
)
EVENTUAL = (completeness(EVENTUALLY, unnoticed), eventual_accuracy(EVENTUALLY, still_suspected))

exercise = Exercise(
    "A failure detector",
    ("Detector",),
    (
        Part(
            "dead",
            "Every member soon suspects a crashed member, and no one else",
            1.5,
            dead,
            (*CRASHES, accuracy),
            size=6,
            latency=LATENCY,
            runs=8,
            measure=Measure(
                "time to detect a crash", "s", detection_time, reference=0.7, full=2.0, none=5.0
            ),
        ),
        Part(
            "slow",
            "When the network slows down, false suspicions eventually stop",
            1.5,
            slow,
            SLOW_RULES,
            latency=LATENCY,
            measure=Measure("mistakes", "mistakes", mistakes, reference=12.2, full=4.0, none=12.0),
        ),
        Part(
            "few",
            "Few messages, even in a group of twenty",
            1.5,
            few,
            (*CRASHES, withdrawn(3.0)),
            size=20,
            latency=LATENCY,
            measure=Measure(
                "messages per member per second",
                "messages",
                load,
                reference=7.5,
                full=1.25,
                none=3.0,
            ),
        ),
        Part(
            "link",
            "One faulty link causes no false suspicion",
            1.5,
            link,
            (*CRASHES, withdrawn(3.0), ASKS_OTHERS),
            size=6,
            latency=LATENCY,
        ),
        Part(
            "back",
            "A restarted member is trusted again, despite stale messages",
            1.5,
            back,
            # the same size as "slow"
            (*CRASHES, withdrawn(3.0), NEWEST_WINS),
            size=5,
            latency=LATENCY,
        ),
        Adversary(
            2.5, MODEL, adversary, (shows_suspects, accuracy, *EVENTUAL), runs=650, strict_runs=23
        ),
    ),
)
