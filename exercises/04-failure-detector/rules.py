"""Rules and metrics of a failure detector: detection time, mistakes and load (Chen, Toueg and
Aguilera, "On the Quality of Service of Failure Detectors", IEEE Transactions on Computers 51(5),
2002).

They read the attribute `suspects`.

The scripted parts require progress while links are still faulty, so their deadlines count from the
crash or the mistake, and not from the start of a stable period.
"""

from __future__ import annotations

import math
from collections import Counter
from functools import partial
from statistics import fmean

from labkit import Event, Trace
from labkit.authoring import Finding, Past, Rule, Step
from labkit.protocols.failure_detector.invariants import suspects, suspicions

LONGEST = 0.05  # seconds that a message may take on a healthy link
SLACK = 1e-9  # for rounding

shows_suspects = Rule(
    "Required attributes",
    "A node has the attribute suspects, a set of node ids, from the moment it boots.",
)


@shows_suspects.on_boot
@shows_suspects.on_change("suspects")
def _not_a_set(past: Past, step: Step) -> Finding | None:
    node = step.node
    value = step.after["suspects"]
    if step.interrupted or (isinstance(value, list) and all(id in past.nodes for id in value)):
        return None
    if "suspects" not in step.after:
        return Finding(
            f"{node} has no attribute suspects",
            [node],
            "Set self.suspects = set() in start",
            "missing",
        )
    hint = f"Make it a set of ids, such as {{'{past.nodes[-1]}'}}"
    return Finding(f"{node}.suspects is {value!r}", [node], hint, "wrong-type")


def _new_mistakes(past: Past, step: Step) -> list[str]:
    """The nodes that a step begins to suspect although they are not down."""
    before = [] if step.cause == "boot" else suspects(step.before)
    return [
        id
        for id in suspects(step.after)
        if id not in before and (id in past.up or id not in past.crashed)
    ]


# --- completeness


def unnoticed(past: Past, node: str, down: str) -> tuple[str, str]:
    """A diagnosis and a hint for a node that does not suspect a crashed one."""
    steps = [
        step
        for step in past.steps(node, max(past.up[node], past.crashed.get(down, 0)))
        if step.cause != "boot"
    ]
    if last := next((step for step in reversed(steps) if down in suspects(step.before)), None):
        hint = f"{node} suspected it until {last.time:.2f} s"
        if last.message:
            hint += (
                f", when it received a {last.message.kind} that {last.message.sender} had sent at "
                f"{last.message.time:.2f} s"
            )
        return (
            "trusts-again",
            f"{hint}. Which messages show that a node is alive, and how old may they be?",
        )
    if knowing := [id for id in past.up if down in suspects(past.state[id])]:
        return (
            "not-spread",
            f"It is suspected by {', '.join(knowing)}. How does that information reach {node}?",
        )
    return "unnoticed", (
        "No node suspects it. Silence is the only sign of a crash: "
        f"which node waits for a message from {down}, and for how long?"
    )


def detected(within: float, until: float = math.inf) -> Rule:
    """The rule that a node that crashes before the time `until` is suspected by all others after
    `within` seconds.
    """
    rule = Rule(
        "Completeness",
        f"Within {within:g} s of a crash, every running node suspects the crashed node and keeps "
        "suspecting it.",
        "liveness",
    )

    def overdue(past: Past) -> Finding | None:
        for down, crash in past.crashed.items():
            for node, boot in past.up.items() if down not in past.up and crash < until else ():
                if past.now + SLACK >= max(crash, boot) + within and down not in suspects(
                    past.state[node]
                ):
                    diagnosis, hint = unnoticed(past, node, down)
                    text = (
                        f"{down} crashed at {crash:.2f} s, and {past.now - crash:.1f} s later "
                        f"{node} still trusts it"
                    )
                    return Finding(text, [node, down], hint, diagnosis)
        return None

    @rule.on_boot
    @rule.on_fault("crash")
    def _starts(past: Past, _: Step | Event) -> None:
        past.after(within, partial(overdue, past))

    rule.on_change("suspects")(lambda past, step: overdue(past))
    return rule


# --- accuracy

accuracy = Rule(
    "Strong accuracy", "Until a link fails or a node restarts, no running node is suspected."
)


@accuracy.on_change("suspects")
def _mistaken(past: Past, step: Step) -> Finding | None:
    node = step.node
    wrong = _new_mistakes(past, step)
    if (
        not wrong
        or any(fault.kind != "crash" for fault in past.faults)
        or any(boot.time for boot in past.boots())
    ):
        return None
    if any(past.trace.select("retime")):  # a message was held back
        return None
    if node in wrong:
        return Finding(
            f"{node} suspects itself",
            [node],
            "A node must not be in its own set of suspects",
            "itself",
        )
    text = f"{node} suspects {wrong[0]}, which is up, although no message has been lost or late"
    if past.now < LONGEST:
        return Finding(
            text,
            [node, wrong[0]],
            "Its first message may still be in flight. Start by trusting it",
            "at-boot",
        )
    hint = f"A message may take {LONGEST:g} s. How long can the gap between two heartbeats be?"
    return Finding(text, [node, wrong[0]], hint, "impatient")


def still_suspected(past: Past, node: str, other: str) -> tuple[str, str]:
    """A diagnosis and a hint for a node that keeps suspecting a running one."""
    if other in past.crashed:
        return "after-restart", (
            f"{other} restarted at {past.up[other]:.2f} s. How does {node} learn that, and how "
            "does it tell new reports from stale ones?"
        )
    if trusting := [id for id in past.up if id != other and other not in suspects(past.state[id])]:
        return (
            "others-trust",
            f"It is trusted by {', '.join(trusting)}. How could {node} learn that it is alive?",
        )
    return (
        "not-refuted",
        f"How does {other} learn that it is suspected, and how do the others learn that it is "
        "alive?",
    )


def withdrawn(within: float) -> Rule:
    """The rule that no running node is suspected for more than `within` seconds at a time."""
    rule = Rule(
        "Mistake duration",
        f"A running node is suspected for at most {within:g} s at a time.",
        "liveness",
    )

    def overdue(past: Past) -> Finding | None:
        for node in past.up:
            for other in suspects(past.state[node]):
                if (
                    other in past.up
                    and past.now + SLACK >= max(past.memory[node, other], past.up[other]) + within
                ):
                    diagnosis, hint = still_suspected(past, node, other)
                    text = (
                        f"{node} has suspected {other} for {within:g} s, although {other} was up "
                        "all that time"
                    )
                    return Finding(text, [node, other], hint, diagnosis)
        return None

    @rule.on_change("suspects")
    def _suspects(past: Past, step: Step) -> None:
        for other in suspects(step.after):
            if step.cause == "boot" or other not in suspects(step.before):
                past.memory[step.node, other] = past.now
        past.after(within, partial(overdue, past))

    rule.on_boot(lambda past, step: past.after(within, partial(overdue, past)))
    return rule


def few_mistakes(most: int, hint: str, stalls: int = 0) -> Rule:
    """The rule that no node wrongly suspects the same node more than `most` times, once the network
    has stalled `stalls` times.

    hint: a question that fits the scenario.
    """
    when = f"After {stalls} network stalls, no" if stalls else "No"
    rule = Rule(
        "Mistake rate",
        f"{when} node wrongly suspects the same node more than {most} times.",
        "cost",
        Counter,
    )

    @rule.on_fault("link")
    def _stall_ends(past: Past, event: Event) -> None:
        past.memory["stalls"] += event.data.get("clog") is False

    @rule.on_change("suspects")
    def _again(past: Past, step: Step) -> Finding | None:
        node = step.node
        message = step.message
        for other in _new_mistakes(past, step) if past.memory["stalls"] >= stalls else ():
            past.memory[node, other] += 1
            if past.memory[node, other] > most:
                text = f"{node} has wrongly suspected {other} {most + 1} times"
                text += f" since network stall number {stalls}" * bool(stalls)
                if message and message.time < past.up.get(other, 0.0):
                    old = f"It believed a {message.kind} that was sent before {other} restarted"
                    return Finding(
                        text,
                        [node, other],
                        f"{old}. How can it tell which report is newer?",
                        "stale-news",
                    )
                return Finding(text, [node, other], hint, "repeated")
        return None

    return rule


# --- metrics


def detection_time(trace: Trace) -> float:
    """Seconds from a crash until a node suspects it, on average over the crashes and the nodes that
    notice them.
    """
    delays: dict[tuple[str, str, float], float] = {}
    for one in suspicions(trace):
        if one.crashed is not None:
            # the last, if it wavered
            delays[one.node, one.other, one.crashed] = one.since - one.crashed
    return fmean(delays.values() or [math.inf])


def mistakes(trace: Trace) -> float:
    """How often a node began to suspect a running node."""
    return sum(one.crashed is None for one in suspicions(trace))


def load(trace: Trace) -> float:
    """The messages that a node sends per second, on average over the nodes."""
    return sum(1 for _ in trace.select("send")) / len(trace.nodes) / trace.now
