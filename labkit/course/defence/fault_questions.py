"""Defence questions about faults: their outcome, and the state that survives a restart."""

from __future__ import annotations

import random
from collections import Counter, defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from functools import partial
from itertools import combinations, permutations
from typing import Any, NamedTuple

from labkit.client import Operation
from labkit.cluster import Cluster
from labkit.course.defence.runs import FEWEST, LATER, MOST, DefenceQuestion, UnseenRuns, shuffled
from labkit.engine.descriptions import brief, sides

MOMENTS = 4  # at which a question is looked for, before it is given up
CHANGES = 2  # of an attribute after a fault: nobody can follow more by hand
EARLY = 3.0  # seconds: a fork makes the run again up to its moment, so that late ones take long
INJECTIONS = 10  # faults that are tried at a moment
FAULTS = frozenset({"crash", "start", "pause", "resume", "slow", "faulty", "partition", "heal", "link", "clock"})
HIDDEN = ("loss", "duplicate", "reorder", "corrupt", "cut", "clog", "schedule")  # faults that no picture shows


# --- the outcome of a fault


def ask_fault_outcome(unseen: UnseenRuns, rng: random.Random, asked: Sequence[str]) -> DefenceQuestion | None:
    """Ask for a value half a second after a crash or partition. The options are its values after other faults of the
    same kind and size. The current value and node ids are never offered, because they are the obvious guesses."""
    names = unseen.names
    for _ in range(MOMENTS):
        run = rng.choice(unseen.runs)
        time = rng.uniform(0.1, 0.8) * min(run.now, EARLY)
        if any(settings.get(fault) for settings in run.trace.at(time).links.values() for fault in HIDDEN):
            continue
        now = run.fork(at=time)
        before = dict(_attributes(now, names))
        found: dict[Observable, dict[str, list[Injection]]] = defaultdict(lambda: defaultdict(list))
        for injection in rng.choice([_crashes, _splits])(now, rng):
            for fact, value in _outcome(run, time, injection, names).items():
                if value != before.get(fact) and not {*value.split(", ")} & {*now.ids}:
                    found[fact][value].append(injection)
        rich = [fact for fact, values in found.items() if len(values) >= FEWEST]
        for fact in sorted(shuffled(rich, rng), key=lambda fact: asked.count(fact.about))[:2]:
            options = shuffled(sorted(found[fact]), rng)[:MOST]
            answer = rng.choice(options)
            injection = rng.choice(found[fact][answer])
            if not _surely(run, time, injection, names, fact, answer):
                continue
            then = _struck(run, time, injection)
            then.advance(time + LATER)
            text = f"{injection.words} Half a second later, {fact.asks}?"
            return DefenceQuestion(text, tuple(options), answer, now, then, _of(now, names), fact.about)
    return None


def _of(cluster: Cluster, names: Sequence[str]) -> tuple[str, ...]:
    """The running nodes whose classes have these names."""
    return tuple(id for id in cluster.nodes if cluster.programs[id].__name__ in names)


class Observable(NamedTuple):
    """A short value that a question can ask for. asks: the wording of the question."""

    asks: str
    about: str  # what to look at again


class Injection(NamedTuple):
    """A fault: its description, a function that injects it, and the groups of nodes that remain connected."""

    words: str
    do: Callable[[Cluster], Any]
    groups: Sequence[Sequence[str]]


def _crashes(now: Cluster, rng: random.Random) -> Iterator[Injection]:
    """Some nodes crash."""
    up = [id for id in now.ids if now.up(id)]
    for ids in _samples(up, len(up) - 1, rng):
        left = [id for id in up if id not in ids]
        yield Injection(f"{_listed(ids)} crash{'es' * (len(ids) == 1)} now.", partial(_each, ids, "crash"), [left])


def _splits(now: Cluster, rng: random.Random) -> Iterator[Injection]:
    """The network splits in two."""
    for ids in _samples(now.ids, len(now.ids) // 2, rng):
        groups = [ids, [id for id in now.ids if id not in ids]]
        up = [list(filter(now.up, group)) for group in groups]
        words = f"The network splits now: {sides(groups)}. Messages on their way across are lost."
        yield Injection(words, partial(_split, ids), up)


def _samples(ids: Sequence[str], most: int, rng: random.Random) -> list[tuple[str, ...]]:
    """Some groups of at most so many nodes, all of the same size: else the largest fault would do the most harm."""
    size = rng.randint(1, most) if most > 0 else 0
    return sorted({tuple(sorted(rng.sample(ids, size))) for _ in range(INJECTIONS)} - {()})


def _each(ids: Iterable[str], action: str, cluster: Cluster) -> None:
    for id in ids:
        getattr(cluster, action)(id)


def _split(ids: Iterable[str], cluster: Cluster) -> None:
    cluster.partition(set(ids))


def _listed(ids: Sequence[str]) -> str:
    return " and ".join(filter(None, [", ".join(ids[:-1]), ids[-1]]))


def _struck(run: Cluster, time: float, injection: Injection) -> Cluster:
    """The run up to a moment, and the fault."""
    cluster = run.fork(at=time)
    injection.do(cluster)
    return cluster


def _outcome(
    run: Cluster, time: float, injection: Injection, names: Sequence[str], chance: int = 0
) -> dict[Observable, str]:
    """What the nodes say some time after a fault. chance: other random numbers from then on."""
    cluster = _struck(run, time, injection)
    if chance:
        _change_luck(cluster, chance)
    struck = len(cluster.trace)
    waiting = [one for one in cluster.history if one.outcome == "pending"]
    cluster.advance(time + LATER)
    if any(event.kind in FAULTS and event.data != "error" for event in cluster.trace[struck:]):
        return {}  # the run has more in store, which the learner can't know
    changes = Counter((one.node, name) for one in cluster.trace[struck:] if one.kind == "state" for name in one.data)
    busy = {attribute for attribute, times in changes.items() if times > CHANGES}
    return {**dict(_attributes(cluster, names, busy)), **dict(_answers(waiting, injection))}


def _change_luck(cluster: Cluster, chance: int) -> None:
    """From now on the nodes draw other random numbers, and messages take other times, unless links have their own."""
    for id, node in cluster.nodes.items():
        node.random.seed(f"{chance}/{id}")
    network = cluster.network
    if all(link.sample is None for link in network.links):
        network.seed = chance
        cluster.link(latency=network.latency)


def _surely(
    run: Cluster, time: float, injection: Injection, names: Sequence[str], fact: Observable, value: str
) -> bool:
    """Whether no chance decides this."""
    return all(_outcome(run, time, injection, names, chance).get(fact) == value for chance in range(1, 7))


def _attributes(cluster: Cluster, names: Sequence[str], but: Container[Any] = ()) -> Iterator[tuple[Observable, str]]:
    """What the nodes say of themselves."""
    for id in _of(cluster, names):
        for name, value in vars(cluster.nodes[id]).items():
            about = f"what becomes of `{name}` after a fault"
            if name.startswith("_") or (id, name) in but:
                continue
            if isinstance(value, list | tuple | set | frozenset) and all(isinstance(one, str) for one in value):
                value = ", ".join(sorted(value)) or "empty"
            if isinstance(value, str | int | None) and len(str(value)) < 20:
                yield Observable(f"what is {id}'s `{name}`", about), brief(value)


def _answers(waiting: Sequence[Operation], injection: Injection) -> Iterator[tuple[Observable, str]]:
    """Which of two clients, who were waiting for an answer, have it; if the fault has treated both alike."""
    for one, other in combinations(waiting[:4], 2):
        if not any({one.to, other.to} <= {*group} for group in injection.groups):
            continue
        said = _which(one.client, other.client, one.outcome == "ok", other.outcome == "ok")
        asks = f"which of the customers {one.client} and {other.client} will have an answer"
        yield Observable(asks, "which customers are still answered after a fault"), said


def _which(one: str, other: str, first: bool, second: bool) -> str:
    return "both" if first and second else f"only {one}" if first else f"only {other}" if second else "neither"


# --- state after a restart


def ask_restart(unseen: UnseenRuns, rng: random.Random, asked: Sequence[str]) -> DefenceQuestion | None:
    """Ask which of two attributes keep their value when a node crashes and restarts at once."""
    about = "what a node still knows after a restart"
    if about in asked:
        return None
    found: dict[tuple[bool, bool], list[tuple[Cluster, float, str, tuple[str, str]]]] = defaultdict(list)
    for run in unseen.runs:
        time = rng.uniform(0.1, 0.9) * min(run.now, EARLY)
        for id in _of(run.fork(at=time), unseen.names):
            kept = _kept(run, time, id)
            for one, other in permutations(kept, 2):
                found[kept[one], kept[other]].append((run, time, id, (one, other)))
    again = {(names[place], kept[place]) for kept, those in found.items() for *_, names in those for place in (0, 1)}
    if len(found) < FEWEST or min(sum(kept == value for _, kept in again) for value in (True, False)) < 2:
        return None  # always the same attribute would be the one
    cases = sorted(found, reverse=True)
    case = rng.choice(cases)
    run, time, id, (one, other) = rng.choice(found[case])
    then = run.fork(at=time)
    then.restart(id)
    then.advance(time + LATER)
    text = f"{id} crashes now and restarts at once. Which of `{one}` and `{other}` will still have the same value?"
    options = tuple(_which(one, other, *case) for case in cases)
    return DefenceQuestion(text, options, _which(one, other, *case), run.fork(at=time), then, (id,), about, disk=False)


def _kept(run: Cluster, time: float, id: str) -> dict[str, bool]:
    """Of the attributes that have changed since the node's first boot: whether a restart leaves them as they are."""
    first: dict[str, Any] = next((event.data for event in run.trace.select("state", node=id)), {})
    before = run.trace.at(time).state.get(id, {})
    again = run.fork(at=time)
    again.restart(id)
    after = again.trace.after(len(again.trace) - 1).state.get(id)
    if after is None:
        return {}  # the run has a crash in store for it
    return {name: after.get(name) == value for name, value in before.items() if value != first.get(name)}
