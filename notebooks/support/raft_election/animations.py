"""The animations of the unit "Raft: leader election", and how the unit draws a server.

Each animation is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import (
    Countdown,
    Element,
    Focus,
    Label,
    NarratedStep,
    SendRecord,
    Tag,
    Tally,
    duration,
    join_names,
)

SERVERS = 5
MAJORITY = 3
NIGHT_START = 0.5  # the first election is over
ROLE_COLOURS = {"leader": "blue", "candidate": "amber"}


def mornings(cluster: Cluster) -> Replay:
    """A second timer expires while the first leader's announcement is in flight."""
    return Replay(
        cluster,
        title=MORNING.title,
        ring=True,
        watch=MORNING.watch,
        draw=MORNING.draw,
        messages=MORNING.messages,
        says=MORNING.says,
        start=_just_before_first_timer(cluster),
        outcome=_describe_leaders,
    )


def stuck(cluster: Cluster) -> Replay:
    """A split vote."""
    votes = [node.voted_for for node in cluster.nodes.values() if node.voted_for]
    vote_summary = ", ".join(
        f"{votes.count(candidate)} for {candidate}" for candidate in sorted(set(votes))
    )
    return Replay(
        cluster,
        title="Does a vote always elect a leader?",
        ring=True,
        watch=MORNING.watch,
        draw=MORNING.draw,
        messages=MORNING.messages,
        says=MORNING.says,
        start=_just_before_first_timer(cluster),
        outcome=(_describe_leaders(cluster), f"Votes: {vote_summary}. A majority is {MAJORITY}."),
    )


def kill(cluster: Cluster) -> Replay:
    """The election after the leader's crash."""
    crash_time = next(cluster.trace.select("crash")).time
    election_time = max(
        event.time for event in cluster.trace.select("state") if event.data.get("role") == "leader"
    )
    outcome = (
        _describe_leaders(cluster),
        f"The cluster had no leader for {duration(election_time - crash_time)}.",
    )
    return Replay(
        cluster,
        title="How long is the cluster without a leader?",
        ring=True,
        watch=RAFT.watch,
        draw=RAFT.draw,
        messages=RAFT.messages,
        says=RAFT.says,
        start=crash_time - 0.01,
        outcome=outcome,
    )


def _label_role(node: str, state: Mapping[str, Any]) -> Label:
    if state["role"] == "waiting" and state.get("voted_for"):
        return f"voted {state['voted_for']}", None
    return state["role"], ROLE_COLOURS.get(state["role"])


def _draw_timeout_or_votes(node: str, state: Mapping[str, Any]) -> list[Element]:
    if state["role"] == "waiting":
        return [] if state.get("voted_for") else [Countdown("timeout")]
    if "votes" in state:
        return [Tally(sorted(state["votes"]), needed=MAJORITY, out_of=SERVERS)]
    return []


def _tag_claim_or_vote(flight: SendRecord) -> Tag | None:
    return {"ILead": Tag("I lead", colour="blue"), "Vote": Tag("vote")}.get(flight.name)


def _caption_vote(step: NarratedStep) -> str:
    candidate = step.changed["voted_for"]
    if candidate == step.node:
        return f"{step.node} becomes a candidate."
    return f"{step.node} votes for {candidate}."


def _caption_leader(step: NarratedStep) -> str | None:
    if step.changed["role"] != "leader":
        return None
    if step.kind == "timer":
        return f"{step.node}'s timeout expires. It declares itself leader."
    return f"{step.node} counts its votes, and becomes leader."


# For `Hasty`, and for the `Voter` that repairs it.
MORNING = Focus(
    title="Is the first to speak the only leader?",
    ring=True,
    watch=_label_role,
    draw=_draw_timeout_or_votes,
    messages=_tag_claim_or_vote,
    says={"voted_for": _caption_vote, "role": _caption_leader},
)


def _draw_raft_server(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw the votes of a candidate or a leader. The ring around a server shows its timeout."""
    if state["role"] == "follower":
        return []
    needed = state.get("votes_needed", MAJORITY)
    return [Tally(sorted(state["votes"]), needed, out_of=SERVERS)]


def _tag_election(flight: SendRecord) -> Tag | None:
    if flight.name == "RequestVote":
        return Tag("vote?", colour="amber")
    is_granted = flight.name == "Vote" and flight.message["granted"]
    return Tag("vote") if is_granted else None


def _caption_role(step: NarratedStep) -> str | None:
    role = step.changed["role"]
    if role == "leader":
        return f"{step.node} has enough votes, and leads term {step.message['term']}."
    if role == "candidate":
        return f"{step.node} times out, and stands for term {step.changed['term']}."
    if step.before["role"] != "leader":
        return None
    if "term" not in step.changed:  # only with quorums that need not overlap
        return f"{step.node} hears from a rival in its term, and steps down."
    return f"{step.node} learns of term {step.changed['term']}, and steps down."


RAFT = Focus(
    title="Can two servers lead at once?",
    ring=True,
    watch=_label_role,
    draw=_draw_raft_server,
    messages=_tag_election,
    says={"role": _caption_role},
)

NIGHT = replace(
    RAFT,
    title="What if a server forgets its vote?",
    says={**RAFT.says, "crash": "", "start": "{node} restarts with an empty disk."},
    start=NIGHT_START,
)


def _just_before_first_timer(cluster: Cluster) -> float:
    return next(cluster.trace.select("timer")).time - 0.03


def _describe_leaders(cluster: Cluster) -> str:
    leaders = [id for id, node in cluster.nodes.items() if node.role == "leader"]
    if len(leaders) > 1:
        return f"{join_names(leaders)} are leaders at the same time."
    return f"{leaders[0]} is the only leader." if leaders else "No server is the leader."
