"""The animations of the unit "Raft: compaction, membership and reads"."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import (
    Element,
    Focus,
    Item,
    NarratedStep,
    Records,
    SendRecord,
    Tag,
    Tally,
    join_names,
)

# A tint for the old and for the new configuration, by its size.
TINTS = {3: "tint1", 5: "tint2"}
SCHEDULE_START = 0.5  # n1 has been elected, and the learner's schedule begins


def five(cluster: Cluster) -> Replay:
    """The old and the new configuration each have a majority."""

    def caption_new_members(step: NarratedStep) -> str | None:
        if cluster.trace.at(step.time).state[step.node]["role"] != "leader":
            return None
        size = len(step.changed["members"][-1])
        return f"{step.node} switches to a configuration of {size} servers."

    def caption_election(step: NarratedStep) -> str | None:
        if step.changed["role"] != "leader":
            return None
        size = len(cluster.trace.at(step.time).state[step.node]["members"][-1])
        return f"{step.node} is elected by a majority of its {size} members."

    changes = cluster.trace.select("state", node="n1")
    switch_time = max(event.time for event in changes if "members" in event.data)

    def tag(flight: SendRecord) -> Tag | None:
        if flight.name == "ChangeMembers":
            return Tag("add n4, n5")
        # The endless retries to the servers that are cut off stay without a tag.
        is_to_newcomer = flight.receiver in ("n4", "n5") and flight.time > switch_time
        if flight.message.get("entries") and (flight.time == switch_time or is_to_newcomer):
            return Tag("5 members", colour=TINTS[5])
        return _tag_request_or_vote(flight)

    leaders = [id for id, node in cluster.nodes.items() if node.role == "leader"]
    if len(leaders) == 2:
        outcome = f"{join_names(leaders)} are both leaders."
    else:
        outcome = f"{join_names(leaders) or 'No server'} leads."
    return Replay(
        cluster,
        title="Can two join at once?",
        columns=("c1 n1 n4 n5", "n2 n3"),
        draw=_draw_configuration,
        messages=tag,
        outcome=outcome,
        says={
            "add": "Two new servers start.",
            "members": caption_new_members,
            "role": caption_election,
        },
        start=next(cluster.trace.select("add")).time,
    )


def _draw_configuration(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw how many members a server believes in, and a leader's quorum among them."""
    members = state["members"][-1] if state.get("members") else []
    if node not in members or len(members) not in TINTS:
        return []
    size = len(members)
    elements: list[Element] = [Records([Item(f"{size} members", colour=TINTS[size])])]
    if state["role"] == "leader":
        supporters = [member for member in members if member in _supporters(node, state)]
        elements.append(Tally(supporters, needed=size // 2 + 1, out_of=size, title="quorum"))
    return elements


def _supporters(leader: str, state: Mapping[str, Any]) -> set[str]:
    """Return the servers that have a leader's whole log, or its voters until any has replied."""
    match_index = state["match_index"]
    if not any(match_index.values()):
        return set(state["votes"])
    return {leader} | {peer for peer, index in match_index.items() if index == len(state["log"])}


def _draw_members(node: str, state: Mapping[str, Any]) -> list[Element]:
    if not state.get("members"):
        return []
    members = state["members"][-1]
    items = [Item(member, colour=TINTS.get(len(members))) for member in members]
    return [Records(items, title="members")]


def _tag_request_or_vote(flight: SendRecord) -> Tag | None:
    message = flight.message
    if flight.name == "AddServer":
        return Tag(f"add {message['server']}")
    if flight.name == "RemoveServer":
        return Tag(f"remove {message['server']}")
    if flight.name == "Put":
        return Tag(f"price {message['value']}")
    if flight.name == "Done":
        return Tag("done")
    return Tag("vote") if flight.name == "Vote" and message["granted"] else None


def _caption_change(step: NarratedStep) -> str | None:
    if step.message.get("$") == "AppendEntries":  # a follower only copies its leader's change
        return None
    return f"{step.node} changes the members to {join_names(step.changed['members'][-1])}."


def _caption_leader(step: NarratedStep) -> str | None:
    if step.changed["role"] != "leader":
        return None
    return f"{step.node} is elected leader of term {step.message['term']}."


TWO_CHANGES = Focus(
    title="Is one server at a time safe?",
    draw=_draw_members,
    messages=_tag_request_or_vote,
    says={"members": _caption_change, "role": _caption_leader},
    start=SCHEDULE_START,
)
