"""The guarantees of the unit "Distributed databases"."""

from labkit.authoring import Activity, Adversary, Past, Rule, Scenario, Violation
from labkit.explore import (
    ClockSkew,
    Crashes,
    Delays,
    Duplicates,
    MessageLoss,
    Partitions,
    Pauses,
    SystemModel,
)
from notebooks.support.distributed_databases import steps
from notebooks.support.distributed_databases.clocks import EPSILONS, Read, Write
from notebooks.support.distributed_databases.groups import OFFICES, Book

CUSTOMERS = ("Ann", "Bob", "Eve")
UNRELIABLE = SystemModel(
    clusters=steps.BOOKING_ROLES,
    faults=(Crashes(), Partitions(), MessageLoss(), Duplicates(), Delays(), Pauses()),
)


def _customer(s: Scenario, name: str) -> Activity:
    """Retry one booking, at first so impatiently that several coordinators run it at once."""
    rng = s.rng(name)
    booking = Book(groups=rng.sample(["a", "b"], rng.choice([1, 2, 2])))
    timeout = 0.2
    while True:
        operation = yield s.invoke(name, rng.choice(OFFICES), booking, timeout=timeout)
        if operation.outcome == "ok":
            return
        timeout *= 2


def stormy_sale(s: Scenario) -> None:
    """Three customers compete for two seats under all faults."""
    s.wait(0.4)
    customers = s.spawn(*(_customer(s, name) for name in CUSTOMERS))
    s.attack(seconds=1.5)
    s.join(customers, 10.0, expecting="every customer gets a reply")


# A node stands for a whole group here, so it does not crash. A clock starts with an error of up to
# 90% of its bound, and in one attack it cannot drift by the rest.
BOUNDED_CLOCKS = SystemModel(
    clusters=dict.fromkeys(EPSILONS, "OrderedShard"),
    faults=(Delays(clients=True), Pauses(), ClockSkew(drift=0.001)),
    latency=(0.0001, 0.005),
)

true_snapshots = Rule("Snapshot reads", "A read returns the last write up to its timestamp.")


@true_snapshots.on_end
def _find_wrong_read(past: Past) -> Violation | None:
    for call in past.calls:
        if call.kind != "Read":
            continue
        versions = past.state[call.node]["versions"]
        _, expected = max(version for version in versions if version[0] <= call.request["at"])
        if call.reply["value"] != expected:
            return Violation(f"{call.client}'s snapshot misses {expected}", [call.node])
    return None


def _reader_and_writer(s: Scenario, name: str) -> Activity:
    rng = s.rng(name)
    for number in range(8):
        read = Read(at=s.now + rng.uniform(-0.1, 0.1))
        request = rng.choice([read, Write(value=f"{name} {number}")])
        yield s.invoke(name, rng.choice(list(EPSILONS)), request, timeout=30.0)


def reads_and_writes(s: Scenario) -> None:
    """Write, and read around the present, while the clocks are wrong within their bounds."""
    for group, epsilon in EPSILONS.items():
        s.cluster.clock(group, offset=s.random.choice([-0.9, 0.0, 0.9]) * epsilon)
    s.wait(1.0)
    clients = s.spawn(*(_reader_and_writer(s, name) for name in CUSTOMERS))
    s.attack(seconds=1.0)
    s.join(clients, 15.0, expecting="every request gets a reply")


TIMESTAMP_RULES = (steps.externally_consistent, true_snapshots)
GUARANTEES = (
    Adversary(1, BOUNDED_CLOCKS, reads_and_writes, TIMESTAMP_RULES, runs=300),
    Adversary(1, UNRELIABLE, stormy_sale, steps.BOOKING_RULES, runs=200),
)
