"""What learners write in the unit "Clocks and causes": a shopping list on several phones, first with numbers in place
of clock times, then with all that the author of a change had seen."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from labkit import Cluster, Event, Trace
from labkit.authoring import Part, StepCheck, request
from labkit.check import Violation, events_with_state

STABLE = 1.0  # seconds: longer than any message takes
CLOCKED = 30  # Ann's clock begins at 60, and there are four changes


def write(cluster: Cluster, *changes: tuple[str, str], then: float = STABLE) -> None:
    """Each of these people types a text at the same moment."""
    cluster.advance(cluster.now)  # so that the phones are there
    for who, text in changes:
        cluster.client(who.capitalize()).invoke(who, request(cluster, "Typed", text=text), timeout=STABLE / 2)
    cluster.run(then)


def in_turns(cluster: Cluster) -> None:
    """One change after the other, each by somebody who has seen the one before. Ann's clock is a minute fast."""
    cluster.clock("ann", offset=60)
    for who, text in (("ann", "milk"), ("ann", "milk, eggs"), ("bob", "oat milk, eggs"), ("ann", "oat milk")):
        write(cluster, (who, text))


def all_at_once(cluster: Cluster) -> None:
    """Changes in turns, at the same moment, and one that arrives after its answer."""
    write(cluster, ("ann", "milk"))
    write(cluster, ("bob", "oat milk"))
    write(cluster, ("ann", "oat milk, eggs"), ("bob", "oat milk, beer"))
    write(cluster, ("cleo", "oat milk, eggs, beer"))
    cluster.link("ann", "cleo", latency=5 * STABLE)
    write(cluster, ("ann", "cake"), then=0.1)
    write(cluster, ("bob", "two cakes"), then=6 * STABLE)


class Changes:
    """What was typed, by whom, and which of the earlier texts its author had seen."""

    def __init__(self, trace: Trace):
        self.author: dict[str, str] = {}
        self.past: dict[str, set[str]] = {}
        self._seen: dict[str, set[str]] = {node: set() for node in trace.nodes}

    def take(self, event: Event) -> None:
        node, text = str(event.node), event.data.get("text")
        if event.data.get("$") == "Typed":
            self.author[text], self.past[text] = node, set(self._seen[node])
        if text in self.past:
            self._seen[node] |= self.past[text] | {text}

    def latest(self) -> set[str]:
        """Those that nobody had seen who wrote another."""
        return set(self.past) - set().union(*self.past.values())


def calms(trace: Trace) -> Iterator[tuple[Event, dict[str, Any], Changes]]:
    """Whenever every message has arrived, and at least one text was typed: the last event by then, the phones' state,
    and all changes so far."""
    changes, under_way = Changes(trace), 0
    last = len(trace) - 1
    for event, moment in events_with_state(trace):
        if event.kind == "deliver" and event.node in trace.nodes:
            changes.take(event)
        under_way += {"send": 1, "deliver": -1}.get(event.kind, 0)
        all_up = len(moment.state) == len(trace.nodes)
        if all_up and changes.past and not under_way and (event.kind == "invoke" or event.seq == last):
            yield event, moment.state, changes


def newest_everywhere(trace: Trace) -> Violation | None:
    """Changes are made one after the other, and every phone shows the last one."""
    for event, state, changes in calms(trace):
        (text,) = changes.latest()
        author = changes.author[text]
        for phone, shown in state.items():
            if shown.get("text") == text:
                continue
            if phone == author:
                what = f"{_name(phone)} typed “{text}”, and it is not on the screen. write() sets self.text, too"
            else:
                seen = _quoted({shown.get("text")} - {""})
                what = f"{_name(author)} changed the list to “{text}”, and {_name(phone)} still sees {seen}. "
                sent = [one.data for one in trace.select("send", node=author) if hasattr(one.data, "stamp")]
                notes = [note for note in sent if note.text == text]
                what += (
                    f"The change was sent with the stamp {notes[-1].stamp}, and {_name(phone)}'s phone is at "
                    f"{shown.get('stamp')}: it must be higher than all that its author has seen"
                    if notes else "Nobody was told: broadcast a Note"
                )  # fmt: skip
            return Violation.at(event, "The last change is everywhere", what, phone, author)
    return None


def counted(trace: Trace) -> Violation | None:
    """Stamps are numbers of changes, not times."""
    for event in trace.select("state"):
        stamp = event.data.get("stamp")
        if isinstance(stamp, int | float) and stamp > CLOCKED:
            what = f"{_name(str(event.node))}'s change carries the number {stamp:g}. Did you ask the clock? Just count"
            return Violation.at(event, "No clock is asked", what, str(event.node))
    return None


def none_lost(trace: Trace) -> Violation | None:
    """Every phone shows the changes that no other one replaces: one, or several that were made at the same time."""
    for event, state, changes in calms(trace):
        for phone, attributes in state.items():
            notes = attributes.get("notes")
            shown, latest = set(notes.values()) if isinstance(notes, dict) else set(), changes.latest()
            if shown == latest:
                continue
            screen = f"{_name(phone)}'s phone shows {_quoted(shown)}"
            if missing := sorted(latest - shown):
                (lost, *_), others = missing, sorted(latest - set(missing))
                author = _name(changes.author[lost])
                why = f"{author} had not seen “{others[0]}”: keep both" if others else "it is new: put it on the screen"
                what = f"{screen}. {author} wrote “{lost}”, and {why}"
            else:
                old = sorted(shown - latest)[0]
                newer = next(text for text, past in changes.past.items() if old in past)
                author = _name(changes.author[newer])
                why = "which replaces it, whatever arrives first"
                what = f"{screen}. {author} had seen “{old}” when writing “{newer}”, {why}"
            return Violation.at(event, "Nothing is lost, and nothing old is kept", what, phone)
    return None


def _name(id: str) -> str:
    return id.capitalize()


def _quoted(texts: set[Any]) -> str:
    return " and ".join(f"“{text}”" for text in sorted(texts)) or "nothing"


def agreed(trace: Trace) -> str:
    last = trace.after(len(trace) - 1).state
    return f"All phones show “{last['ann']['text']}”, change number {last['ann']['stamp']:g}. No clock was asked."


def merged(trace: Trace) -> str:
    """The moment with two changes at once, for those who want to see it."""
    for event in trace.select("state"):
        if len(event.data.get("notes") or ()) == 2:
            trace.mark(event.seq, "Two changes, and neither author had seen the other", "bookmark")
            break
    return "Ann and Bob wrote at the same moment, and all phones show both. Then Cleo wrote one list out of the two."


STEPS = (
    StepCheck(
        "numbers",
        ("Counting",),
        Part(
            "numbers", "The last change is everywhere", 1, in_turns, (newest_everywhere, counted),
            roles={"ann": "Counting", "bob": "Counting", "cleo": "Counting"},
        ),
        agreed,
    ),
    StepCheck(
        "seen",
        ("Sharing",),
        Part(
            "seen", "Nothing is lost, and nothing old is kept", 1, all_at_once, (none_lost,),
            roles={"ann": "Sharing", "bob": "Sharing", "cleo": "Sharing"},
        ),
        merged,
    ),
)  # fmt: skip
