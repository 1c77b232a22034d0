"""Properties and metrics of a failure detector: detection time, mistakes and cost (Chen, Toueg and Aguilera, "On the
Quality of Service of Failure Detectors", IEEE Transactions on Computers 51(5), 2002), and eventual completeness and
accuracy (Chandra and Toueg, "Unreliable Failure Detectors for Reliable Distributed Systems", JACM 1996, section 2.4).

Nodes publish `suspects`, a set of ids. Deadlines do not apply under a schedule that may delay a message forever.
"""

from __future__ import annotations

import math
from statistics import fmean

from labkit import Trace
from labkit.check import Violation, events
from labkit.protocols.failure_detector.invariants import Span, _violation, suspicions


def tells(trace: Trace) -> Violation | None:
    """`suspects` is there, and is a set of ids."""
    found = suspicions(trace)
    if found.strange is not None:
        seq, time, node, value = found.strange
        hint = f"Make it a set of ids, such as {{'{trace.nodes[-1]}'}}"
        return Violation("suspects is a set of ids", f"{node}.suspects is {value!r}", seq, time, (node,), hint=hint)
    told = {
        event.node for event in events(trace, "state", "error") if event.kind == "error" or "suspects" in event.data
    }
    for event in events(trace, "start"):
        if event.node not in told:
            what, hint = f"{event.node} has no attribute suspects", "Set self.suspects = set() in start"
            return Violation.at(event, "suspects is a set of ids", what, event.node, hint=hint)
    return None


def detected(trace: Trace, within: float, until: float = math.inf) -> Violation | None:
    """Completeness, with a limit: whoever crashes before the moment `until` is suspected by all others from `within`
    seconds on, for good."""
    found = suspicions(trace)
    for span in [] if found.steered else [span for span in found.blind if span.changed < until]:
        limit = max(span.changed, span.since if not span.before else 0.0) + within
        if span.end(trace.now) <= max(limit, span.since) + 1e-9:
            continue
        if span.before:
            what = f"{span.node} suspected {span.other}, which is down, and trusts it again at {span.since:.2f} s"
            hint = "What others say of it, or what it sent long ago, is no sign of life"
        else:
            what = f"{span.other} crashed at {span.changed:.2f} s, and {span.node} hasn't noticed within {within:g} s"
            hint = "Silence is the only sign of a crash: somebody must be waiting for a message that does not come"
            if knew := {s.node for s in found.blind if s.other == span.other and s.corrected and s.end(0.0) < limit}:
                what += f", though {', '.join(sorted(knew))} {'has' if len(knew) == 1 else 'have'}"
                hint = "News must reach everybody"
        return _violation("Completeness", span, what, hint, max(limit - span.since, 0.0))
    return None


def accurate(trace: Trace, longest: float) -> Violation | None:
    """Strong accuracy, where no message takes longer than `longest` seconds and none is lost: nobody is suspected that
    is up."""
    found = suspicions(trace)
    for span in [] if found.steered else found.mistakes:
        if span.other == span.node:
            return _violation("Accuracy", span, f"{span.node} suspects itself", "Leave it out of its own suspects")
        what = f"{span.node} suspects {span.other} at {span.since:.2f} s, "
        if span.since < longest:
            hint = "It has had no time to say anything yet: wait before you suspect anybody"
            return _violation("Accuracy", span, f"{what}before any message could arrive", hint)
        hint = "Wait longer than it may take from one sign of life to the next"
        return _violation("Accuracy", span, f"{what}though it is up: a message may take {longest:g} s", hint)
    return None


def withdrawn(trace: Trace, within: float, hint: str, back: str = "") -> Violation | None:
    """A mistake does not last: whoever is up is not suspected for longer than `within` seconds at a time. hint: what
    to tell the learner; back: if it is about somebody who was down."""
    found = suspicions(trace)
    for span in [] if found.steered else found.mistakes:
        if span.end(trace.now) <= span.since + within + 1e-9:
            continue
        if span.before:
            what = f"{span.node} has suspected {span.other} since {span.since:.2f} s, for {within:g} s, though it is up"
        else:
            what = f"{span.other} came back at {span.since:.2f} s, and {within:g} s later {span.node} still suspects it"
        return _violation("Mistakes are withdrawn", span, what, hint if span.before else back, within)
    return None


def seldom(trace: Trace, most: int, hint: str, since: float = 0.0, until: float = math.inf) -> Violation | None:
    """Between these moments nobody suspects the same other by mistake more than `most` times. hint: what the learner
    should think about."""
    found = suspicions(trace)
    count: dict[tuple[str, str], int] = {}
    for span in [] if found.steered else found.mistakes:
        if span.before and since <= span.since < until:
            pair = (span.node, span.other)
            count[pair] = count.get(pair, 0) + 1
            if count[pair] > most:
                earlier = sum(s.before and s.since < since and (s.node, s.other) == pair for s in found.mistakes)
                times = _th(earlier + count[pair])
                what = f"{span.node} suspects {span.other} for the {times} time, at {span.since:.2f} s, though it is up"
                trusted = max(s.end(0.0) for s in found.mistakes if (s.node, s.other) == pair and s.seq < span.seq)
                if (sent := _sent(trace, span)) is not None and sent < trusted:
                    what += f". It was told so by a message from {sent:.2f} s, and had trusted {span.other} since"
                    hint = "News may be old when it comes: give it a number that tells which is the latest"
                return _violation("Few mistakes", span, what, hint)
    return None


def _sent(trace: Trace, span: Span) -> float | None:
    """When the message was sent that made a node change its mind; None if it did so by itself."""
    steps = (event for event in events(trace, "deliver", "timer") if event.node == span.node and event.seq < span.seq)
    *_, last = steps
    sent = (event.time for event in events(trace, "send") if event.id == last.id)
    return next(sent, None) if last.kind == "deliver" else None


def _th(number: int) -> str:
    if number < 4:
        return ("first", "second", "third")[number - 1]
    return f"{number}{'th' if number // 10 % 10 == 1 else {1: 'st', 2: 'nd', 3: 'rd'}.get(number % 10, 'th')}"


def no_storm(trace: Trace, each: int) -> Violation | None:
    """The nodes do not send `each` messages, on average over the nodes."""
    most = each * len(trace.nodes)
    sent: dict[str, int] = {}
    for number, event in enumerate(events(trace, "send"), 1):
        sent[str(event.node)] = sent.get(str(event.node), 0) + 1
        if number >= most:
            node = max(sorted(sent), key=sent.__getitem__)
            what = f"{most:,} messages have been sent by {event.time:.2f} s, {sent[node]:,} of them by {node}"
            hint = "Does an answer call for an answer, or a message for more than one?"
            return Violation.at(event, "No storm", what, node, hint=hint)
    return None


# --- figures


def detection_time(trace: Trace) -> float:
    """Seconds from a crash until a node suspects the crashed one, on average over crashes and nodes; infinite if one
    never does."""
    blind = [span for span in suspicions(trace).blind if not span.before and (span.corrected or span.until is None)]
    return fmean([math.inf if span.until is None else span.until - span.since for span in blind] or [math.inf])


def mistakes(trace: Trace) -> float:
    """How often somebody began to suspect somebody who was up."""
    return float(sum(span.before for span in suspicions(trace).mistakes))


def load(trace: Trace) -> float:
    """Messages that a node sends, a second, on average over the nodes."""
    return sum(1 for _ in events(trace, "send")) / len(trace.nodes) / trace.now
