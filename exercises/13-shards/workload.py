"""The administrator who moves shards, and the nemesis that attacks their transfers.

The lab sharded-store uses both.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from labkit.authoring import (
    Attack,
    Envelope,
    Fields,
    Nemesis,
    Process,
    Scenario,
    Until,
    in_flight,
    plain,
)

from .rules import ADMIN, CONTROLLER, NOBODY, POLL, SHARDS, is_config, owner_name

SETTLED = 2.0  # seconds in which the shards of a configuration reach their owners
PATIENCE = 3.0  # seconds in which a request is answered
# both of these after the adversary's faults, when several configurations may be outstanding
RECOVERY = 8.0


class Administrator:
    """Gives the controller orders, one at a time.

    pool: the owners that may join, in random order. hot: the shard that is used and moved most.
    owners: those of the last configuration.
    """

    def __init__(self, s: Scenario):
        names = sorted({owner_name(id) for id in s.nodes("??")})
        self.s = s
        self.pool = s.others(among=names)
        self.joined: list[str] = []
        self.hot = s.random.choice([0, *SHARDS])
        self.owners = NOBODY["owners"]
        self.busy = False

    def tell(self, kind: str, **fields: Any) -> Process:
        """Send a request until it is answered."""
        self.busy = True
        while (
            asked := (yield self.s.invoke(ADMIN, CONTROLLER, kind, timeout=0.2, **fields))
        ).outcome != "ok":
            pass
        self.busy = False
        if "server" in fields:
            self.joined = [one for one in self.joined if one != fields["server"]] + [
                fields["server"]
            ] * (kind == "Join")
        if kind != "GetConfig" and is_config(config := Fields(plain(asked.reply))):
            self.owners = config["owners"]

    def order(self, kind: str, **fields: Any) -> None:
        """Run until a request is answered. A controller that has ignored one is not asked again."""
        if not self.busy:
            self.s.join(self.s.spawn(self.tell(kind, **fields)), PATIENCE + 1)

    def join(self, count: int) -> None:
        """Let the first owners of the pool join."""
        for name in self.pool[:count]:
            self.order("Join", server=name)

    def move(self, to: str) -> None:
        self.order("Move", shard=self.hot, to=to)

    def churn(self, count: int, seconds: float, returns: float) -> Process:
        """Give `count` orders in about so many seconds.

        returns: the share of them that move the hot shard back and forth between two owners.
        """
        rng = self.s.rng(f"churn/{self.s.now}")
        end = self.s.now + seconds
        for _ in range(count):
            yield seconds / count * rng.choice([0.05, 0.7, 1.0, 1.3])
            if self.busy or not self.joined or self.s.now > end + 0.05:
                return
            name = rng.choice(self.pool)
            others = [one for one in self.joined if one != self.owners[self.hot]]
            if others and rng.random() < returns:
                yield from self.tell("Move", shard=self.hot, to=min(others, key=self.pool.index))
            elif name not in self.joined or len(self.joined) == 1:
                yield from self.tell("Join", server=name)
            elif rng.random() < 0.5:
                yield from self.tell("Leave", server=name)
            else:
                yield from self.tell("Move", shard=rng.choice(SHARDS), to=name)

    def complete(self, processes: list[Process], within: float) -> bool:
        """Run until these clients are done, however slowly.

        Returns False if nothing is answered for longer than `within`, which the rules report.
        """
        s = self.s
        cluster = self.s.cluster
        began = self.s.now
        while not s.join(processes, 0.5):
            last = max(
                [began, *(one.time for one in (*cluster.faults, *cluster.trace.select("ok")))]
            )
            if s.now > last + within + 0.5:
                return False
        return True

    def servers(self, *names: str) -> list[str]:
        """The servers that these owners consist of."""
        return [id for id in self.s.nodes("??") if owner_name(id) in names]

    def lose(self, *nodes: str) -> None:
        self.s.lost.update(nodes)
        self.s.crash(*nodes)

    def settle(self, seconds: float) -> None:
        """Wait for the moves to end, and switch off the owners that are not in the configuration."""
        self.s.wait(seconds + 2 * POLL)
        self.lose(*self.servers(*(name for name in self.pool if name not in self.joined)))

    def stalls(self) -> Iterable[int]:
        """Stall a move to a new owner that is down, and then one from an old owner that is down.

        Yields a shard that stays with the other party of each.
        """
        first, second, third, *_ = self.pool
        for down in (third, second):
            self.s.wait(SETTLED)
            before = self.owners
            self.s.crash(*self.servers(down))
            self.order("Join" if down == third else "Leave", server=down)
            self.s.wait(0.4)
            yield from [shard for shard in SHARDS if before[shard] == self.owners[shard] == first][
                :1
            ]
            self.s.repair()


def _sort(message: Envelope) -> str:
    """The class of a message, and that of a command within it."""
    return " ".join(re.findall(r"[A-Z]\w+", str(message.fields))[:2])


@dataclass(frozen=True, kw_only=True)
class StaleTransfers(Nemesis):
    """Keeps copies of the messages between servers, whatever they are called, and replays them in
    later configurations: when the same owners talk again, ahead of the new message, and once more
    when the faults end.

    The messages of a server's parts, such as its Raft, are left to the other nemeses, and so are
    the classes in `ignored`.
    """

    ignored: tuple[str, ...] = ()
    kinds = ("duplicate", "delay", "loss")

    def describe(self) -> str:
        return (
            "A message about a move may arrive, or arrive again, after the shard has moved on or "
            "has returned."
        )

    def run(self, a: Attack) -> Process:
        s = a.s
        rng = a.rng
        harm = a.rng.choice([0.2, 0.5, 0.8])
        # by id: the orders given until then, the owners, the sort
        copies: dict[int, tuple[int, set[str], str]] = {}
        picked = Counter[Any]()
        orders = s.cluster.client(ADMIN).operations

        def wanted(message: Envelope) -> bool:
            """Pick a few messages of each sort in each configuration."""
            between_servers = message.sender in a.nodes and message.receiver in a.nodes
            if not between_servers or "." in message.kind or message.kind in self.ignored:
                return False
            sort = len(orders), _sort(message)
            picked[sort] += (chosen := rng.random() < 0.9 * 0.35 ** picked[sort])
            return chosen

        while (message := (yield Until(s.sends(where=wanted), a.left))) and a.left > 0.05:
            s.cluster.advance(s.now)
            pending = in_flight(s.cluster.network)
            ends = {owner_name(message.sender), owner_name(message.receiver)}
            channel = [
                one
                for one in pending
                if one[:3] == (message.sender, message.receiver, message.kind)
            ]
            if not channel or channel[-1].id in copies:
                continue
            old = [one for one in pending if one.id in copies and copies[one.id][0] < len(orders)]
            old = [one for one in old if copies[one.id][1] <= ends]
            sort = _sort(message)
            sender = owner_name(message.sender)
            alike = [
                one for one in old if copies[one.id][2] == sort and owner_name(one.sender) == sender
            ]
            for one in [*rng.sample(alike, min(len(alike), 3)), *rng.sample(old, min(len(old), 2))]:
                s.cluster.duplicate(
                    *one[:4], seconds=rng.choice([0.001, rng.uniform(0.001, min(a.left, 0.15))])
                )
            s.cluster.duplicate(*channel[-1][:4], seconds=a.left)
            copies[in_flight(s.cluster.network)[-1].id] = len(orders), ends, sort
            if (chance := rng.random()) < harm / 2:
                s.cluster.drop(*channel[-1][:4])
            elif chance < harm:
                s.cluster.delay(*channel[-1][:4], seconds=a.duration(2.0))
