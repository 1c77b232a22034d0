"""What a brief can require, and how each requirement is measured."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from math import inf

from labkit.units.choosing.choice import Choice, region_of, round_trip
from labkit.units.choosing.experiments import (
    DURATION,
    FAULTS,
    Outcome,
    forged,
    lagging,
    run,
    throughput,
)
from labkit.units.choosing.workload import Workload

from labkit import LabkitError

# that a brief may allow: a longer one could not be told from an endless one
LONGEST_OUTAGE = DURATION - 1
EVENTS = {
    "crash": "a server is destroyed",
    "disaster": "a region is destroyed",
    "partition": "a region is cut off",
}


@dataclass(frozen=True)
class Brief:
    """A customer's requirements. Raises LabkitError if they cannot be measured.

    servers: the budget. write_ms, read_ms: the limits on the median latency, in each region that
    has clients. faults: keys of `EVENTS`; each is tried on one region after the other. outage: the
    seconds that a request may then wait. everywhere: whether that includes clients in a region that
    is cut off. lost: the acknowledged writes that a run may lose. fresh: whether stale reads are
    forbidden. throughput: the operations per second required. outsider, insider: the share of the
    shards that an attacker on the network, or in one server, may corrupt.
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
            round_trip(region, region)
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
        cut_off = (
            ", even in that region" if self.everywhere else ", except in a region that is cut off"
        )
        lost = f"at most {self.lost}" if self.lost else "no"
        stated = {
            "Budget": f"at most {self.servers} servers",
            "Write latency": (
                f"a median of at most {self.write_ms:g} ms in each region with clients"
            ),
            "Read latency": f"a median of at most {self.read_ms:g} ms in each region with clients",
            "Throughput": self.throughput
            and f"at least {self.throughput:,} operations a second (model)",
            "Availability": f"when {events}, no request waits longer than {self.outage:g} s"
            + cut_off * ("partition" in self.faults),
            "Durability": f"{lost} acknowledged writes are lost in any run",
            "Consistency": self.fresh and "no read is stale in any run, even if some replicas lag",
            "Network attacker": self.outsider < 1
            and f"corrupts {_share(self.outsider, 'at most ')} (model)",
            "Attacker in one server": self.insider < 1
            and f"corrupts {_share(self.insider, 'at most ')} (model)",
        }
        return {name: text for name, text in stated.items() if isinstance(text, str)}


@dataclass(frozen=True)
class Measurement:
    """How a choice fares in one requirement. hint, diagnosis: for a miss.

    outcome: the run that decided it, if any.
    """

    requirement: str
    met: bool
    text: str
    hint: str
    diagnosis: str
    outcome: Outcome | None = None


def measure(brief: Brief, choice: Choice) -> Iterator[Measurement]:
    """Run a choice against a brief, the cheapest experiments first.

    One that is over budget is not run at all.
    """
    text = f"the number of servers is {choice.servers}"
    hint = "Each replica of each shard is a server."
    yield Measurement("Budget", choice.servers <= brief.servers, text, hint, "over-budget")
    if choice.servers > brief.servers:
        return
    yield from _security(brief, choice)
    if brief.throughput:
        rate = throughput(choice)
        hint = "Which servers does each operation keep busy?"
        text = f"the servers manage {rate:,} operations a second"
        yield Measurement("Throughput", rate >= brief.throughput, text, hint, "saturated")
    calm = run(choice, brief.workload)
    yield _latency(calm, brief, "Write", "writer", brief.write_ms)
    yield _latency(calm, brief, "Read", "reader", brief.read_ms)
    if fails_unprovoked := len(calm.lost) > brief.lost:
        yield _durability(calm, brief)
    faulty = [
        run(choice, brief.workload, fault, region)
        for fault in brief.faults
        for region in dict.fromkeys(
            choice.replicas + brief.workload.clients * (fault == "partition")
        )
    ]
    yield _availability(
        max(faulty, key=lambda one: one.waited(one.longest(brief.everywhere))), brief
    )
    if not fails_unprovoked:
        yield _durability(max(calm, *faulty, key=lambda one: len(one.lost)), brief)
    if brief.fresh:
        probes = [lagging(choice, behind)[1] for behind in choice.groups[0][1:]]
        yield _consistency(next((one for one in (calm, *faulty, *probes) if one.stale), calm))


def _share(share: float, bound: str = "") -> str:
    return f"{bound}{share:.0%} of the data" if share else "no data"


def _security(brief: Brief, choice: Choice) -> Iterator[Measurement]:
    for requirement, limit, insider in (
        ("Network attacker", brief.outsider, False),
        ("Attacker in one server", brief.insider, True),
    ):
        if limit < 1:
            share = forged(choice, insider)
            hint = "Replicas believe each other. How many keys does one server have a say in?"
            why = (
                (hint, "trusted-insider")
                if choice.tls
                else ("How does a server know who sent a message?", "no-tls")
            )
            yield Measurement(
                requirement, share <= limit, f"forged messages corrupt {_share(share)}", *why
            )


def _latency(calm: Outcome, brief: Brief, name: str, kind: str, limit: float) -> Measurement:
    region = max(brief.workload.clients, key=lambda region: calm.latency(kind, region))
    median = calm.latency(kind, region)
    own = [one for one in calm.history if one.client == f"{region}-{kind}"]
    text = f"a {name.lower()} from {region} " + (
        f"takes {median:g} ms" if median < inf else "never gets a reply"
    )
    if 2 * sum(bool(one.timeouts) for one in own) >= len(own):
        why = (
            "Requests time out although nothing has failed. How long does one attempt need?",
            "short-timeout",
        )
    else:
        server = ([one for one in own if one.end < inf] or own)[-1].server
        away = round_trip(region, region_of(server))
        why = (
            f"The round trip to {server} is {away} ms. Does that server wait for others before it "
            "replies?",
            "far",
        )
    return Measurement(f"{name} latency", median <= limit, text, *why, calm)


def _availability(outcome: Outcome, brief: Brief) -> Measurement:
    longest = outcome.longest(brief.everywhere)
    waited = outcome.waited(longest)
    if longest.end == inf and waited > LONGEST_OUTAGE:
        text = f"{outcome.situation}, {longest.client} still has no reply after {waited:g} s"
        why = (
            "Which replicas can it still reach? Are they enough, and does the timeout let them "
            "answer?",
            "blocked",
        )
    else:
        text = f"{outcome.situation}, {longest.client} waits {waited:g} s"
        why = (
            "What has to time out, and how often, before this client is served again?",
            "slow-failover",
        )
    return Measurement("Availability", waited <= brief.outage, text, *why, outcome)


def _durability(outcome: Outcome, brief: Brief) -> Measurement:
    lost = len(outcome.lost)
    text = (
        f"{outcome.situation}, the store loses {lost} of {len(outcome.writes)} acknowledged writes"
    )
    why = {
        "": ("What happens to a list if two servers change it at the same time?", "overwritten"),
        "partition": (
            "Which side acknowledged them, and what happens to its data after the partition?",
            "diverged",
        ),
    }.get(
        outcome.fault,
        (
            "Which replicas had a write when it was acknowledged, and which one took over?",
            "too-early",
        ),
    )
    return Measurement(
        "Durability", lost <= brief.lost, text if lost else "no run loses a write", *why, outcome
    )


def _consistency(outcome: Outcome) -> Measurement:
    stale = outcome.stale
    text = "no run has a stale read"
    if stale:
        read = stale[0]
        text = (
            f"{outcome.situation}, {read.server} gives {read.client} a list that lacks an "
            "acknowledged write"
        )
    hint = "How can the server that answers a read know that it has every acknowledged write?"
    return Measurement("Consistency", not stale, text, hint, "stale", outcome)
