"""Checks for the tasks of the unit "Ask, and maybe get an answer": retries, and deduplication."""

from __future__ import annotations

from collections import Counter
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Finding, Part, Past, Rule, StepCheck

# the length of a run in seconds, and the number of coffees that Ann orders
YEAR = 60.0
ORDERS = 100


def year(cluster: Cluster) -> None:
    """Run a hundred orders over a link that drops one message in five."""
    cluster.link(loss=0.2)
    cluster.run(YEAR)


def totals(past: Past) -> tuple[int, int, Counter[Any]]:
    """The cups that Ann has counted, the coffees that she has paid for, and how often each order
    reached the shop.
    """
    orders = Counter(order["number"] for order in past.received("shop"))
    return past.state["ann"]["cups"] or 0, past.state["shop"]["paid"] or 0, orders


every_cup = Rule(
    "At least once", "Ann gets every coffee, and each coffee has its own order number.", "liveness"
)


@every_cup.on_end
def _wrong_cups(past: Past) -> Finding | None:
    cups = totals(past)[0]
    asked = Counter(order["number"] for order in past.sent("ann"))
    if len(asked) > ORDERS:
        text = (
            f"Ann sent {len(asked)} different orders to get {cups} coffees, so the shop cannot "
            "recognize a retry"
        )
        return Finding(
            text, ["ann"], "When Ann retries, she must keep the order number", "renumbered"
        )
    if cups < ORDERS and len(asked) < ORDERS and asked[max(asked, default=0)] < 2:
        text = f"Ann got {cups} coffees, and then waited forever for the next one"
        return Finding(text, ["ann"], "Give `call` a timeout", "no-timeout")
    if cups < ORDERS:
        return Finding(
            f"Ann got {cups} of {ORDERS} coffees",
            ["ann"],
            "Retry until a reply arrives",
            "gives-up",
        )
    if cups > ORDERS:
        text = f"Ann ordered {ORDERS} coffees and counted {cups} cups"
        return Finding(text, ["ann"], "Count a cup only when the reply arrives", "miscounted")
    return None


paid_once = Rule(
    "Exactly once", "Ann gets every coffee, and pays for each of them once.", "liveness"
)


@paid_once.on_end
def _wrong_bill(past: Past) -> Finding | None:
    cups, paid, orders = totals(past)
    again = next((number for number, times in orders.items() if times > 1), None)
    bill = f"Ann got {cups} coffees and paid for {paid}"
    if cups < ORDERS and again is not None:
        text = (
            f"Ann got {cups} coffees and is still waiting for the next one. Her retries get no "
            "reply"
        )
        hint = "Ann retries when a reply is lost. Don't charge her again, but do resend the reply"
        return Finding(text, ["shop"], hint, "retry-ignored")
    if paid > ORDERS and again is not None:
        text = f"{bill}. Order {again} arrived {orders[again]} times"
        return Finding(text, ["shop"], "Record which orders have been charged", "charged-twice")
    if paid < min(cups, ORDERS):
        return Finding(
            bill, ["shop"], "Does the shop mistake a new order for a retry?", "not-charged"
        )
    return Finding(bill, ["shop"]) if cups < ORDERS or paid > ORDERS else None


def retried(trace: Trace) -> str:
    """Report what the retries cost Ann."""
    past = Past.of(trace)
    _, paid, orders = totals(past)
    said, (number, times) = (
        f"Ann got all {ORDERS} coffees and paid for {paid}.",
        orders.most_common(1)[0],
    )
    if times < 2:
        return said
    first = next(
        step for step in past.steps("shop") if step.message and step.message["number"] == number
    )
    trace.mark(first.first, f"order {number}")
    lost = sum(
        coffee.dropped == "loss" for coffee in past.sent("shop") if coffee["number"] == number
    )
    why = ", because the first reply was lost" if lost == times - 1 == 1 else ""
    why = f", because the first {lost} replies were lost" if lost == times - 1 > 1 else why
    return f"{said} Order {number} was executed {times} times{why}."


def settled(trace: Trace) -> str:
    cups, paid, _ = totals(Past.of(trace))
    return f"Ann got {cups} coffees and paid for {paid}: each order was executed exactly once."


RETRY = Part(
    "retry",
    "Ann retries until the coffee arrives",
    1,
    year,
    (every_cup,),
    roles={"shop": "Shop", "ann": "Stubborn"},
)
ONCE = Part(
    "once",
    "Ann pays for each coffee once",
    1,
    year,
    (paid_once,),
    roles={"shop": "Careful", "ann": "Stubborn"},
)
STEPS = (
    StepCheck("retry", ("Stubborn",), RETRY, retried),
    StepCheck("once", ("Careful",), ONCE, settled),
)
