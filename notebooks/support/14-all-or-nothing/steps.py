"""The tasks of the unit "All or nothing": a coordinator, a counterexample, and a termination
protocol.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import permutations
from typing import Any

from labkit import Cluster, Fault, Trace
from labkit.authoring import Finding, Part, Past, Rule, Step, StepCheck, request

COMPANIES = {"airline": "seat", "hotel": "room"}
TRIPS = range(1, 101)
DECISIONS = ("committed", "aborted")
SENDS = 6  # by the coordinator of three-phase commit: three phases, two participants


def summer(cluster: Cluster) -> None:
    """Run all bookings to completion.

    A wedding party holds five rooms, so the hotel fills up before the airline.
    """
    for number in range(5):
        cluster.client(f"guest{number + 1}").invoke(
            "hotel", request(cluster, "CanYou", trip=TRIPS.stop + number)
        )
    cluster.run(1.0)


def trips(past: Past, company: str, name: str) -> set[int]:
    """The trips that a company has "booked" or "held"."""
    return set(TRIPS).intersection(past.state[company][name] or ())


both_or_none = Rule(
    "Atomicity", "In the end, a client has both a seat and a room, or neither.", "liveness"
)


@both_or_none.on_end
def _half_a_trip(past: Past) -> Finding | None:
    for company, other in permutations(COMPANIES):
        if alone := trips(past, company, "booked") - trips(past, other, "booked"):
            text = f"client {min(alone)} has a {COMPANIES[company]}, but no {COMPANIES[other]}"
            hint = (
                "How did the two companies vote before the agency decided? Did both receive the "
                "same decision?"
            )
            return Finding(text, [company, other], hint)
    return None


decided = Rule("Termination", "Every trip is decided, and most go ahead.", "liveness")


@decided.on_end
def _undecided(past: Past) -> Finding | None:
    for company, place in COMPANIES.items():
        if held := trips(past, company, "held"):
            hint = (
                "A company that has voted yes waits until it learns the decision, even if the "
                "decision is to abort"
            )
            return Finding(
                f"the {company} still holds a {place} for client {min(held)}",
                [company],
                hint,
                "held",
            )
    if (booked := len(trips(past, "airline", "booked"))) < 60:
        text = f"only {booked} of 100 clients have a trip, though there is room for 75"
        return Finding(
            text, ["agency"], "If both companies say Yes(), send both Decided(trip=trip, go=True)"
        )
    return None


def travelled(trace: Trace) -> str:
    booked = len(trips(Past.of(trace), "airline", "booked"))
    return f"{booked} people go to Lisbon, and nobody has half a trip."


def bad_luck(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """Check that the learner's faults violate atomicity with an impatient hotel, but not with a
    patient one.
    """
    agency = find("Careful")
    luck = find("bad_luck")
    trace, betrayed = _after(luck, agency, find("Impatient"))
    if not betrayed:
        raise AssertionError(
            "No client has a flight without a room. Which message must reach the airline, but "
            "not the hotel?"
        )
    if _after(luck, agency, find("Holding"))[1]:
        raise AssertionError(
            "That would have happened to a patient hotel too: one that crashes forgets what it "
            "holds. Keep the companies running, and partition the network instead."
        )
    return (
        f"Client {betrayed[0]} has a flight, and the hotel has given the room away. A patient "
        "hotel would still be holding it.",
        trace,
    )


def _after(luck: Callable[[Cluster], Any], agency: Any, company: Any) -> tuple[Trace, list[int]]:
    """The run, and the clients with a flight for which the hotel neither has a room nor holds one."""
    cluster = Cluster(nodes={"agency": agency, "airline": company, "hotel": company}, seed=1)
    luck(cluster)
    cluster.run(0.1)
    past = Past.of(cluster.trace)
    rooms = trips(past, "hotel", "booked") | trips(past, "hotel", "held")
    return cluster.trace, sorted(trips(past, "airline", "booked") - rooms)


def crashes(cluster: Cluster) -> None:
    """The coordinator crashes after one of its sends.

    The seed selects that send, and which participant, if any, crashes before the termination
    protocol starts.
    """
    variant, send = divmod(cluster.seed, SENDS)
    cluster.do(Fault(cluster.now, "crash", "agency", when=("send", "agency", send + 1)))
    cluster.run(0.3)
    if victim := (None, *COMPANIES)[variant % 3]:
        cluster.crash(victim)
    cluster.run(1.0)


one_decision = Rule(
    "Atomicity",
    "Both participants reach the same decision, and commit only if both have voted yes.",
)


@one_decision.on_change("state")
def _wrong_decision(past: Past, step: Step) -> Finding | None:
    node = step.node
    state = step.after["state"]
    if node not in COMPANIES:
        return None
    (other,) = COMPANIES.keys() - {node}
    if step.before["state"] in ("uncertain", "ready") and state not in ("ready", *DECISIONS):
        return Finding(
            f"`decide` returned {state!r}", [node], 'It must return "committed" or "aborted"'
        )
    if state == "committed" and not past.sent(other, "Yes"):
        text = f"the {node} committed, although the {other} never voted yes"
        return Finding(text, [node, other], "Which states prove that both participants voted yes?")
    if state in DECISIONS and (earlier := past.memory.setdefault("decision", state)) != state:
        then = " and crashed" if other in past.crashed else ""
        text = (
            f"the {other} {earlier}{then}. Then the {node}, which was {step.before['state']}, "
            f"{state}"
        )
        return Finding(
            text, [node, other], f"Given what the {node} knew, what could the {other} have decided?"
        )
    return None


all_decide = Rule(
    "Termination", "Every running participant that has voted yes decides.", "liveness"
)


@all_decide.on_end
def _blocked(past: Past) -> Finding | None:
    for company in COMPANIES:
        if company not in past.crashed and (state := past.state[company]["state"]) in (
            "uncertain",
            "ready",
        ):
            return Finding(
                f"the {company} is still {state}", [company], 'Return "committed" or "aborted"'
            )
    return None


def terminated(trace: Trace) -> str:
    return (
        "No matter when the coordinator crashes, the participants reach the same decision, and "
        "neither is blocked."
    )


STEPS = (
    StepCheck(
        "both or none",
        ("Careful",),
        Part(
            "both or none",
            "Nobody has half a trip",
            1,
            summer,
            (both_or_none, decided),
            roles={"agency": "Careful", "airline": "Holding", "hotel": "Holding"},
        ),
        travelled,
    ),
    StepCheck("bad luck", ("bad_luck",), bad_luck),
    StepCheck(
        "three phases",
        ("Cooperative",),
        Part(
            "three phases",
            "The participants agree without the coordinator",
            1,
            crashes,
            (one_decision, all_decide),
            roles={"agency": "ThreePhaseAgency", "airline": "Cooperative", "hotel": "Cooperative"},
        ),
        terminated,
        seeds=range(6 * SENDS),
        shrinking=0,
    ),
)
