"""Checks for the tasks of the unit "One backup": synchronous replication, and preventing split
brain.
"""

from __future__ import annotations

from labkit import Cluster, Trace
from labkit.authoring import Finding, Part, Past, Rule, Step, StepCheck

SEATS = 40  # per fan
FANS = {"ann": "Fan", "bob": "Fan"}
# seconds after which the office burns down, or Ann's line to it is cut
FIRE = 1.0
CUT = 0.5


def fire(cluster: Cluster) -> None:
    """Lose messages between the offices, then crash the primary.

    The fans cannot fail over before the crash.
    """
    cluster.link("office", "backup", loss=0.3)
    for fan in FANS:
        cluster.link(fan, "backup", loss=1.0)
    cluster.run(FIRE)
    cluster.crash("office")
    for fan in FANS:
        cluster.link(fan, "backup", loss=0.0)
    cluster.run(4.0)


def cable(cluster: Cluster) -> None:
    """Cut the link between Ann and the primary. Bob can still reach it."""
    cluster.run(CUT)
    cluster.link("ann", "office", loss=1.0)
    cluster.run(5.0)


sold_once = Rule("Unique seats", "No seat is sold twice.")


@sold_once.on_change("seats")
def _sold_twice(past: Past, step: Step) -> Finding | None:
    if not step.after["seats"]:
        return None
    seat = step.after["seats"][-1]
    fan = step.node
    if (earlier := past.memory.setdefault(seat, step)) is step:
        return None
    first = earlier.node
    text = (
        f"{first} and {fan} both have seat {seat}"
        if first != fan
        else f"{fan} has seat {seat} twice"
    )
    if not past.sent("backup", "Seat"):
        hint = (
            "While one sale waits for the backup, the next sale can change self.sold. Did you "
            "copy it first?"
        )
        return Finding(text, [fan, first], hint, "interleaved")
    if past.crashed:
        hint = (
            "The office burnt down before the backup knew of this sale. What must happen before "
            "it replies?"
        )
        return Finding(text, [fan, first], hint, "not-replicated")
    hint = (
        "The backup had taken over, but still let the office sell seats. When should it stop "
        "acknowledging?"
    )
    return Finding(text, [fan, first], hint, "split-brain")


served = Rule(
    "Progress",
    "The office sells seats for as long as it can, and both fans get all their seats.",
    "liveness",
)


@served.on_end
def _unserved(past: Past) -> Finding | None:
    hint = "Messages get lost. Does the office resend a sale until the backup acknowledges it?"
    if not past.sent("office", "Seat"):
        if past.sent("office", "Sold") and not past.sent("backup", "Noted"):
            hint = (
                "The backup never replied with Noted. It must acknowledge sales until it sells a "
                "seat itself"
            )
        return Finding("the office never sent a seat to a fan", ["office"], hint, "no-sale")
    seats, fan = min((len(past.state[fan]["seats"] or ()), fan) for fan in FANS)
    return (
        Finding(f"{fan} got only {seats} of {SEATS} seats", [fan], hint) if seats < SEATS else None
    )


def all_sold(trace: Trace) -> str:
    return (
        f"All {2 * SEATS} seats were sold exactly once, although the primary crashed and 30% of "
        "the messages between the offices were lost."
    )


def one_seller(trace: Trace) -> str:
    return (
        f"All {2 * SEATS} seats were sold exactly once. After the failover, the old primary could "
        "no longer sell seats."
    )


SOLD = (sold_once, served)
STEPS = (
    StepCheck(
        "wait for the backup",
        ("Careful",),
        Part(
            "wait",
            "No seat is sold twice, despite message loss",
            1,
            fire,
            SOLD,
            roles={"office": "Careful", "backup": "Backup", **FANS},
        ),
        all_sold,
        seeds=range(1, 9),
        shrinking=0,  # without the faults that keep fans from the backup, the reference fails too
    ),
    StepCheck(
        "one seller",
        ("Firm",),
        Part(
            "one seller",
            "Only one office sells",
            1,
            cable,
            SOLD,
            roles={"office": "Careful", "backup": "Firm", **FANS},
        ),
        one_seller,
    ),
)
