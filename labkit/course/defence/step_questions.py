"""Questions of a defence about one step of a node: what does it do, and what if a condition were negated?"""

from __future__ import annotations

import random
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import chain, islice
from typing import Any

from labkit.cluster import Cluster
from labkit.course.defence.conditions import Condition, Conditions
from labkit.course.defence.runs import FEWEST, LATER, MOST, DefenceQuestion, UnseenRuns, shuffled
from labkit.course.defence.steps import Effects, Step, cues, is_clear, just_before, take_step
from labkit.course.defence.visible_state import call_answered, timer_arguments
from labkit.errors import BudgetExceeded

STEPS, CONDITIONS = 24, 10  # that are tried for a question: steps of nodes, and conditions in each
LUCKS = 4  # tries of a step that draws random numbers
OURS = ("EndlessLoop", "Flood", "UnknownNode", "HandlerError", "MessageError")  # errors that test knowledge of labkit
CHANGED = (
    "An option lists all that the node sends and changes until it has to wait, unless it raises an error. An attribute "
    "*changes* if it ends up with a different value. Timers, the disk and attributes that begin with `_` aren't listed."
)


def ask_negation(
    unseen: UnseenRuns, rng: random.Random, asked: Sequence[str], fewest: int = FEWEST
) -> DefenceQuestion | None:
    """Ask what a node would do in a step if one condition were negated. The other options negate other conditions."""
    kinds = [those for group in unseen.steps.values() for those in shuffled([*group.values()], rng)[:MOST]]
    kinds = sorted(shuffled(kinds, rng), key=lambda those: asked.count(those[0].cause))
    conditions = unseen.conditions
    with conditions.watched():
        for one in map(rng.choice, (kinds * 3)[:STEPS]):
            options = _outcomes(one, conditions, rng, asked, fewest)
            if len(options) < fewest:
                continue
            answer, negated = rng.choice(list(options.items()))
            if any(text.startswith(one.happens) and _supposed(negated) in text for text in asked):
                continue
            then = just_before(one)
            with conditions.step(negated):
                take_step(one, then)
            return _question(one, f"{_supposed(negated)} What would {one.node} do at once?", [*options], answer, then)
    return None


def _supposed(negated: Condition) -> str:
    return f"Suppose that every test of the condition `{negated.text}` in `{negated.function}` were negated just now."


def _outcomes(
    one: Step, conditions: Conditions, rng: random.Random, asked: Sequence[str], fewest: int
) -> dict[Effects, Condition]:
    """Different things that the node does in this step, each with a condition whose negation leads to it."""
    again = just_before(one)
    if not is_clear(one, again):
        return {}
    with conditions.step() as tested:
        take_step(one, again)
    different = shuffled(sorted(set(tested)), rng)
    if len(different) < fewest:
        return {}
    found: dict[Effects, Condition] = {}
    for negated in sorted(different, key=lambda it: any(_supposed(it) in text for text in asked))[:CONDITIONS]:
        if len(found) < MOST and (effects := _does(one, conditions, negated)) is not None:
            found.setdefault(effects, negated)
    return dict(shuffled(list(found.items()), rng))


def _does(one: Step, conditions: Conditions, negated: Condition | None = None) -> Effects | None:
    """What the node does in this step. None if chance decides that, or labkit stops it."""
    done = set[Effects]()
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
        if any(event.data["error"].startswith(OURS) for event in again.trace.select("error")):
            return None
        if numbers.getstate() == before:
            break
    return done.pop() if len(done) == 1 else None


def ask_step(
    unseen: UnseenRuns, rng: random.Random, asked: Sequence[str], fewest: int = FEWEST
) -> DefenceQuestion | None:
    """Ask what a node does in a step. The other options are the effects of other steps with the same `cues`."""
    for group in _alike(unseen, rng, asked, fewest):
        drawn = [rng.choice(those) for those in shuffled(group, rng)]
        sure = (
            one for one in drawn if is_clear(one, just_before(one)) and _does(one, unseen.conditions) == one.effects
        )
        if len(shown := list(islice(sure, MOST))) >= fewest:
            one = rng.choice(shown)
            options = [other.effects for other in shown]
            return _question(one, f"What does {one.node} do at once?", options, one.effects, just_before(one))
    return None


def ask_two_options(unseen: UnseenRuns, rng: random.Random, asked: Sequence[str]) -> DefenceQuestion | None:
    """A step question with at least two options, for a program whose public state does not offer three."""
    return next(filter(None, (kind(unseen, rng, asked, 2) for kind in shuffled([ask_step, ask_negation], rng))), None)


def _alike(unseen: UnseenRuns, rng: random.Random, asked: Sequence[str], fewest: int) -> Iterator[list[list[Step]]]:
    """Groups of moments that look alike, by what the node did. What happens to a part of it, such as the Raft under a
    store, comes late."""
    for cause in sorted(shuffled(list(unseen.steps), rng), key=lambda cause: asked.count(cause) + ("." in cause)):
        done = unseen.steps[cause]
        sent = {effects.sent for effects in done}
        if len(done) < fewest or (cause.startswith("the timer") and len(sent) == 1 and all(sent)):
            continue  # a timer that always sends the same decides nothing
        groups: dict[Any, dict[Effects, list[Step]]] = defaultdict(lambda: defaultdict(list))
        for one in chain(*done.values()):
            groups[one.run.programs[one.node], cues(one)][one.effects].append(one)
        yield from shuffled([[*group.values()] for group in groups.values() if len(group) >= fewest], rng)


def _question(one: Step, asks: str, options: Sequence[Effects], answer: Effects, then: Cluster) -> DefenceQuestion:
    now, event = just_before(one), one.run.trace[one.seq]
    now.loop.now = event.time
    with suppress(BudgetExceeded):
        then.advance(event.time + LATER)
    more = (timer_arguments if event.kind == "timer" else call_answered)(now, one.node, event.id)
    text = f"{one.happens}{more} {asks}"
    return DefenceQuestion(text, tuple(map(str, options)), str(answer), now, then, (one.node,), one.cause, note=CHANGED)
