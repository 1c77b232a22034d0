"""Checks for the tasks of the unit "Byzantine fault tolerance".

The tasks: a traitor, a lieutenant who checks signatures, and the size of a quorum.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import product
from operator import attrgetter
from random import Random
from typing import Any, NamedTuple

from msgspec.structs import replace

from labkit import Cluster, Message, Node, on
from labkit.authoring import Repair, Seeded, StepCheck

from .challenges import describe_tallies

Find = Callable[[str], Any]
LIEUTENANTS = ("ann", "bob")
ORDERS = ("attack", "retreat")
# A false general may sign anything. A lieutenant may keep these values, or ignore them.
STRANGE_ORDERS = ("attack at dawn", "wait")
LATENCIES = (0.005, 0.025)  # the bounds, in seconds
TIMINGS = 50  # in which the learner's traitor must win
# When a general's order is certainly in time, and when it is certainly too late to be considered.
EARLY = (0.0, 0.0245)
LATE = (0.05, 0.09)
# When a false lieutenant certainly has an order that the general sent at once, and can misuse it.
INFORMED = (0.0255, 0.07)
DRAWN_SIEGES = 150
FLOOD = 110  # forgeries; more than a lieutenant with a limit is likely to examine
DRAWN_CLUSTERS = 100


def siege(nodes: dict[str, type[Node]], seed: int, latency: Any = LATENCIES) -> Cluster:
    """Run a siege with these nodes, until just after the lieutenants' deadline."""
    cluster = Cluster(nodes=nodes, seed=seed, latency=latency)
    cluster.limit(steps=2_000, seconds=0.5, still=500)
    cluster.advance(0.101)
    for event in cluster.trace.select("error"):
        raise AssertionError(f"{event.node} raised {event.data['error']} ({event.data['where']})")
    return cluster


def decisions(rng: Random, **nodes: type[Node]) -> dict[str, Any]:
    """Run a siege with random latencies, and return what the lieutenants decide."""
    cluster = siege(nodes, rng.getrandbits(32))
    return {id: getattr(cluster.nodes[id], "decision", None) for id in LIEUTENANTS}


def check_traitor(find: Find, rng: Random) -> str:
    """Check that the learner's traitor wins as the general and as Bob, whatever the latencies."""
    traitor = find("Traitor")
    obedient = find("Obedient")
    for timing in range(TIMINGS):
        remark = ". Your attack must work whichever message is fastest" if timing else ""
        ann, bob = decisions(rng, general=traitor, ann=obedient, bob=obedient).values()
        for order in (ann, bob):
            assert order in ORDERS, (
                f"An order must be “attack” or “retreat”, but you sent {order!r}"
            )
        assert ann != bob, f"With you as the general, Ann and Bob both {ann}" + (
            remark or ". They need not get the same order"
        )
        ann = decisions(rng, general=find("General"), ann=find("Cautious"), bob=traitor)["ann"]
        assert ann == "retreat", "With you as Bob, Ann obeys the loyal general and attacks" + (
            remark or ". What would make her doubt him?"
        )
    return (
        "As the general, you split the obedient lieutenants. As Bob, you made the cautious Ann "
        "disobey."
    )


def _make_sender_class(make_messages: Callable[[Node], dict[str, Message]]) -> type[Node]:
    """Make a node that sends one message to each receiver in `make_messages(node)`."""

    class Sender(Node):
        async def start(self) -> None:
            await self.sleep(0.0)
            for receiver, message in make_messages(self).items():
                self.send(receiver, message)

        @on(Message)
        def ignore(self, msg: Message, sender: str) -> None:
            pass

    return Sender


def _check_story(find: Find, rng: Random) -> None:
    """Check the learner's lieutenant without a traitor, with a false Bob, and a false general."""
    lieutenant = find("SignedLieutenant")
    signed_order = find("SignedOrder")

    def signer(orders: dict[str, str]) -> type[Node]:
        """Make a node that signs these orders with its own key, and sends them."""
        return _make_sender_class(
            lambda node: {id: node.sign(signed_order(value)) for id, value in orders.items()}
        )

    for value in ("retreat", "attack"):
        general = signer({"ann": value, "bob": value})
        for id, decision in decisions(rng, general=general, ann=lieutenant, bob=lieutenant).items():
            assert decision == value, (
                f"Everyone is loyal and the order is “{value}”, but {id.title()} decides to "
                f"{decision}. Does `self.orders` hold the order's value, and only once?"
            )

    loyal_general = signer({"ann": "attack", "bob": "attack"})
    forged_order = signed_order("retreat", signer="general", signature="0123456789abcdef")
    forger = _make_sender_class(lambda node: {"ann": forged_order})
    false_bobs = {
        "he has signed himself": signer({"ann": "retreat"}),
        "names the general as its signer, but has a false signature": forger,
    }
    for description, bob in false_bobs.items():
        ann = decisions(rng, general=loyal_general, ann=lieutenant, bob=bob)["ann"]
        assert ann == "attack", (
            "The loyal general orders an attack, but Ann retreats: Bob sent her an order that "
            f"{description}"
        )

    plots = {
        "tells Ann to attack and Bob to retreat": {"ann": "attack", "bob": "retreat"},
        "tells Bob to attack and Ann to retreat": {"ann": "retreat", "bob": "attack"},
        "tells only Ann to attack": {"ann": "attack"},
    }
    for description, orders in plots.items():
        ann, bob = decisions(rng, general=signer(orders), ann=lieutenant, bob=lieutenant).values()
        assert ann == bob, (
            f"The general {description}. Then Ann {ann}s and Bob {bob}s. Does each get, and keep, "
            "the other's order with the general's signature still on it?"
        )


class Move(NamedTuple):
    """An order that a node sends in a drawn siege."""

    time: float
    receiver: str
    value: str
    signature: str  # a key of SIGNATURES


SIGNATURES = {  # how each kind is described
    "own": "with their own signature",
    "none": "without a signature",
    "renamed": "with their own signature under the general's name",
    "reused": "with the general's signature from the other order",
}


def _make_player(signed_order: Any, moves: list[Move]) -> type[Node]:
    """Make a node that sends these orders. It can reuse a signature once it has received one."""

    class Player(Node):
        def start(self) -> None:
            self._received: Any = None
            for move in moves:
                self.after(move.time, self.play, move)

        @on(Message)
        def hear(self, msg: Message, sender: str) -> None:
            if sender == "general":
                self._received = msg

        def play(self, move: Move) -> None:
            order = signed_order(move.value)
            if move.signature == "reused":
                order = replace(self._received, value=move.value)
            elif move.signature == "renamed":
                order = replace(self.sign(order), signer="general")
            elif move.signature == "own":
                order = self.sign(order)
            self.send(move.receiver, order)

    return Player


def _check_orders(
    nodes: dict[str, type[Node]], traitor: str, moves: list[Move], expected: set[str], rng: Random
) -> None:
    """Run a siege, and check that each loyal lieutenant holds exactly the expected values."""
    # Random latencies reorder the messages, and the longest leave the least time to pass one on.
    cluster = siege(nodes, rng.getrandbits(32), rng.choice([LATENCIES, LATENCIES, LATENCIES[1]]))
    acceptable_lists = (sorted(expected), sorted(expected.intersection(ORDERS)))
    orders = ", and then ".join(
        f"{move.receiver.title()} “{move.value}” at {1000 * move.time:.0f} ms, "
        f"{SIGNATURES[move.signature]}"
        for move in sorted(moves, key=attrgetter("time"))
    )
    for id in LIEUTENANTS:
        if id != traitor:
            lieutenant: Any = cluster.nodes[id]
            assert sorted(lieutenant.orders) in acceptable_lists, (
                f"The traitor is {'the general' if traitor == 'general' else traitor.title()}, who "
                f"sends {orders}. At the deadline, {id.title()} holds {lieutenant.orders}, but "
                f"the values that the general has signed and sent in time are {sorted(expected)}"
            )


def _draw_time(bounds: tuple[float, float], rng: Random) -> float:
    """Return a time within the bounds. Mistakes show most often at the bounds themselves."""
    return rng.choice([*bounds, rng.uniform(*bounds)])


def _check_false_general(find: Find, rng: Random, move_count: int) -> None:
    moves = [
        Move(
            time=_draw_time(rng.choice([EARLY, EARLY, EARLY, LATE]), rng),
            receiver=rng.choice(LIEUTENANTS),
            value=rng.choice(2 * ORDERS + STRANGE_ORDERS),
            signature=rng.choice(["own", "own", "own", "none"]),
        )
        for _ in range(move_count)
    ]
    expected = {move.value for move in moves if move.signature == "own" and move.time < LATE[0]}
    general = _make_player(find("SignedOrder"), moves)
    lieutenant = find("SignedLieutenant")
    nodes = {"general": general, "ann": lieutenant, "bob": lieutenant}
    _check_orders(nodes, "general", moves, expected, rng)


def _check_false_lieutenant(find: Find, rng: Random, move_count: int) -> None:
    traitor, victim = rng.sample(LIEUTENANTS, 2)
    order, other_order = rng.sample(ORDERS, 2)
    moves = []
    for signature in rng.choices(list(SIGNATURES), k=move_count):
        if signature == "reused":
            moves.append(Move(_draw_time(INFORMED, rng), victim, other_order, signature))
        else:
            time = rng.choice([0.0, rng.uniform(0.0, 0.07)])
            moves.append(Move(time, victim, rng.choice(ORDERS), signature))
    loyal_moves = [
        Move(0.0, traitor, order, "own"),
        Move(_draw_time(EARLY, rng), victim, order, "own"),
    ]
    nodes = {
        "general": _make_player(find("SignedOrder"), loyal_moves),
        victim: find("SignedLieutenant"),
        traitor: _make_player(find("SignedOrder"), moves),
    }
    _check_orders(nodes, traitor, moves, {order}, rng)


def _check_flood(find: Find, rng: Random) -> None:
    """Let Bob's many forgeries reach Ann before the loyal general's order does."""
    orders = [Move(EARLY[1], id, "attack", "own") for id in LIEUTENANTS]
    forgeries = [Move(0.0, "ann", "retreat", "renamed")] * FLOOD
    general, bob = (_make_player(find("SignedOrder"), moves) for moves in (orders, forgeries))
    ann = decisions(rng, general=general, ann=find("SignedLieutenant"), bob=bob)["ann"]
    assert ann == "attack", (
        f"The loyal general orders an attack, but Ann retreats: Bob sent her {FLOOD} forgeries "
        "first. Does she examine every message?"
    )


def check_signatures(find: Find, rng: Random) -> str:
    """Try the story's sieges, and then random traitors who send more and more orders."""
    _check_story(find, rng)
    for index in range(DRAWN_SIEGES):
        move_count = 1 + 6 * index // DRAWN_SIEGES
        _check_false_lieutenant(find, rng, move_count)
        _check_false_general(find, rng, move_count)
    _check_flood(find, rng)
    return (
        "Bob can no longer fool Ann, and the general can no longer split the two. Nor could any of "
        f"{2 * DRAWN_SIEGES} random traitors."
    )


def _clusters(rng: Random) -> list[tuple[int, int]]:
    """Return pairs of n and f: the familiar ones, all small ones, and then larger ones."""
    familiar = [(n, f) for f, n in product((1, 2), (4, 7, 3, 5, 6))]
    small = [(n, f) for n in range(1, 21) for f in range(n + 1)]
    large = [(rng.randint(21, 2500), f) for f in range(7)]
    while len(large) < DRAWN_CLUSTERS:
        f = rng.randint(7, 400)
        # Most are near the fewest nodes that tolerate f traitors.
        large.append((3 * f + rng.choice([0, 1, 2, rng.randint(-f, 3 * f)]), f))
    return familiar + small + sorted(large)


def check_quorum_size(find: Find, rng: Random) -> str:
    """Compare the learner's `quorum` with the smallest size that is safe and can be reached."""
    for n, f in _clusters(rng):
        size = find("quorum")(n, f)
        call = f"`quorum({n}, {f})`"
        # Two quorums of size q share at least 2q - n nodes, one of which must be correct.
        safe_sizes = [q for q in range(1, n - f + 1) if 2 * q - n > f]
        if size is None:
            assert not safe_sizes, (
                f"{call} returns None, but there is a size that is safe and can be reached"
            )
            continue
        assert isinstance(size, int | float) and size > 0 and size % 1 == 0, (
            f"{call} returns {size!r}, which is not a positive whole number"
        )
        assert size <= n - f, (
            f"{call} returns {size}, but with {f} of the {n} nodes silent, only {n - f} can vote"
        )
        overlap = f"of {n} nodes may not overlap at all"
        if 2 * size > n:
            overlap = f"may overlap in just {2 * size - n} of the {n} nodes, and {f} may lie"
        assert size in safe_sizes, (
            f"{call} returns {size}. Two such quorums {overlap}, so they need not share a "
            "correct node"
        )
        assert size == safe_sizes[0], (
            f"{call} returns {size}. That works, but a smaller quorum does too"
        )
    return f"Your quorums are right for up to 20 nodes, and for {DRAWN_CLUSTERS} larger clusters."


STEPS = (
    StepCheck("be the traitor", ("Traitor",), Seeded(check_traitor)),
    StepCheck("check the signature", ("SignedLieutenant",), Seeded(check_signatures)),
    StepCheck(
        "size a quorum",
        ("quorum",),
        Seeded(check_quorum_size),
        repairs=Repair("split the vote", replaces={"majority": "quorum"}, outcome=describe_tallies),
    ),
)
