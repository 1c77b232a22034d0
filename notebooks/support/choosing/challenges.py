"""The opening of the unit "Design trade-offs": one shop, three designs, and orders by hand."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import combinations
from typing import Any

from labkit import Cluster, Message, on
from labkit.authoring import Action, Attempt, Challenge, Goal, Highlight, Loss, Parameter, Past
from labkit.view.director import Element, Focus, Item, Label, Records, SendRecord, Tag

from .choice import Choice, region_of
from .workload import BEGIN, Client, configured, deploy, one_way_delay

REGIONS = ("virginia", "oregon", "tokyo")
DESIGNS = {"Raft": "raft", "primary-backup": "primary-backup", "CRDT": "crdt"}
CUSTOMERS = ("virginia-ann", "tokyo-bob")
DISTANT_SERVERS = ("virginia-1", "oregon-2")  # as seen from Tokyo
SPEED = 0.08  # a message then crosses the Pacific in about a second
FAST_MILLISECONDS = 10  # too short for a message to leave Tokyo and come back
# Every design confirms an order within this many seconds, unless a partition is in its way.
LONGEST_WAIT = 0.3


class Click(Message):
    """Makes a customer place an order."""


class Customer(Client):
    """Orders on a click, and measures how long the confirmation takes."""

    def start(self) -> None:
        super().start()
        self.confirmed = 0
        self.is_waiting = False
        self.milliseconds = 0  # that the latest order took

    async def work(self) -> None:
        pass

    @on(Click)
    async def order(self, msg: Click, sender: str) -> None:
        serial = self.confirmed + 1
        began_at = self.now
        self.is_waiting = True
        await self.perform(shard=0, key=self.id, item=f"order-{serial}", serial=serial)
        self.is_waiting = False
        self.confirmed = serial
        self.milliseconds = round(1000 * (self.now - began_at))


def shop(design: str) -> Cluster:
    """Return a replica in each region, and two customers who have not ordered yet."""
    choice = Choice(DESIGNS[design], REGIONS)
    customer = configured(Customer, choice=choice, history=[])
    cluster = deploy(choice, dict.fromkeys(CUSTOMERS, customer), latency=0.0)
    for first, second in combinations(cluster.ids, 2):
        cluster.link(first, second, latency=one_way_delay(first, second))
    cluster.run(BEGIN)
    return cluster


def _order_button(customer: str) -> Action:
    return Action(
        f"Order in {region_of(customer).title()}",
        do=lambda cluster: cluster.send(customer, customer, Click()),
        enabled=lambda cluster: cluster.up(customer) and not cluster.nodes[customer].is_waiting,
        at=customer,
        text="Order",
    )


def _order_in_both_regions(attempt: Attempt) -> None:
    for action in attempt.challenge.actions:
        attempt.press(action.label)
    attempt.run(until=lambda cluster: all(cluster.nodes[id].confirmed for id in CUSTOMERS))


def _is_tokyo_cut_off(cluster: Cluster) -> bool:
    past = Past.of(cluster.trace)
    return not any(past.connected("tokyo-3", other) for other in DISTANT_SERVERS)


def _bobs_order_time(cluster: Cluster) -> float | None:
    """Return when Bob placed his first order, if he has."""
    return next((send.time for send in cluster.trace.select("send", node="tokyo-bob")), None)


def confirmed_in_isolation(cluster: Cluster, design: str) -> str | None:
    bob = cluster.nodes["tokyo-bob"]
    if not bob.confirmed or bob.milliseconds > FAST_MILLISECONDS or not _is_tokyo_cut_off(cluster):
        return None
    server = "The CRDT" if design == "CRDT" else "The backup has made itself a primary, and"
    return (
        f"{server} confirms in {bob.milliseconds} ms, without asking anybody. The price is that "
        "the other regions know nothing of the order."
    )


def _highlight_missing_order(cluster: Cluster) -> list[Highlight]:
    return [Highlight(server, "Bob's order", is_lost=True) for server in DISTANT_SERVERS]


def _is_order_settled(cluster: Cluster) -> bool:
    ordered_at = _bobs_order_time(cluster)
    if ordered_at is None:
        return False
    return bool(cluster.nodes["tokyo-bob"].confirmed) or cluster.now > ordered_at + LONGEST_WAIT


def _explain_order(cluster: Cluster, design: str) -> str:
    bob = cluster.nodes["tokyo-bob"]
    if _bobs_order_time(cluster) is None:
        return "Bob has not ordered anything."
    if bob.confirmed and bob.milliseconds <= FAST_MILLISECONDS:
        return f"Bob waited only {bob.milliseconds} ms, but Tokyo could still reach another region."

    wait = f"Bob waited {bob.milliseconds} ms." if bob.confirmed else "Bob is still waiting."
    if design == "Raft":
        return f"{wait} Raft confirms an order only when two of the three regions have it."
    if any(reply.sender == "tokyo-3" for reply in Past.of(cluster.trace).received("tokyo-bob")):
        return f"{wait} The server in Tokyo was only a backup, and sent him on to the primary."
    return f"{wait} Your partition came between him and the server in Tokyo."


def _why_bob_waits(cluster: Cluster, design: str) -> Loss:
    return Loss(_explain_order(cluster, design), rewind_to=BEGIN)


def _prompt(cluster: Cluster) -> str | None:
    if _bobs_order_time(cluster) is not None:
        return None
    if _is_tokyo_cut_off(cluster):
        return "The server in Tokyo is cut off. Let Bob order, now or after some time has passed."
    return "Choose a design, cut Tokyo off from both other regions, and then let Bob order."


def _order_while_cut_off(attempt: Attempt) -> None:
    attempt.set("design", "CRDT")
    attempt.say("The shop uses a CRDT. Tokyo is cut off, and Bob orders there.")
    attempt.partition({"tokyo-3", "tokyo-bob"})
    attempt.press("Order in Tokyo")
    attempt.run(one_way_delay("tokyo-3", "virginia-1"))


def _label(node: str, state: Mapping[str, Any]) -> Label:
    if node not in CUSTOMERS:
        role = state.get("role", "replica")
        return role, "blue" if role in ("leader", "primary") else None
    if state["is_waiting"]:
        return "waiting", "amber"
    return f"{state['milliseconds']} ms" if state["confirmed"] else "", None


def _orders_in_raft(state: Mapping[str, Any]) -> set[tuple[str, str]]:
    """Return the orders that a Raft server has applied, or so far only logged."""
    commands = [entry["command"] for entry in state["log"] if entry["command"]]
    logged = {(command["key"], command["value"]) for command in commands}
    applied = {(key, order) for key, orders in state["store"].items() for order in orders}
    return logged | applied


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node in CUSTOMERS:
        count = state["confirmed"]
        return [Records([Item(f"{count} confirmed", "green" if count else None)], capacity=1)]
    count = state["writes"] if "writes" in state else len(_orders_in_raft(state))
    return [Records([f"orders stored: {count}"], capacity=2, durable=True)]


def _tag(flight: SendRecord) -> Tag | None:
    tags = {
        "Append": Tag("order"),
        "Done": Tag("confirmed", colour="green"),
        "Merge": Tag("copy"),
        "Refused": Tag("not here"),
    }
    return tags.get(flight.name)


CHALLENGES = (
    Challenge(
        name="three designs",
        cluster=shop,
        goals=(
            Goal(
                f"Cut Tokyo off, and still get Bob's order confirmed in {FAST_MILLISECONDS} ms.",
                reached=confirmed_in_isolation,
                highlights=_highlight_missing_order,
                hint="Keep Bob with his server. In which design does a server need no other?",
                solution=_order_while_cut_off,
                turn=_prompt,
                is_lost=_is_order_settled,
                why_lost=_why_bob_waits,
            ),
        ),
        controls=("partition",),
        actions=tuple(_order_button(customer) for customer in CUSTOMERS),
        parameters=(Parameter("design", "Design", values=tuple(DESIGNS), default="Raft"),),
        focus=Focus(
            title="Which design confirms an order fastest, and what does that cost?",
            columns=("*-ann *-bob", "virginia-1 oregon-2 tokyo-3"),
            pictograms={"*-ann *-bob": "user"},
            watch=_label,
            draw=_draw,
            messages=_tag,
            says={
                "confirmed": "{node} has a confirmation after {milliseconds} ms.",
                "role": "{node} is now a {role}.",
                "drop": "",
            },
        ),
        speed=SPEED,
        horizon=1.5,  # long enough for the backup in Tokyo to take over
        preview=_order_in_both_regions,
    ),
)
