"""Checks for the Raft log compaction lab (Ongaro and Ousterhout 2014, section 7)."""

from __future__ import annotations

from dataclasses import replace
from itertools import combinations
from string import ascii_letters, digits
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import (
    Adversary,
    Exercise,
    Measure,
    Part,
    Past,
    Process,
    Scenario,
    disk_limit,
    encoded_size,
    in_flight,
    scenario,
    shows_attributes,
)

from ..raft_election import checks as election
from ..raft_log import checks as log
from ..raft_log import rules as log_rules
from . import rules
from .rules import MOST, SHOWN

# characters in a long command. They are random, so that a hidden log cannot be compressed
LENGTH = 200
DISK = 3 * MOST * (LENGTH + 40)  # bytes: the applied entries, as many new ones, and snapshots
MANY = 240  # long commands, which do not fit on a disk

MODEL = replace(
    log.MODEL,
    clusters=(3, 3, 3, 4, 5),
    epoch=("term", "role", "discarded"),
    assumptions=(
        *log.MODEL.assumptions,
        f"A server keeps at most {MOST} applied entries in its log.",
        f"In the parts `small` and `behind`, commands have {LENGTH} characters, and a disk holds "
        f"{DISK:,} bytes.",
    ),
)


class Chat(log.Workload):
    """Proposes many commands in a row."""

    padding = ""  # of each short command

    def write(self, commands: int, *without: str, pause: float = 0.01, long: bool = False) -> None:
        """Propose so many commands to the leader among the other servers."""
        s = self.s
        for _ in range(commands):
            leader = s.wait_until(lambda: s.leader(*without), log.ELECTION + 0.1)
            name = f"x{next(self.numbers)}"
            if leader is None:
                return
            text = "".join(s.random.choices(ascii_letters + digits, k=LENGTH * long))
            self.propose(leader, f"{name}-{text}"[:LENGTH] if long else name + self.padding)
            s.wait(pause)

    def crash_in_compaction(self, server: str) -> None:
        """Crash a server at one of its writes, when its log is as long as it ever was."""
        s = self.s
        shown = (event.data.get("log") for event in s.cluster.trace.select("state", node=server))
        full = max((len(entries) for entries in shown if isinstance(entries, list)), default=0)
        for _ in range(MOST):
            if not isinstance(entries := s.state(server)["log"], list) or len(entries) >= full - 1:
                break
            self.write(1)
        s.crash_at(server, s.random.choice(["write", "disk"]), s.random.randint(1, 4), within=0.05)
        self.write(6)

    def talk(self) -> Process:
        """Propose quickly to every server that claims to lead, so that logs are compacted during
        the faults.
        """
        s = self.s
        rng = self.s.rng("talk")
        pause = rng.choice([0.012, 0.025])
        while True:
            yield rng.expovariate(1 / pause)
            if leaders := [id for id in s.nodes() if s.state(id)["role"] == "leader"]:
                self.propose(rng.choice(leaders), rng.choice([0, "", False, [], *[None] * 36]))


@scenario
def small(s: Scenario) -> None:
    """No faults, and more commands than fit on a disk."""
    chat = Chat(s)
    chat.write(MANY, long=True)
    chat.agree(2)


@scenario
def restarts(s: Scenario) -> None:
    """A server crashes while it compacts its log; then all restart, at once or one after another.

    In a third of the runs, commands are so long that a server that compacts its disk only when that
    is full must do so too.
    """
    chat = Chat(s)
    chat.padding = "-" * (DISK // 20) * (s.cluster.seed % 3 == 0)
    chat.write(MOST + 5)
    for _ in range(3):
        chat.crash_in_compaction(s.others()[0])
        pause = s.random.choice([0.0, 0.0, 0.05])
        for id in s.others():
            s.restart(id)
            s.wait(pause)
        chat.agree(1)


@scenario
def behind(s: Scenario) -> None:
    """A server misses more commands than fit on a disk, and the others restart, so that only a
    snapshot can help it.

    Soon after its return, another server is lost.
    """
    chat = Chat(s)
    chat.write(s.random.randint(5, 25), long=True)
    away = s.others(s.leader())[0]
    s.random.choice([s.crash, s.isolate])(away)
    chat.write(MANY, away, pause=0.005, long=True)
    s.wait(0.1)
    s.restart(*s.others(away))
    chat.agree(1, away)
    s.repair()
    chat.write(10, long=True)
    chat.agree(1)
    s.crash(s.others(away)[0])
    chat.agree(2)


ROUGH: list[dict[str, Any]] = [
    {"loss": 0.1, "reorder": 0.3},
    {"loss": 0.1, "duplicate": 0.5},
    {"latency": (0.005, 0.1)},
]


@scenario
def rough(s: Scenario) -> None:
    """On a bad network, a server crashes while it installs a snapshot, and copies of that arrive
    when they are old.
    """
    chat = Chat(s)
    chat.elected()
    settings = s.random.choice(ROUGH)
    for pair in combinations(s.nodes(), 2):
        s.cluster.link(*pair, **settings)
    for _ in range(2):
        away = s.others(s.leader())[0]
        s.crash(away)
        chat.write(MOST + 5, away)
        s.restart(away)
        _echo_snapshot(s, away)
        s.crash_at(
            away, s.random.choice(["write", "disk", "send"]), s.random.randint(1, 3), within=0.1
        )
        chat.write(12)
        s.restart(away)
        chat.write(30)
    s.repair()
    chat.agree(2)


def _echo_snapshot(s: Scenario, follower: str) -> None:
    """Wait for a snapshot to this follower, and let copies of it arrive later."""
    s.wait_until(s.sends("InstallSnapshot", lambda message: message.receiver == follower), 0.5)
    s.cluster.advance(s.now)
    pending = [
        one for one in in_flight(s.cluster.network) if one[1:3] == (follower, "InstallSnapshot")
    ]
    for seconds in (0.25, 0.35, 0.45, 0.8) if pending else ():
        s.cluster.duplicate(*pending[0][:4], seconds=seconds)


@scenario
def diverged(s: Scenario) -> None:
    """A deposed leader returns with a long log of its own, which reaches beyond the snapshot that
    it needs.

    Then it restarts, and the others need it.
    """
    chat = Chat(s)
    chat.agree(1)
    old = chat.elected()
    s.isolate(old)
    chat.burst(old, 2 * MOST, 0.002)
    chat.write(MOST + s.random.randint(3, 15), old)
    s.wait(0.1)
    s.repair()
    chat.agree(1)
    s.restart(old)
    s.crash(s.leader(old))
    chat.agree(2)


@scenario
def voters(s: Scenario) -> None:
    """A server that has missed much asks for the vote of one that has just compacted its log,
    perhaps to nothing.
    """
    chat = Chat(s)
    chat.agree(1)
    leader = chat.elected()
    away, voter = s.others(leader)
    s.isolate(away)
    compacted = s.changes("discarded", among=[voter])
    for _ in range(MOST + 1):
        if not compacted() and s.now < 3 * log.ELECTION:
            chat.agree(1, away)
    s.crash(leader)
    s.restart(s.random.choice([voter, None]))
    s.cluster.heal()
    chat.agree(2)


@scenario
def second_vote(s: Scenario) -> None:
    """Two candidates stand in one term.

    A server votes for the second, restarts, and then hears from the first.
    """
    election.settle(s, 0.3)
    s.crash(s.leader())
    if request := s.wait_until(s.sends("RequestVote"), log.ELECTION):
        s.cluster.link(request.sender, one_way=True, clog=True)
        if vote := s.wait_until(s.sends("Vote", lambda one: one["granted"]), 0.5):
            s.restart(vote.sender)
            s.isolate(request.sender, vote.sender)
            s.cluster.link(request.sender, one_way=True, clog=False)
            s.wait(0.1)
    s.repair()
    election.settle(s)


def elections(cluster: Cluster) -> None:
    """The scenarios of the election lab, and one in which the logs do not decide the vote, in turn."""
    scenarios = [
        election.successions,
        election.minority,
        election.late_requests,
        election.echoes,
        second_vote,
    ]
    scenarios[cluster.seed % 5](cluster)


def replication(cluster: Cluster) -> None:
    """The scenarios of the log lab, in turn."""
    [log.leaders, log.comeback, log.restarts, log.figure_8, log.late_replies][cluster.seed % 5](
        cluster
    )


@scenario
def adversary(s: Scenario) -> None:
    chat = Chat(s)
    chat.write(s.random.randint(0, MOST), pause=0.002)
    clients = s.spawn(chat.talk())
    s.attack(MODEL, s.random.choice([1.5, 3.0]))
    s.stop(clients)
    chat.agree(1)


def snapshots_sent(trace: Trace) -> float:
    """The bytes in large messages of any class, other than entries of the sender's log, in units of
    a snapshot.
    """
    total = 0
    for message in Past.of(trace).sent():
        if message.step is not None and message.size > LENGTH:
            entries = message["entries"]
            held = (message.step.before["log"] or []) + (message.step.after["log"] or [])
            known = [one for one in entries if one in held] if isinstance(entries, list) else []
            total += (message.size - encoded_size(known)) // LENGTH
    return total / SHOWN


# The rules of the log lab read whole logs through `compaction`; only its rule on `applied` does not
# fit the chat.
_INHERITED = (rule for rule in log.SAFETY if rule is not log_rules.applies_in_order)
SAFETY = (
    shows_attributes(
        {"role": str, "term": int, "log": list, "commit_index": int, "applied": list}
        | {"discarded": int, "count": int}
    ),
    log_rules.well_formed,
    rules.compaction,
    rules.true_positions,
    *_INHERITED,
    rules.applies_once,
    rules.short_log,
)
RULES = (*SAFETY, log_rules.applied_within(log.SOON))
SMALL = (*RULES, disk_limit(DISK, hint="Which old commands are still on disk, and who needs them?"))
COST = Measure("snapshots sent", "snapshots", snapshots_sent, 2.0, 20.0, 80.0)

exercise = Exercise(
    "A log that forgets",
    ("Raft",),
    (
        Part(
            "small",
            "However many commands arrive, the log and the disk stay small",
            2,
            small,
            SMALL,
            size=3,
            measure=COST,
            runs=2,
        ),
        Part(
            "restarts",
            "All servers restart from their snapshots",
            2,
            restarts,
            RULES,
            size=3,
            runs=12,
        ),
        Part(
            "behind",
            "A server catches up after a long outage",
            2,
            behind,
            SMALL,
            size=3,
            measure=COST,
            runs=2,
        ),
        Part(
            "rough",
            "It also catches up despite an unreliable network and crashes",
            2,
            rough,
            RULES,
            size=3,
            runs=6,
        ),
        Part(
            "diverged",
            "A snapshot replaces a log that conflicts with it",
            1,
            diverged,
            RULES,
            size=3,
        ),
        Part("voters", "Discarded entries count in elections", 1, voters, RULES, size=3),
        Part(
            "elections",
            "Elections work as before",
            0.5,
            elections,
            (*RULES, election.few_heartbeats),
            defended=False,
            runs=15,
        ),
        Part(
            "replication",
            "Replication works as before",
            1,
            replication,
            RULES,
            defended=False,
            runs=20,
        ),
        Part(
            "repair",
            "A badly diverged log is repaired as fast as before",
            0.5,
            log.repair,
            (*RULES, log_rules.fast_repair),
            defended=False,
            runs=2,
        ),
        Adversary(
            4,
            MODEL,
            adversary,
            (*SAFETY, log_rules.applied_within(log.CATCH_UP)),
            runs=160,
            strict_runs=6,
        ),
    ),
)
