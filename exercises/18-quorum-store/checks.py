"""Checks for the leaderless store lab: an atomic register per key (Attiya, Bar-Noy and Dolev 1995)
on three servers, with multiple writers (Lynch and Shvartsman 1997) and read repair (DeCandia et al.
2007, section 5).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial, wraps
from itertools import count, cycle
from typing import Any

from labkit import Cluster
from labkit.authoring import (
    Adversary,
    ClockSkew,
    Crashes,
    Delays,
    Duplicates,
    Envelope,
    Exercise,
    Measure,
    MessageLoss,
    NodeLoss,
    Part,
    Partitions,
    Process,
    Scenario,
    SystemModel,
    in_flight,
    key_value,
    scenario,
)

from .diagnose import SERVERS
from .rules import PROGRESS, linearizability, messages_per_request, progress, read_repair

# the spare one is down until all others are lost
CLIENTS = ("client1", "client2", "client3")
SPARE = "client4"
ROLES = dict.fromkeys(SERVERS, "Server") | dict.fromkeys((*CLIENTS, SPARE), "Client")
LONGEST = PROGRESS + 0.5  # seconds for which a scenario waits for a reply

MODEL = SystemModel(
    clusters=(ROLES,),
    faults=(
        Crashes(of=("Server",), downtime=(0.0, 0.5)),
        Crashes(of=("Client",), downtime=(0.0, 0.2)),
        NodeLoss(of=("Server",)),
        Partitions(),
        MessageLoss(),
        Duplicates(),
        Delays(),
        ClockSkew(of=("Client",), jump=60.0),
    ),
    asynchronous=True,
    assumptions=(
        "All clients but one may crash and never return. Messages between a user and a client "
        "are never lost.",
        "When the faults end, a client that reaches two servers must answer each request within "
        f"{PROGRESS:g} s.",
        "A server loses its disk only in the part `repair`: one second after the last read, on a "
        "lossless network.",
    ),
)


class Stuck(Exception):
    """A request has no reply even on a good network.

    The liveness rule judges whether it needed one.
    """


def scripted(function: Callable[[Scenario], None]) -> Callable[[Cluster], None]:
    """Like `scenario`.

    At the end all clients are lost, and the spare one reads every key that was used.
    """

    @wraps(function)
    def run(s: Scenario) -> None:
        s.crash(SPARE)
        s.lost.add(SPARE)
        with suppress(Stuck):
            function(s)
            s.crash(*CLIENTS)
            s.restart(SPARE)
            for key in sorted({event.data.key for event in s.cluster.trace.select("invoke")}):
                finish(s, read(s, SPARE, key))

    return scenario(run)


def read(s: Scenario, client: str, key: str = "x") -> Any:
    """Start a read."""
    return s.invoke(s.idle_client(), client, "Read", key=key, timeout=60.0)


def write(s: Scenario, client: str, key: str = "x") -> Any:
    """Start a write of a value that nobody else writes."""
    user = s.idle_client()
    return s.invoke(user, client, "Write", key=key, value=_unique(s, user), timeout=60.0)


def _unique(s: Scenario, user: str) -> str:
    return f"{user}.{len(s.cluster.client(user).operations) + 1}"


def finish(s: Scenario, *operations: Any) -> None:
    """Wait for the replies."""
    _persist(
        s,
        lambda: s.wait_until(lambda: all(one.outcome != "pending" for one in operations), LONGEST),
    )


def _persist(s: Scenario, wait: Callable[[], Any]) -> None:
    """If a wait is in vain, repair the links and repeat it.

    Raises `Stuck` if that is in vain too.
    """
    if not wait():
        s.cluster.heal()
        s.cluster.link(latency=None, loss=0.0, reorder=0.0)
        if not wait():
            raise Stuck


def start_users(
    s: Scenario, seconds: float, keys: str, users: int = 3, writes: float = 0.4, pause: float = 0.1
) -> list[Process]:
    """Start users who read and write through any client for so many seconds.

    Some writes are of the empty string.
    """

    def user(name: str) -> Process:
        rng = s.rng(name)
        for number in count(1):
            yield rng.uniform(0, pause)
            value = (
                {"value": f"{name}{number}" if rng.random() < 0.85 else ""}
                if rng.random() < writes
                else {}
            )
            client = rng.choice(s.running(*CLIENTS) or CLIENTS)
            yield s.invoke(
                name,
                client,
                "Write" if value else "Read",
                key=rng.choice(keys),
                timeout=60.0,
                **value,
            )

    names = ("ann", "bob", "eve", "joe")[:users]
    return s.spawn(*(key_value.reconnecting(s, name, user, s.now + seconds) for name in names))


def outages(
    s: Scenario, users: Sequence[Process], seconds: float, down: tuple[float, float]
) -> None:
    """For so many seconds, one server after another crashes and restarts.

    Then wait for the users.
    """
    end = s.now + seconds
    victims = cycle(s.others(among=SERVERS))
    while s.now < end:
        s.wait(0.1, 0.5)
        s.crash(victim := next(victims))
        s.wait(*down)
        s.restart(victim)
    _persist(s, partial(s.join, users, LONGEST))


@scripted
def one_dies(s: Scenario) -> None:
    """One client writes, and another reads. A server dies for good."""
    for number in range(8):
        finish(s, write(s, "client1"))
        s.crash(SERVERS[s.cluster.seed % 3] if number == 2 else None)
        finish(s, read(s, "client2"))


@scripted
def last_write(s: Scenario) -> None:
    """One client writes. Servers restart, and messages are lost, duplicated and reordered."""
    _old_answers(s, *s.others(among=SERVERS))
    s.cluster.link(latency=(0.005, 0.09), loss=0.1, duplicate=0.1, reorder=0.2, clients=False)
    for number in range(10):
        finish(
            s,
            s.invoke("ann", "client1", "Write", timeout=60.0, key="x", value="")
            if number == 5
            else write(s, "client1"),
        )
        for _ in range(s.random.randint(1, 3)):
            s.restart(s.random.choice([None, None, *SERVERS]))
            finish(s, read(s, s.random.choice(CLIENTS)))


def _old_answers(s: Scenario, behind: str, late: str, third: str) -> None:
    """A read first hears from a server that has missed the last write, twice, and gets another
    server's answer to an earlier read.

    Then all servers restart.
    """
    finish(s, write(s, "client1"))
    s.cluster.link(late, "client2", one_way=True, clog=True)
    finish(s, read(s, "client2"))
    s.cluster.link("client1", behind, cut=True)
    finish(s, write(s, "client1"))
    s.cluster.link(behind, "client2", one_way=True, duplicate=1.0)
    for server in (late, third):
        s.cluster.link("client2", server, one_way=True, clog=True)
    operation = read(s, "client2")
    s.wait(0.1)
    s.cluster.link(late, "client2", one_way=True, clog=False)
    s.wait(0.2)
    s.repair()
    finish(s, operation)
    s.restart(*SERVERS)
    finish(s, read(s, "client3"))


def _updates(s: Scenario, *clients: str) -> list[Any]:
    """The messages in flight in which these clients send a value to a server, whatever their class.

    If none has a field `value`, all their messages to servers.
    """
    messages = [
        one
        for one in in_flight(s.cluster.network)
        if one.sender in clients and one.receiver in SERVERS
    ]
    return [one for one in messages if hasattr(one.envelope.message, "value")] or messages


def _wait_for_updates(s: Scenario, *clients: str) -> list[Any]:
    """Wait until one of these clients sends a value, or reacts to a server's answer with another
    message to one.
    """

    def is_update(one: Envelope) -> bool:
        if one.sender not in clients or one["value"] is not None:
            return one.sender in clients
        arrivals = s.cluster.trace.select("deliver", node=one.sender)
        return one.receiver in SERVERS and any(
            event.time == one.time and event.peer in SERVERS for event in arrivals
        )

    s.wait_until(s.sends(where=is_update), 0.4)
    return _updates(s, *clients)


@scripted
def writers(s: Scenario) -> None:
    """Users write one key at the same time, through two clients or one, and servers get the writes
    in opposite orders.

    Each request reaches a different majority. The clients' clocks disagree.
    """
    s.cluster.link(latency=(0.005, 0.08), clients=False)
    for client, offset in zip(CLIENTS, s.random.sample([0.0, 30.0, 60.0], 3), strict=True):
        s.cluster.clock(client, offset=offset)
    for number, writing in enumerate(
        ["12", "12", "12", "11", "11", "2", "1", "121", "3"], s.cluster.seed
    ):
        s.isolate(SERVERS[number % 3])
        operations = [write(s, f"client{digit}") for digit in writing]
        for one in [one for one in _wait_for_updates(s, *CLIENTS) if len(writing) > 1][:1]:
            s.cluster.delay(*one[:4], seconds=0.1)
        finish(s, *operations)
        for place in (1, 2, 3):
            s.isolate(SERVERS[(number + place) % 3])
            finish(s, read(s, s.random.choice(CLIENTS)))


def _power_cut(s: Scenario, client: str, servers: Sequence[str]) -> None:
    """Restart a client, and lose the updates that it was sending to these servers."""
    for one in reversed(_updates(s, client)):
        if one.receiver in servers:
            s.cluster.drop(*one[:4])
    s.restart(client)


def _stall(s: Scenario, start: Callable[[Scenario, str], Any], server: str) -> None:
    """In the second phase of a request, its client reaches only this server for a long time."""
    operation = start(s, "client1")
    _wait_for_updates(s, "client1")
    s.isolate("client1", server)
    if not s.wait_until(lambda: operation.outcome != "pending", 4.0):
        s.cluster.heal()
        finish(s, operation)
    _power_cut(s, "client1", SERVERS)


@scripted
def power_cuts(s: Scenario) -> None:
    """One client crashes when its write has reached a single server, and others right after they
    have answered.

    Then everybody reads and writes at once, while servers restart.
    """
    s.cluster.link(latency=(0.02, 0.08), clients=False)
    for number in range(6):
        write(s, "client3")
        _wait_for_updates(s, "client3")
        reached, *others = s.others(among=SERVERS)
        _power_cut(s, "client3", others)
        if number % 3 == 2:  # the same client writes again, and cannot see its earlier write
            s.cluster.link(reached, "client3", one_way=True, cut=True)
            finish(s, write(s, "client3"))
        elif number % 3 == 1:
            s.isolate(others[0])
            _stall(s, write if number == 4 else read, reached)
        for server in (others[0], reached, others[1])[number % 3 == 1 :]:
            s.cluster.heal()
            s.isolate(server)
            finish(s, read(s, client := s.random.choice(CLIENTS)))
            _power_cut(s, client, SERVERS)
        s.cluster.heal()
    s.cluster.link(loss=0.05, duplicate=0.05, clients=False)
    outages(s, start_users(s, 2.0, "x"), 2.0, (0.05, 0.4))


@scripted
def new_disk(s: Scenario) -> None:
    """A server misses two writes, returns, and is the last to answer the reads that follow.

    Then another server loses its disk, and the third one dies.
    """
    behind, wiped, dead = s.others(among=SERVERS)
    s.crash(behind)
    finish(s, *(write(s, "client1", key) for key in "xy"))
    s.crash("client1")  # which may still be retrying
    s.wait(0.1)
    s.restart(behind)
    s.cluster.link("client2", behind, latency=(0.03, 0.04))
    for key in "xyxyxy":
        finish(s, read(s, "client2", key))
    s.wait(1.0)
    s.crash(dead)
    s.cluster.restart(wiped, wipe=True)


@scripted
def everyday(s: Scenario) -> None:
    """Many reads and few writes of several keys, while one server after another is down for a
    while.
    """
    outages(s, start_users(s, 4.0, "vwxyz", writes=0.2), 4.0, (1.0, 2.0))


@scripted
def adversary(s: Scenario) -> None:
    seconds = s.random.choice([1.0, 2.0])
    keys = s.random.choice(["x", "x", "xy"])
    pause = s.random.choice([0.02, 0.1, 0.3])
    users = start_users(
        s, seconds, keys, s.random.randint(2, 4), s.random.choice([0.2, 0.5]), pause
    )
    s.attack(MODEL, seconds)
    if not s.join(users, LONGEST):
        raise Stuck
    for server in s.others(among=SERVERS)[:2] if s.lost == {SPARE} else ():
        s.isolate(server)
        finish(s, read(s, s.random.choice(CLIENTS)))


RULES = (linearizability, progress)
COST = Measure("messages per request", "messages", messages_per_request, 6.7, 1.15, 2.0)

exercise = Exercise(
    "A store without a leader",
    ("Server", "Client"),
    (
        Part(
            "gone",
            "Every request is answered although one server fails",
            1,
            one_dies,
            RULES,
            roles=ROLES,
        ),
        Part(
            "last",
            "A read returns the latest write despite restarts and lost messages",
            1.5,
            last_write,
            RULES,
            roles=ROLES,
            runs=6,
        ),
        Part(
            "writers",
            "Several users write concurrently, and all agree on which write was last",
            1.5,
            writers,
            RULES,
            roles=ROLES,
            runs=8,
        ),
        Part(
            "back",
            "No read returns an older value than an earlier read",
            2,
            power_cuts,
            RULES,
            roles=ROLES,
        ),
        Part(
            "repair",
            "Reads repair a server that has missed a write",
            0.75,
            new_disk,
            (read_repair, progress),
            roles=ROLES,
        ),
        Part(
            "cheap",
            "A read takes one round trip if a majority agrees",
            0.75,
            everyday,
            RULES,
            roles=ROLES,
            measure=COST,
        ),
        Adversary(2.5, MODEL, adversary, RULES, runs=450, strict_runs=15),
    ),
)
