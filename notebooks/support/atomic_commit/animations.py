"""The animations of the unit "Two-phase and three-phase commit".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.authoring import count_of
from labkit.view import Replay
from labkit.view.director import Element, Item, Label, NarratedStep, Records, SendRecord, Tag

CAPACITY = 80  # of the airline, and of the hotel
PLACES = {"airline": "seat", "hotel": "room"}
COLUMNS = ("agency ann bob", "airline hotel")
PICTOGRAMS = {"agency": "luggage", "ann bob": "user", "airline": "plane", "hotel": "bed-double"}


def half_trips(cluster: Cluster) -> Replay:
    """The last seats and the last rooms go to different trips."""
    flights = set(cluster.nodes["airline"].booked)
    rooms = set(cluster.nodes["hotel"].booked)
    unlucky_trips = sorted(flights ^ rooms)
    examples = sorted(flights - rooms)[:1] + sorted(rooms - flights)[:1]
    unlucky_trips.sort(key=lambda trip: trip in examples)  # Only the last records are drawn.

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        if node not in PLACES:
            return None
        free = CAPACITY - len(state["booked"])
        return (f"{free} free", None) if free else ("full", "red")

    def draw(node: str, state: Mapping[str, Any]) -> list[Element]:
        if node not in PLACES:
            return []
        halves = [_half_of_trip(trip, PLACES[node], state["booked"]) for trip in unlucky_trips]
        return [Records(halves, title="some of the trips", stacked=True)]

    def tag(flight: SendRecord) -> Tag | None:
        trip = flight.message["trip"]
        return Tag(f"trip {trip}: {PLACES[flight.receiver]}?") if trip in examples else None

    def caption_booking(step: NarratedStep) -> str | None:
        trip = step.message["trip"]
        if trip not in examples:
            return None
        if "booked" in step.changed:
            return f"The {step.node} books trip {trip}."
        return f"The {step.node} is full when trip {trip} arrives."

    sends = cluster.trace.select("send")
    start = min((event.time for event in sends if event.data.trip in unlucky_trips), default=0.0)
    outcome = (
        f"{len(unlucky_trips)} people have half a trip.",
        f"Flight only: {len(flights - rooms)}. Room only: {len(rooms - flights)}.",
    )
    return Replay(
        cluster,
        title="Does everyone get both or neither?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=watch,
        draw=draw,
        messages=tag,
        says={"Book": caption_booking},
        start=start,
        outcome=outcome,
    )


def _half_of_trip(trip: int, place: str, booked: list[int]) -> Item:
    """Show whether a company has a place for a trip, has none, or may still find one."""
    if trip in booked:
        return Item(f"{trip}: {place}", colour="green")
    if len(booked) >= CAPACITY:
        return Item(f"{trip}: no {place}", colour="red")
    return Item(f"{trip}: ?", tentative=True)


def blocked(cluster: Cluster) -> Replay:
    """Participants that have voted yes wait for a crashed coordinator."""

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        if node not in PLACES:
            return "coordinator", "blue"
        return f"{len(state['held'])} on hold", "amber" if state["held"] else None

    def draw(node: str, state: Mapping[str, Any]) -> list[Element]:
        if node not in PLACES:
            return []
        held = [Item(str(trip), colour="amber", tentative=True) for trip in state["held"]]
        booked = [Item(str(trip), colour="green") for trip in state["booked"]]
        return [Records(held, title="trips on hold"), Records(booked, title="trips booked")]

    *_, last_arrival = cluster.trace.select("deliver", node="airline")

    def caption_hold(step: NarratedStep) -> str:
        if (step.node, step.time) == ("airline", last_arrival.time):
            return f"The agency's last message arrives: {len(step.changed['held'])} seats on hold."
        return f"The {step.node} votes yes, and holds a place."

    says = {
        "held": caption_hold,
        "crash": "The agency crashes, with most trips undecided.",
        "drop": "The remaining votes cannot reach the agency.",
    }
    held_seats = len(cluster.nodes["airline"].held)
    outcome = (
        (
            f"After {cluster.now / 60:.0f} minutes, the airline still holds "
            f"{count_of(held_seats, 'seat')}."
        ),
        "It may neither book nor release them until it learns the decision.",
    )
    return Replay(
        cluster,
        title="What if the coordinator crashes?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=watch,
        draw=draw,
        says=says,
        outcome=outcome,
    )
