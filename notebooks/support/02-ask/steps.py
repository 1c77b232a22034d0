"""What learners write in the unit "Ask, and maybe get an answer": Ann orders a hundred coffees, by number, and counts
her cups; the shop counts what she has paid for."""

from __future__ import annotations

from collections import Counter
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Part, StepCheck
from labkit.check import Violation, events, no_errors

YEAR, ORDERS = 60.0, 100  # seconds in which Ann orders so many coffees


def year(cluster: Cluster) -> None:
    """A hundred orders over a line that drops one message in five."""
    cluster.link(loss=0.2)
    cluster.run(YEAR)


def last(trace: Trace, node: str, name: str) -> Any:
    """What a node's attribute was in the end; 0 if it never had one."""
    values = [event.data[name] for event in events(trace, "state") if event.node == node and name in event.data]
    return values[-1] if values else 0


def made(trace: Trace) -> Counter[Any]:
    """How often each order reached the shop."""
    heard = (event for event in events(trace, "deliver") if event.node == "shop")
    return Counter(event.data.get("number") for event in heard)


def every_cup(trace: Trace) -> Violation | None:
    """Ann gets what she ordered, and each coffee has a number of its own."""
    cups = last(trace, "ann", "cups")
    asked = Counter(event.data.get("number") for event in events(trace, "send") if event.node == "ann")
    if len(asked) > ORDERS:
        what = (
            f"Ann sent {len(asked)} different orders to get {cups} coffees. The shop can't know that two of them are "
            "for the same coffee"
        )
        hint = "When Ann asks again, she must keep the number"
    elif cups < ORDERS and len(asked) < ORDERS and asked[max(asked, default=0)] < 2:
        what, hint = f"Ann got {cups} coffees, and then waited for ever for the next one", "Give `call` a timeout"
    elif cups < ORDERS:
        what, hint = f"Ann got {cups} of {ORDERS} coffees", "When no answer comes, ask again, as often as it takes"
    elif cups > ORDERS:
        what, hint = f"Ann ordered {ORDERS} coffees and counted {cups} cups", "Count one when its coffee comes"
    else:
        return None
    return Violation.at_end(trace, "Ann gets every coffee", what, "ann", hint=hint)


def paid_once(trace: Trace) -> Violation | None:
    """Ann gets every coffee, and pays for each of them once."""
    cups, paid, orders = last(trace, "ann", "cups"), last(trace, "shop", "paid"), made(trace)
    again = next((number for number, times in orders.items() if times > 1), None)
    hint = ""
    if cups < ORDERS and again is not None:
        what = f"Ann got {cups} coffees, and still waits for the next one. She has asked again, and got nothing"
        hint = "When an order comes again, its coffee was lost. Don't take the money again, but do send a coffee"
    elif paid > ORDERS:
        what = f"Ann got {cups} coffees and paid for {paid}. Order {again} came {orders[again]} times"
        hint = "Remember which orders are paid for"
    elif paid < min(cups, ORDERS):
        what = f"Ann got {cups} coffees and paid for {paid}. The shop took a new order for an old one"
    elif cups < ORDERS:
        what = f"Ann got {cups} of {ORDERS} coffees"
    else:
        return None
    return Violation.at_end(trace, "Ann pays for each coffee once", what, "shop", hint=hint)


def retried(trace: Trace) -> str:
    """What it cost Ann to get every coffee."""
    said = f"She got all {ORDERS} coffees. She paid for {last(trace, 'shop', 'paid')}."
    number, times = max(made(trace).items(), key=lambda item: item[1])
    if times < 2:
        return said
    first = next(e for e in events(trace, "deliver") if e.node == "shop" and e.data.get("number") == number)
    trace.mark(first.seq, f"order {number}")
    lost = sum(e.node == "ann" and e.data == "loss" for e in events(trace, "drop") if e.id in _coffees(trace, number))
    why = ": the coffee got lost on the way back" if lost == times - 1 == 1 else ""
    why = f": the first {lost} coffees got lost on the way back" if lost == times - 1 > 1 else why
    return f"{said} Order {number} was made {times} times{why}."


def _coffees(trace: Trace, number: int) -> set[int | None]:
    """The messages with which the shop answered an order."""
    return {e.id for e in events(trace, "send") if e.node == "shop" and e.data.get("number") == number}


def settled(trace: Trace) -> str:
    return f"{last(trace, 'ann', 'cups')} coffees, {last(trace, 'shop', 'paid')} paid."


STEPS = (
    StepCheck(
        "retry",
        ("Stubborn",),
        Part(
            "retry",
            "Ann asks until the coffee comes",
            1,
            year,
            (no_errors, every_cup),
            roles={"shop": "Shop", "ann": "Stubborn"},
        ),
        retried,
    ),
    StepCheck(
        "once",
        ("Careful",),
        Part(
            "once",
            "Ann pays for each coffee once",
            1,
            year,
            (no_errors, paid_once),
            roles={"shop": "Careful", "ann": "Stubborn"},
        ),
        settled,
    ),
)
