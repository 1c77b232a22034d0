"""Checks for the Raft election lab (Ongaro and Ousterhout 2014, section 5.2 and Figure 2)."""

from __future__ import annotations

from collections import defaultdict, deque

from labkit.authoring import (
    Adversary,
    Crashes,
    Delays,
    Duplicates,
    Envelope,
    Exercise,
    Finding,
    MessageLoss,
    NodeLoss,
    Part,
    Partitions,
    Past,
    Rule,
    Scenario,
    Step,
    SystemModel,
    scenario,
    shows_attributes,
)
from labkit.protocols.raft.invariants import (
    elected_by_majority,
    election_safety,
    leader_within,
    one_vote_per_term,
    terms_only_grow,
)

# seconds in which a leader must emerge: ten split votes in a row are too unlikely to matter
ELECTION = 3.0
SETTLED = 0.9  # seconds for which a scenario watches a leader
SILENCE = 1.0  # seconds: several election timeouts
# how many messages a leader may send to a follower in so many seconds; heartbeats are 10
MESSAGES = 15
WINDOW = 0.5

MODEL = SystemModel(
    clusters=(3, 3, 4, 5, 5),
    faults=(
        Crashes(),
        NodeLoss(at_most="minority"),
        Partitions(),
        MessageLoss(),
        Duplicates(),
        Delays(),
    ),
    asynchronous=True,
    epoch=("term", "role"),
    assumptions=(
        f"When the faults end, a connected majority must have a leader within {ELECTION:g} s.",
    ),
)

few_heartbeats = Rule(
    "Message rate",
    f"An idle leader sends a follower at most {MESSAGES} messages in {WINDOW:g} s.",
    "cost",
    memory=lambda: defaultdict(lambda: deque(maxlen=MESSAGES + 1)),
)


@few_heartbeats.on_send()
def _too_many(past: Past, message: Envelope) -> Finding | None:
    leader = past.state[message.sender]
    busy = past.calls and past.now < past.calls[-1].time + WINDOW
    if (
        busy
        or not past.stable_for
        or leader["role"] != "leader"
        or leader["log"] != past.state[message.receiver]["log"]
    ):
        return None
    times = past.memory[message.sender, message.receiver, leader["term"], past.period.since]
    times.append(past.now)
    if len(times) <= MESSAGES or past.now >= times[0] + WINDOW:
        return None
    text = (
        f"{message.sender} sent {message.receiver} {len(times)} messages within "
        f"{past.now - times[0]:.2f} s"
    )
    if message.cause is not None:
        hint = (
            f"It sent the last one on receiving {message.cause.kind}. An idle leader waits for "
            "its timer"
        )
        return Finding(text, [message.sender, message.receiver], hint, "answers-replies")
    hint = "One heartbeat every 50 ms is enough. Is a timer from an earlier term still running?"
    return Finding(text, [message.sender, message.receiver], hint, "too-frequent")


election_timeout = Rule(
    "Election timeout",
    f"A deposed leader that hears from no leader starts an election within {SILENCE:g} s.",
    "liveness",
)


@election_timeout.on_change("role")
def _steps_down(past: Past, step: Step) -> None:
    node = step.node

    def passive() -> Finding | None:
        later = [one for one in past.steps(node, step.time) if one is not step]
        if node not in past.up or any(
            one.message or one.sent or one.cause == "boot" for one in later
        ):
            return None
        text = (
            f"{node} stepped down at {step.time:.3f} s, has heard nothing since, and has not "
            "asked for votes"
        )
        return Finding(text, [node], "Did it restart its election timer?")

    if step.before["role"] == "leader" and step.cause != "boot":
        past.after(SILENCE, passive)


def settle(s: Scenario, watch: float = SETTLED) -> None:
    """Run until the majority has had one leader for `watch` seconds, or until it should have had
    one.
    """
    end = s.now + ELECTION + watch
    while s.wait_until(s.changes("role", among=_with_the_leader(s)), watch) or not s.leader():
        if s.now > end:
            return


def _with_the_leader(s: Scenario) -> list[str]:
    leader = s.leader()
    links = s.cluster.network.links
    return [id for id in s.nodes() if leader is None or not links.obstacle(leader, id)]


@scenario
def quiet(s: Scenario) -> None:
    """One of three servers is down; after a restart of all, the former leader is.

    No server can count on leading.
    """
    s.crash(s.others()[0])
    settle(s)
    leader = s.leader()
    s.restart(*s.others(leader))
    s.crash(leader)
    settle(s, ELECTION)


@scenario
def successions(s: Scenario) -> None:
    """The leader crashes, and so does its successor; then both restart."""
    for _ in range(2):
        settle(s)
        s.crash(s.leader())
    settle(s)
    s.repair()
    settle(s, ELECTION)


@scenario
def minority(s: Scenario) -> None:
    """The leader and one follower are cut off and return, so often that some server is elected
    twice.
    """
    settle(s)
    for _ in range(6):
        leader = s.leader()
        s.isolate(leader, s.others(leader)[0])
        s.wait_until(lambda leader=leader: s.leader(leader), ELECTION + 0.1)  # type: ignore[misc]
        s.wait(0.4)
        s.repair()
        s.wait(0.7)
    old = s.leader()
    s.isolate(old)
    new = s.wait_until(lambda: s.leader(old), ELECTION)
    # the old leader learns of the new term from a follower's reply, and is then alone again
    if old and new:
        s.cluster.partition(s.others(old), s.others(new))
        s.wait_until(s.changes("role", among=[old]), 0.3)
        s.isolate(old)
        s.wait(SILENCE + 0.1)
    s.repair()
    settle(s)


@scenario
def late_requests(s: Scenario) -> None:
    """Two candidates stand in one term.

    The second wins; its voters restart, and only then hear from the first.
    """
    # the second is longer than a server could refuse to vote after a restart
    for delay in (0.3, ELECTION):
        settle(s)
        s.crash(s.leader())
        s.cluster.link(latency=delay)
        request = s.wait_until(s.sends("RequestVote"), 0.5)
        s.cluster.link(latency=0.001)
        s.wait_until(s.leader, 0.5)
        s.cluster.link(latency=None)
        s.wait(0.05, 0.1)
        s.restart(*s.others(s.leader(), request and request.sender))
        s.wait(delay)
    s.crash(s.leader())
    settle(s)


@scenario
def echoes(s: Scenario) -> None:
    """Half or fewer of the servers are cut off while every message arrives twice; then votes take
    several terms.
    """
    settle(s)
    s.isolate(*s.others(s.leader())[:2])
    s.cluster.link(duplicate=1.0)
    s.wait(0.8)
    s.repair()
    s.crash(s.leader())
    s.cluster.link(latency=(0.005, 0.4))
    s.wait(2.5)
    s.repair()
    settle(s)


@scenario
def adversary(s: Scenario) -> None:
    s.attack(MODEL, s.random.choice([1.5, 3.0]))
    settle(s)


SAFETY = (terms_only_grow, one_vote_per_term, elected_by_majority, election_safety)
RULES = (
    shows_attributes({"role": str, "term": int}),
    *SAFETY,
    leader_within(ELECTION),
    election_timeout,
    few_heartbeats,
)

exercise = Exercise(
    "Leader election with Raft",
    ("Raft",),
    (
        Part(
            "quiet",
            "A fault-free cluster elects one leader and keeps it",
            1.5,
            quiet,
            RULES,
            size=3,
        ),
        Part(
            "succession",
            "When the leader crashes, the others elect another",
            1.5,
            successions,
            RULES,
        ),
        Part(
            "minority",
            "A minority elects no leader, and an old leader steps down",
            1.5,
            minority,
            RULES,
        ),
        Part("memory", "A vote survives a crash", 1.5, late_requests, RULES),
        Part("echoes", "Duplicated and late votes do not count", 1.5, echoes, RULES, runs=8),
        Adversary(2.5, MODEL, adversary, RULES, runs=1200, strict_runs=40),
    ),
)
