"""The opening of the unit "Raft: log replication": a leader that says "saved" too early."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from labkit import Cluster
from labkit.authoring import Attempt, Challenge, Goal, Highlight, Loss
from labkit.view.director import Element, Focus, NarratedStep, Records, SendRecord, Tag, join_names

from .animations import caption_leader, guest_records, label_role, tag_write
from .whole_logs import Done, Write

QUORUM = 3
GUESTS = ("Tom", "Rosa")
LATENCY = 0.01
# Rosa is typed this long after the election. The replies to a heartbeat have just arrived, so they
# cannot be taken for copies of her, and a prompt reply reaches Ann before the next heartbeat.
TYPING_DELAY = 0.22
HEAD_START = LATENCY / 5  # The game begins when the name has visibly left Ann.


def leaders(cluster: Cluster) -> list[str]:
    """Return the running servers that believe that they lead."""
    return [id for id, node in cluster.nodes.items() if node.role == "leader"]


def guest_list(find: Callable[[str], Any]) -> Cluster:
    """Return five servers that all have Tom, while Rosa is on her way to the leader."""
    cluster = Cluster(find("Quick"), size=5, seed=7, latency=LATENCY)
    cluster.run(until=leaders)
    (leader,) = leaders(cluster)
    ann = cluster.client("ann")
    ann.invoke(leader, Write(command="Tom"), timeout=TYPING_DELAY - LATENCY)
    cluster.run(TYPING_DELAY)
    ann.invoke(leader, Write(command="Rosa"), timeout=None)
    cluster.run(HEAD_START)
    return cluster


def _servers_without_rosa(cluster: Cluster) -> list[str]:
    return [
        id
        for id, node in cluster.nodes.items()
        if all(entry.command != "Rosa" for entry in node.log)
    ]


def rosa_is_gone(cluster: Cluster) -> str | None:
    write = cluster.history[-1]
    for leader in leaders(cluster):
        if write.outcome == "ok" and leader in _servers_without_rosa(cluster):
            return (
                f"{leader} now leads, and has never heard of Rosa. When {write.to} said “saved”, "
                "the name was on no other disk."
            )
    return None


def _highlight_rosa(cluster: Cluster) -> list[Highlight]:
    ignorant_leaders = [id for id in leaders(cluster) if id in _servers_without_rosa(cluster)]
    gaps = [Highlight(id, "Rosa", is_lost=True) for id in ignorant_leaders]
    return [Highlight("ann", "Rosa"), *gaps]


def _find_loss(cluster: Cluster) -> Loss | None:
    write = cluster.history[-1]
    sends = cluster.trace.select("send", node=write.to)
    has_replied = any(isinstance(send.data, Done) and send.time > write.invoked for send in sends)
    if len(cluster.nodes) < QUORUM:
        reason = "Fewer than three servers are left, so they cannot elect a leader."
    elif not cluster.up(write.to) and not has_replied:
        reason = f"{write.to} crashed before it said “saved”, so Ann was promised nothing."
    elif not _servers_without_rosa(cluster):
        reason = f"{write.to} has sent its log, and every running server has Rosa now."
    else:
        return None
    return Loss(reason, rewind_to=write.invoked + HEAD_START)


def describe_rosa(cluster: Cluster) -> str:
    verb = "has been" if cluster.history[-1].outcome == "ok" else "has not been"
    holders = [id for id in cluster.nodes if id not in _servers_without_rosa(cluster)]
    copies = f"Of the running servers, it is on {join_names(holders) if holders else 'none'}."
    leadership = "" if leaders(cluster) else " No server leads."
    return f"Ann {verb} told that Rosa's name is saved. {copies}{leadership}"


def _prompt(cluster: Cluster) -> str | None:
    write = cluster.history[-1]
    if not cluster.up(write.to):
        return None
    if write.outcome == "ok":
        return "Ann has been told that Rosa is saved."
    return f"Ann has typed Rosa, and waits for the reply of {write.to}."


def _crash_after_the_reply(attempt: Attempt) -> None:
    attempt.next_turn()
    attempt.say("Ann has her reply, and only the leader has Rosa. Crash it.")
    attempt.crash(attempt.cluster.history[-1].to)
    attempt.finish()


def _replicate(attempt: Attempt) -> None:
    attempt.run(until=lambda cluster: not _servers_without_rosa(cluster))
    attempt.run(2 * LATENCY)


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if "log" in state:
        return [guest_records(state["log"], capacity=len(GUESTS))]
    if node != "ann":
        return []
    # A reply does not name its guest, but Tom's comes before Ann types Rosa.
    return [Records(GUESTS[: len(state["replies"])], title="told “saved”", capacity=len(GUESTS))]


def _tag(flight: SendRecord) -> Tag | None:
    if flight.name == "Vote" and flight.message["granted"]:
        return Tag("vote")
    return Tag("log") if flight.name == "AppendEntries" else tag_write(flight)


def _caption_copy(step: NarratedStep) -> str:
    return f"The followers store the log up to {step.changed['log'][-1]['command']}."


OPENING = Challenge(
    name="uninvite Rosa",
    cluster=guest_list,
    goals=(
        Goal(
            "Let Ann be told that Rosa is saved, and then get a leader elected without Rosa.",
            reached=rosa_is_gone,
            hint="Which servers have Rosa at the moment when Ann is told “saved”?",
            solution=_crash_after_the_reply,
            highlights=_highlight_rosa,
            turn=_prompt,
            is_lost=lambda cluster: _find_loss(cluster) is not None,
            why_lost=lambda cluster: _find_loss(cluster) or "No new leader has been elected.",
        ),
    ),
    controls=("crash",),
    focus=Focus(
        title="Does “saved” mean safe?",
        watch=label_role,
        draw=_draw,
        messages=_tag,
        says={
            "Write": "{node} appends {command} to its log.",
            "role": caption_leader,
            "log": _caption_copy,
            "drop": "",
        },
    ),
    horizon=3.0,
    preview=_replicate,
)
