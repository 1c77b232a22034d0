"""Properties of a load balancer: towards clients and servers, under overload, and for sticky routing.

`Servers(ids)` tells every balancer the current servers. A client's orders stay with one server while it has `room`.
Sources: "Site Reliability Engineering", 2016, chapter 21; Bronson et al., "Metastable Failures in Distributed Systems",
HotOS 2021; Karger et al., "Consistent Hashing and Random Trees", STOC 1997; Mirrokni, Thorup and Zadimoghaddam,
"Consistent Hashing with Bounded Loads", SODA 2018.
"""

from __future__ import annotations

import math
from collections import deque

from labkit import Event, Trace
from labkit.check import Violation, events

from .observations import ANSWERS, CROWD, SETTLED, Asked, Orders

TROUBLES = {"crash": "has crashed", "slow": "is slow", "full": "fails everything at once, as its disk is full"}
FEW = 3  # open orders at a server: with fewer, nobody is refused
BURST = 3  # orders may go to a broken server that is tried again, before its first failure is back
REFUSED = 5.0  # seconds


# --- what clients are owed


def served(trace: Trace, seconds: float) -> Violation | None:
    """Every order is done, and its customer told so, within so many seconds; or it is refused."""
    orders = Orders(trace)
    waiting: deque[Asked] = deque()  # the longest first
    for event in orders.follow():
        if event.kind == "send" and event.peer == CROWD and orders.last is not None and orders.last.said == ["Failed"]:
            hint = "The other servers are well: give the order to one of them"
            return Violation.at(event, "Everybody is served", _failed(orders.last), orders.last.balancer, hint=hint)
        if event.kind == "send" and event.node == CROWD and orders.last is not None:
            waiting.append(orders.last)
        while waiting and waiting[0].told:
            waiting.popleft()
        if waiting and event.time > waiting[0].time + seconds:
            order = waiting[0]
            why, hint = _why(order, orders)
            what = f"{order}, asked {seconds:g} s ago, has no answer: {why}"
            return Violation.at(event, "Everybody is served", what, order.balancer, hint=hint)
    return None


def _failed(order: Asked) -> str:
    last = order.tries[-1].server if order.tries else "a server"
    return f"{last} failed {order}, and {order.balancer} passed the failure on to the customer"


def _why(order: Asked, orders: Orders) -> tuple[str, str]:
    """Why an order has no answer, and what to do about it."""
    balancer = order.balancer
    if not order.tries:
        return f"{balancer} did not pass it on to any server", "Send it to a server, and answer when that one has"
    last = order.tries[-1]
    back = [one.answer for one in order.tries if one.back is not None and one.back < orders.now]
    if "Done" in back:
        return f"a server has done it, and {balancer} has told nobody", "Pass the server's answer on to the customer"
    if last.answer == "Failed" and back:
        return f"{last.server} failed it, and {balancer} left it at that", "Give it to another server"
    times = f"{len(order.tries)} times, last " if len(order.tries) > 1 else ""
    if last.answer == "crash" or orders.trouble.get(last.server, ("", 0.0))[0] == "crash":
        what = f"{balancer} gave it {times}to {last.server}, which has crashed, and waits"
        return what, "No answer will come: ask another server after a while"
    others = orders.open[balancer, last.server] - (not last.over)
    state = f"which {TROUBLES[orders.trouble[last.server][0]]}" if last.server in orders.trouble else "which is well"
    idle = orders.idle(balancer)
    but = f", while {', '.join(idle)} {'has' if len(idle) == 1 else 'have'} nothing to do" if idle else ""
    what = f"{balancer} gave it {times}to {last.server}, {state}; {others} others are waiting there{but}"
    return what, "Choose the server by what is open there, and ask another server after a while"


def told_once(trace: Trace) -> Violation | None:
    """A customer gets one answer, and Done only of what a server has done."""
    orders = Orders(trace)
    for event in orders.follow():
        if event.kind != "send" or event.node not in orders.balancers or event.peer != CROWD:
            continue
        message = event.data
        order = orders.by_number.get(message.get("number"))
        kind = message.get("$")
        if order is None or kind not in ANSWERS:
            continue
        if len(order.said) > 1:
            hint = "If you ask two servers, you get two answers: pass on the first, and drop the other"
            return Violation.at(event, "One answer", f"{event.node} answered {order} twice", event.node, hint=hint)
        if kind == "Done" and not any(one.answer == "Done" and one.back is not None for one in order.tries):
            what = f"{event.node} said that {order} is done, and no server has done it"
            return Violation.at(event, "One answer", what, event.node, hint="Answer when a server has answered you")
    return None


# --- what servers are owed


def shared(trace: Trace, share: float = 0.5, enough: int = 80) -> Violation | None:
    """Equal servers have about equal work: each at least this share of the average, once there is enough to tell."""
    orders = Orders(trace)
    asked = orders.read()
    passed = [one for order in asked for one in order.tries]
    if len(asked) < enough:
        return None
    counts = {server: sum(one.server == server for one in passed) for server in orders.servers}
    least = min(counts, key=lambda server: counts[server])
    if counts[least] < share * len(passed) / len(counts):
        what = ", ".join(f"{server} {count}" for server, count in counts.items())
        event = trace[len(trace) - 1]
        message = f"of {len(passed)} orders the servers were given: {what}. They are equally quick"
        hint = "Let none of them wait for work while others have more than enough"
        return Violation.at(event, "Shared work", message, least, hint=hint)
    return None


def no_pile(trace: Trace, most: int = 10) -> Violation | None:
    """No server has a pile of open orders while another has nothing to do."""
    orders = Orders(trace)
    for event in orders.follow():
        if orders.latest is None:
            continue
        server, balancer = orders.latest.server, str(event.node)
        idle = orders.idle(balancer)
        if orders.open[balancer, server] > most and idle:
            what = (
                f"{balancer} gave {server} its open order number {orders.open[balancer, server]}, while "
                f"{', '.join(idle)} had nothing to do"
            )
            hint = "Give an order to a server that has few open ones"
            return Violation.at(event, "No pile", what, balancer, server, *idle, hint=hint)
    return None


def passed_once(trace: Trace, times: float = 1.1) -> Violation | None:
    """Where nothing is wrong, an order is given to one server: asking all of them makes all of them busy."""
    orders = Orders(trace)
    passed = 0
    for event in orders.follow():
        passed += orders.latest is not None
        if orders.latest is not None and passed > 20 and passed > times * len(orders.by_number) + 5:
            what = (
                f"{event.node} has given {passed} orders to servers for {len(orders.by_number)} customers, and no "
                "server has failed. Whatever is asked twice is worked on twice"
            )
            hint = "Give an order to one server, and to another one only if there's no answer for a long time"
            return Violation.at(event, "Asked once", what, event.node, hint=hint)
    return None


def left_alone(trace: Trace, after: float, rate: float) -> Violation | None:
    """A server that has crashed, or fails everything, gets but a few orders, from `after` seconds on: no more than
    `rate` a second, and one burst. Orders for which no other server has room don't count."""
    orders = Orders(trace)
    sent: dict[str, int] = {}
    for event in orders.follow():
        if event.kind in ("crash", "faulty"):
            sent[str(event.node)] = 0
        if orders.latest is None or orders.latest.server not in orders.trouble:
            continue
        server = orders.latest.server
        what, since = orders.trouble[server]
        late = event.time - since - after
        room = any(orders.open[str(event.node), id] < FEW for id in orders.servers if id not in orders.trouble)
        if what == "slow" or late < 0 or not room:
            continue
        sent[server] = sent.get(server, 0) + 1
        if sent[server] > rate * late + BURST:
            others = [orders.open[str(event.node), id] for id in orders.servers if id != server]
            fewest = orders.open[str(event.node), server] - 1 <= min(others)  # before this order
            why = ". It has the fewest open orders because it fails them" if what == "full" and fewest else ""
            message = (
                f"{server} {TROUBLES[what]}, since {since:.2f} s, and {event.node} has given it {sent[server]} orders "
                f"in the last {late:.2f} s{why}"
            )
            hint = "Count failures, leave it out for a while, and try it now and then"
            return Violation.at(event, "The broken are left alone", message, str(event.node), server, hint=hint)
    return None


def taken_back(trace: Trace, after: float, within: float, least: int = 2, enough: int = 20) -> Violation | None:
    """A server that is well again gets orders again: some, of those that come `after` seconds later and `within` the
    seconds after that."""
    orders = Orders(trace)
    asked = orders.read()
    for server, (what, since) in orders.repaired.items():
        begin, end = since + after, since + after + within
        came = [order for order in asked if begin <= order.time <= end]
        given = sum(one.server == server and begin <= one.time <= end for order in asked for one in order.tries)
        if trace.now >= end and len(came) >= enough and given < least and server not in orders.trouble:
            event = next(event for event in events(trace) if event.time >= end)
            was = {"crash": "it had crashed", "slow": "it was slow", "full": "its disk was full"}[what]
            message = (
                f"{server} has been well again since {since:.2f} s ({was}), and of {len(came)} orders from "
                f"{begin:.2f} to {end:.2f} s it was given {given}: others do its work"
            )
            hint = "Try it again after a while. And what it will never answer is no longer open there"
            return Violation.at(event, "Taken back", message, server, hint=hint)
    return None


# --- what both are owed in an overload


def unserved(trace: Trace, patience: float) -> float:
    """The share of the orders that were not done while their customers waited."""
    asked = [order for order in Orders(trace).read() if order.time <= trace.now - patience]
    if not asked:
        return math.inf
    in_time = sum(kind == "Done" and time <= order.time + patience for order in asked for time, kind in order.told[:1])
    return 1 - in_time / len(asked)


def slowest(trace: Trace, share: float = 0.05) -> float:
    """How long the slowest orders took, on average, in seconds: those of this share of all. One that was refused counts
    as if it had taken REFUSED seconds."""
    took = sorted(_took(order) for order in Orders(trace).read())
    worst = took[-max(1, math.ceil(share * len(took))) :]
    return sum(worst) / len(worst) if worst else math.inf


def _took(order: Asked) -> float:
    if not order.told:
        return math.inf
    time, kind = order.told[0]
    return time - order.time if kind == "Done" else REFUSED


def no_needless_refusal(trace: Trace) -> Violation | None:
    """Nobody is refused while a server that is well has room: fewer than FEW open orders."""
    orders = Orders(trace)
    for event in orders.follow():
        if event.kind != "send" or event.node not in orders.balancers:
            continue
        message = event.data
        order = orders.by_number.get(message.get("number"))
        if message.get("$") != "Busy" or order is None:
            continue
        free = orders.idle(str(event.node), below=FEW)
        if free:
            least = min(free, key=lambda id: orders.open[str(event.node), id])
            open = orders.open[str(event.node), least]
            had = f"had {open} open order{'s' if open > 1 else ''}" if open else "had nothing to do"
            what = f"{event.node} refused {order}, while {least}, which is well, {had}"
            hint = "Refuse an order only when every server has too many"
            return Violation.at(event, "No needless refusal", what, str(event.node), least, hint=hint)
    return None


def no_storm(trace: Trace, times: float = 1.5) -> Violation | None:
    """In an overload nothing is asked again and again: what is asked twice is worked on twice."""
    orders = Orders(trace)
    passed = 0
    for event in orders.follow():
        passed += orders.latest is not None
        if orders.latest is not None and passed > 50 and passed > times * len(orders.by_number):
            most = max(orders.by_number.values(), key=lambda order: len(order.tries))
            what = (
                f"{event.node} has given {passed} orders to servers for {len(orders.by_number)} customers, {most} "
                f"{len(most.tries)} times. All servers are slow because there is too much to do; to ask another one "
                "makes more of it"
            )
            hint = "Give retries a budget, or let in no more than can be done in time"
            return Violation.at(event, "No storm", what, event.node, hint=hint)
    return None


# --- sticky routing
GRACE = 0.1  # seconds until the news of other servers has reached all balancers
UNEVEN = 2.5  # times the average: no server is the home of more customers


def room(open: int, n: int) -> int:
    """How many orders a server may have, the next one included, when `open` are open at n servers: twice the average,
    ceil(2 (open + 1) / n), and at least FEW."""
    return max(FEW, -(-2 * (open + 1) // n))


class Homes:
    """Which server is whose home: the one that had their order while no server was full."""

    def __init__(self, trace: Trace):
        self.orders = Orders(trace)
        self.servers = list(self.orders.servers)
        self.before: list[str] = []
        self.changed = 0.0
        self.home: dict[str, tuple[str, str]] = {}  # customer -> server, balancer
        self.old: dict[str, tuple[str, str]] = {}  # before the servers changed

    def news(self, event: Event) -> None:
        if event.kind != "send" or event.node != CROWD:
            return
        message = event.data
        if message.get("$") == "Servers" and sorted(message["ids"]) != self.servers:
            self.before, self.servers = self.servers, sorted(message["ids"])
            self.changed = event.time
            self.old, self.home = {**self.old, **self.home}, {}

    def full(self, balancer: str, server: str) -> bool:
        """Whether the server had no room, before the order that was just passed on."""
        orders = self.orders
        open = {id: orders.open[balancer, id] for id in self.servers}
        if orders.latest is not None and orders.latest.server in open:
            open[orders.latest.server] -= 1
        return open.get(server, 0) >= room(sum(open.values()), len(self.servers))


def sticky(trace: Trace) -> Violation | None:
    """All orders of a customer go to the same server, whichever balancer gets them, unless that one is full."""
    homes = Homes(trace)
    orders = homes.orders
    shaken: dict[str, float] = {}  # when a balancer last gave an order to a second server
    for event in orders.follow():
        homes.news(event)
        if orders.latest is None or event.time < homes.changed + GRACE:
            continue
        server, balancer = orders.latest.server, str(event.node)
        order = orders.last
        if order is None or not order.user:
            continue
        if len(order.tries) > 1:
            shaken[balancer] = event.time
        if event.time < shaken.get(balancer, -SETTLED) + SETTLED:
            continue  # it has just waited in vain for a server, and may leave that one out
        if server not in homes.servers:
            what = f"{balancer} gave {order} to {server}, which is not among the servers any more"
            return Violation.at(event, "Sticky", what, balancer, server)
        found = _moved(homes, event, order.user, server, balancer)
        if found is not None:
            return found
    return None


def _moved(homes: Homes, event: Event, user: str, server: str, balancer: str) -> Violation | None:
    if user in homes.home:
        home, by = homes.home[user]
        if home == server or homes.full(balancer, home):
            return None
        if by != balancer:
            what = f"{by} gave the orders of {user} to {home}, and {balancer} gives them to {server}"
            hint = "Balancers do not speak to each other: who is whose must follow from the names alone"
        else:
            what = f"{balancer} gave the orders of {user} to {home} before, and gives this one to {server}"
            hint = "A customer's basket is at one server: let the customer's name decide which"
        return Violation.at(event, "Sticky", what, balancer, home, server, hint=hint)
    if any(homes.full(balancer, id) for id in homes.servers):
        return None  # it may have been meant for another one
    homes.home[user] = (server, balancer)
    old = homes.old.get(user, (None, ""))[0]
    come = set(homes.servers) - set(homes.before)
    if old is None or old == server or old not in homes.servers or server in come or not homes.before:
        return None
    gone = sorted(set(homes.before) - set(homes.servers))
    why = f"{', '.join(gone)} went" if gone else f"{', '.join(sorted(come))} came"
    what = (
        f"{user} was at home at {old}, which is still there, and is sent to {server} since {why}. Only those have "
        "to move whose server went, or who go to one that came"
    )
    hint = "The remainder of a division moves nearly all: put servers and customers on a circle"
    return Violation.at(event, "Few move", what, balancer, str(old), server, hint=hint)


def bounded(trace: Trace) -> Violation | None:
    """No server is given more open orders than it has room for; what was given in vain to another may go anywhere."""
    homes = Homes(trace)
    orders = homes.orders
    for event in orders.follow():
        homes.news(event)
        if orders.latest is None or event.time < homes.changed + GRACE:
            continue
        server, balancer = orders.latest.server, str(event.node)
        if homes.full(balancer, server) and orders.last is not None and len(orders.last.tries) == 1:
            have = orders.open[balancer, server]
            open = sum(orders.open[balancer, id] for id in homes.servers)
            what = (
                f"{balancer} gave {server} its open order number {have}; of {open} in all, at {len(homes.servers)} "
                f"servers, it has room for {room(open - 1, len(homes.servers))}"
            )
            hint = "When a server is full, the next one on the circle has the order"
            return Violation.at(event, "Bounded load", what, balancer, server, hint=hint)
    return None


def even(trace: Trace, enough: int = 30) -> Violation | None:
    """The customers' homes are spread over all servers: none has much more than the average."""
    homes = Homes(trace)
    orders = homes.orders
    for event in orders.follow():
        homes.news(event)
        if homes.before:
            return None
        if orders.latest is None or orders.last is None:
            continue
        homes.home.setdefault(orders.last.user, (orders.latest.server, ""))
        counts = [sum(server == id for server, _ in homes.home.values()) for id in homes.servers]
        if len(homes.home) >= enough and max(counts) > UNEVEN * len(homes.home) / len(counts):
            what = ", ".join(f"{id} {count}" for id, count in zip(homes.servers, counts, strict=True))
            message = f"the homes of {len(homes.home)} customers are spread unevenly: {what}"
            hint = (
                "Hash the whole name, and give each server many places on the circle: one each makes unequal stretches"
            )
            return Violation.at(event, "Even", message, event.node, hint=hint)
    return None
