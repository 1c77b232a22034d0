"""Checks for the Raft log replication lab (Ongaro and Ousterhout 2014, sections 5.3 and 5.4, and Figure 2)."""

from __future__ import annotations

import random
from collections.abc import Callable
from functools import partial
from typing import Any

from labkit import Cluster
from labkit.authoring import WIDTH, Exercise, Measure, Part, Property, request
from labkit.protocols.raft.invariants import (
    committed_entries_stay,
    elected_by_majority,
    election_safety,
    leader_completeness,
    leader_within,
    log_matching,
    one_vote_per_term,
    terms_only_grow,
)

from ..raft_election.rules import steps_down, waits_for_the_leader
from . import rules

STABLE = 3.0  # seconds to elect a leader: a bare majority with an old log in it may need ten tries
PATIENCE = 0.4  # seconds, after which a customer proposes another command
STEP = 0.01  # seconds between two looks


class Workload:
    """They propose commands to whoever leads, one after the other, and look who applies them."""

    def __init__(self, cluster: Cluster, part: str):
        self.cluster, self.rng = cluster, random.Random(f"{part}/{cluster.seed}")
        self.number, self._read = 0, 0
        self.shown: dict[str, dict[str, Any]] = {}  # running server: its public attributes

    def look(self) -> None:
        """Read on in the trace, from where it was left."""
        for first, values in self.cluster.trace.raw(self._read):
            for place in range(max(0, self._read - first) * WIDTH, len(values), WIDTH):
                kind, node = values[place + 1 : place + 3]
                if kind == "state":
                    self.shown[node] = {**self.shown.get(node, {}), **values[place + 6]}
                elif kind in ("start", "crash"):
                    self.shown.pop(node, None)
        self._read = len(self.cluster.trace)

    def leader(self, *others: str | None) -> str | None:
        """Who leads in the highest term, as the servers say; not one of these."""
        self.look()
        leaders = [(state.get("term"), id) for id, state in self.shown.items() if state.get("role") == "leader"]
        numbered = [(term, id) for term, id in leaders if isinstance(term, int) and id not in others]
        return max(numbered)[1] if numbered else None

    def elected(self, *others: str | None) -> str:
        """Wait until somebody leads who is none of these. If nobody does, name somebody: the rules will tell."""
        end = self.cluster.now + STABLE
        while not (leader := self.leader(*others)) and self.cluster.now < end:
            self.wait(STEP)
        return leader or next(id for id in self.cluster.ids if id not in others)

    def wait(self, seconds: float) -> None:
        self.cluster.advance(self.cluster.now + seconds)

    def propose(self, server: str) -> str:
        """Somebody proposes a command to a server."""
        self.number += 1
        command = f"x{self.number}"
        client = self.cluster.client(f"c{self.number % 20 + 1}")
        if not client.operations or client.operations[-1].outcome != "pending":
            client.invoke(server, request(self.cluster, "Propose", command=command), timeout=0.2)
        return command

    def has_applied(self, server: str, command: str) -> bool:
        applied = self.shown.get(server, {}).get("applied")
        return isinstance(applied, list) and any(command in one for one in applied[-20:] if isinstance(one, list))

    def agree(self, commands: int = 1, *, without: tuple[str | None, ...] = ()) -> None:
        """Let all running servers but these apply so many commands, one after the other; or wait in vain."""
        for _ in range(commands):
            command, due, end = "", 0.0, self.cluster.now + STABLE + 0.1
            while self.cluster.now < end:
                leader = self.leader(*without)
                if self.cluster.now >= due and leader is not None:
                    command, due = self.propose(leader), self.cluster.now + PATIENCE
                self.wait(STEP)
                self.look()
                if command and all(self.has_applied(id, command) for id in self.shown if id not in without):
                    break

    def others(self, *servers: str | None) -> list[str]:
        """All servers but these, in an order of their own."""
        left = [id for id in self.cluster.ids if id not in servers]
        return self.rng.sample(left, len(left))

    def back(self) -> None:
        """Everything is repaired, and everybody there."""
        self.cluster.heal()
        self.cluster.link(latency=None, loss=0.0, duplicate=0.0, reorder=0.0)
        for id in self.cluster.ids:
            if not self.cluster.up(id):
                self.cluster.restart(id)


def quiet(cluster: Cluster) -> None:
    """Nothing goes wrong. Commands come one after the other, and sometimes two at once; and then none any more."""
    workload = Workload(cluster, "quiet")
    workload.elected()
    workload.wait(0.1)
    for _ in range(4):
        workload.agree(2)
        workload.propose(workload.others(workload.leader())[0])  # which doesn't lead
        for _ in range(2):
            workload.propose(workload.elected())
            workload.wait(0.01)
    workload.wait(1.2)


def followers(cluster: Cluster) -> None:
    """Two followers of three servers crash, so that the leader has no majority; then they come back."""
    workload = Workload(cluster, "followers")
    leader = workload.elected()
    workload.agree(2)
    first, second = workload.others(leader)
    cluster.crash(first)
    workload.agree(2)
    cluster.crash(second)
    for _ in range(2):
        workload.propose(leader)
        workload.wait(0.3)
    cluster.restart(second)
    workload.agree(2)
    cluster.restart(first)
    workload.agree(2)


def leaders(cluster: Cluster) -> None:
    """The leader crashes at work, for good, and so does the next one. Each time somebody has just missed something."""
    workload = Workload(cluster, "leaders")
    workload.elected()
    for _ in range(2):
        workload.agree(2)
        leader = workload.elected()
        late = next((id for id in workload.others(leader) if cluster.up(id)), leader)
        cluster.partition({late})
        workload.agree(1, without=(late,))
        for _ in range(workload.rng.randint(0, 2)):
            workload.propose(leader)
            workload.wait(workload.rng.uniform(0, 0.03))
        workload.wait(workload.rng.choice([0.0, 0.3]))
        cluster.crash(leader)
        cluster.heal()
        workload.elected(leader)
    workload.agree(3)


def comeback(cluster: Cluster) -> None:
    """A leader is cut off with a friend, and takes more commands than the others agree on meanwhile. Then both are
    back, the friend after some elections of its own; and the next leader is cut off."""
    workload = Workload(cluster, "comeback")
    for _ in range(2):
        leader = workload.elected()
        workload.agree(1)
        friend = workload.others(leader)[0]
        cluster.partition({leader, friend})
        for _ in range(workload.rng.randint(3, 6)):
            workload.propose(leader)
            workload.wait(0.01)
        workload.elected(leader, friend)
        workload.agree(workload.rng.randint(0, 2), without=(leader, friend))
        if workload.rng.random() < 0.7:
            cluster.partition({leader}, {friend})
            workload.wait(workload.rng.uniform(0.4, 0.8))
        cluster.heal()
        workload.wait(0.1)
        workload.agree(2)


def repair(cluster: Cluster) -> None:
    """Two servers have many entries of a leader that was cut off, where the others have agreed on as many."""
    workload = Workload(cluster, "repair")
    leader = workload.elected()
    workload.agree(2)
    friend = workload.others(leader)[0]
    cluster.partition({leader, friend})
    _many(workload, leader)
    second = workload.elected(leader, friend)
    _many(workload, second)
    cluster.partition({second})  # the new leader goes on alone, too,
    _many(workload, second, 5)
    third = workload.elected(leader, friend, second)
    cluster.partition({third, leader, friend})  # and the next one has nobody but those two
    workload.wait(0.7)
    cluster.heal()
    workload.agree(2)


def _many(workload: Workload, leader: str, commands: int = 20) -> None:
    for _ in range(commands):
        workload.propose(leader)
        workload.wait(0.01)


def restarts(cluster: Cluster) -> None:
    """Everybody restarts, at once or one after the other, in the middle of work."""
    workload = Workload(cluster, "restarts")
    workload.elected()
    for _ in range(3):
        workload.agree(2)
        for _ in range(workload.rng.randint(0, 2)):
            workload.propose(workload.elected())
            workload.wait(workload.rng.uniform(0, 0.04))
        pause = workload.rng.choice([0.0, 0.0, 0.05])
        for id in workload.others():
            cluster.restart(id)
            workload.wait(pause)
    workload.agree(2)


def figure_8(cluster: Cluster) -> None:
    """The schedule of Figure 8: a leader's entry reaches one other server; the leader is back, and copies it to a
    majority; and then the one that has another entry there comes back."""
    workload = Workload(cluster, "figure 8")
    workload.agree(1)
    for _ in range(2):
        first = workload.elected()
        second, third, fourth, fifth = workload.others(first)
        cluster.partition({first, second})
        workload.propose(first)
        workload.wait(0.06)
        other = workload.elected(first, second)
        cluster.partition({other})
        workload.propose(other)
        workload.wait(0.03)
        rest = [id for id in (third, fourth, fifth) if id != other]
        cluster.partition({first, second, rest[0]})
        workload.elected(other)
        workload.wait(workload.rng.uniform(0.02, 0.12))
        cluster.partition({other, *rest})
        workload.elected(first, second)
        workload.wait(0.1)
        cluster.heal()
        workload.agree(1)
    _churn(workload, 1.2, {"loss": 0.1, "reorder": 0.2})


def churn(cluster: Cluster) -> None:
    """Servers crash, are cut off and come back, leaders above all, while messages get lost, doubled and overtaken. In
    between, there is work to do, at a time that nobody knows: so it doesn't help to wait for better times."""
    workload = Workload(cluster, "churn")
    workload.elected()
    links: list[dict[str, Any]] = [{}, {"loss": 0.1}, {"loss": 0.2, "duplicate": 0.2}, {"latency": (0.005, 0.15)}]
    first = workload.rng.uniform(0.7, 1.8)
    for seconds in (first, 2.5 - first):
        _churn(workload, seconds, workload.rng.choice(links))


def _churn(workload: Workload, seconds: float, links: dict[str, Any]) -> None:
    """For so many seconds, everything goes wrong; then nothing any more, and all agree."""
    cluster, rng = workload.cluster, workload.rng
    cluster.link(**links)
    end, inject = cluster.now + seconds, cluster.now + 0.3
    while cluster.now < end:
        if rng.random() < 0.3:
            workload.propose(workload.leader() or rng.choice(cluster.ids))
        if cluster.now >= inject:
            inject = cluster.now + rng.uniform(0.05, 0.4)
            _inject(workload)
        workload.wait(0.02)
    workload.back()
    workload.agree(2)


def _inject(workload: Workload) -> None:
    cluster, rng = workload.cluster, workload.rng
    victim = rng.choice([workload.leader(), *cluster.ids]) or cluster.ids[0]
    injections: list[Callable[[], Any]] = [
        lambda: cluster.crash(victim),
        lambda: cluster.restart(victim),
        lambda: cluster.restart(rng.choice(cluster.ids)),
        lambda: cluster.partition({victim, *rng.sample(cluster.ids, rng.randint(0, 1))}),
        cluster.heal,
    ]
    rng.choice(injections)()


STATE = (rules.shows_its_state,)
ELECTIONS = (election_safety, one_vote_per_term, elected_by_majority, terms_only_grow, steps_down, waits_for_the_leader)
BASIC = (
    *STATE,
    *map(
        rules.if_shown,
        (
            rules.promises_what_it_does,
            rules.leaders_only_append,
            rules.checks_what_comes_before,
            rules.keeps_what_fits,
            rules.confirms_what_is_the_same,
            rules.commit_index_grows,
            rules.commits_by_majority,
            rules.applies_in_order,
        ),
    ),
    *ELECTIONS,
)
VOTES = (*STATE, rules.if_shown(rules.votes_for_complete_logs), *BASIC[1:])
DISKS = (*STATE, rules.if_shown(rules.remembers_its_log), *VOTES[1:])
HARM = (log_matching, leader_completeness, committed_entries_stay)
PROGRESS: tuple[Property, ...] = (
    rules.if_shown(rules.leaders_take_commands),
    rules.clients_make_progress,
    partial(leader_within, seconds=STABLE),
    rules.if_shown(rules.applied_everywhere),
)
CHEAP = (rules.if_shown(rules.each_entry_once), rules.few_when_idle)
ALL = (*DISKS, rules.if_shown(rules.counts_only_its_own_term), *HARM, *PROGRESS)
COST = Measure("messages for each command and follower", "messages", rules.messages_per_command, 2.36, 1.5, 4.0)

exercise = Exercise(
    "A log that survives", ("Raft",),
    (
        Part("quiet", "Everybody applies every command, at about one message each", 2, quiet,
             (*BASIC, *CHEAP, *PROGRESS), measure=COST),
        Part("followers", "Followers fail and come back; without a majority, nothing is final", 2, followers,
             (*BASIC, *PROGRESS), size=3),
        Part("leaders", "Leaders fail, and nothing that was final is lost", 2, leaders, (*VOTES, *HARM, *PROGRESS)),
        Part("comeback", "A leader that was cut off comes back with entries of its own", 3, comeback,
             (*VOTES, *HARM, *PROGRESS)),
        Part("repair", "A log that has gone badly astray is repaired in a few round trips", 2, repair,
             (*VOTES, rules.repaired_quickly, *HARM, *PROGRESS)),
        Part("restarts", "Everybody restarts, and nothing is forgotten", 2, restarts, (*DISKS, *HARM, *PROGRESS)),
        Part("figure 8", "An entry of an old term isn't final just because a majority has it", 3, figure_8, ALL),
        Part("churn", "Whatever happens, all apply the same", 4, churn, ALL),
    ),
)  # fmt: skip
