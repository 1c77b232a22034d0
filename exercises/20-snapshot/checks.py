"""Checks for the lab on consistent snapshots of a bank (Chandy and Lamport 1985, section 3).

Clients make payments and request snapshots; the parts differ in how the channels behave.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from itertools import permutations

from labkit import Cluster
from labkit.authoring import (
    Adversary,
    ClockSkew,
    Delays,
    Exercise,
    Part,
    Past,
    Process,
    Scenario,
    SystemModel,
    scenario,
    shows_attributes,
)

from . import rules
from .rules import COMPLETE, CREDITED, LONGEST, OPENING

NO_REPLY = 0.001  # seconds: the timeout of a request that needs no reply

MODEL = SystemModel(
    clusters=(2, 3, 3, 4, 5),
    faults=(Delays(), ClockSkew(jump=5.0)),
    latency=(0.001, LONGEST),
    epoch=("local_states",),
    assumptions=(
        "Any branch may be asked for a snapshot at any time, under a new name. A payment may be "
        "for 0 coins, or for the whole balance.",
        f"Without delays, a transfer must be credited within {CREDITED:g} s of its arrival, and a "
        f"snapshot must be complete within {COMPLETE:g} s.",
        rules.overhead.statement,
    ),
)


def payer(
    s: Scenario, branch: str, end: float, amounts: Sequence[int] = range(1, 21), pause: float = 0.12
) -> Process:
    """A client that asks a branch to pay the others, until the time `end`."""
    rng = s.rng(branch)
    others = [id for id in s.nodes() if id != branch]
    yield rng.uniform(0, pause)
    while s.now < end:
        to = rng.choice(others)
        amount = rng.choice(amounts)
        yield s.invoke(f"c{branch[1:]}", branch, "Pay", timeout=NO_REPLY, to=to, amount=amount)
        yield rng.uniform(0, pause)


def auditor(s: Scenario, number: int, branch: str, time: float) -> Process:
    yield time
    yield s.invoke(
        f"a{number}",
        branch,
        "Audit",
        timeout=NO_REPLY,
        snapshot=f"{branch}/{round(time * 1000)}{number}",
    )


def day(s: Scenario, snapshots: int = 5) -> None:
    """Start a client at each branch, and auditors, of whom the last three come together."""
    rng = s.random
    ids = s.nodes()
    for id in ids:
        s.cluster.clock(id, offset=round(rng.uniform(-5, 5), 3))
    last = rng.uniform(2.5, 2.7)
    times = [rng.uniform(0.6, 0.9), rng.uniform(1.4, 1.8), last, last + 0.02, last + 0.05][
        :snapshots
    ]
    branches = [rng.choice(ids), rng.choice(ids), *rng.sample(ids, 3)]
    s.spawn(*(payer(s, id, times[-1] + 1.0) for id in ids))
    s.spawn(*(auditor(s, number, branches[number], time) for number, time in enumerate(times)))


def trade(cluster: Cluster, seconds: float) -> None:
    """Run payments and five snapshots, for the notebook's animation."""
    day(s := Scenario(cluster, "trade"))
    s.wait(seconds)


def fifo_channels(s: Scenario) -> None:
    """Give every channel a constant latency of its own, so that it keeps the order of its messages."""
    for sender, receiver in permutations(s.nodes(), 2):
        s.cluster.link(
            sender, receiver, one_way=True, latency=s.random.choice([0.01, 0.05, 0.15, LONGEST])
        )


@scenario
def one(s: Scenario) -> None:
    """One snapshot, over FIFO channels."""
    fifo_channels(s)
    day(s, snapshots=1)
    s.wait(1.3 + COMPLETE)


@scenario
def several(s: Scenario) -> None:
    """Two snapshots in sequence and three at once, over FIFO channels."""
    fifo_channels(s)
    day(s)
    s.wait(3.1 + COMPLETE)


@scenario
def overtaking(s: Scenario) -> None:
    """The same over channels that reorder messages."""
    day(s)
    s.wait(3.1 + COMPLETE)


@scenario
def adversary(s: Scenario) -> None:
    """Some branches are idle, and one may start several snapshots at once."""
    rng = s.random
    ids = s.nodes()
    seconds = s.random.choice([0.6, 1.5])
    amounts = rng.choice([range(1, 21), (0, 1, 1), (7,), (0, OPENING // 2, OPENING)])
    s.spawn(
        *(
            payer(s, id, seconds + LONGEST, amounts, rng.choice([0.05, 0.2]))
            for id in ids
            if rng.random() < 0.85
        )
    )
    initiators = rng.sample(ids, rng.randint(1, len(ids)))
    spread = rng.choice([0.0, 0.1, seconds / 2])
    first = rng.uniform(0, seconds - spread)
    s.spawn(
        *(
            auditor(s, n, rng.choice(initiators), first + rng.uniform(0, spread))
            for n in range(rng.randint(1, 5))
        )
    )
    s.attack(MODEL, seconds)
    s.wait(2 * LONGEST + COMPLETE)


ATTRIBUTES = shows_attributes({"money": int, "snapshots": dict, "local_states": dict})
CUT = (ATTRIBUTES, rules.conservation, rules.consistent_cut, rules.overhead)
SAFE = (*CUT, rules.reported_states, rules.channel_states)
TIMELY = rules.progress(Past.after)
RECORDED = rules.progress(Past.after, complete=False)
# constant, so that a channel stays FIFO if shrinking omits its own latency
part = partial(Part, size=4, latency=0.05)

exercise = Exercise(
    "A snapshot of a bank",
    ("Bank",),
    (
        part(
            "cut",
            "Every branch records its state, and the cut is consistent",
            1.5,
            one,
            (*CUT, RECORDED),
        ),
        part(
            "told",
            "The initiator collects the recorded states",
            1.5,
            one,
            (*CUT, rules.reported_states, TIMELY),
        ),
        part("channels", "Money in flight is counted exactly once", 1.5, one, (*SAFE, TIMELY)),
        part("several", "Several snapshots run at the same time", 1.5, several, (*SAFE, TIMELY)),
        part(
            "overtaking",
            "Channels reorder messages",
            1.5,
            overtaking,
            (*SAFE, TIMELY),
            latency=MODEL.latency,
        ),
        Adversary(
            2.5,
            MODEL,
            adversary,
            (*SAFE, rules.progress(Past.when_stable)),
            runs=500,
            strict_runs=16,
        ),
    ),
)
