"""What learners write in the unit "All or nothing": an agency that asks first, and an impatient hotel's bad luck."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Part, StepCheck, request
from labkit.check import Violation, events

COMPANIES = {"airline": "seat", "hotel": "room"}
TRIPS = range(1, 101)


def summer(cluster: Cluster) -> None:
    """All customers call, and everybody has time to answer. Some rooms go to a wedding, so that the hotel is full while
    the airline still has seats."""
    for number in range(5):
        cluster.client(f"guest{number + 1}").invoke("hotel", request(cluster, "CanYou", trip=TRIPS.stop + number))
    cluster.run(1.0)


def _ends(trace: Trace, name: str) -> Mapping[str, list[int]]:
    """What each company has under this name at the end."""
    found: dict[str, list[int]] = {company: [] for company in COMPANIES}
    for event in events(trace, "state"):
        if event.node in found and name in event.data:
            found[event.node] = [trip for trip in event.data[name] if trip in TRIPS]
    return found


def both_or_none(trace: Trace) -> Violation | None:
    """Nobody has half a trip."""
    booked = _ends(trace, "booked")
    for company, other in (("airline", "hotel"), ("hotel", "airline")):
        if alone := sorted(set(booked[company]) - set(booked[other])):
            what = f"customer {alone[0]} has a {COMPANIES[company]}, but no {COMPANIES[other]}"
            hint = "What did both companies answer before the agency decided? And did both hear the same decision?"
            return Violation.at_end(trace, "Nobody has half a trip", what, company, other, hint=hint)
    return None


def nothing_held(trace: Trace) -> Violation | None:
    """No place is held for a trip that is off."""
    for company, held in _ends(trace, "held").items():
        if held:
            what = f"the {company} still holds a {COMPANIES[company]} for customer {held[0]}"
            hint = "A company that has said yes waits until it hears what was decided, even if the trip is off"
            return Violation.at_end(trace, "Nobody waits for ever", what, company, hint=hint)
    return None


def people_travel(trace: Trace) -> Violation | None:
    """Most places are taken."""
    booked = len(_ends(trace, "booked")["airline"])
    if booked >= 60:
        return None
    what = f"only {booked} of 100 customers have a trip, though there is room for 75"
    hint = "If both companies say Yes(), tell both of them Decided(trip=trip, go=True)"
    return Violation.at_end(trace, "People travel", what, "agency", hint=hint)


def travelled(trace: Trace) -> str:
    booked = len(_ends(trace, "booked")["airline"])
    return f"{booked} people go to Lisbon, and nobody has half a trip."


def bad_luck(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """What the learner's bad luck does to an impatient hotel, and to a patient one."""
    agency, luck = find("Careful"), find("bad_luck")
    trace, betrayed = _after(luck, agency, find("Impatient"))
    if not betrayed:
        raise AssertionError(
            "Nobody has a flight without a room. Which message must reach the airline, but not the hotel?"
        )
    if _after(luck, agency, find("Holding"))[1]:
        raise AssertionError(
            "That would have happened to a patient hotel too: one that crashes forgets what it holds. Let the "
            "companies run, and cut their lines instead."
        )
    return (
        f"Customer {betrayed[0]} has a flight, and the hotel has given the room away. A patient hotel would still be "
        "holding it.",
        trace,
    )


def _after(luck: Callable[[Cluster], Any], agency: Any, company: Any) -> tuple[Trace, list[int]]:
    """The run, and who has a flight for which the hotel neither has a room nor holds one."""
    cluster = Cluster(nodes={"agency": agency, "airline": company, "hotel": company}, seed=1)
    luck(cluster)
    cluster.run(0.1)
    booked, held = _ends(cluster.trace, "booked"), _ends(cluster.trace, "held")
    return cluster.trace, sorted(set(booked["airline"]) - set(booked["hotel"]) - set(held["hotel"]))


STEPS = (
    StepCheck(
        "both or none",
        ("Careful",),
        Part("both or none", "Nobody has half a trip", 1, summer, (both_or_none, nothing_held, people_travel),
             roles={"agency": "Careful", "airline": "Holding", "hotel": "Holding"}),
        travelled,
    ),
    StepCheck("bad luck", ("bad_luck",), bad_luck),
)  # fmt: skip
