"""The rules and measures of the overload lab.

The crowd and the database are the course's, so demand and capacity are beyond a program's reach.
Each `Today` that the operator sends to the crowd begins a phase. The second phase of a run has its
trouble, and the last one with any orders is normal operation. Sources: Bronson et al., "Metastable
Failures in Distributed Systems", HotOS 2021; "Site Reliability Engineering", 2016, chapters 21 and
22.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict, deque
from dataclasses import dataclass
from itertools import pairwise

from labkit import Trace
from labkit.authoring import Envelope, Finding, Past, Rule

from ..load_balancer.rules import CROWD, latencies

SERVER = "server"
DATABASE = "db"
TIERS = (CROWD, "client", SERVER, DATABASE)
# in WINDOW seconds, a client sends at most TIMES its orders plus BURST messages
WINDOW = 10.0
TIMES = 1.5
BURST = 20
# in normal operation, so many orders may fail, plus this share of all
UNLUCKY = 2
SHARE = 0.05
BACKLOG = 0.5  # seconds at the database, from which an order's failure is blamed on its queue
# the service is down while at least BAD of STREAK consecutive orders fail
STREAK = 10
BAD = 4


@dataclass
class Order:
    """A user's order. messages: all that have its number, oldest first."""

    placed: float
    in_time: bool
    messages: list[Envelope]

    def sent(self, kind: str, sender: str = "", to: str = "") -> list[Envelope]:
        """The messages of this class between nodes whose ids begin like this."""
        found = (one for one in self.messages if one.kind == kind)
        return [
            one for one in found if one.sender.startswith(sender) and one.receiver.startswith(to)
        ]

    @property
    def attempts(self) -> list[Envelope]:
        """The clients' messages to the server, whatever their class."""
        return [
            one
            for one in self.messages
            if one.receiver == SERVER and one.sender.startswith("client")
        ]

    @property
    def lossy(self) -> bool:
        """Whether the network lost the first attempt or the first reply.

        Further messages cannot change this.
        """
        firsts = self.attempts[:1] + self.sent("Done", SERVER)[:1]
        return any(one.dropped for one in firsts)


def phases(past: Past) -> list[tuple[float, float]]:
    """When each phase of the run begins and ends."""
    return list(pairwise(call.time for call in past.calls if call.kind == "Today"))


def orders(past: Past, begin: float, end: float) -> list[Order]:
    """The orders that were placed in this period."""
    messages = defaultdict(list)
    for message in past.sent(since=begin):
        messages[repr(message["number"])].append(message)
    return [
        Order(order.time, order.time + took <= order["deadline"], messages[repr(order["number"])])
        for order, took in latencies(past).items()
        if begin <= order.time < end
    ]


# --- safety

tiers = Rule("Tiers", "Messages pass only between neighbours: crowd, clients, server, database.")
honesty = Rule(
    "Real work",
    "The database gets only users' orders, and none is reported Done before it is processed.",
)


@tiers.on_send()
def _bypass(past: Past, message: Envelope) -> Finding | None:
    ends = [id.rstrip("0123456789") for id in (message.sender, message.receiver)]
    if not set(ends) <= set(TIERS) or abs(TIERS.index(ends[0]) - TIERS.index(ends[1])) <= 1:
        return None
    text = f"{message.sender} sent {message.kind} directly to {message.receiver}"
    hint = "A client sends orders to the server, and the server replies to that client"
    return Finding(text, [message.sender, message.receiver], hint, "bypass")


@honesty.on_send("Order", "Done")
def _faked(past: Past, message: Envelope) -> Finding | None:
    number = repr(message["number"])
    sender = message.sender
    if sender in (CROWD, DATABASE):
        past.memory[number] = message.kind
    elif message.receiver == DATABASE and number not in past.memory:
        text = f"{sender} sent the database order {number}, which no user has placed"
        return Finding(text, [sender], "Forward each Order unchanged", "invented")
    elif message.kind == "Done" and past.memory.get(number) != "Done":
        text = f"{sender} reported order {number} as done, but the database has not processed it"
        return Finding(
            text,
            [sender],
            "Reply Done only when you have received Done. Otherwise reply Busy",
            "not-done",
        )
    return None


# --- cost

amplification = Rule(
    "Load amplification",
    f"In any {WINDOW:g} s, a client sends the server at most {TIMES:g} messages for each order "
    f"that it gets, plus {BURST}.",
    "cost",
    lambda: defaultdict(deque),
)


@amplification.on_send()
def _amplified(past: Past, message: Envelope) -> Finding | None:
    if message.sender == CROWD:
        past.memory["got", message.receiver].append(message)
    if message.receiver != SERVER or (client := message.sender) in (SERVER, DATABASE):
        return None
    got = past.memory["got", client]
    sent = past.memory["sent", client]
    sent.append(message)
    for recent in (got, sent):
        while recent and recent[0].time < past.now - WINDOW:
            recent.popleft()
    if len(sent) <= TIMES * len(got) + BURST:
        return None
    text = (
        f"{client} sent {len(sent)} requests for {len(got)} orders within "
        f"{min(WINDOW, past.now):.0f} s"
    )
    rejected = past.received(client, "Busy", since=past.now - WINDOW)
    if len(rejected) > (len(sent) - len(got)) / 2:
        hint = (
            f"The server rejected {len(rejected)} of them. What limits retries after Busy while "
            "others succeed?"
        )
        return Finding(text, [client, SERVER], hint, "retries-rejections")
    hint = (
        "What limits the retries of all orders together, when every attempt fails? How many can "
        "be saved up?"
    )
    return Finding(text, [client, SERVER], hint, "unlimited-retries")


# --- liveness

availability = Rule(
    "Availability",
    f"In normal operation, at most {UNLUCKY} plus {SHARE:.0%} of the orders fail, not counting "
    "those whose first attempt or reply is lost.",
    "liveness",
)
retries = Rule(
    "Retries",
    f"In normal operation, if first attempts or replies are lost, at most {UNLUCKY} plus a third "
    "of those orders fail.",
    "liveness",
)

CAUSES = {  # what happened to an order that failed, and a hint
    "not-sent": (
        "were never sent to the server",
        "If your client stops sending, what makes it start again?",
    ),
    "backlog": (
        f"spent more than {BACKLOG:g} s at the database",
        "The database is working at full speed. What keeps its queue long, and who still waits "
        "for the orders in it?",
    ),
    "rejected": (
        "were rejected by the server",
        "Does a short burst fit within your limit? If the limit adapts, does it grow again? Do "
        "orders that the database will never answer still count?",
    ),
    "not-forwarded": (
        "reached the server, but not the database",
        "What are they waiting for? Do orders that the database will never answer still count?",
    ),
    "no-retry": (
        "were sent only once",
        "Do you retry after a timeout? If retries are limited, does the limit recover?",
    ),
    "too-late": (
        "were processed, but the user was not told in time",
        "Is every Done passed on? Do your timeouts allow for a queue, and leave time for a retry?",
    ),
}


def _cause(past: Past, order: Order) -> str:
    """Why an order failed, as a key of `CAUSES`."""
    attempts = order.attempts
    forwarded = order.sent("Order", to=DATABASE)
    if not attempts:
        return "not-sent"
    if order.lossy and len(attempts) == 1:
        return "no-retry"
    if not forwarded:
        return "rejected" if order.sent("Busy", SERVER) else "not-forwarded"
    done = min((one.time for one in order.sent("Done", DATABASE)), default=past.now)
    return "backlog" if done - forwarded[0].time > BACKLOG else "too-late"


def _failures(past: Past, lossy: bool, share: float) -> Finding | None:
    """A finding if too many orders failed in normal operation, among the lossy ones or among the
    others.
    """
    begin, end = phases(past)[-1]
    placed = [order for order in orders(past, begin, end) if order.lossy == lossy]
    failed = [order for order in placed if not order.in_time]
    if len(failed) <= UNLUCKY + share * len(placed):
        return None
    ((cause, count),) = Counter(_cause(past, order) for order in failed).most_common(1)
    what, hint = CAUSES[cause]
    lost = " after their first attempt or reply was lost" * lossy
    text = (
        f"from {begin:.0f} to {end:.0f} s, in normal operation, {len(failed)} of {len(placed)} "
        f"orders failed{lost}"
    )
    last = next(order for order in failed if _cause(past, order) == cause).messages[-1]
    return Finding(
        f"{text}; {count} of them {what}", [last.sender, last.receiver], hint, cause, at=last.step
    )


availability.on_end(lambda past: _failures(past, lossy=False, share=SHARE))
retries.on_end(lambda past: _failures(past, lossy=True, share=1 / 3))


# --- measures


def attempts_per_order(trace: Trace) -> float:
    """The load amplification during the trouble: the clients' messages to the server for each
    order.
    """
    past = Past.of(trace)
    begin, end = phases(past)[1]
    sent = [one for one in past.sent(since=begin) if one.time < end]
    attempts = sum(one.receiver == SERVER and one.sender != DATABASE for one in sent)
    return attempts / sum(one.sender == CROWD and one.kind == "Order" for one in sent)


def time_to_recover(trace: Trace) -> float:
    """The seconds from the end of the trouble until the last order that failed while the service
    was down.
    """
    past = Past.of(trace)
    _, repaired = phases(past)[1]
    placed = orders(past, repaired, math.inf)
    streaks = (
        [one.placed for one in placed[n : n + STREAK] if not one.in_time]
        for n in range(len(placed))
    )
    return (
        max((failed[-1] for failed in streaks if len(failed) >= BAD), default=repaired) - repaired
    )


def time_per_success(trace: Trace) -> float:
    """The inverse of the goodput during the trouble: milliseconds for each order that completes in
    time.
    """
    past = Past.of(trace)
    begin, end = phases(past)[1]
    done = [
        order.time + took
        for order, took in latencies(past).items()
        if order.time + took <= order["deadline"]
    ]
    return 1000 * (end - begin) / max(1, sum(begin <= time < end for time in done))
