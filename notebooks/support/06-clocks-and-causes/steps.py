"""Checks for the tasks of the unit "Clocks and causes": Lamport clocks, and causal histories."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Call, Envelope, Finding, Part, Past, Rule, Step, StepCheck, request

STABLE = 1.0  # seconds: longer than any message takes
# a larger timestamp is a clock reading: Ann's clock starts at 60, and there are four changes
CLOCKED = 30


def write(cluster: Cluster, *changes: tuple[str, str], then: float = STABLE) -> None:
    """Each of these people types a text at the same moment."""
    cluster.advance(cluster.now)  # boots the phones
    for who, text in changes:
        cluster.client(who.capitalize()).invoke(
            who, request(cluster, "Typed", text=text), timeout=STABLE / 2
        )
    cluster.run(then)


def in_turns(cluster: Cluster) -> None:
    """Make sequential changes, each by an author who has seen the previous one.

    Ann's clock is a minute fast.
    """
    cluster.clock("ann", offset=60)
    for who, text in (
        ("ann", "milk"),
        ("ann", "milk, eggs"),
        ("bob", "oat milk, eggs"),
        ("ann", "oat milk"),
    ):
        write(cluster, (who, text))


def all_at_once(cluster: Cluster) -> None:
    """Make sequential changes, concurrent changes, and one that arrives after the change that
    replaces it.
    """
    write(cluster, ("ann", "milk"))
    write(cluster, ("bob", "oat milk"))
    write(cluster, ("ann", "oat milk, eggs"), ("bob", "oat milk, beer"))
    write(cluster, ("cleo", "oat milk, eggs, beer"))
    cluster.link("ann", "cleo", latency=5 * STABLE)
    write(cluster, ("ann", "cake"), then=0.1)
    write(cluster, ("bob", "two cakes"), then=6 * STABLE)


class Changes:
    """What was typed, by whom, and which of the earlier texts its author had seen."""

    def __init__(self) -> None:
        self.author: dict[str, str] = {}
        self.past: dict[str, set[str]] = {}
        self._seen: dict[str, set[str]] = defaultdict(set)

    def take(self, message: Envelope) -> None:
        node = message.receiver
        text = message["text"]
        if message.kind == "Typed":
            self.author[text], self.past[text] = node, set(self._seen[node])
        if text in self.past:
            self._seen[node] |= self.past[text] | {text}

    def latest(self) -> set[str]:
        """The texts that no later change has replaced."""
        return set(self.past) - set().union(*self.past.values())


def when_quiescent(
    title: str, statement: str, check: Callable[[Past, Changes, str], Finding | None]
) -> Rule:
    """The rule that `check(past, changes, phone)` finds nothing whenever no message is in flight."""
    rule = Rule(title, statement, memory=Changes)
    rule.on_receive()(lambda past, step: past.memory.take(step.message))

    @rule.on_request()
    @rule.on_end
    def _look(past: Past, call: Call | None = None) -> Finding | None:
        typed = len(past.calls) - (call is not None)
        if not 0 < typed == len(past.memory.author) or any(
            one.delivered is None for one in past.sent()
        ):
            return None
        return next(filter(None, (check(past, past.memory, phone) for phone in past.nodes)), None)

    return rule


def _stale(past: Past, changes: Changes, phone: str) -> Finding | None:
    text = [*changes.author][-1]
    author = changes.author[text]
    shown = past.state[phone]
    if shown["text"] == text:
        return None
    if phone == author:
        said = (
            f"{_name(phone)} typed “{text}”, but it is not on the screen. write() must also set "
            "self.text"
        )
        return Finding(said, [phone], diagnosis="not-shown")
    said = f"{_name(author)} changed the list to “{text}”, and {_name(phone)} still sees "
    said += _quoted({shown["text"]} - {"", None})
    if not (stamps := [note["stamp"] for note in past.sent(author) if note["text"] == text]):
        return Finding(
            f"{said}. The change was never sent: broadcast a Note",
            [phone, author],
            diagnosis="not-sent",
        )
    said += (
        f". The change has the timestamp {stamps[-1]}, and {_name(phone)}'s phone already has "
        f"{shown['stamp']}"
    )
    return Finding(
        said,
        [phone, author],
        "A timestamp must exceed every timestamp that its author has seen",
        "low-stamp",
    )


def _wrong_versions(past: Past, changes: Changes, phone: str) -> Finding | None:
    notes = past.state[phone]["notes"]
    shown = set(notes.values()) if isinstance(notes, dict) else set()
    latest = changes.latest()
    screen = f"{_name(phone)}'s phone shows {_quoted(shown)}"
    if missing := sorted(latest - shown):
        author = _name(changes.author[missing[0]])
        others = sorted(latest & shown)
        why = (
            f"{author} had not seen “{others[0]}”: keep both"
            if others
            else "it is new: put it on the screen"
        )
        return Finding(
            f"{screen}. {author} wrote “{missing[0]}”, and {why}", [phone], diagnosis="lost"
        )
    for old in sorted(shown - latest):
        if newer := next((text for text, seen in changes.past.items() if old in seen), None):
            screen += (
                f". {_name(changes.author[newer])} had seen “{old}” when writing “{newer}”, which "
                "replaces it"
            )
        return Finding(screen, [phone], diagnosis="obsolete")
    return None


newest_everywhere = when_quiescent("Convergence", "Every phone shows the last change.", _stale)
none_lost = when_quiescent(
    "Concurrent versions",
    "Every phone shows the changes that no other change supersedes.",
    _wrong_versions,
)
counted = Rule("Logical time", "Timestamps count changes; they are not clock readings.")


@counted.on_change("stamp")
def _clock_read(past: Past, step: Step) -> Finding | None:
    if isinstance(stamp := step.after["stamp"], int | float) and stamp > CLOCKED:
        text = (
            f"{_name(step.node)}'s change has the timestamp {stamp:g}. Did you read the clock? "
            "Use a counter"
        )
        return Finding(text, [step.node])
    return None


def _name(id: str) -> str:
    return id.capitalize()


def _quoted(texts: set[Any]) -> str:
    return " and ".join(f"“{text}”" for text in sorted(texts)) or "nothing"


def agreed(trace: Trace) -> str:
    last = Past.of(trace).state
    return (
        f"All phones show “{last['ann']['text']}”, with timestamp {last['ann']['stamp']:g}, "
        "despite the clock skew."
    )


def merged(trace: Trace) -> str:
    """Bookmark the moment at which two concurrent changes are first shown."""
    for event in trace.select("state"):
        if len(event.data.get("notes") or ()) == 2:
            trace.mark(event.seq, "Two concurrent changes", "bookmark")
            break
    return (
        "Ann and Bob wrote concurrently, and all phones kept both versions until Cleo merged them."
    )


STEPS = (
    StepCheck(
        "numbers",
        ("Counting",),
        Part(
            "numbers",
            "Every phone shows the last change",
            1,
            in_turns,
            (newest_everywhere, counted),
            roles={"ann": "Counting", "bob": "Counting", "cleo": "Counting"},
        ),
        agreed,
    ),
    StepCheck(
        "seen",
        ("Sharing",),
        Part(
            "seen",
            "Concurrent versions are kept, and obsolete ones are dropped",
            1,
            all_at_once,
            (none_lost,),
            roles={"ann": "Sharing", "bob": "Sharing", "cleo": "Sharing"},
        ),
        merged,
    ),
)
