"""Rules of a chat with causal broadcast (Birman, Schiper and Stephenson 1991).

A member lists the messages that it has delivered, its own included, in the attribute `shown`. Texts
are unique. The causes of a text are those above it on its author's screen, so causal order does not
depend on the program's clocks.
"""

from __future__ import annotations

from collections import Counter
from functools import partial
from typing import Any, NamedTuple

from labkit.authoring import (
    Call,
    Cause,
    Envelope,
    Evidence,
    Fields,
    Past,
    Rule,
    Step,
    Violation,
    brief,
    cite,
    count_of,
)

DELIVERY_TIME = 3.0  # seconds of a stable period in which a text must be on every screen
LOCAL_DELIVERY_TIME = 0.001  # seconds in which a member must show its own text
COMPARISON_TIME = 0.5  # seconds in which a member must answer a Compare


class Line(NamedTuple):
    """A message on a screen."""

    author: str
    text: str


def screen(state: Fields) -> list[Line]:
    """Return the messages that a member shows."""
    return [Line(message["origin"], message["text"]) for message in state["shown"] or ()]


def _old_screen_length(step: Step) -> int:
    """Return how many messages a member showed before a step."""
    return len(step.before["shown"] or ())


def _added_lines(step: Step) -> list[Line]:
    """Return the messages that a step has added to the screen."""
    return screen(step.after)[_old_screen_length(step) :]


def _causes(past: Past, line: Line) -> list[Line]:
    """Return the messages above this one on its author's screen."""
    lines = screen(past.state[line.author])
    return lines[: lines.index(line)] if line in lines else []


def _describe_stamp(stamp: Any) -> str:
    """Write a timestamp as in "{n1: 2, n2: 0}", with its entries in their own order."""
    if not isinstance(stamp, dict):
        return brief(repr(stamp))
    return "{" + ", ".join(f"{id}: {count!r}" for id, count in stamp.items()) + "}"


def _cite_shown(past: Past, node: str, line: Line, sequel: str = "") -> list[Evidence]:
    """Cite each step in which a member added a message to its screen."""
    whose = "its own" if line.author == node else f"{line.author}'s"
    return [
        cite(step, f"{node} shows {whose} {line.text!r}{sequel}", attribute="shown")
        for step in past.steps(node)
        if "shown" in step.changed and line in _added_lines(step)
    ]


def _cite_arrivals(past: Past, node: str, text: str) -> list[Evidence]:
    """Cite the first two steps in which a member received a text from another member."""
    return [
        cite(step, f"{node} receives {text!r}, stamped {_describe_stamp(step.message['vt'])}")
        for step in past.steps(node)
        if step.message and step.message.sender in past.nodes and step.message["text"] == text
    ][:2]


valid_screen = Rule(
    "Integrity",
    "A screen is append-only, and shows only texts that were typed, each under its author's name.",
)


@valid_screen.on_request("Say")
def _record_text(past: Past, call: Call) -> None:
    past.memory[Line(call.node, call.request["text"])] = True


def _is_chat_message(value: Any) -> bool:
    if not isinstance(value, dict):
        return False
    return isinstance(value.get("origin"), str) and isinstance(value.get("text"), str)


@valid_screen.on_boot
@valid_screen.on_change("shown")
def _invalid_screen(past: Past, step: Step) -> Violation | None:
    if step.interrupted:
        return None
    node = step.node
    shown = step.after["shown"]
    if not isinstance(shown, list) or not all(_is_chat_message(value) for value in shown):
        text = f"{node}.shown is not a list of Said messages"
        hint = "Does start call super().start(), and is self.show given only Said messages?"
        evidence = [cite(step, f"{node}'s `shown` is {brief(repr(shown))}", attribute="shown")]
        return Violation(text, [node], hint, "wrong-type", evidence=evidence)

    old_screen = screen(step.before)
    if screen(step.after)[: len(old_screen)] != old_screen:
        text = f"{node} removed or moved a message on its screen"
        hint = "Does anything other than self.show change the screen?"
        fact = (
            f"{node}'s screen no longer begins with the {count_of(len(old_screen), 'message')} "
            "that it had"
        )
        evidence = [cite(step, fact, attribute="shown")]
        return Violation(text, [node], hint, "rewritten", evidence=evidence)

    for line in _added_lines(step):
        if line not in past.memory:
            text = f"{node} shows {line.text!r} from {line.author}, who did not send it"
            hint = "A message's origin is the member at which its text was typed"
            evidence = _cite_shown(past, node, line) + _cite_arrivals(past, node, line.text)
            return Violation(text, [node], hint, "invented", evidence=evidence)
    return None


local_delivery = Rule(
    "Local delivery", "A member shows a text on its own screen as soon as it is typed."
)


@local_delivery.on_receive("Say")
def _expect_local_delivery(past: Past, step: Step) -> None:
    assert step.message is not None
    node = step.node
    line = Line(node, step.message["text"])

    def not_shown() -> Violation | None:
        if line in screen(past.state[node]):
            return None
        text = f"{line.text!r} was typed at {node}, which did not show it"
        return Violation(text, [node], evidence=[cite(step, text, attribute="shown")])

    past.after(LOCAL_DELIVERY_TIME, not_shown)


exact_stamps = Rule(
    "Exact stamps",
    "Entry p of a timestamp counts p's messages on the author's screen, including this one.",
)


def _wrong_stamp(past: Past, line: Line, stamp: Any) -> Violation | None:
    """Compare a message's timestamp with the messages on its author's screen."""
    author, text = line
    counts_by_author = Counter(message.author for message in [*_causes(past, line), line])
    expected = {id: counts_by_author[id] for id in past.nodes}
    entries = stamp if isinstance(stamp, dict) else {}
    # A mistake in the author's own entry is reported first.
    wrong_ids = [id for id in (author, *past.nodes) if entries.get(id, 0) != expected[id]]
    if not wrong_ids:
        return None

    id = wrong_ids[0]
    entry = entries.get(id, 0)
    # The entry may have gone wrong at the last message that it counts, or at the last of all.
    counted_lines = [cause for cause in _causes(past, line) if cause.author == id]
    actual = f"with {id}: {entry!r} instead of" if id in entries else "without"
    evidence = _cite_shown(past, author, line, f", stamped {actual} {id}: {expected[id]}")
    if counted_lines:
        count = f", which is message {len(counted_lines)} from {id}"
        evidence += _cite_shown(past, author, counted_lines[-1], count)

    hint = ""
    if not isinstance(entry, int) or not isinstance(stamp, dict):
        diagnosis = "wrong-type"
        hint = "A timestamp maps each member's id to an integer"
    elif len(past.boots(author)) > 1:
        diagnosis = "after-restart"
        hint = f"{author} has restarted. Does its clock still count exactly what it shows?"
        evidence.append(cite(past.boots(author)[-1], f"{author} restarts"))
    elif id != author and entry < expected[id]:
        diagnosis = "entry-too-low"
        hint = "When you show a message, do you take the maximum of each entry?"
    elif id != author:
        diagnosis = "entry-too-high"
        hint = "Does its clock count a message that has arrived, but is not shown yet?"
    elif entry < expected[id]:
        diagnosis = "own-too-low"
    else:
        diagnosis = "own-too-high"
        hint = (
            "A member's own entry counts only the messages that it sends. What else increments it?"
        )
    for previous_line in _causes(past, line)[-1:]:
        if previous_line not in counted_lines:
            evidence += _cite_shown(past, author, previous_line)
    fact = (
        f"{author}'s message {text!r} has the timestamp {_describe_stamp(stamp)}, but its entry "
        f"{id} should be {expected[id]}"
    )
    return Violation(fact, [author], hint, diagnosis, evidence=evidence)


@exact_stamps.on_send("Said")
def _wrong_stamp_sent(past: Past, message: Envelope) -> Violation | None:
    line = Line(message.sender, message["text"])
    if message["origin"] != message.sender or line not in screen(past.state[message.sender]):
        return None
    return _wrong_stamp(past, line, message["vt"])


@exact_stamps.on_change("shown")
def _wrong_stamp_shown(past: Past, step: Step) -> Violation | None:
    for message in step.after["shown"][_old_screen_length(step) :]:
        line = Line(message["origin"], message["text"])
        if line.author == step.node and line not in screen(step.before):
            return _wrong_stamp(past, line, message.get("vt"))
    return None


RELATION_HINTS = {
    "equal": "Two timestamps are equal if all their entries are equal",
    "before": "A timestamp is before another if no entry is larger, and some entry is smaller",
    "after": "A timestamp is after another if no entry is smaller, and some entry is larger",
    "concurrent": "Two timestamps are concurrent if some entry is smaller and some entry is larger",
}
right_comparisons = Rule(
    "Comparison",
    "compare determines whether a timestamp is before, after, equal to or concurrent with another.",
)


def _relation(first: dict[str, int], second: dict[str, int]) -> str:
    """Return how two vector timestamps are ordered."""
    has_smaller_entry = any(first[id] < second[id] for id in first)
    has_larger_entry = any(first[id] > second[id] for id in first)
    if has_smaller_entry and has_larger_entry:
        return "concurrent"
    if has_smaller_entry:
        return "before"
    if has_larger_entry:
        return "after"
    return "equal"


def _contrast(first: dict[str, int], second: dict[str, int]) -> str:
    """Name an entry in which the first timestamp is larger, and one in which it is smaller."""
    larger = [f"larger in entry {id}" for id in first if first[id] > second[id]]
    smaller = [f"smaller in entry {id}" for id in first if first[id] < second[id]]
    if not larger and not smaller:
        return "all entries are equal"
    where_larger = larger[0] if larger else "never larger"
    where_smaller = smaller[0] if smaller else "never smaller"
    return f"the first is {where_larger}, and {where_smaller}"


def _wrong_comparison(call: Call) -> Violation | None:
    first = call.request["one"]
    second = call.request["other"]
    expected = _relation(first, second)
    answer = call.reply["relation"] if call.reply else None
    if answer == expected:
        return None
    stamps = f"{_describe_stamp(first)} with {_describe_stamp(second)}"
    text = f"{call.node} compared {stamps}, and returned {answer!r} instead of {expected!r}"
    evidence = [cite(call, f"{call.client} asks {call.node} to compare {stamps}", at_request=True)]
    if call.reply:
        evidence.append(
            cite(call, f"{call.node} answers {answer!r}, but {_contrast(first, second)}")
        )
    hint = RELATION_HINTS[expected]
    return Violation(text, [call.node], hint, diagnosis=expected, evidence=evidence, at=call)


@right_comparisons.on_receive("Compare")
def _expect_comparison(past: Past, step: Step) -> None:
    assert step.message is not None
    call = past.last_call(step.message.sender)
    past.after(COMPARISON_TIME, partial(_wrong_comparison, call))


causal_order = Rule(
    "Causal order", "A message is shown only after everything that its author had shown before it."
)


@causal_order.on_change("shown")
def _shown_too_early(past: Past, step: Step) -> Violation | None:
    lines = screen(step.after)
    for position in range(_old_screen_length(step), len(lines)):
        line = lines[position]
        lines_above = set(lines[:position])
        missing_causes = [cause for cause in _causes(past, line) if cause not in lines_above]
        if not missing_causes:
            continue

        cause = missing_causes[0]
        nodes = [step.node, line.author]
        fact = f"{step.node} shows {line.text!r} before {cause.text!r}, which {line.author} had"
        evidence = [
            *_cite_shown(past, step.node, line, f", without {cause.text!r} above it"),
            *_cite_shown(past, line.author, line),
            *_cite_shown(past, line.author, cause),
            *_cite_arrivals(past, step.node, cause.text)[:1],
        ]
        is_same_author = cause.author == line.author
        text = f"{fact} sent earlier" if is_same_author else f"{fact} read before sending it"
        # With a wrong timestamp, the member that shows the message may have done nothing wrong.
        stamp = step.after["shown"][position].get("vt")
        if _wrong_stamp(past, line, stamp):
            hint = f"Its timestamp {stamp} does not count what {line.author} had shown"
        else:
            hint = f"Its timestamp {stamp} counts a message that is not on the screen yet"
        diagnosis = "same-author" if is_same_author else "other-author"
        return Violation(text, nodes, hint, diagnosis, evidence=evidence)
    return None


shown_once = Rule("No duplication", "A screen shows each message at most once.")


@shown_once.on_change("shown")
def _shown_twice(past: Past, step: Step) -> Violation | None:
    node = step.node
    lines = screen(step.after)
    repeated_lines = [line for line in _added_lines(step) if lines.count(line) > 1]
    if not repeated_lines:
        return None

    line = repeated_lines[0]
    fact = f"{node} shows {line.text!r} twice"
    arrivals = _cite_arrivals(past, node, line.text)
    evidence = _cite_shown(past, node, line) + arrivals
    if len(arrivals) > 1:
        hint = (
            "It arrived more than once. "
            "How can you tell that a message is already shown, or already waiting?"
        )
        return Violation(fact, [node], hint, "duplicate", evidence=evidence)
    return Violation(fact, [node], diagnosis="shown-again", evidence=evidence)


all_shown = Rule(
    "Delivery",
    f"Once the network is stable, a text is on every screen within {DELIVERY_TIME:g} s.",
    "liveness",
)


@all_shown.on_receive("Say")
def _expect_delivery(past: Past, step: Step) -> None:
    assert step.message is not None
    line = Line(step.node, step.message["text"])
    past.when_stable(DELIVERY_TIME, partial(_not_shown_everywhere, past, line))


def _not_shown_everywhere(past: Past, line: Line) -> Violation | None:
    for node in past.nodes:
        shown = screen(past.state[node])
        if line in shown:
            continue
        # Blame the earliest missing cause. The member is right to hold back the later messages.
        while missing_causes := [cause for cause in _causes(past, line) if cause not in shown]:
            line = missing_causes[0]
        reason = _why_not_shown(past, node, line)
        text = (
            f"{node} has not shown {line.author}'s message {line.text!r}, "
            "although it shows all of its causes"
        )
        evidence = [
            *_cite_arrivals(past, node, line.text),
            *reason.evidence,
            *_cite_shown(past, line.author, line),
        ]
        nodes = [node, line.author]
        return Violation(text, nodes, reason.hint, reason.diagnosis, evidence=evidence)
    return None


def _why_not_shown(past: Past, node: str, line: Line) -> Cause:
    """Explain why a message is missing although its causes are all shown."""
    copies = [message for message in past.received(node) if message["text"] == line.text]
    if not copies:
        return Cause("not-sent", f"No message with that text has reached {node}")

    stamp = copies[-1]["vt"]
    arrival = copies[-1].delivered or 0.0
    fact = f"It arrived at {arrival:.3f} s"
    if _wrong_stamp(past, line, stamp):
        hint = f"{fact}, but its timestamp {stamp} does not count what {line.author} had shown"
        return Cause("wrong-stamp", hint)
    restart = [cite(boot, f"{node} restarts") for boot in past.boots(node)[-1:]]
    if past.up[node] > arrival:
        question = "Do waiting messages and the clock survive a restart?"
        return Cause("before-restart", f"{fact}, before {node} restarted. {question}", restart)
    if past.up[node] > 0:
        return Cause("after-restart", f"{fact}, after {node} restarted", restart)

    causes = set(_causes(past, line))
    for step in reversed(past.steps(node, arrival)):
        late_causes = [cause for cause in _added_lines(step) if cause in causes]
        if step.time > arrival and late_causes:
            hint = f"{fact}, before one of its causes"
            return Cause("still-waiting", hint, _cite_shown(past, node, late_causes[-1]))
    return Cause("refused", f"{fact}, after all of its causes. What is it waiting for?")
