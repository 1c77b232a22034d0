"""Checks for the tasks of the unit "Gossip and CRDTs".

The tasks: a grow-only counter, and pull gossip.
"""

from __future__ import annotations

import random
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from itertools import pairwise
from typing import Any, NamedTuple

from labkit import Trace
from labkit.authoring import (
    Envelope,
    Part,
    Past,
    Rule,
    Scenario,
    Seeded,
    Step,
    StepCheck,
    Violation,
    brief,
    cite,
    cite_stall,
    describe_step,
)

DOORS = ("north", "east", "south")
# Parts of the names of other doors. Those names may have the same beginning, end or length.
WINGS = ("", "north", "north-east", "west", "main", "side", "garden", "Old Town", "café")
OPENINGS = ("", " door", " gate", " lift")
# Pairs of names that an answer confuses if it shortens, splits or normalizes them.
LOOKALIKES = (
    ("north", "North"),
    ("gate 1", "gate 10"),
    ("gate 12", "gate 21"),
    ("gate", "gate "),
    *((f"hall{mark}a", f"hall{mark}b") for mark in ":,./_#|"),
    *((f"a{mark}hall", f"b{mark}hall") for mark in ":,./_#|"),
    tuple(f"the entrance for school groups and guided tours, on the {side}" for side in "EW"),
)
MANY_DOORS = 1100
GUIDES = (8, 16, 24)
ROUNDS = 30
# The rounds before the news. After the long wait, the Asks suffice to tell whether they are random:
# by chance, a guide is never asked in fewer than one run in a billion.
SHORT_WAIT = 2
LONG_WAIT = 40
LONGEST_WAIT = 260  # It outlasts a guide that stops asking. Only a small museum can afford it.
SEEDS = (4, 0, 7, 1)  # a short wait with 16 and 8 guides, and a long one with 8 and 24


class Enter(NamedTuple):
    """Visitors enter by a door."""

    door: str
    visitors: int = 1


class Merge(NamedTuple):
    """A door receives the state of another."""

    sender: str
    receiver: str
    after_changes: int | None = None  # for an old state: how many changes the sender had made


NORTH = Enter("north")
EAST = Enter("east")
NORTH_TO_EAST = Merge("north", "east")

# Each story comes with a question for a program that fails it, but has passed the earlier ones.
STORIES: list[tuple[list[Enter | Merge], str]] = [
    ([NORTH, NORTH], "Does `increment` count the visitor, and does `total` find that count?"),
    ([NORTH, NORTH_TO_EAST], "Does `merge` include the entries that only `theirs` has?"),
    ([NORTH, Merge("east", "north")], "Does `merge` keep the entries that only `ours` has?"),
    (
        [NORTH, EAST, NORTH_TO_EAST],
        "Can the state tell the visitors of one door from those of another?",
    ),
    ([NORTH, NORTH_TO_EAST, NORTH_TO_EAST], "Merging the same state again must change nothing."),
    (
        [NORTH, NORTH_TO_EAST, NORTH, NORTH_TO_EAST],
        "Both states have heard from the same door. Which of them is newer?",
    ),
    (
        [NORTH, NORTH, NORTH_TO_EAST, Merge("north", "east", after_changes=1)],
        "An old state must not undo a newer one.",
    ),
    (
        [
            NORTH,
            NORTH_TO_EAST,
            EAST,
            Merge("east", "south"),
            Merge("north", "south"),
            Merge("east", "north"),
        ],
        "A visitor must count once, by whichever route the news arrives.",
    ),
]
MAX_NARRATED_EVENTS = 7  # a longer story is only summarized
MAX_SHOWN_ENTRIES = 12  # a larger state is abbreviated


def _validate_state(function: str, state: Any) -> dict[str, int]:
    """Check the state that one of the learner's functions has returned, and return a copy."""
    valid = isinstance(state, dict) and all(
        isinstance(key, str) and type(value) is int for key, value in state.items()
    )
    assert valid, (
        f"`{function}` returns {brief(repr(state))}. It must return a dict from strings to integers"
    )
    return dict(state)


def _play_story(find: Callable[[str], Any], story: Iterable[Enter | Merge], question: str) -> None:
    """Follow a story, and compare each total with the visitors that the door can know of."""
    # Every state that a door has had, each with the set of visitors that it should count.
    versions: dict[str, list[tuple[dict[str, int], set[tuple[int, int]]]]]
    versions = defaultdict(lambda: [({}, set())])
    narration = []
    for number, event in enumerate(story):
        door = event.door if isinstance(event, Enter) else event.receiver
        state, visitors = versions[door][-1]
        if isinstance(event, Enter):
            for _ in range(event.visitors):
                state = _validate_state("increment", find("increment")(dict(state), door))
            visitors = visitors | {(number, visitor) for visitor in range(event.visitors)}
            who = "a visitor enters" if event.visitors == 1 else f"{event.visitors} visitors enter"
            narration.append(f"{who} at {door}")
        else:
            their_state, their_visitors = versions[event.sender][event.after_changes or -1]
            state = _validate_state("merge", find("merge")(dict(state), dict(their_state)))
            visitors = visitors | their_visitors
            article = "an old" if event.after_changes else "the"
            narration.append(f"{door} receives {article} state of {event.sender}")
        versions[door].append((state, visitors))

        counted_state = dict(state)
        total = find("total")(counted_state)
        if len(narration) <= MAX_NARRATED_EVENTS:
            events = ", then ".join(narration)
            events = events[0].upper() + events[1:]
        else:
            events = f"There are {len(narration)} arrivals and merges"
        assert total == len(visitors), (
            f"{events}. Now {door} should count {len(visitors)}, but `total({_show(state)})` is "
            f"{total!r}. {question}"
        )
        # A door keeps the state that it has passed to `total`.
        assert counted_state == state or find("total")(counted_state) == total, (
            f"`total({_show(state)})` changes its argument, so that the door loses its count"
        )


def _show(state: dict[str, int]) -> str:
    return repr(state) if len(state) <= MAX_SHOWN_ENTRIES else brief(repr(state))


def _draw_story(rng: random.Random, length: int) -> list[Enter | Merge]:
    """Draw some doors, and what happens at them. A longer story may have more doors."""
    names = [(wing + opening).strip() for wing in WINGS for opening in OPENINGS if wing or opening]
    doors = rng.sample(names, rng.randint(2, 2 + length // 4))
    changes: Counter[str] = Counter()
    story: list[Enter | Merge] = []
    for _ in range(length):
        door, other = rng.sample(doors, 2)
        if rng.random() < 0.4:
            story.append(Enter(door, rng.choice([1, 1, 1, 2, rng.randint(3, 12)])))
        else:
            is_old = changes[other] > 1 and rng.random() < 0.3
            story.append(Merge(other, door, rng.randrange(1, changes[other]) if is_old else None))
        changes[door] += 1
    return story


def _gather_many_doors() -> list[Enter | Merge]:
    """A visitor enters at each of very many doors. The news reaches door 1 along a tree."""
    story: list[Enter | Merge] = [Enter(f"door {number + 1}") for number in range(MANY_DOORS)]
    for number in range(MANY_DOORS, 1, -1):
        story.append(Merge(f"door {number}", f"door {number // 2}"))
    return story


def check_counter(find: Callable[[str], Any], rng: random.Random) -> str:
    """Play the stories above, then random ones of growing length, and then one with a crowd."""
    for story, question in STORIES:
        _play_story(find, story, question)

    stories = [_draw_story(rng, length) for length in range(1, 41) for _ in range(4)]
    crowd = Enter("north", rng.randint(1001, 1200))
    stories.append([crowd, NORTH_TO_EAST, EAST, NORTH, Merge("east", "north"), NORTH_TO_EAST])
    stories += [[Enter(door), Enter(other), Merge(door, other)] for door, other in LOOKALIKES]
    stories.append(_gather_many_doors())
    # An entry that the learner keeps for another purpose must not collide with a door's.
    for key in _validate_state("increment", find("increment")({}, "north")):
        stories.append([NORTH, Enter(key), NORTH, Merge("north", key), Merge(key, "north")])
    for story in stories:
        _play_story(find, story, "Does each visitor count exactly once, at any door?")
    return (
        "Every visitor counts exactly once, whether a state arrives twice, late, or by way of a "
        "third door."
    )


def closing(s: Scenario) -> None:
    """Nobody knows in the first rounds. Then one guide is told."""
    quiet_rounds = s.draw(quiet_rounds=(SHORT_WAIT, LONG_WAIT))
    first_guide = s.random.choice(s.nodes())
    is_small = len(s.nodes()) == min(GUIDES)
    # The messages to the first guide are late, so that it gets many of them just after the news.
    is_flooded = quiet_rounds == LONG_WAIT and not is_small
    if is_flooded:
        s.cluster.link(None, first_guide, one_way=True, clients=False, clog=True)
    elif quiet_rounds == LONG_WAIT:
        quiet_rounds = LONGEST_WAIT
    s.wait(quiet_rounds + 0.5)
    s.invoke("desk", first_guide, "Rumour", text=_draw_news(s.random))
    s.wait(0.1)
    if is_flooded:
        s.cluster.link(None, first_guide, one_way=True, clients=False, clog=False)
    s.wait(ROUNDS - 0.1)


def _draw_news(rng: random.Random) -> str:
    subject = rng.choice(["closing at", "Tour at", "The café on the second floor is open until"])
    return f"{subject} {rng.randint(1, 12)}"


only_pulls = Rule(
    "Pull", "A guide asks one peer per round, and sends the news only when asked.", memory=Counter
)


@only_pulls.on_send()
def _find_forbidden_send(past: Past, message: Envelope) -> Violation | None:
    node = message.sender
    other = message.receiver
    # Counts the unanswered Asks by (guide, peer), and all Asks by (guide, round).
    ask_counts = past.memory
    if message.kind == "Ask":
        if other == node:
            text = f"{node} asks itself, instead of a peer"
            hint = "`self.peers` holds the other guides"
            return Violation(text, [node], hint, "itself", evidence=[cite(message, text)])
        ask_counts[node, other] += 1
        ask_counts[node, int(message.time)] += 1
        if ask_counts[node, int(message.time)] > 1:
            return Violation(
                f"{node} sends more than one Ask in a round",
                [node],
                "Ask one peer, and only in `round`",
                evidence=[
                    cite(ask, f"{node} asks {ask.receiver}") for ask in past.sent(node, "Ask")[-2:]
                ],
            )
    elif message.kind == "Rumour":
        ask_counts[other, node] -= 1
        if ask_counts[other, node] < 0:
            text = f"{node} sends a Rumour to {other}, which has not asked it, or has its reply"
            return Violation(
                text,
                [node, other],
                "Send the Rumour only in `asked`, and only to `sender`",
                evidence=[cite(message, text)],
            )
    return None


@only_pulls.on_change("news")
def _find_wrong_news(past: Past, step: Step) -> Violation | None:
    if step.before["news"] and not step.after["news"]:
        text = f"{step.node} knew the news, but now its news is {step.after['news']!r}"
        hint = "A reply can arrive late. Does a guide that does not know reply too?"
        evidence = [cite(step, describe_step(step), attribute="news")]
        return Violation(text, [step.node], hint, "forgotten", evidence=evidence)
    announced = [call.request["text"] for call in past.calls]
    if step.after["news"] and step.after["news"] not in announced:
        text = (
            f"{step.node}'s news is {brief(repr(step.after['news']))}, which the desk has not "
            "announced"
        )
        return Violation(
            text,
            [step.node],
            "Reply only if `self.news` is set, and pass on exactly that text",
            evidence=[cite(step, describe_step(step), attribute="news")],
        )
    return None


all_know = Rule("Everybody learns", f"After {ROUNDS} rounds, every guide knows.", "liveness")


@all_know.on_end
def _find_uninformed_guide(past: Past) -> Violation | None:
    for node in past.nodes:
        if past.state[node]["news"]:
            continue
        asked_peers = {
            message.receiver for message in past.sent(node, "Ask", since=past.now - ROUNDS)
        }
        if not asked_peers:
            hint = f"{node} asks nobody in these rounds. Which guides should send `Ask()`?"
        elif not past.sent(kind="Rumour") and any(
            past.state[other]["news"] for other in asked_peers
        ):
            hint = "No guide has replied with a Rumour. What should `asked` do if the guide knows?"
        else:
            hint = f"{node} has asked {len(asked_peers)} of its {len(past.nodes) - 1} peers"
            if len(asked_peers) == 1:
                hint += ". Does it draw a new one in every round?"
        return Violation(
            f"After {ROUNDS} rounds, {node} still does not know",
            [node],
            hint,
            evidence=cite_stall(past, node, kind="Ask"),
        )
    return None


every_round = Rule(
    "Every round", "A guide asks a random peer until it knows, and then replies.", "liveness"
)


@every_round.on_end
def _find_silent_guide(past: Past) -> Violation | None:
    for node in past.nodes:
        learned = next((step for step in past.steps(node) if step.after["news"]), None)
        if learned is None:
            continue
        asking_rounds = {int(ask.time) for ask in past.sent(node, "Ask")}
        if skipped := set(range(1, int(learned.time))) - asking_rounds:
            text = f"{node} does not know in round {min(skipped)}, but asks nobody"
            return Violation(text, [node], evidence=[cite(learned, f"{node} learns only now")])
        for ask in past.steps(node):
            if ask.message is None or ask.message.kind != "Ask":
                continue
            is_due = ask.before["news"] and ask.time < past.now - 1
            if is_due and not past.sent(node, "Rumour", to=ask.message.sender, since=ask.time):
                text = f"{node} knows the news, but does not reply to {ask.message.sender}"
                return Violation(text, [node], evidence=[cite(ask, describe_step(ask))])
    return None


@every_round.on_end
def _find_predictable_asks(past: Past) -> Violation | None:
    if past.calls[0].time < LONG_WAIT:
        return None
    hint = "`self.random.choice(self.peers)` draws any of the peers"
    asks = past.sent(kind="Ask")
    evidence = [
        cite(ask, f"{ask.sender} asks {ask.receiver}") for ask in past.sent("n1", "Ask")[:3]
    ]
    if never_asked := sorted(set(past.nodes) - {ask.receiver for ask in asks}):
        text = f"None of {len(asks)} Asks goes to {never_asked[0]}, one of {len(past.nodes)} guides"
        return Violation(text, never_asked[:1], hint, evidence=evidence)

    # How far a guide moves in its list of peers from one Ask to the next.
    strides: Counter[int] = Counter()
    for node in past.nodes:
        peers = [peer for peer in past.nodes if peer != node]
        places = [peers.index(ask.receiver) for ask in asks if ask.sender == node]
        strides.update((later - earlier) % len(peers) for earlier, later in pairwise(places))
    if 2 * max(strides.values(), default=0) > strides.total():
        text = "The guides choose their peers in a fixed order, in more than half of their Asks"
        return Violation(text, ["n1"], hint, evidence=evidence)
    return None


def report_rounds(trace: Trace) -> str:
    past = Past.of(trace)
    last_heard = max(step.time for step in past.steps() if step.changed.get("news"))
    return (
        f"All {len(past.nodes)} guides know after {int(last_heard) - int(past.calls[0].time)} "
        "rounds of pull."
    )


STEPS = (
    StepCheck("count every visitor", ("increment", "merge", "total"), Seeded(check_counter)),
    StepCheck(
        "pull the news",
        ("Puller",),
        Part(
            "pull the news",
            "Every guide learns the news by asking",
            points=1,
            scenario=closing,
            rules=(only_pulls, all_know, every_round),
            size=GUIDES,
        ),
        report_rounds,
        seeds=SEEDS,
        shrinking=0,
    ),
)
