"""A nemesis: faults drawn at random from a seed, as in Jepsen.

Swarm testing (Groce, Zhang, Eide, Chen and Regehr, "Swarm Testing", ISSTA 2012): a run with every
kind of fault at once finds less than many runs with a few kinds each, since one fault can hide what
another would show (a node that is always down never has to vote). So each seed turns on a random
subset of the kinds, each as often and as long as the seed says.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Collection
from typing import Any, NamedTuple

from labkit.engine import latency
from labkit.engine.faults import Fault, Faults
from labkit.errors import LabkitError

Act = tuple[str, tuple[Any, ...], dict[str, Any]]  # an action, its arguments, its options


class Episode(NamedTuple):
    """A fault and the action that undoes it."""

    start: float
    end: float
    begin: Act
    undo: Act
    down: str | None  # the node that does nothing meanwhile


def nemesis(
    seed: int,
    nodes: int | Collection[str],
    seconds: float,
    *,
    kinds: Collection[str] | None = None,
    heal_at: float | None = None,
    down: int | None = None,
) -> Faults:
    """Generate random faults for `seconds` of virtual time.

    The same arguments give the same faults::

        Cluster(Raft, size=5, faults=nemesis(seed=7, nodes=5, seconds=30, heal_at=20))

    nodes: their ids, or their number (n1, n2, ...). kinds: the kinds of fault to use. The default
    is a random subset of those that a correct crash-recovery protocol survives, which excludes
    "garble", "torn", "lost", "misdirect", "rot" and "full". heal_at: the time by which all faults
    are undone. Without it, a fault that would end after `seconds` remains. down: how many nodes may
    be crashed or paused at once; by default a minority.

    Raises LabkitError for an unknown kind or an invalid number.
    """
    ids = _ids(nodes)
    known = [*SURVIVABLE, *CORRUPTING]
    for kind in kinds or ():
        if kind not in known:
            raise LabkitError(
                f"unknown kind of fault {kind!r}; a nemesis supports {', '.join(known)}"
            )
    if not (isinstance(seconds, int | float) and 0 < seconds < float("inf")):
        raise LabkitError(f"seconds={seconds!r}: pass the duration in virtual seconds")
    if heal_at is not None and not (isinstance(heal_at, int | float) and heal_at > 0):
        raise LabkitError(
            f"heal_at={heal_at!r}: pass the virtual time, in seconds, at which all faults are "
            "repaired"
        )
    if not isinstance(seed, int):
        raise LabkitError(f"seed={seed!r}: the seed must be an integer")
    most = (len(ids) - 1) // 2 if down is None else down
    end = seconds if heal_at is None else min(seconds, heal_at)
    episodes: list[Episode] = []
    for kind in _swarm(seed, ids) if kinds is None else sorted(set(kinds), key=known.index):
        episodes += _episodes(random.Random(f"{seed}/nemesis/{kind}"), kind, ids, end)
    faults: list[Fault] = []
    still_down: list[Episode] = []
    for episode in sorted(episodes, key=lambda episode: episode.start):
        if episode.down is not None:
            still_down = [other for other in still_down if other.end > episode.start]
            if len(still_down) >= most or any(other.down == episode.down for other in still_down):
                continue
            still_down.append(episode)
        faults.append(_fault(episode.start, episode.begin))
        if episode.end < end or heal_at is not None:
            faults.append(
                _fault(min(episode.end, end if heal_at is None else heal_at), episode.undo)
            )
    return Faults(faults)


def _ids(nodes: int | Collection[str]) -> list[str]:
    if isinstance(nodes, int) and not isinstance(nodes, bool) and nodes > 0:
        return [f"n{number}" for number in range(1, nodes + 1)]
    if (
        isinstance(nodes, list | tuple | set | frozenset)
        and nodes
        and all(isinstance(id, str) for id in nodes)
    ):
        return sorted(nodes) if isinstance(nodes, set | frozenset) else list(nodes)
    raise LabkitError(
        f"nodes={nodes!r}: pass the number of nodes or their ids, as in nodes=cluster.ids"
    )


def _swarm(seed: int, ids: list[str]) -> list[str]:
    """The kinds that this seed turns on."""
    rng = random.Random(f"{seed}/nemesis")
    able = [
        kind
        for kind in SURVIVABLE
        if len(ids) > 1 or kind in ("crash", "pause", "slow", "clock", "slow-disk")
    ]
    chosen = [kind for kind in able if rng.random() < 0.5]
    return chosen or [rng.choice(able)]


def _episodes(rng: random.Random, kind: str, ids: list[str], end: float) -> list[Episode]:
    """All troubles of one kind.

    How often they come, and how long they last, differs from seed to seed by a factor of twenty or
    so.
    """
    make = (SURVIVABLE | CORRUPTING)[kind]
    every = end * 10 ** rng.uniform(-1.5, -0.3)
    lasting = end * 10 ** rng.uniform(-1.7, -0.5)
    found: list[Episode] = []
    time = rng.expovariate(1 / every)
    while time < end and len(found) < 200:
        start = round(max(time, 0.001), 3)
        stop = round(start + max(0.001, rng.expovariate(1 / lasting)), 3)
        begin, undo = make(rng, ids)
        # one at a time
        if start < end and not (kind == "partition" and found and start <= found[-1].end):
            found.append(
                Episode(
                    start, stop, begin, undo, begin[1][0] if kind in ("crash", "pause") else None
                )
            )
        time += rng.expovariate(1 / every)
    return found


def _fault(time: float, act: Act) -> Fault:
    action, args, options = act
    return Fault(time, action, *args, **options)


# --- kinds: what begins, and what undoes it


Make = Callable[[random.Random, list[str]], tuple[Act, Act]]


def _on_a_node(do: str, undo: str) -> Make:
    def make(rng: random.Random, ids: list[str]) -> tuple[Act, Act]:
        id = rng.choice(ids)
        return (do, (id,), {}), (undo, (id,), {})

    return make


def _slow(rng: random.Random, ids: list[str]) -> tuple[Act, Act]:
    id = rng.choice(ids)
    return ("slow", (id,), {"seconds": _log_uniform(rng, 0.001, 0.05)}), (
        "slow",
        (id,),
        {"seconds": None},
    )


def _partition(rng: random.Random, ids: list[str]) -> tuple[Act, Act]:
    """Two sides, as unequal as it comes; sometimes they overlap in a bridge, sometimes one still
    hears the other.
    """
    mixed = rng.sample(ids, len(ids))
    cut = rng.randint(1, max(1, len(ids) - 1))
    left = mixed[:cut]
    right = mixed[cut:]
    shape = rng.random()
    options = {}
    if shape < 0.25 and len(ids) > 2:
        right = [left[-1], *right] if len(left) > 1 else right
        left = left if len(left) > 1 else [*left, right[0]]
    elif shape < 0.5 and right:
        options = {"one_way": True}
    groups = [sorted(group, key=ids.index) for group in (left, right) if group]
    return ("partition", tuple(groups), options), ("heal", (), {})


def _on_a_link(name: str, value: Callable[[random.Random], Any], undone: Any, **more: Any) -> Make:
    """A setting of one link: both ways, or one."""

    def make(rng: random.Random, ids: list[str]) -> tuple[Act, Act]:
        pair = tuple(rng.sample(ids, 2)) if len(ids) > 1 else (ids[0], None)
        options = {"one_way": True} if rng.random() < 0.4 else {}
        return ("link", pair, {name: value(rng)} | more | options), (
            "link",
            pair,
            {name: undone} | options,
        )

    return make


def _loss(rng: random.Random, ids: list[str]) -> tuple[Act, Act]:
    """Everywhere or on one link, in bursts or not."""
    everywhere = rng.random() < 0.3
    pair: tuple[Any, ...] = () if everywhere or len(ids) < 2 else tuple(rng.sample(ids, 2))
    burst = {"burst": round(rng.uniform(2, 12), 1)} if rng.random() < 0.5 else {}
    chance = round(rng.uniform(0.02, 0.3 if everywhere else 0.8), 2)
    return ("link", pair, {"loss": chance} | burst), ("link", pair, {"loss": 0.0, "burst": None})


def _delay(rng: random.Random) -> latency.Latency:
    typical = _log_uniform(rng, 0.02, 0.5)
    model = rng.randrange(3)
    if model == 0:
        return latency.Exponential(mean=typical)
    return (
        latency.LogNormal(median=typical, sigma=0.7)
        if model == 1
        else latency.Pareto(shortest=typical, alpha=1.5)
    )


def _clock(rng: random.Random, ids: list[str]) -> tuple[Act, Act]:
    id = rng.choice(ids)
    jumps = rng.random() < 0.5
    change = (
        {"jump": round(rng.uniform(-2, 2), 3)}
        if jumps
        else {"drift": round(rng.uniform(-0.1, 0.1), 3)}
    )
    return ("clock", (id,), change), ("clock", (id,), {"offset": 0.0, "rate": 1.0})


def _on_a_disk(value: Callable[[random.Random], dict[str, Any]], undone: dict[str, Any]) -> Make:
    def make(rng: random.Random, ids: list[str]) -> tuple[Act, Act]:
        id = rng.choice(ids)
        return ("disk", (id,), value(rng)), ("disk", (id,), undone)

    return make


def _chance(rng: random.Random) -> float:
    return round(rng.uniform(0.02, 0.5), 2)


def _log_uniform(rng: random.Random, low: float, high: float) -> float:
    return round(low * (high / low) ** rng.random(), 4)


SURVIVABLE: dict[str, Make] = {
    "crash": _on_a_node("crash", "restart"),
    "pause": _on_a_node("pause", "resume"),
    "slow": _slow,
    "partition": _partition,
    "cut": _on_a_link("cut", lambda rng: True, False),
    "clog": _on_a_link("clog", lambda rng: True, False),
    "loss": _loss,
    "delay": _on_a_link("latency", _delay, None),
    "duplicate": _on_a_link("duplicate", _chance, 0.0),
    "reorder": _on_a_link("reorder", _chance, 0.0),
    "corrupt": _on_a_link("corrupt", _chance, 0.0),
    "narrow": _on_a_link(
        "bandwidth", lambda rng: round(_log_uniform(rng, 500, 50_000)), None, queue=20
    ),
    "clock": _clock,
    "slow-disk": _on_a_disk(
        lambda rng: {"latency": _log_uniform(rng, 0.001, 0.1)}, {"latency": None}
    ),
}
CORRUPTING: dict[str, Make] = {
    "garble": _on_a_link("corrupt", _chance, 0.0, checksum=False),
    "torn": _on_a_disk(
        lambda rng: {"survive": "subset", "torn": _chance(rng)}, {"survive": "prefix", "torn": 0.0}
    ),
    "lost": _on_a_disk(lambda rng: {"lost": _chance(rng)}, {"lost": 0.0}),
    "misdirect": _on_a_disk(lambda rng: {"misdirect": _chance(rng)}, {"misdirect": 0.0}),
    "rot": _on_a_disk(lambda rng: {"rot": _chance(rng)}, {"rot": 0.0}),
    "full": _on_a_disk(lambda rng: {"full": True}, {"full": False}),
}
