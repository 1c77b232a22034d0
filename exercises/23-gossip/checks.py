"""Checks for the gossip lab: an available, convergent add-wins set (Shapiro et al. 2011, section
3.3.5), whose adds are broadcast within the targets of Gossip Glomers' challenges 3d and 3e.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from itertools import count, cycle
from typing import Any

from labkit import Cluster
from labkit.authoring import (
    Adversary,
    ClockSkew,
    Crashes,
    Delays,
    Duplicates,
    Exercise,
    MessageLoss,
    Part,
    Partitions,
    Process,
    Scenario,
    SystemModel,
    scenario,
)

from .rules import ANSWER, LOAD, NEARBY, PROBE, RATE, RULES, SETTLE, Cost, efficiency

TIMEOUT = ANSWER + 0.1  # seconds for which a client waits
# the replicas under load, and the seconds that a message between them takes
LARGE = 25
LINK = 0.1
FAST = Cost(30, 0.4, 0.6)
FRUGAL = Cost(20, 1.0, 2.0)
PROBES = 8  # how often each replica is read within the target for the median latency

MODEL = SystemModel(
    clusters=(2, 3, 3, 4, 5),
    faults=(
        Crashes(downtime=(0.0, 0.5)),
        Partitions(),
        MessageLoss(),
        Duplicates(),
        Delays(),
        ClockSkew(jump=60.0),
    ),
    assumptions=(
        "A partition or a crash may last for any time. Messages of clients are never lost or "
        "duplicated.",
        f"A replica must reply within {ANSWER:g} s, even if it reaches no other.",
        f"After {SETTLE:g} s without updates and faults, any two replicas that can reach each "
        "other must agree.",
        f"In the parts `fast` and `frugal`, there are {LARGE} nodes, and a message between them "
        f"takes {LINK * 1000:g} ms. Faults occur there only after the measurement.",
    ),
)


def add(s: Scenario, node: str, element: int) -> None:
    """Add an element, and wait for the reply."""
    s.call("c1", node, "Add", element=element, timeout=TIMEOUT)


def remove(s: Scenario, node: str, element: int) -> None:
    """Remove an element between two reads, which show what the replica has observed and what it has
    done.
    """
    read(s, node)
    s.call("c1", node, "Remove", element=element, timeout=TIMEOUT)
    read(s, node)


def read(s: Scenario, *nodes: str) -> list[Any]:
    """Read these replicas, or all that are running, one after the other. Returns their values."""
    calls = [s.call("c1", node, "Read", timeout=TIMEOUT) for node in nodes or s.running()]
    return [getattr(call.reply, "value", None) for call in calls]


def settle(s: Scenario) -> None:
    """Wait until the replicas must agree, and read them.

    An early read catches what is wrong only for a while.
    """
    s.wait(0.05, 0.3)
    read(s)
    s.wait(SETTLE)
    read(s)


def fresh(s: Scenario, number: int) -> list[int]:
    """Distinct elements that depend on the seed. One of them is 0."""
    return s.random.sample([0, *s.random.sample(range(1, 100), number - 1)], number)


@scenario
def spreads(s: Scenario) -> None:
    """Each replica adds an element on a healthy network, and one element is added twice."""
    read(s, "n1")
    elements = fresh(s, 5)
    for node, element in zip(s.others(), [*elements[:-1], elements[0]], strict=True):
        add(s, node, element)
        read(s, node)
    settle(s)


@scenario
def heals(s: Scenario) -> None:
    """Both sides of a long partition add elements.

    In some runs, a later add follows those that were lost.
    """
    alone, *rest = s.others()
    elements = fresh(s, 6)
    add(s, alone, elements.pop())
    s.wait(0.3)
    s.isolate(alone)
    for node in (alone, alone, *rest):
        add(s, node, elements.pop())
    read(s)
    s.wait(20.0 if s.cluster.seed % 2 else 1.0)
    s.cluster.heal()
    if s.cluster.seed % 4 < 2:
        add(s, alone, elements.pop())
    settle(s)


@scenario
def relays(s: Scenario) -> None:
    """An element reaches only one other replica, and its origin then crashes for good.

    So does a bystander, a different one in each run.
    """
    bystander = s.nodes()[s.cluster.seed % 5]
    origin, witness, *_ = s.others(bystander)
    s.isolate(origin, witness)
    add(s, origin, s.random.randrange(100))
    settle(s)
    s.crash(origin, bystander)
    s.cluster.heal()
    settle(s)


@scenario
def removes(s: Scenario) -> None:
    """Elements are removed where they were not added, and a replica with the old set returns from a
    partition.

    One element was added twice, one is added again, and one is removed before it exists.
    """
    first, second, stale = s.others()
    once, twice, again, absent, kept = fresh(s, 5)
    remove(s, second, absent)
    s.isolate(first)
    for node, element in (
        (first, once),
        (first, twice),
        (stale, twice),
        (stale, again),
        (first, kept),
    ):
        add(s, node, element)
    s.cluster.heal()
    settle(s)
    s.isolate(stale)
    for element in (once, twice, again):
        remove(s, second, element)
    add(s, second, again)
    add(s, first, absent)
    read(s)
    s.wait(20.0 if s.cluster.seed % 2 else 0.5)
    s.cluster.heal()
    settle(s)


@scenario
def conflicts(s: Scenario) -> None:
    """The sides of a partition add and remove the same elements, in either order and with skewed
    clocks.

    The remover is the busier side. Two replicas remove one element concurrently, and it is then
    added again.
    """
    adder, remover, third = s.others()
    s.cluster.clock(s.random.choice([adder, remover]), offset=30.0)
    before, after, unseen, both, cycled = elements = fresh(s, 5)
    for element in (before, after, both, cycled):
        add(s, s.random.choice([adder, remover]), element)
    settle(s)
    s.cluster.partition({adder}, {remover}, {third})
    add(s, adder, before)
    add(s, adder, unseen)
    add(s, remover, cycled)
    for element in elements:
        remove(s, remover, element)
        add(s, remover, element)
        remove(s, remover, element)
    add(s, adder, after)
    for node in (third, adder):
        remove(s, node, both)
    add(s, adder, both)
    s.cluster.heal()
    settle(s)


@scenario
def restarts(s: Scenario) -> None:
    """An isolated replica restarts after each update, and adds an element that it has removed
    before.

    Later, all restart, and none can ask another.
    """
    node, other, _ = s.others()
    own, again, learned, gone = fresh(s, 4)
    add(s, node, again)
    add(s, other, learned)
    add(s, other, gone)
    settle(s)
    s.isolate(node)
    for update, element in ((remove, again), (add, again), (add, own), (remove, gone)):
        update(s, node, element)
        if element == again:  # if this add is lost before the restart, the disk is not to blame
            read(s, node)
        s.restart(node)
        read(s, node)
    s.cluster.heal()
    settle(s)
    s.cluster.partition(*({id} for id in s.nodes()))
    s.restart(*s.nodes())
    read(s)


def _requests(s: Scenario, prefix: str, pause: float, requests: Any) -> Process:
    """Send each (node, kind, fields) after a pause, from as few clients as the replies allow."""
    for node, kind, fields in requests:
        clients = (s.cluster.client(f"{prefix}{number}") for number in count(1))
        client = next(
            one for one in clients if not one.operations or one.operations[-1].outcome != "pending"
        )
        s.invoke(client.id, node, kind, timeout=TIMEOUT, **fields)
        yield pause


def load(s: Scenario, target: Cost) -> bool:
    """Clients add and read at random replicas, while probes read all replicas in turn.

    Returns False if it has to abort the run, because the replicas send more than twice the messages
    that the whole load may take.
    """
    s.cluster.link(latency=NEARBY)
    s.cluster.link(latency=None, clients=False)
    s.wait(0.0, 0.2)
    nodes = s.nodes()
    start = s.now
    operations = round(RATE * LOAD)
    elements = s.random.sample(range(100, 1000), operations)
    kinds = [
        ("Read", {}) if place % 2 else ("Add", {"element": one})
        for place, one in enumerate(elements)
    ]
    s.spawn(_requests(s, "user", 1 / RATE, [(s.random.choice(nodes), *kind) for kind in kinds]))
    probes = s.spawn(
        _requests(
            s, PROBE, target.median / PROBES / LARGE, ((id, "Read", {}) for id in cycle(nodes))
        )
    )
    while s.now < start + LOAD + 1.2 * target.maximum:
        s.wait(0.2)
        if s.now < start + LOAD and _messages(s, start).total() > 2 * target.messages * operations:
            return False
        if s.now > start + LOAD and _agree(read(s)):
            break
    s.stop(probes)
    return True


def _messages(s: Scenario, since: float) -> Counter[str | None]:
    """How many messages each replica has sent to the others."""
    nodes = set(s.nodes())
    sends = s.cluster.trace.select("send")
    return Counter(
        one.node for one in sends if one.time >= since and one.node in nodes and one.peer in nodes
    )


def _agree(values: list[Any]) -> bool:
    return all(
        isinstance(value, list) and sorted(map(str, value)) == sorted(map(str, values[0]))
        for value in values
    )


def under_load(target: Cost) -> Callable[[Cluster], None]:
    """The scenario that measures a broadcast.

    Faults follow, so that the measured program is the reliable one: the busiest replica crashes for
    good, and all others add while they are cut off, so that luck does not decide.
    """

    @scenario
    def broadcast(s: Scenario) -> None:
        if not load(s, target):
            return
        busiest = max(s.nodes(), key=_messages(s, 0.0).__getitem__)
        alone, other, *_ = rest = s.others(busiest)
        s.isolate(alone)
        add(s, busiest, 1)
        s.wait(0.4)
        s.crash(busiest)
        s.cluster.partition(*({id} for id in rest))
        for element, node in ((2, alone), (2, other), *enumerate(rest, 3)):
            add(s, node, element)
        remove(s, alone, 2)
        s.restart(*rest)
        read(s, alone)
        s.wait(0.2)
        s.cluster.heal()
        deadline = s.now + SETTLE
        while s.now <= deadline and not _agree(read(s)):
            s.wait(0.25)
        if s.now > deadline:
            read(s)

    return broadcast


def client(s: Scenario, name: str, elements: list[int], pause: float) -> Process:
    """Updates a few elements at random replicas, and often reads before and after."""
    rng = s.rng(name)
    while True:
        yield rng.uniform(0, pause)
        node = rng.choice(s.running() or s.nodes())
        kind = rng.choice(["Add", "Remove"])
        for request in ["Read"] * (rng.random() < 0.5) + [kind] + ["Read"] * (rng.random() < 0.5):
            fields = {} if request == "Read" else {"element": rng.choice(elements)}
            yield s.invoke(name, node, request, timeout=TIMEOUT, **fields)


@scenario
def adversary(s: Scenario) -> None:
    elements = s.random.sample(range(-2, 10), s.random.choice([1, 2, 4, 12]))
    pause = s.random.choice([0.02, 0.1, 0.4])
    clients = s.spawn(*(client(s, name, elements, pause) for name in ("ann", "bob")))
    s.attack(MODEL, s.random.choice([0.5, 1.0, 2.0]))
    s.stop(clients)
    if s.random.random() < 0.3:  # the others must agree without one replica
        s.wait(0.05)
        read(s, victim := s.random.choice(s.nodes()))
        s.crash(victim)
    settle(s)
    survivor = s.random.choice(s.running())
    for element in elements[:2]:  # by now, a remove observes every add
        remove(s, survivor, element)


def _cost_part(name: str, title: str, target: Cost) -> Part:
    rules = (*RULES, efficiency(target))
    return Part(
        name,
        title,
        1,
        under_load(target),
        rules,
        LARGE,
        latency=LINK,
        defended=False,
        runs=1,
        shrunk=False,
    )


exercise = Exercise(
    "A set that is always available",
    ("Replica",),
    (
        Part("spread", "An added element reaches every replica", 0.5, spreads, RULES, runs=2),
        Part(
            "heal",
            "Both sides of a partition accept adds, and converge after it heals",
            1,
            heals,
            RULES,
            size=3,
        ),
        Part(
            "relay", "An element spreads although its origin has crashed", 1, relays, RULES, runs=5
        ),
        Part(
            "remove",
            "A removed element stays removed until it is added again",
            1,
            removes,
            RULES,
            size=3,
        ),
        Part("conflict", "An add wins over a concurrent remove", 1, conflicts, RULES, size=3),
        Part("restart", "A replica forgets nothing in a restart", 1, restarts, RULES, size=3),
        _cost_part("fast", "Broadcast with low latency", FAST),
        _cost_part("frugal", "Broadcast with few messages", FRUGAL),
        Adversary(2.5, MODEL, adversary, RULES, runs=700),
    ),
)
