"""The administrator who moves shards, and the nemesis that attacks their transfers.

The lab sharded-store uses both.
"""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Callable, Hashable, Iterable
from dataclasses import dataclass
from typing import Any, NamedTuple

from labkit.authoring import (
    Activity,
    Attack,
    Envelope,
    Fields,
    Nemesis,
    Range,
    Scenario,
    Until,
    key_value,
    nested_values,
    plain,
)

from .rules import (
    ADMIN,
    CONTROLLER,
    KEYS,
    NOBODY,
    POLL_INTERVAL,
    SHARDS,
    is_config,
    owner_name,
    shard_of,
)

MOVE_TIME = 2.0  # seconds in which the shards of a configuration reach their owners
REPLY_TIME = 3.0  # seconds in which a request is answered
# Replaces MOVE_TIME and REPLY_TIME after the adversary's faults, when several moves may be pending.
RECOVERY_TIME = 8.0
# Seconds for which an owner is out of reach in some runs. That outlasts the usual timeouts after
# which a program gives up, and lets a backoff that has no limit grow beyond the deadlines above.
LONG_OUTAGE = 8.0
ORDER_TIMEOUT = 0.2  # seconds after which the administrator repeats an order
CHECK_INTERVAL = 0.5  # seconds between two checks of whether clients still make progress
EXTRA_KEYS = Range(0, 24)  # in a wide run. The upper bound exceeds the usual sizes of a batch
WIDE_SHARD = f"The adversary fills one shard with up to {EXTRA_KEYS.high} further keys."
SERVER_IDS = "??"  # a pattern for the ids of servers, which have two characters

# `StaleTransfers` copies the first message of a type in a configuration with this probability, and
# multiplies it by the decay after each copy. So frequent types do not crowd out rare ones.
COPY_PROBABILITY = 0.9
COPY_DECAY = 0.35
# How many old copies `StaleTransfers` replays along with a new message: copies with the same type
# and sender, and copies of any type.
SIMILAR_REPLAYS = 3
OTHER_REPLAYS = 2


class Administrator:
    """Gives the controller orders, one at a time.

    Attributes:
        pool: The owners that may join, in random order.
        joined: The owners that have joined and not left, oldest first.
        hot: The shard that is used and moved most.
        owners: The owner of each shard in the last configuration.
        busy: Whether an order is waiting for its reply.
    """

    def __init__(self, s: Scenario):
        names = sorted({owner_name(id) for id in s.nodes(SERVER_IDS)})
        self.s = s
        self.pool = s.others(among=names)
        self.joined: list[str] = []
        self.hot = s.random.choice([0, *SHARDS])  # shard 0 is favoured, because it is falsy
        self.owners = NOBODY["owners"]
        self.busy = False

    def _request(self, kind: str, **fields: Any) -> Activity:
        """Send the controller a request until it is answered, and record its effect."""
        self.busy = True
        while True:
            operation = yield self.s.invoke(
                ADMIN, CONTROLLER, kind, timeout=ORDER_TIMEOUT, **fields
            )
            if operation.outcome == "ok":
                break
        self.busy = False

        if kind in ("Join", "Leave"):
            self.joined = [name for name in self.joined if name != fields["server"]]
        if kind == "Join":
            self.joined.append(fields["server"])
        if kind != "GetConfig":
            reply = Fields(plain(operation.reply))
            if is_config(reply):
                self.owners = reply["owners"]

    def order(self, kind: str, **fields: Any) -> None:
        """Run until the controller has answered a request. It must be running."""
        if not self.busy:
            request = self.s.spawn(self._request(kind, **fields))
            self.s.join(request, REPLY_TIME + 1, expecting="the controller replies")

    def join(self, count: int) -> None:
        """Let the first `count` owners of the pool join."""
        for name in self.pool[:count]:
            self.order("Join", server=name)

    def move(self, to: str) -> None:
        """Move the hot shard to this owner."""
        self.order("Move", shard=self.hot, to=to)

    def extra_hot_keys(self) -> list[str]:
        """Draw the further keys of a wide run, which are all in the hot shard."""
        hot_keys = (key for key in key_value.key_names() if shard_of(key) == self.hot)
        return list(itertools.islice(hot_keys, self.s.draw(extra_keys=EXTRA_KEYS)))

    def rebalance(self) -> None:
        """Let the oldest owner leave, or a second one join, and give the moves time to begin.

        An owner that is stuck in an earlier move may serve its shards until it has to move them.
        """
        if len(self.joined) > 1:
            self.order("Leave", server=self.joined[0])
        else:
            newcomers = [name for name in self.pool if name not in self.joined]
            self.order("Join", server=newcomers[0])
        self.s.wait(0.3)

    def churn(self, count: int, seconds: float, returns: float) -> Activity:
        """Give random orders.

        Args:
            count: The number of orders, at most.
            seconds: The time over which they are spread.
            returns: The share of them that move the hot shard back and forth between two owners.
        """
        rng = self.s.rng(f"churn/{self.s.now}")
        end = self.s.now + seconds
        for _ in range(count):
            # After the shortest pause, the previous move is probably still under way.
            yield seconds / count * rng.choice([0.05, 0.7, 1.0, 1.3])
            if self.busy or not self.joined or self.s.now > end + 0.05:
                return

            name = rng.choice(self.pool)
            non_owners = [other for other in self.joined if other != self.owners[self.hot]]
            if non_owners and rng.random() < returns:
                target = min(non_owners, key=self.pool.index)
                yield from self._request("Move", shard=self.hot, to=target)
            elif name not in self.joined or len(self.joined) == 1:
                yield from self._request("Join", server=name)
            elif rng.random() < 0.5:
                yield from self._request("Leave", server=name)
            else:
                yield from self._request("Move", shard=rng.choice(SHARDS), to=name)

    def complete(self, clients: list[Activity], within: float) -> bool:
        """Run until these clients are done, however slowly.

        Return False if nothing is answered for longer than `within`, which the rules report.
        """
        s = self.s
        start = s.now
        excuse = "each single request has its own deadline, which the rule on progress checks"
        while not s.join(clients, CHECK_INTERVAL, may_time_out=excuse):
            faults_and_replies = (*s.cluster.faults, *s.cluster.trace.select("ok"))
            waiting_since = max([start, *(event.time for event in faults_and_replies)])
            if s.now > waiting_since + within + CHECK_INTERVAL:
                return False
        return True

    def servers(self, *names: str) -> list[str]:
        """Return the servers that these owners consist of."""
        return [id for id in self.s.nodes(SERVER_IDS) if owner_name(id) in names]

    def lose(self, *nodes: str) -> None:
        """Crash these nodes, and keep `repair` from restarting them."""
        self.s.lost.update(nodes)
        self.s.crash(*nodes)

    def settle(self, seconds: float) -> None:
        """Wait for the moves to end, and lose the owners that are not in the configuration."""
        self.s.wait(seconds + 2 * POLL_INTERVAL)
        self.s.measure_memory(keys=KEYS)
        absent_owners = [name for name in self.pool if name not in self.joined]
        self.lose(*self.servers(*absent_owners))

    def stalls(self, outage: float = 0.0) -> Iterable[int]:
        """Stall a move to a new owner that is down, and then one from an old owner that is down.

        During each stall, yield a shard that stays with the pool's first owner, if there is one.
        If there is an `outage`, that shard is then moved too, and the stall lasts for so many more
        seconds. So an owner that gives up on the stalled move finds a later configuration.
        """
        first, second, third, *_ = self.pool
        for kind, down_owner in (("Join", third), ("Leave", second)):
            self.s.wait(MOVE_TIME)
            old_owners = self.owners
            self.s.crash(*self.servers(down_owner))
            self.order(kind, server=down_owner)
            self.s.wait(0.4)
            staying_shards = [
                shard for shard in SHARDS if old_owners[shard] == self.owners[shard] == first
            ]
            if staying_shards:
                yield staying_shards[0]
                if outage:
                    self.order("Move", shard=staying_shards[0], to=third)
            self.s.wait(outage)
            self.s.repair()


def nested_classes(message: Envelope) -> Hashable:
    """Return the class of a message, followed by that of the first message within it."""
    dictionaries = [value for value in nested_values(message.fields) if isinstance(value, dict)]
    class_names = [fields["$"] for fields in dictionaries if isinstance(fields.get("$"), str)]
    return tuple(class_names[:2])


class HeldCopy(NamedTuple):
    """What `StaleTransfers` knows of a copy that it keeps in flight."""

    orders: int  # how many requests the administrator had sent when the copy was made
    owners: set[str]  # the owners to which its sender and its receiver belong
    message_type: Hashable


@dataclass(frozen=True, kw_only=True)
class StaleTransfers(Nemesis):
    """Replays the messages between servers in later configurations, whatever they are called.

    It keeps copies of some messages in flight until the faults end. When the same owners talk in a
    later configuration, it delivers duplicates of these copies, often ahead of the new message.

    The messages of a server's parts, such as its Raft, are left to the other nemeses, and so are
    the classes in `ignored`. `message_type` says which messages serve the same purpose.
    """

    ignored: tuple[str, ...] = ()
    message_type: Callable[[Envelope], Hashable] = nested_classes
    kinds = ("duplicate", "delay", "loss")

    def describe(self) -> str:
        return (
            "A message about a move may arrive, or arrive again, after the shard has moved on or "
            "has returned."
        )

    def run(self, attack: Attack) -> Activity:
        s = attack.s
        rng = attack.rng
        # The probability that a copied message is itself lost or delayed, each equally often.
        fault_probability = rng.choice([0.2, 0.5, 0.8])
        orders = s.cluster.client(ADMIN).operations
        held_copies: dict[int | None, HeldCopy] = {}  # by the id of the copy
        pick_counts: Counter[tuple[int, Hashable]] = Counter()

        def pick(message: Envelope) -> bool:
            """Pick a few messages of each type in each configuration."""
            between_servers = message.sender in attack.nodes and message.receiver in attack.nodes
            if not between_servers or "." in message.kind or message.kind in self.ignored:
                return False
            key = (len(orders), self.message_type(message))
            if rng.random() >= COPY_PROBABILITY * COPY_DECAY ** pick_counts[key]:
                return False
            pick_counts[key] += 1
            return True

        while True:
            message = yield Until(s.sends(where=pick), attack.left)
            if not message or attack.left <= 0.05:
                return
            copy = s.duplicate(message, attack.left)
            if copy is None:
                continue  # the message is no longer in flight

            owners = {owner_name(message.sender), owner_name(message.receiver)}
            held_copy = HeldCopy(len(orders), owners, self.message_type(message))
            _replay_older(attack, held_copies, held_copy, sender=owner_name(message.sender))
            held_copies[copy.id] = held_copy

            chance = rng.random()
            if chance < fault_probability / 2:
                s.drop(message)
            elif chance < fault_probability:
                s.delay(message, attack.duration(2.0))


def _replay_older(
    attack: Attack, held_copies: dict[int | None, HeldCopy], new_copy: HeldCopy, sender: str
) -> None:
    """Replay some copies from earlier configurations that concern the same owners as `new_copy`."""
    s = attack.s
    rng = attack.rng
    older_copies = [
        pending
        for pending in s.in_flight()
        if pending.id in held_copies
        and held_copies[pending.id].orders < new_copy.orders
        and held_copies[pending.id].owners <= new_copy.owners
    ]
    similar_copies = [
        pending
        for pending in older_copies
        if held_copies[pending.id].message_type == new_copy.message_type
        and owner_name(pending.sender) == sender
    ]
    replays = rng.sample(similar_copies, min(len(similar_copies), SIMILAR_REPLAYS))
    replays += rng.sample(older_copies, min(len(older_copies), OTHER_REPLAYS))
    for pending in replays:
        # The replay arrives either before the new message, or soon afterwards.
        delay = rng.choice([0.001, rng.uniform(0.001, min(attack.left, 0.15))])
        s.duplicate(pending, delay)
