"""Counters: after recovery, every read is the sum of what was added.

An addition whose outcome is unknown may count or not, so the right sums are a set. Reads before
recovery may lag and are not judged.
"""

from __future__ import annotations

from labkit.check import History
from labkit.maelstrom.history import answered, is_final, node
from labkit.maelstrom.verdict import Verdict, count, listed


def possible_sums(definite: int, doubtful: list[int]) -> set[int]:
    """Every sum of `definite` and any of the doubtful terms."""
    sums = {definite}
    for delta in doubtful:
        sums |= {total + delta for total in sums}
    return sums


def ranges(numbers: set[int]) -> list[tuple[int, int]]:
    """Numbers as ranges, both ends included."""
    found: list[tuple[int, int]] = []
    for number in sorted(numbers):
        if found and found[-1][1] == number - 1:
            found[-1] = (found[-1][0], number)
        else:
            found.append((number, number))
    return found


def check_counter(history: History) -> Verdict:
    """The verdict on a history of `add` and `read` operations; reads marked `final` are those after
    recovery.
    """
    definite = sum(op.value for op in answered(history, "add"))
    doubtful = [op.value for op in history if op.f == "add" and op.type == "info"]
    sums = possible_sums(definite, doubtful)
    told = [f"{low}" if low == high else f"{low} to {high}" for low, high in ranges(sums)]
    finals = [op for op in history if op.f == "read" and is_final(history, op)]
    reads = [op for op in finals if op.type == "ok"]
    wrong = [op for op in reads if op.result not in sums]
    details = {"right": told, "final_reads": {op.process: op.result for op in reads}}
    unknown = f" ({count(len(doubtful), 'add')} of unknown outcome)" if doubtful else ""
    right = listed(told) + unknown
    if wrong:
        findings = [
            f"{node(history, op)} read {op.result} after recovery; right is {right}" for op in wrong
        ]
        return Verdict(
            False,
            f"{len(wrong)} of {count(len(reads), 'final read')} were wrong.",
            findings,
            details,
        )
    if not reads:
        return Verdict(
            None, "No read after recovery succeeded, so nothing can be said.", [], details
        )
    silent = sorted({node(history, op) for op in finals} - {node(history, op) for op in reads})
    if silent:
        return Verdict(
            None,
            f"No read after recovery succeeded on {listed(silent)}; the others were right.",
            [],
            details,
        )
    return Verdict(True, f"Every final read was right: {right}.", [], details)
