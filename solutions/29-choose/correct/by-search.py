"""Searches for the cheapest choice that meets each brief, so `labkit audit choose` tells you
whether your variation of the briefs can be solved, and how.

It is the instructor's tool: the grader would refuse its imports.
"""

from itertools import combinations_with_replacement, product

from labkit.labs.choose.checks import BRIEFS
from labkit.labs.choose.rules import measure
from labkit.units.choosing.choice import MOST_SHARDS, REGIONS, SETTINGS, Choice, round_trip

REPLICAS = 5  # per shard, at most
TIMEOUTS = (0.1, 0.25, 0.5)


def placements(brief, count):
    """Any first replica with any others, which follow by their distance from it.

    Those near the clients come first.
    """
    regions = sorted(
        REGIONS, key=lambda region: sum(round_trip(region, one) for one in brief.workload.clients)
    )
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
    """Whether the distances or the quorum sizes alone rule a choice out, so that it need not be
    run.
    """
    replicas = choice.replicas
    raft = "raft" in choice.design
    write, read = (
        (len(replicas) // 2 + 1,) * 2 if raft else (choice.write_quorum, choice.read_quorum)
    )
    gone = 1 if set(brief.faults) == {"crash"} else max(map(replicas.count, replicas))
    for client in brief.workload.clients:
        nearest = min(replicas, key=lambda region: round_trip(client, region))
        asked = nearest if choice.design in ("quorums", "crdt") else replicas[0]
        waits = [0, *sorted(round_trip(asked, region) for region in replicas)[1:]]
        writing = (
            round_trip(client, asked)
            + waits[write - 1]
            + (choice.design == "quorums") * waits[read - 1]
        )
        reading = (
            round_trip(client, nearest)
            if choice.local_reads
            else round_trip(client, asked) + waits[read - 1]
        )
        if writing > brief.write_ms or reading > brief.read_ms:
            return True
    unreplicated = write == 1 and not brief.lost and set(brief.faults) != {"partition"}
    return (
        unreplicated
        or (brief.fresh and choice.local_reads)
        or len(replicas) - gone < max(write, read)
    )


def passing(brief, counts):
    """The choices with these numbers of replicas that meet the brief."""
    for count in counts:
        for replicas, setting in product(placements(brief, count), list(settings(brief, count))):
            if hopeless(brief, Choice(replicas=replicas, **setting)):
                continue
            for timeout in TIMEOUTS:
                data = {**setting, "replicas": replicas, "timeout": timeout}
                miss = next((one for one in measure(brief, Choice(**data)) if not one.met), None)
                if miss is None:
                    yield data
                elif miss.diagnosis in (
                    "far",
                    "saturated",
                    "trusted-insider",
                    "slow-failover",
                    "overwritten",
                    "stale",
                ):
                    break  # a longer timeout is unlikely to help


def solve(brief):
    most = min(REPLICAS, brief.servers)
    for data in passing(brief, range(1, most + 1)):
        print(f"{brief.name} can be met by {data}")
        return data
    raise LookupError(
        f"the brief {brief.name} has no solution with up to {most} replicas and a timeout among "
        f"{TIMEOUTS}: relax it"
    )


choices = {brief.name: solve(brief) for brief in BRIEFS}
