"""Adapts labkit's linearizability and transaction checkers to Maelstrom tests."""

from __future__ import annotations

from collections.abc import Sequence

from labkit.check import History, linearizable, serializable
from labkit.check.transactions import level_number
from labkit.maelstrom.verdict import Verdict, count

OUTCOMES = {"holds": True, "violated": False, "unknown": None}


def check_lin_kv(history: History) -> Verdict:
    """Whether reads, writes and compare-and-sets of each key are linearizable; a key starts out
    with nothing (null).
    """
    answered = [op for op in history if op.type == "ok"]
    if not any(op.f == "read" for op in answered):
        return Verdict(None, "No read succeeded, so nothing can be said.")
    found = linearizable(history, "cas-register")
    steps = "\n  ".join(found.text().splitlines()[1:])
    findings = [
        "the last operations in an order that can be explained, then the one that cannot:\n  "
        f"{steps}"
    ]
    keys = len({op.key for op in answered})
    summary = {
        "holds": (
            f"Linearizable: {count(len(answered), 'operation')} on {count(keys, 'key')} have an "
            "order that explains every answer."
        ),
        "violated": f"Not linearizable: {found.why}",
    }.get(found.outcome, found.why)
    details = {
        "keys": keys,
        "operations": len(answered),
        "key": found.key,
        "states": list(found.states),
    }
    return Verdict(
        OUTCOMES[found.outcome], summary, findings if found.outcome == "violated" else [], details
    )


def check_transactions(history: History, models: Sequence[str], workload: str) -> Verdict:
    """Whether transactions keep to the strongest of some consistency models.

    `workload` is "list-append" or "rw-register". What the history does not prove wrong, and no
    order of the transactions explains, is unknown.
    """
    answered = [op for op in history if op.type == "ok"]
    if not answered:
        return Verdict(None, "No transaction succeeded, so nothing can be said.")
    strongest = max(models, key=level_number)
    found = serializable(history, workload, consistency=strongest)
    details = {
        "transactions": len(answered),
        "levels": found.levels,
        "anomalies": sorted({a.name for a in found.anomalies}),
    }
    holds = [level for level, outcome in found.levels.items() if outcome == "holds"]
    if found.outcome == "holds":
        return Verdict(True, found.why, [], details)
    if found.outcome == "unknown":
        return Verdict(None, f"Whether it is {strongest} is unknown. {found.why}", [], details)
    findings = [found.explain(anomaly) for anomaly in found.examples().values()]
    kept = (
        f"It does keep to {holds[-1]}."
        if holds
        else "It keeps to none of the models that labkit checks."
    )
    return Verdict(False, f"Not {strongest}: {found.why} {kept}", findings, details)
