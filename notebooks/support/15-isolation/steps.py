"""The tasks of the unit "Isolation": a lock, and a transaction that avoids write skew."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Envelope, Finding, Part, Past, Rule, Step, StepCheck

EUROS = 100  # that Ann and Bob put in together
FRIDAYS = range(1, 101)


def save(cluster: Cluster) -> None:
    """Both have time to put in all their euros."""
    cluster.run(20.0)


one_holder = Rule("Mutual exclusion", "At most one client holds the lock at a time.")


@one_holder.on_receive("Unlock")
def _released(past: Past, step: Step) -> None:
    if step.message is not None and step.message.sender == past.memory.get("holder"):
        del past.memory["holder"]


@one_holder.on_send("Done")
def _granted(past: Past, done: Envelope) -> Finding | None:
    if [request.kind for request in past.sent(done.receiver)[-1:]] != ["Lock"]:
        return None
    if holder := past.memory.get("holder"):
        hint = "While self.holder isn't None, the next request has to wait for its reply"
        return Finding(
            f"{done.receiver} gets the lock while {holder} still holds it", ["bank"], hint
        )
    past.memory["holder"] = done.receiver
    return None


nothing_lost = Rule("Progress", "In the end, every euro is in the piggy bank.", "liveness")


@nothing_lost.on_end
def _missing(past: Past) -> Finding | None:
    euros = past.state["bank"]["euros"] or 0
    hint = "Does every client that requests the lock eventually get it? Does Unlock release it?"
    return (
        None
        if euros == EUROS
        else Finding(f"the piggy bank has {euros} of the {EUROS} euros", ["bank"], hint)
    )


def saved(trace: Trace) -> str:
    last = max(event.time for event in trace.select("deliver"))
    return (
        f"All {EUROS} euros are there. It took them {last:.1f} seconds, because one client always "
        "had to wait."
    )


def collide(find: Callable[[str], Any]) -> str:
    """Check that exactly one doctor goes home in every run, and not always the same one."""
    friday = find("friday")
    rule = find("careful")
    lucky = set[str]()
    for seed in FRIDAYS:
        gone = [who for who in ("ann", "bob") if who in friday(rule, seed).nodes["roster"].at_home]
        if len(gone) == 2:
            raise AssertionError(
                "Both went home, so nobody is in the hospital. Did they write the same row?"
            )
        if not gone:
            raise AssertionError(
                "Neither doctor goes home, although one could. To go home, return {me: ...}."
            )
        lucky.update(gone)
    if len(lucky) == 1:
        raise AssertionError(
            f"It's always {lucky.pop()} who goes home. Let the first one go, whoever that is."
        )
    return (
        f"On each of {len(FRIDAYS)} Fridays, one doctor went home and the other stayed. Forcing "
        "two transactions to write the same row is called materializing the conflict."
    )


STEPS = (
    StepCheck(
        "one at a time",
        ("LockedBank",),
        Part(
            "lock",
            "All the euros are there",
            1,
            save,
            (one_holder, nothing_lost),
            roles={"bank": "LockedBank", "ann": "Polite", "bob": "Polite"},
        ),
        saved,
        seeds=(1, 2),
    ),
    StepCheck("make them collide", ("careful",), collide),
)
