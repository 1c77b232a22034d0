"""The opening of the unit "Two-phase and three-phase commit".

Two bookings race for the last seat and room.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from labkit import Cluster, Node
from labkit.authoring import Attempt, Challenge, Goal, Highlight
from labkit.view.director import Element, Focus, Item, Label, NarratedStep, Records, SendRecord, Tag

from .animations import CAPACITY, COLUMNS, PICTOGRAMS, PLACES

TRIPS = {"ann": CAPACITY, "bob": CAPACITY + 1}  # all earlier trips are booked
TINTS = {"ann": "tint1", "bob": "tint2"}
LATENCY = 0.02


def last_places(find: Callable[[str], Any]) -> Cluster:
    """Return two companies with one place each, and four bookings that wait to be delivered."""
    company_class: Any = find("Company")

    class NearlyFull(company_class):
        def start(self) -> None:
            super().start()
            self.booked = list(range(1, CAPACITY))

    nodes = dict.fromkeys(PLACES, NearlyFull) | dict.fromkeys(TRIPS, Node)
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    cluster.link(withhold=[{"$": "Book"}])
    cluster.run(LATENCY)
    for traveller, trip in TRIPS.items():
        for company in PLACES:
            cluster.send(traveller, company, find("Book")(trip=trip))
    cluster.run(2 * LATENCY)
    return cluster


def _buyer(booked: list[int]) -> str | None:
    return next((traveller for traveller, trip in TRIPS.items() if trip in booked), None)


def _buyers(cluster: Cluster) -> tuple[str | None, str | None]:
    """Return who has the last seat, and who has the last room."""
    return _buyer(cluster.nodes["airline"].booked), _buyer(cluster.nodes["hotel"].booked)


def trip_is_split(cluster: Cluster) -> str | None:
    passenger, guest = _buyers(cluster)
    if passenger is None or guest is None or passenger == guest:
        return None
    return (
        f"{passenger.title()} has a flight without a room, and {guest.title()} a room without a "
        "flight. Nothing failed, yet neither can travel."
    )


def _highlight_buyers(cluster: Cluster) -> list[Highlight]:
    return [Highlight(id, str(_buyer(cluster.nodes[id].booked)).title()) for id in PLACES]


def _why_trip_is_whole(cluster: Cluster) -> str:
    passenger, _ = _buyers(cluster)
    name = str(passenger).title()
    return f"Both companies heard from {name} first, so {name} has the whole trip."


def _deliver_in_order(attempt: Attempt) -> None:
    for booking in attempt.in_flight():
        attempt.run(LATENCY)
        attempt.deliver(booking)


def _deliver_crosswise(attempt: Attempt) -> None:
    attempt.say("Ann's message reaches the airline first, and Bob's reaches the hotel first.")
    bookings = {(booking.sender, booking.receiver): booking for booking in attempt.in_flight()}
    for route in (("ann", "airline"), ("bob", "airline"), ("bob", "hotel"), ("ann", "hotel")):
        attempt.run(LATENCY)
        attempt.deliver(bookings[route])


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    return "", TINTS.get(node)


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node in TRIPS:
        return []
    buyer = _buyer(state["booked"])
    place = Item(buyer.title(), colour=TINTS[buyer]) if buyer else Item("free", tentative=True)
    return [Records([place], title=f"the last {PLACES[node]}")]


def _tag(flight: SendRecord) -> Tag:
    return Tag(f"a {PLACES[flight.receiver]}, please", colour=TINTS[flight.sender])


def _caption_booking(step: NarratedStep) -> str:
    if step.changed:
        return f"{step.sender.title()} gets the last {PLACES[step.node]}."
    return f"The {step.node} has no {PLACES[step.node]} for {step.sender.title()}."


OPENING = Challenge(
    name="the last trip to Lisbon",
    cluster=last_places,
    goals=(
        Goal(
            "Leave Ann and Bob with half a trip each.",
            reached=trip_is_split,
            highlights=_highlight_buyers,
            hint="The two companies need not hear from the same person first.",
            solution=_deliver_crosswise,
            turn=lambda cluster: "Which message arrives next?",
            is_lost=lambda cluster: all(_buyers(cluster)),
            why_lost=_why_trip_is_whole,
        ),
    ),
    controls=("deliver",),
    focus=Focus(
        title="One seat and one room are left. Does somebody always get both?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=_watch,
        draw=_draw,
        messages=_tag,
        says={"Book": _caption_booking},
    ),
    preview=_deliver_in_order,
)
