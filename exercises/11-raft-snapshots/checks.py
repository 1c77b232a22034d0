"""Checks for the Raft log compaction lab (Ongaro and Ousterhout 2014, section 7)."""

from __future__ import annotations

from functools import partial
from itertools import combinations
from typing import Any

from labkit import Cluster
from labkit.authoring import Exercise, Measure, Part, Property, plan, until_sent
from labkit.protocols.raft.invariants import leader_within

from ..raft_log.checks import ELECTIONS, STABLE, Workload
from ..raft_log.rules import clients_make_progress, leaders_take_commands
from . import rules
from .rules import MOST, applies_once


class Chat(Workload):
    """Customers who write one message after the other, however much goes wrong."""

    def write(self, messages: int, *, pause: float = 0.01, without: tuple[str, ...] = ()) -> None:
        """So many messages, one soon after the other."""
        end = self.cluster.now + STABLE
        for _ in range(messages):
            while not (leader := self.leader(*without)) and self.cluster.now < end:
                self.wait(pause)
            self.propose(leader or self.cluster.ids[0])
            self.wait(pause)

    def crash_at_write(self, server: str, most: int = 6) -> None:
        """The server crashes soon, just before or after one of its next writes."""
        when = (self.rng.choice(["write", "disk"]), server, self.rng.randint(1, most))
        plan(self.cluster, 0.001, "crash", server, when=when)

    def crash_when_full(self, server: str) -> None:
        """The server crashes when its log is as long as it was before: it's about to be compacted."""
        shown = self.cluster.trace.select("state", node=server)
        full = max((len(event.data["log"]) for event in shown if isinstance(event.data.get("log"), list)), default=0)
        for _ in range(MOST):
            if len(self.shown.get(server, {}).get("log") or ()) >= full - 1:
                break
            self.write(1)
        self.crash_at_write(server, 4)
        self.write(5)

    def echo_snapshot(self, server: str) -> None:
        """The next snapshot that is sent to this server comes again later, when it is old."""
        if sent := until_sent(self.cluster, "InstallSnapshot", 0.3, lambda event: event.peer == server):
            for seconds in (0.3, 0.5):
                plan(self.cluster, 0.001, "duplicate", sent.node, server, "InstallSnapshot", seconds=seconds)

    def rough(self) -> None:
        """From now on, the servers' messages get lost, come twice, and overtake each other."""
        trouble = self.rng.choice(ROUGH)
        for one, other in combinations(self.cluster.ids, 2):
            self.cluster.link(one, other, **trouble)


ROUGH: list[dict[str, Any]] = [
    {"loss": 0.1, "reorder": 0.3},
    {"loss": 0.1, "duplicate": 0.5},
    {"latency": (0.005, 0.15), "duplicate": 0.5},  # so that a snapshot comes again when it is old
]


def small(cluster: Cluster) -> None:
    """Nothing goes wrong, and people talk a lot."""
    chat = Chat(cluster, "small")
    chat.elected()
    chat.write(80)
    chat.agree(2)
    chat.wait(1.2)


def restarts(cluster: Cluster) -> None:
    """Everybody restarts, at once or one after the other, and sometimes in the middle of writing."""
    chat = Chat(cluster, "restarts")
    chat.elected()
    chat.write(MOST + 5)
    for _ in range(3):
        chat.crash_when_full(chat.rng.choice(cluster.ids))
        pause = chat.rng.choice([0.0, 0.0, 0.05])
        for id in chat.others():
            cluster.restart(id)
            chat.wait(pause)
        chat.agree(1)


def behind(cluster: Cluster) -> None:
    """A server is away for so long that the others have discarded what it lacks. Soon after it is back, they need it:
    another one dies."""
    chat = Chat(cluster, "behind")
    chat.elected()
    chat.write(chat.rng.randint(5, 25))
    away = chat.others(chat.leader())[0]
    if chat.rng.random() < 0.5:
        cluster.crash(away)
    else:
        cluster.partition({away})
    chat.write(45, without=(away,))
    chat.back()
    chat.write(10)
    chat.agree(1)
    cluster.crash(chat.rng.choice(chat.others(away)))
    chat.agree(2)


def rough(cluster: Cluster) -> None:
    """The same on a bad network. And who comes back crashes again, in the middle of catching up."""
    chat = Chat(cluster, "rough")
    chat.elected()
    chat.rough()
    for _ in range(2):
        away = chat.others(chat.leader())[0]
        cluster.crash(away)
        chat.write(30, without=(away,))
        chat.crash_at_write(away)
        cluster.restart(away)
        chat.echo_snapshot(away)
        chat.write(15)
        if not cluster.up(away):
            cluster.restart(away)
        chat.write(15)
    chat.back()
    chat.agree(2)


def churn(cluster: Cluster) -> None:
    """Servers crash, are cut off and come back, leaders above all, and nobody stops talking."""
    chat = Chat(cluster, "churn")
    chat.elected()
    chat.rough()
    rest = chat.rng.randrange(2, 7)
    for number in range(9):
        if number == rest:  # so that nobody can wait until it's over
            chat.back()
            chat.agree(1)
            chat.rough()
        victim = chat.rng.choice([chat.leader(), *cluster.ids]) or cluster.ids[0]
        kind = chat.rng.choice(["crash", "write", "apart", "back", "back"])
        if kind == "crash":
            cluster.crash(victim)
        elif kind == "write":
            chat.crash_at_write(victim)
        elif kind == "apart":
            cluster.partition({victim})
        else:
            chat.back()
            chat.rough()
        for _ in range(chat.rng.randint(5, 15)):
            chat.propose(chat.leader() or cluster.ids[0])
            chat.wait(0.015)
    chat.back()
    chat.agree(2)


LOG: tuple[Property, ...] = (
    rules.shows_its_log,
    rules.no_errors,
    *map(
        rules.if_shown,
        (
            rules.stays_in_place,
            rules.drops_only_the_beginning,
            rules.remembers_its_log,
            applies_once,
            rules.promises_the_right_index,
            rules.candidates_tell_the_truth,
            rules.votes_for_complete_logs,
            rules.leaders_send_what_they_have,
            rules.followers_confirm_what_they_have,
            rules.snapshots_are_needed,
            rules.stays_small,
            leaders_take_commands,
            clients_make_progress,
            rules.everybody_gets_on,
        ),
    ),
    *ELECTIONS,
    partial(leader_within, seconds=STABLE),
)

COST = Measure("snapshots sent", "snapshots", rules.snapshots_sent, 1.35, 4.0, 60.0)

exercise = Exercise(
    "A log that forgets", ("Raft",),
    (
        Part("small", "However much people say, the log stays small", 3, small, LOG, size=3),
        Part("restarts", "Everybody restarts from snapshots", 3, restarts, LOG, size=3, runs=14),
        Part("behind", "A server that was away for long catches up", 4, behind, LOG, size=3, measure=COST),
        Part("rough", "It does so on a bad network, too, and with crashes in between", 3, rough, LOG, size=3, runs=8),
        Part("churn", "Whatever happens, everybody sees the same chat", 3, churn, LOG, size=5, runs=8),
    ),
    budget=120.0,
)  # fmt: skip
