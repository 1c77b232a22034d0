"""The exchange of `bench.peers` in labkit, in every way that labkit lets a node be written."""

from collections.abc import Callable
from functools import partial
from statistics import median
from typing import Any

from bench.measure import Way, Work, ratio, show, time_once, turns
from bench.peers import BARE, LONGEST, MEAN, PEERS, SHORTEST, SIMPY, rally
from labkit import Cluster, Message, Node, on

KEPT = ["no trace", "trace"]
SECONDS = 0.1  # that a turn takes

delivered = [0]  # counted by the nodes of the run that is being measured


class Token(Message):
    n: int


class Parcel(Message):
    n: int
    items: list[int]


class Player(Node):
    """Knows its neighbour: the next node, and n1 after the last."""

    def neighbour(self) -> str:
        return f"n{int(self.id[1:]) % (len(self.peers) + 1) + 1}"


class Plain(Player):
    def start(self) -> Any:
        self.send(self.neighbour(), Token(n=0))

    @on(Token)
    def token(self, msg: Token, sender: str) -> None:
        delivered[0] += 1
        self.send(sender, Token(n=msg.n + 1))


class Stateful(Player):
    def start(self) -> Any:
        self.tokens = 0
        self.send(self.neighbour(), Token(n=0))

    @on(Token)
    def token(self, msg: Token, sender: str) -> None:
        delivered[0] += 1
        self.tokens += 1
        self.send(sender, Token(n=msg.n + 1))


class WithParcels(Player):
    def start(self) -> Any:
        self.send(self.neighbour(), Parcel(n=0, items=[1, 2, 3]))

    @on(Parcel)
    def parcel(self, msg: Parcel, sender: str) -> None:
        delivered[0] += 1
        self.send(sender, Parcel(n=msg.n + 1, items=msg.items))


class Coroutine(Player):
    def start(self) -> Any:
        self.send(self.neighbour(), Token(n=0))

    @on(Token)
    async def token(self, msg: Token, sender: str) -> None:
        delivered[0] += 1
        self.send(sender, Token(n=msg.n + 1))


class OneLoop(Player):
    async def start(self) -> Any:
        self.send(self.neighbour(), Token(n=0))
        while True:
            msg, sender = await self.receive()
            delivered[0] += 1
            self.send(sender, Token(n=msg.n + 1))


class Caller(Player):
    async def start(self) -> Any:
        neighbour = self.neighbour()
        while True:
            await self.call(neighbour, Token(n=0), timeout=1.0)
            delivered[0] += 1  # the answer; `token` counts the question

    @on(Token)
    def token(self, msg: Token, sender: str) -> Token:
        delivered[0] += 1
        return Token(n=msg.n + 1)


class Asyncio(Node):
    async def start(self) -> Any:
        await rally(delivered)


def in_labkit(node: type[Node], *, trace: bool) -> Callable[[int, int], Work]:
    """A cluster of this node, booted; the work is to run it for as long as it takes to deliver the
    messages.
    """

    def prepare(nodes: int, messages: int) -> Work:
        cluster = Cluster(node, nodes, seed=1, latency=(SHORTEST, LONGEST), trace=trace)
        cluster.run(SHORTEST / 2)
        delivered[0] = 0

        def work() -> int:
            cluster.run(messages / nodes * MEAN)
            return delivered[0]

        return work

    return prepare


NODES = {
    "plain handler": Plain,
    "plain handler, an attribute changes": Stateful,
    "plain handler, a list is copied": WithParcels,
    "coroutine handler": Coroutine,
    "one coroutine a node: receive": OneLoop,
    "calls with a timeout": Caller,
    "asyncio code, a queue and a sleep": Asyncio,
}
EVERY_WAY = {(way.name, "no trace"): way for way in PEERS} | {
    (name, kept): Way(name, in_labkit(node, trace=kept == "trace"))
    for name, node in NODES.items()
    for kept in KEPT
}
LARGE_CLUSTER = {
    key: way
    for key, way in EVERY_WAY.items()
    if key[0] in (BARE.name, SIMPY.name, "plain handler, an attribute changes", "coroutine handler")
}


def measure(ways: dict[tuple[str, str], Way], nodes: int, rounds: int) -> None:
    """Print what a message costs, a send and a delivery, in each of these ways."""
    few = max(2_000, 3 * nodes)  # to find out how many make a turn
    sizes = {key: int(SECONDS * 1e9 / time_once(way, nodes, few)) for key, way in ways.items()}
    jobs = {key: partial(time_once, way, nodes, max(few, sizes[key])) for key, way in ways.items()}
    taken = turns(f"messages among {nodes:,} nodes", jobs, rounds)
    bare = taken[BARE.name, "no trace"]
    rows = [
        [
            name,
            *(
                f"{ratio(taken[name, kept], bare):.1f}" if (name, kept) in taken else ""
                for kept in KEPT
            ),
        ]
        for name in dict.fromkeys(name for name, _ in taken)
    ]
    note = f"The bare loop takes {median(bare):.0f} ns, draws no latencies and collects no garbage."
    show(
        f"A message among {nodes:,} nodes: times slower than in the bare loop",
        ["way", *KEPT],
        rows,
        note,
    )
