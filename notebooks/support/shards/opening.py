"""The opening of the unit "Sharding": a fifth server joins, and the notebook's `home` changes."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from labkit import Cluster, Message, Node, on
from labkit.authoring import Action, Attempt, Challenge, Goal, Highlight
from labkit.view.director import Element, Focus, Item, Label, Records, SendRecord, Tag

from .ring import NEW_SERVER, OLD_SERVERS, Joined

SERVERS = (*OLD_SERVERS, NEW_SERVER)
# These names go to the four servers in turn, so that the picture begins balanced.
CLIENTS = ("kim", "dan", "ann", "eve", "max", "jan", "lea", "ali", "amy", "gus", "joe", "sue")
FIRST_CLIENTS = 8  # who have a basket at the start
MANY_MOVES = 8  # of the first clients' baskets, only six move
NEW_CLIENT = "A new client"
JOIN = "Add the fifth server"
LATENCY = 0.02
SPEED = 0.015  # slow enough to follow several baskets at once


class Open(Message):
    """Opens a basket for a client."""

    client: str


class Opened(Message):
    """The reply to `Open`."""


class Transfer(Message):
    """A client's basket, on its way to its new server."""

    client: str


def four_servers(find: Callable[[str], Any]) -> Cluster:
    """Return four servers with a few baskets, and a fifth that is not in use."""
    home = find("home")

    class Keeper(Node):
        def start(self) -> None:
            self.servers: tuple[str, ...] = OLD_SERVERS
            self.baskets = [name for name in CLIENTS[:FIRST_CLIENTS] if self.home(name) == self.id]
            self.moved_here: dict[str, str] = {}  # the old server of each client

        def home(self, client: str) -> str:
            return str(home(client, self.servers))

        @on(Open)
        def open(self, msg: Open, sender: str) -> Opened:
            self.baskets.append(msg.client)
            return Opened()

        @on(Joined)
        def rebalance(self, msg: Joined, sender: str) -> None:
            self.servers = SERVERS
            for client in list(self.baskets):
                if self.home(client) != self.id:
                    self.baskets.remove(client)
                    self.send(self.home(client), Transfer(client=client))

        @on(Transfer)
        def take_over(self, msg: Transfer, sender: str) -> None:
            self.baskets.append(msg.client)
            self.moved_here[msg.client] = sender

    cluster = Cluster(nodes=dict.fromkeys(SERVERS, Keeper), latency=LATENCY)
    cluster.run(LATENCY)
    return cluster


def _client_count(cluster: Cluster) -> int:
    return FIRST_CLIENTS + len(cluster.history)


def _open_basket(cluster: Cluster) -> None:
    client = CLIENTS[_client_count(cluster)]
    server = cluster.nodes[NEW_SERVER].home(client)
    cluster.client("shop").invoke(server, Open(client=client), timeout=None)


def _can_open_basket(cluster: Cluster) -> bool:
    return cluster.is_idle and _client_count(cluster) < len(CLIENTS)


def _join(cluster: Cluster) -> None:
    for server in SERVERS:
        cluster.send(NEW_SERVER, server, Joined())


def _can_join(cluster: Cluster) -> bool:
    return not any(cluster.trace.select("send", node=NEW_SERVER))


def _count_moves(cluster: Cluster) -> int:
    return sum(len(node.moved_here) for node in cluster.nodes.values())


def _has_rebalanced(cluster: Cluster) -> bool:
    return cluster.is_idle and not _can_join(cluster)


def _describe_moves(cluster: Cluster) -> str:
    moved_count = _count_moves(cluster)
    needless_count = moved_count - len(cluster.nodes[NEW_SERVER].moved_here)
    return (
        f"{moved_count} of {_client_count(cluster)} baskets have moved, "
        f"{needless_count} of them from one old server to another."
    )


def many_baskets_move(cluster: Cluster) -> str | None:
    if _count_moves(cluster) < MANY_MOVES or not _has_rebalanced(cluster):
        return None
    return (
        f"{_describe_moves(cluster)} A name's hash modulo 4 chose its server, and now its hash "
        "modulo 5 does. The two agree for only one name in five."
    )


def _describe_arrival(client: str, old_server: str) -> str:
    return f"{client} ← {old_server}"


def _highlight_needless_moves(cluster: Cluster) -> list[Highlight]:
    return [
        Highlight(id, _describe_arrival(client, old_server))
        for id in OLD_SERVERS
        for client, old_server in cluster.nodes[id].moved_here.items()
    ]


def _why_few_baskets_move(cluster: Cluster) -> str:
    return f"{_describe_moves(cluster)} For {MANY_MOVES} to move, the shop needs more clients."


def _welcome_clients(attempt: Attempt) -> None:
    while attempt.can_press(NEW_CLIENT):
        attempt.press(NEW_CLIENT)
        attempt.run(until=lambda cluster: cluster.is_idle)


def _grow_and_add_the_server(attempt: Attempt) -> None:
    attempt.say("Two more clients come, and then n5 joins.")
    for _ in range(2):
        attempt.press(NEW_CLIENT)
        attempt.finish()
    attempt.press(JOIN)
    attempt.finish()


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    is_spare = node == NEW_SERVER and node not in state["servers"]
    return "spare" if is_spare else "", None


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node not in SERVERS:
        return []
    baskets = []
    for client in state["baskets"]:
        if old_server := state["moved_here"].get(client):
            baskets.append(Item(_describe_arrival(client, old_server), colour="tint2"))
        else:
            baskets.append(Item(client, colour="tint1"))
    return [Records(baskets, title="baskets", capacity=4)]


def _tag(flight: SendRecord) -> Tag | None:
    if flight.name == "Joined":
        return Tag("joined")
    if "client" not in flight.message:
        return None
    return Tag(flight.message["client"], colour="tint2" if flight.name == "Transfer" else "tint1")


OPENING = Challenge(
    name="a fifth server",
    cluster=four_servers,
    goals=(
        Goal(
            f"Make at least {MANY_MOVES} baskets move, by adding just one server.",
            reached=many_baskets_move,
            highlights=_highlight_needless_moves,
            hint="Most baskets move, but not all. Let the shop grow first.",
            solution=_grow_and_add_the_server,
            turn=lambda cluster: (
                "Does another client come, or the fifth server?" if _can_join(cluster) else None
            ),
            is_lost=_has_rebalanced,
            why_lost=_why_few_baskets_move,
        ),
    ),
    actions=(
        Action(NEW_CLIENT, _open_basket, enabled=_can_open_basket, at="shop"),
        Action(JOIN, _join, enabled=_can_join, at=NEW_SERVER, text="Add"),
    ),
    focus=Focus(
        title="How many baskets move when a fifth server joins?",
        pictograms={"shop": "store", "n*": "database"},
        watch=_watch,
        draw=_draw,
        messages=_tag,
        says={
            "Open": "The name “{client}” leads to {node}.",
            "Joined": "Each server works out again where its baskets belong.",
        },
    ),
    speed=SPEED,
    preview=_welcome_clients,
)
