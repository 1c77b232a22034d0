"""Checks for the tasks of the unit "Broadcast protocols".

The tasks: reliable broadcast, an attack on FIFO broadcast, and Lamport's total order.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable
from itertools import pairwise, permutations
from typing import Any

from labkit import Cluster, Message, Trace
from labkit.authoring import (
    Adversary,
    Amount,
    Envelope,
    Evidence,
    Past,
    Repair,
    Rule,
    Scenario,
    Step,
    StepCheck,
    SystemModel,
    Violation,
    cite,
    describe_step,
)

from .animations import CONFUSION
from .flat_battery import describe_chat

PHONES = ("ann", "bob", "cleo", "dan", "eve")
# The members of other groups, which are as large as `OTHER_SIZES` says.
# Joined into one text, post 1 of "zoe1" and post 11 of "zoe" have the same name.
OTHER_PHONES = ("zoe1", "zoe", "max", "mia", "kim", "kai", "uma", "lou")
OTHER_SIZES = (2, 3, 6, 8)
CROWD = tuple(f"n{number}" for number in range(1, 25))  # too many to relay to only a few of them
SLOW_LATENCY = 2.0  # seconds
SLOWEST_LATENCY = 100.0
FORTY_DAYS = 40 * 86_400.0  # longer than any timeout that a learner is likely to choose
SETTLE_TIME = 10 * SLOW_LATENCY  # enough for a post to pass through every phone
LONGEST_ATTACK = 1e6  # seconds. Idle time costs nothing, and a learner may choose a huge delay.
# Relaying needs one copy on each link. Far more means that the copies multiply without end.
MAX_COPIES_PER_LINK = 10
# Such a run is ended here, so that its verdict comes at once. A correct one has about 200 events.
FLOOD_EVENTS = 3000
COPIES_PER_CHAT = 250  # about as many as the posts of a busy chat need, whatever the group's size
MONOLOGUE_POSTS = 270  # more than a small table, or a byte, can tell apart
BACKLOG_POSTS = 110  # that wait for one slow post


def post(s: Scenario, phone: str, text: str) -> None:
    """Type a text on a phone, without waiting."""
    s.invoke(s.idle_client(), phone, "Typed", text=text)


def _typed_texts(past: Past, *phones: str) -> Counter[str]:
    """Count how often each text has been typed on these phones."""
    return Counter(call.request["text"] for call in past.calls if call.node in phones)


def _times(count: int) -> str:
    return {1: "once", 2: "twice"}.get(count, f"{count} times")


def _groups(story: tuple[str, ...], program: str, *more: tuple[str, ...]) -> SystemModel:
    """Return a model in which about half of the runs have the story's group."""
    groups = [story] * len(OTHER_SIZES) + [OTHER_PHONES[:size] for size in OTHER_SIZES] + [*more]
    return SystemModel(clusters=tuple(dict.fromkeys(group, program) for group in groups))


def _story_first(model: SystemModel, run_count: int) -> list[int]:
    return sorted(range(run_count), key=lambda seed: model.layout_of(seed) != model.clusters[0])


def any_chat(s: Scenario) -> None:
    if tuple(s.nodes()) == PHONES:
        flat_batteries(s)
    elif tuple(s.nodes()) == CROWD:
        two_survivors(s)
    else:
        busy_chat(s)


def two_survivors(s: Scenario) -> None:
    """In a large group, the author reaches only one phone, which must tell the other survivor."""
    author, _first_receiver, *others = CROWD
    s.crash(*s.others(among=others)[1:])
    s.crash_at(author, "send")
    post(s, author, "Come at 7")
    s.wait(SETTLE_TIME)


def _delay_one_copy(s: Scenario) -> None:
    """Let a copy take forty days. The phones pause meanwhile, in case their timers repeat."""
    if copies := s.in_flight("Post"):
        s.delay(s.random.choice(copies), FORTY_DAYS + SLOWEST_LATENCY)
    s.wait(SETTLE_TIME)
    s.pause(*s.nodes(), seconds=FORTY_DAYS)


def busy_chat(s: Scenario) -> None:
    """Many posts overtake each other. Then any number of phones crash, at once or in mid-send."""
    phones = s.nodes()
    authors = s.random.choices(phones, k=COPIES_PER_CHAT // len(phones) ** 2)
    longest_delay = s.random.choice([SLOW_LATENCY, SLOWEST_LATENCY])
    if len(phones) == 2 and s.draw(is_monologue=(True,) + (False,) * 13):
        authors = authors[:1] * MONOLOGUE_POSTS
        longest_delay = SLOWEST_LATENCY
    s.cluster.link(latency=(0.01, longest_delay), clients=False)
    settle_time = 2 * len(phones) * SLOWEST_LATENCY
    for author in authors:
        post(s, author, s.random.choice(["OK", "No", ""]))
        s.wait(0.05)
    _delay_one_copy(s)
    s.wait(settle_time)

    crash_count = s.random.choice([len(phones) - 2, s.random.randrange(len(phones))])
    for victim in s.others()[:crash_count]:
        if s.random.random() < 0.3:
            s.crash(victim)
        else:
            s.crash_at(victim, "send", count=s.random.randrange(1, len(phones)), within=settle_time)
    for author in s.running():
        post(s, author, f"Goodbye from {author}")
    s.wait(settle_time)


def flat_batteries(s: Scenario) -> None:
    """Either equal texts overtake each other, or up to three phones crash while they send."""
    crash_count, author = s.draw(crash_count=range(4), author=PHONES)
    others = [phone for phone in PHONES if phone != author]
    if crash_count == 0:
        s.cluster.link(author, latency=SLOW_LATENCY, clients=False)
        post(s, author, "OK")
        s.wait(0.1)
        s.cluster.link(author, latency=None, clients=False)
        post(s, author, "OK")
        post(s, others[0], "OK")
    else:
        # A phone sends in the order of `PHONES`, so each victim reaches only one new phone.
        for victim, successor in pairwise([author, *others[:crash_count]]):
            receivers = [phone for phone in PHONES if phone != victim]
            s.crash_at(victim, "send", count=receivers.index(successor) + 1)
        post(s, author, "Come at 7")
    s.wait_until(
        lambda: len(s.cluster.trace) > FLOOD_EVENTS, SETTLE_TIME, may_time_out="there is no flood"
    )
    if crash_count == 0:
        assert not _bypasses_deliver(s.cluster.programs[author], s.message("Typed", text="OK")), (
            "your phone shows a post without calling `self.deliver(post)`, which the next section "
            "builds on"
        )


def _bypasses_deliver(program: Any, typed: Message) -> bool:
    """Return whether a post appears on a screen even if `deliver` does nothing."""
    mute_program = type(program.__name__, (program,), {"deliver": lambda self, post: None})
    chat = Cluster(mute_program, size=2)
    chat.limit(steps=FLOOD_EVENTS, seconds=1.0, still=FLOOD_EVENTS)
    chat.client("c1").invoke("n1", typed)
    chat.run(SETTLE_TIME)
    return any(step.after["shown"] for step in Past.of(chat.trace).steps())


integrity = Rule("Integrity", "A phone delivers a post at most once, and only if it was written.")


@integrity.on_change("shown")
def _find_surplus_delivery(past: Past, step: Step) -> Violation | None:
    typed = _typed_texts(past, *past.nodes)
    shown = Counter(step.after["shown"])
    for text in shown - typed:
        return Violation(
            f"{step.node} shows “{text}” {_times(shown[text])}, but it was posted "
            f"{_times(typed[text])}",
            [step.node],
            evidence=[cite(step, describe_step(step), attribute="shown")],
        )
    return None


copies_end = Rule(
    "Cost", "A phone does not keep sending the same post.", "cost", memory=lambda: defaultdict(list)
)


@copies_end.on_send("Post")
def _find_endless_copies(past: Past, copy: Envelope) -> Violation | None:
    post_on_link = (copy.sender, copy.receiver, copy["origin"], copy["number"])
    send_times = past.memory[post_on_link]
    send_times.append(past.now)
    if len(send_times) <= MAX_COPIES_PER_LINK:
        return None
    text = f"{copy.sender} sends {copy.receiver} the same post over {MAX_COPIES_PER_LINK} times"
    hint = "The links are reliable, so once is enough"
    amount = Amount.of_count(send_times, MAX_COPIES_PER_LINK, "copies")
    return Violation(text, [copy.sender], hint, evidence=[cite(copy, text)], amount=amount)


all_deliver = Rule(
    "Validity and agreement",
    "Every correct phone delivers whatever a correct phone has posted or delivered.",
    "liveness",
)


def _cite_missing_post(past: Past, phone: str, text: str) -> list[Evidence]:
    """Cite where a post got stuck: at this phone if it arrived there, or else at the others."""
    arrivals = [step for step in past.steps() if step.message and step.message["text"] == text]
    own_arrivals = _first_copies([step for step in arrivals if step.node == phone])
    if all(_delivers(step, text) for step in own_arrivals):
        elsewhere = [step for step in arrivals if phone not in (step.node, _author(step))]
        return [cite(step, describe_step(step)) for step in reversed(elsewhere[-3:])]

    evidence = []
    for step in sorted(own_arrivals, key=lambda step: _delivers(step, text)):
        effect = "shows it" if _delivers(step, text) else "does not show it"
        evidence.append(cite(step, f"{describe_step(step)}, and {effect}"))
    if any(step.message and step.message.kind == "Stamped" for step in past.steps(phone)):
        last_news = f"{phone}'s `heard` is {past.state[phone]['heard']} from here on"
        evidence.append(past.cite(phone, "heard", last_news))
    return evidence


def _first_copies(arrivals: list[Step]) -> list[Step]:
    """Return the steps in which a phone first learns of a post. Further copies are no news."""
    first_copies: dict[object, Step] = {}
    for step in arrivals:
        assert step.message is not None
        if step.message.kind == "Typed":
            first_copies[step] = step
        elif _author(step) != step.node:
            first_copies.setdefault((_author(step), step.message["number"]), step)
    return list(first_copies.values())


def _author(arrival: Step) -> str:
    """Return the phone on which the post that arrives in a step was typed."""
    assert arrival.message is not None
    return str(arrival.message.fields.get("origin", arrival.node))


def _delivers(step: Step, text: str) -> bool:
    return text in Counter(step.after["shown"]) - Counter(step.before["shown"])


@all_deliver.on_end
def _find_missing_delivery(past: Past) -> Violation | None:
    screens = {phone: Counter(past.state[phone]["shown"]) for phone in sorted(past.up)}
    obligations = {"it was posted": _typed_texts(past, *screens)}
    obligations |= {f"{phone} shows it": screen for phone, screen in screens.items()}
    for reason, expected in obligations.items():
        for phone, shown in screens.items():
            for text in expected - shown:
                if shown[text]:
                    problem = f"shows “{text}” only {_times(shown[text])}"
                    reason += f" {_times(expected[text])}"
                else:
                    problem = f"never shows “{text}”"
                evidence = _cite_missing_post(past, phone, text)
                return Violation(
                    f"{phone} {problem}, although {reason}", [phone], evidence=evidence
                )
    return None


def report_copies(trace: Trace) -> str:
    past = Past.of(trace)
    copies = len(past.sent(kind="Post")) / len(past.calls)
    return (
        "All correct phones deliver the same posts, even if most phones crash. The price: among "
        f"{len(PHONES)} phones, a post takes {copies:.0f} messages instead of {len(PHONES) - 1}."
    )


def _cleo_has_a_post(chat: Cluster) -> bool:
    return bool(getattr(chat.nodes.get("cleo"), "shown", ()))


def check_confusion(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """Check that delays alone made Cleo deliver Bob's post before its cause."""
    phones = dict.fromkeys(PHONES[:3], find("Fifo"))
    chat = Cluster(nodes=phones, latency=0.1, title="What does Cleo see first?")
    find("confuse")(chat)
    chat.run(until=_cleo_has_a_post, limit=LONGEST_ATTACK)
    past = Past.of(chat.trace)
    only_delays = all(
        fault.kind == "link" and set(fault.data) <= {"latency", "one_way", "clients"}
        for fault in past.faults
    )
    assert only_delays, "Change only the latency of links. Other faults do not count."
    assert all(entry.action != "send" for entry in chat.inputs), (
        "Change only the latency of links. You may not send messages of your own."
    )
    assert [call.node for call in past.calls] == ["ann", "bob"], (
        "Post twice with `type_on`: first Ann's question, and then Bob's answer."
    )
    question = past.calls[0].request["text"]
    answer = past.calls[1].request["text"]
    assert question != answer, "Give the question and the answer different texts."

    bobs_screen = Past.of(chat.trace, until=past.calls[1].seq).state["bob"]["shown"]
    assert question in (bobs_screen or []), (
        f"Bob types “{answer}” before “{question}” is on his screen, so it is no answer. Let the "
        "chat run in between."
    )
    first_copy = past.received("cleo", "Post")[0]
    assert first_copy["text"] == answer, (
        f"Cleo sees the question first: a copy from {first_copy.sender.capitalize()}'s phone "
        f"reaches her at {first_copy.delivered:.1f} s, before the answer does."
    )
    delivery = next(step for step in past.steps("cleo") if step.after["shown"])
    chat.trace.mark(delivery.seq, "Cleo sees the answer before the question")
    feedback = (
        f"Cleo reads “{answer}” before “{question}”. Each is its author's first post, so "
        "the hold-back queue saw no reason to wait."
    )
    return feedback, chat.trace


def _build_backlog(s: Scenario) -> None:
    """Let many posts reach a phone before the one that they must follow."""
    first_author, talker, reader = s.others()
    s.cluster.link(first_author, reader, one_way=True, latency=SLOWEST_LATENCY)
    for number, author in enumerate([first_author] + [talker] * BACKLOG_POSTS):
        post(s, author, f"claim {number}")
        s.wait(0.1)
    s.wait(2 * SLOWEST_LATENCY)


def uneven_links(s: Scenario) -> None:
    """Posts cross on links of which some are slow. The last one has no successor to release it."""
    is_story = s.nodes()[0] in PHONES
    slow_latency = SLOW_LATENCY if is_story else s.random.choice([SLOW_LATENCY, FORTY_DAYS])
    if len(s.nodes()) == 3 and s.draw(has_backlog=(True, False)):
        _build_backlog(s)
    for sender, receiver in permutations(s.nodes(), 2):
        latency = s.random.choice([0.05, 0.1, slow_latency])
        s.cluster.link(sender, receiver, one_way=True, latency=latency)
    seat_count = 2 if len(s.nodes()) > 3 else 8  # Every post costs a message for each pair.
    for seat in range(1, seat_count + 1):
        for phone in s.others()[:3]:
            post(s, phone, f"seat {seat} for {phone}")
            s.wait(s.random.choice([0.0, 0.0, 0.2]))
        if is_story or s.random.choice([False, True]):
            _settle(s, slow_latency)
        else:
            s.wait(0.1)
    post(s, s.random.choice(s.nodes()), "Sold out")
    _settle(s, slow_latency)


def _settle(s: Scenario, slow_latency: float) -> None:
    """Let the posts and their acknowledgements arrive. The phones pause during long delays."""
    if slow_latency == FORTY_DAYS:
        for _ in ("posts", "acknowledgements"):
            s.wait(SLOW_LATENCY)
            s.pause(*s.nodes(), seconds=FORTY_DAYS)
    s.wait(SETTLE_TIME)


total_order = Rule("Total order", "All phones deliver the posts in the same order.")


def _cite_delivery(past: Past, phone: str, text: str) -> Evidence:
    """Cite the delivery of a post, with the two values from which `is_stable` has to decide."""
    step = next(step for step in past.steps(phone) if _delivers(step, text))
    fact = f"{phone} delivers “{text}”"
    if stamps := [post["stamp"] for post in past.sent(kind="Stamped") if post["text"] == text]:
        fact += f", whose stamp is {stamps[0]}, while `heard` is {step.after['heard']}"
    return cite(step, fact, attribute="shown")


@total_order.on_change("shown")
def _find_different_orders(past: Past, step: Step) -> Violation | None:
    for other in past.nodes:
        pairs = zip(step.after["shown"], past.state[other]["shown"] or [], strict=False)
        for position, (own_text, other_text) in enumerate(pairs, start=1):
            if own_text == other_text:
                continue
            text = f"Post {position} is “{own_text}” at {step.node}, but “{other_text}” at {other}"
            evidence = [
                _cite_delivery(past, step.node, own_text),
                _cite_delivery(past, other, other_text),
            ]
            return Violation(text, [step.node, other], evidence=evidence)
    return None


RELIABLE_GROUPS = _groups(PHONES, "Reliable", CROWD)
RELIABLE_RUNS = 60
ORDERED_GROUPS = _groups(PHONES[:4], "Ordered")
ORDERED_RUNS = 24
STEPS = (
    StepCheck(
        "leave nobody out",
        ("Reliable",),
        Adversary(
            1, RELIABLE_GROUPS, any_chat, (integrity, copies_end, all_deliver), runs=RELIABLE_RUNS
        ),
        report_copies,
        seeds=_story_first(RELIABLE_GROUPS, RELIABLE_RUNS),
        shrinking=0,
        repairs=Repair("the flat battery", replaces={"Phone": "Reliable"}, outcome=describe_chat),
    ),
    StepCheck("confuse Cleo", ("confuse",), check_confusion, focus=CONFUSION),
    StepCheck(
        "one order",
        ("Ordered",),
        Adversary(
            1,
            ORDERED_GROUPS,
            uneven_links,
            (total_order, integrity, all_deliver),
            runs=ORDERED_RUNS,
        ),
        lambda trace: (
            f"In {ORDERED_RUNS} runs with different groups and slow links, all phones deliver all "
            "posts in the same order."
        ),
        seeds=_story_first(ORDERED_GROUPS, ORDERED_RUNS),
        shrinking=0,
        protocol="causal_delivery",
    ),
)
