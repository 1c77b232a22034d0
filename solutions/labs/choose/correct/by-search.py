"""Searches for the cheapest choice that meets each brief.

With it, `labkit audit choose` tells you whether your variation of the briefs can be solved, and how.
It is the instructor's tool: the grader would refuse its imports.
"""

from itertools import combinations_with_replacement, product

from exercises.choose.checks import BRIEFS
from exercises.choose.rules import measure
from notebooks.support.choosing.choice import MOST_SHARDS, REGIONS, SETTINGS, Choice, round_trip

MAX_REPLICAS = 5  # per shard
TIMEOUTS = (0.1, 0.25, 0.5)
# A longer timeout is unlikely to help with these diagnoses.
NOT_ABOUT_TIMEOUTS = (
    "far",
    "saturated",
    "trusted-insider",
    "slow-failover",
    "overwritten",
    "stale",
)


def placements(brief, count):
    """Yield the lists of `count` regions, beginning with those near the clients.

    In each list, the other replicas follow the first in the order of their distance from it.
    """

    def distance_to_clients(region):
        return sum(round_trip(region, client) for client in brief.workload.clients)

    regions = sorted(REGIONS, key=distance_to_clients)
    for first, others in product(regions, combinations_with_replacement(regions, count - 1)):
        yield [first, *sorted(others, key=lambda region: round_trip(first, region))]


def settings(brief, count):
    sizes = range(1, count + 1)
    shards = range(2, min(MOST_SHARDS, brief.servers // count) + 1)
    values = {
        "write_quorum": sizes,
        "read_quorum": sizes,
        "local_reads": (False, True),
        "shards": shards,
    }
    for design, names in SETTINGS.items():
        for chosen in product(*(values[name] for name in names)):
            yield {
                "design": design,
                "tls": min(brief.outsider, brief.insider) < 1,
                **dict(zip(names, chosen)),
            }


def hopeless(brief, choice):
    """Return whether the distances or the quorum sizes alone rule a choice out."""
    replicas = choice.replicas
    if "raft" in choice.design:
        write_quorum = read_quorum = len(replicas) // 2 + 1
    else:
        write_quorum = choice.write_quorum
        read_quorum = choice.read_quorum

    for client in brief.workload.clients:
        nearest = min(replicas, key=lambda region: round_trip(client, region))
        contact = nearest if choice.design in ("quorums", "crdt") else replicas[0]
        # waits[k - 1] is how long the contacted replica waits for a quorum of k.
        waits = [0, *sorted(round_trip(contact, region) for region in replicas)[1:]]
        write_ms = round_trip(client, contact) + waits[write_quorum - 1]
        if choice.design == "quorums":  # a write reads first
            write_ms += waits[read_quorum - 1]
        if choice.local_reads:
            read_ms = round_trip(client, nearest)
        else:
            read_ms = round_trip(client, contact) + waits[read_quorum - 1]
        if write_ms > brief.write_ms or read_ms > brief.read_ms:
            return True

    if write_quorum == 1 and not brief.lost and set(brief.faults) != {"partition"}:
        return True  # a write may be lost with its only replica
    if brief.fresh and choice.local_reads:
        return True
    largest_region = max(replicas.count(region) for region in replicas)
    failed = 1 if set(brief.faults) == {"crash"} else largest_region
    return len(replicas) - failed < max(write_quorum, read_quorum)


def passing(brief, counts):
    """Yield the choices with these numbers of replicas that meet the brief."""
    for count in counts:
        for replicas, setting in product(placements(brief, count), list(settings(brief, count))):
            if hopeless(brief, Choice(replicas=replicas, **setting)):
                continue
            for timeout in TIMEOUTS:
                data = {**setting, "replicas": replicas, "timeout": timeout}
                measurements = measure(brief, Choice(**data))
                miss = next((result for result in measurements if not result.met), None)
                if miss is None:
                    yield data
                elif miss.diagnosis in NOT_ABOUT_TIMEOUTS:
                    break


def solve(brief):
    most = min(MAX_REPLICAS, brief.servers)
    for data in passing(brief, range(1, most + 1)):
        print(f"{brief.name} can be met by {data}")
        return data
    raise LookupError(
        f"the brief {brief.name} has no solution with up to {most} replicas and a timeout among "
        f"{TIMEOUTS}: relax it"
    )


choices = {brief.name: solve(brief) for brief in BRIEFS}
