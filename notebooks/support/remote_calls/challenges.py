"""The challenge of the unit "Remote procedure calls": one coffee, charged twice."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from labkit import Cluster, Message
from labkit.authoring import Attempt, Challenge, Goal, Highlight, Loss, messages_in_flight
from labkit.view.director import Countdown, Element, Focus, Item, NarratedStep, Records

from .animations import COLUMNS, PICTOGRAMS, tag_order

LATENCY = 0.03  # A round trip fits well into Ann's timeout of 0.1 s.
SPEED = LATENCY / 1.5  # A message is on screen for a second and a half.
DELAY = 0.2  # An order that is this late arrives after its retry, and after the next order.
COFFEES = 2  # The second gives another chance to a learner who has only watched the first.
PRICE = "€3"


def cafe(find: Callable[[str], Any]) -> Cluster:
    """The notebook's shop and customer. She shows her timeout, so that it can be drawn."""

    class Ann(find("Ann")):  # type: ignore[misc]
        ORDERS = COFFEES

        def call(self, to: str, msg: Message, *, timeout: float) -> Any:
            self.waiting = (self.now, self.now + timeout)
            return super().call(to, msg, timeout=timeout)

    cluster = Cluster(nodes={"shop": find("Shop"), "ann": Ann}, seed=1, latency=LATENCY)
    cluster.run(LATENCY / 5)
    return cluster


def _arrived_orders(cluster: Cluster) -> list[int]:
    trace = cluster.trace
    return [trace.message(event).number for event in trace.select("deliver", node="shop")]


def _is_order_in_flight(cluster: Cluster) -> bool:
    return any(message.sender == "ann" for message in messages_in_flight(cluster))


def paid_twice(cluster: Cluster) -> str | None:
    orders = _arrived_orders(cluster)
    if not cluster.up("shop") or cluster.nodes["shop"].paid <= len(set(orders)):
        return None
    number = orders[-1]
    if orders.count(number) == 1:
        return f"Ann paid twice for order {number}, although it arrived only once."
    return (
        f"Ann paid twice for order {number}: she asked again, and the shop charged for both copies."
    )


def paid_twice_without_loss(cluster: Cluster) -> str | None:
    if sentence := paid_twice(cluster):
        return f"{sentence} To her, a late message looks exactly like a lost one."
    return None


def _highlight_last_charge(cluster: Cluster) -> list[Highlight]:
    return [Highlight("shop", PRICE)]


def coffee_is_leaving(cluster: Cluster) -> str | None:
    orders = _arrived_orders(cluster)
    is_first_reply = bool(orders) and orders.count(orders[-1]) == 1
    messages = messages_in_flight(cluster)
    has_just_left = bool(messages) and messages[-1].sender == "shop"
    if is_first_reply and has_just_left and cluster.nodes["ann"].cups < orders[-1]:
        return f"The shop has served order {orders[-1]}, and the coffee is on its way to Ann."
    return None


def has_finished(cluster: Cluster) -> bool:
    return cluster.nodes["ann"].cups == COFFEES and not _is_order_in_flight(cluster)


def why_paid_once(cluster: Cluster) -> Loss:
    trace = cluster.trace
    orders = _arrived_orders(cluster)
    if len(orders) > len(set(orders)):
        reason = "An order arrived twice, but this shop did not charge for it again."
    elif _is_order_in_flight(cluster):
        reason = "Your delay is so long that the order has still not reached the shop."
    elif any(trace.select("drop", node="shop")):
        reason = (
            "Ann asked again, but the shop cannot charge for an order that you drop. Each order "
            "reached it only once."
        )
    else:
        reason = "Each coffee arrived before Ann's timeout, so she never had to ask again."
    first_arrival = next(trace.select("deliver", node="shop"), None)
    return Loss(reason, rewind_to=first_arrival.time if first_arrival else None)


def describe_till(cluster: Cluster) -> str:
    orders = _arrived_orders(cluster)
    repeated = next((number for number in orders if orders.count(number) > 1), None)
    if repeated is None:
        return "No order reached your shop twice, so it had no copy to detect."
    return f"Order {repeated} reached your shop again, but Ann did not pay twice."


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node == "shop":
        return [Records([PRICE] * state["paid"], title="charged to Ann", capacity=COFFEES + 1)]
    orders = [Item(f"coffee {number}") for number in range(1, state["cups"] + 1)]
    if state["cups"] < COFFEES:
        orders.append(Item(f"coffee {state['cups'] + 1}", tentative=True))
    elements: list[Element] = [Records(orders, title="ordered", capacity=COFFEES)]
    if state["cups"] < COFFEES and "waiting" in state:
        elements.append(Countdown("timeout", *state["waiting"]))
    return elements


def _caption_order(step: NarratedStep) -> str:
    number = step.message["number"]
    if "paid" not in step.changed:
        return f"The shop gets order {number}, and does not charge."
    again = " again" if step.changed["paid"] > number else ""
    return f"The shop charges Ann for order {number}{again}."


def _caption_retry(step: NarratedStep) -> str:
    return f"Ann's timeout expires, and she repeats order {step.sent[0].message['number']}."


def lose_an_order(attempt: Attempt) -> None:
    attempt.run(2.3 * LATENCY)  # The second order is halfway.
    attempt.drop(*attempt.in_flight())
    attempt.run(until=has_finished)


def drop_the_coffee(attempt: Attempt) -> None:
    attempt.next_turn()
    attempt.say("Drop the coffee, for which Ann has already paid.")
    attempt.drop(*attempt.in_flight())
    attempt.finish()


def delay_the_coffee(attempt: Attempt) -> None:
    attempt.next_turn()
    attempt.say("Delay the coffee beyond Ann's timeout.")
    (coffee,) = attempt.in_flight()
    attempt.delay(coffee, DELAY)
    attempt.finish()


CHALLENGES = (
    Challenge(
        name="pay twice",
        cluster=cafe,
        goals=(
            Goal(
                "Make Ann pay twice for one order.",
                reached=paid_twice,
                hint="Ann asks again if her timeout expires. Let that happen after she has paid.",
                solution=drop_the_coffee,
                highlights=_highlight_last_charge,
                turn=coffee_is_leaving,
                is_lost=has_finished,
                why_lost=why_paid_once,
            ),
            Goal(
                "Make her pay twice on a line that never loses a message.",
                reached=paid_twice_without_loss,
                hint="Ann waits for 0.1 seconds, and a round trip takes 0.06.",
                solution=delay_the_coffee,
                highlights=_highlight_last_charge,
                forbids=("drop",),
                turn=coffee_is_leaving,
                is_lost=has_finished,
                why_lost=why_paid_once,
            ),
        ),
        controls=("drop", "delay"),
        focus=Focus(
            title="Can Ann be charged twice for one coffee?",
            columns=COLUMNS,
            pictograms=PICTOGRAMS,
            watch=lambda node, state: ("", None),
            draw=_draw,
            messages=tag_order,
            says={
                "Order": _caption_order,
                "cups": "Ann gets coffee {cups}.",
                "waiting": _caption_retry,
            },
        ),
        speed=SPEED,
        horizon=1.0,
        delay=DELAY,
        preview=lose_an_order,
    ),
)
