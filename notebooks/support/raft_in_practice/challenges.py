"""The opening of the unit "Raft: compaction, membership and reads": a log that only grows."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.authoring import Action, Attempt, Challenge, Goal, Highlight
from labkit.protocols.raft import RaftLog
from labkit.protocols.sessions import Put
from labkit.view.director import Element, Focus, Item, Label, NarratedStep, Records, SendRecord, Tag

from .outage import OUTAGE

RAISE = "Raise the price"
FIRST_PRICE = 101  # cents
MISSED_PRICES = 4  # at the start
LONG_BACKLOG = 6
ENTRIES_SHOWN = 8
LATENCY = 0.01
SPEED = 0.025  # a write takes under two seconds on screen
WRITE_SECONDS = 5 * LATENCY  # a write takes four messages


def _leaders(cluster: Cluster) -> list[str]:
    return [id for id, node in cluster.nodes.items() if node.role == "leader"]


def _raise_price(cluster: Cluster) -> None:
    cents = FIRST_PRICE + len(cluster.history)
    request = Put(key="espresso", value=cents, serial=cents)
    cluster.client("ann").invoke(_leaders(cluster)[0], request, timeout=2 * WRITE_SECONDS)


def _can_raise_price(cluster: Cluster) -> bool:
    return bool(_leaders(cluster)) and cluster.history[-1].outcome != "pending"


def cafe() -> Cluster:
    """Return three servers, of which n3 is down and has missed all prices but the first."""
    cluster = Cluster(RaftLog, size=3, seed=2, latency=LATENCY)
    cluster.run(0.5)  # n1 is now the leader
    _raise_price(cluster)
    cluster.run(WRITE_SECONDS)
    cluster.crash("n3")
    for _ in range(MISSED_PRICES):
        _raise_price(cluster)
        cluster.run(WRITE_SECONDS)
    return cluster


def _raise_once(attempt: Attempt) -> None:
    attempt.press(RAISE)
    attempt.run(2 * WRITE_SECONDS)


def _fetched_prices(cluster: Cluster) -> list[int]:
    """Return the prices that n3 has received since it failed."""
    if not cluster.up("n3"):
        return []
    prices = [entry.command.value for entry in cluster.nodes["n3"].log if entry.command]
    return prices[1:]


def backlog_is_fetched(cluster: Cluster) -> str | None:
    prices = _fetched_prices(cluster)
    if len(prices) < LONG_BACKLOG:
        return None
    return (
        f"n3 has fetched all {len(prices)} prices that it missed, although only the last one, "
        f"{prices[-1]}, still matters."
    )


def _highlight_outdated_prices(cluster: Cluster) -> list[Highlight]:
    return [Highlight("n3", str(price)) for price in _fetched_prices(cluster)[:-1]]


def _prompt(cluster: Cluster) -> str | None:
    if cluster.up("n3"):
        return "n3 is running again, and has yet to fetch the prices that it missed."
    if not _can_raise_price(cluster):
        return None
    return f"n3 is down, and has missed {len(cluster.history) - 1} prices."


def _why_backlog_is_short(cluster: Cluster) -> str:
    if not cluster.up("n3"):
        return "n3 is still down, so it has fetched nothing."
    count = len(_fetched_prices(cluster))
    return f"n3 fetches one entry for each price that it has missed, and those were only {count}."


def _restart_n3_late(attempt: Attempt) -> None:
    attempt.say(f"n3 restarts, after it has missed {LONG_BACKLOG} changes of the price.")
    for _ in range(LONG_BACKLOG - MISSED_PRICES):
        attempt.press(RAISE)
        attempt.run(WRITE_SECONDS)
    attempt.restart("n3")
    attempt.finish()


def _prices(entries: list[Mapping[str, Any]]) -> list[int]:
    """Return the prices in a log. A new leader's first entry has none."""
    return [entry["command"]["value"] for entry in entries if entry.get("command")]


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    if "store" not in state:
        return None
    price = state["store"].get("espresso", "?")
    return f"price {price}", "blue" if state["role"] == "leader" else None


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if "log" not in state:
        return []
    prices = _prices(state["log"])
    items = [Item(str(price), colour="tint1" if price == prices[-1] else None) for price in prices]
    return [Records(items, title="log", durable=True, capacity=ENTRIES_SHOWN)]


def _tag(flight: SendRecord) -> Tag | None:
    if flight.name == "Put":
        return Tag(f"price {flight.message['value']}", colour="tint1")
    if flight.name == "Appended":
        return Tag("ok" if flight.message["success"] else "no")
    if flight.name != "AppendEntries":
        return None
    prices = _prices(flight.message["entries"])
    if len(prices) == 1:
        return Tag(str(prices[0]), colour="tint1")
    # The length of the backlog for n3 would give the answer away.
    return Tag("prices", colour="tint1") if prices else Tag("heartbeat")


def _caption_log(step: NarratedStep) -> str | None:
    prices = _prices(step.changed["log"])
    added_count = len(prices) - len(_prices(step.before["log"]))
    if added_count > 1:
        return f"{step.node} has to store {added_count} prices, although only the last one matters."
    if added_count == 1:
        return f"{step.node} appends the price {prices[-1]} to its log."
    return None


CHALLENGES = (
    Challenge(
        name="the price of an espresso",
        cluster=cafe,
        goals=(
            Goal(
                f"Make n3 fetch {LONG_BACKLOG} log entries at once, just to learn one price.",
                reached=backlog_is_fetched,
                highlights=_highlight_outdated_prices,
                hint="Every price that n3 misses is one more entry. Restart it last.",
                solution=_restart_n3_late,
                spares=("n1", "n2"),
                budget={"restart": 1},
                turn=_prompt,
                is_lost=lambda cluster: bool(_fetched_prices(cluster)),
                why_lost=_why_backlog_is_short,
            ),
        ),
        controls=("restart",),
        actions=(Action(RAISE, _raise_price, enabled=_can_raise_price, at="ann"),),
        focus=Focus(
            title="When n3 restarts, how much must it fetch to learn one price?",
            watch=_watch,
            draw=_draw,
            messages=_tag,
            says={"log": _caption_log, "drop": ""},
        ),
        speed=SPEED,
        horizon=0.3,  # several heartbeats
        preview=_raise_once,
    ),
    OUTAGE,
)
