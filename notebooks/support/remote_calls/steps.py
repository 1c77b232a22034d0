"""Checks for the tasks of the unit "Remote procedure calls".

The tasks: deduplication, finding a bug in retries, and a handler whose calls overlap.
"""

from __future__ import annotations

from collections import Counter
from typing import Any

from labkit import Trace
from labkit.authoring import (
    Adversary,
    Envelope,
    Part,
    Past,
    Repair,
    Rule,
    Scenario,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    count_of,
    describe_step,
    describe_value,
)
from labkit.explore import Delays, Duplicates, MessageLoss, SystemModel
from labkit.view.director import Focus

from .animations import COLUMNS, PICTOGRAMS, label_count, tag_order
from .challenges import describe_till

YEAR_SECONDS = 60.0  # the length of a run, in seconds
OUTAGES = (12.0, 300.0)  # seconds: over a hundred timeouts, and three thousand
ORDERS = 100  # the number of coffees that Ann orders
ATTACK_SECONDS = 1.5  # Without faults, she needs about twice as long for them.
CALM_SECONDS = 5.0  # enough for all of them at the highest latency
ATTACKS = 20  # as many as take about half a second
TEN_YEARS = 3650 * 86_400.0  # seconds: longer than any deadline that a learner would set
LATE_COPIES = 5
# The seconds for which all coffees are lost. The last outlasts a thousand retries.
COFFEE_LOSSES = (12.0, 12.0, 12.0, 110.0)
# The story's guests, in the order in which they arrive. Bob's tea is ready before Ann's coffee.
DRINKS = {"ann": "coffee", "bob": "tea", "cleo": "tea"}
GUESTS = (*DRINKS, "dan", "eve", "finn", "gus", "hal")
GUEST_TIMEOUT = 20.0  # seconds: enough for a waiter who serves one guest at a time
RUSH_SIZE = 40  # guests who wait at once: more than a table of fixed size is likely to hold
SLOW_BAR_LATENCY = 0.28  # seconds each way, with which a coffee takes just under a second


def _wait_for_order(s: Scenario) -> None:
    """Run until Ann is at her first order, her last one, or any other."""
    cups = s.random.choice([0, ORDERS - 1, s.random.randrange(ORDERS)])
    s.wait_until(
        lambda: (s.state("ann")["cups"] or 0) >= cups, YEAR_SECONDS, may_time_out="Ann is stuck"
    )


def year(s: Scenario) -> None:
    """Run a hundred orders over a link that drops one message in five.

    In some runs the line is also dead for a while, which defeats a limit on retries or time.
    """
    s.cluster.link(loss=0.2)
    outage = s.draw(outage=(OUTAGES[1], 0.0, 0.0, 0.0, *OUTAGES))
    if outage:
        _wait_for_order(s)
        s.cluster.link("ann", "shop", cut=True)
        s.wait(outage)
        if outage == max(OUTAGES):
            s.pause("ann", seconds=TEN_YEARS)
            s.wait(1.0)
        s.cluster.heal()
    s.cluster.run(YEAR_SECONDS + outage)


def bad_line(s: Scenario) -> None:
    """Attack the first orders, and let Ann finish the others in peace.

    In some runs, one order needs many retries instead, or copies of old orders arrive much later.
    """
    trouble = s.draw(trouble=("attack", "attack", "attack", "lost coffees", "late copies"))
    if trouble == "attack":
        s.attack(seconds=ATTACK_SECONDS)
    elif trouble == "lost coffees":
        _wait_for_order(s)
        s.cluster.link("shop", "ann", one_way=True, cut=True)
        s.wait(s.draw(seconds=COFFEE_LOSSES))
        s.cluster.heal()
    else:
        s.cluster.keep_messages()
        for _ in range(LATE_COPIES):
            if s.random.choice([False, False, True]):
                s.wait(CALM_SECONDS)
                s.pause(*s.nodes(), seconds=TEN_YEARS)
            s.wait(0.5)
            if sent_count := len(Past.of(s.cluster.trace).received("shop")):
                age = s.random.choice([sent_count, s.random.randint(1, sent_count)])
                s.cluster.redeliver("ann", "shop", number=age)
    s.wait(CALM_SECONDS)


def _cups_received(past: Past) -> int:
    return past.state["ann"]["cups"] or 0


def _cups_paid_for(past: Past) -> int:
    return past.state["shop"]["paid"] or 0


def _count_arrivals(past: Past) -> Counter[Any]:
    """Count how often each order number has reached the shop."""
    return Counter(order["number"] for order in past.received("shop"))


every_cup = Rule(
    "At least once", "Ann gets every coffee, and each coffee has its own order number.", "liveness"
)


def _missing_coffees(past: Past) -> Violation:
    """Report the first order whose coffee never arrived, at the step in which Ann gave it up."""
    served = {coffee["number"] for coffee in past.received("ann")}
    text = f"Ann got {len(served)} of {ORDERS} coffees"
    orders = list(past.sent("ann"))
    number = next((order["number"] for order in orders if order["number"] not in served), None)
    if number is None:
        text = f"Ann has counted {_cups_received(past)} of {ORDERS} coffees"
        evidence = [past.cite("ann", "cups", text)]
        return Violation(text, ["ann"], diagnosis="gives-up", evidence=evidence)

    last_attempt = [order for order in orders if order["number"] == number][-1]
    evidence = [cite(last_attempt, f"Ann orders coffee {number}, which never arrives")]
    next_order = next((order for order in orders if order.seq > last_attempt.seq), None)
    if next_order is None or next_order.step is None:
        return Violation(text, ["ann"], diagnosis="gives-up", evidence=evidence)

    moving_on = f"Ann goes on to coffee {next_order['number']}, and never asks for {number} again"
    evidence.insert(0, cite(next_order.step, moving_on))
    return Violation(text, ["ann"], diagnosis="gives-up", evidence=evidence, at=next_order.step)


@every_cup.on_end
def _wrong_cups(past: Past) -> Violation | None:
    cups = _cups_received(past)
    attempts = Counter(order["number"] for order in past.sent("ann"))
    if len(attempts) > ORDERS:
        text = f"Ann sent {len(attempts)} different orders, but she wants {ORDERS} coffees"
        hint = "The shop can recognize a retry only by its number. Does a retry keep the number?"
        return Violation(text, ["ann"], hint=hint, diagnosis="renumbered")
    last_order_was_retried = attempts[max(attempts, default=0)] > 1
    if cups < ORDERS and len(attempts) < ORDERS and not last_order_was_retried:
        text = f"Ann stopped ordering after {len(attempts)} of {ORDERS} coffees, with {cups} cups"
        hint = "Has her loop ended, or is she waiting in a `call` without a timeout?"
        return Violation(text, ["ann"], hint=hint, diagnosis="no-timeout")
    if cups < ORDERS:
        return _missing_coffees(past)
    if cups > len(attempts):
        numbers = "1 order number" if len(attempts) == 1 else f"{len(attempts)} order numbers"
        text = f"Ann used {numbers}, but counted {cups} cups"
        hint = "Does she ask again for a coffee that has arrived, or count a cup that has not?"
        return Violation(text, ["ann"], hint=hint, diagnosis="miscounted")
    served = {coffee["number"] for coffee in past.received("ann")}
    return _missing_coffees(past) if attempts.keys() - served else None


no_needless_retry = Rule("No needless retry", "Ann stops asking for a coffee once she has it.")


@no_needless_retry.on_change("cups")
def _note_coffee(past: Past, step: Step) -> None:
    if step.message and step.message.kind == "Coffee":
        past.memory.setdefault(step.message["number"], step)


@no_needless_retry.on_end
def _find_needless_retry(past: Past) -> Violation | None:
    """This is checked at the end, because `every_cup` explains most mistakes better."""
    for order in past.sent("ann", "Order"):
        number = order["number"]
        arrival = past.memory.get(number)
        if arrival and arrival.first < order.seq:
            text = f"Ann asks for coffee {number} again, although she already has it"
            evidence = [cite(order, text), cite(arrival, f"Ann gets coffee {number}")]
            hint = "The shop charges for every order, so retry only after a timeout"
            return Violation(text, ["ann"], hint, evidence=evidence, at=order.step)
    return None


at_most_once = Rule("At most once", "Ann is never charged twice for one order.")


@at_most_once.on_change("paid")
def _charged_twice(past: Past, step: Step) -> Violation | None:
    if step.message is None:
        return None
    number = step.message["number"]
    first_charge = past.memory.setdefault(number, step)
    if first_charge is step:
        return None
    return Violation(
        f"Ann paid for order {number} twice",
        ["shop"],
        hint="A copy of any earlier order may still arrive. Record which ones have been charged",
        diagnosis="charged-twice",
        evidence=[
            cite(step, f"the shop charges for order {number} again"),
            cite(first_charge, f"the shop charges for order {number}"),
        ],
    )


paid_once = Rule(
    "Every coffee", "Ann gets every coffee, and pays for each of them once.", "liveness"
)


@paid_once.on_send()
def _wrong_reply(past: Past, reply: Envelope) -> Violation | None:
    """Ann counts any reply as a cup, so her counter does not show what she was given."""
    if reply.request is None:
        return None
    number = reply.request["number"]
    is_coffee = any(cls.__name__ == "Coffee" for cls in type(reply.message).__mro__)
    if is_coffee and reply["number"] == number:
        return None
    text = f"The shop answers order {number} with {describe_value(reply.message)}"
    hint = (
        "The first reply may be lost. So every copy of an order needs the same reply: a Coffee "
        "with that order's number"
    )
    return Violation(text, ["shop"], hint, "wrong-reply", evidence=[cite(reply, text)])


@paid_once.on_end
def _wrong_bill(past: Past) -> Violation | None:
    cups = _cups_received(past)
    paid = _cups_paid_for(past)
    arrivals = _count_arrivals(past)
    duplicates = [number for number, count in arrivals.items() if count > 1]

    bill = f"Ann got {cups} coffees and paid for {paid}"
    # A repeated order shows how the shop treats retries, and any other how it treats new orders.
    orders = [step for step in past.steps("shop") if step.message]
    repeated_orders = [
        step for step in orders if step.message and step.message["number"] in duplicates[:1]
    ]
    evidence = [cite(step, describe_step(step)) for step in repeated_orders[:2] or orders[-2:]]
    if cups < ORDERS and duplicates:
        text = f"Ann got {cups} coffees and is still waiting for the next one"
        hint = (
            "Does the handler return a Coffee for a retry too? A message that is sent with "
            "`self.send` is not a reply to Ann's `call`"
        )
        # Ann's very last retry may have been lost, which would put the blame on the network.
        evidence = cite_stall(past, past.received("shop")[-1])
        return Violation(text, ["shop"], hint=hint, diagnosis="retry-ignored", evidence=evidence)
    if paid < min(cups, ORDERS):
        return Violation(
            bill,
            ["shop"],
            diagnosis="not-charged",
            evidence=[cite(step, describe_step(step)) for step in orders[-2:]],
        )
    if cups < ORDERS or paid > ORDERS:
        return Violation(bill, ["shop"], evidence=evidence)
    return None


def report_retries(trace: Trace) -> str:
    """Report what the retries cost Ann, and bookmark the order that was executed most often."""
    past = Past.of(trace)
    summary = f"Ann got all {ORDERS} coffees and paid for {_cups_paid_for(past)}."
    number, executions = _count_arrivals(past).most_common(1)[0]
    if executions < 2:
        return summary

    execution_steps = [
        step for step in past.steps("shop") if step.message and step.message["number"] == number
    ]
    trace.mark(execution_steps[1].first, f"Order {number} arrives a second time.", "bookmark")

    replies = [coffee for coffee in past.sent("shop") if coffee["number"] == number]
    lost_count = sum(reply.dropped == "loss" for reply in replies[:-1])
    if lost_count != executions - 1:
        reason = ""
    elif lost_count == 1:
        reason = ", because the first reply was lost"
    else:
        reason = f", because the first {lost_count} replies were lost"
    return f"{summary} Order {number} was executed {executions} times{reason}."


def describe_bill(trace: Trace) -> str:
    past = Past.of(trace)
    return (
        f"By the end of the run, Ann has paid {count_of(_cups_paid_for(past), 'time')} for "
        f"{_cups_received(past)} coffees."
    )


def report_bill(trace: Trace) -> str:
    return (
        f"In {ATTACKS} runs with lost, late and duplicated messages, Ann paid for each coffee "
        "exactly once."
    )


def guests(s: Scenario) -> None:
    """Let the story's three guests order, or a rush, or two crowds of which some come back."""
    crowd_size = s.draw(crowd_size=(0, 2, 3, 4, 6, len(GUESTS), RUSH_SIZE))
    if not crowd_size:
        # Bob orders while the waiter waits for Ann's coffee, and Cleo when both have left.
        for guest, drink in DRINKS.items():
            s.invoke(guest, "waiter", "Buy", drink=drink, timeout=2.0)
            s.wait(0.1 if guest == "ann" else 2.1)
        return

    if crowd_size == RUSH_SIZE:
        patience = 2.0 * RUSH_SIZE
        for _ in range(RUSH_SIZE):
            drink = s.random.choice(["coffee", "tea"])
            s.invoke(s.idle_client(), "waiter", "Buy", drink=drink, timeout=patience)
        s.wait(patience)
        return

    for bar_latency in (None, SLOW_BAR_LATENCY):
        s.cluster.link("waiter", "bar", latency=bar_latency)
        for guest in s.random.sample(GUESTS, crowd_size):
            drink = s.random.choice(["coffee", "tea"])
            s.invoke(guest, "waiter", "Buy", drink=drink, timeout=GUEST_TIMEOUT)
            s.wait(s.random.choice([0.0, 0.05, 0.3]))
        s.wait(GUEST_TIMEOUT)


correct_bills = Rule(
    "Correct bills", "Each guest gets a bill with that guest's number, and the bar's price."
)


@correct_bills.on_end
def _missing_bill(past: Past) -> Violation | None:
    for call in past.calls:
        if call.answer is None or call.answer.kind != "Bill":
            text = f"{call.client.title()} got no Bill as a reply"
            hint = "Does `buy` return the Bill? One that is sent with `self.send` is not a reply"
            return Violation(text, ["waiter"], hint, "no-bill", evidence=cite_stall(past, call))
    return None


@correct_bills.on_send("Bill")
def _mixed_up_bill(past: Past, bill: Envelope) -> Violation | None:
    if bill.request is None:
        return None  # `_missing_bill` reports the guest who gets no bill.
    guest = bill.receiver.title()
    evidence = [cite(bill, f"the waiter sends {guest} {describe_value(bill.message)}")]

    number = [order.id for order in past.received("waiter", "Buy")].index(bill.request.id) + 1
    if bill["number"] != number:
        evidence += [
            cite(step, f"{describe_step(step)}, and `guests` is now {step.after['guests']}")
            for step in past.steps("waiter")
            if step.message and step.message.kind == "Buy"
        ][number - 1 :][:3]
        hint = "Follow the bill's number back. Which lines have computed or changed it?"
        if bill["number"] == past.state["waiter"]["guests"]:
            hint = "All calls of `buy` share the attributes, but each has its own local variables"
        return Violation(
            f"{guest} was guest {number}, but got the bill with the number {bill['number']}",
            ["waiter"],
            hint=hint,
            evidence=evidence,
        )

    drink = bill.request["drink"]
    price = past.state["bar"]["prices"][drink]
    if bill["euros"] != price:
        return Violation(
            f"{guest}'s bill says {count_of(bill['euros'], 'euro')}, but the bar's price of "
            f"{drink} is {price}",
            ["waiter"],
            hint="`await self.call(...)` returns the bar's reply, which has the field `euros`",
            evidence=evidence,
        )

    made = [ready.request for ready in past.received("waiter", "Ready")]
    billed = [other.request for other in past.sent("waiter", "Bill") if other.seq <= bill.seq]
    if _count_drinks(billed)[drink] > _count_drinks(made)[drink]:
        text = f"{guest} gets a bill for a {drink} that the bar has not made"
        hint = "Call the bar for every guest, and wait for its reply"
        return Violation(text, ["waiter"], hint, "not-made", evidence=evidence)
    return None


@correct_bills.on_receive("Brew")
def _extra_drink(past: Past, step: Step) -> Violation | None:
    if step.message is None:
        return None
    drink = step.message["drink"]
    brews = [brew for brew in past.received("bar", "Brew") if brew["drink"] == drink]
    wanted = sum(order["drink"] == drink for order in past.received("waiter", "Buy"))
    if len(brews) <= wanted:
        return None
    text = f"The bar makes {drink} number {len(brews)}, but the guests have ordered {wanted}"
    hint = "The bar makes a drink for every call, even for a retry. It replies within a second"
    evidence = [cite(brew, f"the waiter asks the bar for a {drink}") for brew in brews[::-1][:2]]
    return Violation(text, ["waiter"], hint, "made-twice", evidence=evidence)


def _count_drinks(orders: list[Envelope | None]) -> Counter[str]:
    return Counter(order["drink"] for order in orders if order is not None)


def report_overlap(trace: Trace) -> str:
    return "Bob ordered before Ann's coffee was ready, and each of them got the right bill."


BILLS = Part(
    "bills",
    "Each guest gets the right bill",
    points=1,
    scenario=guests,
    rules=(correct_bills,),
    roles={"waiter": "Waiter", "bar": "Bar"},
)
RETRY = Part(
    "retry",
    "Ann retries until the coffee arrives",
    points=1,
    scenario=year,
    rules=(every_cup, no_needless_retry),
    roles={"shop": "Shop", "ann": "RetryingClient"},
)
BAD_LINE = SystemModel(
    clusters={"shop": "DeduplicatingShop", "ann": "Ann"},
    faults=(MessageLoss(), Delays(), Duplicates()),
)
ONCE = Adversary(1, BAD_LINE, bad_line, (at_most_once, paid_once), runs=ATTACKS)
STEPS = (
    StepCheck(
        "once",
        ("DeduplicatingShop",),
        ONCE,
        report_bill,
        seeds=range(ATTACKS),
        repairs=Repair("pay twice", replaces={"Shop": "DeduplicatingShop"}, outcome=describe_till),
    ),
    StepCheck(
        "retry",
        ("RetryingClient",),
        RETRY,
        report_retries,
        seeds=range(1, 7),
        focus=Focus(
            title="What do Ann's retries cost her?",
            columns=COLUMNS,
            pictograms=PICTOGRAMS,
            watch=label_count,
            messages=tag_order,
            outcome=describe_bill,
        ),
    ),
    StepCheck("bills", ("Waiter",), BILLS, report_overlap, seeds=range(13), shrinking=0),
)
