"""Checks for the lab on a key-value store over a replicated log (Ongaro 2014, chapter 6).

Only what clients see counts, so any design passes. Every run ends with the loss of the clerks that
were used, and a new clerk reads all keys: the data must be on the servers.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from itertools import product
from string import ascii_lowercase

from labkit import Trace
from labkit.authoring import (
    Adversary,
    Call,
    Crashes,
    Delays,
    Duplicates,
    Exercise,
    Measure,
    MessageLoss,
    NodeLoss,
    Part,
    Partitions,
    Past,
    Process,
    Scenario,
    SystemModel,
    Until,
    in_flight,
    key_value,
    requests_answered,
    scenario,
)

from .diagnose import SERVERS, no_answer, wrong_answer

CLERKS = ("client1", "client2")
SPARE = "client3"
ROLES = dict.fromkeys(SERVERS, "Server") | dict.fromkeys((*CLERKS, SPARE), "Clerk")
KEYS = ("x", "y")
PATIENCE = 6.0  # seconds: an election, and then a clerk that tries servers at random
WARM_UP = 5  # requests that do not count in the cost

MODEL = SystemModel(
    clusters=(ROLES,),
    faults=(
        Crashes(of=("Server",)),
        NodeLoss(of=("Server",), at_most="minority"),
        Crashes(of=("Clerk",), downtime=(0.01, 0.3), spacing=1.0),
        Partitions(),
        MessageLoss(),
        Duplicates(),
        Delays(),
    ),
    asynchronous=True,
    epoch=("raft.term", "raft.role"),
    assumptions=(
        "Any Clerk node may be lost permanently, and a new one must then be able to read all data.",
        "When the faults end, a clerk that reaches a connected majority must reply within "
        f"{PATIENCE:g} s.",
    ),
)


class Users:
    """The clients of one run.

    Ann and Eve use the first clerk, and Bob and Joe the second; Joe only reads.
    """

    def __init__(self, s: Scenario):
        self.s = s
        self.clients: list[Process] = []
        self.names: dict[str, str] = {}  # client: its clerk
        s.lost.add(SPARE)
        s.crash(SPARE)

    def start(self, pause: float = 0.15, keys: Sequence[str] = KEYS) -> None:
        """Let all four make requests until `finish`."""
        for clerk, names in zip(CLERKS, (("ann", "eve"), ("bob", "joe")), strict=True):
            self.clients += self.s.spawn(self._use(clerk, names, pause, keys))

    def _use(self, clerk: str, names: Sequence[str], pause: float, keys: Sequence[str]) -> Process:
        """A clerk that crashes never answers its clients, so others take their places."""
        s = self.s
        for suffix in ("", *(f"-{letter}" for letter in ascii_lowercase)):
            mixes = {
                name + suffix: ("Get",) if name == "joe" else key_value.MIXED for name in names
            }
            self.names |= dict.fromkeys(mixes, clerk)
            clients = [
                key_value.client(s, name, [clerk], keys, mix=mix, pause=pause)
                for name, mix in mixes.items()
            ]
            self.clients += s.spawn(*clients)
            yield Until(lambda: not s.cluster.up(clerk), math.inf)
            s.stop(clients)
            self.names = {name: its for name, its in self.names.items() if its != clerk}
            yield Until(lambda: s.cluster.up(clerk), math.inf)

    def served(self, *clerks: str) -> None:
        """Wait for the answer to a new request, at one of these clerks or at any.

        No program can sit a fault out.
        """
        s = self.s
        since = self.s.now
        for _ in range(int(PATIENCE / 0.05) + 10):
            s.wait(0.05)
            asked = [
                s.cluster.client(name)
                for name, clerk in self.names.items()
                if clerk in (clerks or CLERKS)
            ]
            if any(
                one.invoked > since and one.outcome == "ok"
                for client in asked
                for one in client.operations[-2:]
            ):
                return

    def finish(self) -> None:
        """Wait for the pending requests.

        Then lose the clerks, and read all keys through a new one.
        """
        s = self.s
        s.stop(self.clients)
        last = [one for name in self.names for one in s.cluster.client(name).operations[-1:]]
        s.wait_until(lambda: all(one.outcome != "pending" for one in last), PATIENCE + 0.1)
        s.crash(*CLERKS)
        s.restart(SPARE)
        s.join(
            s.spawn(*(key_value.read_all(s, f"reader-{key}", SPARE, [key]) for key in KEYS)),
            PATIENCE + 0.1,
        )


def serving(s: Scenario) -> str:
    """The leader; if there is none, the running server that last sent something to a clerk."""
    if leader := s.leader(among=SERVERS):
        return leader
    running = s.running("Server") or SERVERS
    senders = (
        one.sender for one in reversed(Past.of(s.cluster.trace).sent()) if one.receiver in CLERKS
    )
    return next((id for id in senders if id in running), running[0])


@scenario
def quiet(s: Scenario) -> None:
    """Two servers are down from the start, other ones for each seed."""
    users = Users(s)
    s.crash(*(SERVERS[(s.cluster.seed + place) % len(SERVERS)] for place in (0, 2)))
    users.start()
    users.served()
    s.wait(1.5)
    users.finish()


@scenario
def crashes(s: Scenario) -> None:
    """The leader is lost, and so is the next.

    The last answers before each loss never arrive, so that the clerks retry requests that are
    already executed.
    """
    users = Users(s)
    users.start(0.05, ["x"])
    for _ in range(2):
        users.served()
        s.wait(0.1, 0.3)
        for server, clerk in product(SERVERS, s.random.sample(CLERKS, s.random.choice([1, 2]))):
            s.cluster.link(server, clerk, one_way=True, cut=True)
        s.wait(0.3)
        s.crash(serving(s))
        s.cluster.heal()
    users.served()
    users.finish()


@scenario
def apart(s: Scenario) -> None:
    """The leader is cut off with Joe's clerk, and perhaps one follower, while the majority serves
    the other clerk.

    The clerks may reach both sides. This happens twice, and then the leader is lost.
    """
    users = Users(s)
    users.start(0.1)
    for _ in range(2):
        users.served(CLERKS[1])
        s.wait(0.1, 0.3)
        leader = serving(s)
        few = {leader, *s.others(leader, among=SERVERS)[: s.random.randint(0, 1)], CLERKS[1]}
        bridges = s.random.choice([(), CLERKS[1:], CLERKS])
        s.cluster.partition({*few, *bridges}, {*s.others(*few), *bridges})
        users.served(CLERKS[0])
        if bridges:
            users.served(CLERKS[1])
        s.wait(0.2, 0.4)
        s.cluster.heal()
    users.served()
    s.crash(serving(s))
    users.finish()


def _drop_acknowledgements(s: Scenario) -> Process:
    while True:
        yield Until(s.sends("raft.Appended"), math.inf)
        s.cluster.advance(s.now)
        for message in reversed(in_flight(s.cluster.network)):
            if message[2] == "raft.Appended":
                s.cluster.drop(*message[:4])


@scenario
def successor(s: Scenario) -> None:
    """The leader is cut off from the other servers at the instant at which it commits a write.

    Its successor is asked for the value while it cannot commit anything, because its followers'
    acknowledgements are lost.
    """
    users = Users(s)
    for number in range(3):
        s.call(s.idle_client(), CLERKS[0], "Get", timeout=PATIENCE + 0.1, key="x")
        leader = serving(s)
        write = s.invoke(
            s.idle_client(), CLERKS[0], "Append", timeout=60, key="x", value=f"w{number} "
        )
        s.wait_until(s.changes("raft.commit_index", among=[leader]), 1.0)
        s.cluster.partition({leader, *CLERKS}, s.others(leader))
        s.wait_until(lambda write=write: write.outcome != "pending", 0.1)  # type: ignore[misc]
        s.crash(leader)
        dropping = s.spawn(_drop_acknowledgements(s))
        readers = s.spawn(
            *(
                key_value.read_all(s, f"{name}{number}", CLERKS[1], "x")
                for name in ("joe", "kim", "lou")
            )
        )
        s.join(readers, 1.0)
        s.stop(dropping)
        s.repair()
        s.join(readers, PATIENCE + 0.1)
    users.finish()


@scenario
def usurper(s: Scenario) -> None:
    """A follower that no longer hears the leader wins an election, on fast links.

    Within milliseconds it commits a write, and the old leader is asked for the value. Many clients
    ask at once, so that one reaches the right server. In half of the runs, the old leader's own
    links to the servers are not fast.
    """
    users = Users(s)
    for number in range(3):
        if s.cluster.seed % 2:
            s.call(s.idle_client(), CLERKS[1], "Get", timeout=PATIENCE + 0.1, key="x")
            for other in s.others(slow := serving(s), among=SERVERS):
                s.cluster.link(slow, other, latency=0.01)
        s.call(
            s.idle_client(), CLERKS[1], "Put", timeout=PATIENCE + 0.1, key="x", value=f"v{number} "
        )
        s.wait(0.06)
        leader = serving(s)
        rival = s.others(leader, among=SERVERS)[0]
        s.cluster.link(leader, rival, cut=True)
        s.wait_until(s.changes("raft.term", among=[rival]), 0.3)
        s.isolate(leader, CLERKS[1])
        s.wait_until(lambda leader=leader: s.leader(leader), 1.0)  # type: ignore[misc]
        s.restart(CLERKS[0])
        calls = [
            s.invoke(
                s.idle_client(), CLERKS[0], "Append", timeout=60, key="x", value=f"w{number}{k} "
            )
            for k in "abc"
        ]
        s.wait_until(lambda calls=calls: any(one.outcome == "ok" for one in calls), 1.0)  # type: ignore[misc]
        calls += [
            s.invoke(s.idle_client(), CLERKS[1], "Get", timeout=60, key="x") for _ in range(4)
        ]
        s.wait(0.1)
        s.repair()
        s.wait_until(lambda calls=calls: all(one.outcome == "ok" for one in calls), PATIENCE + 0.1)  # type: ignore[misc]
    users.finish()


@scenario
def comeback(s: Scenario) -> None:
    """A leader accepts requests while it is cut off, and its entries are overwritten.

    It is elected again before their clerk reaches any other server.
    """
    users = Users(s)
    users.start()
    users.served(CLERKS[1])
    leader = serving(s)
    s.isolate(leader, CLERKS[1])
    users.served(CLERKS[0])
    s.wait(0.6)
    s.isolate(CLERKS[1])
    users.served(CLERKS[0])
    for _ in range(15):  # a server that keeps restarting starts no election
        s.restart(*s.others(leader, among=SERVERS))
        if s.wait_until(lambda: s.leader() == leader, 0.14):
            break
    s.cluster.heal()
    users.finish()


@scenario
def restarts(s: Scenario) -> None:
    """The power fails, and all servers and clerks restart. Then the leader is lost."""
    users = Users(s)
    users.start()
    users.served()
    s.wait(0.3, 0.6)
    s.crash(*SERVERS, *CLERKS)
    s.wait(0.01)
    for node in s.others(SPARE):
        s.restart(node)
        s.wait(s.random.choice([0.0, 0.0, 0.05]))
    users.served()
    s.wait(0.0, 0.3)
    s.crash(serving(s))
    users.finish()


@scenario
def adversary(s: Scenario) -> None:
    users = Users(s)
    users.start(s.random.choice([0.03, 0.1, 0.3]), KEYS[: s.random.randint(1, 2)])
    s.wait(0.4)
    s.attack(MODEL, s.random.choice([1.5, 3.0]))
    users.finish()


def messages_per_request(trace: Trace) -> float:
    """The messages between nodes, Raft's included, for each request that is answered after the
    first few.
    """
    past = Past.of(trace)
    calls = [call for call in past.calls if call.node != SPARE]
    ends = sorted(call.ended for call in calls if call.reply and call.ended)
    if len(ends) > 2 * WARM_UP:  # the last requests no longer share the heartbeats with others
        start = ends[WARM_UP - 1]
        ends = [time for time in ends[WARM_UP:] if time <= calls[-1].time] or ends
    else:
        start = 0.0
    sent = [one for one in past.sent(since=start) if one.receiver in ROLES]
    return sum(one.time <= ends[-1] for one in sent) / len(ends) if ends else math.inf


def reaches_a_majority(past: Past, call: Call) -> bool:
    """Whether the clerk of this request reaches a connected majority of the servers."""
    return bool(majority := past.majority(SERVERS)) and past.connected(call.node, *majority)


RULES = (
    key_value.linearizability(wrong_answer),
    requests_answered(PATIENCE, able=reaches_a_majority, explain=no_answer),
)
COST = Measure("messages per request", "messages", messages_per_request, reference=17.0, full=1.75)

exercise = Exercise(
    "Your store on Raft",
    ("Server", "Clerk"),
    (
        Part(
            "quiet",
            "Two servers are down, and three serve many clients",
            2,
            quiet,
            RULES,
            roles=ROLES,
            measure=COST,
        ),
        Part(
            "crashes", "The leader fails, and so does its successor", 2, crashes, RULES, roles=ROLES
        ),
        Part(
            "apart",
            "A leader is partitioned and deposed without knowing it",
            1,
            apart,
            RULES,
            roles=ROLES,
            runs=8,
        ),
        Part(
            "successor",
            "A new leader gets a request before it knows what is committed",
            1,
            successor,
            RULES,
            roles=ROLES,
        ),
        Part(
            "usurper",
            "A leader is deposed within milliseconds",
            1,
            usurper,
            RULES,
            roles=ROLES,
            latency=(0.001, 0.002),
        ),
        Part(
            "comeback",
            "A leader loses its entries, and is elected again",
            1,
            comeback,
            RULES,
            roles=ROLES,
        ),
        Part("restarts", "The power fails, and all nodes restart", 1, restarts, RULES, roles=ROLES),
        Adversary(3, MODEL, adversary, RULES, runs=150, strict_runs=5),
    ),
)
