"""What a brief can require, and how each requirement is measured."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from math import inf

from labkit import LabkitError
from notebooks.support.choosing.choice import Choice, region_of, round_trip
from notebooks.support.choosing.experiments import (
    DURATION,
    FAULTS,
    Outcome,
    forged,
    lagging,
    run,
    throughput,
)
from notebooks.support.choosing.workload import Workload

# The longest outage that a brief may allow. A run is too short to tell a longer one from an
# endless one.
LONGEST_OUTAGE = DURATION - 1
EVENTS = {
    "crash": "a server is destroyed",
    "disaster": "a region is destroyed",
    "partition": "a region is cut off",
}
OUTSIDER = "Network attacker"
INSIDER = "Attacker in one server"


@dataclass(frozen=True)
class Brief:
    """A customer's requirements.

    Attributes:
        name: The brief's key in the learner's `choices`.
        title: The brief's heading.
        story: Who the customer is.
        workload: Where the clients are, and whether they write the same keys.
        servers: How many servers the budget allows.
        write_ms: The limit on the median latency of writes, in each region that has clients.
        read_ms: The limit on the median latency of reads, in each region that has clients.
        faults: Keys of `EVENTS`. Each is tried on one region after the other.
        outage: The seconds that a request may wait during such a fault.
        everywhere: Whether `outage` also applies to clients in a region that is cut off.
        lost: How many acknowledged writes a run may lose.
        fresh: Whether stale reads are forbidden.
        throughput: The required operations per second.
        outsider: The share of the shards that an attacker on the network may corrupt.
        insider: The share of the shards that an attacker in one server may corrupt.

    Raises:
        LabkitError: The requirements cannot be measured.
    """

    name: str
    title: str
    story: str
    workload: Workload
    servers: int
    write_ms: float
    read_ms: float
    faults: tuple[str, ...]
    outage: float
    everywhere: bool = False
    lost: int = 0
    fresh: bool = False
    throughput: int = 0
    outsider: float = 1.0
    insider: float = 1.0

    def __post_init__(self) -> None:
        for region in self.workload.clients:
            round_trip(region, region)  # raises an error for an unknown region
        if not self.workload.clients or not self.faults or not set(self.faults) <= set(FAULTS):
            raise LabkitError(
                f"the brief {self.name} needs clients, and one or more of the faults "
                f"{', '.join(FAULTS)}"
            )
        if self.outage > LONGEST_OUTAGE:
            raise LabkitError(
                f"the brief {self.name} may allow an outage of at most {LONGEST_OUTAGE:g} s"
            )

    @property
    def requirements(self) -> dict[str, str]:
        """The statement of each requirement, by its name."""
        events = " or ".join(EVENTS[fault] for fault in self.faults)
        availability = f"when {events}, no request waits longer than {self.outage:g} s"
        if "partition" in self.faults:
            if self.everywhere:
                availability += ", even in that region"
            else:
                availability += ", except in a region that is cut off"
        loss_limit_text = f"at most {self.lost}" if self.lost else "no"

        in_each_region = "in each region with clients"
        statements = {
            "Budget": f"at most {self.servers} servers",
            "Write latency": f"a median of at most {self.write_ms:g} ms {in_each_region}",
            "Read latency": f"a median of at most {self.read_ms:g} ms {in_each_region}",
        }
        if self.throughput:
            statements["Throughput"] = f"at least {self.throughput:,} operations a second (model)"
        statements["Availability"] = availability
        statements["Durability"] = f"{loss_limit_text} acknowledged writes are lost in any run"
        if self.fresh:
            statements["Consistency"] = "no read is stale in any run, even if some replicas lag"
        for name, limit in self.corruption_limits.items():
            statements[name] = f"corrupts {_describe_share(limit, 'at most ')} (model)"
        return statements

    @property
    def corruption_limits(self) -> dict[str, float]:
        """The share of the shards that each attacker may corrupt, if the brief limits it."""
        limits = {OUTSIDER: self.outsider, INSIDER: self.insider}
        return {name: limit for name, limit in limits.items() if limit < 1}


@dataclass(frozen=True)
class Measurement:
    """How a choice fares in one requirement.

    Attributes:
        requirement: The requirement's name.
        met: Whether the choice meets it.
        text: What was measured.
        hint: A question for the learner, in case of a miss.
        diagnosis: A short identifier of the cause, in case of a miss.
        outcome: The run that decided it, if any.
    """

    requirement: str
    met: bool
    text: str
    hint: str
    diagnosis: str
    outcome: Outcome | None = None


def measure(brief: Brief, choice: Choice) -> Iterator[Measurement]:
    """Run a choice against a brief, the cheapest experiments first.

    A choice that is over budget is not run at all.
    """
    text = f"the number of servers is {choice.servers}"
    hint = "Each replica of each shard is a server."
    yield Measurement("Budget", choice.servers <= brief.servers, text, hint, "over-budget")
    if choice.servers > brief.servers:
        return
    yield from _measure_security(brief, choice)
    if brief.throughput:
        rate = throughput(choice)
        hint = "Which servers does each operation keep busy?"
        text = f"the servers manage {rate:,} operations a second"
        yield Measurement("Throughput", rate >= brief.throughput, text, hint, "saturated")

    calm_outcome = run(choice, brief.workload)
    yield _measure_latency(calm_outcome, brief, "Write", "writer", brief.write_ms)
    yield _measure_latency(calm_outcome, brief, "Read", "reader", brief.read_ms)
    loses_writes_without_faults = len(calm_outcome.lost) > brief.lost
    if loses_writes_without_faults:
        yield _measure_durability(calm_outcome, brief)

    faulty_outcomes = list(_runs_with_faults(brief, choice))
    worst_outcome = max(
        faulty_outcomes, key=lambda outcome: outcome.waited(outcome.longest(brief.everywhere))
    )
    yield _measure_availability(worst_outcome, brief)
    if not loses_writes_without_faults:
        yield _measure_durability(
            max(calm_outcome, *faulty_outcomes, key=lambda outcome: len(outcome.lost)), brief
        )

    if brief.fresh:
        outcomes = [calm_outcome, *faulty_outcomes]
        for replica in choice.groups[0][1:]:
            _, outcome = lagging(choice, replica)
            outcomes.append(outcome)
        stale_outcomes = [outcome for outcome in outcomes if outcome.stale]
        yield _measure_consistency(stale_outcomes[0] if stale_outcomes else calm_outcome)


def _runs_with_faults(brief: Brief, choice: Choice) -> Iterator[Outcome]:
    for fault in brief.faults:
        regions = list(choice.replicas)
        if fault == "partition":  # a region that has only clients can be cut off too
            regions += brief.workload.clients
        for region in dict.fromkeys(regions):
            yield run(choice, brief.workload, fault, region)


def _describe_share(share: float, prefix: str = "") -> str:
    return f"{prefix}{share:.0%} of the data" if share else "no data"


def _measure_security(brief: Brief, choice: Choice) -> Iterator[Measurement]:
    if choice.tls:
        hint = "Replicas believe each other. How many keys does one server have a say in?"
        diagnosis = "trusted-insider"
    else:
        hint = "How does a server know who sent a message?"
        diagnosis = "no-tls"
    for requirement, limit in brief.corruption_limits.items():
        share = forged(choice, insider=requirement == INSIDER)
        text = f"forged messages corrupt {_describe_share(share)}"
        yield Measurement(requirement, share <= limit, text, hint, diagnosis)


def _measure_latency(
    calm_outcome: Outcome, brief: Brief, name: str, kind: str, limit: float
) -> Measurement:
    """Measure the latency for the clients of this `kind` in the region where it is highest."""
    region = max(brief.workload.clients, key=lambda region: calm_outcome.latency(kind, region))
    median = calm_outcome.latency(kind, region)
    result = f"takes {median:g} ms" if median < inf else "never gets a reply"
    text = f"a {name.lower()} from {region} {result}"

    requests = [request for request in calm_outcome.history if request.client == f"{region}-{kind}"]
    timed_out = [request for request in requests if request.timeouts]
    if 2 * len(timed_out) >= len(requests):
        hint = "Requests time out although nothing has failed. How long does one attempt need?"
        diagnosis = "short-timeout"
    else:
        answered = [request for request in requests if request.end < inf]
        server = (answered or requests)[-1].server
        hint = (
            f"The round trip to {server} is {round_trip(region, region_of(server))} ms. Does that "
            "server wait for others before it replies?"
        )
        diagnosis = "far"
    return Measurement(
        f"{name} latency", median <= limit, text, hint, diagnosis, outcome=calm_outcome
    )


def _measure_availability(outcome: Outcome, brief: Brief) -> Measurement:
    longest_request = outcome.longest(brief.everywhere)
    waited_seconds = outcome.waited(longest_request)
    if longest_request.end == inf and waited_seconds > LONGEST_OUTAGE:
        text = (
            f"{outcome.situation}, {longest_request.client} still has no reply after "
            f"{waited_seconds:g} s"
        )
        hint = (
            "Which replicas can it still reach? Are they enough, and does the timeout let them "
            "answer?"
        )
        diagnosis = "blocked"
    else:
        text = f"{outcome.situation}, {longest_request.client} waits {waited_seconds:g} s"
        hint = "What has to time out, and how often, before this client is served again?"
        diagnosis = "slow-failover"
    is_met = waited_seconds <= brief.outage
    return Measurement("Availability", is_met, text, hint, diagnosis, outcome=outcome)


def _measure_durability(outcome: Outcome, brief: Brief) -> Measurement:
    lost_count = len(outcome.lost)
    text = "no run loses a write"
    if lost_count:
        write_count = len(outcome.writes)
        text = (
            f"{outcome.situation}, the store loses {lost_count} of {write_count} acknowledged "
            "writes"
        )
    if not outcome.fault:
        hint = "What happens to a list if two servers change it at the same time?"
        diagnosis = "overwritten"
    elif outcome.fault == "partition":
        hint = "Which side acknowledged them, and what happens to its data after the partition?"
        diagnosis = "diverged"
    else:
        hint = "Which replicas had a write when it was acknowledged, and which one took over?"
        diagnosis = "too-early"
    return Measurement(
        "Durability", lost_count <= brief.lost, text, hint, diagnosis, outcome=outcome
    )


def _measure_consistency(outcome: Outcome) -> Measurement:
    stale = outcome.stale
    text = "no run has a stale read"
    if stale:
        read = stale[0]
        text = (
            f"{outcome.situation}, {read.server} gives {read.client} a list that lacks an "
            "acknowledged write"
        )
    hint = "How can the server that answers a read know that it has every acknowledged write?"
    return Measurement("Consistency", not stale, text, hint, "stale", outcome=outcome)
