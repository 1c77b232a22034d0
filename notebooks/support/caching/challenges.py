"""The challenges of the unit on caching. Three flawed designs of leases each allow a stale read."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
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
from labkit.view.director import Element, Focus, Records, join_names
from notebooks.support.caching import animations
from notebooks.support.caching.leases import (
    CITIES,
    FIRST_PRICE,
    LEASE,
    LeaseCache,
    LeaseStore,
    Raise,
    Read,
)
from notebooks.support.caching.stale_set import STALE_SET

# A message takes a second on screen.
LATENCY = 0.4
SPEED = 0.4
WRITE = "Dora raises the price"
CALLBACK_TIMEOUT = 2.0
CLIENT_TIMEOUT = 9.0  # outlasts a lease and two round trips
HORIZON = 4 * LEASE  # lets a lease that was delayed twice arrive and run out


class CallbackStore(LeaseStore):
    """A store whose promises never expire, so it has to give up on a silent cache."""

    def grant(self, cache: str) -> None:
        self.holders[cache] = animations.NEVER

    def ack_timeout(self, cache: str) -> float:
        return CALLBACK_TIMEOUT


class CallbackCache(LeaseCache):
    """Serves its copy until it is invalidated."""

    def keep(self, price: int, asked_at: float) -> None:
        self.price = price
        self.lease_end = animations.NEVER


class LateCache(LeaseCache):
    """Counts its lease from the arrival of the reply."""

    def keep(self, price: int, asked_at: float) -> None:
        super().keep(price, self.now)


class ForgetfulStore(LeaseStore):
    """Believes after a restart that nobody holds a lease."""

    def recover(self) -> None:
        pass


DESIGNS = {
    "callbacks": (CallbackStore, CallbackCache),
    "late start": (LeaseStore, LateCache),
    "in memory": (ForgetfulStore, LeaseCache),
    "careful": (LeaseStore, LeaseCache),
}
STORE_MESSAGES = {"Fetched": "the price", "Invalidate": "an invalidation"}
LESSONS = {
    "callbacks": "The store gave up on a cache that was still serving its copy.",
    "late start": "The lease ended later at the cache than at the store.",
    "in memory": "The store forgot a lease, and its holder did not.",
}


def shop(design: str) -> Cluster:
    """Return a shop whose caches are empty."""
    store, cache = DESIGNS[design]
    return Cluster(nodes={"paris": cache, "tokyo": cache, "store": store}, latency=LATENCY)


def _is_idle(cluster: Cluster, client: str) -> bool:
    return not any(call.client == client and call.outcome == "pending" for call in cluster.history)


def _reading(client: str) -> Action:
    def read(cluster: Cluster) -> None:
        cluster.client(client).invoke(CITIES[client], Read(), timeout=CLIENT_TIMEOUT)

    return Action(
        f"{client} reads",
        read,
        enabled=lambda cluster: _is_idle(cluster, client),
        at=client,
        text="Read",
    )


def _write(cluster: Cluster) -> None:
    cluster.client("Dora").invoke("store", Raise(), timeout=CLIENT_TIMEOUT)


def _writes(cluster: Cluster) -> list[Any]:
    """Return Dora's operations. She writes at most once in an attempt."""
    return [call for call in cluster.history if call.client == "Dora"]


def _find_stale_read(cluster: Cluster) -> tuple[Any, Any] | None:
    """Return an operation, and a read that began after it but got an older price."""
    answered = [call for call in cluster.history if call.outcome == "ok"]
    for read in answered:
        for earlier in answered:
            precedes = earlier.completed is not None and earlier.completed <= read.invoked
            if precedes and earlier.reply.price > read.reply.price:
                return earlier, read
    return None


def stale_read(cluster: Cluster, design: str) -> str | None:
    """Describe a read that began after somebody was told a newer price, if there is one."""
    operations = _find_stale_read(cluster)
    if operations is None:
        return None
    earlier, read = operations
    return (
        f"{earlier.client} was told €{earlier.reply.price}, and then {read.client} "
        f"read €{read.reply.price}. {LESSONS.get(design, '')}"
    )


def _highlight_stale_read(cluster: Cluster) -> list[Highlight]:
    operations = _find_stale_read(cluster)
    assert operations is not None
    _, read = operations
    return [Highlight(read.client, f"€{read.reply.price}"), Highlight(CITIES[read.client])]


def _holders_of_old_price(cluster: Cluster) -> list[str]:
    caches = filter(cluster.up, CITIES.values())
    return [cache for cache in caches if cluster.nodes[cache].price == FIRST_PRICE]


def _prompt(cluster: Cluster) -> str | None:
    stage = _describe_stage(cluster)
    absences = [f"The node {id} is down." for id in cluster.ids if not cluster.up(id)]
    return stage and " ".join([stage, *absences])


def _describe_stage(cluster: Cluster) -> str | None:
    has_readers = not all(_is_idle(cluster, client) for client in CITIES)
    if any(write.reply for write in _writes(cluster)):
        return None if has_readers else "Dora's new price is confirmed. Who reads now?"
    for message in reversed(messages_in_flight(cluster)):
        if message.name in STORE_MESSAGES:
            return f"The store sends {message.receiver} {STORE_MESSAGES[message.name]}."
    if has_readers or _writes(cluster):
        return None
    if holders := _holders_of_old_price(cluster):
        return f"There is a copy in {join_names(holders)}."
    return "Neither cache has a copy. Let somebody read or write."


def _is_request_lost(cluster: Cluster) -> bool:
    """Return whether Dora has sent a request that will never reach the store."""
    is_in_flight = any(message.sender == "Dora" for message in messages_in_flight(cluster))
    has_arrived = any(event.peer == "Dora" for event in cluster.trace.select("deliver"))
    return bool(_writes(cluster)) and not is_in_flight and not has_arrived


def _is_hopeless(cluster: Cluster) -> bool:
    """Return whether Dora's write has failed, or has left no old price that a read could get."""
    if _is_request_lost(cluster):
        return True
    writes = _writes(cluster)
    if not writes or any(call.outcome == "pending" for call in cluster.history):
        return False
    if not writes[0].reply:
        return True
    may_be_filled = any(message.name == "Fetched" for message in messages_in_flight(cluster))
    return not may_be_filled and not _holders_of_old_price(cluster)


def _why_fresh(cluster: Cluster, design: str) -> Loss:
    writes = _writes(cluster)
    if not writes:
        reason = "Dora never raised the price, so no read could be stale."
    elif _is_request_lost(cluster):
        reason = "Dora's request never reached a running store, so the price has not changed."
    elif not writes[0].reply:
        reason = "Dora has had no confirmation of a new price."
    else:
        reason = _fate_of_old_copy(cluster, confirmed_at=writes[0].completed)
        has_restarted = len(list(cluster.trace.select("start", node="store"))) > 1
        if design == "careful" and has_restarted:
            reason = f"The restarted store assumed that every cache held a lease. {reason}"
    return Loss(reason, rewind_to=0.0)


def _fate_of_old_copy(cluster: Cluster, confirmed_at: float) -> str:
    """Say what became of the last copy of the old price."""
    if holders := _holders_of_old_price(cluster):
        return f"The old price is still in {join_names(holders)}, but no later read got it."
    past = Past.of(cluster.trace)
    steps = [step for step in past.steps() if step.node != "store"]
    with_copy = [
        step for step in steps if FIRST_PRICE in (step.before["price"], step.after["price"])
    ]
    if not with_copy:
        return "No cache ever kept the old price. A read must leave a copy before Dora writes."

    last = with_copy[-1]
    if last.cause == "boot" or last.after["price"] == FIRST_PRICE:  # restarted, or still down
        return f"The copy in {last.node} was lost in a crash."
    if last.time > confirmed_at:
        return f"The copy in {last.node} outlived the write, but no new read reached it in time."
    if last.message is not None:
        return f"The store reached {last.node}, which gave up its old copy."
    return f"The lease in {last.node} ran out before Dora's write was confirmed."


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if "replies" not in state:
        return animations.draw_leases(node, state)
    prices = [f"€{reply['price']}" for reply in state["replies"]]
    return [Records(prices, title="told", capacity=1 if node == "Dora" else 2)]


def _let_bob_read(attempt: Attempt) -> None:
    attempt.press("Bob reads")
    attempt.run(until=lambda cluster: _is_idle(cluster, "Bob"))


def _read_after_the_write(attempt: Attempt) -> None:
    attempt.run(until=lambda cluster: _is_idle(cluster, "Dora"))
    attempt.say("The new price is confirmed. Bob reads again.")
    _let_bob_read(attempt)


def _drop_the_invalidation(attempt: Attempt) -> None:
    _let_bob_read(attempt)
    attempt.press(WRITE)
    attempt.next_turn()
    attempt.say("Tokyo has a copy. Drop the invalidation.")
    attempt.drop(*attempt.in_flight())
    _read_after_the_write(attempt)


def _delay_the_lease(attempt: Attempt) -> None:
    attempt.press("Bob reads")
    attempt.next_turn()
    attempt.say("The store is already counting. Delay its reply.")
    (reply,) = attempt.in_flight()
    attempt.delay(reply, LEASE)
    attempt.run(until=lambda cluster: _is_idle(cluster, "Bob"))
    attempt.press(WRITE)
    _read_after_the_write(attempt)


def _restart_the_store(attempt: Attempt) -> None:
    _let_bob_read(attempt)
    attempt.say("Tokyo has a lease. Restart the store.")
    attempt.restart("store")
    attempt.press(WRITE)
    _read_after_the_write(attempt)


CHALLENGES = (
    STALE_SET,
    Challenge(
        name="yesterday's price",
        cluster=shop,
        goals=(
            Goal(
                "Cause a stale read. The store uses callbacks, and waits for at most 2 s.",
                reached=stale_read,
                hint="Let Bob read. Then make sure that the invalidation never reaches Tokyo.",
                solution=_drop_the_invalidation,
                highlights=_highlight_stale_read,
                settings={"design": "callbacks"},
                forbids=("crash", "restart"),
                turn=_prompt,
                is_lost=_is_hopeless,
                why_lost=_why_fresh,
            ),
            Goal(
                "Do it with leases, which a cache counts from the moment that they arrive.",
                reached=stale_read,
                hint="The store counts from when it sends the lease. Delay that reply.",
                solution=_delay_the_lease,
                highlights=_highlight_stale_read,
                settings={"design": "late start"},
                forbids=("crash", "restart"),
                turn=_prompt,
                is_lost=_is_hopeless,
                why_lost=_why_fresh,
            ),
            Goal(
                "That is fixed. Do it again: the store trusts a list of holders in its memory.",
                reached=stale_read,
                hint="Let Bob read, and restart the store. Whom does it invalidate now?",
                solution=_restart_the_store,
                highlights=_highlight_stale_read,
                settings={"design": "in memory"},
                turn=_prompt,
                is_lost=_is_hopeless,
                why_lost=_why_fresh,
            ),
            Goal(
                "Now try it when a restarted store assumes that every cache holds a lease.",
                reached=stale_read,
                hint="Compare the lease's bar at the cache with its bar at the store.",
                solution=_restart_the_store,
                impossible=(
                    "Every lease now ends at the cache before it ends at the store, and a write "
                    "waits for that. Only a clock that drifts too far could break this."
                ),
                settings={"design": "careful"},
                turn=_prompt,
                is_lost=_is_hopeless,
                why_lost=_why_fresh,
            ),
        ),
        controls=("crash", "restart", "drop", "delay"),
        actions=(
            *(_reading(name) for name in CITIES),
            Action(
                WRITE,
                _write,
                enabled=lambda cluster: not _writes(cluster),
                at="Dora",
                text="Raise price",
            ),
        ),
        parameters=(Parameter("design", "Design", values=tuple(DESIGNS), default="callbacks"),),
        focus=Focus(
            title="Can a read return yesterday's price?",
            columns=animations.LEASE_COLUMNS,
            pictograms=animations.PICTOGRAMS,
            watch=animations.price_label,
            draw=_draw,
            messages=animations.tag,
            groups=animations.GROUPS,
            says=animations.LEASE_CAPTIONS,
        ),
        speed=SPEED,
        horizon=HORIZON,
        delay=LEASE,
    ),
)
