"""Checks for the tasks of the unit "Isolation".

The tasks: a lock, and a transaction that avoids write skew.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit import Trace
from labkit.authoring import (
    Envelope,
    Part,
    Past,
    Rule,
    Scenario,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    describe_step,
)

EUROS = 100  # that Ann and Bob put in together
FRIDAYS = range(1, 101)


def save(s: Scenario) -> None:
    """Run long enough for Ann and Bob to deposit all their euros."""
    s.cluster.run(20.0)


one_holder = Rule("Mutual exclusion", "At most one client holds the lock at a time.")


@one_holder.on_receive("Unlock")
def _record_release(past: Past, step: Step) -> None:
    if step.message is not None and step.message.sender == past.memory.get("holder"):
        del past.memory["holder"]


@one_holder.on_send("Done")
def _find_second_holder(past: Past, done: Envelope) -> Violation | None:
    requests = past.sent(done.receiver)
    if not requests or requests[-1].kind != "Lock":
        return None
    if holder := past.memory.get("holder"):
        hint = "While self.holder isn't None, the next request has to wait for its reply"
        evidence = [
            cite(done, f"the bank gives {done.receiver} the lock"),
            cite(past.memory["grant"], f"the bank gives {holder} the lock"),
        ]
        return Violation(
            f"{done.receiver} gets the lock while {holder} still holds it",
            ["bank"],
            hint,
            evidence=evidence,
        )
    past.memory["holder"] = done.receiver
    past.memory["grant"] = done
    return None


nothing_lost = Rule("Progress", "In the end, every euro is in the piggy bank.", "liveness")


@nothing_lost.on_end
def _find_missing_euros(past: Past) -> Violation | None:
    euros = past.state["bank"]["euros"] or 0
    if euros == EUROS:
        return None
    last_requests = {request.sender: request for request in past.sent(to="bank")}
    lock_requests = [request for request in last_requests.values() if request.kind == "Lock"]
    evidence = [fact for request in lock_requests[:1] for fact in cite_stall(past, request)]
    unlocks = [
        step for step in past.steps("bank") if step.message and step.message.kind == "Unlock"
    ]
    evidence += [cite(unlock, describe_step(unlock)) for unlock in unlocks[-1:]]
    evidence.append(past.cite("bank", "euros", f"the piggy bank has {euros} euros from here on"))
    hint = ""
    if lock_requests:
        hint = f"{lock_requests[0].sender} is still waiting for the lock. Does Unlock release it?"
    text = f"the piggy bank has {euros} of the {EUROS} euros"
    return Violation(text, ["bank"], hint, evidence=evidence)


def report_savings(trace: Trace) -> str:
    duration = max(event.time for event in trace.select("deliver"))
    return (
        f"All {EUROS} euros are there. It took them {duration:.1f} seconds, because one client "
        "always had to wait."
    )


def check_write_skew(find: Callable[[str], Any]) -> str:
    """Check that exactly one doctor goes home in every run, and not always the same one."""
    friday = find("friday")
    rule = find("careful")
    ever_at_home: set[str] = set()
    for seed in FRIDAYS:
        roster = friday(rule, seed).nodes["roster"]
        at_home = [doctor for doctor in ("ann", "bob") if doctor in roster.at_home]
        if len(at_home) == 2:
            raise AssertionError(
                "Both went home, so nobody is in the hospital. Did they write the same row?"
            )
        if not at_home:
            raise AssertionError(
                "Neither doctor goes home, although one could. To go home, return {me: ...}."
            )
        ever_at_home.update(at_home)
    if len(ever_at_home) == 1:
        raise AssertionError(
            f"It's always {ever_at_home.pop()} who goes home. "
            "Let the first one go, whoever that is."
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
            points=1,
            scenario=save,
            rules=(one_holder, nothing_lost),
            roles={"bank": "LockedBank", "ann": "Polite", "bob": "Polite"},
        ),
        report_savings,
        seeds=(1, 2),
    ),
    StepCheck("make them collide", ("careful",), check_write_skew),
)
