"""The challenge of the unit "Leader election and leases": a write that outlives its lease."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from labkit import Cluster, on
from labkit.authoring import (
    Attempt,
    Challenge,
    Goal,
    Highlight,
    Loss,
    Move,
    Parameter,
    Past,
    messages_in_flight,
)
from labkit.protocols.lease_lock import LEASE, Add, Added, Fetch, Fetched, LockServer, Store, Worker
from labkit.view.director import (
    Countdown,
    Element,
    Focus,
    Item,
    Label,
    NarratedStep,
    Records,
    SendRecord,
    Tag,
    join_names,
)

from .opening import OPENING
from .outage import OUTAGE

# A worker's three round trips just fit into a lease, and a message takes a second on screen.
LATENCY = 0.045
SPEED = 0.05
START_TIME = 3.5 * LATENCY  # w1 has the lease, and its Fetch is halfway
DELAY = 0.7  # long enough for a lease to expire, and for the next holder to write
WORKERS = {"Ann": "w1", "Bob": "w2"}  # where each customer orders

LEASE_ONLY = "lease only"
CLOCK_CHECK = "clock check"


class QuietWorker(Worker):
    """A worker that waits as long as it takes, and repeats only its request for the lease.

    No message is lost here, so other retransmissions would only crowd the picture.
    """

    ACQUIRE_TIMEOUT = 3600.0

    def acquire(self) -> None:
        self.lease_end = self.now + LEASE
        super().acquire()

    @on(Fetched)
    def fetched(self, msg: Fetched, sender: str) -> None:
        super().fetched(msg, sender)
        if self.writing:
            self.last_write = f"sent [{', '.join(self.writing)}] under lease {self.token}"

    def resend(self) -> None:
        """Ask anew, because a lease counts from its request and the work takes most of it."""
        if self.wish is None or self.holding:
            return
        asked_at = self.lease_end - LEASE
        if self.now - asked_at > 2 * LATENCY:
            self.lease_timer.cancel()
            self.acquire()


class CheckingWorker(QuietWorker):
    """A worker that looks at its clock just before it writes."""

    @on(Fetched)
    def fetched(self, msg: Fetched, sender: str) -> None:
        if self.now < self.lease_end:
            super().fetched(msg, sender)


def shop(defence: str, find: Callable[[str], Any]) -> Cluster:
    """Return a shop in which w1 has the lease for Ann's order, while w2 waits with Bob's."""
    worker = CheckingWorker if defence == CLOCK_CHECK else QuietWorker
    nodes = {"lock": LockServer, "storage": find("Trusting"), "w1": worker, "w2": worker}
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    for customer, worker_id in WORKERS.items():
        cluster.client(customer).invoke(worker_id, Add(value=customer), timeout=None)
    cluster.run(START_TIME)
    return cluster


def _confirmed(cluster: Cluster) -> list[str]:
    """Return the customers whose orders have been confirmed."""
    return [operation.request.value for operation in cluster.history if operation.outcome == "ok"]


def _cheated(cluster: Cluster) -> list[str]:
    """Return the customers whose orders have been confirmed, but are not on the list."""
    orders = cluster.nodes["storage"].value
    return [customer for customer in _confirmed(cluster) if customer not in orders]


def _highlight_lost_order(cluster: Cluster) -> list[Highlight]:
    customer = _cheated(cluster)[0]
    late_writer = Past.of(cluster.trace).received("storage", "Store")[-1].sender
    return [
        Highlight("storage", customer, is_lost=True),
        Highlight(customer),
        Highlight(late_writer),
    ]


def order_lost(cluster: Cluster, defence: str) -> str | None:
    """Describe how a confirmed order has disappeared from the list, if one has."""
    lost = _cheated(cluster)
    if not lost:
        return None
    if defence == CLOCK_CHECK:
        cause = "A write left in time and arrived too late, which no look at the clock can prevent."
    else:
        cause = "All clocks were perfect, and yet a write arrived after its lease had expired."
    return f"{lost[0]}'s order was confirmed, and is gone. {cause}"


def _paused_nodes(cluster: Cluster) -> list[str]:
    return sorted(cluster.trace.at(cluster.now).paused)


def _prompt(cluster: Cluster) -> str | None:
    """Describe w1's latest read or write, or a confirmation that a paused node is missing."""
    prompt = None
    for event in cluster.trace.select("send", "ok"):
        if event.kind == "ok":
            prompt = f"{event.node}'s order has been confirmed." if _paused_nodes(cluster) else None
        elif event.node == "w1" and isinstance(event.data, Fetch):
            prompt = f"w1 has got lease {event.data.token}, and asks for the list."
        elif event.node == "w1" and isinstance(event.data, Store):
            prompt = f"w1 has sent its new list: {join_names(event.data.value)}."
    return prompt


def _has_w1_finished_first(cluster: Cluster) -> bool:
    """Return whether w1 is done before w2 has begun, so that neither can overwrite the other."""
    past = Past.of(cluster.trace)
    has_write_in_flight = len(past.sent("w1", "Store")) > len(past.received("storage", "Store"))
    return not (cluster.nodes["w1"].wish or has_write_in_flight or past.sent("w2", "Fetch"))


def _is_hopeless(cluster: Cluster) -> bool:
    return _has_w1_finished_first(cluster) or _is_settled(cluster)


def _is_settled(cluster: Cluster) -> bool:
    """Return whether the workers have finished, and all writes and confirmations have arrived."""
    if any(cluster.nodes[worker].wish for worker in WORKERS.values()):
        return False
    sends = list(cluster.trace.select("send"))
    writes = {send.id for send in sends if isinstance(send.data, Store)}
    arrivals = {event.id for event in cluster.trace.select("deliver", "drop")}
    confirmation_count = sum(isinstance(send.data, Added) for send in sends)
    return writes <= arrivals and confirmation_count == len(_confirmed(cluster))


def _explain_list(cluster: Cluster, moves: Sequence[Move]) -> str:
    past = Past.of(cluster.trace)
    if _has_w1_finished_first(cluster):
        reason = "w1's write arrived before w2 read the list, so w2 will keep Ann's order on it."
        if len(past.sent("w1", "Fetch")) > 1:
            return f"w1 noticed that its lease was over, and began again under a new one. {reason}"
        return reason

    delayed_ids = [move.args[0] for move in moves if move.verb == "delay"]
    for message in messages_in_flight(cluster):
        if message.id in delayed_ids and not _is_settled(cluster):
            return f"Your delay is so long that {message.sender}'s message has still not arrived."

    orders = cluster.nodes["storage"].value
    missing = [customer for customer in WORKERS if customer not in orders]
    if not missing:
        first, second = (WORKERS[customer] for customer in orders[:2])
        for worker in (second, first):
            if len(past.sent(worker, "Fetch")) > 1:
                return (
                    f"{worker} noticed that its lease was over, and fetched the list again under a "
                    "new one. Both orders are on it."
                )
        return f"{first}'s write arrived before {second} read the list, so both orders are on it."

    reason = f"{missing[0]}'s order is not on the list, but it was never confirmed."
    paused = _paused_nodes(cluster)
    return f"{reason} You left {join_names(paused)} paused." if paused else reason


def _why_no_order_is_lost(cluster: Cluster, moves: Sequence[Move]) -> Loss:
    return Loss(_explain_list(cluster, moves), rewind_to=START_TIME)


def describe_storage(cluster: Cluster) -> str:
    past = Past.of(cluster.trace)
    sentences = []
    for worker in WORKERS.values():
        writes = [write for write in past.received("storage", "Store") if write.sender == worker]
        if len(writes) > len(past.sent("storage", "Stored", to=worker)):
            sentences.append(f"A write from {worker} arrived, and was not acknowledged.")
    orders = cluster.nodes["storage"].value
    sentences.append(f"The list has {join_names(orders) if orders else 'no order'}.")
    return f"{' '.join(sentences)} No confirmed order is missing."


def _pause_the_holder(attempt: Attempt) -> None:
    attempt.say("w1 has asked for the list. Pause it until Bob has been served.")
    attempt.pause("w1")
    attempt.run(until=lambda cluster: "Bob" in _confirmed(cluster))
    attempt.say("Resume w1, which carries on where it stopped.")
    attempt.resume("w1")
    attempt.finish()


def _delay_the_write(attempt: Attempt) -> None:
    attempt.next_turn()
    attempt.say("w1 has checked its clock and sent its write. Delay that.")
    (write,) = (message for message in attempt.in_flight() if message.name == "Store")
    attempt.delay(write, DELAY)
    attempt.finish()


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    if node in WORKERS:
        return ("confirmed", "green") if state["replies"] else ("waiting", "amber")
    if node == "lock":
        return f"{state['holder']} has it" if state["holder"] else "free", None
    if state.get("holding"):
        return "holder", "blue"
    return ("waiting", "amber") if state.get("wish") else (state.get("last_write", ""), None)


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node == "storage":
        orders = [Item(customer, colour="green") for customer in state["value"]]
        return [Records(orders, title="orders", capacity=len(WORKERS))]
    if node == "lock" and state["holder"]:
        return [Countdown("free again", timer="expire")]
    if state.get("holding") and "lease_end" in state:
        end = state["lease_end"]
        return [Countdown(f"lease {state['token']}", start=end - LEASE, end=end)]
    return []


def _tag(flight: SendRecord) -> Tag | None:
    message = flight.message
    if flight.name == "Granted":
        return Tag(f"lease {message['token']}", colour="blue")
    if flight.name in ("Acquire", "Release", "Fetch", "Stored"):
        return Tag(flight.name.lower())
    if flight.name == "Fetched":
        return Tag(f"list: {', '.join(message['value']) or 'empty'}")
    if flight.name == "Store":
        return Tag(f"store {', '.join(message['value'])}", colour="amber")
    return Tag("confirmed", colour="green") if flight.name == "Added" else None


def _caption_holder(step: NarratedStep) -> str | None:
    if step.changed["holder"]:
        return f"{step.changed['holder']} is granted the lease."
    return None if step.sender else f"{step.before['holder']}'s lease has expired."


def _caption_store(step: NarratedStep) -> str:
    if not any(reply.name == "Stored" for reply in step.sent):
        return f"The storage server refuses {step.sender}'s write."
    return f"{step.sender} stores the list: {join_names(step.message['value'])}."


CHALLENGES = (
    OPENING,
    Challenge(
        name="the lost order",
        cluster=shop,
        goals=(
            Goal(
                "Make a confirmed order disappear from the list.",
                reached=order_lost,
                highlights=_highlight_lost_order,
                hint=(
                    "Pause w1 just after it has asked for the list. What does it store when it "
                    "resumes, if Bob has been served meanwhile?"
                ),
                solution=_pause_the_holder,
                settings={"defence": LEASE_ONLY},
                turn=_prompt,
                is_lost=_is_hopeless,
                why_lost=_why_no_order_is_lost,
            ),
            Goal(
                "Do it again, although each worker now checks its clock just before it writes.",
                reached=order_lost,
                highlights=_highlight_lost_order,
                hint="Let w1 pass its check. Then delay its write until Bob has been served.",
                solution=_delay_the_write,
                settings={"defence": CLOCK_CHECK},
                turn=_prompt,
                is_lost=_is_hopeless,
                why_lost=_why_no_order_is_lost,
            ),
        ),
        controls=("pause", "delay"),
        parameters=(
            Parameter("defence", "Defence", values=(LEASE_ONLY, CLOCK_CHECK), default=LEASE_ONLY),
        ),
        focus=Focus(
            title="Does a lease protect the list?",
            columns=("Ann w1 w2 Bob", "lock storage"),
            pictograms={"w*": "cog", "lock": "lock", "storage": "database"},
            watch=_watch,
            draw=_draw,
            messages=_tag,
            says={"holder": _caption_holder, "Store": _caption_store},
        ),
        speed=SPEED,
        horizon=DELAY + LEASE,
        delay=DELAY,
    ),
    OUTAGE,
)
