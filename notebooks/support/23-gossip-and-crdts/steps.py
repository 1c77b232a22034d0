"""The tasks of the unit "Gossip and CRDTs": a grow-only counter, and pull gossip."""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable, Iterable
from typing import Any

from labkit import Trace
from labkit.authoring import (
    Envelope,
    Finding,
    Part,
    Past,
    Rule,
    Scenario,
    Step,
    StepCheck,
    brief,
    scenario,
)

DOORS = {"N": "north", "E": "east", "S": "south"}
# "N": a visitor enters by the north door. "NE": east receives north's state. "NE1": it receives
# north's state as it was after its first change. Each story comes with a question, for a program
# that has passed the earlier ones.
STORIES = (
    ("N N", "Does `increment` count the visitor, and does `total` find that count?"),
    ("N NE", "Does `merge` include the entries that only `theirs` has?"),
    ("N EN", "Does `merge` keep the entries that only `ours` has?"),
    ("N E NE", "Can the state tell the visitors of one door from those of another?"),
    ("N NE NE", "Merging the same state again must change nothing."),
    ("N NE N NE", "Both states have heard from the same door. Which of them is newer?"),
    ("N N NE NE1", "An old state must not undo a newer one."),
    ("N NE E ES NS EN", "A visitor must count once, by whichever route the news arrives."),
)
GUIDES = 16
ROUNDS = 30


def _checked(name: str, state: Any) -> dict[str, int]:
    valid = isinstance(state, dict) and all(
        isinstance(key, str) and type(one) is int for key, one in state.items()
    )
    assert valid, (
        f"`{name}` returns {brief(repr(state))}. It must return a dict from strings to integers"
    )
    return dict(state)


def _play(find: Callable[[str], Any], story: Iterable[str], question: str) -> None:
    """Follow a story, and compare each total with the number of visitors that the door can know of."""
    versions = {door: [(dict[str, int](), set[int]())] for door in DOORS.values()}
    told = []
    for number, event in enumerate(story):
        door = DOORS[event[:2][-1]]
        state, visitors = versions[door][-1]
        if len(event) == 1:
            state = _checked("increment", find("increment")(dict(state), door))
            visitors = visitors | {number}
            told.append(f"a visitor enters at {door}")
        else:
            theirs, others = versions[DOORS[event[0]]][int(event[2:] or -1)]
            state = _checked("merge", find("merge")(dict(state), dict(theirs)))
            visitors = visitors | others
            told.append(
                f"{door} receives {'an old' if event[2:] else 'the'} state of {DOORS[event[0]]}"
            )
        versions[door].append((state, visitors))
        said = find("total")(dict(state))
        events = (
            ", then ".join(told).capitalize()
            if len(told) < 8
            else f"There are {len(told)} visitors and merges"
        )
        assert said == len(visitors), (
            f"{events}. Now {door} should count {len(visitors)}, but `total({state})` is "
            f"{said!r}. {question}"
        )


def counter(find: Callable[[str], Any]) -> str:
    for story, question in STORIES:
        _play(find, story.split(), question)
    rng = random.Random(1)
    events = [*DOORS, *DOORS, *(one + other for one in DOORS for other in DOORS if one != other)]
    for length in range(1, 101):
        _play(find, rng.choices(events, k=length // 2 + 2), "Does each visitor count exactly once?")
    return (
        "Every visitor counts exactly once, whether a state arrives twice, late, or by way of a "
        "third door."
    )


@scenario
def closing(s: Scenario) -> None:
    """Nobody knows in the first rounds. Then one guide is told."""
    s.wait(2.5)
    s.invoke(
        "desk",
        s.random.choice(s.nodes()[2:]),
        "Rumour",
        text=f"closing at {s.random.randint(2, 5)}",
    )
    s.wait(ROUNDS)


only_pulls = Rule(
    "Pull", "A guide asks one peer per round, and sends the news only when asked.", memory=Counter
)


@only_pulls.on_send()
def _sends(past: Past, message: Envelope) -> Finding | None:
    node = message.sender
    other = message.receiver
    asked = past.memory
    if message.kind == "Ask":
        asked[node, other] += 1
        asked[node, int(message.time)] += 1
        if asked[node, int(message.time)] > 1:
            return Finding(
                f"{node} sends more than one Ask in a round",
                [node],
                "Ask one peer, and only in `round`",
            )
    elif message.kind == "Rumour":
        asked[other, node] -= 1
        if asked[other, node] < 0:
            text = f"{node} sends a Rumour to {other}, which has not asked for it"
            return Finding(
                text, [node, other], "Send the Rumour only in `asked`, and only to `sender`"
            )
    return None


@only_pulls.on_change("news")
def _invents(past: Past, step: Step) -> Finding | None:
    if step.after["news"] and step.after["news"] not in (
        call.request["text"] for call in past.calls
    ):
        text = (
            f"{step.node}'s news is {brief(repr(step.after['news']))}, which the desk has not "
            "announced"
        )
        return Finding(
            text, [step.node], "Reply only if `self.news` is set, and pass on exactly that text"
        )
    return None


all_know = Rule("Everybody learns", f"After {ROUNDS} rounds, every guide knows.", "liveness")


@all_know.on_end
def _uninformed(past: Past) -> Finding | None:
    for node in (node for node in past.nodes if not past.state[node]["news"]):
        asked = {message.receiver for message in past.sent(node, "Ask", since=past.now - ROUNDS)}
        if not asked:
            hint = f"{node} does not ask anybody. Which guides should send `Ask()` in every round?"
        elif not past.sent(kind="Rumour") and any(past.state[other]["news"] for other in asked):
            hint = "No guide has replied with a Rumour. What should `asked` do if the guide knows?"
        else:
            hint = (
                f"{node} has asked {len(asked)} of its {GUIDES - 1} peers. Does it draw a new one "
                "in every round?"
            )
        return Finding(f"After {ROUNDS} rounds, {node} still does not know", [node], hint)
    return None


def pulled(trace: Trace) -> str:
    past = Past.of(trace)
    last = max(step.time for step in past.steps() if step.changed.get("news"))
    return f"All {GUIDES} guides know after {int(last) - int(past.calls[0].time)} rounds of pull."


STEPS = (
    StepCheck("count every visitor", ("increment", "merge", "total"), counter),
    StepCheck(
        "pull the news",
        ("Puller",),
        Part(
            "pull the news",
            "Every guide learns the news by asking",
            1,
            closing,
            (only_pulls, all_know),
            GUIDES,
        ),
        pulled,
        shrinking=0,
    ),
)
