"""The opening picture: a write waits for the lease of a cache that is cut off."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Countdown, Item, Records, Tag

LATENCY = 0.05
KEY = "tea"
OLD_PRICE = "$3"
NEW_PRICE = "$4"
PRICE_COLOURS = {OLD_PRICE: "tint1", NEW_PRICE: "tint2"}
LEASE = 1.0  # as in the solution


def replay(names):
    nodes = {"store": names["Store"], "cache1": names["Cache"], "cache2": names["Cache"]}
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    ann = cluster.client("ann")
    bob = cluster.client("bob")
    read = names["Read"](KEY)
    ann.call("cache1", names["Write"](KEY, OLD_PRICE), timeout=1)
    start = cluster.now

    bob.call("cache2", read, timeout=1)
    bob.call("cache2", read, timeout=1)
    cluster.partition({"store", "cache1"}, {"cache2"})
    ann.call("cache1", names["Write"](KEY, NEW_PRICE), timeout=2)
    cluster.heal()
    bob.call("cache2", read, timeout=1)

    return Replay(
        cluster,
        title="Your finished caches: one is cut off, and still no price is stale",
        columns=("ann bob", "cache*", "store"),
        pictograms={"cache*": "memory-stick", "store": "database"},
        start=start,
        watch=lambda node, state: ("", None),
        draw=draw,
        messages=tag,
        says={
            "Copy": caption_copy,
            "Write": "Ann raises the price, but the store cannot reach cache2 to recall its copy.",
            "Stored": "The store has waited for the end of the lease, and then changed the price.",
            "drop": lambda step: None,
            "partition": lambda step: None,
            "heal": lambda step: None,
        },
    )


def draw(node, state):
    if node == "store":
        price = state["data"].get(KEY, OLD_PRICE)
        item = Item(f"{KEY}: {price}", colour=PRICE_COLOURS[price])
        return [Records([item], capacity=1, durable=True)]
    return [
        Countdown(f"lease on {price}", start=expiry - LEASE, end=expiry)
        for price, expiry in state.get("copies", {}).values()
    ]


def tag(flight):
    match flight.message:
        case {"$": "Read" | "Fetch"}:
            return Tag(f"{KEY}?")
        case {"$": "Invalidate"}:
            return Tag("drop it", "amber")
        case {"$": "Stored" | "Written"}:
            return Tag("done", "green", pictogram="check")
        case {"value": price}:
            return Tag(price, PRICE_COLOURS[price])
    return None


def caption_copy(step):
    if step.time < LEASE:
        return "cache2 gets the price with a lease, and can now answer Bob by itself."
    return "cache2 has to ask the store again, so Bob gets the new price."
