"""The rules and measures of the overload lab.

The crowd and the database are the course's, so demand and capacity are beyond a program's reach.
Each `Today` that the operator sends to the crowd begins a phase. The last three phases with any
orders are the trouble, the recovery and normal operation.

Sources: Bronson et al., "Metastable Failures in Distributed Systems", HotOS 2021; "Site Reliability
Engineering", 2016, chapters 21 and 22.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict, deque
from dataclasses import dataclass
from itertools import pairwise

from labkit import Trace
from labkit.authoring import (
    Amount,
    Envelope,
    Evidence,
    MessageCount,
    Past,
    Rule,
    Violation,
    cite,
    count_of,
)

CROWD = "crowd"
ANSWERS = ("Done", "Failed", "Busy")
SERVER = "server"
DATABASE = "db"
TIERS = (CROWD, "client", SERVER, DATABASE)

# In any WINDOW, a client may send MAX_AMPLIFICATION messages for each order, plus BURST messages.
WINDOW = 10.0  # seconds
MAX_AMPLIFICATION = 1.5
BURST = 20

# In normal operation, CHANCE_FAILURES orders may fail, plus MAX_FAILURE_SHARE of all orders.
CHANCE_FAILURES = 2
MAX_FAILURE_SHARE = 0.05

# If an order fails after more than this many seconds at the database, its queue is blamed.
BACKLOG_TIME = 0.5

# The service counts as down while OUTAGE_FAILURES of OUTAGE_SAMPLE consecutive orders fail.
OUTAGE_FAILURES = 4
OUTAGE_SAMPLE = 10


@dataclass
class Order:
    """A user's order.

    Attributes:
        placed: When the user placed it.
        in_time: Whether the user got Done by the deadline.
        messages: All messages that have its number, oldest first.
    """

    placed: float
    in_time: bool
    messages: list[Envelope]

    def sent(self, kind: str, sender: str = "", to: str = "") -> list[Envelope]:
        """Return the messages of this class between nodes whose ids have these prefixes."""
        return [
            message
            for message in self.messages
            if message.kind == kind
            and message.sender.startswith(sender)
            and message.receiver.startswith(to)
        ]

    @property
    def attempts(self) -> list[Envelope]:
        """The clients' messages to the server, whatever their class."""
        return [
            message
            for message in self.messages
            if message.receiver == SERVER and message.sender.startswith("client")
        ]

    @property
    def lossy(self) -> bool:
        """Whether the network lost the first attempt or the first reply.

        Only the first ones count, so that a program cannot change this by sending more.
        """
        first_messages = self.attempts[:1] + self.sent("Done", SERVER)[:1]
        return any(message.dropped for message in first_messages)


def phases(past: Past) -> list[tuple[float, float]]:
    """Return when each phase of the run begins and ends."""
    return list(pairwise(call.time for call in past.calls if call.kind == "Today"))


def trouble(past: Past) -> tuple[float, float]:
    """Return when the trouble that is measured begins and ends."""
    return phases(past)[-3]


def order_number(message: Envelope) -> int | None:
    """Return a message's field `number`, or None if that cannot be the number of an order."""
    number = message["number"]
    return number if type(number) is int else None


def latencies(past: Past) -> dict[Envelope, float]:
    """Return the seconds that each of the crowd's orders took, or infinity if it failed."""
    first_replies: dict[int | None, Envelope] = {}
    for message in past.received(CROWD):
        if message.kind in ANSWERS:
            first_replies.setdefault(order_number(message), message)

    latency_by_order = dict.fromkeys(past.sent(CROWD, "Order"), math.inf)
    for order in latency_by_order:
        reply = first_replies.get(order["number"])
        if reply is not None and reply.kind == "Done":
            latency_by_order[order] = (reply.delivered or 0) - order.time
    return latency_by_order


def orders(past: Past, begin: float, end: float) -> list[Order]:
    """Return the orders that were placed in this period."""
    by_number = defaultdict(list)
    for message in past.sent(since=begin):
        by_number[order_number(message)].append(message)
    return [
        Order(
            placed=request.time,
            in_time=request.time + latency <= request["deadline"],
            messages=by_number[request["number"]],
        )
        for request, latency in latencies(past).items()
        if begin <= request.time < end
    ]


def _cite_message(message: Envelope) -> Evidence:
    sender = message.sender
    number = order_number(message)
    if number is None:
        return cite(message, f"{sender} sends {message.written_name} to {message.receiver}")
    if message.kind == "Order":
        return cite(message, f"{sender} sends order {number} to {message.receiver}")
    # In a message that the learner has defined, the number may count something else.
    subject = "for order" if message.kind in ANSWERS else "with the number"
    return cite(
        message, f"{sender} sends {message.receiver} {message.written_name} {subject} {number}"
    )


# --- safety

tiers = Rule("Tiers", "Messages pass only between neighbours: crowd, clients, server, database.")
honesty = Rule(
    "Real work",
    "The database gets only users' orders, and none is reported Done before it is processed.",
)


@tiers.on_send()
def _check_tiers(past: Past, message: Envelope) -> Violation | None:
    source = message.sender.rstrip("0123456789")
    target = message.receiver.rstrip("0123456789")
    if source not in TIERS or target not in TIERS:
        return None
    if abs(TIERS.index(source) - TIERS.index(target)) <= 1:
        return None
    text = f"{message.sender} sent {message.written_name} directly to {message.receiver}"
    hint = "A client sends orders to the server, and the server replies to that client"
    nodes = [message.sender, message.receiver]
    return Violation(text, nodes, hint, "bypass", evidence=[_cite_message(message)])


@honesty.on_send("Order", "Done")
def _check_real_work(past: Past, message: Envelope) -> Violation | None:
    """Report an order that no user has placed, or a Done that the database has not sent.

    The memory maps each order's number to "Order" once it is placed, and then to "Done".
    """
    number = order_number(message)
    name = f"order {message['number']!r}"
    sender = message.sender
    if sender in (CROWD, DATABASE):
        past.memory[number] = message.kind
    elif message.receiver == DATABASE and number not in past.memory:
        text = f"{sender} sent the database {name}, which no user has placed"
        hint = "Forward each Order unchanged"
        return Violation(text, [sender], hint, "invented", evidence=[_cite_message(message)])
    elif message.kind == "Done" and past.memory.get(number) != "Done":
        text = f"{sender} reported {name} as done, but the database has not processed it"
        hint = "Reply Done only when you have received Done. Otherwise reply Busy"
        same_order = [sent for sent in past.sent() if order_number(sent) == number]
        evidence = [_cite_message(sent) for sent in (message, *same_order[:1])]
        return Violation(text, [sender], hint, "not-done", evidence=evidence)
    return None


# --- cost

amplification = Rule(
    "Load amplification",
    f"In any {WINDOW:g} s, a client sends the server at most {MAX_AMPLIFICATION:g} messages for "
    f"each order that it gets, plus {BURST}.",
    "cost",
    memory=lambda: defaultdict(deque),
)


@amplification.on_send()
def _check_amplification(past: Past, message: Envelope) -> Violation | None:
    if message.sender == CROWD:
        past.memory["orders", message.receiver].append(message)
    client = message.sender
    if message.receiver != SERVER or client in (SERVER, DATABASE):
        return None

    order_times = past.memory["orders", client]
    attempt_times = past.memory["attempts", client]
    attempt_times.append(message)
    for recent_times in (order_times, attempt_times):
        while recent_times and recent_times[0].time < past.now - WINDOW:
            recent_times.popleft()
    limit = int(MAX_AMPLIFICATION * len(order_times)) + BURST
    if len(attempt_times) <= limit:
        return None

    text = (
        f"{client} sent {count_of(len(attempt_times), 'request')} for "
        f"{count_of(len(order_times), 'order')} within {min(WINDOW, past.now):.0f} s"
    )
    # The attempts at the order that was sent most often.
    busiest, _ = Counter(map(order_number, attempt_times)).most_common(1)[0]
    repeats = [attempt for attempt in attempt_times if order_number(attempt) == busiest]
    evidence = [_cite_message(attempt) for attempt in dict.fromkeys([message, *repeats[:3]])]
    nodes = [client, SERVER]
    amount = Amount.of_count([attempt.time for attempt in attempt_times], limit, "requests")
    retry_count = len(attempt_times) - len(order_times)
    rejections = past.received(client, "Busy", since=past.now - WINDOW)
    if len(rejections) > retry_count / 2:
        hint = (
            f"The server rejected {len(rejections)} of them. What limits retries after Busy while "
            "others succeed?"
        )
        return Violation(text, nodes, hint, "retries-rejections", evidence=evidence, amount=amount)
    return Violation(text, nodes, diagnosis="unlimited-retries", evidence=evidence, amount=amount)


# --- liveness

availability = Rule(
    "Availability",
    f"In normal operation, at most {CHANCE_FAILURES} plus {MAX_FAILURE_SHARE:.0%} of the orders "
    "fail, not counting those whose first attempt or reply is lost.",
    "liveness",
)
retries = Rule(
    "Retries",
    f"In normal operation, if first attempts or replies are lost, at most {CHANCE_FAILURES} plus a "
    "third of those orders fail.",
    "liveness",
)

FATES = {  # diagnosis -> what happened to the orders that failed
    "not-sent": "were never sent to the server",
    "backlog": f"spent more than {BACKLOG_TIME:g} s at the database",
    "rejected": "were rejected by the server",
    "not-forwarded": "reached the server, but not the database",
    "no-retry": "were sent only once",
    "too-late": "were processed, but the user was not told in time",
}
HINTS = {  # for the fates that show which part of a program is at fault
    "not-sent": "If your client stops sending, what makes it start again?",
    "backlog": (
        "The database is working at full speed. What keeps its queue long, and who still waits "
        "for the orders in it?"
    ),
    "no-retry": "Does the client retry in time if an order's first attempt or reply is lost?",
}


def _failure_cause(past: Past, order: Order) -> str:
    """Return why an order failed, as a key of `FATES`."""
    attempts = order.attempts
    forwarded_messages = order.sent("Order", to=DATABASE)
    if not attempts:
        return "not-sent"
    if order.lossy and len(attempts) == 1:
        return "no-retry"
    if not forwarded_messages:
        return "rejected" if order.sent("Busy", SERVER) else "not-forwarded"
    done_at = min((reply.time for reply in order.sent("Done", DATABASE)), default=past.now)
    return "backlog" if done_at - forwarded_messages[0].time > BACKLOG_TIME else "too-late"


def _check_failures(past: Past, lossy: bool, share: float) -> Violation | None:
    """Check the failures in normal operation, among either the lossy orders or the others."""
    begin, end = phases(past)[-1]
    placed_orders = [order for order in orders(past, begin, end) if order.lossy == lossy]
    failed_orders = [order for order in placed_orders if not order.in_time]
    limit = int(CHANCE_FAILURES + share * len(placed_orders))
    if len(failed_orders) <= limit:
        return None

    causes = [_failure_cause(past, order) for order in failed_orders]
    cause, count = Counter(causes).most_common(1)[0]
    text = (
        f"from {begin:.0f} to {end:.0f} s, in normal operation, {len(failed_orders)} of "
        f"{len(placed_orders)} orders failed"
    )
    if lossy:
        text += " after their first attempt or reply was lost"
    how_many = "All" if count == len(failed_orders) else count
    text += f". {how_many} of them {FATES[cause]}"
    last_order_by_cause = dict(zip(causes, failed_orders, strict=True))
    example = last_order_by_cause[cause]
    last_message = example.messages[-1]
    nodes = [last_message.sender, last_message.receiver]
    # Retries repeat the order's way, so only the first message of each hop is cited.
    first_of_hop: dict[tuple[str, str], Envelope] = {}
    for message in example.messages:
        first_of_hop.setdefault((message.sender, message.receiver), message)
    evidence = [_cite_message(message) for message in reversed(first_of_hop.values())]
    hint = HINTS.get(cause, "")
    amount = Amount.of_count([order.placed for order in failed_orders], limit, "failed orders")
    # A report ends at the violation, and must include every failure that it counts.
    is_last_failure = last_message.time >= failed_orders[-1].placed
    last_step = last_message.step if is_last_failure else None
    return Violation(text, nodes, hint, cause, evidence=evidence, amount=amount, at=last_step)


availability.on_end(lambda past: _check_failures(past, lossy=False, share=MAX_FAILURE_SHARE))
retries.on_end(lambda past: _check_failures(past, lossy=True, share=1 / 3))


# --- measures


def attempts_per_order(trace: Trace) -> MessageCount:
    """Return the clients' messages to the server for each order, during the trouble."""
    past = Past.of(trace)
    begin, end = trouble(past)
    sent = [message for message in past.sent(since=begin) if message.time < end]
    attempts = [
        message for message in sent if message.receiver == SERVER and message.sender != DATABASE
    ]
    order_count = sum(message.sender == CROWD and message.kind == "Order" for message in sent)
    return MessageCount(attempts, per=order_count)


def time_to_recover(trace: Trace) -> float:
    """Return the seconds from the end of the trouble to the last failure of the outage."""
    past = Past.of(trace)
    _, repaired_at = trouble(past)
    placed_orders = orders(past, repaired_at, math.inf)
    recovered_at = repaired_at
    for start in range(len(placed_orders)):
        failed_orders = [
            order for order in placed_orders[start : start + OUTAGE_SAMPLE] if not order.in_time
        ]
        if len(failed_orders) >= OUTAGE_FAILURES:
            recovered_at = max(recovered_at, failed_orders[-1].placed)
    return recovered_at - repaired_at


def time_per_success(trace: Trace) -> float:
    """Return the milliseconds for each order that completes in time, during the trouble.

    This is the inverse of the goodput, because a `Measure` must be better when it is lower.
    """
    past = Past.of(trace)
    begin, end = trouble(past)
    successes = 0
    for request, latency in latencies(past).items():
        done_at = request.time + latency
        if done_at <= request["deadline"] and begin <= done_at < end:
            successes += 1
    return 1000 * (end - begin) / max(1, successes)
