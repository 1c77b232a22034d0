"""The challenges of the unit on broadcast. Lamport's total order either blocks or breaks."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from labkit import Cluster
from labkit.authoring import (
    Attempt,
    Challenge,
    Goal,
    Highlight,
    Loss,
    Parameter,
    messages_in_flight,
)
from labkit.view.director import Element, Focus, Item, Label, Records, SendRecord, Tag, join_names

from .animations import PICTOGRAMS, TINTS, caption_first_delivery, screen_items
from .flat_battery import FLAT_BATTERY

PHONES = ("ann", "bob", "cleo")
CLAIMS = {"ann": "for Ann", "bob": "for Bob"}
LATENCY = 1.0
START = 0.3 * LATENCY  # the claims are well apart, and easy to click
TIMEOUT = 3.0  # longer than a post and its acknowledgement take
DELAY = 4.0  # outlasts the timeout
SPEED = 0.5  # a message is on the screen for two seconds

NO_TIMEOUT = "none"
WITH_TIMEOUT = f"{TIMEOUT:g} s"


def chat(timeout: str, find: Callable[[str], Any]) -> Cluster:
    """Return three of the notebook's phones, with two claims in flight."""

    class Claiming(find("Ordered")):  # type: ignore[misc]
        def start(self) -> None:
            super().start()
            self._overdue_stamp = 0
            if self.id in CLAIMS:
                self.announce(CLAIMS[self.id])

        def hold(self, stamp: int, origin: str, text: str) -> None:
            super().hold(stamp, origin, text)
            if timeout == WITH_TIMEOUT:
                self.after(TIMEOUT, self.stop_waiting, stamp)

        def stop_waiting(self, stamp: int) -> None:
            self._overdue_stamp = max(self._overdue_stamp, stamp)
            self.deliver_stable()

        def is_stable(self, stamp: int) -> bool:
            return stamp <= self._overdue_stamp or super().is_stable(stamp)

    cluster = Cluster(nodes=dict.fromkeys(PHONES, Claiming), latency=LATENCY)
    cluster.run(START)
    return cluster


def blocked(cluster: Cluster) -> str | None:
    """Describe the standstill, if two phones are running and will never deliver a claim."""
    running = [phone for phone in PHONES if cluster.up(phone)]
    if len(running) != 2 or any(cluster.nodes[phone].shown for phone in running):
        return None
    if messages_in_flight(cluster):
        return None
    return (
        "Both phones have both claims, and will wait forever: for all they know, a post from the "
        "third is still on its way."
    )


def two_owners(cluster: Cluster) -> str | None:
    """Describe the disagreement, if two phones have delivered different claims first."""
    screens = [cluster.nodes[phone].shown for phone in PHONES if cluster.up(phone)]
    first_claims = {screen[0] for screen in screens if screen}
    if len(first_claims) < 2:
        return None
    return (
        "One phone gives the ticket to Ann, and another to Bob. A timeout cannot tell a post that "
        "is late from one that does not exist."
    )


def _highlight_first_claims(cluster: Cluster) -> list[Highlight]:
    """Mark each claim on one phone that has delivered it first."""
    phone_by_claim = {phone.shown[0]: id for id, phone in cluster.nodes.items() if phone.shown}
    return [Highlight(id, claim) for claim, id in phone_by_claim.items()]


def _prompt(cluster: Cluster) -> str | None:
    if cluster.now < LATENCY:
        return "Both claims are on their way."
    if cluster.now < 2 * LATENCY and messages_in_flight(cluster):
        return "A phone acknowledges each claim that it gets."
    return None


def _deliverers(cluster: Cluster) -> list[str]:
    return [id for id, phone in cluster.nodes.items() if phone.shown]


def _why_not_blocked(cluster: Cluster) -> Loss:
    if not _deliverers(cluster):  # The learner may have changed the phones' code.
        return Loss("No phone has delivered, but no crash has stopped them.", rewind_to=START)
    reason = f"{_deliverers(cluster)[0].title()}'s phone heard from both others, and delivered."
    if len(cluster.nodes) == len(PHONES):
        reason += " No phone had crashed by then."
    else:
        reason += " A message that has been sent arrives, even if its sender crashes."
    return Loss(reason, rewind_to=START)


def _all_have_delivered(cluster: Cluster) -> bool:
    return len(cluster.nodes) < 2 or len(_deliverers(cluster)) == len(cluster.nodes)


def _why_one_owner(cluster: Cluster, timeout: str) -> Loss:
    deliverers = _deliverers(cluster)
    if len(cluster.nodes) < 2:
        reason = "It takes two running phones to disagree."
    elif not deliverers:
        reason = "No running phone has delivered a claim. They wait, but they do not disagree."
    else:
        names = join_names([id.title() for id in deliverers])
        claim = cluster.nodes[deliverers[0]].shown[0]
        reason = f"{names} delivered “{claim}” first."
        if timeout == NO_TIMEOUT:
            reason += " Without a timeout, a phone waits for a claim, however late it is."
        elif claim == CLAIMS["ann"]:
            reason += " That claim wins the tie, and was there before the timeout."
        else:
            reason += " No running phone gave the ticket to Ann."
    return Loss(reason, rewind_to=START)


def _crash_the_bystander(attempt: Attempt) -> None:
    attempt.say("Crash Cleo's phone before it acknowledges anything.")
    attempt.crash("cleo")
    attempt.run(2 * LATENCY)


def _delay_the_winning_claim(attempt: Attempt) -> None:
    attempt.say("Ann's claim sorts first. Delay Bob's copy of it.")
    for message in attempt.in_flight():
        if (message.sender, message.receiver) == ("ann", "bob"):
            attempt.delay(message, DELAY)
    attempt.run(until=lambda cluster: cluster.nodes["bob"].shown)


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    if state["shown"]:
        claim = state["shown"][0]
        return f"ticket {claim}", TINTS[claim]
    if not state["waiting"]:
        return "", None
    stamp = state["waiting"][0][0]
    silent_peers = [peer for peer, heard in state["heard"].items() if heard < stamp]
    return f"awaits {', '.join(silent_peers)}", "amber"


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    waiting = [Item(text, colour=TINTS[text], tentative=True) for _, _, text in state["waiting"]]
    posts = screen_items(state) + waiting
    return [Records(posts, title="posts", capacity=len(CLAIMS))]


def _tag(flight: SendRecord) -> Tag:
    text = flight.message["text"]
    return Tag(text, colour=TINTS[text]) if text else Tag("ack")


CHALLENGES = (
    FLAT_BATTERY,
    Challenge(
        name="one ticket, two owners",
        cluster=chat,
        goals=(
            Goal(
                "Crash one phone, so that the other two never deliver a claim.",
                reached=blocked,
                hint="Messages in flight still arrive. Which phone has sent nothing yet?",
                solution=_crash_the_bystander,
                highlights=lambda cluster: map(Highlight, cluster.nodes),
                settings={"timeout": NO_TIMEOUT},
                forbids=("delay",),
                budget={"crash": 1},
                turn=_prompt,
                is_lost=lambda cluster: bool(_deliverers(cluster)),
                why_lost=_why_not_blocked,
            ),
            Goal(
                f"Now a post waits at most {WITH_TIMEOUT}. Make two phones disagree on the owner.",
                reached=two_owners,
                hint="Which claim wins the tie? Keep it from one phone until that stops waiting.",
                solution=_delay_the_winning_claim,
                highlights=_highlight_first_claims,
                settings={"timeout": WITH_TIMEOUT},
                turn=_prompt,
                is_lost=_all_have_delivered,
                why_lost=_why_one_owner,
            ),
            Goal(
                "Make two phones disagree without the timeout.",
                reached=two_owners,
                hint="Delay a claim as before, and watch whom its receiver awaits.",
                solution=_delay_the_winning_claim,
                impossible=(
                    "A phone delivers a post only when it has every post that sorts before it. "
                    "Delays and crashes can make it wait, but cannot change the order."
                ),
                settings={"timeout": NO_TIMEOUT},
                turn=_prompt,
                is_lost=_all_have_delivered,
                why_lost=_why_one_owner,
            ),
        ),
        controls=("crash", "delay"),
        parameters=(
            Parameter("timeout", "Timeout", values=(NO_TIMEOUT, WITH_TIMEOUT), default=NO_TIMEOUT),
        ),
        focus=Focus(
            title="Who gets the ticket?",
            ring=True,
            pictograms=PICTOGRAMS,
            watch=_watch,
            draw=_draw,
            messages=_tag,
            says={"shown": caption_first_delivery},
            protocol="causal_delivery",
        ),
        speed=SPEED,
        horizon=2 * DELAY,
        delay=DELAY,
    ),
)
