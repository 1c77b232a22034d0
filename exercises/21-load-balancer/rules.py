"""The rules of the load balancer lab: towards clients, towards servers, and for sticky routing.

The course supplies the crowd and the servers, and they take instructions only from an operator. Any
message from a balancer to a server that has an order's `number` counts as an attempt at that order.
Sources: "Site Reliability Engineering", 2016, chapter 21; Karger et al., "Consistent Hashing and
Random Trees", STOC 1997; Mirrokni, Thorup and Zadimoghaddam, "Consistent Hashing with Bounded
Loads", SODA 2018.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Literal

from labkit import Event, Trace
from labkit.authoring import Envelope, Finding, Past, Rule, Step, id_list

from .given import room

CROWD = "crowd"
ANSWERS = ("Done", "Failed", "Busy")
FEW = 3  # open orders at a server: with fewer, no order is refused
SETTLED = 3.0  # seconds after its recovery from which a server must be treated as healthy
# seconds without an answer after which a balancer that retries may also eject the server
SUSPECT = 0.3
# so many seconds after it broke, a server gets PROBES orders a second and one burst
NOTICED = 1.8
PROBES = 4
BURST = 3
UNEVEN = 2.5  # times the average: no server is the home of more clients
# of the orders of returning clients: so many go to the same server as before, whatever is excused
STAYING = 0.4
REFUSED = 5.0  # seconds that a refused order counts as
TROUBLES = {"crash": "is down", "slow": "is slow", "faulty": "fails every order"}


@dataclass
class Order:
    """A client's order.

    attempts: the balancer's messages to servers. replies: the class of each one's last reply.
    """

    request: Envelope
    attempts: list[Envelope] = field(default_factory=list)
    replies: dict[str, str] = field(default_factory=dict)
    answers: int = 0
    open_at: str | None = None

    def __str__(self) -> str:
        client = self.request["customer"]
        return f"order {self.request['number']}" + (f" of {client}" if client else "")


class Orders:
    """The orders of a run so far, and what the balancers know of the servers."""

    def __init__(self) -> None:
        self.by_number: dict[int, Order] = {}
        self.attempts = 0
        self.open: dict[str, Counter[str]] = defaultdict(Counter)  # by balancer and server
        # balancer: each list of servers that it got
        self.announced: dict[str, list[list[str]]] = defaultdict(list)
        self.trouble: dict[str, Event] = {}  # server: its current fault
        self.recovered: dict[str, float] = defaultdict(lambda: -math.inf)
        self.suspected: dict[str, float] = defaultdict(lambda: -math.inf)
        self.notes: dict[Any, Any] = {}  # of the rule

    def of(self, message: Envelope) -> Order | None:
        return self.by_number.get(number) if type(number := message["number"]) is int else None

    def attempted(self, message: Envelope) -> Order | None:
        """The order that this message gives to a server, if it does."""
        return self.of(message) if message.sender[0] == "b" and message.receiver[0] == "s" else None

    def answered(self, message: Envelope) -> Order | None:
        """The order that this message answers, if it does."""
        return self.of(message) if message.receiver == CROWD and message.kind in ANSWERS else None

    def servers(self, past: Past, balancer: str, epoch: int = -1) -> list[str]:
        return [[id for id in past.nodes if id[0] == "s"], *self.announced[balancer]][epoch]

    def healthy(self, past: Past, server: str) -> bool:
        return server not in self.trouble and self.recovered[server] < past.now - SETTLED

    def trusted(self, past: Past, server: str) -> bool:
        """Whether no balancer has a reason to avoid this server."""
        return self.healthy(past, server) and self.suspected[server] < past.now - SETTLED

    def free(self, past: Past, balancer: str, below: int) -> list[str]:
        """The healthy servers with fewer open orders than `below`."""
        return [
            id
            for id in self.servers(past, balancer)
            if self.healthy(past, id) and self.open[balancer][id] < below
        ]

    def sent(self, past: Past, message: Envelope) -> None:
        if message.sender == CROWD and message.kind == "Order":
            self.by_number[message["number"]] = Order(message)
        elif order := self.attempted(message):
            if order.open_at and order.attempts[-1].time <= past.now - SUSPECT:
                self.suspected[order.open_at] = past.now
            self._move(order, message.receiver)
            order.attempts.append(message)
            self.attempts += 1
        elif order := self.answered(message):
            self._move(order, None)
            order.answers += 1

    def received(self, past: Past, step: Step) -> None:
        message = step.message
        if message and message.sender == CROWD and message.kind == "Servers":
            self.announced[step.node].append(message["ids"])
        elif message and message.sender[0] == "s" and (order := self.of(message)):
            order.replies[message.sender] = message.kind
            if order.open_at == message.sender:
                self._move(order, None)

    def _move(self, order: Order, server: str | None) -> None:
        for id, change in ((order.open_at, -1), (server, 1)):
            if id is not None:
                self.open[order.request.receiver][id] += change
        order.open_at = server

    def fault(self, past: Past, event: Event) -> None:
        if event.kind == "crash" or event.data.get("seconds") or event.data.get("full"):
            self.trouble[str(event.node)] = event
        elif event.node in past.up:
            self.recover(past, str(event.node))

    def recover(self, past: Past, server: str) -> None:
        if self.trouble.pop(server, None):
            self.recovered[server] = past.now


def _rule(
    title: str, statement: str, kind: Literal["safety", "liveness", "cost"] = "safety"
) -> Rule:
    """A rule whose memory is the up-to-date `Orders`."""
    rule = Rule(title, statement, kind, Orders)
    rule.on_receive("Servers", "Done", "Failed")(
        lambda past, step: past.memory.received(past, step)
    )
    rule.on_send()(lambda past, message: past.memory.sent(past, message))
    rule.on_fault(*TROUBLES)(lambda past, event: past.memory.fault(past, event))
    rule.on_boot(lambda past, step: past.memory.recover(past, step.node))
    return rule


# --- towards clients

answers = _rule(
    "Correct answers",
    "An order gets one reply: Done if it was processed, or Busy if no healthy server has capacity.",
)


@answers.on_send(*ANSWERS)
def _wrong_answer(past: Past, message: Envelope) -> Finding | None:
    orders = past.memory
    balancer = message.sender
    if (order := orders.answered(message)) is None:
        return None
    if order.answers > 1:
        hint = "If two servers reply, is only the first reply passed on?"
        return Finding(f"{balancer} answered {order} twice", [balancer], hint, "twice")
    if message.kind == "Failed":
        hint = "Clients must not notice a server's failure. Retry the order on another server"
        return Finding(
            f"{balancer} answered {order} with Failed", [balancer], hint, "failure-passed-on"
        )
    if message.kind == "Done" and "Done" not in order.replies.values():
        text = f"{balancer} reported {order} as done before any server had done so"
        return Finding(text, [balancer], "Reply only after a server has replied Done", "not-done")
    free = orders.free(past, balancer, FEW) if message.kind == "Busy" else []
    if free := [id for id in free if not order.request["customer"] or orders.trusted(past, id)]:
        text = (
            f"{balancer} rejected {order}, although {free[0]}, which was healthy, had only "
            f"{orders.open[balancer][free[0]]} open orders"
        )
        hint = f"Reject an order only if every healthy server has at least {FEW} open orders"
        return Finding(text, [balancer, free[0]], hint, "needless-refusal")
    return None


def served(
    seconds: float, defer: Callable[[Past, float, Callable[[], Any]], None] = Past.after
) -> Rule:
    """The rule that each order is answered in time, unless its balancer is lost.

    defer: the clock that counts.
    """
    rule = _rule("Progress", f"An order is answered within {seconds:g} s.", "liveness")

    def overdue(past: Past, order: Order) -> Finding | None:
        if order.answers or (balancer := order.request.receiver) not in past.up:
            return None
        why, hint, diagnosis = _why_unanswered(past, order)
        return Finding(
            f"{order} has no reply after {seconds:g} s: {why}", [balancer], hint, diagnosis
        )

    @rule.on_send("Order")
    def _ordered(past: Past, message: Envelope) -> None:
        if message.sender == CROWD:
            defer(past, seconds, partial(overdue, past, past.memory.of(message)))

    return rule


def _why_unanswered(past: Past, order: Order) -> tuple[str, str, str]:
    if not order.attempts:
        return (
            "it was not sent to any server",
            "Send it to a server, and reply once that server has replied",
            "not-forwarded",
        )
    if "Done" in order.replies.values():
        return (
            "a server has processed it",
            "Is the reply passed on, even if it comes late or after a retry?",
            "not-relayed",
        )
    last = order.attempts[-1]
    times = len(order.attempts)
    if order.open_at is None:
        return f"it failed on {last.receiver}", "Retry it on another server", "no-retry"
    text = (
        f"it was sent to {id_list([one.receiver for one in order.attempts])}, most recently at "
        f"{last.time:.2f} s"
    )
    if past.crashed.get(last.receiver, -1.0) >= last.time or last.dropped:
        text += "; that server has crashed"
    if times == 1:
        return text, "How long do you wait before you try another server?", "no-timeout"
    return (
        text,
        "Does a retry come soon enough, and go to a server that is likely to reply?",
        "retries-fail",
    )


# --- towards servers

spread = _rule("Even load", "Equal servers get about equal shares of the orders.", "cost")
ejection = _rule(
    "Ejection",
    "A faulty server gets few orders, and gets work again once it has recovered.",
    "cost",
)


@spread.on_send()
def _pile(past: Past, message: Envelope) -> Finding | None:
    orders = past.memory
    balancer = message.sender
    server = message.receiver
    if orders.attempted(message) and (count := orders.open[balancer][server]) > 10:
        for idle in orders.free(past, balancer, 1):
            text = f"{server} has {count} open orders, while {idle} has none"
            return Finding(
                text, [balancer, server, idle], "Prefer a server that has few open orders", "pile"
            )
    return None


@spread.on_end
def _starved(past: Past) -> Finding | None:
    given = {id: len(past.sent("b1", to=id)) for id in past.memory.servers(past, "b1")}
    if min(given.values()) >= sum(given.values()) / len(given) / 2:
        return None
    text = (
        "equally fast servers were given unequal work: "
        f"{', '.join(f'{id} {n}' for id, n in given.items())}"
    )
    return Finding(
        text, list(given), "Which server is chosen if several are equally good?", "starved"
    )


def few_retries(times: float) -> Rule:
    """The rule that the servers get at most `times` as many orders as the clients place."""
    rule = _rule(
        "Few retries",
        f"The servers receive at most {times:g} times as many orders as the clients place.",
        "cost",
    )

    @rule.on_send()
    def _amplified(past: Past, message: Envelope) -> Finding | None:
        orders = past.memory
        if orders.attempts <= times * len(orders.by_number) + 15 or not (
            order := orders.attempted(message)
        ):
            return None
        text = (
            f"{message.sender} has sent servers {orders.attempts} requests for "
            f"{len(orders.by_number)} orders"
        )
        if past.now - order.attempts[0].time < SUSPECT:
            return Finding(
                text, [message.sender], "Retry on another server only after a timeout", "broadcast"
            )
        hint = (
            "Each retry adds work. Would orders time out if you admitted only what can be "
            "processed in time?"
        )
        return Finding(text, [message.sender], hint, "retry-storm")

    return rule


@ejection.on_send()
def _not_ejected(past: Past, message: Envelope) -> Finding | None:
    orders = past.memory
    balancer = message.sender
    server = message.receiver
    if (
        not (fault := orders.trouble.get(server))
        or fault.kind == "slow"
        or not orders.attempted(message)
    ):
        return None
    others = [
        orders.open[balancer][id]
        for id in orders.servers(past, balancer)
        if id not in orders.trouble
    ]
    if (late := past.now - fault.time - NOTICED) < 0 or min(others) >= FEW:
        return None
    count = orders.notes[fault.seq] = orders.notes.get(fault.seq, 0) + 1
    if count <= PROBES * late + BURST:
        return None
    text = (
        f"{server} {TROUBLES[fault.kind]} (since {fault.time:.2f} s), and got {count} orders in "
        f"the last {late:.2f} s"
    )
    hint = (
        "It never looks busy. " * (fault.kind == "faulty")
        + "Do you eject a server that keeps failing?"
    )
    return Finding(text, [balancer, server], hint, "not-ejected")


@ejection.on_end
def _not_readmitted(past: Past) -> Finding | None:
    for server, time in past.memory.recovered.items():
        begin = time + SETTLED
        end = time + SETTLED + 2
        sent = [one for one in past.sent(since=begin) if one.time <= end] if time > 0 else []
        placed = sum(one.sender == CROWD for one in sent)
        given = sum(one.receiver == server for one in sent)
        if placed >= 20 and given < 2 and server not in past.memory.trouble:
            text = (
                f"{server} recovered at {time:.2f} s, and got {given} of {placed} orders after "
                f"{begin:.2f} s"
            )
            hint = (
                "Do you ever try an ejected server again? Do orders that it will never answer "
                "still count as open?"
            )
            return Finding(text, [server], hint, "not-readmitted")
    return None


# --- sticky routing

independence = Rule(
    "Independent balancers", "Balancers do not communicate with each other.", "cost"
)
routing = _rule(
    "Sticky routing",
    "A client's orders go to its home server, unless that server is full or has been removed.",
)
mostly_sticky = _rule(
    "Mostly sticky",
    f"While all servers are healthy, at least {STAYING:.0%} of the orders go to the same server "
    "as their client's previous order.",
    "cost",
)
even_homes = _rule(
    "Even homes", "Each server is the home of about the same number of clients.", "cost"
)


@independence.on_send()
def _coordinates(past: Past, message: Envelope) -> Finding | None:
    if message.receiver[0] != "b" or message.sender[0] != "b" or message.sender == message.receiver:
        return None
    text = f"{message.sender} sent {message.kind} to {message.receiver}"
    hint = "Compute a client's home from its name"
    return Finding(text, [message.sender, message.receiver], hint, "coordinates")


@routing.on_send()
def _misrouted(past: Past, message: Envelope) -> Finding | None:
    orders = past.memory
    balancer = message.sender
    server = message.receiver
    if (order := orders.attempted(message)) is None:
        return None
    servers = orders.servers(past, balancer)
    text = f"{balancer} sent {order} to {server}"
    if message.kind != "Order":
        text = f"{balancer} sent {order} to {server} as {message.kind}"
        return Finding(text, [balancer, server], "Forward each Order unchanged", "not-an-order")
    if server not in servers:
        hint = "Do new orders and retries both use the latest Servers?"
        return Finding(
            f"{text}, which has been removed", [balancer, server], hint, "removed-server"
        )
    if len(order.attempts) > 1 or not (client := order.request["customer"]):
        return None
    before = orders.open[balancer] - Counter([server])
    steady = all(orders.trusted(past, id) for id in servers)
    if steady and before[server] >= (most := room(before.total(), len(servers))):
        text += (
            f", which had {before[server]} of {before.total()} open orders, with a limit of {most}"
        )
        return Finding(
            text,
            [balancer, server],
            "If a client's home is full, another server takes the order",
            "full",
        )
    limit = room(sum(before[id] for id in servers), len(servers)) if steady else FEW
    usable = [id for id in servers if before[id] < limit and orders.trusted(past, id)]
    epoch = len(orders.announced[balancer])
    if first := orders.notes.get((client, epoch)):
        if first.receiver == server or first.receiver not in usable:
            return None
        text += (
            f", although {first.receiver} has room, and {first.sender} chose it at "
            f"{first.time:.2f} s"
        )
        if first.sender != balancer:
            hint = "Is a client's home determined solely by its name and the list of servers?"
            return Finding(text, [balancer, first.sender, server], hint, "balancers-disagree")
        hint = "What else does the choice depend on? Are the counts of open orders right?"
        return Finding(text, [balancer, first.receiver, server], hint, "moved")
    if usable != servers:
        return None  # the order may have been diverted
    orders.notes[client, epoch], old = message, orders.notes.get((client, epoch - 1))
    if (
        old
        and old.receiver != server
        and old.receiver in servers
        and server in orders.servers(past, balancer, -2)
    ):
        text += (
            f" after the servers changed, although its home {old.receiver} is still in the list "
            f"and {server} is not new"
        )
        hint = (
            "Does the home depend on the number or the order of the servers? With consistent "
            "hashing it does not"
        )
        return Finding(text, [balancer, old.receiver, server], hint, "reshuffled")
    return None


@mostly_sticky.on_end
def _scattered(past: Past) -> Finding | None:
    """A retry suspends `routing`, and a balancer can cause retries.

    The star's orders overflow, and do not count.
    """
    last: dict[str, str] = {}
    stayed: list[bool] = []
    for order in past.memory.by_number.values():
        if order.attempts and (client := order.request["customer"]) not in ("", "star"):
            server = order.attempts[0].receiver
            stayed += [last[client] == server] if client in last else []
            last[client] = server
    if len(stayed) < 100 or sum(stayed) >= STAYING * len(stayed):
        return None
    text = (
        f"only {sum(stayed)} of {len(stayed)} orders went to the same server as their client's "
        "previous order"
    )
    return Finding(
        text, [], "Does the choice of a server depend on the client's name?", "scattered"
    )


@even_homes.on_send()
def _crowded(past: Past, message: Envelope) -> Finding | None:
    orders = past.memory
    servers = past.memory.servers(past, "b1")
    if (order := orders.attempted(message)) is None or any(orders.announced.values()):
        return None
    orders.notes.setdefault(order.request["customer"], message.receiver)
    homes = Counter(orders.notes.values())
    if homes.total() < 30 or max(homes.values()) <= UNEVEN * homes.total() / len(servers):
        return None
    text = (
        "the clients' homes are spread unevenly: "
        f"{', '.join(f'{id} {homes[id]}' for id in servers)}"
    )
    return Finding(
        text,
        servers,
        "Do you hash the whole name, and put each server on the ring many times?",
        "uneven",
    )


# --- measures


def latencies(past: Past, refused: float = math.inf) -> dict[Envelope, float]:
    """The seconds that each of the crowd's orders took: `refused` if it was refused, and math.inf
    without a reply.
    """
    told = {
        repr(one["number"]): one for one in reversed(past.received(CROWD)) if one.kind in ANSWERS
    }
    pairs = ((order, told.get(repr(order["number"]))) for order in past.sent(CROWD, "Order"))
    return {
        order: math.inf
        if reply is None
        else (reply.delivered or 0) - order.time
        if reply.kind == "Done"
        else refused
        for order, reply in pairs
    }


def slowest(trace: Trace) -> float:
    """The mean latency of the slowest 5% of the orders, in seconds."""
    took = sorted(latencies(Past.of(trace), REFUSED).values())
    worst = took[-math.ceil(len(took) / 20) :]
    return sum(worst) / len(worst)


def unserved(trace: Trace, patience: float) -> float:
    """The share of the orders that were not done within `patience` seconds."""
    took = latencies(Past.of(trace)).values()
    return sum(seconds > patience for seconds in took) / len(took)
