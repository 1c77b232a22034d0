"""Checks for the tasks of the unit "Global snapshots".

The tasks: the channel states of a cut, and termination detection by counting.
"""

from __future__ import annotations

import math
import random
from collections.abc import Callable, Iterable, Iterator
from itertools import combinations
from typing import Any, NamedTuple

from labkit import Trace
from labkit.authoring import (
    Part,
    Past,
    Rule,
    Scenario,
    Seeded,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    describe_value,
)

BRANCHES = ("n1", "n2", "n3", "n4")
CUTS = 400
MAX_TRANSFERS = 15  # in all runs but the last few
LONG_RUNS = (150,) * 10 + (3000,) * 5  # their numbers of transfers, which defeat a limit
EVENINGS = range(1, 61)
LONG_HOLD = 60.0  # seconds: it outlasts an auditor who gives up
MANY_ROUNDS = 1100  # It also outlasts one who gives up after a thousand rounds.
YEAR = 365 * 86_400.0  # seconds
ASK_LATENCY = 0.005  # seconds, on the evenings on which the counts mislead
LONGEST_STALL = 0.15  # seconds for which one question of a round is then held back
CLOSING_DEADLINE = 3.0  # seconds after the last cheque within which the auditor must have closed


class Transfer(NamedTuple):
    sender: str
    receiver: str
    amount: int
    sent: float
    received: float


Case = tuple[dict[str, float], list[Transfer]]

DIAGRAM_CUT = {"n1": 0.025, "n2": 0.07, "n3": 0.09}
TRANSFER_A = Transfer("n3", "n2", 10, 0.075, 0.09)
TRANSFER_B = Transfer("n1", "n2", 10, 0.04, 0.055)


def _cases(rng: random.Random) -> Iterator[Case]:
    """Yield the diagram's two transfers, and then random cuts through ever longer runs."""
    yield DIAGRAM_CUT, [TRANSFER_A]
    yield DIAGRAM_CUT, [TRANSFER_B]
    yield DIAGRAM_CUT, []
    for number in range(3, CUTS - len(LONG_RUNS)):
        yield _random_case(rng, transfer_count=max(1, round(MAX_TRANSFERS * (number / CUTS) ** 2)))
    for transfer_count in LONG_RUNS:
        yield _random_case(rng, transfer_count)


def _random_case(rng: random.Random, transfer_count: int) -> Case:
    """Events are at odd ticks and cuts at even ones, so no event lies on a cut."""
    ticks_per_second = rng.choice([100, 100, 1, 10_000, 2**-20])
    branches = [f"n{number}" for number in range(1, rng.choice([3, 5, 5, 13]))]
    cut = {branch: rng.randrange(0, 20, 2) / ticks_per_second for branch in branches}
    # Otherwise almost every long run would have several transfers that cross the cut backwards.
    backward_limit = rng.randint(0, 2)
    transfers: list[Transfer] = []
    while len(transfers) < transfer_count:
        sender, receiver = rng.sample(branches, 2)
        sent, received = sorted(tick / ticks_per_second for tick in rng.sample(range(1, 20, 2), 2))
        amount = rng.choice([1, 10, rng.randint(2, 500)])
        transfer = Transfer(sender, receiver, amount, sent, received)
        if transfers and rng.random() < 0.2:
            transfer = rng.choice(transfers)  # Two transfers may be alike in every field.
        if transfer.sent > cut[transfer.sender] and transfer.received < cut[transfer.receiver]:
            if backward_limit == 0:
                continue
            backward_limit -= 1
        transfers.append(transfer)
    rng.shuffle(transfers)
    return cut, transfers


def _describe_transfer(cut: dict[str, float], transfer: Transfer) -> str:
    return (
        f"{transfer.sender} records at {cut[transfer.sender]} s and sends {transfer.amount} coins "
        f"at {transfer.sent} s. {transfer.receiver} records at {cut[transfer.receiver]} s and "
        f"receives them at {transfer.received} s"
    )


def check_in_flight(find: Callable[[str], Any], rng: random.Random) -> str:
    """Compare the learner's function with the definitions."""
    inconsistent_count = 0
    for cut, transfers in _cases(rng):
        forward_amounts = []  # the amounts that are sent before the cut and received after it
        backward_amounts = []  # the amounts that are received before the cut and sent after it
        for transfer in transfers:
            was_sent = transfer.sent < cut[transfer.sender]
            was_received = transfer.received < cut[transfer.receiver]
            if was_sent and not was_received:
                forward_amounts.append(transfer.amount)
            elif was_received and not was_sent:
                backward_amounts.append(transfer.amount)

        if backward_amounts:
            inconsistent_count += 1
        expected = None if backward_amounts else sum(forward_amounts)
        actual = find("in_flight")(dict(cut), list(transfers))
        if actual == expected:
            continue

        if len(transfers) == 1:
            case = _describe_transfer(cut, transfers[0])
        else:
            case = (
                f"Of {len(transfers)} transfers, "
                f"{len(forward_amounts)} cross the cut forwards, and "
                f"{len(backward_amounts)} backwards"
            )
            if len(transfers) <= MAX_TRANSFERS:
                case += f": `in_flight({cut}, {transfers})`"
        truth = "The cut is inconsistent" if backward_amounts else f"{expected} coins are in flight"
        raise AssertionError(f"{case}. {truth}, but your function returns {actual!r}.")
    return (
        f"Your function is right about all {CUTS} cuts, "
        f"of which {inconsistent_count} are inconsistent."
    )


def _surplus(s: Scenario, branches: Iterable[str]) -> int:
    """Return how many more cheques these branches have sent than received."""
    return sum(counts["sent"] - counts["received"] for counts in map(s.state, branches))


def _balance_next_round(s: Scenario) -> None:
    """Let one branch reply at a moment when its counts make the totals equal, if one comes soon."""
    laggard, *others = s.others(among=BRANCHES)
    is_asked = s.sends("Ask", where=lambda ask: ask.receiver == laggard)
    if ask := s.wait_until(is_asked, 1.0, may_time_out="the auditor may pause"):
        s.delay(ask, LONGEST_STALL)
        s.wait(ASK_LATENCY)
        reported = _surplus(s, others)
        s.wait_until(
            lambda: reported + _surplus(s, [laggard]) == 0,
            LONGEST_STALL,
            may_time_out="the totals may stay unequal",
        )
        s.deliver(ask)


def _wait_for_round(s: Scenario) -> bool:
    """Run until the auditor begins another round, and return whether she does."""
    next_round = s.sends("Ask", where=lambda ask: ask.receiver == BRANCHES[0])
    return bool(s.wait_until(next_round, CLOSING_DEADLINE, may_time_out="she may have closed"))


def _deliver_last_steps(s: Scenario) -> None:
    """Deliver the cheques that produce no others."""
    for cheque in s.in_flight("Cheque", lambda cheque: cheque["steps"] == 0):
        s.deliver(cheque)


def _move_cheque_during_round(s: Scenario) -> None:
    """After a quiet round, let a held cheque arrive just after its receiver has replied.

    If it produces a last step, that is counted as received, and the totals become equal. The total
    sent is the same as in the round before, and so are the counts of three branches.
    """
    _deliver_last_steps(s)
    _wait_for_round(s)
    _wait_for_round(s)
    for cheque in s.in_flight("Cheque"):
        for ask in s.in_flight("Ask"):
            if ask.receiver == cheque.receiver:
                s.deliver(ask)
        s.deliver(cheque)
    _deliver_last_steps(s)


def _outlast_the_auditor(s: Scenario) -> None:
    """Wait for the long hold, and until the auditor has asked many times."""
    end = s.now + LONG_HOLD
    for _ in range(MANY_ROUNDS):
        if not _wait_for_round(s):
            break
    s.wait(max(0.0, end - s.now))


def evening(s: Scenario) -> None:
    """The auditor's messages are slower than the cheques.

    On some evenings the cheques are held up, on the last one for over a thousand rounds. On
    others, the delays make round after round look balanced.
    """
    cluster = s.cluster
    cluster.link("auditor", latency=(0.001, 0.06))
    trouble = s.draw(trouble=("held cheques", None, "misleading counts"))
    if trouble == "misleading counts":
        cluster.link("auditor", latency=ASK_LATENCY)
        cluster.start()
        while _surplus(s, BRANCHES) > 0:
            _balance_next_round(s)
    elif trouble == "held cheques":
        s.wait(0.0, up_to=1.0)
        for branch, other in combinations(BRANCHES, 2):
            cluster.link(other, branch, clog=True)
        if s.draw(is_long=(True,) + (False,) * (len(EVENINGS) - 1)):
            _outlast_the_auditor(s)
        else:
            _move_cheque_during_round(s)
            if s.in_flight("Cheque"):  # Otherwise her three seconds have begun.
                s.pause("auditor", seconds=YEAR)
            s.wait(s.draw(hold=(CLOSING_DEADLINE, 0.3)))
        cluster.link(clog=False)
    cluster.run(2.0 + CLOSING_DEADLINE)


not_early = Rule("Safety", "The auditor does not close while a cheque is in flight.")


@not_early.on_change("closed")
def _find_early_closing(past: Past, step: Step) -> Violation | None:
    in_flight = len(past.sent(kind="Cheque")) - len(past.received(kind="Cheque"))
    if not step.after["closed"] or not in_flight:
        return None
    cheques = "1 cheque is" if in_flight == 1 else f"{in_flight} cheques are"
    text = f"The auditor closes while {cheques} in flight"
    last_counts = {reply.sender: reply for reply in past.received(step.node, "Counts")}
    delivered_cheques = past.received(kind="Cheque")
    cheque = next(sent for sent in past.sent(kind="Cheque") if sent not in delivered_cheques)
    evidence = [
        cite(step, "the auditor closes", attribute="closed"),
        cite(cheque, f"{cheque.sender} sends {cheque.receiver} a cheque, which is still in flight"),
        *(
            cite(counts, f"{branch} reports {describe_value(counts.message)}")
            for branch, counts in last_counts.items()
        ),
    ]
    if len(last_counts) < len(BRANCHES):
        return Violation(
            text,
            [step.node],
            hint="She has not heard from every branch. Call `await self.ask_all()`",
            diagnosis="blind",
            evidence=evidence,
        )

    sent = sum(reply["sent"] for reply in last_counts.values())
    received = sum(reply["received"] for reply in last_counts.values())
    text += f". Her last round counted {sent} sent and {received} received"
    if sent != received:
        return Violation(
            text,
            [step.node],
            hint="A cheque can be slow. What do the totals say about the channels?",
            diagnosis="unequal",
            evidence=evidence,
        )
    hint = (
        "The totals match by accident, because that cut was inconsistent. What would another "
        "round have shown?"
    )
    return Violation(text, [step.node], hint=hint, diagnosis="inconsistent-cut", evidence=evidence)


not_late = Rule(
    "Progress",
    f"The auditor closes within {CLOSING_DEADLINE:g} s after the last cheque.",
    "liveness",
)


@not_late.on_end
def _find_late_closing(past: Past) -> Violation | None:
    if _closing_delay(past) <= CLOSING_DEADLINE:
        return None
    text = f"{CLOSING_DEADLINE:g} s after the last cheque has arrived, the auditor has not closed"
    return Violation(
        text,
        ["auditor"],
        "Keep asking, and return as soon as the counts prove that it is over",
        evidence=cite_stall(past, "auditor"),
    )


def _closing_delay(past: Past) -> float:
    """Return the seconds from the arrival of the last cheque until the auditor closes."""
    arrivals = [
        step.time for step in past.steps() if step.message and step.message.kind == "Cheque"
    ]
    for step in past.steps("auditor"):
        if step.after["closed"]:
            return step.time - max(arrivals)
    return math.inf


def report_closing(trace: Trace) -> str:
    return (
        f"On {len(EVENINGS)} evenings she never closed early. On the first, she closed "
        f"{_closing_delay(Past.of(trace)):.2f} s after the last cheque had arrived. This is called "
        "termination detection."
    )


STEPS = (
    StepCheck("read a cut", ("in_flight",), Seeded(check_in_flight)),
    StepCheck(
        "closing time",
        ("Closing",),
        Part(
            "closing time",
            "The auditor detects termination",
            points=1,
            scenario=evening,
            rules=(not_early, not_late),
            roles=dict.fromkeys(BRANCHES, "Clearing") | {"auditor": "Closing"},
        ),
        report_closing,
        seeds=EVENINGS,
        shrinking=0,
    ),
)
