"""Completeness and accuracy of failure detectors (Chandra and Toueg 1996).

Nodes have a public set `suspects`.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from labkit.check import Fields, Finding, Past, Rule, Step
from labkit.engine.trace import Trace

# a diagnosis and a hint for a node that is wrong about another
Explain = Callable[[Past, str, str], tuple[str, str]]


def suspects(state: Fields) -> list[str]:
    """The ids in the attribute `suspects` of a node's `state`; empty if it is not a collection."""
    return sorted(map(str, state["suspects"])) if isinstance(state["suspects"], list) else []


@dataclass
class Suspicion:
    """`node` suspected `other` from `since` `until` it changed its mind or crashed, or the run
    ended (virtual seconds).

    crashed: when the other had crashed, if it was down at `since`; None if the suspicion was a
    mistake.
    """

    node: str
    other: str
    since: float
    until: float
    crashed: float | None


def suspicions(trace: Trace) -> list[Suspicion]:
    """All suspicions in `trace`, in the order in which they began."""
    past = Past.of(trace)
    found: list[Suspicion] = []
    current: dict[tuple[str, str], Suspicion] = {}
    down: dict[str, float] = {}
    steps = [step for step in past.steps() if step.cause == "boot" or "suspects" in step.changed]
    crashes = [event for event in past.faults if event.kind == "crash"]
    for item in sorted([*steps, *crashes], key=lambda item: item.seq):  # type: ignore[attr-defined]
        node, time, others = str(item.node), item.time, list[str]()  # type: ignore[attr-defined]
        if isinstance(item, Step):
            others = suspects(item.after)
            down.pop(node, None)
        else:
            down[node] = time
        for pair in [pair for pair in current if pair[0] == node and pair[1] not in others]:
            current.pop(pair).until = time
        for other in others:
            if (node, other) not in current:
                current[node, other] = Suspicion(node, other, time, trace.now, down.get(other))
                found.append(current[node, other])
    return found


def _eventually(rule: Rule, within: float, up: bool, explain: Explain | None) -> Rule:
    """Require that, after `within` seconds of a stable period, no node is wrong about those that
    are `up` (or down).
    """

    @rule.on_stable(within)
    def _wrong(past: Past) -> Finding | None:
        for node in past.up:
            suspected = suspects(past.state[node])
            for other in past.nodes:
                if (past.connected(node, other) if up else other not in past.up) and (
                    other in suspected
                ) == up:
                    what = (
                        f"suspects {other}, which is up"
                        if up
                        else f"does not suspect {other}, which is down"
                    )
                    diagnosis, hint = explain(past, node, other) if explain else ("", "")
                    text = f"{node} {what}, {past.stable_for:.1f} s after the last fault"
                    return Finding(text, [node, other], hint, diagnosis)
        return None

    @rule.on_change("suspects")
    def _wrong_again(past: Past, step: Step) -> Finding | None:
        return _wrong(past) if past.stable_for > within else None

    return rule


def completeness(within: float = 1.0, explain: Explain | None = None) -> Rule:
    """Strong completeness: after `within` seconds of a stable period, every running node suspects
    all that are down.

    explain: `explain(past, node, other)` gives a diagnosis and a hint.
    """
    statement = (
        f"From {within:g} s after the last fault, every running node suspects every crashed node."
    )
    return _eventually(Rule("Completeness", statement, "liveness"), within, False, explain)


def eventual_accuracy(within: float = 1.0, explain: Explain | None = None) -> Rule:
    """Eventual strong accuracy: after `within` seconds of a stable period, no node suspects one
    that it can reach.

    explain: as for `completeness`.
    """
    statement = f"From {within:g} s after the last fault, no running node is suspected."
    return _eventually(Rule("Eventual accuracy", statement, "liveness"), within, True, explain)


strong_accuracy = Rule("Strong accuracy", "No node is suspected before it crashes.")


@strong_accuracy.on_change("suspects")
def _mistake(past: Past, step: Step) -> Finding | None:
    for other in suspects(step.after):
        if other in past.nodes and other not in past.crashed:
            return Finding(f"{step.node} suspects {other}, which is up", [step.node, other])
    return None
