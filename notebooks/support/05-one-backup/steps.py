"""What learners write in the unit "One backup"."""

from __future__ import annotations

from labkit import Cluster, Trace
from labkit.authoring import Part, StepCheck
from labkit.check import Violation, events

SEATS = 40  # that each fan wants
FANS = {"ann": "Fan", "bob": "Fan"}
FIRE, CUT = 1.0, 0.5  # seconds after which the office burns down, or Ann's line to it is cut


def fire(cluster: Cluster) -> None:
    """Messages between the offices get lost, and then the office burns down. Nobody crosses the street before that."""
    cluster.link("office", "backup", loss=0.3)
    for fan in FANS:
        cluster.link(fan, "backup", loss=1.0)
    cluster.run(FIRE)
    cluster.crash("office")
    for fan in FANS:
        cluster.link(fan, "backup", loss=0.0)
    cluster.run(4.0)


def cable(cluster: Cluster) -> None:
    """Ann can't reach the office any more. Bob can."""
    cluster.run(CUT)
    cluster.link("ann", "office", loss=1.0)
    cluster.run(5.0)


def sold_once(trace: Trace) -> Violation | None:
    """No seat is sold twice."""
    first: dict[int, str] = {}
    for event in events(trace, "state"):
        if not event.data.get("seats"):
            continue
        seat, fan = event.data["seats"][-1], str(event.node)
        if seat not in first:
            first[seat] = fan
            continue
        who = f"{first[seat]} and {fan} both have seat {seat}" if first[seat] != fan else f"{fan} has seat {seat} twice"
        return Violation.at(event, "Every seat is sold once", who, fan, first[seat], hint=_why(trace, event.time))
    return None


def _why(trace: Trace, time: float) -> str:
    sellers = {event.node for event in events(trace, "send") if event.time < time and event.data.get("$") == "Seat"}
    if "backup" not in sellers:
        return (
            "While one sale waits for the backup, the next customer comes in and self.sold goes on. Keep the number of "
            "this sale in a variable of its own"
        )
    if any(event.time < time for event in events(trace, "crash")):
        return (
            "The office had sold it, and burnt down before the backup knew. What has to happen before Ann hears of it?"
        )
    return "The backup was selling already, and still let the office sell. When should it stop confirming?"


def office_sells(trace: Trace) -> Violation | None:
    """The office sells, as long as all is well."""
    sent = [(event.node, event.data.get("$")) for event in events(trace, "send")]
    if ("office", "Seat") in sent:
        return None
    hint = (
        "A Seat goes to the customer once the backup has noted the sale. Messages get lost: until then, tell it again"
    )
    if ("office", "Sold") in sent and ("backup", "Noted") not in sent:
        hint = (
            "It sells what the backup has noted, and the backup noted nothing. Until it sells a seat itself, it should"
        )
    return Violation.at_end(trace, "The office sells", "the office itself sold nothing", "office", hint=hint)


def served(trace: Trace) -> Violation | None:
    """Both get all their seats."""
    seats = dict.fromkeys(FANS, 0)
    for event in events(trace, "state"):
        if event.node in seats and "seats" in event.data:
            seats[event.node] = len(event.data["seats"])
    fan = min(seats, key=lambda fan: seats[fan])
    if seats[fan] >= SEATS:
        return None
    what = f"{fan} got only {seats[fan]} of {SEATS} seats"
    hint = "Messages get lost: until the backup confirms, tell it again"
    return Violation.at_end(trace, "Everybody gets their seats", what, fan, hint=hint)


def all_sold(trace: Trace) -> str:
    return (
        f"All {2 * SEATS} seats were sold, each of them once, though the office burnt down and a third of its messages "
        "to the backup got lost."
    )


def one_seller(trace: Trace) -> str:
    return f"All {2 * SEATS} seats were sold, each of them once. As soon as the backup sells, the office can't."


SOLD = (office_sells, sold_once, served)
STEPS = (
    StepCheck(
        "wait for the backup",
        ("Careful",),
        Part("wait", "No seat is sold twice, whatever gets lost", 1, fire, SOLD,
             roles={"office": "Careful", "backup": "Backup", **FANS}),
        all_sold,
        seeds=range(1, 9),
    ),
    StepCheck(
        "one seller",
        ("Firm",),
        Part("one seller", "Only one office sells", 1, cable, SOLD,
             roles={"office": "Careful", "backup": "Firm", **FANS}),
        one_seller,
    ),
)  # fmt: skip
