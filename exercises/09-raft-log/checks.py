"""Checks for the Raft log replication lab (Ongaro and Ousterhout 2014, sections 5.3 and 5.4, and
Figure 2).
"""

from __future__ import annotations

import math
from dataclasses import replace
from itertools import count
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
    scenario,
    shows_attributes,
    traffic_limit,
)
from labkit.protocols.raft import invariants

from ..raft_election import checks as election
from . import rules

ELECTION = election.ELECTION
SOON = 1.0  # seconds in which a healthy majority applies a command
CATCH_UP = 3.0  # the same after the adversary's faults, when a follower may lack the whole log
PATIENCE = 0.4  # seconds after which a client proposes another command
TRAFFIC = 150_000  # bytes to and from one server in `quiet`: over twice what the reference needs

MODEL = replace(
    election.MODEL,
    assumptions=(
        *election.MODEL.assumptions,
        f"It must then apply an accepted command within {CATCH_UP:g} s, and within {SOON:g} s in "
        "the scripted parts.",
        'A command is any plain data except None, so 0, "" and False are commands.',
    ),
)


class Workload:
    """Proposes numbered commands, and watches which servers apply them."""

    def __init__(self, s: Scenario):
        self.s = s
        self.numbers = count(1)

    def elected(self, *excluded: str | None) -> str:
        """Wait until a server other than these leads.

        If none does, name any: the rules will report that.
        """
        s = self.s
        return s.wait_until(lambda: s.leader(*excluded), ELECTION + 0.1) or s.others(*excluded)[0]  # type: ignore[no-any-return]

    def propose(self, server: str, command: Any = None) -> Any:
        """Propose a command, by default a new one."""
        command = f"x{next(self.numbers)}" if command is None else command
        self.s.invoke(self.s.idle_client(), server, "Propose", timeout=0.2, command=command)
        return command

    def burst(self, server: str, commands: int, pause: float = 0.01) -> None:
        for _ in range(commands):
            self.propose(server)
            self.s.wait(pause)

    def agree(self, commands: int = 1, *without: str | None) -> None:
        """Have all running servers except these apply so many commands, one after another, or wait
        in vain.
        """
        s = self.s
        for _ in range(commands):
            end = s.now + ELECTION + CATCH_UP
            while s.now < end and not self._applied(self.propose(self.elected(*without)), without):
                pass

    def _applied(self, command: str, without: tuple[str | None, ...]) -> bool:
        s = self.s
        end = self.s.now + PATIENCE
        while s.wait_until(s.changes("applied"), end - s.now):
            if all(
                command in str(s.state(id)["applied"]).split("'")
                for id in s.running()
                if id not in without
            ):
                return True
        return False

    def client(self) -> Process:
        """Propose to every server that claims to lead, at a rate that depends on the seed."""
        s = self.s
        rng = self.s.rng("client")
        pause = rng.choice([0.04, 0.1, 0.3])
        while True:
            yield rng.expovariate(1 / pause)
            leaders = [id for id in s.nodes() if s.state(id)["role"] == "leader"]
            if leaders or rng.random() < 0.1:
                self.propose(
                    rng.choice(leaders or s.nodes()), rng.choice([0, "", False, [], *[None] * 36])
                )


@scenario
def quiet(s: Scenario) -> None:
    """No faults. Commands arrive one after another, sometimes two at once or at a follower, and
    then stop.
    """
    load = Workload(s)
    load.elected()
    s.wait(0.1)
    for _ in range(8):
        load.agree(2)
        load.propose(s.others(s.leader())[0])
        load.burst(load.elected(), 2)
    s.wait(SOON + 0.2)


def elections(cluster: Cluster) -> None:
    """The scenarios of the election lab, in turn."""
    [election.successions, election.minority, election.late_requests, election.echoes][
        cluster.seed % 4
    ](cluster)


@scenario
def followers(s: Scenario) -> None:
    """Both followers of three servers crash, so that the leader has no majority; then they restart."""
    load = Workload(s)
    load.agree(2)
    leader = load.elected()
    first, second = s.others(leader)
    s.crash(first)
    load.agree(2)
    s.crash(second)
    load.burst(leader, 2, 0.3)
    for follower in (second, first):
        s.restart(follower)
        load.agree(2)


@scenario
def leaders(s: Scenario) -> None:
    """The leader crashes for good, and so does its successor.

    Each time, one follower has just missed an entry.
    """
    load = Workload(s)
    for _ in range(2):
        load.agree(2)
        leader = load.elected()
        late = s.others(leader, among=s.running() or None)[:1]
        s.isolate(*late)
        load.agree(1, *late)
        load.burst(leader, s.random.randint(0, 2), s.random.uniform(0, 0.03))
        s.wait(s.random.choice([0.0, 0.3]))
        s.crash(leader)
        s.cluster.heal()
    load.agree(3)


@scenario
def comeback(s: Scenario) -> None:
    """A leader and a follower are cut off, and append more entries than the majority commits
    meanwhile.

    Then both return, the follower after some elections of its own.
    """
    load = Workload(s)
    for _ in range(2):
        load.agree(1)
        leader = load.elected()
        friend = s.others(leader)[0]
        s.isolate(leader, friend)
        load.burst(leader, s.random.randint(3, 6))
        load.elected(leader, friend)
        load.agree(s.random.randint(0, 2), leader, friend)
        if s.random.random() < 0.7:
            s.cluster.partition({leader}, {friend})
            s.wait(0.4, 0.8)
        s.cluster.heal()
        s.wait(0.1)
        load.agree(2)


@scenario
def repair(s: Scenario) -> None:
    """Two servers hold many entries of a leader that was cut off, where the others have committed
    as many.
    """
    load = Workload(s)
    load.agree(2)
    leader = load.elected()
    # so that a repair may take several messages
    load.burst(leader, 70 * (s.cluster.seed % 4 == 1), 0.005)
    friend = s.others(leader)[0]
    s.wait(0.1)
    s.isolate(leader, friend)
    load.burst(leader, 20)
    s.restart(*[leader, friend] * (s.cluster.seed % 2))  # they forget their commit indexes
    second = load.elected(leader, friend)
    load.burst(second, 20)
    s.isolate(second)
    load.burst(second, 5)
    # the third leader has only those two
    s.isolate(load.elected(leader, friend, second), leader, friend)
    s.wait(0.7)
    s.cluster.heal()
    load.agree(2)


@scenario
def restarts(s: Scenario) -> None:
    """All servers restart, at once or one after another, while commands are in flight."""
    load = Workload(s)
    for _ in range(3):
        load.agree(2)
        load.burst(load.elected(), s.random.randint(0, 2), s.random.uniform(0, 0.04))
        pause = s.random.choice([0.0, 0.0, 0.05])
        for id in s.others():
            s.restart(id)
            s.wait(pause)
    load.agree(2)


@scenario
def figure_8(s: Scenario) -> None:
    """A leader's entry reaches one follower.

    The leader is elected again and copies it to a majority; then a server returns that has another
    entry at that index.
    """
    load = Workload(s)
    for _ in range(2):
        load.agree(1)
        first = load.elected()
        second, *three = s.others(first)
        s.isolate(first, second)
        load.burst(first, 1, 0.06)
        other = load.elected(first, second)
        s.isolate(other)
        load.burst(other, 1, 0.03)
        rest = [id for id in three if id != other]
        s.isolate(first, second, rest[0])
        load.elected(other)
        s.wait(0.02, 0.12)
        s.isolate(other, *rest)
        load.elected(first, second)
        s.wait(0.1)
        s.cluster.heal()
    load.agree(1)


@scenario
def late_replies(s: Scenario) -> None:
    """One follower acknowledges entries that are then overwritten, and their leader is elected
    again.

    In half of the runs, the acknowledgements arrive only then.
    """
    load = Workload(s)
    load.agree(1)
    leader = load.elected()
    friend, witness, *rest = s.others(leader)
    s.isolate(leader, friend)
    s.cluster.link(friend, leader, one_way=True, clog=s.cluster.seed % 2 == 0)
    s.cluster.link(leader, friend, one_way=True, latency=0.005)
    load.burst(leader, 12)
    s.cluster.partition({leader}, {friend})
    load.agree(1, leader, friend)
    s.isolate(friend)
    load.agree(1, friend)
    voters = s.others(s.leader(friend), among=[witness, *rest])[:2]
    # only the old leader reaches a majority
    s.cluster.partition(*({leader, voter} for voter in voters))
    s.wait_until(lambda: s.leader() == leader, ELECTION)
    witness = voters[0]
    s.isolate(leader, witness, friend)
    s.cluster.link(friend, leader, one_way=True, clog=False)
    s.wait(0.001)
    s.isolate(leader, witness)
    load.burst(leader, 2, 0.1)
    s.repair()
    load.agree(1)


@scenario
def adversary(s: Scenario) -> None:
    load = Workload(s)
    clients = s.spawn(load.client())
    s.attack(MODEL, s.random.choice([2.0, 4.0]))
    s.stop(clients)
    load.agree(1)


def messages_per_command(trace: Trace) -> float:
    """The messages that the busiest server sends for each command and follower, until the last
    command is applied.
    """
    past = Past.of(trace)
    applied = [step for step in past.steps() if step.changed.get("applied")]
    if not past.calls or not applied:
        return math.inf
    sent = [
        one
        for one in past.sent(since=past.calls[0].time)
        if one.time <= applied[-1].time and one.receiver in past.nodes
    ]
    busiest = max(sum(one.sender == id for one in sent) for id in past.nodes)
    return busiest / max(len(step.after["applied"]) for step in applied) / (len(past.nodes) - 1)


SAFETY = (
    shows_attributes({"role": str, "term": int, "log": list, "commit_index": int, "applied": list}),
    rules.well_formed,
    *election.SAFETY,
    rules.rejects_stale_leaders,
    rules.election_restriction,
    invariants.leader_append_only,
    invariants.log_matching,
    rules.acknowledgements,
    rules.commit_rule,
    invariants.leader_completeness,
    invariants.committed_entries_stay,
    rules.applies_in_order,
    rules.proposals,
    invariants.leader_within(ELECTION),
    election.election_timeout,
)
RULES = (*SAFETY, rules.applied_within(SOON))
CHEAP = (
    election.few_heartbeats,
    traffic_limit(TRAFFIC, hint="Does a message carry entries that the follower already has?"),
)
COST = Measure("messages per command per follower", "messages", messages_per_command, 2.2, 1.5, 4.0)

exercise = Exercise(
    "Log replication with Raft",
    ("Raft",),
    (
        Part(
            "quiet",
            "Every server applies every command, with few messages",
            2,
            quiet,
            (*RULES, *CHEAP),
            measure=COST,
        ),
        Part(
            "elections",
            "Elections work as in the previous lab",
            1,
            elections,
            (*RULES, election.few_heartbeats),
            defended=False,
            runs=16,
        ),
        Part(
            "followers",
            "Followers crash and restart; without a majority, nothing is committed",
            1,
            followers,
            RULES,
            size=3,
        ),
        Part("leaders", "Leaders crash, and no committed entry is lost", 2, leaders, RULES),
        Part(
            "comeback", "A partitioned leader returns with uncommitted entries", 2, comeback, RULES
        ),
        Part(
            "repair",
            "A badly diverged log is repaired in a few round trips",
            2,
            repair,
            (*RULES, rules.fast_repair),
        ),
        Part("restarts", "All servers restart, and nothing is lost", 2, restarts, RULES),
        Part(
            "figure 8",
            "An entry from an earlier term is not committed by counting replicas",
            2,
            figure_8,
            RULES,
        ),
        Part(
            "late replies",
            "Acknowledgements from an earlier term do not count",
            1,
            late_replies,
            RULES,
        ),
        Adversary(
            5, MODEL, adversary, (*SAFETY, rules.applied_within(CATCH_UP)), runs=500, strict_runs=25
        ),
    ),
)
