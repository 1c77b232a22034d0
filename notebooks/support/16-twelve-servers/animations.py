"""The animations of the unit "A theatre on twelve servers". Each is named after the cell that shows
it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Label, Step, join_names

from .steps import COUPLES, sold


def one_by_one(cluster: Cluster) -> Replay:
    """Follows a couple whose second seat is sold to somebody else."""
    seats = sold(cluster.trace)
    asked = {
        (one.node, one.id): one.data.commands[0].key
        for one in cluster.trace.select("invoke")
        if one.node in COUPLES
    }
    single = next((couple for couple in COUPLES if len(seats[couple]) == 1), None)
    wanted = {seat for (couple, _), seat in asked.items() if couple == single}

    def reply(step: Step) -> str | None:
        if step.message["$"] != "Outcome" or step.node not in COUPLES:
            return None
        answer = min(
            cluster.trace.select("ok", node=step.node), key=lambda one: abs(one.time - step.time)
        )
        seat = asked[step.node, answer.id]
        if seat in wanted and step.message["committed"]:
            return f"{step.node.title()} buys {seat.replace('seat', 'seat ')}."
        return (
            f"{step.node.title()} is refused {seat.replace('seat', 'seat ')}."
            if step.node == single
            else None
        )

    return _evening(cluster, "Does every couple get two seats or none?", {"ok": reply})


def worst(cluster: Cluster) -> Replay:
    """Transactions stay atomic although every leader crashes."""

    def reply(step: Step) -> str | None:
        if step.message["$"] != "Outcome" or step.node not in COUPLES:
            return None
        return (
            "A couple gets both seats."
            if step.message["committed"]
            else "A couple gets neither seat."
        )

    says = {
        "ok": reply,
        "crash": "The leaders crash in the middle of the sale.",
        "role": lambda step: (
            "The groups elect new leaders." if step.changed["role"] == "leader" else None
        ),
        "start": "The crashed servers restart.",
    }
    return _evening(cluster, "Do transactions survive a crash of all leaders?", says)


def _evening(cluster: Cluster, title: str, says: dict[str, Any]) -> Replay:
    seats = sold(cluster.trace)

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        outcomes = [
            reply["committed"] for reply in state.get("replies", ()) if reply["$"] == "Outcome"
        ]
        if node not in COUPLES or not outcomes:
            return None
        count = sum(outcomes) * len(state["requests"][0]["commands"])
        return [("no seat", None), ("1 seat", "amber"), ("2 seats", "green")][min(count, 2)]

    counts = [len(found) for found in seats.values()]
    single = [couple.title() for couple in COUPLES if len(seats[couple]) == 1]
    headline = (
        f"Left with a single seat: {join_names(single)}."
        if single
        else "No couple is left with a single seat."
    )
    outcome = headline, f"Couples with two seats: {counts.count(2)}. With none: {counts.count(0)}."
    start = next(event.time for event in cluster.trace.select("invoke") if event.node in COUPLES)
    return Replay(
        cluster,
        title=title,
        watch=watch,
        says=says | {"invoke": "Ten couples ask for two seats each."},
        start=start,
        outcome=outcome,
    )
