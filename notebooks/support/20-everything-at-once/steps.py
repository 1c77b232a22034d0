"""The tasks of the unit "Global snapshots": the channel states of a cut, and termination detection
by counting.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from labkit import Cluster, Trace
from labkit.authoring import Finding, Part, Past, Rule, Step, StepCheck

BRANCHES = ("n1", "n2", "n3", "n4")
CUTS = 200
EVENINGS = range(1, 61)
SOON = 3.0  # seconds after the last cheque within which the auditor must have closed


class Transfer(NamedTuple):
    sender: str
    receiver: str
    amount: int
    sent: float
    received: float


def _cuts() -> Iterator[tuple[dict[str, float], list[Transfer]]]:
    """Random cuts through runs with one transfer, and then with several.

    No event lies exactly on a cut.
    """
    rng = random.Random(1)
    for number in range(CUTS):
        transfers = []
        for _ in range(1 if number < CUTS / 2 else rng.randint(0, 6)):
            sender, receiver = rng.sample(BRANCHES, 2)
            sent, received = sorted(rng.sample(range(1, 20, 2), 2))
            transfers.append(
                Transfer(sender, receiver, rng.randint(2, 30), sent / 100, received / 100)
            )
        yield {branch: rng.randrange(2, 20, 2) / 100 for branch in BRANCHES}, transfers


def read_a_cut(find: Callable[[str], Any]) -> str:
    """Compare the learner's function with the definitions."""
    inconsistent = 0
    for cut, transfers in _cuts():
        sides = [
            (one.sent < cut[one.sender], one.received < cut[one.receiver]) for one in transfers
        ]
        flying = [
            one.amount for one, side in zip(transfers, sides, strict=True) if side == (True, False)
        ]
        expected = None if (False, True) in sides else sum(flying)
        inconsistent += expected is None
        got = find("in_flight")(dict(cut), list(transfers))
        if got == expected:
            continue
        truth = "The cut is inconsistent" if expected is None else f"{expected} coins are in flight"
        crossing = (
            f"{len(flying)} cross the cut forwards, and {sides.count((False, True))} backwards"
        )
        case = f"Of {len(transfers)} transfers, {crossing}"
        if len(transfers) == 1:
            (one,) = transfers
            case = (
                f"{one.sender} records at {cut[one.sender]} s and sends {one.amount} coins at "
                f"{one.sent} s. {one.receiver} records at {cut[one.receiver]} s and receives them "
                f"at {one.received} s"
            )
        raise AssertionError(f"{case}. {truth}, but your function returns {got!r}.")
    return (
        f"Your function is right about all {CUTS} cuts, of which {inconsistent} are inconsistent."
    )


def evening(cluster: Cluster) -> None:
    """The auditor's messages are slower than the cheques.

    On some evenings the cheques are held up for a while.
    """
    cluster.link("auditor", latency=(0.001, 0.06))
    if cluster.seed % 3 == 0:
        cluster.run(0.2)
        for index, one in enumerate(BRANCHES):
            for other in BRANCHES[:index]:
                cluster.link(one, other, clog=True)
        cluster.run(SOON + 1.0)
        cluster.link(clog=False)
    cluster.run(2.0 + SOON)


not_early = Rule("Safety", "The auditor does not close while a cheque is in flight.")


@not_early.on_change("closed")
def _early(past: Past, step: Step) -> Finding | None:
    flying = len(past.sent(kind="Cheque")) - len(past.received(kind="Cheque"))
    if not step.after["closed"] or not flying:
        return None
    text = f"The auditor closes while {flying} cheque{'s are' if flying > 1 else ' is'} in flight"
    last = {reply.sender: reply for reply in past.received(step.node, "Counts")}
    if len(last) < len(BRANCHES):
        return Finding(
            text,
            [step.node],
            "She has not heard from every branch. Call `await self.ask_all()`",
            "blind",
        )
    sent, received = (
        sum(reply[field] for reply in last.values()) for field in ("sent", "received")
    )
    text += f". Her last round counted {sent} sent and {received} received"
    if sent != received:
        return Finding(
            text,
            [step.node],
            "A cheque can be slow. What do the totals say about the channels?",
            "unequal",
        )
    hint = (
        "The totals match by accident, because that cut was inconsistent. What would another "
        "round have shown?"
    )
    return Finding(text, [step.node], hint, "inconsistent-cut")


not_late = Rule(
    "Progress", f"The auditor closes within {SOON:g} s after the last cheque.", "liveness"
)


@not_late.on_end
def _late(past: Past) -> Finding | None:
    if _delay(past) <= SOON:
        return None
    text = f"{SOON:g} s after the last cheque has arrived, the auditor has not closed"
    return Finding(
        text, ["auditor"], "Keep asking, and return as soon as the counts prove that it is over"
    )


def _delay(past: Past) -> float:
    """Seconds from the arrival of the last cheque until the auditor closes."""
    last = max(step.time for step in past.steps() if step.message and step.message.kind == "Cheque")
    return (
        next((step.time for step in past.steps("auditor") if step.after["closed"]), float("inf"))
        - last
    )


def closed(trace: Trace) -> str:
    return (
        f"On {len(EVENINGS)} evenings she never closed early. On the first, she closed "
        f"{_delay(Past.of(trace)):.2f} s after the last cheque had arrived. This is called "
        "termination detection."
    )


STEPS = (
    StepCheck("read a cut", ("in_flight",), read_a_cut),
    StepCheck(
        "closing time",
        ("Closing",),
        Part(
            "closing time",
            "The auditor detects termination",
            1,
            evening,
            (not_early, not_late),
            roles=dict.fromkeys(BRANCHES, "Clearing") | {"auditor": "Closing"},
        ),
        closed,
        seeds=EVENINGS,
        shrinking=0,
    ),
)
