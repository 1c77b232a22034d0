"""What a defence asks about a learner's own program, and how its options are drawn.

Every question stands at a moment of a run that the learner has never seen. Most of them change one thing there: a
condition in the program is negated, or a fault strikes. The options are what comes of different changes at that same
moment, and each has the same chance to be the one that is asked about. So the state that is shown doesn't tell which is
right; only the program does. Where chance decides what happens, nothing is asked.
"""

from __future__ import annotations

import io
import random
from collections import Counter, defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from contextlib import redirect_stderr, redirect_stdout, suppress
from dataclasses import dataclass
from functools import cached_property, partial
from itertools import combinations, cycle, islice, permutations
from operator import attrgetter
from typing import Any, NamedTuple

from labkit.client import Operation
from labkit.cluster import Cluster
from labkit.course.conditions import Condition, Conditions
from labkit.course.exercise import Build, Exercise, Part
from labkit.course.reactions import Did, Reaction, data_in, is_clear, just_before, reactions, take_step
from labkit.course.state_shown import call_answered
from labkit.engine.words import brief, sides
from labkit.errors import BudgetExceeded

RUNS, EVENTS = 6, 30_000  # of a part, in which a question's options are found: fewer runs if they are long
FEWEST, MOST = 3, 4  # options of a question
MOMENTS = 4  # at which a question is looked for, before it is given up
STEPS, CONDITIONS = 24, 10  # that are tried for a question: steps of nodes, and conditions in each
READABLE = 300  # characters of a message that is asked about
CHANGES = 2  # of an attribute after a fault: nobody can follow more by hand
LUCKS = 4  # tries of a step that draws random numbers
LATER = 0.5  # seconds after which the outcome of a fault is asked for
SOONEST = 10  # of the moments at which a node does the same
EARLY = 3.0  # seconds: a fork makes the run again up to its moment, so that late ones take long
STRIKES = 10  # faults that are tried at a moment
FAULTS = frozenset({"crash", "start", "pause", "resume", "slow", "faulty", "partition", "heal", "link", "clock"})
HIDDEN = ("loss", "duplicate", "reorder", "corrupt", "cut", "clog", "schedule")  # troubles that no picture shows
CHANGED = (
    "An attribute *changes* if it ends up with a different value. Timers, the disk and attributes that begin with `_` "
    "don't count."
)


@dataclass(frozen=True)
class DefenceQuestion:
    """A question about a moment of a run. `now` is the cluster at that moment, `then` the same a little later."""

    text: str  # Markdown
    options: tuple[str, ...]
    answer: str
    now: Cluster
    then: Cluster
    nodes: tuple[str, ...]  # those whose state the learner needs
    about: str  # what to look at again after a wrong answer
    disk: bool = True  # whether what is on the disk may be shown
    note: str = ""  # how to read the options


def questions(exercise: Exercise, build: Build, word: str) -> Iterator[DefenceQuestion]:
    """Questions about the program that `build` makes clusters of, without end; none if there is nothing to ask. The
    word decides which ones."""
    draw = random.Random(f"{exercise.name}/{word}")
    parts = [
        UnseenRuns(part, build, exercise.nodes, draw.random())
        for part in exercise.parts
        if isinstance(part, Part) and part.defended
    ]
    asked: list[str] = []
    barren = set[Any]()  # kinds of questions that a part gives nothing for: to look again would take as long
    for first in cycle((what_if, turns_out, what_if, forgets, what_if)):
        kinds = dict.fromkeys((first, what_if, reacts))
        tries = [(kind, part) for kind in kinds for part in _mixed(parts, draw)[: 1 if kind is turns_out else None]]
        with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
            for kind, part in tries:
                if (kind, part) not in barren and (question := kind(part, draw, asked)):
                    break
                barren.add((kind, part))
            else:
                return
        asked += [question.about, question.text]
        yield question


class UnseenRuns:
    """Runs of a part of the exercise that the learner has never seen, and what the nodes did in them."""

    def __init__(self, part: Part, build: Build, names: Sequence[str], word: float):
        self.part, self.names = part, names
        self._build, self._word = build, word

    @cached_property
    def runs(self) -> list[Cluster]:
        """Each as far as the program lets it come."""
        draw = random.Random(f"{self.part.name}/{self._word}")
        made: list[Cluster] = []
        for seed in [draw.randrange(1 << 30) for _ in range(RUNS)]:
            if sum(len(run.trace) for run in made) > EVENTS:
                break
            cluster = self.part.maker(self._build)(seed, self.part.faults(seed))
            with suppress(Exception):  # a program that isn't right yet may answer nonsense, or never end
                self.part.drive(cluster)
            made.append(cluster)
        return made

    @cached_property
    def reactions(self) -> dict[str, dict[Did, list[Reaction]]]:
        """What happened to the learner's nodes, and what they did then. Of each kind the earliest few, because a fork
        makes the run again up to its moment."""
        data = data_in(self.runs)
        found: dict[str, dict[Did, list[Reaction]]] = {}
        for one in sorted(
            (one for run in self.runs for one in reactions(run, self.names, data)), key=attrgetter("seq")
        ):
            if len(one.happens) <= READABLE and not one.did.failed:
                found.setdefault(one.cause, {}).setdefault(one.did, []).append(one)
        return {cause: {did: those[:SOONEST] for did, those in group.items()} for cause, group in found.items()}

    @cached_property
    def conditions(self) -> Conditions:
        return Conditions({kind for kind in self.runs[0].programs.values() if kind.__name__ in self.names})


def _mixed(found: Sequence[Any], draw: random.Random) -> list[Any]:
    return draw.sample(found, len(found))


# --- what does this node do now?


def what_if(unseen: UnseenRuns, draw: random.Random, asked: Sequence[str]) -> DefenceQuestion | None:
    """A message arrives, or a timer fires: what would the node do if one of its conditions were negated? The options
    are what it does if others are."""
    kinds = [those for group in unseen.reactions.values() for those in _mixed([*group.values()], draw)[:MOST]]
    kinds = sorted(_mixed(kinds, draw), key=lambda those: asked.count(those[0].cause))
    conditions = unseen.conditions
    with conditions.watched():
        for one in map(draw.choice, (kinds * 3)[:STEPS]):
            options = _outcomes(one, conditions, draw, asked)
            if len(options) < FEWEST:
                continue
            answer, negated = draw.choice(list(options.items()))
            if any(text.startswith(one.happens) and _supposed(negated) in text for text in asked):
                continue
            then = just_before(one)
            with conditions.step(negated):
                take_step(one, then)
            return _question(one, f"{_supposed(negated)} What would {one.node} do at once?", [*options], answer, then)
    return None


def _supposed(negated: Condition) -> str:
    return f"Suppose that, in this step only, the condition `{negated.text}` in `{negated.function}` were negated."


def _outcomes(one: Reaction, conditions: Conditions, draw: random.Random, asked: Sequence[str]) -> dict[Did, Condition]:
    """Different things that the node does in this step, each with a condition whose negation leads to it."""
    again = just_before(one)
    if not is_clear(one, again):
        return {}
    with conditions.step() as tested:
        take_step(one, again)
    different = _mixed(sorted(set(tested)), draw)
    if len(different) < FEWEST:
        return {}
    found: dict[Did, Condition] = {}
    for negated in sorted(different, key=lambda it: any(_supposed(it) in text for text in asked))[:CONDITIONS]:
        if len(found) < MOST and (did := _does(one, conditions, negated)) is not None:
            found.setdefault(did, negated)
    return dict(_mixed(list(found.items()), draw))


def _does(one: Reaction, conditions: Conditions, negated: Condition | None = None) -> Did | None:
    """What the node does in this step. None if chance decides that, or the step never ends."""
    done = set[Did]()
    for luck in range(LUCKS):
        again = just_before(one)
        numbers = again.nodes[one.node].random
        if luck:
            numbers.seed(luck)
        before = numbers.getstate()
        try:
            with conditions.step(negated):
                done.add(take_step(one, again))
        except BudgetExceeded:
            return None
        if any(event.data["error"].startswith(("EndlessLoop", "Flood")) for event in again.trace.select("error")):
            return None
        if numbers.getstate() == before:
            break
    return done.pop() if len(done) == 1 else None


def reacts(unseen: UnseenRuns, draw: random.Random, asked: Sequence[str]) -> DefenceQuestion | None:
    """What does the node do, as it is? The options are what nodes did at other times. Comparing the message with the
    state often rules some of them out, so this is asked only of a program with too few conditions."""
    for cause in sorted(_mixed(list(unseen.reactions), draw), key=asked.count):
        drawn = [draw.choice(those) for those in _mixed(list(unseen.reactions[cause].values()), draw)]
        sure = (one for one in drawn if is_clear(one, just_before(one)) and _does(one, unseen.conditions))
        if len(drawn) >= FEWEST and len(shown := list(islice(sure, MOST))) >= FEWEST:
            one = draw.choice(shown)
            options = [other.did for other in shown]
            return _question(one, f"What does {one.node} do at once?", options, one.did, just_before(one))
    return None


def _question(one: Reaction, asks: str, options: Sequence[Did], answer: Did, then: Cluster) -> DefenceQuestion:
    now, event = just_before(one), one.run.trace[one.seq]
    now.loop.now = event.time
    with suppress(BudgetExceeded):
        then.advance(event.time + LATER)
    text = f"{one.happens}{call_answered(now, one.node, event.id)} {asks}"
    return DefenceQuestion(text, tuple(map(str, options)), str(answer), now, then, (one.node,), one.cause, note=CHANGED)


# --- what will have come of this fault?


def turns_out(unseen: UnseenRuns, draw: random.Random, asked: Sequence[str]) -> DefenceQuestion | None:
    """Something goes wrong: what does a node's state say half a second later? The options are what it says after other
    faults of the same kind and size at the same moment. What it says now is no option, and no name of a node is:
    those would be everybody's guess."""
    names = unseen.names
    for _ in range(MOMENTS):
        run = draw.choice(unseen.runs)
        time = draw.uniform(0.1, 0.8) * min(run.now, EARLY)
        if any(settings.get(trouble) for settings in run.trace.at(time).links.values() for trouble in HIDDEN):
            continue
        now = run.fork(at=time)
        before = dict(_attributes(now, names))
        found: dict[Fact, dict[str, list[Strike]]] = defaultdict(lambda: defaultdict(list))
        for strike in draw.choice([_crashes, _splits])(now, draw):
            for fact, value in _outcome(run, time, strike, names).items():
                if value != before.get(fact) and not {*value.split(", ")} & {*now.ids}:
                    found[fact][value].append(strike)
        rich = [fact for fact, values in found.items() if len(values) >= FEWEST]
        for fact in sorted(_mixed(rich, draw), key=lambda fact: asked.count(fact.about))[:2]:
            options = _mixed(sorted(found[fact]), draw)[:MOST]
            answer = draw.choice(options)
            strike = draw.choice(found[fact][answer])
            if not _surely(run, time, strike, names, fact, answer):
                continue
            then = _struck(run, time, strike)
            then.advance(time + LATER)
            text = f"{strike.words} Half a second later, {fact.asks}?"
            return DefenceQuestion(text, tuple(options), answer, now, then, _of(now, names), fact.about)
    return None


def _of(cluster: Cluster, names: Sequence[str]) -> tuple[str, ...]:
    """The running nodes whose classes have these names."""
    return tuple(id for id in cluster.nodes if cluster.programs[id].__name__ in names)


class Fact(NamedTuple):
    """Something that can be said in a word or a number."""

    asks: str
    about: str  # what to look at again


class Strike(NamedTuple):
    """A fault in words, what does it to a cluster, and the nodes that can still talk to one another."""

    words: str
    do: Callable[[Cluster], Any]
    groups: Sequence[Sequence[str]]


def _crashes(now: Cluster, draw: random.Random) -> Iterator[Strike]:
    """Some nodes crash."""
    up = [id for id in now.ids if now.up(id)]
    for ids in _samples(up, len(up) - 1, draw):
        left = [id for id in up if id not in ids]
        yield Strike(f"{_listed(ids)} crash{'es' * (len(ids) == 1)} now.", partial(_each, ids, "crash"), [left])


def _splits(now: Cluster, draw: random.Random) -> Iterator[Strike]:
    """The network splits in two."""
    for ids in _samples(now.ids, len(now.ids) // 2, draw):
        groups = [ids, [id for id in now.ids if id not in ids]]
        up = [list(filter(now.up, group)) for group in groups]
        words = f"The network splits now: {sides(groups)}. Messages on their way across are lost."
        yield Strike(words, partial(_split, ids), up)


def _samples(ids: Sequence[str], most: int, draw: random.Random) -> list[tuple[str, ...]]:
    """Some groups of at most so many nodes, all of the same size: else the largest fault would do the most harm."""
    size = draw.randint(1, most) if most > 0 else 0
    return sorted({tuple(sorted(draw.sample(ids, size))) for _ in range(STRIKES)} - {()})


def _each(ids: Iterable[str], action: str, cluster: Cluster) -> None:
    for id in ids:
        getattr(cluster, action)(id)


def _split(ids: Iterable[str], cluster: Cluster) -> None:
    cluster.partition(set(ids))


def _listed(ids: Sequence[str]) -> str:
    return " and ".join(filter(None, [", ".join(ids[:-1]), ids[-1]]))


def _struck(run: Cluster, time: float, strike: Strike) -> Cluster:
    """The run up to a moment, and the fault."""
    cluster = run.fork(at=time)
    strike.do(cluster)
    return cluster


def _outcome(run: Cluster, time: float, strike: Strike, names: Sequence[str], chance: int = 0) -> dict[Fact, str]:
    """What the nodes say some time after a fault. chance: other random numbers from then on."""
    cluster = _struck(run, time, strike)
    if chance:
        _change_luck(cluster, chance)
    struck = len(cluster.trace)
    waiting = [one for one in cluster.history if one.outcome == "pending"]
    cluster.advance(time + LATER)
    if any(event.kind in FAULTS and event.data != "error" for event in cluster.trace[struck:]):
        return {}  # the run has more in store, which the learner can't know
    changes = Counter((one.node, name) for one in cluster.trace[struck:] if one.kind == "state" for name in one.data)
    busy = {attribute for attribute, times in changes.items() if times > CHANGES}
    return {**dict(_attributes(cluster, names, busy)), **dict(_answers(waiting, strike))}


def _change_luck(cluster: Cluster, chance: int) -> None:
    """From now on the nodes draw other random numbers, and messages take other times, unless links have their own."""
    for id, node in cluster.nodes.items():
        node.random.seed(f"{chance}/{id}")
    network = cluster.network
    if all(link.sample is None for link in network.links):
        network.seed = chance
        cluster.link(latency=network.latency)


def _surely(run: Cluster, time: float, strike: Strike, names: Sequence[str], fact: Fact, value: str) -> bool:
    """Whether no chance decides this."""
    return all(_outcome(run, time, strike, names, chance).get(fact) == value for chance in range(1, 7))


def _attributes(cluster: Cluster, names: Sequence[str], but: Container[Any] = ()) -> Iterator[tuple[Fact, str]]:
    """What the nodes say of themselves."""
    for id in _of(cluster, names):
        for name, value in vars(cluster.nodes[id]).items():
            about = f"what becomes of `{name}` after a fault"
            if name.startswith("_") or (id, name) in but:
                continue
            if isinstance(value, list | tuple | set | frozenset) and all(isinstance(one, str) for one in value):
                value = ", ".join(sorted(value)) or "empty"
            if isinstance(value, str | int | None) and len(str(value)) < 20:
                yield Fact(f"what is {id}'s `{name}`", about), brief(value)


def _answers(waiting: Sequence[Operation], strike: Strike) -> Iterator[tuple[Fact, str]]:
    """Which of two customers, who were waiting for an answer, have it; if the fault has treated both alike."""
    for one, other in combinations(waiting[:4], 2):
        if not any({one.to, other.to} <= {*group} for group in strike.groups):
            continue
        said = _which(one.client, other.client, one.outcome == "ok", other.outcome == "ok")
        asks = f"who has the answer to what they asked for, {one.client} or {other.client}"
        yield Fact(asks, "which customers are still answered after a fault"), said


def _which(one: str, other: str, first: bool, second: bool) -> str:
    return "both" if first and second else f"only {one}" if first else f"only {other}" if second else "neither"


# --- what does a node forget?


def forgets(unseen: UnseenRuns, draw: random.Random, asked: Sequence[str]) -> DefenceQuestion | None:
    """A node crashes and restarts at once: which of two attributes still have their value?"""
    about = "what a node still knows after a restart"
    if about in asked:
        return None
    found: dict[tuple[bool, bool], list[tuple[Cluster, float, str, tuple[str, str]]]] = defaultdict(list)
    for run in unseen.runs:
        time = draw.uniform(0.1, 0.9) * min(run.now, EARLY)
        for id in _of(run.fork(at=time), unseen.names):
            kept = _kept(run, time, id)
            for one, other in permutations(kept, 2):
                found[kept[one], kept[other]].append((run, time, id, (one, other)))
    again = {(names[place], kept[place]) for kept, those in found.items() for *_, names in those for place in (0, 1)}
    if len(found) < FEWEST or min(sum(kept == value for _, kept in again) for value in (True, False)) < 2:
        return None  # always the same attribute would be the one
    cases = sorted(found, reverse=True)
    case = draw.choice(cases)
    run, time, id, (one, other) = draw.choice(found[case])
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
