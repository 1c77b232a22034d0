"""What learners write in the unit "Shards": where a key lives, and how it moves house."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Part, StepCheck
from labkit.check import Violation, events, no_errors

FOUR = ["n1", "n2", "n3", "n4"]
USERS = [f"customer {n}" for n in range(2_000)]
THINGS = 100  # that Ann puts into her basket
TRIES = 15  # to hand it over: if three in ten messages get lost, hardly anybody needs more


def stays(find: Callable[[str], Any]) -> str:
    """Only what the new server takes over may move, and all get about as much."""
    place, five = find("place"), [*FOUR, "n5"]
    before = {user: place(user, list(FOUR)) for user in USERS}
    after = {user: place(user, list(five)) for user in USERS}
    if strange := [home for home in after.values() if home not in five]:
        raise AssertionError(f"place returned {strange[0]!r}. It should return one of the servers, such as 'n1'")
    shares = Counter(after.values())
    poor, rich = min(five, key=lambda server: shares[server]), max(five, key=lambda server: shares[server])
    if shares[rich] > 2 * shares[poor]:
        raise AssertionError(
            f"{rich} has {shares[rich]} of {len(USERS):,} baskets, and {poor} has {shares[poor]}: share them evenly"
        )
    moved = [user for user in USERS if before[user] != after[user]]
    if among := [user for user in moved if after[user] != "n5"]:
        who = among[0]
        raise AssertionError(
            f"{len(among)} baskets move from one old server to another: {who}'s, say, from {before[who]} to "
            f"{after[who]}. Only n5 is new"
        )
    return f"{100 * len(moved) / len(USERS):.0f} of 100 baskets move, all of them to the new server."


def moving_day(cluster: Cluster) -> None:
    """The basket moves while messages between the servers get lost; then the old server is switched off."""
    cluster.link("old", "new", loss=0.3)
    cluster.run(1.5)
    cluster.crash("old")
    cluster.run(3.0)


def one_owner(trace: Trace) -> Violation | None:
    """Once a server has sent the basket away, it puts nothing more into it."""
    things, sent = 0, 0
    for event in events(trace, "state", "send"):
        if event.node != "old":
            continue
        if event.kind == "send":
            sent += event.data.get("$") == "Basket"
            if sent > TRIES:
                what = f"old has sent the basket {sent} times, and goes on"
                hint = "new has it by now. How does old find out? A handler that returns a message answers its sender"
                return Violation.at(event, "One owner", what, "old", "new", hint=hint)
        elif event.data.get("basket") is not None:
            if sent and len(event.data["basket"]) > things:
                what = f"old had sent the basket to new, and then put thing {event.data['basket'][-1]} into its own"
                hint = "From the moment when old sends the basket, it isn't its own any more: self.basket = None"
                return Violation.at(event, "One owner", what, "old", hint=hint)
            things = len(event.data["basket"])
    return None


def nothing_missing(trace: Trace) -> Violation | None:
    """The basket grows, and nothing in it is lost."""
    basket: list[int] = []
    for event in events(trace, "state"):
        if event.node not in ("old", "new") or "basket" not in event.data:
            continue
        now = event.data["basket"] or []
        if event.node == "new" and (lost := sorted(set(basket) - set(now))):
            what = f"thing {lost[0]} was in the basket, and isn't any more"
            hint = "Did the basket arrive a second time? Ann has added things to it since"
            if basket and not now:
                hint = "new had the basket, and gave it away"
            return Violation.at(event, "Nothing is lost", what, "new", hint=hint)
        basket = now if now else basket
    return None


def all_there(trace: Trace) -> Violation | None:
    """In the end, new has everything."""
    basket: list[int] = []
    for event in events(trace, "state"):
        if event.node == "new":
            basket = event.data.get("basket", basket) or []
    if len(basket) == THINGS:
        return None
    what = f"in the end, new has {len(basket)} of Ann's {THINGS} things"
    hint = "Three in ten messages get lost. How does old find out that the basket has arrived?"
    return Violation.at_end(trace, "Everything arrives", what, "new", hint=hint)


def moved(trace: Trace) -> str:
    sent = sum(event.data.get("$") == "Basket" for event in events(trace, "send"))
    times = "twice" if sent == 2 else f"{sent} times"
    again = f" It was sent {times} until old knew that it had arrived." if sent > 1 else ""
    return f"All {THINGS} things are there, and there was never more than one basket.{again}"


STEPS = (
    StepCheck("stay where you are", ("place",), stays),
    StepCheck(
        "one owner",
        ("Mover",),
        Part("one owner", "A basket moves, and nothing is lost", 1, moving_day, (one_owner, nothing_missing, all_there),
             (no_errors,), roles={"old": "Mover", "new": "Mover", "ann": "Ann", "boss": "Boss"}),
        moved,
        seeds=range(2, 14),
    ),
)  # fmt: skip
