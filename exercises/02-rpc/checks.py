"""Checks for the RPC lab: a store that executes each request once.

It needs retries and saved replies (Birrell and Nelson 1984, section 3), and request ids,
acknowledgements and durable completion records (Lee et al. 2015).
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any

from labkit.authoring import (
    Adversary,
    Crashes,
    Delays,
    Duplicates,
    Exercise,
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

from .diagnose import SERVER
from .rules import (
    PROGRESS,
    all_replied,
    bounded_state,
    correct_replies,
    linearizability,
    message_rate,
    progress,
)

USERS = ("ann", "bob", "eve", "joe")
ROLES = {SERVER: "Server", "client1": "Client", "client2": "Client"}
LONGEST = PROGRESS + 0.5  # seconds for which a scenario waits for a reply
LATE = 60.0  # seconds by which a copy of a request is late

MODEL = SystemModel(
    clusters=(ROLES, ROLES, ROLES | {"client3": "Client"}),
    faults=(
        Crashes(),
        NodeLoss(of=("Client",)),
        Partitions(),
        MessageLoss(),
        Duplicates(),
        Delays(),
    ),
    asynchronous=True,
    leader=lambda s: SERVER,
    assumptions=(
        "Messages between a user and a client are never lost, duplicated or delayed.",
        f"When the faults end, each request must be answered within {PROGRESS:g} s, unless its "
        "client has crashed.",
        message_rate.statement,
        bounded_state.statement,
    ),
)

# The requests of the parts that have no Client: client, number, command and key. A client has one
# pending request at a time, so any design must give the same answers. Only writes are repeated,
# because a read may be executed again.
SCRIPT = (
    ("client1", 1, "Get", "x"),
    ("client1", 2, "Put", "x"),
    ("client1", 3, "Append", "x"),
    ("client2", 1, "Append", "x"),
    ("client1", 3, "Append", "x"),  # a retry
    ("client2", 2, "Append", "y"),
    ("client1", 4, "Get", "x"),
    ("client1", 3, "Append", "x"),  # a late duplicate
    ("client2", 3, "Get", "x"),
    ("client2", 4, "Put", "x"),
    ("client1", 5, "Get", "y"),
)
WORDS = {"client1": ("milk", "eggs", "rice", "salt"), "client2": ("tea", "jam", "oil", "ham")}


def _send(s: Scenario, client: str, number: int, kind: str, key: str, timeout: float) -> bool:
    """Send a Request straight to the server. Returns whether the server has sent a Reply."""
    word = f"{s.rng(client).choice(WORDS[client])}{number} "
    replied = s.sends("Reply", lambda reply: reply.receiver == client)
    command = s.message(kind, key=key, **({} if kind == "Get" else {"value": word}))
    s.call(
        client,
        SERVER,
        "Request",
        timeout=timeout,
        client=client,
        number=number,
        command=command,
        done=number - 1,
    )
    return bool(replied())


def _complete(s: Scenario, client: str, number: int, kind: str, key: str) -> bool:
    """Retry a request until it has a reply, and return whether it got one.

    A late duplicate needs none.
    """
    late = any(one.request.number > number for one in s.cluster.client(client).operations)  # type: ignore[attr-defined]
    return any(_send(s, client, number, kind, key, PROGRESS / 2) or late for _ in range(2))


@scenario
def direct_requests(s: Scenario) -> None:
    """Two clients take turns, on a reliable network. One request is repeated."""
    for request in SCRIPT:
        if not _complete(s, *request):
            return


@scenario
def server_crashes(s: Scenario) -> None:
    """The server restarts after each request.

    Then it crashes in the middle of requests, which are retried.
    """
    for request in SCRIPT:
        if not _complete(s, *request):
            return
        s.restart(SERVER)
    for number, (event, count) in enumerate(
        (("write", 1), ("write", 2), ("write", 3), ("send", 1)), 6
    ):
        s.crash_at(SERVER, event, count, within=0.2)
        _send(s, "client1", number, "Append", "x", timeout=0.2)
        s.wait(0.21)
        s.restart(SERVER)
        if not (
            _complete(s, "client1", number, "Append", "x")
            and _complete(s, "client2", number - 1, "Get", "x")
        ):
            return


def start_users(
    s: Scenario, seconds: float, keys: str, number: int = 4, **options: Any
) -> list[Process]:
    """Start users who send requests to any client for so many seconds."""
    user = partial(key_value.client, s, to=s.nodes("Client"), keys=keys, **options)
    return s.spawn(
        *(key_value.reconnecting(s, name, user, s.now + seconds) for name in USERS[:number])
    )


def read_back(s: Scenario, users: Sequence[Process], keys: str) -> None:
    """End the faults, wait for the pending replies, lose a client for good, and read all keys
    through another.
    """
    s.repair()
    if s.join(users, LONGEST):
        clients = s.running("Client")
        if not s.lost and len(clients) > 1:
            s.crash(clients.pop(s.cluster.seed % len(clients)))
        s.join(
            s.spawn(*(key_value.read_all(s, "zoe", client, keys) for client in clients[:1])),
            LONGEST,
        )


@scenario
def losses(s: Scenario) -> None:
    """One user, whose requests are safe to repeat.

    Messages are lost; later, all are, for several seconds.
    """
    users = start_users(s, 5.0, "xy", 1, mix=("Put", "Get"))
    s.cluster.link(loss=0.3, clients=False)
    s.wait(4.0)
    s.repair()
    if not s.join(users, LONGEST):
        return
    users = s.spawn(key_value.client(s, "bob", s.nodes("Client"), mix=("Put",), requests=1))
    s.isolate(SERVER)
    s.wait(4.5)
    read_back(s, users, "xy")
    s.wait(1.5)


@scenario
def duplicates(s: Scenario) -> None:
    """Messages are lost and duplicated.

    First, a user appends the same value twice, and means it.
    """
    for _ in range(2):
        s.call("ann", "client1", "Append", key="x", value="again ", timeout=LONGEST)
    users = start_users(s, 3.0, "x", 2, mix=("Append", "Append", "Get"))
    s.cluster.link(loss=0.25, duplicate=0.4, clients=False)
    s.wait(3.0)
    read_back(s, users, "x")
    if s.cluster.seed % 4 == 0 and (clients := s.running("Client")):
        _late_copy(s, clients[0])


def _late_copy(s: Scenario, client: str) -> None:
    """A copy of a request arrives after a long silence."""
    s.invoke("max", client, "Append", key="z", value="late ", timeout=LONGEST)
    s.wait_until(s.sends(where=lambda one: (one.sender, one.receiver) == (client, SERVER)), LONGEST)
    for one in in_flight(s.cluster.network):
        if one[:2] == (client, SERVER):
            s.cluster.duplicate(*one[:4], seconds=LATE)
    s.wait(LATE + 0.1)
    s.call("kim", client, "Get", key="z", timeout=LONGEST)


@scenario
def reordering(s: Scenario) -> None:
    """Several users wait at one client, and messages overtake each other."""
    keys = s.random.choice(["x", "xy"])
    users = start_users(s, 5.0, keys, pause=0.05)
    _lose_replies(s, 1.5 * (s.cluster.seed % 2))
    s.cluster.link(latency=(0.005, 0.1), loss=0.1, duplicate=0.3, reorder=0.3, clients=False)
    s.wait(5.0 - s.now)
    read_back(s, users, keys + "z")


def _lose_replies(s: Scenario, seconds: float) -> None:
    """Lose all replies to one request for a while, so that many later requests of its client finish
    first.
    """
    end = s.now + seconds
    s.invoke("max", "client1", "Append", key="z", value="slow ", timeout=60.0)
    while s.wait_until(
        s.sends(where=lambda one: one.sender == SERVER and "slow" in repr(one.message)), end - s.now
    ):
        for one in reversed(in_flight(s.cluster.network)):
            if one.sender == SERVER and "slow" in repr(one.envelope.message):
                s.cluster.drop(*one[:4])


@scenario
def crashes(s: Scenario) -> None:
    """The server crashes at a write or a reply, again and again. Now and then a client restarts."""
    users = start_users(s, 3.0, "xy", mix=("Append", "Append", "Get"))
    s.cluster.link(loss=0.1, duplicate=0.2, clients=False)
    while s.now < 3.0:
        s.wait(0.15, 0.4)
        s.crash_at(
            SERVER, s.random.choice(["write", "write", "send"]), s.random.randint(1, 4), within=0.2
        )
        s.wait(0.21)
        s.restart(SERVER, s.random.choice([None, None, *s.nodes("Client")]))
    read_back(s, users, "xy")
    if s.cluster.seed % 4 == 1:
        _old_request(s)


def _old_request(s: Scenario) -> None:
    """The server restarts while a request is pending, and many later ones of its client have been
    answered.
    """
    s.repair()
    users = s.spawn(
        *(key_value.client(s, name, ["client1"], "v", pause=0.0) for name in ("kim", "lou", "pam"))
    )
    _lose_replies(s, 1.5)
    s.stop(users)
    s.restart(SERVER)
    if _all_answered(s, s.cluster.client("max").operations):
        s.call("tom", "client1", "Get", key="z", timeout=LONGEST)


def _all_answered(s: Scenario, asked: Sequence[Any]) -> bool:
    return bool(s.wait_until(lambda: all(one.outcome != "pending" for one in asked), LONGEST))


@scenario
def long_run(s: Scenario) -> None:
    """Hundreds of requests, four at a time.

    Every node restarts now and then, so memory is no place to hide state.
    """
    disturb = partial(s.cluster.link, duplicate=0.1, reorder=0.1, clients=False)
    disturb()
    for turn in range(150):
        asked = []
        for name, client in zip(USERS, 2 * s.nodes("Client"), strict=True):
            value = {"value": f"{name}{turn} "} if s.random.random() < 0.5 else {}
            kind = s.random.choice(["Put", "Put", "Append"]) if value else "Get"
            key = s.random.choice("wxyz")
            asked.append(s.invoke(s.idle_client(), client, kind, key=key, timeout=60.0, **value))
        if turn % 15 == 7:
            s.wait(0.03)
            s.restart(victim := s.nodes()[turn // 15 % 3])
            asked = [one for one in asked if one.to != victim]
        if not _all_answered(s, asked):
            s.repair()
            if not _all_answered(s, asked):
                return
            disturb()
    read_back(s, [], "wxyz")


@scenario
def adversary(s: Scenario) -> None:
    seconds = s.random.choice([1.0, 2.0, 3.0])
    keys = s.random.choice(["x", "xy"])
    users = start_users(
        s, seconds, keys, s.random.randint(2, 4), pause=s.random.choice([0.02, 0.15, 0.4])
    )
    s.attack(MODEL, seconds)
    read_back(s, users, keys)


RULES = (linearizability, progress)

exercise = Exercise(
    "A key-value store that executes each request exactly once",
    ("Server", "Client", "StoreNode"),
    (
        Part(
            "store",
            "The store executes each request once",
            1,
            direct_requests,
            (correct_replies, all_replied),
            roles={SERVER: "StoreNode"},
            defended=False,
            runs=2,
        ),
        Part(
            "server",
            "The server's state survives a crash",
            1,
            server_crashes,
            (correct_replies, all_replied),
            roles={SERVER: "Server"},
            defended=False,
            runs=2,
        ),
        Part(
            "retries",
            "Every request is answered despite lost messages",
            1.5,
            losses,
            (*RULES, message_rate),
            roles=ROLES,
        ),
        Part(
            "once",
            "Every request is executed once despite duplicated messages",
            1,
            duplicates,
            RULES,
            roles=ROLES,
        ),
        Part(
            "order",
            "Several users share the keys, and messages are reordered",
            1,
            reordering,
            RULES,
            roles=ROLES,
            runs=8,
        ),
        Part(
            "crash",
            "A crash neither loses nor repeats an acknowledged write",
            1,
            crashes,
            RULES,
            roles=ROLES,
            runs=8,
        ),
        Part(
            "memory",
            "The server's state does not grow with the number of requests",
            1,
            long_run,
            (*RULES, bounded_state),
            roles=ROLES,
            runs=2,
        ),
        Adversary(2.5, MODEL, adversary, RULES, runs=750, strict_runs=26),
    ),
)
