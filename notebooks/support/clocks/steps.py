"""Checks for the tasks of the unit "Physical and logical clocks".

The tasks: a logical clock, the Lamport timestamps of a diagram, and causal histories.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import pairwise, permutations
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import (
    Call,
    Envelope,
    Evidence,
    Part,
    Past,
    Rule,
    Scenario,
    Step,
    StepCheck,
    Violation,
    cite,
    request,
)
from labkit.view.director import join_names

from .animations import VERSIONS
from .diagram import EVENTS, causal_past, direct_causes, lamport_stamp

SETTLE_TIME = 1.0  # seconds: longer than any message takes
PHONES = ("ann", "bob", "cleo")
NEWCOMERS = ("amy", "anna", "ann-marie", "jo", "joanna")  # whose names are much alike
GROCERIES = ("milk", "eggs", "beer", "tea", "cake", "jam", "rice")
CLEARED = ""  # the text of a list from which everything has been deleted
# The lengths of the longest runs, which have more changes than a small counter or table holds.
MANY_CHAINS = 120
MANY_MOMENTS = 80
YEAR = 365 * 86_400.0  # seconds
SLOW_LATENCY = 3.0  # seconds
MAX_TRANSIT = 0.1  # seconds: a timestamp that arrives over a normal link is younger
STORY_SKEW = 60.0  # seconds by which Ann's clock is fast
DATE = 1.8e9  # what a real clock shows: the seconds since 1970
# No counter grows by this factor at once, so a timestamp that does has come from the clock.
LEAP = 1e6


def write(cluster: Cluster, *changes: tuple[str, str], run_seconds: float = SETTLE_TIME) -> None:
    """Type each (person, text) of `changes` at the same moment, and run for `run_seconds`."""
    cluster.advance(cluster.now)  # boots the phones
    for person, text in changes:
        cluster.client(person.capitalize()).invoke(
            person, request(cluster, "Typed", text=text), timeout=SETTLE_TIME / 2
        )
    cluster.run(run_seconds)


def in_turns(s: Scenario) -> None:
    """Make sequential changes, each by an author who has seen the previous one."""
    chain_count = s.draw(chain_count=(MANY_CHAINS, 0, 0, 0, 2, 4, 8, 12, 12, 0, 2, 2, 4, 4, 8, 12))
    if chain_count:
        _pass_the_list_on(s, chain_count)
        return
    s.cluster.clock("ann", offset=STORY_SKEW)
    for person, text in (
        ("ann", "milk"),
        ("ann", "milk, eggs"),
        ("bob", "oat milk, eggs"),
        ("ann", "oat milk"),
    ):
        write(s.cluster, (person, text))


def _pass_the_list_on(s: Scenario, chain_count: int) -> None:
    """Make chains of changes, in which the next author may have seen only the latest one."""
    s.cluster.clock(s.random.choice(PHONES), offset=DATE)
    sizes = (1, 2, 3, 4) if chain_count == MANY_CHAINS else (1, 2, 3)
    lists = [", ".join(items) for size in sizes for items in permutations(GROCERIES, size)]
    s.random.shuffle(lists)
    for _ in range(chain_count):
        authors = s.random.choices(PHONES, k=s.random.randint(2, 5))
        for author, next_author in pairwise(authors):
            for phone in s.others(author):
                latency = None if phone == next_author else s.random.choice([None, SLOW_LATENCY])
                s.cluster.link(author, phone, one_way=True, latency=latency)
            text = lists.pop()
            write(s.cluster, (author, text), run_seconds=0.1)
            # Shrinking may leave the link slow, and the next author must still see this change.
            on_the_way = [note for note in s.in_flight("Note") if note.receiver == next_author]
            if any(note["text"] == text for note in on_the_way):
                s.wait(SLOW_LATENCY)
        s.wait(2 * SLOW_LATENCY)
    write(s.cluster, (s.random.choice(PHONES), CLEARED), run_seconds=2 * SLOW_LATENCY)


def all_at_once(s: Scenario) -> None:
    """Make sequential and concurrent changes, and some that arrive after their replacements."""
    moment_count = s.draw(
        moment_count=(MANY_MOMENTS, 0, 0, 0, 3, 5, 8, 15, 30, 0, 3, 3, 3, 5, 8, 15)
    )
    if moment_count:
        has_newcomers = s.draw(has_newcomers=(False,) * 12 + (True,) * 4)
        _write_at_random(s, _add_newcomers(s) if has_newcomers else PHONES, moment_count)
        return
    cluster = s.cluster
    write(cluster, ("ann", "milk"))
    write(cluster, ("bob", "oat milk"))
    write(cluster, ("ann", "oat milk, eggs"), ("bob", "oat milk, beer"))
    write(cluster, ("cleo", "oat milk, eggs, beer"))
    cluster.link("ann", "cleo", latency=5 * SETTLE_TIME)
    write(cluster, ("ann", "cake"), run_seconds=0.1)
    write(cluster, ("bob", "two cakes"), run_seconds=6 * SETTLE_TIME)


def _add_newcomers(s: Scenario) -> Sequence[str]:
    """Add phones, and return their names. Each sends its changes to those that were there first."""
    for phone in NEWCOMERS:
        s.cluster.add(phone, like="ann", peers=s.nodes())
    return NEWCOMERS


def _write_at_random(s: Scenario, authors: Sequence[str], moment_count: int) -> None:
    """At each moment, change the speed of two links, and let any people type any texts."""
    for _ in range(moment_count):
        for link in s.random.sample(list(permutations(authors, 2)), 2):
            s.cluster.link(*link, one_way=True, latency=s.random.choice([None, SLOW_LATENCY]))
        people = s.random.sample(authors, s.random.choice([1, 1, 2, len(authors)]))
        changes = [(person, s.random.choice([*GROCERIES, CLEARED])) for person in people]
        write(s.cluster, *changes, run_seconds=s.random.choice([0.1, 0.1, SETTLE_TIME]))
    s.wait(2 * SLOW_LATENCY)
    s.pause(*s.nodes(), seconds=YEAR)  # They must still know all these changes afterwards.
    write(s.cluster, (authors[0], "bread"), run_seconds=2 * SLOW_LATENCY)


class Changes:
    """The changes that have been typed so far, each identified by its text.

    Attributes:
        author: The phone on which each text was typed.
        causes: For each text, the earlier texts that its author had seen.
    """

    def __init__(self) -> None:
        self.author: dict[str, str] = {}
        self.causes: dict[str, set[str]] = {}
        self._seen_by: dict[str, set[str]] = defaultdict(set)

    def record(self, message: Envelope) -> None:
        """Record that a phone has received a text, from its user or from another phone."""
        phone = message.receiver
        text = message["text"]
        if message.kind == "Typed":
            self.author[text] = phone
            self.causes[text] = set(self._seen_by[phone])
        if text in self.causes:
            self._seen_by[phone] |= self.causes[text] | {text}

    def latest(self) -> set[str]:
        """Return the texts that no later change has replaced."""
        replaced = set().union(*self.causes.values())
        return set(self.causes) - replaced


def when_quiescent(
    title: str, statement: str, check: Callable[[Past, Changes, str], Violation | None]
) -> Rule:
    """Make a rule that calls `check(past, changes, phone)` while no message is in flight.

    It checks every phone before each new change, and at the end of the run. The violation is
    placed at the last step that it cites, because the new change is not to blame.
    Texts identify the changes, so the rule stops checking once a text has been typed twice.
    """
    rule = Rule(title, statement, memory=Changes)

    @rule.on_receive()
    def _record(past: Past, step: Step) -> None:
        past.memory.record(step.message)

    @rule.on_request()
    @rule.on_end
    def _check_phones(past: Past, new_call: Call | None = None) -> Violation | None:
        earlier_calls = [call for call in past.calls if call is not new_call]
        all_typed = len(earlier_calls) == len(past.memory.author)
        in_flight = any(message.delivered is None for message in past.sent())
        if not earlier_calls or not all_typed or in_flight:
            return None

        for phone in PHONES:  # Only these get every change.
            if finding := check(past, past.memory, phone):
                cited_seqs = {fact.seq for fact in finding.evidence}
                cited_steps = (step for step in reversed(past.steps()) if step.seq in cited_seqs)
                return replace(finding, at=next(cited_steps, None))
        return None

    return rule


def _arrival(past: Past, phone: str, text: str) -> Step | None:
    """Return the step in which a text is typed on a phone, or first reaches it."""
    arrivals = (step for step in past.steps(phone) if step.message and step.message.contains(text))
    return next(arrivals, None)


def _cite_news(past: Past, phone: str, text: str, effect: str = "") -> list[Evidence]:
    """Cite the arrival of a text, if there is one. `effect` continues the sentence."""
    arrival = _arrival(past, phone, text)
    if arrival is None or arrival.message is None:
        return []
    if arrival.message.kind == "Typed":
        event = f"{arrival.message.sender} types “{text}” on the phone {phone}"
    else:
        event = f"{phone} receives “{text}” from {arrival.message.sender}"
    return [cite(arrival, event + effect)]


def _cite_replacement(past: Past, phone: str, old_text: str, new_text: str) -> list[Evidence]:
    """Cite the arrival of a newer text, and say if the phone did not note what that replaces."""
    arrival = _arrival(past, phone, new_text)
    name = next(name for name, text in past.state[phone]["notes"].items() if text == old_text)
    effect = ""
    if arrival and arrival.message and name in (arrival.message["seen"] or ()):
        effect = f". `change.seen` has {name!r}, the name of “{old_text}”"
        if isinstance(arrival.after["seen"], set) and name not in arrival.after["seen"]:
            effect += ", but `self.seen` still lacks it"
    return _cite_news(past, phone, new_text, effect)


def _find_stale_screen(past: Past, changes: Changes, phone: str) -> Violation | None:
    text = list(changes.author)[-1]
    author = changes.author[text]
    shown = past.state[phone]
    if shown["text"] == text:
        return None
    if phone == author:
        evidence = _cite_news(past, phone, text)
        problem = (
            f"{_display_name(phone)} typed “{text}”, but it is not on the screen. "
            "Does write() set self.text?"
        )
        return Violation(problem, [phone], diagnosis="not-shown", evidence=evidence)

    old_text = _quote_texts({shown["text"]} - {"", None})
    problem = (
        f"{_display_name(author)} changed the list to “{text}”, "
        f"and {_display_name(phone)} still sees {old_text}"
    )
    notes = past.sent(author, "Note", to=phone)
    stamps = [note["stamp"] for note in notes if note["text"] == text]
    if not stamps:
        return Violation(
            f"{problem}. No Note with the new text was sent to {_display_name(phone)}'s phone",
            [phone, author],
            diagnosis="not-sent",
            evidence=_cite_news(past, author, text),
        )
    problem += (
        f". The change has the timestamp {stamps[-1]:g}, "
        f"and {_display_name(phone)}'s phone already has "
        f"{shown['stamp']:g}"
    )
    return Violation(
        problem,
        [phone, author],
        hint="A timestamp must exceed every timestamp that its author has seen",
        diagnosis="low-stamp",
        evidence=[
            *_cite_news(past, author, text, f", which sends it with the stamp {stamps[-1]:g}"),
            *_cite_news(past, phone, text, ", and does not show it"),
            past.cite(phone, "stamp", f"{phone}'s stamp becomes {shown['stamp']:g}"),
        ],
    )


def _wrong_versions(past: Past, changes: Changes, phone: str) -> Violation | None:
    notes = past.state[phone]["notes"]
    shown = set(notes.values()) if isinstance(notes, dict) else set()
    latest = changes.latest()
    screen = f"{_display_name(phone)}'s phone shows {_quote_texts(shown)}"

    last_change = past.cite(phone, "notes", screen)

    missing = latest - shown
    if missing:
        lost_text = min(missing)
        author = _display_name(changes.author[lost_text])
        concurrent = latest & shown
        if concurrent:
            rival = _display_name(changes.author[min(concurrent)])
            why = f"{rival} had not seen that when writing “{min(concurrent)}”: keep both"
        else:
            why = "no later change replaces it"
        return Violation(
            f"{screen}. {author} wrote “{lost_text}”, and {why}",
            [phone],
            diagnosis="lost",
            evidence=[*_cite_news(past, phone, lost_text), last_change],
        )

    obsolete = sorted(shown - latest)
    if obsolete:
        obsolete_text = obsolete[0]
        replacements = [text for text, causes in changes.causes.items() if obsolete_text in causes]
        evidence = [*_cite_news(past, phone, obsolete_text), last_change]
        if replacements:
            newer_text = replacements[0]
            evidence = _cite_replacement(past, phone, obsolete_text, newer_text) + evidence
            author = _display_name(changes.author[newer_text])
            screen += (
                f". {author} had seen “{obsolete_text}” when writing “{newer_text}”, "
                "which replaces it"
            )
        return Violation(screen, [phone], diagnosis="obsolete", evidence=evidence)
    return None


newest_everywhere = when_quiescent(
    "Convergence", "Every phone shows the last change.", _find_stale_screen
)
none_lost = when_quiescent(
    "Concurrent versions",
    "Every phone shows the changes that no other change supersedes.",
    _wrong_versions,
)
exact_state = Rule("The three rules", "After each change, `notes` and `seen` follow the rules.")


@exact_state.on_end
def _find_wrong_state(past: Past) -> Violation | None:
    """This is checked at the end, because `none_lost` explains most mistakes better."""
    kept: dict[str, list[Envelope]] = defaultdict(list)
    for step in past.steps():
        if step.message is None:
            continue
        changes = [sent for sent in (step.message, *step.sent) if sent.kind == "Change"]
        if not changes:
            continue
        kept[step.node].append(changes[0])
        if problem := _describe_wrong_state(step, kept[step.node]):
            event = f"{step.node} calls `keep` for {changes[0]['name']!r}"
            fact = f"{event}, whose author had seen {sorted(changes[0]['seen'])}"
            text = f"After {event}, {problem}"
            return Violation(text, [step.node], evidence=[cite(step, fact)], at=step)
    return None


def _describe_wrong_state(step: Step, changes: list[Envelope]) -> str:
    """Say how a phone that has been given these changes departs from the rules, if it does."""
    replaced = set().union(*(change["seen"] for change in changes))
    notes = {change["name"]: change["text"] for change in changes if change["name"] not in replaced}
    if step.after["notes"] != notes:
        return f"`self.notes` is {step.after['notes']}, but the rules give {notes}"
    known = replaced | notes.keys()
    seen = set(step.after["seen"] or ())
    if known - seen:
        return f"`self.seen` lacks {min(known - seen)!r}"
    if seen - known:
        return (
            f"`self.seen` has {min(seen - known, key=repr)!r}, which is no change that it knows of"
        )
    return ""


logical_time = Rule("Logical time", "Timestamps count changes; they are not clock readings.")


@logical_time.on_change("stamp")
def _find_clock_reading(past: Past, step: Step) -> Violation | None:
    stamp = step.after["stamp"]
    if not isinstance(stamp, int | float):
        return None
    is_anns_time = stamp % 1 != 0 and abs(step.time + STORY_SKEW - stamp) < MAX_TRANSIT
    if is_anns_time or stamp > max(DATE / 2, LEAP * (step.before["stamp"] or 0)):
        text = (
            f"{_display_name(step.node)}'s phone has the timestamp {stamp:g}, which looks like a "
            "time. Did you read the clock? Use a counter"
        )
        fact = cite(step, f"{step.node}'s stamp becomes {stamp:g}", attribute="stamp")
        return Violation(text, [step.node], evidence=[fact])
    return None


def _display_name(id: str) -> str:
    return id.capitalize()


def _quote_texts(texts: set[Any]) -> str:
    return join_names(f"“{text}”" for text in sorted(texts)) or "nothing"


def report_agreement(trace: Trace) -> str:
    state = Past.of(trace).state
    return (
        f"All phones show “{state['ann']['text']}”, with timestamp {state['ann']['stamp']:g}, "
        "despite the clock skew."
    )


def report_merge(trace: Trace) -> str:
    """Bookmark the moment at which two concurrent changes are first shown."""
    for event in trace.select("state"):
        if len(event.data.get("notes") or ()) == 2:
            trace.mark(event.seq, "Two concurrent changes", "bookmark")
            break
    return (
        "Ann and Bob wrote concurrently, and all phones kept both versions until Cleo merged them."
    )


def _check_stamp(event: str, stamps: dict[str, Any]) -> None:
    """Check one timestamp, given that those of the earlier events are right."""
    assert event in stamps, f"Event {event} has no timestamp yet."
    causes = [f"{cause} (timestamp {stamps[cause]})" for cause in direct_causes(event)]
    if causes:
        position = f"It directly follows {join_names(causes)}"
    else:
        position = "Its counter starts at 0, and rule 1 applies before it is stamped"
    assert stamps[event] == lamport_stamp(event), (
        f"The rules do not give event {event} the timestamp {stamps[event]!r}. {position}."
    )


def check_diagram(find: Callable[[str], Any]) -> str:
    """Check the timestamps from left to right, and then the pair of concurrent events."""
    stamps, pair = find("stamp_diagram")()
    for event in EVENTS:
        _check_stamp(event, stamps)

    assert len(pair) == 2 and set(pair) <= set(EVENTS), (
        f"The timestamps are right, but `pair` must be two of the letters, not {pair!r}."
    )
    first, second = pair
    assert stamps[first] < stamps[second], (
        f"The timestamps are right, but that of {first} is not smaller than that of {second}."
    )
    assert first not in causal_past(second), (
        f"The timestamps are right, but {first} does happen before {second}: a path leads there."
    )
    return (
        f"All ten are right. Events {first} and {second} are concurrent, which you could not tell "
        f"from their timestamps, {stamps[first]} and {stamps[second]}."
    )


STEPS = (
    StepCheck(
        "numbers",
        ("Counting",),
        Part(
            "numbers",
            "Every phone shows the last change",
            points=1,
            scenario=in_turns,
            rules=(newest_everywhere, logical_time),
            roles={"ann": "Counting", "bob": "Counting", "cleo": "Counting"},
        ),
        report_agreement,
        seeds=range(1, 17),
    ),
    StepCheck("stamp a diagram", ("stamp_diagram",), check_diagram),
    StepCheck(
        "seen",
        ("Sharing",),
        Part(
            "seen",
            "Concurrent versions are kept, and obsolete ones are dropped",
            points=1,
            scenario=all_at_once,
            rules=(none_lost, exact_state),
            roles={"ann": "Sharing", "bob": "Sharing", "cleo": "Sharing"},
        ),
        report_merge,
        seeds=range(1, 17),
        focus=VERSIONS,
    ),
)
