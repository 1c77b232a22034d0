"""The animations of the unit "Consistency models".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import cycle
from typing import Any

from labkit import Cluster, Event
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

TINTS = ("tint1", "tint2", "tint3", "tint4")
PICTOGRAMS = {"paris tokyo lima oslo": "database"}
# Each client stands next to the city that it uses.
TWO_CITIES = ("Ann paris", "Bob tokyo")
WRITERS_AND_READERS = ("Ann paris tokyo Bob", "Cho lima oslo Dan")


def train(cluster: Cluster) -> Replay:
    """One client reads from two replicas in turn."""
    return _replay_store(
        cluster,
        "Does Ann see her own change?",
        _second_write_time(cluster),
        _describe_reads(cluster, "Ann"),
        columns=("Ann", "paris tokyo"),
    )


def cat(cluster: Cluster) -> Replay:
    """A reply reaches a replica before the post that caused it."""
    return _replay_store(
        cluster,
        "Can a reply overtake its cause?",
        _second_write_time(cluster),
        _describe_reads(cluster, "Cho"),
        columns=WRITERS_AND_READERS,
        captioned_cities=("lima",),
    )


def dinners(cluster: Cluster) -> Replay:
    """Two replicas apply two writes in opposite orders."""
    paris = cluster.nodes["paris"].notes["dinner"]
    tokyo = cluster.nodes["tokyo"].notes["dinner"]
    if paris == tokyo:
        outcome = f"Both cities say “{paris}”."
    else:
        outcome = f"Paris says “{paris}”, and Tokyo says “{tokyo}”."
    return _replay_store(
        cluster,
        "Do the cities agree in the end?",
        0.0,
        outcome,
        captioned_cities=("paris", "tokyo"),
    )


def first(cluster: Cluster) -> Replay:
    """Two readers see two concurrent writes in different orders."""

    def caption_post(step: NarratedStep) -> str | None:
        return f"{step.sender} posts a comment in {step.node.title()}."

    def caption_copy(step: NarratedStep) -> str | None:
        if step.node not in ("lima", "oslo"):
            return None
        return f"{step.node.title()} receives {step.message['key']}'s comment."

    def seen_by(reader: str) -> str:
        notes = [event.data for event in cluster.trace.select("ok", node=reader)]
        return join_names([f"{note.key}'s" for note in notes if note.value != "nothing"]) or "no"

    picture = _Picture(cluster, names_authors=True)
    return Replay(
        cluster,
        title="Whose comment was first?",
        columns=WRITERS_AND_READERS,
        pictograms=PICTOGRAMS,
        watch=_no_label,
        draw=picture.draw,
        messages=picture.tag,
        says={"Write": caption_post, "Note": caption_copy},
        outcome=f"Cho sees {seen_by('Cho')} comment, and Dan sees {seen_by('Dan')} comment.",
    )


def cut(cluster: Cluster) -> Replay:
    """A replica that asks the primary cannot answer during a partition."""

    def caption_drop(step: NarratedStep) -> str | None:
        message = "question" if step.sent[0].name == "Read" else "update"
        return f"{step.node.title()}'s {message} is dropped."

    start = next(cluster.trace.select("partition")).time
    return _replay_store(
        cluster,
        "If Tokyo must ask Paris, can it answer Bob during a partition?",
        start,
        f"With ForwardingCity, {_describe_reads(cluster, 'Bob')}",
        says={"drop": caption_drop},
    )


class _Picture:
    """Draws the notes of each city, what each client has read, and the notes in flight.

    Each write has a tint of its own, by which the eye can follow it from city to city.
    """

    def __init__(self, cluster: Cluster, names_authors: bool = False):
        self._names_authors = names_authors  # for notes whose texts are equal
        requests = [event.data for event in cluster.trace.select("invoke")]
        writes = [(write.key, write.value) for write in requests if hasattr(write, "value")]
        self._tints = dict(zip(writes, cycle(TINTS), strict=False))

    def draw(self, node: str, state: Mapping[str, Any]) -> list[Element]:
        if "notes" in state:
            notes = [self._item(key, value) for key, value in state["notes"].items()]
            return [Records(notes, title="notes", stacked=True)]
        # A client waits for each reply before it sends its next request.
        operations = zip(state["requests"], state["replies"], strict=False)
        reads = [
            self._item(reply["key"], reply["value"])
            for request, reply in operations
            if request["$"] == "Read" and reply["value"] != "nothing"
        ]
        if any(request["$"] == "Read" for request in state["requests"][len(state["replies"]) :]):
            reads.append(Item("no reply yet", colour="amber", tentative=True))
        return [Records(reads, title="has read", stacked=True)] if reads else []

    def tag(self, flight: SendRecord) -> Tag:
        if flight.name == "Read":
            return Tag("read")
        item = self._item(flight.message["key"], flight.message["value"])
        return Tag(item.text, colour=item.colour)

    def _item(self, key: str, value: str) -> Item:
        text = f"{key}'s" if self._names_authors and value != "nothing" else value
        return Item(text, colour=self._tints.get((key, value)))


def _no_label(node: str, state: Mapping[str, Any]) -> Label:
    return "", None


def _second_write_time(cluster: Cluster) -> float:
    """Return when the story begins. The first write only sets the scene."""
    return list(cluster.trace.select("invoke"))[1].time


def _read_requests(cluster: Cluster, client: str) -> list[Event]:
    requests = cluster.trace.select("invoke", node=client)
    return [event for event in requests if type(event.data).__name__ == "Read"]


def _describe_reads(cluster: Cluster, client: str) -> str:
    read_ids = {event.id for event in _read_requests(cluster, client)}
    replies = cluster.trace.select("ok", node=client)
    values = [f"“{event.data.value}”" for event in replies if event.id in read_ids]
    return f"{client} reads {', then '.join(values)}." if values else f"{client} gets no reply."


def _replay_store(
    cluster: Cluster,
    title: str,
    start: float,
    outcome: str,
    *,
    columns: tuple[str, ...] = TWO_CITIES,
    captioned_cities: tuple[str, ...] = (),
    says: Any = None,
) -> Replay:
    """Caption the writes, the reads, and the updates that reach `captioned_cities`."""

    def caption_read(step: NarratedStep) -> str | None:
        city = step.node.title()
        replies = [flight.message for flight in step.sent if flight.name == "Note"]
        if not replies:
            return f"{step.sender} asks {city}, which does not reply yet."
        reads_here = [
            event
            for event in _read_requests(cluster, step.sender)
            if event.peer == step.node and event.time < step.time
        ]
        then = "then " if len(reads_here) > 1 else ""
        return f"{step.sender} {then}reads “{replies[0]['value']}” in {city}."

    def caption_copy(step: NarratedStep) -> str | None:
        if step.node in captioned_cities and "notes" in step.changed:
            return (
                f"{step.node.title()} receives “{step.message['value']}” from "
                f"{step.sender.title()}."
            )
        return None

    def caption_write(step: NarratedStep) -> str | None:
        return f"{step.sender} writes “{step.message['value']}” in {step.node.title()}."

    says = {"Write": caption_write, "Read": caption_read, "Note": caption_copy} | (says or {})
    picture = _Picture(cluster)
    return Replay(
        cluster,
        title=title,
        columns=columns,
        pictograms=PICTOGRAMS,
        watch=_no_label,
        draw=picture.draw,
        messages=picture.tag,
        says=says,
        start=start,
        outcome=outcome,
    )
