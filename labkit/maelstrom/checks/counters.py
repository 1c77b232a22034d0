"""Checks a counter: after recovery, every read must return the sum of all additions.

An addition whose outcome is unknown may or may not count, so several sums can be right. Reads
before recovery may be stale, and are not checked.
"""

from __future__ import annotations

from labkit.check import History
from labkit.maelstrom.history import answered, is_final, node_of
from labkit.maelstrom.verdict import CheckReport, count, listed


def possible_sums(definite_sum: int, doubtful_deltas: list[int]) -> set[int]:
    """Return every sum of `definite_sum` and a subset of the doubtful terms."""
    sums = {definite_sum}
    for delta in doubtful_deltas:
        sums |= {total + delta for total in sums}
    return sums


def ranges(numbers: set[int]) -> list[tuple[int, int]]:
    """Group numbers into runs of consecutive ones, and return the first and last of each run."""
    runs: list[tuple[int, int]] = []
    for number in sorted(numbers):
        if runs and runs[-1][1] == number - 1:
            first, _ = runs[-1]
            runs[-1] = (first, number)
        else:
            runs.append((number, number))
    return runs


def check_counter(history: History) -> CheckReport:
    """Check a history of `add` and `read` operations."""
    definite_sum = sum(op.value for op in answered(history, "add"))
    doubtful_deltas = [op.value for op in history if op.f == "add" and op.type == "info"]
    sums = possible_sums(definite_sum, doubtful_deltas)

    sum_ranges = [f"{low}" if low == high else f"{low} to {high}" for low, high in ranges(sums)]
    expected_text = listed(sum_ranges)
    if doubtful_deltas:
        expected_text += f" ({count(len(doubtful_deltas), 'add')} of unknown outcome)"

    attempted_reads = [op for op in history if op.f == "read" and is_final(history, op)]
    reads = [op for op in attempted_reads if op.type == "ok"]
    details = {"right": sum_ranges, "final_reads": {op.process: op.result for op in reads}}
    if not reads:
        summary = "No read after recovery succeeded, so nothing can be said."
        return CheckReport(None, summary, details=details)

    findings = [
        f"{node_of(history, op)} read {op.result} after recovery; right is {expected_text}"
        for op in reads
        if op.result not in sums
    ]
    if findings:
        summary = f"{len(findings)} of {count(len(reads), 'final read')} were wrong."
        return CheckReport(False, summary, findings, details)

    asked_nodes = {node_of(history, op) for op in attempted_reads}
    silent_nodes = sorted(asked_nodes - {node_of(history, op) for op in reads})
    if silent_nodes:
        summary = (
            f"No read after recovery succeeded on {listed(silent_nodes)}; the others were right."
        )
        return CheckReport(None, summary, details=details)
    return CheckReport(True, f"Every final read was right: {expected_text}.", details=details)
