"""Checks for the tasks of the unit "Sharding".

The tasks: placing servers on a ring, and migrating a shard.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from itertools import count
from typing import Any
from unittest.mock import patch

from labkit import Trace
from labkit.authoring import (
    Activity,
    Envelope,
    Part,
    Past,
    Rule,
    Scenario,
    Seeded,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    count_of,
    describe_step,
)
from labkit.explore import Until

from .ring import make_ring, shares

STORY_SHOP = ("n1", "n2", "n3", "n4", "n5")  # The last server of a shop is the new one.
LONG_NAME = "baskets.production.europe-west.cluster.internal.shop.example.org"
NAME_PATTERNS = ("n{}", "10.0.0.{}", f"{LONG_NAME}:{{}}", f"{{}}.{LONG_NAME}")
# These names become equal if they are tidied up, or reduced to ASCII.
LOOKALIKES = ("db-a", "DB-A", "db_a", "db.a", "db a", "dba", "db-α", "db-β")
CITIES = ("oslo", "rome", "lima", "cairo", "tokyo", "kyoto", "paris", "quito", "riga", "são paulo")
SHOPS = 200
# With 64 tokens, about one shop in 5,000 is unfair by chance. With 20 tokens, one in 14 is.
UNLUCKY_SHOPS = 2
MIN_SHARE = 0.1  # half the average of five servers
MAX_SHARE = 0.3
MAX_TOKENS = 1000  # per server; the notebook goes on to draw them all
BASKET_ITEMS = 100  # items that Ann adds to her basket
MAX_ATTEMPTS = 15  # at the handover, while the link loses nothing
ROUND_TRIP = 0.1  # seconds; twice as long as any
LOSS = 0.3
# For each run, how many baskets and then how many replies are lost in a row, besides those that
# chance loses. The first run is the story's, and the others draw Ann's items.
LOSSES = ((0, 0), (0, 1), (1, 0), (0, 3), (2, 2), (1, 1), (0, 0), (3, 5), (0, 25), (1001, 0))
# An outage ends early if no attempt is made for so many seconds. So a sender whose timeouts grow
# without limit loses fewer messages.
LONGEST_GAP = 11.0
LONG_OUTAGE = 10  # losses in a row, after which the outage also lasts for `LONG_PAUSE`
LONG_PAUSE = 30 * 86400.0  # seconds; outlasts any deadline
HANDOVER_TIMEOUT = 25.0  # seconds that the handover may take after an outage
MAX_REFUSALS = 20  # of one item, after which Ann waits for the handover, to keep the run short


def _check_tokens_of(server: str, tokens: Callable[[str], Any]) -> list[float]:
    positions = tokens(server)
    call = f"tokens({server!r})"
    assert isinstance(positions, list) and positions, f"{call} should return a list of positions"
    assert all(0 <= position < 1 for position in positions), (
        f"{call} returns a position that is not between 0 and 1"
    )
    assert len(positions) <= MAX_TOKENS, (
        f"Every node stores the whole ring, so give a server at most {MAX_TOKENS:,} tokens"
    )
    assert positions == tokens(server), (
        f"{call} differs from call to call, so two nodes would disagree about the ring"
    )
    with patch.dict(getattr(tokens, "__globals__", {}), hash=_hash_of_another_process):
        assert positions == tokens(server), (
            f"{call} depends on Python's `hash`, which differs between processes. So two nodes "
            "would disagree about the ring"
        )
    assert positions == tokens(_UnseenName(server)), (
        f"{call} depends on what earlier calls have stored. Another node has not made those calls, "
        "so the two would disagree about the ring"
    )
    return sorted(positions)


class _UnseenName(str):
    """A server's name that no dict, list or cache recognizes, as on a node that has not met it."""

    __slots__ = ()

    def __eq__(self, other: object) -> bool:
        return self is other

    def __hash__(self) -> int:
        return ~super().__hash__()


def _hash_of_another_process(value: Any) -> int:
    if isinstance(value, tuple):
        return hash(tuple(map(_hash_of_another_process, value)))
    return hash((value, "salt") if isinstance(value, str | bytes) else value)


def _draw_shops(rng: random.Random) -> list[Sequence[str]]:
    """Return the story's shop and others, each of which has names of one kind."""
    kinds: list[Sequence[str]] = [CITIES, LOOKALIKES]
    for pattern in NAME_PATTERNS:
        kinds.append([pattern.format(number) for number in rng.sample(range(1, 256), 25)])
    return [STORY_SHOP, *(rng.sample(rng.choice(kinds), 5) for _ in range(SHOPS - 1))]


def _unfairness(servers: Sequence[str], positions: Mapping[str, list[float]]) -> str:
    """Say what is wrong when the last of these servers joins the others, if anything."""
    *old_servers, new_server = servers
    before = shares(make_ring(old_servers, positions.__getitem__))
    after = shares(make_ring(servers, positions.__getitem__))
    for server, share in after.items():
        if not MIN_SHARE <= share <= MAX_SHARE:
            return (
                f"Among {', '.join(servers)}, the server {server} owns {share:.1%} of the ring. "
                f"It should own {MIN_SHARE:.0%} to {MAX_SHARE:.0%}"
            )
    for server in old_servers:
        if after[server] >= before[server]:
            return f"Among {', '.join(servers)}, {new_server} takes nothing from {server}"
    return ""


def check_tokens(find: Callable[[str], Any], rng: random.Random) -> str:
    """Check that the shares are similar, and that a new server takes from every old one."""
    shops = _draw_shops(rng)
    positions: dict[str, list[float]] = {}
    problems = []
    for shop in shops:
        for server in shop:
            if server not in positions:
                positions[server] = _check_tokens_of(server, find("tokens"))
        if problem := _unfairness(shop, positions):
            assert shop != STORY_SHOP, problem
            if problem not in problems:
                problems.append(problem)
        assert len(problems) <= UNLUCKY_SHOPS, (
            f"{min(problems, key=len)}. Bad luck may spoil {UNLUCKY_SHOPS} of {SHOPS} shops, but "
            "more go wrong"
        )
    return (
        f"In {SHOPS - len(problems)} of {SHOPS} shops, every server owns {MIN_SHARE:.0%} to "
        f"{MAX_SHARE:.0%} of the ring, and the new server relieves all the others."
    )


def _ann(s: Scenario, things: Sequence[int], first_server: str) -> Activity:
    """Add items as the notebook's Ann does, but with a pause after a refusal."""
    servers = ["old", "new"] if first_server == "old" else ["new", "old"]
    for thing in things:
        for refusals in count():
            add = yield s.invoke("ann", servers[0], "Add", thing=thing, timeout=0.1)
            if type(add.reply).__name__ == "Added":
                break
            servers.reverse()
            yield 0.02
            if refusals >= MAX_REFUSALS:
                yield Until(lambda: _has_arrived(s), timeout=2 * LONG_PAUSE)


def _has_arrived(s: Scenario) -> bool:
    return s.state("new")["basket"] is not None


def _let_a_long_time_pass(s: Scenario) -> None:
    """Pause everybody meanwhile, so that the time costs nothing."""
    s.hold_activities(until=s.now + LONG_PAUSE)
    s.pause("old", "new", seconds=LONG_PAUSE)


def _lose_in_a_row(s: Scenario, sender: str, receiver: str, losses: int) -> None:
    """Lose the next messages on a link that loses all, and then let it lose only some."""
    for lost in range(losses):
        sends = s.sends(where=lambda sent: (sent.sender, sent.receiver) == (sender, receiver))
        if lost == LONG_OUTAGE:
            _let_a_long_time_pass(s)
        if not s.wait_until(sends, LONGEST_GAP, may_time_out="any timeout is allowed"):
            break
    s.cluster.link(sender, receiver, one_way=True, loss=LOSS)


def moving_day(s: Scenario) -> None:
    """Move the basket over a lossy link while Ann shops, and then switch the old server off."""
    run = s.draw(run=range(len(LOSSES)))
    lost_baskets, lost_replies = LOSSES[run]
    *things, last_thing = s.random.sample(range(-5, 35), s.random.randint(5, 40))
    order_time = s.draw(order_time=(s.random.uniform(0.1, 0.6), 0.0))  # Then the basket is empty.
    first_server = s.draw(first_server=("old", "old", "new"))
    if run == 0:
        things = list(range(1, BASKET_ITEMS + 1))
        order_time = 0.5
    s.cluster.link("old", "new", one_way=True, loss=1.0 if lost_baskets else LOSS)
    s.cluster.link("new", "old", one_way=True, loss=1.0 if lost_replies else LOSS)
    s.cluster.client("boss")
    s.cluster.link("boss", "old", latency=0.001)  # An order at once arrives before the first item.
    shopping = s.spawn(_ann(s, things, first_server))
    s.wait(order_time)
    s.invoke("boss", "old", "HandOver")
    _lose_in_a_row(s, "old", "new", lost_baskets)
    _lose_in_a_row(s, "new", "old", lost_replies)
    s.wait(0.5)
    s.cluster.link("old", "new", loss=0.0)  # so that no seed can lose every attempt
    s.wait(1.5)
    s.wait_until(lambda: _has_arrived(s), HANDOVER_TIMEOUT, may_time_out="a rule says why")
    if run > 0 and s.join(shopping, 5.0, may_time_out="a rule says why"):
        shopping = s.spawn(_ann(s, [last_thing], "old"))  # Does old still turn her away?
        s.wait(ROUND_TRIP)
    s.crash("old")
    s.join(shopping, 5.0, may_time_out="a rule says why")


one_owner = Rule(
    "Single owner", "new accepts no item before the handover, and old none after it has begun."
)


@one_owner.on_send("Added")
def _find_write_before_handover(past: Past, added: Envelope) -> Violation | None:
    if added.sender != "new" or past.received("new", sender="old"):
        return None
    text = "new accepts an item before it has received anything from old"
    hint = "For all that new knows, old still owns the basket. Until it arrives, reply `NotOwner()`"
    return Violation(text, ["new"], hint, "early", evidence=[cite(added, "new accepts an item")])


@one_owner.on_change("basket")
def _find_write_after_handover(past: Past, step: Step) -> Violation | None:
    size_before = len(step.before["basket"] or [])
    size = len(step.after["basket"] or [])
    if step.node == "old" and size > size_before and past.sent("old", "Basket"):
        growth = f"from {size_before} to {count_of(size, 'item')}"
        text = f"old had sent the basket to new, and then its own copy grew {growth}"
        evidence = [
            cite(step, f"{describe_step(step)}, and its copy grows {growth}", attribute="basket"),
            cite(past.sent("old", "Basket")[0], "old sends the basket to new"),
        ]
        return Violation(
            text,
            ["old"],
            "Once old has sent the basket, new may own it, even if no reply arrives. Is "
            "`self.basket` None from then on?",
            evidence=evidence,
        )
    return None


nothing_missing = Rule("Durability", "Nothing that was put into the basket is lost.")


@nothing_missing.on_change("basket")
def _find_lost_item(past: Past, step: Step) -> Violation | None:
    basket = step.after["basket"] or []
    lost_items = sorted(set(past.memory.get("basket", ())) - set(basket))
    if step.node == "new" and lost_items:
        hint = ""
        if basket and step.message in past.received("new", "Basket")[1:]:
            hint = "The basket has arrived again. Has Ann added to it since the first time?"
        old_basket = (
            f"new now has {count_of(len(step.before['basket'] or []), 'item')} in the basket"
        )
        evidence = [
            cite(
                step,
                f"{describe_step(step)}, and then lacks item {lost_items[0]}",
                attribute="basket",
            ),
            past.cite("new", "basket", old_basket, at=past.steps("new")[-2:][0]),
        ]
        return Violation(
            f"item {lost_items[0]} was in the basket, but is missing at new",
            ["new"],
            hint,
            evidence=evidence,
        )
    if basket and step.node in ("old", "new"):
        past.memory["basket"] = basket
    return None


handover_completes = Rule("Progress", "The handover completes, and new has every item.", "liveness")


@handover_completes.on_send("Basket")
def _find_endless_retries(past: Past, message: Envelope) -> Violation | None:
    if len(past.received("new", "Basket")) < MAX_ATTEMPTS:  # saves time during an outage
        return None
    transfers = past.sent("old") + past.sent("new")
    last_loss = max((transfer.time for transfer in transfers if transfer.dropped), default=0.0)
    baskets = past.sent("old", "Basket")
    sent = len(baskets)
    needless_from = max(last_loss, baskets[0].time) + ROUND_TRIP
    if sum(basket.time > needless_from for basket in baskets) > MAX_ATTEMPTS:
        hint = (
            "How does old find out that the basket has arrived? To reply, return a message from "
            "the handler"
        )
        if past.sent("new", "Ack"):
            hint = "new has sent Ack. Does old wait long enough for it, and does it then stop?"
        return Violation(
            f"old has sent the basket {sent} times, and is still retrying",
            ["old", "new"],
            hint=hint,
            diagnosis="endless",
            evidence=cite_stall(past, "old", kind="Basket"),
        )
    return None


@handover_completes.on_end
def _find_incomplete_basket(past: Past) -> Violation | None:
    basket = past.state["new"]["basket"] or []
    item_count = len(basket)
    things = Counter({call.request["thing"]: 1 for call in past.calls if call.kind == "Add"})
    last_reply = past.last_call("ann").reply
    is_served = last_reply is not None and last_reply["$"] == "Added"
    if Counter(basket) == things and is_served:
        return None
    if surplus := Counter(basket) - things:
        text = f"at the end, new has item {next(iter(surplus))} more often than Ann has added it"
        return Violation(text, ["new"], evidence=[past.cite("new", "basket", text)])
    hint = ""
    if past.sent("old", "Basket") and not past.received("new", "Basket"):
        hint = "Three in ten messages get lost. Does old try again before it is switched off?"
    evidence = [
        *cite_stall(past, "old", kind="Basket"),
        past.cite("new", "basket", f"new has {count_of(item_count, 'item')} from here on"),
    ]
    text = "at the end, Ann's last item is not confirmed"
    if past.state["new"]["basket"] is None:
        text = "at the end, new has no basket"
    elif missing := things - Counter(basket):
        text = f"at the end, new lacks item {next(iter(missing))}, which Ann has asked to add"
    return Violation(text, ["new"], hint, evidence=evidence)


def report_handover(trace: Trace) -> str:
    sent = len(Past.of(trace).sent(kind="Basket"))
    times = "twice" if sent == 2 else f"{sent} times"
    retry_remark = f" It was sent {times}." if sent > 1 else ""
    return f"All {BASKET_ITEMS} items are there, and the basket never had two owners.{retry_remark}"


STEPS = (
    StepCheck("fair shares", ("tokens",), Seeded(check_tokens)),
    StepCheck(
        "one owner",
        ("Mover",),
        Part(
            "one owner",
            "A basket moves, and nothing is lost",
            points=1,
            scenario=moving_day,
            rules=(one_owner, nothing_missing, handover_completes),
            roles={"old": "Mover", "new": "Mover"},
        ),
        report_handover,
        seeds=range(len(LOSSES)),
        shrinking=0,
    ),
)
