"""The opening of the unit "Global snapshots": an audit of a bank that stays open."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

from labkit import Cluster, Event
from labkit.authoring import Action, Attempt, Challenge, Goal, Highlight, Loss, count_of
from labkit.view.director import Focus, NarratedStep, SendRecord, Tag

from .animations import ALL_COINS, PICTOGRAMS, balance_label, draw_audit, report_times

AUDIT = "Count the coins"
SPEED = 0.008  # a message is on the screen for about two seconds
OPENING_TIME = 0.01  # by then, the first coins are on their way
QUIET_SEED = 1807  # few transfers cross the first audit, so that the eye can follow each


def bank(find: Callable[[str], Any]) -> Cluster:
    """Return the notebook's branches, and an auditor who waits for the learner."""

    class OnCall(find("Auditor")):  # type: ignore[misc]
        def start(self) -> None:
            self.is_counting = False

        async def count(self) -> None:
            self.is_counting = True
            self.total = None
            await self.audit()
            self.is_counting = False

    branches = dict.fromkeys(find("BRANCHES"), find("Branch"))
    cluster = Cluster(nodes=branches | {"auditor": OnCall}, seed=QUIET_SEED)
    cluster.run(OPENING_TIME)
    return cluster


def _audit(cluster: Cluster) -> None:
    auditor = cluster.nodes["auditor"]
    auditor.after(0, auditor.count)


def _can_audit(cluster: Cluster) -> bool:
    return not cluster.nodes["auditor"].is_counting


def _tag(flight: SendRecord) -> Tag:
    if flight.name == "Transfer":
        return Tag(f"{flight.message['amount']} coins", colour="tint1")
    return Tag("balance?" if flight.name == "Ask" else f"I have {flight.message['money']}")


def _caption_total(step: NarratedStep) -> str | None:
    total = step.changed["total"]
    return None if total is None else f"The auditor counts {total} coins."


def _begin_an_audit(attempt: Attempt) -> None:
    attempt.press(AUDIT)
    attempt.run(0.012)  # about half of the longest delay, so that no total is known yet


def _total(cluster: Cluster) -> int | None:
    return getattr(cluster.nodes["auditor"], "total", None)


def _miscounted_transfers(cluster: Cluster) -> tuple[list[Event], list[Event]]:
    """Return the sends of the transfers that are in no report, and of those that are in two."""
    reported_at = report_times(cluster)
    arrivals = {event.id: event.time for event in cluster.trace.select("deliver")}
    missed = []
    doubled = []
    for send in cluster.trace.select("send"):
        if "auditor" in (send.node, send.peer):
            continue
        has_left = send.time < reported_at[send.node]
        has_arrived = arrivals.get(send.id, math.inf) < reported_at[send.peer]
        if has_left and not has_arrived:
            missed.append(send)
        elif has_arrived and not has_left:
            doubled.append(send)
    return missed, doubled


def _coins(transfers: list[Event]) -> int:
    return sum(send.data.amount for send in transfers)


def _name_ends(transfers: list[Event]) -> tuple[str, str]:
    """Name the sender and the receiver, if there is only one transfer."""
    if len(transfers) == 1:
        return str(transfers[0].node), str(transfers[0].peer)
    return "one branch", "the next"


def total_is_wrong(cluster: Cluster) -> str | None:
    if _total(cluster) in (None, ALL_COINS):
        return None
    missed, doubled = _miscounted_transfers(cluster)
    sender, receiver = _name_ends(missed + doubled)
    if not doubled:
        cause = (
            f"{_coins(missed)} coins are in no report: they left {sender} before its report, and "
            f"had not reached {receiver} in time for its report."
        )
    elif not missed:
        cause = (
            f"{_coins(doubled)} coins are in two reports: they left {sender} after its report, and "
            f"reached {receiver} before its report."
        )
    else:
        cause = (
            f"coins moved between the reports: {_coins(missed)} are in none, and "
            f"{_coins(doubled)} in two."
        )
    return f"She counts {_total(cluster)}, because {cause}"


def _highlight_total(cluster: Cluster) -> list[Highlight]:
    return [Highlight("auditor", f"{_total(cluster)} of {ALL_COINS}")]


def _prompt(cluster: Cluster) -> str | None:
    if not _can_audit(cluster):
        return None
    return f"The branches keep sending each other coins. Press “{AUDIT}”, now or while they move."


def _why_total_is_right(cluster: Cluster) -> Loss | str:
    if _total(cluster) is None:
        return f"Time ran out before you pressed “{AUDIT}”, so the auditor has no total."
    missed_transfers, _ = _miscounted_transfers(cluster)
    missed = _coins(missed_transfers)
    if missed:
        reason = (
            f"By chance, she missed {count_of(missed, 'coin')} and counted "
            f"{count_of(missed, 'other')} twice."
        )
    else:
        reason = "By chance, every coin was in exactly one report."
    return Loss(f"{reason} Rewind, and count again.", is_bad_luck=True)


def _count_once(attempt: Attempt) -> None:
    attempt.say("The auditor asks all four branches at once, and adds up their replies.")
    attempt.press(AUDIT)
    attempt.finish()


CHALLENGES = (
    Challenge(
        name="count the coins",
        cluster=bank,
        goals=(
            Goal(
                f"Make the auditor count anything but {ALL_COINS} coins.",
                reached=total_is_wrong,
                hint="Count while coins are on their way. Which branch reports those?",
                solution=_count_once,
                highlights=_highlight_total,
                turn=_prompt,
                is_lost=lambda cluster: _total(cluster) is not None,
                why_lost=_why_total_is_right,
            ),
        ),
        actions=(Action(AUDIT, _audit, enabled=_can_audit, at="auditor"),),
        focus=Focus(
            title=f"Will the auditor count {ALL_COINS} coins?",
            ring=True,
            pictograms=PICTOGRAMS,
            watch=balance_label,
            draw=draw_audit,
            messages=_tag,
            says={"Ask": "{node} reports {money} coins.", "total": _caption_total},
        ),
        speed=SPEED,
        horizon=0.1,  # longer than any audit
        preview=_begin_an_audit,
    ),
)
