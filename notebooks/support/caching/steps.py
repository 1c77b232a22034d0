"""Checks for the tasks of the unit "Caching and leases".

The tasks: a stale set in a look-aside cache, and tokens that prevent it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import (
    Call,
    Part,
    Past,
    Repair,
    Rule,
    Scenario,
    StepCheck,
    Violation,
    cite,
    describe_call,
    describe_step,
    requests_answered,
)
from notebooks.support.caching.animations import LATE_FILL
from notebooks.support.caching.leases import FIRST_PRICE
from notebooks.support.caching.stale_set import describe_cache

WEB_SERVERS = ("web1", "web2", "web3")
ROLES = dict.fromkeys(WEB_SERVERS, "Invalidating") | {"cache": "Guarded", "store": "Store"}
LATENCY = 0.01
SETTLE_TIME = 3600.0  # far longer than any delay that the attack needs


def _check_fair_play(past: Past) -> None:
    only_delays = all(
        fault.kind == "link" and set(fault.data) <= {"latency", "one_way"} for fault in past.faults
    )
    assert only_delays, "Change only latencies. Crashes, cuts and lost messages do not count."
    assert all(call.node in WEB_SERVERS for call in past.calls), (
        "Clients may send their requests only to web1 and web2."
    )
    assert all(message.cause for message in past.sent() if message.sender in past.nodes), (
        "Only clients may send requests. Don't send messages in a server's name."
    )
    for node, price in (("cache", None), ("store", FIRST_PRICE)):
        for message in past.received(node):
            if message.kind != "Read":
                price = None if message.kind == "Delete" else message["price"]
        assert past.state[node]["price"] == price, (
            f"The {node}'s price has not come from a message. Don't change the nodes' attributes."
        )
    assert all(message.delivered is not None for message in past.sent()), (
        "A message has not arrived after an hour. Use a latency of a few seconds at most."
    )


def _explain_fresh_cache(past: Past) -> str:
    """Say why the attack has left no old price in the cache."""
    price = past.state["store"]["price"]
    fills = past.received("cache", "Fill")
    if price == FIRST_PRICE:
        return f"The store's price is still €{price}. Let Dora write another."
    if not fills:
        return "Nothing filled the cache. Let Ann read."
    if all(fill["price"] == price for fill in fills):
        return (
            "Every read reached the store after the write, so no `Fill` had the old price. "
            "Let Dora wait longer, or slow down a link that the read uses only later."
        )
    if fills[-1]["price"] == price:
        return "The last `Fill` to reach the cache had the new price."
    return "The old price reached the cache, but the `Delete` came later and removed it."


def check_stale_set(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """Check that delays alone have left an old price in the cache."""
    web = find("Invalidating")
    nodes = {"web1": web, "web2": web, "cache": find("Cache"), "store": find("Store")}
    cluster = Cluster(nodes=nodes, latency=LATENCY, title="Stale forever")
    find("bad_luck")(cluster)
    cluster.run(SETTLE_TIME)
    past = Past.of(cluster.trace)
    _check_fair_play(past)

    price = past.state["store"]["price"]
    copy = past.state["cache"]["price"]
    assert copy not in (None, price), _explain_fresh_cache(past)

    fills = [step for step in past.steps("cache") if "price" in step.changed]
    cluster.trace.mark(fills[-1].seq, "The old price arrives after the Delete")
    reply = cluster.client("Bob").call("web2", find("Read")(), timeout=SETTLE_TIME)
    feedback = (
        f"An hour later, Bob reads €{reply.price}, and the store has €{price}. The `Delete` "
        "overtook the old price on its way to the cache, where it now stays until the next write."
    )
    return feedback, cluster.trace


# How many seconds the store's replies take for a miss before the write, and for one after it.
# Either may fill first. With None, there is no second miss that could displace the first token.
REPLY_DELAYS = ((1.0, None), (1.0, LATENCY), (1.0, 3.0))
# In the further runs, the most writes that a miss may overlap with. With 0, the cache is new.
MOST_WRITES = (0, 1, 1, 2, 2, 3, 3, 5, 8, 20)
# A miss is followed by each of these numbers of writes. A token that wraps around at a round number
# is then valid again, and a cache that remembers only recent tokens has forgotten the oldest.
WRITES_AFTER_MISS = (256, 255, 200, 99, 1)
SPECIAL_CASES = ("fill in flight", "write between fills", "many writes", "fast links")
CASES = (*REPLY_DELAYS, *MOST_WRITES, *SPECIAL_CASES)
FAST_LATENCY = 1e-5  # so that a token from a rounded clock is the same before and after a write
LONG_DELAY = 7 * 24 * 3600.0  # outlasts a cache that merely waits for a while


def read_twice(s: Scenario, delay: float = LATENCY) -> None:
    """End a run with a read that nothing disturbs, and one that must therefore hit."""
    s.cluster.link("store", "web3", latency=delay, one_way=True)
    for _ in range(2):
        _read_slowly(s, delay)
        s.wait(0.1)


def _read_slowly(s: Scenario, delay: float) -> None:
    """Eve reads. The cache is paused for most of a long miss, in case its timers repeat."""
    read = s.invoke("Eve", "web3", "Read", timeout=delay + 3.0)
    s.wait_until(lambda: read.completed, 1.0, may_time_out="the store is far away")
    if not read.completed and delay == LONG_DELAY:
        s.pause("cache", seconds=delay - 2.0)
    s.wait_until(lambda: read.completed, 5.0, may_time_out="a rule reports that")


def _late_fill(s: Scenario, ann_delay: float, bob_delay: float | None) -> None:
    """Ann misses before a write and Bob after it. Eve reads once Ann's fill has arrived."""
    s.cluster.link("store", "web1", latency=ann_delay, one_way=True)
    s.cluster.link("store", "web2", latency=bob_delay, one_way=True)
    s.invoke("Ann", "web1", "Read", timeout=ann_delay + 1)
    s.wait(0.1)
    s.call("Dora", "web3", "Write", price=12)
    if bob_delay:
        s.invoke("Bob", "web2", "Read", timeout=bob_delay + 1)
    s.wait(ann_delay)
    s.call("Eve", "web3", "Read")
    s.wait(bob_delay or LATENCY)


def _late_fill_on_fast_links(s: Scenario) -> None:
    """Ann's miss and a whole write take a fraction of a millisecond. Then her fill arrives."""
    s.cluster.link(latency=FAST_LATENCY)
    s.cluster.link("store", "web1", latency=LATENCY, one_way=True)
    s.invoke("Ann", "web1", "Read")
    s.wait(5 * FAST_LATENCY)  # Her read has reached the store.
    s.call("Dora", "web3", "Write", price=12)
    s.wait(0.1)


def _leave_fill_in_flight(s: Scenario) -> None:
    """Ann's read and then a write are over, but her fill is on its way until the run ends."""
    s.invoke("Ann", "web1", "Read", timeout=1.0)
    s.wait(2.5 * LATENCY)  # Her read has reached the cache.
    s.cluster.link("web1", "cache", latency=3 * LONG_DELAY, one_way=True)
    s.wait(0.1)
    s.call("Dora", "web3", "Write", price=12)


def _write_any_price(s: Scenario) -> None:
    """Prices rise and fall, and sometimes the tea is free."""
    s.call("Dora", "web3", "Write", price=s.random.choice([0, *s.random.sample(range(1, 100), 2)]))


def _many_late_fills(s: Scenario, writes: int) -> None:
    """Readers miss before, between and after some writes. Their fills come late, in any order."""
    _write_any_price(s)  # empties the cache
    s.cluster.link("store", "web1", clog=True, one_way=True)
    for remaining_writes in range(writes, -1, -1):
        for _ in range(s.random.choice([0, 1, 1, 2])):
            s.invoke(s.idle_client(), "web1", "Read", timeout=2 * LONG_DELAY)
        s.wait(0.1)
        if remaining_writes:
            _write_any_price(s)
    if s.random.choice([False, True]):
        s.pause("cache", seconds=LONG_DELAY)
    replies = s.in_flight("Price")
    for reply in s.random.sample(replies, len(replies)):
        s.deliver(reply)
        s.wait(0.1)
        if s.random.random() < 1 / len(replies):  # Her own fill changes the cache, so not always.
            s.call("Eve", "web3", "Read")
    s.cluster.link("store", "web1", clog=False, one_way=True)
    s.call("Eve", "web3", "Read")


def _write_between_fills(s: Scenario) -> None:
    """Several readers miss. A write follows each of their fills, while the others are pending."""
    s.cluster.link("store", "web1", clog=True, one_way=True)
    prices = s.random.sample(range(FIRST_PRICE + 1, 100), s.random.randint(2, 4))
    for _ in prices:
        s.invoke(s.idle_client(), "web1", "Read", timeout=LONG_DELAY)
    s.wait(0.1)
    for price, reply in zip(prices, s.in_flight("Price"), strict=False):
        s.deliver(reply)
        s.wait(0.1)
        s.call("Eve", "web3", "Read")
        s.wait(0.1)
        s.call("Dora", "web3", "Write", price=price)
    s.cluster.link("store", "web1", clog=False, one_way=True)


def _many_writes(s: Scenario) -> None:
    """A few readers miss, and their fills arrive only after very many writes."""
    s.cluster.link("store", "web1", clog=True, one_way=True)
    for remaining_writes in range(max(WRITES_AFTER_MISS), 0, -1):
        if remaining_writes in WRITES_AFTER_MISS:
            s.invoke(s.idle_client(), "web1", "Read", timeout=LONG_DELAY)
            s.wait(0.1)
        s.call("Dora", "web3", "Write", price=remaining_writes)
    s.cluster.link("store", "web1", clog=False, one_way=True)
    s.wait(0.1)


def late_fills(s: Scenario) -> None:
    """Let fills with old prices arrive after the writes, and then test that the cache is useful."""
    case = s.draw(case=CASES)
    if case in REPLY_DELAYS:
        _late_fill(s, *case)
    elif case == "fill in flight":
        _leave_fill_in_flight(s)
    elif case == "write between fills":
        _write_between_fills(s)
    elif case == "many writes":
        _many_writes(s)
    elif case == "fast links":
        _late_fill_on_fast_links(s)
    elif case:
        for writes in (s.random.randint(1, case), case):
            _many_late_fills(s, writes)
        s.call("Dora", "web3", "Write", price=s.draw(last_price=(0, s.random.randint(1, 99))))
    read_twice(s, delay=s.random.choice([LATENCY, LONG_DELAY]))


no_stale_read = Rule(
    "No stale reads", "A read that begins after a write was confirmed returns no older price."
)


@no_stale_read.on_reply("Read")
def _find_stale_read(past: Past, read: Call) -> Violation | None:
    writes = [call for call in past.calls if call.kind == "Write"]
    confirmed = [call for call in writes if call.reply and (call.end_seq or 0) < read.seq]
    if read.reply is None or not confirmed:
        return None
    # There is one writer, so the writes take effect in the order of their requests.
    latest = confirmed[-1]
    allowed_prices = [call.request["price"] for call in writes if call.seq >= latest.seq]
    if read.reply["price"] in allowed_prices:
        return None

    text = (
        f"Dora's price of €{latest.request['price']} is confirmed, and then {read.client} reads "
        f"€{read.reply['price']}"
    )
    copy = past.state["cache"]["price"]
    evidence = [
        cite(read, describe_call(read)),
        past.cite("cache", "price", f"the cache's `price` is {copy} from here on"),
        cite(latest, describe_call(latest)),
    ]
    return Violation(text, [read.client, "cache"], diagnosis="stale", evidence=evidence)


fills_the_cache = Rule(
    "Useful cache", "After a miss that overlaps with no other request, a read hits.", "liveness"
)


@fills_the_cache.on_end
def _find_needless_miss(past: Past) -> Violation | None:
    last_read = past.calls[-1]
    if past.sent("cache", "Price", since=last_read.time):
        return None
    text = "Eve reads twice while nothing else happens, and her second read is not a hit"
    evidence = [cite(step, describe_step(step)) for step in past.steps("cache")[-4:]]
    return Violation(text, ["cache"], diagnosis="no-hit", evidence=evidence)


RULES = (no_stale_read, requests_answered(2.0), fills_the_cache)
STEPS = (
    StepCheck("stale forever", ("bad_luck",), check_stale_set, focus=LATE_FILL),
    StepCheck(
        "guard the cache",
        ("Guarded",),
        Part(
            "guard the cache",
            "No old price returns to the cache",
            points=1,
            scenario=late_fills,
            rules=RULES,
            roles=ROLES,
            latency=LATENCY,
        ),
        lambda trace: "No late fill caused a stale read, and an undisturbed miss filled the cache.",
        seeds=range(len(CASES)),
        shrinking=0,
        repairs=Repair("the old price", replaces={"Cache": "Guarded"}, outcome=describe_cache),
    ),
)
