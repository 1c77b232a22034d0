"""The animations of the unit "Caching and leases".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import (
    Countdown,
    Element,
    Focus,
    Item,
    Label,
    NarratedStep,
    Queue,
    Records,
    SendRecord,
    Tag,
)
from notebooks.support.caching.experiments import count_fetches
from notebooks.support.caching.leases import CITIES, LEASE, LeaseStore

GROUPS = {"caches": ["paris", "tokyo"]}
LEASE_COLUMNS = ("Ann Bob", "paris tokyo", "store Dora")
WEB_COLUMNS = ("Ann Dora Bob", "web*", "cache store")
PICTOGRAMS = {
    "store": "database",
    "cache paris tokyo": "memory-stick",
    "crowd": "users",
    "reader": "eye",
    "writer": "pencil",
}
# Callbacks are modelled as leases that end at this time, which no run reaches.
NEVER = 1e9


def expiry(cluster: Cluster) -> Replay:
    """A copy outlives a write, until its time to live is over."""

    def draw(node: str, state: Mapping[str, Any]) -> list[Element]:
        return [Countdown("time to live", timer="forget")] if node == "cache" else []

    return Replay(
        cluster,
        title="When does Ann see the new price?",
        columns=WEB_COLUMNS,
        pictograms=PICTOGRAMS,
        watch=price_label,
        draw=draw,
        messages=tag,
        says={"price": caption_price, "Price": _caption_reply},
        start=cluster.history[1].invoked,
        outcome="The cache served the old price until its copy expired.",
    )


def leases(cluster: Cluster) -> Replay:
    """A write waits for one acknowledgement, and for one lease to expire."""
    return Replay(
        cluster,
        title="When may the price change?",
        columns=LEASE_COLUMNS,
        pictograms=PICTOGRAMS,
        watch=price_label,
        draw=draw_leases,
        messages=tag,
        groups=GROUPS,
        says=LEASE_CAPTIONS,
        start=0.9,
        outcome="Both copies were gone before the price changed.",
    )


def herd(cluster: Cluster) -> Replay:
    """Every read sends a fetch of its own, until the first reply arrives."""

    def draw(node: str, state: Mapping[str, Any]) -> list[Element]:
        if node != "paris":
            return []
        return [Queue([Item(colour="amber")] * state["misses"], title="waiting reads")]

    def mark_fetches(flight: SendRecord) -> Tag | None:
        return Tag(colour="amber") if flight.name in ("Fetch", "Fetched") else None

    return Replay(
        cluster,
        title="How many reads reach the store?",
        columns=("crowd", "paris", "store"),
        pictograms=PICTOGRAMS,
        watch=price_label,
        draw=draw,
        messages=mark_fetches,
        says={"Fetch": "The first fetch arrives, with more behind it.", "price": caption_price},
        outcome=f"One missing copy caused {count_fetches(cluster)} fetches.",
    )


def price_tint(price: int) -> str:
    return f"tint{price % 4 + 1}"


def price_label(node: str, state: Mapping[str, Any]) -> Label:
    """Label the store and the caches with their prices."""
    if "price" not in state:
        return "", None
    if state["price"] is None:
        return "empty", None
    return f"€{state['price']}", price_tint(state["price"])


def draw_leases(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw each lease twice: as its holder counts it, and as the store does."""
    if node != "store":
        if state.get("price") is None or state["lease_end"] == NEVER:
            return []
        return [Countdown("lease", start=state["lease_end"] - LEASE, end=state["lease_end"])]

    elements: list[Element] = []
    for cache, end in state.get("holders", {}).items():
        if end == NEVER:
            elements.append(Records([f"callback: {cache}"]))
        else:
            elements.append(Countdown(f"lease: {cache}", start=end - LeaseStore.WAIT, end=end))
    if state.get("waiting_writes"):
        elements.append(Records([Item("write waits", colour="amber", tentative=True)]))
    return elements


def tag(flight: SendRecord) -> Tag:
    """Label a message with the price that it carries, or else with its kind."""
    if flight.name == "Invalidated" or (flight.name, flight.sender) == ("Delete", "cache"):
        return Tag("ack")
    if flight.name not in ("Price", "Fetched", "Fill", "Write"):
        return Tag(flight.name.lower())
    price = flight.message["price"]
    return Tag(f"€{price}", colour=price_tint(price))


def caption_price(step: NarratedStep) -> str | None:
    """Say that the price has changed, or that a copy has come or gone."""
    price = step.changed["price"]
    if "price" not in step.before:  # The node boots.
        return None
    if step.node == "store":
        return f"The store changes the price to €{price}."
    cache = "The cache" if step.node == "cache" else step.node.title()
    if price is not None and step.changed.get("lease_end", NEVER) != NEVER:
        return f"{cache} keeps a copy until {step.changed['lease_end']:.1f} s: €{price}."
    if price is not None:
        return f"{cache} keeps a copy: €{price}."
    if step.sender:
        return f"{cache} drops its copy, and acknowledges."
    return f"{cache}'s copy expires."


def _caption_wait(step: NarratedStep) -> str | None:
    if step.changed["waiting_writes"] > step.before.get("waiting_writes", 0):
        return "The store holds back Dora's write."
    return None


def _caption_grant(step: NarratedStep) -> str | None:
    end = step.changed.get("holders", {}).get(step.sender, NEVER)
    if end == NEVER:
        return None
    return f"The store grants {step.sender} a lease, and will honour it until {end:.1f} s."


def _caption_deletion(step: NarratedStep) -> str | None:
    if step.node != "cache" or step.changed:
        return None
    return "The cache has no copy to delete."


def _caption_reply(step: NarratedStep) -> str | None:
    return f"{step.node} sees €{step.message['price']}." if step.node in CITIES else None


LEASE_CAPTIONS = {
    "Price": _caption_reply,
    "Fetch": _caption_grant,
    "price": caption_price,
    "waiting_writes": _caption_wait,
}
LATE_FILL = Focus(
    columns=WEB_COLUMNS,
    pictograms=PICTOGRAMS,
    watch=price_label,
    messages=tag,
    says={"price": caption_price, "Delete": _caption_deletion},
)
