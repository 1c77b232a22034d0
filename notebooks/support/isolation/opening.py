"""The opening of the unit "Transactions and isolation".

The learner orders the reads and writes of two savers.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from labkit import Cluster
from labkit.authoring import Attempt, Challenge, Goal, Highlight, Past, messages_in_flight
from labkit.view.director import Element, Focus, Label, NarratedStep, Records, SendRecord, Tag

from .animations import COLUMNS, PICTOGRAMS

TINTS = {"ann": "tint1", "bob": "tint2"}
COIN = "1 €"
SHOWN_COINS = 4
LATENCY = 0.02
SPEED = 0.03  # a reply and the next request take just over a second on screen


def piggy_bank(find: Callable[[str], Any]) -> Cluster:
    """Return a bank and two savers, whose requests wait until they are delivered."""
    saver = find("Saver")
    nodes = {"ann": saver, "bank": find("PiggyBank"), "bob": saver}
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    cluster.link(None, "bank", one_way=True, withhold=[{"$": "Read"}, {"$": "Euros"}])
    cluster.run(2 * LATENCY)
    return cluster


def _count_deposits(cluster: Cluster) -> int:
    return len(Past.of(cluster.trace).received("bank", "Euros"))


def euro_has_vanished(cluster: Cluster) -> str | None:
    deposits = Past.of(cluster.trace).received("bank", "Euros")
    balance = cluster.nodes["bank"].euros
    if balance >= len(deposits):
        return None
    return (
        f"They have paid in {len(deposits)} €, and the bank holds {balance} €. "
        f"{deposits[-1].sender.title()}'s write rests on a balance that is out of date, and erases "
        "what was paid in since."
    )


def _describe_read(balance: object) -> str:
    return f"last read: {balance} €"


def _highlight_lost_euros(cluster: Cluster) -> list[Highlight]:
    """Mark the euros that the bank lacks, and the outdated read on which the last write rests."""
    deposits = Past.of(cluster.trace).received("bank", "Euros")
    lost_count = len(deposits) - cluster.nodes["bank"].euros
    saver = deposits[-1].sender
    stale_read = Highlight(saver, _describe_read(getattr(cluster.nodes[saver], "seen", "?")))
    return [stale_read, *[Highlight("bank", COIN, is_lost=True)] * lost_count]


def _have_taken_turns(cluster: Cluster) -> bool:
    """Return whether two deposits are complete, and no waiting write could erase one."""
    if not cluster.is_idle or _count_deposits(cluster) < 2:
        return False
    writes = [request for request in messages_in_flight(cluster) if request.name == "Euros"]
    return all(write.message.amount > cluster.nodes["bank"].euros for write in writes)


def _why_no_euro_is_lost(cluster: Cluster) -> str:
    return (
        "Each deposit was written before the next one read the balance, so the bank holds the "
        f"{_count_deposits(cluster)} € that were paid in."
    )


def _deliver_requests(attempt: Attempt, savers: list[str]) -> None:
    for saver in savers:
        (request,) = (message for message in attempt.in_flight() if message.sender == saver)
        attempt.deliver(request)
        attempt.run(until=lambda cluster: cluster.is_idle)


def _hold_back_a_write(attempt: Attempt) -> None:
    attempt.say("Ann's write is slow, and Bob makes two deposits before it arrives.")
    _deliver_requests(attempt, ["ann", "bob", "bob", "bob", "bob", "ann"])


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    return "", TINTS.get(node)


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node == "bank":
        title = f"balance: {state['euros']} €"
        return [Records([COIN] * state["euros"], title=title, stacked=True, capacity=SHOWN_COINS)]
    return [Records([_describe_read(state.get("seen", "?"))])]


def _tag(flight: SendRecord) -> Tag:
    if flight.name != "Euros":
        text = flight.name.lower()
    elif flight.sender == "bank":
        text = f"{flight.message['amount']} €"
    else:
        text = f"write {flight.message['amount']} €"
    return Tag(text, colour=TINTS.get(flight.sender))


def _caption_euros(step: NarratedStep) -> str:
    if step.node == "bank":
        return f"{step.sender.title()} writes {step.message['amount']} €."
    return f"{step.node.title()} reads {step.message['amount']} €, and adds one."


OPENING = Challenge(
    name="the piggy bank",
    cluster=piggy_bank,
    goals=(
        Goal(
            "Make a euro vanish, although every message arrives.",
            reached=euro_has_vanished,
            highlights=_highlight_lost_euros,
            hint="Let both read the balance before either writes.",
            solution=_hold_back_a_write,
            turn=lambda cluster: "Which request reaches the bank next?",
            is_lost=_have_taken_turns,
            why_lost=_why_no_euro_is_lost,
        ),
    ),
    controls=("deliver",),
    focus=Focus(
        title="Can a euro vanish, although every message arrives?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=_watch,
        draw=_draw,
        messages=_tag,
        says={"Euros": _caption_euros},
    ),
    speed=SPEED,
    status=lambda cluster: f"Paid in: {_count_deposits(cluster)} €",
    preview=lambda attempt: _deliver_requests(attempt, ["ann", "ann", "bob", "bob"]),
)
