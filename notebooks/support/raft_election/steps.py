"""Checks for the tasks of the unit "Raft: leader election".

The tasks: voting once, and a counterexample for votes that are not durable.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import (
    Envelope,
    Part,
    Past,
    Repair,
    Rule,
    Scenario,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    describe_step,
)
from labkit.protocols.raft import RaftElection
from labkit.protocols.raft.invariants import election_safety
from labkit.view.director import join_names

from .animations import NIGHT, NIGHT_START
from .challenges import describe_vote

# The kind of each run. The calm ones come first, because their counterexamples are simpler.
MORNINGS = ("calm",) * 40 + ("faulty",) * 30 + ("rivals",) * 35
MAJORITY = 3  # of five
WEEK = 7 * 24 * 3600.0  # seconds; outlasts a vote or a candidacy that expires
RIVALS_LATENCIES = (0.01, 0.03, 0.5, WEEK)  # seconds; safety must not depend on them


def morning(s: Scenario) -> None:
    """Five servers are switched on. Some mornings bring a partition, a cut link and a crash."""
    cluster = s.cluster
    kind = s.draw(kind=MORNINGS)
    if kind == "rivals":
        _slow_rivals(s)
    elif kind == "faulty":
        servers = list(cluster.ids)
        cluster.partition(s.random.sample(servers, s.random.randint(1, MAJORITY - 1)))
        cluster.link(*s.random.sample(servers, 2), cut=True)
        s.wait(0.15, up_to=0.3)  # while the timeouts expire
        cluster.crash(s.random.choice(servers))
    cluster.run(0.6)


def _slow_rivals(s: Scenario) -> None:
    """Up to three servers stand at once, and some of their requests and votes are very slow."""
    rivals = s.others()[: s.random.randint(1, 3)]
    for rival in rivals:
        s.cluster.link(rival, None, one_way=True, latency=s.random.choice(RIVALS_LATENCIES))
    for voter in s.others(*rivals):
        s.cluster.link(voter, None, one_way=True, latency=s.random.choice(RIVALS_LATENCIES))
    s.wait(0.01)
    for rival in rivals:
        s.cluster.expire_timer(rival)
    s.wait(1.5)
    for _ in ("requests", "votes"):  # The servers wake up shortly before the slowest ones arrive.
        s.pause(*s.nodes(), seconds=WEEK - 2.0)
        s.wait(2.0)


def voters(past: Past, node: str) -> set[str]:
    """Return the node itself, and the servers whose Vote it has received."""
    return {node, *(vote.sender for vote in past.received(node, "Vote"))}


at_most_one_leader = Rule(
    "Election Safety", "A leader has the votes of a majority, so there is at most one."
)


@at_most_one_leader.on_change("role")
def _second_leader(past: Past, step: Step) -> Violation | None:
    if step.after["role"] != "leader":
        return None
    node = step.node
    votes = voters(past, step.node)
    hint = "How many votes does a leader need?"
    evidence = [cite(step, f"{describe_step(step)}, and becomes leader", attribute="role")]
    first_leader = past.memory.setdefault("leader", node)
    if first_leader == node:
        if len(votes) >= MAJORITY:
            return None
        text = (
            f"{node} became leader with only {len(votes)} of 5 votes, so the others could elect a "
            "second leader"
        )
        return Violation(text, [node], hint, "no-majority", evidence=evidence)

    leaders = [first_leader, node]
    text = f"{first_leader} and {node} are both leaders"
    double_voters = votes & voters(past, first_leader)
    evidence.append(past.cite(first_leader, "role", f"{first_leader} becomes leader"))
    if double_voters:
        evidence += [
            cite(vote.step, f"{vote.sender} votes for {vote.receiver}")
            for vote in past.sent(min(double_voters), "Vote")
            if vote.step and vote.receiver in leaders
        ]
        if min(double_voters) in leaders:
            evidence += [
                cite(request.step, f"{request.sender} votes for itself, and asks for votes")
                for request in past.sent(min(double_voters), "RequestVote")[:1]
                if request.step
            ]
        hint = "A server has one vote. What must it remember once it has cast it?"
        return Violation(
            f"{text}: {min(double_voters)} voted for both",
            leaders,
            hint=hint,
            diagnosis="voted-twice",
            evidence=evidence,
        )
    return Violation(text, leaders, hint, "no-majority", evidence=evidence)


somebody_leads = Rule(
    "Progress", "Servers vote, and a candidate with a majority becomes leader.", "liveness"
)


def _unanswered_request(past: Past, node: str) -> Envelope | None:
    """Return a request that found a server's vote unused, if the server has never sent a Vote."""
    requests = past.received(node, "RequestVote")
    own_requests = past.sent(node, "RequestVote")
    if not requests or past.sent(node, "Vote"):
        return None
    has_stood = own_requests and own_requests[0].time <= (requests[0].delivered or 0.0)
    return None if has_stood else requests[0]


@somebody_leads.on_end
def _no_leader(past: Past) -> Violation | None:
    if past.crashed or any(message.delivered is None for message in past.sent(kind="RequestVote")):
        return None  # A `Voter` never asks twice, so it promises no progress after a fault.
    if any(vote.delivered is None for vote in past.sent(kind="Vote")):
        return None
    candidates = sorted({request.sender for request in past.sent(kind="RequestVote")})
    if not candidates or any(step.after["role"] == "leader" for step in past.steps()):
        return None

    favourite = max(candidates, key=lambda node: len(voters(past, node)))
    other_votes = len(voters(past, favourite)) - 1
    if other_votes == 0 and any(_unanswered_request(past, node) for node in past.nodes):
        text = f"{join_names(candidates)} asked for votes, but no server replied with a Vote"
        hint = "To reply to the sender, return a message from the handler: return Vote()"
        return Violation(
            text,
            [favourite],
            hint=hint,
            diagnosis="no-votes",
            evidence=cite_stall(past, favourite, kind="RequestVote"),
        )
    if len(candidates) > 1 and other_votes + 1 < MAJORITY:
        return None  # a split vote, which correct code allows

    votes = "1 vote" if other_votes == 1 else f"{other_votes} votes"
    text = f"{favourite} got {votes} besides its own, but did not become leader"
    hint = f"Does it collect the senders in self.votes, and set self.role at {MAJORITY} votes?"
    if other_votes + 1 < MAJORITY:
        hint = "It is the only candidate. Why did the other servers not vote for it?"
    arrivals = [
        step for step in past.steps(favourite) if step.message and step.message.kind == "Vote"
    ]
    evidence = [cite(arrival, describe_step(arrival)) for arrival in reversed(arrivals)]
    return Violation(text, [favourite], hint, evidence=evidence)


@somebody_leads.on_end
def _find_wasted_vote(past: Past) -> Violation | None:
    if any(past.state[node]["role"] == "leader" for node in past.nodes):
        return None
    for node in past.up:
        if request := _unanswered_request(past, node):
            text = f"{node} had not voted, but gave {request.sender} no vote, and nobody leads"
            evidence = [
                cite(step, describe_step(step))
                for step in past.steps(node)
                if step.message == request
            ]
            return Violation(text, [node], diagnosis="withheld", evidence=evidence)
    return None


@somebody_leads.on_end
def _find_winner_that_does_not_lead(past: Past) -> Violation | None:
    for node in past.up:
        vote_count = len(voters(past, node))
        role = past.state[node]["role"]
        if vote_count >= MAJORITY and role != "leader":
            text = f"{node} has {vote_count} of 5 votes, but its role at the end is {role!r}"
            hint = f"A server with {MAJORITY} votes or more is the leader, and stays the leader"
            evidence = [past.cite(node, "role", f"{node}'s role is {role!r} from here on")]
            return Violation(text, [node], hint, "not-leading", evidence=evidence)
    return None


def report_elections(trace: Trace) -> str:
    return (
        f"In {len(MORNINGS)} runs, some with partitions and crashes, there were never two leaders."
    )


def check_night(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """Check that the learner's faults break election safety for `Forgetful`, but not for Raft."""
    trace = _run_night(find("night"), find("Forgetful"))
    violation = election_safety(trace)
    if violation is None:
        steps = Past.of(trace).steps()
        terms_with_leader = {step.after["term"] for step in steps if step.after["role"] == "leader"}
        if len(terms_with_leader) > 1:
            raise AssertionError(
                "Leaders were elected, but in different terms. A server must be asked to "
                "vote again in the same term, after it has forgotten its first vote."
            )
        raise AssertionError(
            "No second leader was elected. Followers don't start an election while they "
            "receive heartbeats, and a candidate needs the votes of a majority."
        )
    if election_safety(_run_night(find("night"), RaftElection)) is not None:
        raise AssertionError(
            "That breaks correct Raft too. Inject only faults, and don't change the servers' "
            "attributes or disks."
        )

    trace.mark(violation.seq, violation.message)
    sentence = violation.message[0].upper() + violation.message[1:]
    return (
        (
            f"{sentence}. At least one server forgot its vote and voted again. Raft survives the "
            "same faults because its votes are durable."
        ),
        trace,
    )


def _run_night(night: Callable[[Cluster], Any], program: type) -> Trace:
    """Let five servers elect a leader, and then inject the learner's faults."""
    cluster = Cluster(program, size=5, seed=7)
    cluster.run(NIGHT_START)
    night(cluster)
    cluster.run(1.0)
    return cluster.trace


STEPS = (
    StepCheck(
        "one vote each",
        ("Voter",),
        Part(
            "votes",
            "Never two leaders",
            points=1,
            scenario=morning,
            rules=(at_most_one_leader, somebody_leads),
        ),
        report_elections,
        seeds=range(len(MORNINGS)),
        repairs=Repair("first to speak", replaces={"Hasty": "Voter"}, outcome=describe_vote),
    ),
    StepCheck("a bad night", ("night",), check_night, focus=NIGHT),
)
