"""The challenges of "System models and consensus". Each rule for when to decide has a weakness."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster, Message, Node, on
from labkit.authoring import Attempt, Challenge, Goal, Highlight, Loss, Parameter
from labkit.view.director import Countdown, Element, Focus, Label, join_names

from .ambush import ATTACK_ALONE
from .animations import (
    HOUR_COLOURS,
    PICTOGRAMS,
    deciders,
    describe_decisions,
    draw_known_hours,
    have_all_decided,
    tag_hours,
)

PROPOSALS = {"n1": 5, "n2": 6, "n3": 7}
# The council runs in real time. These leave a person time to click, and keep the messages apart.
SENDING_TIMES = {"n1": 0.0, "n2": 3.0, "n3": 5.0}
LATENCY = 6.0
START = LATENCY / 4
DEADLINE = 12.0
DELAY = 8.0  # enough to miss the deadline
PROPOSALS_NEEDED = {"the deadline": None, "two proposals": 2, "all proposals": 3}


class Known(Message):
    hours: list[int]


def council(waits_for: str) -> Cluster:
    """Three generals who each send their proposal once, and decide the earliest that they know."""
    needed_count = PROPOSALS_NEEDED[waits_for]

    class General(Node):
        def start(self) -> None:
            self.known = {PROPOSALS[self.id]}
            self.decision: int | None = None
            self.has_deadline = needed_count is None
            self.after(SENDING_TIMES[self.id], self.broadcast, Known([PROPOSALS[self.id]]))
            if self.has_deadline:
                self.after(DEADLINE, self.decide)

        @on(Known)
        def hear(self, msg: Known, sender: str) -> None:
            self.known.update(msg.hours)
            if len(self.known) == needed_count:
                self.decide()

        def decide(self) -> None:
            self.decision = min(self.known)

    cluster = Cluster(General, size=3, seed=1, latency=LATENCY)
    cluster.run(START)
    return cluster


def disagreement(cluster: Cluster) -> str | None:
    if len(deciders(cluster)) < 2:
        return None
    return (
        f"Agreement is violated: {describe_decisions(cluster)} Somebody decided before the "
        f"proposal {min(deciders(cluster))} had arrived."
    )


def waits_forever(cluster: Cluster) -> str | None:
    senders = _senders(cluster)
    silenced = [id for id in cluster.ids if not cluster.up(id) and id not in senders]
    survivors = cluster.nodes
    # The goal is reached only once the survivors have all the proposals that they will ever get.
    available_count = len(PROPOSALS) - len(silenced)
    is_quiet = all(len(general.known) == available_count for general in survivors.values())
    if not (silenced and survivors and is_quiet):
        return None
    return (
        f"Termination is violated: {join_names(list(survivors))} will wait forever for "
        f"{join_names(silenced)}. A message that was never sent looks just like a late one."
    )


def _highlight_late_attackers(cluster: Cluster) -> list[Highlight]:
    """Mark the generals who chose a later hour, and the earliest hour if they still lack it."""
    earliest = min(deciders(cluster))
    highlights = []
    for id, general in cluster.nodes.items():
        if general.decision in (None, earliest):
            continue
        if earliest in general.known:
            highlights.append(Highlight(id))
        else:
            highlights.append(Highlight(id, str(earliest), is_lost=True))
    return highlights


def _highlight_missing_proposals(cluster: Cluster) -> list[Highlight]:
    return [
        Highlight(id, str(hour), is_lost=True)
        for id, general in cluster.nodes.items()
        for hour in PROPOSALS.values()
        if hour not in general.known
    ]


def _senders(cluster: Cluster) -> list[str]:
    """Return the generals who have sent their proposals, in that order."""
    return list(dict.fromkeys(str(event.node) for event in cluster.trace.select("send")))


def _prompt(cluster: Cluster) -> str | None:
    if any(cluster.trace.select("deliver", "drop")):
        return None
    latest = _senders(cluster)[-1]
    return f"{latest} has sent its proposal: {PROPOSALS[latest]} o'clock."


def _all_have_sent(cluster: Cluster) -> bool:
    return len(_senders(cluster)) == len(PROPOSALS)


def _why_they_agree(cluster: Cluster) -> Loss:
    reason = describe_decisions(cluster)
    if deciders(cluster):
        reason += " Whoever decided had heard of that hour in time."
    else:
        reason += " Without a decision, there is no disagreement."
    return Loss(reason, rewind_to=START)


def _why_nobody_waits(cluster: Cluster) -> Loss:
    if _all_have_sent(cluster):
        reason = "All three proposals have been sent, so every running general will get them."
    elif not cluster.nodes:
        reason = "No general is running, so none is kept waiting."
    else:
        reason = "A delayed proposal is still on its way. Let it arrive, and see who still waits."
    return Loss(reason, rewind_to=START)


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    hour = state["decision"]
    return ("waits", None) if hour is None else (f"attacks at {hour}", HOUR_COLOURS[hour])


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    elements = draw_known_hours(node, state)
    if state["has_deadline"]:
        elements.append(Countdown("deadline", 0.0, DEADLINE))
    return elements


def delay_the_earliest_hour(attempt: Attempt) -> None:
    attempt.say("Delay n1's proposal on its way to n3.")
    (proposal,) = (message for message in attempt.in_flight() if message.receiver == "n3")
    attempt.delay(proposal, DELAY)
    attempt.run(LATENCY + DELAY)


def crash_a_silent_general(attempt: Attempt) -> None:
    attempt.say("Crash n3 before it has sent its proposal.")
    attempt.crash("n3")
    attempt.run(DEADLINE)


CHALLENGES = (
    ATTACK_ALONE,
    Challenge(
        name="how long to wait",
        cluster=council,
        goals=(
            Goal(
                "They decide at a deadline. Make them choose different hours.",
                reached=disagreement,
                hint="The earliest hour wins. Click a message that carries it.",
                solution=delay_the_earliest_hour,
                highlights=_highlight_late_attackers,
                settings={"waits_for": "the deadline"},
                forbids=("crash",),
                turn=_prompt,
                is_lost=have_all_decided,
                why_lost=_why_they_agree,
            ),
            Goal(
                "Now each waits for all three proposals. Make them choose different hours.",
                reached=disagreement,
                hint="What does a general know at the moment when it decides?",
                solution=delay_the_earliest_hour,
                impossible=(
                    "Whoever decides knows all three proposals, and picks the same one. The safety "
                    "of this protocol does not depend on timing."
                ),
                settings={"waits_for": "all proposals"},
                turn=_prompt,
                is_lost=have_all_decided,
                why_lost=_why_they_agree,
            ),
            Goal(
                "They still wait for all three. Keep a running general from ever deciding.",
                reached=waits_forever,
                hint="A delayed message arrives in the end. Who has not sent a proposal yet?",
                solution=crash_a_silent_general,
                highlights=_highlight_missing_proposals,
                settings={"waits_for": "all proposals"},
                turn=_prompt,
                is_lost=_all_have_sent,
                why_lost=_why_nobody_waits,
            ),
            Goal(
                "To survive a crash, each decides once it knows two proposals. Split them.",
                reached=disagreement,
                hint="Must they all know the same two?",
                solution=delay_the_earliest_hour,
                highlights=_highlight_late_attackers,
                settings={"waits_for": "two proposals"},
                forbids=("crash",),
                turn=_prompt,
                is_lost=have_all_decided,
                why_lost=_why_they_agree,
            ),
        ),
        controls=("crash", "delay"),
        parameters=(
            Parameter(
                "waits_for",
                "Each waits for",
                values=tuple(PROPOSALS_NEEDED),
                default="the deadline",
            ),
        ),
        focus=Focus(
            title="Do they all decide, and on the same hour?",
            ring=True,
            pictograms=PICTOGRAMS,
            watch=_watch,
            draw=_draw,
            messages=tag_hours,
            says={"decision": "{node} decides to attack at {decision}."},
        ),
        speed=1.0,
        delay=DELAY,
    ),
)
