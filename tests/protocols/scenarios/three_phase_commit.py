"""Three-phase commit, which assumes timely messages and at most one crash."""

from __future__ import annotations

from labkit.authoring import (
    Adversary,
    Exercise,
    NodeLoss,
    Past,
    Rule,
    Scenario,
    Step,
    SystemModel,
    Violation,
)

MODEL = SystemModel(
    ({"n1": "Coordinator", "n2": "Participant", "n3": "Participant"},), (NodeLoss(),)
)

all_or_nothing = Rule("All or nothing", "No participant commits while another aborts.")


@all_or_nothing.on_change("state")
def _ends_differently(past: Past, step: Step) -> Violation | None:
    states = {past.state[node]["state"] for node in past.nodes}
    if {"committed", "aborted"} <= states:
        return Violation("one participant commits, but another aborts")
    return None


non_blocking = Rule(
    "Non-blocking", "A running participant that has voted decides within 1 s.", "liveness"
)


@non_blocking.on_stable(1.0)
def _blocked(past: Past) -> Violation | None:
    blocked = [node for node in past.up if past.state[node]["state"] in ("uncertain", "ready")]
    return Violation(f"{blocked[0]} has not decided", blocked) if blocked else None


def adversary(s: Scenario) -> None:
    s.attack(MODEL, 0.2)
    s.wait(1.1)


exercise = Exercise(
    "Three-phase commit",
    ("Coordinator", "Participant"),
    (Adversary(1, MODEL, adversary, (all_or_nothing, non_blocking), runs=2000),),
)
