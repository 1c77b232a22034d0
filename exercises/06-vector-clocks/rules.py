"""Rules of a chat with causal broadcast (Birman, Schiper and Stephenson 1991, section 5.1).

A member lists the messages that it has delivered, its own included, in the attribute `shown`. Texts
are unique. The causes of a text are those above it on its author's screen, so causal order does not
depend on the program's clocks.
"""

from __future__ import annotations

from collections import Counter
from functools import partial
from typing import Any

from labkit.authoring import Call, Envelope, Fields, Finding, Past, Rule, Step

WITHIN = 3.0  # seconds of a stable period in which a text must be on every screen
Line = tuple[str, str]  # the author and the text of a message


def screen(state: Fields) -> list[Line]:
    """The messages that a member shows."""
    return [(message["origin"], message["text"]) for message in state["shown"] or ()]


def _added(step: Step) -> list[Line]:
    return screen(step.after)[len(step.before["shown"] or ()) :]


def _causes(past: Past, line: Line) -> list[Line]:
    lines = screen(past.state[line[0]])
    return lines[: lines.index(line)] if line in lines else []


valid_screen = Rule(
    "Integrity",
    "A screen is append-only, and shows only texts that were typed, each under its author's name.",
)


@valid_screen.on_request("Say")
def _typed(past: Past, call: Call) -> None:
    past.memory[call.node, call.request["text"]] = True


@valid_screen.on_boot
@valid_screen.on_change("shown")
def _invalid(past: Past, step: Step) -> Finding | None:
    def is_said(message: Any) -> bool:
        return isinstance(message, dict) and all(
            isinstance(message.get(name), str) for name in ("origin", "text")
        )

    node = step.node
    shown = step.after["shown"]
    if step.interrupted:
        return None
    if not isinstance(shown, list) or not all(map(is_said, shown)):
        hint = "Call super().start() in start, and pass each Said to self.show"
        return Finding(f"{node}.shown is not a list of Said messages", [node], hint, "wrong-type")
    if screen(step.after)[: len(before := screen(step.before))] != before:
        hint = "Change the screen only with self.show, which appends to it and saves it to disk"
        return Finding(
            f"{node} removed or moved a message on its screen", [node], hint, "rewritten"
        )
    for author, text in _added(step):
        if (author, text) not in past.memory:
            hint = "A message's origin is the member at which its text was typed"
            return Finding(
                f"{node} shows {text!r} from {author}, who did not send it",
                [node],
                hint,
                "invented",
            )
    return None


said_at_once = Rule(
    "Local delivery", "A member shows a text on its own screen as soon as it is typed."
)


@said_at_once.on_receive("Say")
def _not_shown(past: Past, step: Step) -> None:
    node = step.node
    text = step.message and step.message["text"]
    finding = Finding(
        f"{text!r} was typed at {node}, which did not show it", [node], "Does `say` call self.show?"
    )
    past.after(0.001, lambda: None if (node, text) in screen(past.state[node]) else finding)


exact_stamps = Rule(
    "Exact stamps",
    "Entry p of a timestamp counts p's messages on the author's screen, including this one.",
)


def _wrong_stamp(past: Past, line: Line, stamp: Any) -> Finding | None:
    author, text = line
    counts = Counter(origin for origin, _ in [*_causes(past, line), line])
    right = {id: counts[id] for id in past.nodes}
    given = stamp if isinstance(stamp, dict) else {}
    if not (wrong := [id for id in (author, *past.nodes) if given.get(id, 0) != right[id]]):
        return None
    id = wrong[0]
    entry = given.get(wrong[0], 0)
    if not isinstance(entry, int) or not isinstance(stamp, dict):
        diagnosis = "wrong-type"
        hint = "A timestamp maps each member's id to an integer"
    elif past.up[author] > 0:
        diagnosis = "after-restart"
        hint = f"{author} has restarted. Does its clock still count exactly what it shows?"
    elif id != author and entry < right[id]:
        diagnosis = "entry-too-low"
        hint = "When you show a message, do you take the maximum of each entry?"
    elif id != author:
        diagnosis = "entry-too-high"
        hint = "Does the clock count only what is shown, and not what has merely arrived?"
    elif entry < right[id]:
        diagnosis = "own-too-low"
        hint = (
            "Do you increment your own entry before you timestamp the message? Can a merge lower "
            "it?"
        )
    else:
        diagnosis = "own-too-high"
        hint = (
            "A member's own entry counts only the messages that it sends. What else increments it?"
        )
    return Finding(
        f"{author}'s message {text!r} carries {stamp}, but should carry {right}",
        [author],
        hint,
        diagnosis,
    )


@exact_stamps.on_send("Said")
def _sends(past: Past, message: Envelope) -> Finding | None:
    line = message.sender, message["text"]
    if message["origin"] != message.sender or line not in screen(past.state[message.sender]):
        return None
    return _wrong_stamp(past, line, message["vt"])


@exact_stamps.on_change("shown")
def _shows(past: Past, step: Step) -> Finding | None:
    for message in step.after["shown"][len(step.before["shown"] or ()) :]:
        if message["origin"] == step.node and (line := (step.node, message["text"])) not in screen(
            step.before
        ):
            return _wrong_stamp(past, line, message.get("vt"))
    return None


MEANING = {
    "equal": "Two timestamps are equal if all their entries are equal",
    "before": "A timestamp is before another if no entry is larger, and some entry is smaller",
    "after": "A timestamp is after another if no entry is smaller, and some entry is larger",
    "concurrent": "Two timestamps are concurrent if some entry is smaller and some entry is larger",
}
right_comparisons = Rule(
    "Comparison",
    "compare determines whether a timestamp is before, after, equal to or concurrent with another.",
)


def _compared(call: Call) -> Finding | None:
    one = call.request["one"]
    other = call.request["other"]
    smaller = any(one[id] < other[id] for id in one)
    larger = any(one[id] > other[id] for id in one)
    right = (
        "concurrent"
        if smaller and larger
        else "before"
        if smaller
        else "after"
        if larger
        else "equal"
    )
    if (said := call.reply and call.reply["relation"]) == right:
        return None
    text = f"{call.node} compared {one} with {other} and returned {said!r} instead of {right!r}"
    return Finding(text, [call.node], MEANING[right], right, call)


@right_comparisons.on_receive("Compare")
def _asked(past: Past, step: Step) -> None:
    call = past.last_call(step.message.sender if step.message else "")
    past.after(0.5, partial(_compared, call))


causal_order = Rule(
    "Causal order", "A message is shown only after everything that its author had shown before it."
)


@causal_order.on_change("shown")
def _too_early(past: Past, step: Step) -> Finding | None:
    node = step.node
    lines = screen(step.after)
    for place in range(len(step.before["shown"] or ()), len(lines)):
        (author, text), above = lines[place], set(lines[:place])
        for origin, cause in (line for line in _causes(past, lines[place]) if line not in above):
            what = f"{node} shows {text!r} before {cause!r}, which {author} had"
            if origin == author:
                hint = (
                    "Do you show only the next message from each author? The timestamp tells you "
                    "which one that is"
                )
                return Finding(f"{what} sent earlier", [node, author], hint, "same-author")
            hint = (
                "Does a message wait until everything that its timestamp counts is on the screen?"
            )
            return Finding(f"{what} read before sending it", [node, author], hint, "other-author")
    return None


shown_once = Rule("No duplication", "A screen shows each message at most once.")


@shown_once.on_change("shown")
def _twice(past: Past, step: Step) -> Finding | None:
    node = step.node
    lines = screen(step.after)
    for _, text in (line for line in _added(step) if lines.count(line) > 1):
        if sum(message["text"] == text for message in past.received(node, "Said")) > 1:
            hint = (
                "It arrived more than once. How can you tell that a message is already shown, or "
                "already waiting?"
            )
            return Finding(f"{node} shows {text!r} twice", [node], hint, "duplicate")
        hint = "Is a message removed from the buffer once it is shown, including on disk?"
        return Finding(f"{node} shows {text!r} twice", [node], hint, "shown-again")
    return None


all_shown = Rule(
    "Delivery",
    f"Once the network is stable, a text is on every screen within {WITHIN:g} s.",
    "liveness",
)


@all_shown.on_receive("Say")
def _said(past: Past, step: Step) -> None:
    past.when_stable(
        WITHIN, partial(_missing, past, (step.node, step.message["text"] if step.message else ""))
    )


def _missing(past: Past, line: Line) -> Finding | None:
    for node in past.nodes:
        if line not in (lines := screen(past.state[node])):
            while waits_for := [cause for cause in _causes(past, line) if cause not in lines]:
                line = waits_for[0]
            diagnosis, hint = _never_shown(past, node, line)
            text = (
                f"{node} has not shown {line[0]}'s message {line[1]!r}, although it shows all of "
                "its causes"
            )
            return Finding(text, [node, line[0]], hint, diagnosis)
    return None


def _never_shown(past: Past, node: str, line: Line) -> tuple[str, str]:
    copies = [message for message in past.received(node) if message["text"] == line[1]]
    if not copies:
        return (
            "not-sent",
            f"No message with that text has reached {node}. Does `say` send it to all other "
            "members?",
        )
    arrived = copies[-1].delivered or 0.0
    what = f"It arrived at {arrived:.3f} s"
    if _wrong_stamp(past, line, copies[-1]["vt"]):
        return (
            "wrong-stamp",
            f"{what}, but its timestamp {copies[-1]['vt']} does not count what {line[0]} had shown",
        )
    if past.up[node] > arrived:
        return (
            "before-restart",
            f"{what}, before {node} restarted. Do waiting messages and the clock survive a "
            "restart?",
        )
    if past.up[node] > 0:
        return (
            "after-restart",
            f"{what}, after {node} restarted. Does its clock still count what is on its screen?",
        )
    if any(
        step.time > arrived and set(_added(step)) & set(_causes(past, line))
        for step in past.steps(node, arrived)
    ):
        return (
            "still-waiting",
            f"{what}, before one of its causes. Do you recheck all waiting messages each time you "
            "show one?",
        )
    return (
        "refused",
        f"{what}, after all of its causes. What is it waiting for? A message is not its own cause",
    )
