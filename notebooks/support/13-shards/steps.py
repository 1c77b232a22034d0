"""The tasks of the unit "Shards": placing keys, and migrating a shard."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Envelope, Finding, Part, Past, Rule, Step, StepCheck

FOUR = ["n1", "n2", "n3", "n4"]
USERS = [f"client {n}" for n in range(2_000)]
THINGS = 100  # items that Ann adds to her basket
TRIES = 15  # attempts at the handover; with 30% loss, a correct one almost never needs more


def stays(find: Callable[[str], Any]) -> str:
    """Check that keys move only to the new server, and that the servers get similar shares."""
    place = find("place")
    five = [*FOUR, "n5"]
    before = {user: place(user, list(FOUR)) for user in USERS}
    after = {user: place(user, list(five)) for user in USERS}
    if strange := [home for home in after.values() if home not in five]:
        raise AssertionError(
            f"place returned {strange[0]!r}. It should return one of the servers, such as 'n1'"
        )
    shares = Counter(after.values())
    poor = min(five, key=lambda server: shares[server])
    rich = max(five, key=lambda server: shares[server])
    if shares[rich] > 2 * shares[poor]:
        raise AssertionError(
            f"{rich} has {shares[rich]} of {len(USERS):,} baskets, and {poor} has {shares[poor]}: "
            "distribute them evenly"
        )
    moved = [user for user in USERS if before[user] != after[user]]
    if among := [user for user in moved if after[user] != "n5"]:
        who = among[0]
        raise AssertionError(
            f"{len(among)} baskets move from one old server to another. For example, {who} moves "
            f"from {before[who]} to {after[who]}. Baskets should move only to n5"
        )
    return (
        f"{100 * len(moved) / len(USERS):.0f} of 100 baskets move, all to the new server, which "
        "is its fair share."
    )


def moving_day(cluster: Cluster) -> None:
    """The basket moves while messages between the servers get lost; then the old server is switched
    off.
    """
    cluster.link("old", "new", loss=0.3)
    cluster.run(1.5)
    cluster.crash("old")
    cluster.run(3.0)


one_owner = Rule("Single owner", "Once a server has handed off the basket, it adds nothing to it.")


@one_owner.on_change("basket")
def _still_adds(past: Past, step: Step) -> Finding | None:
    basket = step.after["basket"] or []
    if (
        step.node == "old"
        and past.sent("old", "Basket")
        and len(basket) > len(step.before["basket"] or [])
    ):
        text = f"old had sent the basket to new, and then added item {basket[-1]} to its own copy"
        return Finding(
            text, ["old"], "Once old has sent the basket, it no longer owns it: self.basket = None"
        )
    return None


nothing_missing = Rule("Durability", "Nothing that was put into the basket is lost.")


@nothing_missing.on_change("basket")
def _lost(past: Past, step: Step) -> Finding | None:
    basket = step.after["basket"] or []
    if step.node == "new" and (lost := sorted(set(past.memory.get("basket", ())) - set(basket))):
        hint = (
            "Did the basket arrive a second time? Ann has added to it since"
            if basket
            else "Why did new discard it?"
        )
        return Finding(f"item {lost[0]} was in the basket, but has been lost", ["new"], hint)
    if basket and step.node in ("old", "new"):
        past.memory["basket"] = basket
    return None


all_there = Rule("Progress", "The handover completes, and new has every item.", "liveness")


@all_there.on_send("Basket")
def _endless(past: Past, message: Envelope) -> Finding | None:
    if (sent := len(past.sent("old", "Basket"))) > TRIES:
        hint = (
            "How does old find out that the basket has arrived? To reply, return a message from "
            "the handler"
        )
        return Finding(
            f"old has sent the basket {sent} times, and is still retrying",
            ["old", "new"],
            hint,
            "endless",
        )
    return None


@all_there.on_end
def _incomplete(past: Past) -> Finding | None:
    things = len(past.state["new"]["basket"] or ())
    hint = "Three in ten messages get lost. How does old find out that the basket has arrived?"
    return (
        None
        if things == THINGS
        else Finding(f"at the end, new has {things} of Ann's {THINGS} items", ["new"], hint)
    )


def moved(trace: Trace) -> str:
    sent = len(Past.of(trace).sent(kind="Basket"))
    times = "twice" if sent == 2 else f"{sent} times"
    again = f" It was sent {times} before old learned that it had arrived." if sent > 1 else ""
    return f"All {THINGS} items are there, and the basket never had two owners.{again}"


STEPS = (
    StepCheck("stay where you are", ("place",), stays),
    StepCheck(
        "one owner",
        ("Mover",),
        Part(
            "one owner",
            "A basket moves, and nothing is lost",
            1,
            moving_day,
            (one_owner, nothing_missing, all_there),
            roles={"old": "Mover", "new": "Mover", "ann": "Ann", "boss": "Boss"},
        ),
        moved,
        seeds=range(2, 14),
    ),
)
