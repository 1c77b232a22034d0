"""The challenge of the unit "Sharding": a transfer that arrives after its shard has moved back."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster, Message, Node, on
from labkit.authoring import (
    Action,
    Attempt,
    Challenge,
    Goal,
    Highlight,
    Loss,
    Parameter,
    Past,
    messages_in_flight,
)
from labkit.view.director import Element, Focus, Item, Label, NarratedStep, Records, SendRecord, Tag

from .opening import OPENING

LATENCY = 0.05
SPEED = 0.05  # a message takes a second on screen
RETRY_TIMEOUT = 0.15
DELAY = 0.5  # long enough for a retry, and for the move back
SERVERS = ("n1", "n2")
MOVE = "Move the basket"
BASKET = "Ann's basket"

IF_EMPTY = "if it has none"
IF_NEWER = "if it is newer"


class HandOver(Message):
    """Tells the owner to send the basket to the other server."""


class Basket(Message):
    """The shard, with the number of this move."""

    move: int


class Ack(Message):
    """The reply to `Basket`."""


class Server(Node):
    """Accepts a basket whenever it has none."""

    def start(self) -> None:
        self.is_owner = self.id == "n1"
        self.last_move = 0

    @on(HandOver)
    async def hand_over(self, msg: HandOver, sender: str) -> None:
        if not self.is_owner:
            return
        self.is_owner = False
        self.last_move += 1
        basket = Basket(move=self.last_move)
        (other,) = set(SERVERS) - {self.id}
        while True:
            try:
                await self.call(other, basket, timeout=RETRY_TIMEOUT)
            except TimeoutError:
                continue
            return

    @on(Basket)
    def take_over(self, msg: Basket, sender: str) -> Ack:
        if self.accepts(msg):
            self.is_owner = True
            self.last_move = msg.move
        return Ack()

    def accepts(self, basket: Basket) -> bool:
        return not self.is_owner


class NumberingServer(Server):
    """Accepts a basket only from a move that it has not seen."""

    def accepts(self, basket: Basket) -> bool:
        return basket.move > self.last_move


def shop(accepts: str) -> Cluster:
    """Return two servers, of which n1 has the basket."""
    server = NumberingServer if accepts == IF_NEWER else Server
    cluster = Cluster(nodes=dict.fromkeys(SERVERS, server) | {"boss": Node}, latency=LATENCY)
    cluster.run(LATENCY)
    return cluster


def _owners(cluster: Cluster) -> list[str]:
    return [server for server in SERVERS if cluster.nodes[server].is_owner]


def _move(cluster: Cluster) -> None:
    cluster.send("boss", _owners(cluster)[0], HandOver())


def two_owners(cluster: Cluster) -> str | None:
    """Describe how both servers have come to own the basket, if they have."""
    if len(_owners(cluster)) < 2:
        return None
    return "Both own the basket. A server that had passed it on took an old transfer for a new one."


def _is_basket_in_flight(cluster: Cluster) -> bool:
    return any(message.name == "Basket" for message in messages_in_flight(cluster))


def _prompt(cluster: Cluster) -> str | None:
    """Describe the situation whenever the basket is sent, or has got a new owner."""
    if owners := _owners(cluster):
        if _is_basket_in_flight(cluster):
            return f"{owners[0]} owns the basket, and another copy is under way."
        return f"{owners[0]} owns the basket."
    transfers = [send for send in cluster.trace.select("send") if isinstance(send.data, Basket)]
    latest = transfers[-1]
    copy_count = sum(transfer.data == latest.data for transfer in transfers)
    if copy_count > 1:
        return f"{latest.node} has had no Ack, and sends copy {copy_count} of the basket."
    return f"{latest.node} has sent the basket to {latest.peer}."


def _is_settled(cluster: Cluster) -> bool:
    """Return whether the basket has arrived more than once, and nothing is under way any more."""
    return cluster.is_idle and len(Past.of(cluster.trace).received(kind="Basket")) > 1


def _explain_single_owner(cluster: Cluster) -> str:
    past = Past.of(cluster.trace)
    if not past.sent(kind="Basket"):
        return "The basket has never left n1."
    if _is_basket_in_flight(cluster):
        return "Your delay is so long that a copy of the basket has still not arrived."
    for step in reversed(list(past.steps())):
        if step.message is None or step.message.kind != "Basket" or step.changed:
            continue
        copy = f"a copy of move {step.message['move']}"
        if step.after["is_owner"]:
            return f"{step.node} had the basket when {copy} arrived, so it ignored the copy."
        return f"{step.node} ignored {copy}, because it remembers move {step.after['last_move']}."
    return "No transfer arrived while the other server had the basket."


def _why_one_owner(cluster: Cluster) -> Loss:
    first_transfer = next(cluster.trace.select("send", node="n1"), None)
    rewind_to = first_transfer.time if first_transfer else None
    return Loss(_explain_single_owner(cluster), rewind_to=rewind_to)


def _delay_the_first_transfer(attempt: Attempt) -> None:
    attempt.press(MOVE)
    attempt.next_turn()
    attempt.say("Delay the basket. n1 will retry.")
    (transfer,) = attempt.in_flight()
    attempt.delay(transfer, DELAY)
    attempt.run(until=_owners, limit=DELAY)
    attempt.say("Move the basket back before the first copy arrives.")
    attempt.press(MOVE)
    attempt.finish()


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    return ("owner", "blue") if state.get("is_owner") else ("", None)


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node not in SERVERS:
        return []
    basket = Item(BASKET, colour="blue") if state["is_owner"] else Item("no basket")
    return [Records([basket, f"last move: {state['last_move']}"], stacked=True)]


def _tag(flight: SendRecord) -> Tag:
    if flight.name == "Basket":
        return Tag(
            f"basket, move {flight.message['move']}", colour="amber", pictogram="shopping-basket"
        )
    return Tag("ack" if flight.name == "Ack" else "hand over")


def _caption_departure(step: NarratedStep) -> str:
    if step.changed:
        return f"{step.node} gives the basket up, and sends it."
    return f"{step.node} has no basket to send."


def _caption_arrival(step: NarratedStep) -> str:
    if step.before.get("last_move", 0) > step.message["move"]:
        return f"{step.node} accepts the outdated move {step.message['move']}."
    verb = "accepts" if step.changed else "ignores"
    return f"{step.node} {verb} the basket of move {step.message['move']}."


CHALLENGES = (
    OPENING,
    Challenge(
        name="there and back",
        cluster=shop,
        goals=(
            Goal(
                "Give the basket two owners.",
                reached=two_owners,
                hint="A retry makes a second copy. When would n2 accept both of them?",
                solution=_delay_the_first_transfer,
                turn=_prompt,
                is_lost=_is_settled,
                why_lost=_why_one_owner,
                settings={"accepts": IF_EMPTY},
                highlights=lambda cluster: [Highlight(server, BASKET) for server in SERVERS],
            ),
            Goal(
                "Do it again, now that the servers compare the numbers of the moves.",
                reached=two_owners,
                hint="Let an old transfer arrive late, and watch its receiver.",
                solution=_delay_the_first_transfer,
                turn=_prompt,
                is_lost=_is_settled,
                why_lost=_why_one_owner,
                impossible=(
                    "A server remembers its last move even when the basket is gone. So each move "
                    "is accepted once, and only after its sender has given the basket up."
                ),
                settings={"accepts": IF_NEWER},
            ),
        ),
        controls=("drop", "delay"),
        actions=(Action(MOVE, _move, enabled=lambda cluster: bool(_owners(cluster)), at="boss"),),
        parameters=(
            Parameter("accepts", "Accept a basket", values=(IF_EMPTY, IF_NEWER), default=IF_EMPTY),
        ),
        focus=Focus(
            title="Who owns the basket?",
            ring=True,
            pictograms={"n*": "database", "boss": "radar"},
            watch=_watch,
            draw=_draw,
            messages=_tag,
            says={"HandOver": _caption_departure, "Basket": _caption_arrival},
        ),
        speed=SPEED,
        horizon=2 * DELAY,
        delay=DELAY,
    ),
)
