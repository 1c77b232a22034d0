"""The animations of the unit "State machine replication".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import (
    Element,
    Item,
    Label,
    NarratedStep,
    Records,
    SendRecord,
    Tag,
    join_names,
)

TINTS = {"go": "tint1", "turn": "tint2"}
COLUMNS = ("ann", "n*", "bob")
PICTOGRAMS = {"ann bob": "user"}


def places(cluster: Cluster) -> Replay:
    """Replicas receive the same commands in different orders."""
    first_two = {id: list(cluster.trace.select("deliver", node=id))[:2] for id in _places(cluster)}
    sequences = {
        id: ", then ".join(f"“{cluster.trace.message(event).order}”" for event in deliveries)
        for id, deliveries in first_two.items()
    }
    # Only one replica is captioned for each distinct sequence.
    example_of = {sequence: id for id, sequence in sequences.items()}

    def caption_drive(step: NarratedStep) -> str | None:
        if step.node in example_of.values() and step.time == first_two[step.node][-1].time:
            return f"{step.node} receives {sequences[step.node]}."
        return None

    return _replay_rover(
        cluster,
        "Do the same commands give the same state?",
        {"Drive": caption_drive},
        _first_order_time(cluster),
        describe_agreement(cluster),
        draw=draw_moves,
    )


def explore(cluster: Cluster) -> Replay:
    """Replicas apply a nondeterministic command."""
    moves = [event for event in cluster.trace.select("state") if event.data.get("moves")]
    first_move_times = {event.node: event.time for event in reversed(moves)}
    at_leader = cluster.trace.select("deliver", node=moves[0].node)
    first_order = next(event for event in at_leader if event.peer == "ann")

    def caption_apply(step: NarratedStep) -> str:
        return f"At {step.node}, the first “explore” becomes “{step.changed['moves'][0]}”."

    def tag_first_command(flight: SendRecord) -> Tag | None:
        if flight.name == "Appended":
            has_command = flight.message["match_index"] > 1  # The first entry is a no-op.
            is_counted = flight.due is not None and flight.due <= moves[0].time
            return Tag("stored") if has_command and is_counted else None
        if flight.id == first_order.id or flight.time == first_order.time:
            return Tag("explore")
        return Tag("committed") if flight.due == first_move_times.get(flight.receiver) else None

    return Replay(
        cluster,
        title="Does the same log give the same state?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=label_place,
        draw=draw_moves,
        messages=tag_first_command,
        says={"moves": caption_apply},
        start=_first_order_time(cluster),
        outcome=(
            describe_agreement(cluster),
            "Each has turned the same six “explore” commands into moves of its own.",
        ),
    )


def done(cluster: Cluster) -> Replay:
    """A leader in a minority acknowledges commands that are never committed."""

    def order(step: NarratedStep) -> str | None:
        replied = any(flight.name == "Done" for flight in step.sent)
        return f"{step.node} says “done” before the commit." if replied else None

    def log(step: NarratedStep) -> str | None:
        has_shrunk = len(step.changed["log"]) < len(step.before["log"])
        return f"{step.node} drops the uncommitted orders from its log." if has_shrunk else None

    outcome = (
        describe_agreement(cluster),
        f"Ann was told that {cluster.nodes['ann'].done} orders were done.",
    )
    says = {"Order": order, "log": log, "role": _caption_election}
    return _replay_rover(cluster, "When is an order done?", says, _partition_time(cluster), outcome)


def twice(cluster: Cluster) -> Replay:
    """A retried command is appended, and applied, more than once."""
    moves = (event for event in cluster.trace.select("state") if event.data.get("place"))
    captioned_replica = next(moves, cluster.trace[-1]).node

    def order(step: NarratedStep) -> str | None:
        if "log" not in step.changed or step.message["number"] > 1:
            return None
        if any(entry["command"] == [1, "go"] for entry in step.before["log"]):
            return f"Ann retries, and {step.node} appends order 1 again."
        return f"{step.node} appends order 1 to its log."

    def caption_apply(step: NarratedStep) -> str | None:
        acknowledged_orders = [
            flight.message["number"] for flight in step.sent if flight.name == "Done"
        ]
        if step.node != captioned_replica or 1 not in acknowledged_orders:
            return None
        repeat_suffix = " again" if step.before["place"] else ""
        return (
            f"{step.node} applies order 1{repeat_suffix}: "
            f"the rover is at {step.changed['place']} m."
        )

    def draw_one_log(node: str, state: Mapping[str, Any]) -> list[Element]:
        """Draw only one log, since five long copies of it would fill a page."""
        return _draw_log(node, state) if node == captioned_replica else []

    outcome = (
        describe_agreement(cluster),
        f"Ann ordered {cluster.nodes['ann'].done} m.",
        f"Only the log of {captioned_replica} is drawn, and each red entry is a retry.",
    )
    return _replay_rover(
        cluster,
        "What does a retry do to the rover?",
        {"Order": order, "place": caption_apply},
        _first_order_time(cluster),
        outcome,
        draw=draw_one_log,
    )


def where(cluster: Cluster) -> Replay:
    """A deposed leader serves a stale read."""
    reply = next(cluster.trace.select("ok", node="bob"))
    says = {"role": _caption_election, "Where": "{node} answers Bob from its own state: {place} m."}
    outcome = (
        f"{reply.peer} tells Bob that the rover is at {reply.data.place} m.",
        f"It is really at {max(_places(cluster).values())} m.",
    )
    return _replay_rover(
        cluster,
        "Can a leader read alone?",
        says,
        _partition_time(cluster),
        outcome,
        draw=lambda node, state: [],
    )


def _replay_rover(
    cluster: Cluster,
    title: str,
    says: dict[str, Any],
    start: float,
    outcome: Any,
    *,
    draw: Callable[[str, Mapping[str, Any]], list[Element]] | None = None,
) -> Replay:
    return Replay(
        cluster,
        title=title,
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=label_place,
        draw=draw or _draw_log,
        messages=_tag,
        says=says,
        start=start,
        outcome=outcome,
    )


def label_place(node: str, state: Mapping[str, Any]) -> Label:
    if "done" in state:
        return f"{state['done']} done", None
    if "place" not in state:
        return None
    return f"{state['place']} m", "blue" if state.get("role") == "leader" else None


def draw_moves(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw what a computer has told the rover to do, in order."""
    if "moves" not in state:
        return []
    return [Records([Item(move, colour=TINTS.get(move)) for move in state["moves"]])]


def _draw_log(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw the orders in a log, by their numbers if they have any. A repetition is red."""
    if "log" not in state:
        return []
    items = []
    previous_command = None
    for index, entry in enumerate(state["log"], start=1):
        command = entry["command"]
        if command is None:  # the entry with which a leader begins its term
            continue
        is_numbered = not isinstance(command, str)
        text = str(command[0]) if is_numbered else command
        if index > state["commit_index"]:
            items.append(Item(text, colour="amber", tentative=True))
        elif is_numbered and command == previous_command:
            items.append(Item(text, colour="red"))
        else:
            items.append(Item(text, colour="green"))
        previous_command = command
    return [Records(items, title="log")]


def _tag(flight: SendRecord) -> Tag | None:
    message = flight.message
    if flight.name == "Drive":
        return Tag(message["order"], colour=TINTS.get(message["order"]))
    if flight.name == "Done":
        return Tag(colour="green")
    if flight.name == "There":
        return Tag(f"at {message['place']} m")
    return None


def _first_order_time(cluster: Cluster) -> float:
    return next(cluster.trace.select("send", node="ann")).time


def _partition_time(cluster: Cluster) -> float:
    return next(cluster.trace.select("partition")).time


def _caption_election(step: NarratedStep) -> str | None:
    if step.changed["role"] != "leader":
        return None
    return f"The majority elects {step.node} as its leader."


def _places(cluster: Cluster) -> dict[str, int]:
    return {id: node.place for id, node in cluster.nodes.items() if hasattr(node, "place")}


def describe_agreement(cluster: Cluster) -> str:
    positions = [f"{place} m" for place in sorted(set(_places(cluster).values()))]
    if len(positions) == 1:
        return f"All computers put the rover at {positions[0]}."
    return f"The computers disagree: {join_names(positions)}."
