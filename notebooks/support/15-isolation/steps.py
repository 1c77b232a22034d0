"""What learners write in the unit "Isolation": a lock, and a rule that makes two transactions collide."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Part, StepCheck
from labkit.check import Violation, events

EUROS = 100  # that Ann and Bob put in together
FRIDAYS = range(1, 101)


def save(cluster: Cluster) -> None:
    """Both have time to put in all their euros."""
    cluster.run(20.0)


def one_holder(trace: Trace) -> Violation | None:
    """Nobody gets the lock while somebody else has it."""
    holder: str | None = None
    asked: dict[str | None, str] = {}  # what each of them has asked last
    for event in events(trace, "send", "deliver"):
        kind, bank = event.data.get("$"), event.node == "bank"
        if event.kind == "send" and not bank:
            asked[event.node] = kind
        elif event.kind == "deliver" and bank and kind == "Unlock" and event.peer == holder:
            holder = None
        elif event.kind == "send" and kind == "Done" and asked.get(event.peer) == "Lock":
            if holder is not None:
                what = f"{event.peer} gets the lock, and {holder} still has it"
                hint = "While self.holder isn't None, the next one has to wait for the answer"
                return Violation.at(event, "One at a time", what, "bank", hint=hint)
            holder = str(event.peer)
    return None


def nothing_lost(trace: Trace) -> Violation | None:
    """Every euro is there."""
    euros = 0
    for event in events(trace, "state"):
        if event.node == "bank":
            euros = event.data.get("euros", euros)
    if euros == EUROS:
        return None
    what = f"the piggy bank has {euros} of the {EUROS} euros"
    hint = "Does everybody who asks for the lock get it some day? And does giving it back make it free again?"
    return Violation.at_end(trace, "Nothing is lost", what, "bank", hint=hint)


def saved(trace: Trace) -> str:
    last = max(event.time for event in events(trace, "deliver"))
    return f"All {EUROS} euros are there. It took them {last:.1f} seconds: one of them was always waiting."


def collide(find: Callable[[str], Any]) -> str:
    """With the learner's rule, one doctor stays, on every Friday; and the other one can go, whoever that is."""
    friday, rule = find("friday"), find("careful")
    lucky = set[str]()
    for seed in FRIDAYS:
        gone = [who for who in ("ann", "bob") if who in friday(rule, seed).nodes["roster"].at_home]
        if len(gone) == 2:
            raise AssertionError("Both are at home, and nobody is in the hospital. Did both change the same line?")
        if not gone:
            raise AssertionError("Nobody may go home, although one of them could. A rule returns {me: ...} for that.")
        lucky.update(gone)
    if len(lucky) == 1:
        raise AssertionError(f"It's always {lucky.pop()} who goes home. Let the first one go, whoever that is.")
    return f"On {len(FRIDAYS)} Fridays, one doctor went home, and the other one stayed."


STEPS = (
    StepCheck(
        "one at a time",
        ("LockedBank",),
        Part("lock", "All the euros are there", 1, save, (one_holder, nothing_lost),
             roles={"bank": "LockedBank", "ann": "Polite", "bob": "Polite"}),
        saved,
        seeds=(1, 2),
    ),
    StepCheck("make them collide", ("careful",), collide),
)  # fmt: skip
