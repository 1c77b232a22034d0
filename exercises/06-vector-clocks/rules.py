"""Properties of a chat with causal broadcast (Birman, Schiper and Stephenson 1991, section 5.1).

Nodes broadcast `Said(origin, text, vt)` with unique texts, and list what they have delivered, including their own
messages, in the public attribute `shown`. Causal order is derived from these lists, not from the clocks.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any

from labkit import Event, Trace
from labkit.check import Violation, events, is_scheduled, read_once

if TYPE_CHECKING:
    pass

Saying = dict[str, Any]


@read_once
def sayings(trace: Trace) -> dict[str, tuple[Event, Saying]]:
    """Each text, as its author first sent it."""
    found: dict[str, tuple[Event, Saying]] = {}
    for event in events(trace, "send"):
        if event.data.get("$") == "Said" and event.data.get("origin") == event.node:
            found.setdefault(str(event.data.get("text")), (event, event.data))
    return found


def screens(trace: Trace) -> Iterator[tuple[Event, list[Saying]]]:
    """Every change of a screen."""
    for event in events(trace, "state"):
        shown = event.data.get("shown")
        if isinstance(shown, list) and all(isinstance(message, dict) for message in shown):
            yield event, shown


class Past:
    """What happened before each text, as the screens tell: `of[text]` are the texts above it on its author's screen,
    and all that happened before those."""

    def __init__(self, trace: Trace):
        self.of: dict[str, set[str]] = {}
        self.author: dict[str, str] = {}
        for event, shown in screens(trace):
            above: set[str] = set()
            for message in shown:
                text = str(message.get("text"))
                if message.get("origin") == event.node and text not in self.of:
                    self.of[text] = above | {e for t in above for e in self.of.get(t, ())}
                    self.author[text] = str(event.node)
                above.add(text)

    def clock(self, text: str) -> Counter[str]:
        """The vector time that the text should carry."""
        return Counter(self.author[t] for t in self.of[text] if t in self.author) + Counter([self.author[text]])


past_of = read_once(Past)


def exact_stamps(trace: Trace) -> Violation | None:
    """A message's vector time counts, for each process, the messages that happened before it, and itself."""
    past = past_of(trace)
    counted: dict[str, int] = {}  # the largest own entry in a stamp of each author so far
    for text, (event, message) in sayings(trace).items():
        if text not in past.of:
            continue
        author = str(event.node)
        right, vt = past.clock(text), message["vt"] if isinstance(message.get("vt"), dict) else {}
        if wrong := _wrong_entry(author, vt, right, trace.nodes, counted.get(author, 0)):
            why, hint = wrong
            boots = [start.time for start in trace.select("start", node=event.node) if start.time < event.time]
            if len(boots) > 1:
                why += f". It was restarted at {boots[-1]:.3f} s"
                hint = "After a restart, does the clock still count what is on the screen?"
            what = f"{event.node}'s message {text} carries {vt}, and should carry {_vector(right, trace.nodes)}: {why}"
            return Violation.at(event, "Exact stamps", what, author, hint=hint)
        counted[author] = max(counted.get(author, 0), vt.get(author, 0))
    return None


def _wrong_entry(
    author: str, vt: dict[str, Any], right: Counter[str], nodes: Iterable[str], counted: int
) -> tuple[str, str] | None:
    """What is wrong with a stamp, and which rule was likely forgotten."""
    merge = "When you show a message, merge its stamp into your clock: take the larger of both, entry by entry"
    if 0 < vt.get(author, 0) <= counted:
        return f"the entry of {author} was {counted} in an earlier one, and a clock never goes back", merge
    if vt.get(author, 0) < right[author]:
        return f"the entry of {author} counts its own messages, this one included", "Tick before you stamp"
    if vt.get(author, 0) > right[author]:
        return f"the entry of {author} counts what {author} says, and nothing else", "Hearing something is no tick"
    for node in nodes:
        known = f"{author} knew {right[node] or 'no'} message{'s' * (right[node] != 1)} of {node}"
        if vt.get(node, 0) < right[node]:
            return known, merge
        if vt.get(node, 0) > right[node]:
            return f"{known}, not {vt[node]}", "Count what is on the screen, not what has only arrived"
    return None


def _vector(counts: Counter[str], nodes: Iterable[str]) -> dict[str, int]:
    return {node: counts[node] for node in nodes}


def said_at_once(trace: Trace) -> Violation | None:
    """What a friend types is on the member's own screen and on its way to everybody in the same step."""
    sent = {(event.node, event.peer, event.data.get("text")): event.time for event in events(trace, "send")}
    shown: dict[tuple[str, str], float] = {}
    for event, screen in screens(trace):
        for message in screen[-1:]:
            shown.setdefault((str(event.node), str(message.get("text"))), event.time)
    crashed = {(event.node, event.time) for event in trace.select("crash")}
    for event in events(trace, "deliver"):
        node, text = str(event.node), str(event.data.get("text"))
        if event.data.get("$") != "Say" or (node, event.time) in crashed:
            continue
        typed = f"{text} was typed at {node} at {event.time:.3f} s, and {node}"
        if shown.get((node, text)) != event.time:
            return Violation.at(event, "Said at once", f"{typed} did not show it at once on its own screen", node)
        for peer in trace.nodes:
            if peer != node and sent.get((node, peer, text)) != event.time:
                return Violation.at(event, "Said at once", f"{typed} did not send it to {peer} at once", node, peer)
    return None


def relation(one: dict[str, int], other: dict[str, int]) -> str:
    """How two vector times relate (Fidge 1988, Mattern 1989)."""
    smaller, larger = any(one[p] < other[p] for p in one), any(one[p] > other[p] for p in one)
    return "concurrent" if smaller and larger else "before" if smaller else "after" if larger else "equal"


def right_comparisons(trace: Trace) -> Violation | None:
    """A member that is asked how two stamps relate gives the right answer."""
    asked: dict[tuple[str | None, int | None], Event] = {}
    for event in events(trace, "invoke", "ok", "info"):
        if event.kind == "invoke":
            asked[event.node, event.id] = event
            continue
        question = asked[event.node, event.id]
        if question.data.get("$") != "Compare":
            continue
        one, other = question.data["one"], question.data["other"]
        said, right = event.data.get("relation") if isinstance(event.data, dict) else None, relation(one, other)
        if said != right:
            what = f"{event.peer} compared {one} with {other} and said {said!r}; it is {right!r}"
            return Violation.at(event, "Right comparisons", what, event.peer, hint=_MEANING[right])
    return None


_MEANING = {
    "equal": "Equal: all entries are the same",
    "before": "Before: every entry is at most the other's, and they are not all the same",
    "after": "After: every entry is at least the other's, and they are not all the same",
    "concurrent": "Concurrent: some entry is smaller and some entry is larger, so neither can have known of the other",
}


def causes_first(trace: Trace) -> Violation | None:
    """Causal delivery: nothing is shown before what happened before it."""
    past = past_of(trace)
    for event, shown in screens(trace):
        above: set[str] = set()
        for message in shown:
            text = str(message.get("text"))
            for cause in sorted(past.of.get(text, set()) - above):
                author, same = past.author[cause], past.author[cause] == past.author[text]
                what = f"{event.node} showed {text} before {cause}, " + (
                    f"which {author} had said earlier" if same else f"which {past.author[text]} had read by then"
                )
                hint = (
                    "Show only the next message of each author: its stamp tells which one that is"
                    if same
                    else "Let a message wait until everything that its stamp counts is shown, whoever said it"
                )
                return Violation.at(event, "Causes first", what, str(event.node), author, hint=hint)
            above.add(text)
    return None


def shown_once(trace: Trace) -> Violation | None:
    """Integrity: a screen shows each text at most once, and nothing that nobody said."""
    said = sayings(trace)
    for event, shown in screens(trace):
        texts = [str(message.get("text")) for message in shown]
        for text, count in Counter(texts).items():
            if count > 1:
                what = f"{event.node} shows {text} twice: the network may deliver a copy of a message"
                hint = "Compare the stamp with your clock: it tells whether you have shown the message already"
                return Violation.at(event, "Shown once", what, str(event.node), hint=hint)
            if text not in said and shown[texts.index(text)].get("origin") != event.node:
                what = f"{event.node} shows {text}, which nobody said"
                return Violation.at(event, "Shown once", what, str(event.node))
    return None


def all_shown(trace: Trace, seconds: float = 1.0) -> Violation | None:
    """Agreement: everything that was said is on every screen in the end, `seconds` after anybody last said or got
    something or was restarted. A shorter run, or one in which a message has not arrived, is not judged."""
    last, arrived = 0.0, {event.id for event in events(trace, "deliver")}
    for event in events(trace, "start", "send", "duplicate", "deliver"):
        last = event.time
        if event.id not in arrived and event.kind != "start":
            return None
    if is_scheduled(trace) or trace.now < last + seconds:
        return None
    past = past_of(trace)
    final = {str(event.node): {str(message.get("text")) for message in shown} for event, shown in screens(trace)}
    missing = [
        (text, node, event)
        for text, (event, _) in sayings(trace).items()
        for node in trace.nodes
        if text not in final.get(node, set())
    ]
    if not missing:
        return None
    # What has all its causes on the screen and is missing has kept others waiting.
    first = [each for each in missing if past.of.get(each[0], set()) <= final.get(each[1], set())]
    text, node, said = (first or missing)[0]
    what, hint = _never(trace, node, text, said)
    return Violation.at_end(trace, "All shown", what, node, hint=hint)


def _never(trace: Trace, node: str, text: str, said: Event) -> tuple[str, str]:
    """Why a node never showed a text, and what to do about it."""
    if node == said.node:
        return f"{node} never showed its own message {text}", "Show it at once, when it is said"
    came = (event for event in events(trace, "deliver") if event.node == node and event.data.get("text") == text)
    arrived = next(came, None)
    if arrived is None:
        return f"{said.node} never sent {text} to {node}", "self.broadcast(...) reaches everybody"
    what = f"{node} never showed {text} of {said.node}, which arrived at {arrived.time:.3f} s"
    boots = [event.time for event in trace.select("start", node=node)]
    restart = next((time for time in boots if time > arrived.time), None)
    if restart is not None:
        return f"{what}, before the restart at {restart:.3f} s", "What waits to be shown must survive a restart too"
    if len(boots) > 1:
        hint = "After a restart, does the clock still count everything that is on the screen?"
        return f"{what}, after a restart", hint
    screen = [message for event, shown in screens(trace) if event.node == node for message in shown]
    if all(message.get("origin") == node for message in screen):
        hint = "What does it wait for? A stamp counts the message itself, which is not its own cause"
        return f"{what}, nor anything else that others said", hint
    hint = "When you show something, look again at all that waits: it may be what the others waited for"
    return f"{what}, though everything that {said.node} had read by then is on {node}'s screen", hint


def all_talk(trace: Trace, texts: int, seconds: float) -> Violation | None:
    """No safety property, but a guard: a run of so many seconds says something only if everybody speaks."""
    if is_scheduled(trace) or trace.now < seconds:
        return None
    said = Counter(str(event.node) for event, _ in sayings(trace).values())
    for node in trace.nodes:
        if said[node] < texts:
            what = f"{node} said {said[node]} of its {texts} texts"
            return Violation.at_end(trace, "All talk", what, node, hint="say() sends a Said to everybody")
    return None
