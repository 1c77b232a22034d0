"""Adapts labkit's linearizability and transaction checkers to Maelstrom tests."""

from __future__ import annotations

from collections.abc import Sequence

from labkit.check import History, linearizable, serializable
from labkit.check.checkers.transactions import level_number
from labkit.maelstrom.verdict import CheckReport, count


def check_lin_kv(history: History) -> CheckReport:
    """Check that the operations on each key are linearizable. A key starts with the value null."""
    successful_ops = [op for op in history if op.type == "ok"]
    if not any(op.f == "read" for op in successful_ops):
        return CheckReport(None, "No read succeeded, so nothing can be said.")

    result = linearizable(history, "cas-register")
    key_count = len({op.key for op in successful_ops})
    details = {
        "keys": key_count,
        "operations": len(successful_ops),
        "key": result.key,
        "states": list(result.states),
    }

    if result.outcome == "holds":
        summary = (
            f"Linearizable: {count(len(successful_ops), 'operation')} on {count(key_count, 'key')} "
            "have an order that explains every answer."
        )
        return CheckReport(True, summary, details=details)
    if result.outcome == "unknown":
        return CheckReport(None, result.why, details=details)

    heading = "the last operations in an order that can be explained, then the one that cannot:"
    steps = result.text().splitlines()[1:]
    finding = f"{heading}\n  " + "\n  ".join(steps)
    return CheckReport(False, f"Not linearizable: {result.why}", [finding], details)


def check_transactions(history: History, models: Sequence[str], workload: str) -> CheckReport:
    """Check that transactions satisfy the strongest of some consistency models.

    `workload` is "list-append" or "rw-register". The outcome is unknown if the checker finds
    neither an anomaly nor an order of the transactions that explains the history.
    """
    successful_ops = [op for op in history if op.type == "ok"]
    if not successful_ops:
        return CheckReport(None, "No transaction succeeded, so nothing can be said.")

    strongest_model = max(models, key=level_number)
    result = serializable(history, workload, consistency=strongest_model)
    details = {
        "transactions": len(successful_ops),
        "levels": result.levels,
        "anomalies": sorted({anomaly.name for anomaly in result.anomalies}),
    }

    if result.outcome == "holds":
        return CheckReport(True, result.why, details=details)
    if result.outcome == "unknown":
        summary = f"Whether it is {strongest_model} is unknown. {result.why}"
        return CheckReport(None, summary, details=details)

    satisfied_levels = [level for level, outcome in result.levels.items() if outcome == "holds"]
    if satisfied_levels:
        best_level_remark = f"It does keep to {satisfied_levels[-1]}."
    else:
        best_level_remark = "It keeps to none of the models that labkit checks."
    findings = [result.explain(anomaly) for anomaly in result.examples().values()]
    return CheckReport(
        False, f"Not {strongest_model}: {result.why} {best_level_remark}", findings, details
    )
