"""Checks for the tasks of the unit "Two-phase and three-phase commit".

The tasks: a coordinator, a counterexample, and a termination protocol.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable
from itertools import permutations, product
from typing import Any

from labkit import Cluster, Fault, Trace
from labkit.authoring import (
    Envelope,
    Evidence,
    Part,
    Past,
    Rule,
    Scenario,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    describe_step,
)
from labkit.view.director import join_names

COMPANIES = {"airline": "seat", "hotel": "room"}
TRIPS = range(1, 101)
UNDECIDED = ("uncertain", "ready")  # the states of a participant that has voted yes
DECISIONS = ("committed", "aborted")
CRASHES = (1, 2, 3, 4, 5, 6, None)  # the coordinator's last send: three phases, two participants
VICTIMS = (None, "airline", "hotel", None)
# The latency of the coordinator's links, and of the participants' link. If the latter is slower,
# both participants ask before either has decided. With None, each message draws its latency.
TIMINGS = ((None, None), *[(0.001, 0.025)] * 3, (0.025, 0.001), (0.025, 0.025))
# If the coordinator crashes in the middle of a phase, and the participants' link is fast, one
# decides before the other asks. Which one that is, in which state, takes many runs to cover.
HEAD_STARTS = tuple((send, None, (0.025, 0.001)) for send in (3, 3, 2)) * 8
TERMINATIONS = (
    *((send, victim, timing) for timing, victim, send in product(TIMINGS, VICTIMS, CRASHES)),
    *HEAD_STARTS,
)
PLACES = 80  # of each company
HOTEL_TIMEOUT = 1.0  # seconds, as the hotel manager says
LONG_PAUSE = 30 * 86400.0  # seconds; outlasts an agency that stops waiting for a vote
# For each run, the companies at which other people hold places. None is the story's wedding party.
BUSY_COMPANIES = (None, None, None, ("airline",), ("hotel",), tuple(COMPANIES), ("airline",))


def summer(s: Scenario) -> None:
    """Run all bookings to completion.

    In the story, a wedding party holds five rooms, so the hotel fills up before the airline. In
    the other runs, either company or both may be full at first, and have places again later. Then
    the votes of one such company are very slow.
    """
    companies = s.draw(companies=BUSY_COMPANIES)
    places = ["hotel"] * 5
    if companies is not None:
        places = [company for company in companies for _ in range(s.random.randint(65, PLACES))]
        for company in COMPANIES:
            s.cluster.link("agency", company, latency=(0.005, s.random.uniform(0.005, 0.025)))
    guests = [
        (f"guest{index + 1}", place, TRIPS.stop + index) for index, place in enumerate(places)
    ]
    for guest, company, trip in guests:
        s.invoke(guest, company, "Prepare", trip=trip)
    if companies is not None:
        s.wait(0.06, up_to=0.08)
        for guest, company, trip in s.random.sample(guests, s.random.randint(10, len(guests))):
            s.invoke(guest, company, "Decision", trip=trip, commit=False)
        _hold_votes(s, s.random.choice(companies))
    s.wait(15.0)  # enough even for one trip after another


def _hold_votes(s: Scenario, company: str) -> None:
    s.cluster.link(company, "agency", one_way=True, clog=True)
    s.wait(0.2)
    s.pause("agency", seconds=LONG_PAUSE)
    s.wait(0.01)
    s.cluster.link(company, "agency", one_way=True, clog=False)


def trips(past: Past, company: str, status: str) -> set[int]:
    """Return the agency's trips that a company has "booked" or "held"."""
    return set(TRIPS).intersection(past.state[company][status] or ())


both_or_none = Rule(
    "Atomicity", "In the end, a client has both a seat and a room, or neither.", "liveness"
)


def _cite_trip(past: Past, trip: int) -> list[Evidence]:
    """Cite what the agency does with its last vote on a trip, and what the companies receive."""
    company_facts = []
    vote_facts = []
    for step in past.steps():
        if step.message is None:
            continue
        if step.node in COMPANIES and _is_about(step.message, trip):
            replies = "".join(f", and replies {reply.kind}" for reply in step.sent)
            company_facts.append(cite(step, describe_step(step) + replies))
        elif step.node == "agency" and _is_about(step.message.cause, trip):
            sends = [f"{sent.kind} to {sent.receiver}" for sent in step.sent]
            reaction = f"for trip {trip}, and sends {join_names(sends) or 'nothing'}"
            vote_facts.append(cite(step, f"{describe_step(step)} {reaction}"))
    return vote_facts[-1:] + company_facts


def _is_about(message: Envelope | None, trip: int) -> bool:
    return message is not None and message.fields.get("trip") == trip


@both_or_none.on_end
def _half_a_trip(past: Past) -> Violation | None:
    for company, other in permutations(COMPANIES):
        if half_trips := trips(past, company, "booked") - trips(past, other, "booked"):
            text = f"client {min(half_trips)} has a {COMPANIES[company]}, but no {COMPANIES[other]}"
            evidence = _cite_trip(past, min(half_trips))
            return Violation(text, [company, other], evidence=evidence)
    return None


decided = Rule("Termination", "Every trip is decided, as the votes demand.", "liveness")


@decided.on_end
def _find_undecided_trip(past: Past) -> Violation | None:
    for company, place in COMPANIES.items():
        if held_trips := trips(past, company, "held"):
            hint = (
                "A company that has voted yes waits until it learns the decision, even if the "
                "decision is to abort"
            )
            return Violation(
                f"the {company} still holds a {place} for client {min(held_trips)}",
                [company],
                hint=hint,
                diagnosis="held",
                evidence=_cite_trip(past, min(held_trips)),
            )
    return None


def _voters(past: Past, vote: str) -> dict[int, set[str]]:
    """Return the companies that have cast this vote, by trip."""
    voters = defaultdict(set)
    for reply in past.sent(kind=vote, to="agency"):
        if reply.cause is not None:
            voters[reply.cause["trip"]].add(reply.sender)
    return voters


def _has_decided_on_a_timeout(past: Past, trip: int) -> bool:
    """Return whether the agency has asked about a trip, and later decided without a message."""
    steps = [sent.step for sent in past.sent("agency") if _is_about(sent, trip) and sent.step]
    return len(set(steps)) > 1 and steps[-1].message is None


@decided.on_end
def _find_wrong_decision(past: Past) -> Violation | None:
    hint = "If both companies say Yes(), and only then, send both Decision(trip=trip, commit=True)"
    refusers = _voters(past, "No")
    booked = trips(past, "airline", "booked")
    for trip in TRIPS:
        if trip not in booked and not refusers[trip]:
            text = f"client {trip} has no trip, although neither company has said No"
            evidence = _cite_trip(past, trip) or cite_stall(past, "agency")
            if _has_decided_on_a_timeout(past, trip):
                hint = "A vote can take any time. Does the agency wait with `timeout=None`?"
            return Violation(text, ["agency"], hint, "refused", evidence=evidence)
    for decision in past.sent("agency", "Decision"):
        trip = decision["trip"]
        if decision["commit"] and trip not in booked:
            text = f"the agency commits trip {trip}, for which neither company has booked a place"
            return Violation(text, ["agency"], hint, "committed", evidence=_cite_trip(past, trip))
    return None


@decided.on_end
def _find_second_decision(past: Past) -> Violation | None:
    """Find what changes no company's set of trips: a late abort, or a second booking."""
    booked = Counter(trip for trip in past.state["airline"]["booked"] or () if trip in TRIPS)
    for trip, count in booked.items():
        if count > 1:
            text = f"client {trip} has {count} seats"
            return Violation(text, ["agency"], diagnosis="twice", evidence=_cite_trip(past, trip))

    committed = set()
    for decision in past.sent("agency", "Decision"):
        trip = decision["trip"]
        if decision["commit"]:
            committed.add(trip)
        elif trip in committed:
            text = f"the agency commits trip {trip}, and then aborts it"
            evidence = [cite(decision, f"the agency aborts trip {trip}"), *_cite_trip(past, trip)]
            return Violation(text, ["agency"], "A decision is final", "revoked", evidence=evidence)
    return None


def report_bookings(trace: Trace) -> str:
    booked_count = len(trips(Past.of(trace), "airline", "booked"))
    return f"{booked_count} people go to Lisbon, and nobody has half a trip."


def _patient_agency(find: Callable[[str], Any]) -> type:
    """Return an agency that waits for every vote. The learner's need not survive a partition."""

    class PatientAgency(find("Agency")):  # type: ignore[misc]
        async def arrange(self, trip):
            question = find("Prepare")(trip=trip)
            votes = [await self.call(company, question, timeout=None) for company in COMPANIES]
            commit = all(isinstance(vote, find("Yes")) for vote in votes)
            self.broadcast(find("Decision")(trip=trip, commit=commit))

    return PatientAgency


def _impatient_company(find: Callable[[str], Any]) -> type:
    """Return the company of the text. The notebook's is in a cell that the learner edits."""

    class Impatient(find("Holding")):  # type: ignore[misc]
        def prepare(self, msg, sender):
            self.after(HOTEL_TIMEOUT, self.give_away, msg.trip)
            return super().prepare(msg, sender)

        def give_away(self, trip):
            if trip in self.held:
                self.held.remove(trip)

    return Impatient


def check_counterexample(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """Check that the learner's faults break atomicity only if the hotel is impatient."""
    agency = _patient_agency(find)
    inject_faults = find("bad_luck")
    trace = _run_bookings(inject_faults, agency, _impatient_company(find))
    stranded = _stranded_clients(trace)
    if not stranded:
        raise AssertionError(
            "Every client with a flight has a room, booked or still held. Which message must reach "
            "the airline, but not the hotel? And how long does the hotel wait for it?"
        )
    if _stranded_clients(_run_bookings(inject_faults, agency, find("Holding"))):
        raise AssertionError(
            "Your faults leave a client without a room at a patient hotel too. Does the hotel "
            "crash, and forget what it holds? Use only partitions."
        )
    return (
        (
            f"Client {stranded[0]} has a flight, and the hotel has given the room away. A patient "
            "hotel would still be holding it."
        ),
        trace,
    )


def _run_bookings(inject_faults: Callable[[Cluster], Any], agency: Any, company: Any) -> Trace:
    cluster = Cluster(nodes={"agency": agency, "airline": company, "hotel": company}, seed=1)
    inject_faults(cluster)
    cluster.run(0.1)
    return cluster.trace


def _stranded_clients(trace: Trace) -> list[int]:
    """Return the clients with a flight for whom the hotel has neither booked nor held a room."""
    past = Past.of(trace)
    rooms = trips(past, "hotel", "booked") | trips(past, "hotel", "held")
    return sorted(trips(past, "airline", "booked") - rooms)


def crash_coordinator(s: Scenario) -> None:
    """The coordinator crashes after one of its sends, or not at all.

    The seed selects that send, and which participant, if any, crashes before the termination
    protocol starts, and how long the messages take.
    """
    cluster = s.cluster
    send, victim, timing = s.draw(termination=TERMINATIONS)
    if timing != TIMINGS[0]:
        cluster.link("agency", latency=timing[0])
        cluster.link("airline", "hotel", latency=timing[1])
    # With the slowest links, the participant crashes amid the phases, and otherwise after them.
    crash_time = s.random.uniform(0.0, 0.25) if timing == TIMINGS[-1] else 0.45
    if send is not None:
        cluster.do(Fault(cluster.now, "crash", "agency", when=("send", "agency", send)))
    cluster.run(crash_time)
    s.crash(victim)
    cluster.run(1.5)


one_decision = Rule(
    "Atomicity",
    "Both participants reach the same decision, and commit only if both have voted yes.",
)


@one_decision.on_change("state")
def _wrong_decision(past: Past, step: Step) -> Violation | None:
    node = step.node
    state = step.after["state"]
    if node not in COMPANIES:
        return None
    (other,) = COMPANIES.keys() - {node}
    evidence = [
        cite(step, f"the {node} goes from {step.before['state']} to {state}", attribute="state"),
        past.cite(other, "state", f"the {other}'s state becomes {past.state[other]['state']}"),
    ]
    if step.before["state"] in UNDECIDED and state not in ("ready", *DECISIONS):
        return Violation(
            f"`decide` returned {state!r}",
            [node],
            'It must return "committed" or "aborted"',
            evidence=evidence,
        )
    if state == "committed" and not past.sent(other, "Yes"):
        text = f"the {node} committed, although the {other} never voted yes"
        return Violation(
            text,
            [node, other],
            "Which states prove that both participants voted yes?",
            evidence=evidence,
        )
    if state not in DECISIONS:
        return None

    first_decision = past.memory.setdefault("decision", state)
    if first_decision != state:
        crash_remark = " and crashed" if other in past.crashed else ""
        text = (
            f"the {other} {first_decision}{crash_remark}. Then the {node}, "
            f"which was {step.before['state']}, "
            f"{state}"
        )
        return Violation(
            text,
            [node, other],
            f"Given what the {node} knew, what could the {other} have decided?",
            evidence=evidence,
        )
    return None


all_decide = Rule(
    "Termination", "Every running participant that has voted yes decides.", "liveness"
)


@all_decide.on_end
def _find_blocked_participant(past: Past) -> Violation | None:
    for company in COMPANIES:
        state = past.state[company]["state"]
        if company not in past.crashed and state in UNDECIDED:
            return Violation(
                f"the {company} is still {state}",
                [company],
                'Return "committed" or "aborted"',
                evidence=[past.cite(company, "state", f"the {company} becomes {state}")],
            )
    return None


def report_termination(trace: Trace) -> str:
    return (
        "Whichever of its messages was the coordinator's last, the participants reached the same "
        "decision, and neither was blocked."
    )


STEPS = (
    StepCheck(
        "both or none",
        ("TwoPhaseAgency",),
        Part(
            "both or none",
            "Nobody has half a trip",
            points=1,
            scenario=summer,
            rules=(both_or_none, decided),
            roles={"agency": "TwoPhaseAgency", "airline": "Holding", "hotel": "Holding"},
        ),
        report_bookings,
        seeds=range(len(BUSY_COMPANIES)),
    ),
    StepCheck("bad luck", ("bad_luck",), check_counterexample),
    StepCheck(
        "three phases",
        ("ThreePhaseCompany",),
        Part(
            "three phases",
            "The participants agree without the coordinator",
            points=1,
            scenario=crash_coordinator,
            rules=(one_decision, all_decide),
            roles={
                "agency": "ThreePhaseAgency",
                "airline": "ThreePhaseCompany",
                "hotel": "ThreePhaseCompany",
            },
        ),
        report_termination,
        seeds=range(len(TERMINATIONS)),
        shrinking=0,
    ),
)
