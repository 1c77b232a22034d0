"""The opening of the unit "Caching and leases": an old price that stays in a look-aside cache."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from labkit import Cluster
from labkit.authoring import (
    Action,
    Attempt,
    Challenge,
    Goal,
    Highlight,
    Loss,
    Move,
    Past,
    messages_in_flight,
)
from labkit.view.director import Element, Focus, Item, Label, NarratedStep, Records
from notebooks.support.caching import animations
from notebooks.support.caching.leases import FIRST_PRICE

NEW_PRICE = 12
WRITE = f"Change the price to €{NEW_PRICE}"
LATENCY = 1.0
SPEED = 1.0  # a message is on the screen for one second
START = LATENCY / 2
DELAY = 5 * LATENCY  # outlasts the four messages of a write

# What a message that carries the price means, by its class and its receiver.
READ_STAGES = {
    ("Price", "reader"): "The cache had no copy, so the store tells the reader the price.",
    ("Fill", "cache"): "The reader sends the cache a copy.",
}


def shop(find: Callable[[str], Any]) -> Cluster:
    """Return the notebook's shop, in which one of two web servers has begun to read."""
    read = find("Read")()
    write = find("Write")(NEW_PRICE)

    class Web(find("Invalidating")):  # type: ignore[misc]
        """Makes its own requests, so that the picture needs no clients."""

        async def start(self) -> None:
            if self.id == "reader":
                await self.read(read, self.id)

        async def change_price(self) -> None:
            await self.write(write, self.id)

    class Cache(find("Cache")):  # type: ignore[misc]
        """Remembers a deletion, so that the picture can show what came after it."""

        def forget(self) -> None:
            super().forget()
            self.has_deleted = self.price is None

    nodes = {"reader": Web, "cache": Cache, "writer": Web, "store": find("Store")}
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    cluster.run(START)
    return cluster


def _write(cluster: Cluster) -> None:
    writer = cluster.nodes["writer"]
    writer.after(0, writer.change_price)


def _can_write(cluster: Cluster) -> bool:
    return not any(cluster.trace.select("send", node="writer"))


def _copy(cluster: Cluster) -> int | None:
    return cluster.nodes["cache"].price if cluster.up("cache") else None


def is_stale_forever(cluster: Cluster) -> str | None:
    has_deleted = any(
        event.peer == "writer" for event in cluster.trace.select("send", node="cache")
    )
    if not has_deleted or _copy(cluster) != FIRST_PRICE:
        return None
    return (
        f"The store says €{NEW_PRICE}, and every visitor will see €{FIRST_PRICE}. The deletion "
        "overtook the old price on its way to the cache."
    )


def _prompt(cluster: Cluster, moves: Sequence[Move]) -> str | None:
    if {move.verb for move in moves} == {"delay", "press"}:
        return None  # The race is set up.
    for message in messages_in_flight(cluster):
        if stage := READ_STAGES.get((message.name, message.receiver)):
            return stage if _can_write(cluster) else f"{stage} The writer has sent its change."
    if _can_write(cluster) and cluster.is_idle:
        return "The read is over. See what a change of the price does now."
    return None


def _why_fresh(cluster: Cluster) -> Loss:
    past = Past.of(cluster.trace)
    fills = past.received("cache", "Fill")
    deletions = past.received("cache", "Delete")
    if _can_write(cluster):
        return Loss("The price was never changed.", rewind_to=START)
    if not fills or not deletions:
        return Loss("The copy and the deletion must both reach the cache.", rewind_to=START)
    if fills[0]["price"] == NEW_PRICE:
        reason = "The price changed before the store answered the reader, so the copy was not old."
    elif past.received("cache")[-1].kind == "Delete":
        reason = "The old price reached the cache, but the deletion came later and removed it."
    else:
        reason = "The old price arrived after the deletion, but the cache did not keep it."
    return Loss(reason, rewind_to=START)


def describe_cache(cluster: Cluster) -> str:
    past = Past.of(cluster.trace)
    arrivals = [
        f"a copy of €{message['price']}" if message.kind == "Fill" else "the deletion"
        for message in past.received("cache")
        if message.kind in ("Fill", "Delete")
    ]
    received = ", and then ".join(arrivals) or "neither a copy nor a deletion"
    content = "is empty" if _copy(cluster) is None else f"holds €{_copy(cluster)}"
    return f"Your cache received {received}. It {content}."


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    if not state.get("has_deleted"):
        return "", None
    return "has had the deletion" if state["price"] is None else "filled after the deletion", None


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if "price" not in state:
        return []
    price = state["price"]
    copies = [] if price is None else [Item(f"€{price}", colour=animations.price_tint(price))]
    return [Records(copies, title="price", capacity=1)]


def _caption_deletion(step: NarratedStep) -> str | None:
    if step.node != "cache" or step.before.get("price") is not None:
        return None
    return "The deletion reaches the cache, which has no copy to delete."


def _read_and_then_write(attempt: Attempt) -> None:
    attempt.finish()
    attempt.press(WRITE)
    attempt.run(2.3 * LATENCY)  # The picture rests with the deletion in flight.


def _overtake_the_fill(attempt: Attempt) -> None:
    attempt.say("Let the reader get the old price.")
    attempt.run(until=lambda _: any(sent.name == "Fill" for sent in attempt.in_flight()))
    attempt.say("Delay its copy for the cache, and change the price meanwhile.")
    attempt.delay(attempt.in_flight()[0], DELAY)
    attempt.press(WRITE)
    attempt.finish()


STALE_SET = Challenge(
    name="the old price",
    cluster=shop,
    goals=(
        Goal(
            "Change the price, and leave the old one in the cache for good.",
            reached=is_stale_forever,
            hint="The deletion empties the cache. Where else could the old price be just then?",
            solution=_overtake_the_fill,
            highlights=lambda cluster: [Highlight("cache", f"€{FIRST_PRICE}")],
            turn=_prompt,
            why_lost=_why_fresh,
        ),
    ),
    controls=("delay",),
    actions=(Action(WRITE, _write, enabled=_can_write, at="writer"),),
    focus=Focus(
        title="Can an old price stay in the cache for good?",
        columns=("reader writer", "cache store"),
        pictograms=animations.PICTOGRAMS,
        watch=_watch,
        draw=_draw,
        messages=animations.tag,
        says={"price": animations.caption_price, "Delete": _caption_deletion},
    ),
    speed=SPEED,
    delay=DELAY,
    preview=_read_and_then_write,
)
