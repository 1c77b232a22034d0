"""The animations of the unit "Distributed databases".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Element, Item, Label, NarratedStep, Records, SendRecord, Tag

from .clocks import SNAPSHOT_TIME, SWAP_TIME
from .evenings import CLOCK_ERRORS, describe_seat
from .groups import GROUPS, OFFICES, SERVERS, Prepare, decode_command

SWAP_STEPS = ("1. return A", "2. buy B")
SWAP_COLUMNS = ("Ann", "a b", "manager")
SWAP_PICTOGRAMS = {"Ann": "user", "a b": "armchair", "manager": "clipboard-list"}


def failover(cluster: Cluster) -> Replay:
    """A vote and its lock outlive the leader that sent the vote."""
    return _replay_booking(cluster, "Does a lock survive its leader?")


def retry(cluster: Cluster) -> Replay:
    """A group changes its vote, so a second coordinator reaches another decision."""
    return _replay_booking(cluster, "Do both offices reach the same decision?")


def _replay_booking(cluster: Cluster, title: str) -> Replay:
    """Show the replicas' logs and seats from Ann's last request on."""
    *_, request = cluster.trace.select("invoke")
    changes = cluster.trace.select("state")
    sales = {(event.node, event.time) for event in changes if event.data.get("owner")}

    def tag(flight: SendRecord) -> Tag | None:
        if flight.name == "raft.Appended" and (flight.receiver, flight.due) in sales:
            return Tag("commit stored")
        if flight.name == "raft.Vote" and flight.message["granted"]:
            return Tag("you lead")
        return _tag_booking(flight)

    says = {
        "Prepare": _caption_prepare,
        "Applied": _caption_vote,
        "owner": lambda step: f"Group {step.node[0]} commits, and sells its seat.",
        "raft.role": _caption_leader,
        "Finish": _caption_abort,
        "drop": "",
    }
    outcome = f"Seat A is {describe_seat(cluster, 'a')}. Seat B is {describe_seat(cluster, 'b')}."
    return Replay(
        cluster,
        title=title,
        columns=("a*", "Ann office*", "b*"),
        pictograms={"office*": "building-2"},
        watch=_label_seat,
        draw=_draw_log,
        messages=tag,
        groups={
            "seat A and its log": GROUPS["a"],
            "coordinators": OFFICES,
            "seat B and its log": GROUPS["b"],
        },
        says=says,
        start=request.time,
        outcome=outcome,
    )


def _label_seat(node: str, state: Mapping[str, Any]) -> Label:
    if node not in SERVERS:
        return "", None
    if state["owner"]:
        return "sold", "green"
    if state["lock"]:
        return "locked", "amber"
    return "free", None


def _draw_log(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node not in SERVERS:
        return []
    items = []
    for index, entry in enumerate(state["raft.log"], start=1):
        if not entry.get("command"):
            continue  # a new leader's empty entry
        command = decode_command(entry["command"])
        is_tentative = index > state["raft.commit_index"]
        if isinstance(command, Prepare):
            items.append(Item("prepare", colour="amber", tentative=is_tentative))
        elif command.commit:
            items.append(Item("commit", colour="green", tentative=is_tentative))
        else:
            items.append(Item("abort", colour="red", tentative=is_tentative))
    return [Records(items, stacked=True, durable=True)]


def _tag_booking(flight: SendRecord) -> Tag | None:
    message = flight.message
    if flight.name == "Book":
        return Tag("book")
    if flight.name == "Prepare":
        return Tag("prepare", colour="amber")
    if flight.name in ("Finish", "Booked"):
        return Tag("commit", colour="green") if message["commit"] else Tag("abort", colour="red")
    if flight.name == "Applied" and message["vote"]:
        return Tag(message["vote"])
    if flight.name == "Refused":
        return Tag("not the leader")
    return None


def _caption_prepare(step: NarratedStep) -> str | None:
    if "raft.log" not in step.changed:
        return None
    return f"{step.node} replicates {step.sender}'s Prepare."


def _caption_vote(step: NarratedStep) -> str | None:
    vote = step.message["vote"]
    if vote is None:
        return None
    return f"Group {step.sender[0]} tells {step.node} its vote: {vote}."


def _caption_leader(step: NarratedStep) -> str | None:
    if step.changed["raft.role"] != "leader":
        return None
    return f"{step.node} is elected, and has the same log."


def _caption_abort(step: NarratedStep) -> str | None:
    if step.message["commit"]:
        return None
    return f"{step.sender} tells group {step.node[0]} to abort."


def swap(cluster: Cluster) -> Replay:
    """Skewed clocks put two transactions in the wrong order, and a snapshot falls between them."""

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        if node in CLOCK_ERRORS:
            return f"{CLOCK_ERRORS[node]:+.2f} s", None
        return "", None

    def caption_value(step: NarratedStep) -> str:
        seat = step.sender.upper()
        return f"Seat {seat}'s last version up to {SNAPSHOT_TIME} is “{step.message['value']}”."

    seat_count = list(cluster.nodes["manager"].report.values()).count("Ann")
    return Replay(
        cluster,
        title="Did the snapshot's state ever exist?",
        columns=SWAP_COLUMNS,
        pictograms=SWAP_PICTOGRAMS,
        watch=watch,
        draw=draw_versions,
        messages=tag_versions,
        groups={"groups, with clock errors": ["a", "b"]},
        says={"versions": caption_version, "Value": caption_value},
        start=SWAP_TIME,
        outcome=(f"The report gives Ann {seat_count} of the seats.", "She never had both."),
    )


def draw_versions(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw a shard's versions, Ann's confirmations, or the manager's report."""
    if node == "manager":
        rows = [f"seat {group.upper()}: {value}" for group, value in state["report"].items()]
        return [Records(rows, title=f"snapshot at {SNAPSHOT_TIME}", stacked=True)]
    if node == "Ann":
        timestamps = state["timestamps"]
        colour = "green" if timestamps == sorted(timestamps) else "red"
        confirmations = [
            Item(f"{action}: {timestamp:.2f}", colour=colour)
            for action, timestamp in zip(SWAP_STEPS, timestamps, strict=False)
        ]
        return [Records(confirmations, title="timestamps", stacked=True, capacity=2)]
    versions = [f"{timestamp:.2f}: {value}" for timestamp, value in state["versions"]]
    return [Records(versions, title=f"versions of seat {node.upper()}", stacked=True, capacity=3)]


def tag_versions(flight: SendRecord) -> Tag:
    """Label the messages to and from a shard."""
    message = flight.message
    if flight.name == "Write":
        return Tag("return" if message["value"] == "free" else "buy")
    if flight.name == "Written":
        return Tag(f"done: {message['timestamp']:.2f}", colour="green")
    if flight.name == "Read":
        return Tag(f"at {message['at']:.2f}?")
    return Tag(message["value"])


def caption_version(step: NarratedStep) -> str:
    """Say which timestamp a write has got, and what the true time is."""
    timestamp, _ = step.changed["versions"][-1]
    return f"At {step.time:.2f} s, group {step.node} commits with timestamp {timestamp:.2f}."
