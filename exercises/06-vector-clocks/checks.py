"""Checks for the lab on vector clocks (Fidge 1988; Mattern 1989) and causal broadcast (Birman,
Schiper and Stephenson 1991, section 5.1).

Each member of the chat has a client that types its texts.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial

from labkit.authoring import (
    Adversary,
    Attack,
    Delays,
    Duplicates,
    Exercise,
    Nemesis,
    Part,
    Process,
    Scenario,
    SystemModel,
    Until,
    scenario,
)

from .rules import (
    WITHIN,
    all_shown,
    causal_order,
    exact_stamps,
    right_comparisons,
    said_at_once,
    shown_once,
    valid_screen,
)

LATENCY = (0.005, 0.1)
TEXTS = 5  # that each client types
TALK = 2.5  # seconds in which it does
PAUSE = 1.0  # seconds for which a member may pause
DRAIN = 1.0  # seconds after a repair in which delayed messages arrive


@dataclass(frozen=True, kw_only=True)
class Interruptions(Nemesis):
    """Members restart or pause.

    One process does both, because a restart would lose what a paused member has queued.
    """

    kinds = ("crash", "pause")

    def describe(self) -> str:
        return (
            "Between two handlers, a member may restart instantly with its disk intact, or pause "
            f"for up to {PAUSE:g} s. No message is lost."
        )

    def run(self, a: Attack) -> Process:
        while True:
            victim = a.victim((yield from a.moment()))
            if a.rng.random() < 0.8:
                a.s.restart(victim)
            else:
                a.s.cluster.pause(victim)
                yield a.duration(PAUSE)
                a.s.cluster.resume(victim)
            yield 0.001


MODEL = SystemModel(
    clusters=(2, 3, 3, 3, 4, 4, 5),
    faults=(Interruptions(), Delays(), Duplicates()),
    latency=LATENCY,
    epoch=("shown",),
    assumptions=(
        "No two texts are the same. A member shows its own text as soon as it is typed.",
        f"Once the faults end, every text must be on every screen within {WITHIN:g} s.",
    ),
)


def typist(s: Scenario, member: str, texts: int, seconds: float) -> Process:
    """Type texts within `seconds`: each after a while, or in answer to something new on the screen."""
    rng = s.rng(member)
    pace = seconds / texts
    for number in range(1, texts + 1):
        yield rng.choice([0.0, rng.uniform(0, 0.4 * pace)])
        yield Until(s.changes("shown", among=[member]), rng.uniform(0, 0.55 * pace))
        text = "" if (member, number) == ("n2", 2) else f"{member}.{number}"
        # a Say has no reply
        yield s.invoke(f"c{member[1:]}", member, "Say", text=text, timeout=0.05 * pace)


def start_typists(s: Scenario, texts: int = TEXTS, seconds: float = TALK) -> list[Process]:
    return s.spawn(*(typist(s, member, texts, seconds) for member in s.nodes()))


def finish(s: Scenario, typists: list[Process]) -> None:
    s.join(typists, TALK)
    s.repair()
    s.wait(DRAIN + WITHIN)


def late_question(s: Scenario) -> None:
    """One member gets an answer long before its question: too long to wait it out with a timer."""
    asker, answerer, reader = s.others()[:3]
    s.cluster.link(asker, reader, one_way=True, clog=True)
    for member, text in ((asker, "question"), (answerer, "answer")):
        s.invoke(s.idle_client(), member, "Say", text=text, timeout=0.01)
        s.wait(WITHIN + 0.5)
    finish(s, [])


def compare(s: Scenario, questions: int) -> None:
    """Ask how pairs of stamps relate: equal ones, ordered ones, and any.

    Their entries come in any order.
    """
    rng = s.random
    for _ in range(questions):
        base = rng.choice([0, 0, 8])
        one = {id: base + rng.randint(0, 3) for id in s.others()}
        later = {id: one[id] + rng.choice([0, 0, 1, 2]) for id in s.others()}
        other = rng.choice(
            [{id: one[id] for id in later}, later, {id: base + rng.randint(0, 3) for id in later}]
        )
        one, other = rng.sample([one, other], 2)
        s.call(s.idle_client(), s.others()[0], "Compare", one=one, other=other)
    s.wait(0.6)


@scenario
def chat(s: Scenario) -> None:
    """Each member's client types five texts within 2.5 s. The notebook uses this."""
    start_typists(s)
    s.wait(TALK)


@scenario
def in_step(s: Scenario) -> None:
    """All messages take equally long, so none has to wait for its causes."""
    finish(s, start_typists(s))


@scenario
def questions(s: Scenario) -> None:
    compare(s, 16)


@scenario
def overtaking(s: Scenario) -> None:
    """Messages overtake each other, and one link is much slower than the rest.

    Then a question is held back.
    """
    s.cluster.link(latency=(0.005, s.random.choice([0.1, 0.4])), clients=False)
    s.cluster.link(*s.others()[:2], one_way=True, latency=(0.4, 0.8))
    finish(s, start_typists(s))
    late_question(s)


@scenario
def duplicates(s: Scenario) -> None:
    """Messages are duplicated, one link holds them back for a while, and one member joins late."""
    s.cluster.link(latency=(0.005, 0.3), duplicate=s.random.choice([0.1, 0.4]), clients=False)
    s.cluster.link(*s.others()[:2], one_way=True, clog=True)
    s.cluster.pause(late := s.others()[0])
    typists = start_typists(s)
    s.wait(0.3, PAUSE)
    s.cluster.resume(late)
    s.wait(0.1, 0.6)
    s.cluster.heal()
    finish(s, typists)


@scenario
def restarts(s: Scenario) -> None:
    """Members restart while messages wait."""
    s.cluster.link(latency=(0.005, 0.6), clients=False)
    typists = start_typists(s)
    for _ in range(5):
        s.wait(0.1, 0.4)
        s.restart(s.others()[0])
    finish(s, typists)


@scenario
def adversary(s: Scenario) -> None:
    """An attack during a chat. Afterwards all members may restart, and each says one more text."""
    if s.random.random() < 0.5:
        s.cluster.link(*s.others()[:2], one_way=True, latency=(0.005, 0.8))
    start_typists(s, s.random.choice([2, 4, 24 // len(s.nodes())]), 1.5)
    s.attack(MODEL, 1.5)
    s.wait(0.01)
    if s.random.random() < 0.3:
        s.restart(*s.nodes())
    if s.random.random() < 0.5:  # otherwise no later message can release one that is stuck
        for member in s.nodes():
            s.invoke(s.idle_client(), member, "Say", text=f"{member}.last", timeout=0.01)
    s.wait(DRAIN + WITHIN)
    compare(s, 1)


CHAT = (valid_screen, said_at_once, all_shown)
CAUSAL = (*CHAT, shown_once, causal_order)
part = partial(Part, size=4, latency=LATENCY)

exercise = Exercise(
    "Vector clocks and causal broadcast",
    ("Member",),
    (
        part(
            "stamps",
            "Every message carries an exact vector timestamp",
            1.5,
            in_step,
            (*CHAT, exact_stamps),
            latency=0.02,
        ),
        part(
            "compare",
            "Timestamps are compared: before, after or concurrent",
            1.5,
            questions,
            (right_comparisons,),
        ),
        part(
            "causes",
            "No message is shown before its causes",
            1.5,
            overtaking,
            (*CHAT, causal_order),
        ),
        part("once", "Every message is eventually shown, and only once", 1.5, duplicates, CAUSAL),
        part(
            "restart", "All of this holds across restarts", 1.5, restarts, (*CAUSAL, exact_stamps)
        ),
        Adversary(
            2.5,
            MODEL,
            adversary,
            (*CAUSAL, exact_stamps, right_comparisons),
            runs=800,
            strict_runs=28,
        ),
    ),
)
