"""Checks for the lab on vector clocks and causal broadcast.

Each member of the chat has a client that types its texts.

Sources: Fidge 1988; Mattern 1989; Birman, Schiper and Stephenson 1991.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial

from labkit import Cluster
from labkit.authoring import (
    REPEATED_ATTACKS,
    Activity,
    Adversary,
    Assumptions,
    Attack,
    Delays,
    Duplicates,
    Envelope,
    Exercise,
    Nemesis,
    Part,
    Range,
    Scenario,
    SystemModel,
    Until,
    attack_models,
    is_long,
    is_wide,
)

from .rules import (
    COMPARISON_TIME,
    DELIVERY_TIME,
    all_shown,
    causal_order,
    exact_stamps,
    local_delivery,
    right_comparisons,
    shown_once,
    valid_screen,
)

LATENCY = (0.005, 0.1)
TEXTS_PER_MEMBER = 5
CHAT_DURATION = 2.5  # seconds within which each client types its texts
MAX_PAUSE = 1.0  # seconds for which a member may pause
DRAIN_TIME = 1.0  # seconds after a repair in which delayed messages arrive
SAY_TIMEOUT = 0.01  # seconds; a Say has no reply, so its client soon stops waiting
RESTART_PROBABILITY = 0.8  # the other interruptions are pauses
# Seconds for which one message is held back, and how many texts follow it meanwhile. Both exceed
# what a program might set as the limit of a buffer, or of its memory of duplicates.
LONG_DELAY = 35.0
BACKLOG = 36
WIDE_TEXTS = Range(5, 40)  # of all members together, during one attack of a wide run


@dataclass(frozen=True, kw_only=True)
class Interruptions(Nemesis):
    """Members restart or pause.

    A single nemesis injects both faults, so that they never overlap: a restart would lose the
    messages that a paused member has queued.
    """

    kinds = ("crash", "pause")

    def describe(self) -> str:
        return (
            "Between two handlers, a member may restart instantly with its disk intact, or pause "
            f"for up to {MAX_PAUSE:g} s."
        )

    def run(self, attack: Attack) -> Activity:
        while True:
            victim = attack.victim((yield from attack.moment()))
            if attack.rng.random() < RESTART_PROBABILITY:
                attack.s.restart(victim)
            else:
                attack.s.cluster.pause(victim)
                yield attack.duration(MAX_PAUSE)
                attack.s.cluster.resume(victim)
            yield 0.001


MODEL = SystemModel(
    clusters=(2, 3, 3, 3, 4, 4, 5),
    faults=(Interruptions(), Delays(), Duplicates()),
    latency=LATENCY,
    epoch=("shown",),
    assumptions=Assumptions(
        network="No message is ever lost, not even in a restart.",
        workload="No two texts are the same.",
        adversary=(
            f"During one attack, the members type up to {WIDE_TEXTS.high} texts in all.",
            REPEATED_ATTACKS,
        ),
    ),
)


def typist(s: Scenario, member: str, text_count: int, seconds: float, typed: int) -> Activity:
    """Type `text_count` texts within `seconds`, each after a pause or in answer to a message.

    Their numbers follow those of the `typed` earlier ones.
    """
    rng = s.rng(member)
    client = f"c{member[1:]}"
    seconds_per_text = seconds / text_count  # the three waits for one text add up to at most this
    for number in range(typed + 1, typed + text_count + 1):
        yield rng.choice([0.0, rng.uniform(0, 0.4 * seconds_per_text)])
        yield Until(s.changes("shown", among=[member]), rng.uniform(0, 0.55 * seconds_per_text))
        # One text is empty, which catches a program that ignores a falsy text.
        text = "" if (member, number) == ("n2", 2) else f"{member}.{number}"
        yield s.invoke(client, member, "Say", text=text, timeout=0.05 * seconds_per_text)


def start_typists(
    s: Scenario, texts: int = TEXTS_PER_MEMBER, seconds: float = CHAT_DURATION, typed: int = 0
) -> list[Activity]:
    return s.spawn(*(typist(s, member, texts, seconds, typed) for member in s.nodes()))


def finish(s: Scenario, typists: list[Activity]) -> None:
    """Let the typists finish, repair the network, and wait until every text must be shown."""
    s.join(
        typists, CHAT_DURATION + 0.1, expecting="the clients, who wait for no reply, finish typing"
    )
    s.repair()
    s.wait(DRAIN_TIME + DELIVERY_TIME)


def late_question(s: Scenario) -> None:
    """Deliver an answer to one member long before the question that it answers.

    The gap is so long that a program cannot get the order right by waiting for a fixed time.
    """
    asker, answerer, reader = s.others()[:3]
    s.cluster.link(asker, reader, one_way=True, clog=True)
    for member, text in ((asker, "question"), (answerer, "answer")):
        s.invoke(s.idle_client(), member, "Say", text=text, timeout=SAY_TIMEOUT)
        s.wait(DELIVERY_TIME + 0.5)
    finish(s, [])


def long_backlog(s: Scenario, copy: bool) -> None:
    """Deliver a text to one member much later than the many texts that follow it.

    With `copy`, the text arrives in time, and a copy of it arrives that late.
    """
    author, other, reader = s.others()[:3]

    def is_for_reader(message: Envelope) -> bool:
        return message.receiver == reader and message.sender != reader and message.contains("first")

    sent = s.sends(where=is_for_reader)
    s.invoke(s.idle_client(), author, "Say", text="first", timeout=SAY_TIMEOUT)
    if message := s.wait_until(sent, DELIVERY_TIME, may_time_out="`all_shown` explains that"):
        if copy:
            s.duplicate(message, LONG_DELAY)
        else:
            s.delay(message, LONG_DELAY)

    for number in range(BACKLOG):
        # Only one text follows at once, so that the long wait takes few steps in any design.
        s.wait(LONG_DELAY - 3.0 if number == 1 else 0.05)
        member = other if number % 6 == 5 else author
        s.invoke(s.idle_client(), member, "Say", text=f"more.{number}", timeout=SAY_TIMEOUT)
    s.wait(2.0 + DELIVERY_TIME)


def ask_comparisons(s: Scenario, count: int) -> None:
    """Ask members to compare pairs of timestamps, which are equal, ordered or unrelated.

    The entries of a timestamp come in random order.
    """
    rng = s.random
    for _ in range(count):
        base = rng.choice([0, 0, 8])  # with a base of 8, some entries have two digits
        stamp = {id: base + rng.randint(0, 3) for id in s.others()}
        later_stamp = {id: stamp[id] + rng.choice([0, 0, 1, 2]) for id in s.others()}
        equal_stamp = {id: stamp[id] for id in later_stamp}
        unrelated_stamp = {id: base + rng.randint(0, 3) for id in later_stamp}
        pair = [stamp, rng.choice([equal_stamp, later_stamp, unrelated_stamp])]
        first, second = rng.sample(pair, 2)
        s.call(s.idle_client(), s.others()[0], "Compare", one=first, other=second)
    s.wait(COMPARISON_TIME + 0.1)


def chat(cluster: Cluster) -> None:
    """Each member's client types five texts within 2.5 s. The notebook uses this."""
    s = Scenario(cluster, "chat")
    start_typists(s)
    s.wait(CHAT_DURATION)


def in_step(s: Scenario) -> None:
    """All messages take equally long, so none has to wait for its causes."""
    finish(s, start_typists(s))


def questions(s: Scenario) -> None:
    """Members compare timestamps, without any chat. The first pair can be compared at a glance."""
    first, second, *_ = s.nodes()
    zeros = dict.fromkeys(s.nodes(), 0)
    s.call(s.idle_client(), first, "Compare", one=zeros | {first: 1}, other=zeros | {second: 2})
    ask_comparisons(s, count=16)


def overtaking(s: Scenario) -> None:
    """Messages overtake each other, and one link is much slower than the rest.

    A question is also held back, or in one run of four a text with many successors. The first run
    begins with the question, so that a learner can follow its failure in a picture.
    """
    begins_with_question = s.draw(begins_with_question=(True, False, False, False))
    if begins_with_question:
        late_question(s)
    s.cluster.link(latency=(0.005, s.random.choice([0.1, 0.4])), clients=False)
    sender, receiver = s.others()[:2]
    s.cluster.link(sender, receiver, one_way=True, latency=(0.4, 0.8))
    finish(s, start_typists(s))
    if s.draw(has_backlog=(False, False, False, True)):
        long_backlog(s, copy=False)
    elif not begins_with_question:
        late_question(s)


def duplicates(s: Scenario) -> None:
    """Messages are duplicated, one link holds them back for a while, and one member joins late.

    In one run of four, another copy arrives very late.
    """
    s.cluster.link(latency=(0.005, 0.3), duplicate=s.random.choice([0.1, 0.4]), clients=False)
    sender, receiver = s.others()[:2]
    s.cluster.link(sender, receiver, one_way=True, clog=True)
    latecomer = s.others()[0]
    s.cluster.pause(latecomer)

    typists = start_typists(s)
    s.wait(0.3, MAX_PAUSE)
    s.cluster.resume(latecomer)
    s.wait(0.1, 0.6)
    s.cluster.heal()
    finish(s, typists)
    if s.draw(has_backlog=(False, False, False, True)):
        long_backlog(s, copy=True)


def restarts(s: Scenario) -> None:
    """Members restart while messages wait."""
    s.cluster.link(latency=(0.005, 0.6), clients=False)
    typists = start_typists(s)
    for _ in range(5):
        s.wait(0.1, 0.4)
        s.restart(s.others()[0])
    finish(s, typists)


def adversary(s: Scenario) -> None:
    """Random faults strike during a chat.

    Afterwards all members may restart, and each may send one more text.
    """
    if s.random.random() < 0.5:
        sender, receiver = s.others()[:2]
        s.cluster.link(sender, receiver, one_way=True, latency=(0.005, 0.8))

    duration = 1.5
    if is_wide(s):
        texts = s.draw(texts=WIDE_TEXTS) // len(s.nodes())
    else:
        max_texts = 24 // len(s.nodes())  # a limit on the total keeps the run short
        texts = s.random.choice([2, 4, max_texts])
    for number, model in enumerate(attack_models(s, MODEL)):
        if number > 0:
            s.wait(DRAIN_TIME + DELIVERY_TIME)
        typists = start_typists(s, texts, duration, typed=number * texts)
        s.attack(model, duration)
        s.stop(typists)
    s.wait(0.01)

    if not is_long(s) and s.random.random() < 0.3:
        s.restart(*s.nodes())
    # Further texts test the clocks, but could also release a message that is wrongly stuck. So
    # only half of the runs have them.
    if s.random.random() < 0.5:
        for member in s.nodes():
            s.invoke(s.idle_client(), member, "Say", text=f"{member}.last", timeout=SAY_TIMEOUT)
    s.wait(DRAIN_TIME + DELIVERY_TIME)
    ask_comparisons(s, count=1)


CHAT_RULES = (valid_screen, local_delivery, all_shown)
CAUSAL_RULES = (*CHAT_RULES, shown_once, causal_order)
part = partial(Part, size=4, latency=LATENCY)

exercise = Exercise(
    title="Vector clocks and causal broadcast",
    nodes=("Member",),
    stages={
        "a clock that stands still": ("stamps",),
        "messages that are concurrent": ("compare",),
        "an answer before its question": ("causes", "once"),
        "a member that restarts": ("restart",),
    },
    skippable=(1, 2),
    parts=(
        part(
            "stamps",
            "Every message carries an exact vector timestamp",
            points=1.5,
            scenario=in_step,
            rules=(*CHAT_RULES, exact_stamps),
            latency=0.02,
        ),
        part(
            "compare",
            "Timestamps are compared: before, after or concurrent",
            points=1.5,
            scenario=questions,
            rules=(right_comparisons,),
        ),
        part(
            "causes",
            "No message is shown before its causes",
            points=1.5,
            scenario=overtaking,
            rules=(*CHAT_RULES, causal_order),
        ),
        part(
            "once",
            "Every message is eventually shown, and only once",
            points=1.5,
            scenario=duplicates,
            rules=CAUSAL_RULES,
        ),
        part(
            "restart",
            "All of this holds across restarts",
            points=1.5,
            scenario=restarts,
            rules=(*CAUSAL_RULES, exact_stamps),
        ),
        Adversary(
            points=2.5,
            model=MODEL,
            workload=adversary,
            rules=(*CAUSAL_RULES, exact_stamps, right_comparisons),
            runs=280,
            strict_runs=21,
        ),
    ),
    protocol="causal_delivery",
)
