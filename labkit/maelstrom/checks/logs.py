"""Checks Kafka-style logs: each offset has one message, and clients read the offsets in order.

The anomalies are those of Maelstrom's kafka workload, which follows Jepsen's checker for Kafka
and Redpanda:

- `inconsistent-offset`: one offset of a key had two messages.
- `duplicate`: one message was at two offsets.
- `lost-write`: an acknowledged message was never polled, although a later one was.
- `unseen_offsets`: an acknowledged message was never polled, not even after recovery.
- `aborted-read`: a message was polled although its send had definitely failed.
- `nonmonotonic-poll` and `nonmonotonic-send`: the offsets of one client did not increase.
- `poll-skip`: a client's polls skipped an offset that is known to exist.

An anomaly within a single poll is called internal. The order of offsets is not checked across an
assign, which moves a client on purpose.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from itertools import zip_longest
from typing import Any

from labkit.check import History
from labkit.check.histories.operation import Op
from labkit.maelstrom.history import answered, is_final
from labkit.maelstrom.protocol import canonical, shortened
from labkit.maelstrom.verdict import CheckReport, count, listed

Anomalies = dict[str, list[str]]  # The descriptions of all instances, by the anomaly's name.

MAX_MESSAGE_LENGTH = 80  # A finding quotes at most this many characters of a message.


class _Log:
    """What the history reveals about the log of one key. Messages are canonical JSON."""

    def __init__(self) -> None:
        # For each offset, the messages seen there and who first saw each of them.
        self.messages: dict[int, dict[str, str]] = defaultdict(dict)
        self.offsets_of: dict[str, set[int]] = defaultdict(set)
        self.acknowledged_sends: dict[int, Op] = {}  # The send that was given each offset.
        self.polled_offsets: set[int] = set()
        self.send_errors: dict[str, str] = {}  # The error of each message whose send failed.
        self.sorted_offsets: list[int] = []

    def observe(self, offset: int, message: str, witness: str) -> None:
        self.messages[offset].setdefault(message, witness)
        self.offsets_of[message].add(offset)

    def offsets_between(self, low: int, high: int) -> list[int]:
        """Return the known offsets that lie strictly between two others."""
        start = bisect_right(self.sorted_offsets, low)
        end = bisect_left(self.sorted_offsets, high)
        return self.sorted_offsets[start:end]


def check_logs(history: History) -> CheckReport:
    """Check a history of assign, send, poll and crash operations."""
    logs = _reconstruct_logs(history)
    has_final_poll = any(is_final(history, op) for op in answered(history, "poll"))
    ops_by_process: dict[Any, list[Op]] = defaultdict(list)
    for op in history:
        ops_by_process[op.process].append(op)

    anomalies: Anomalies = defaultdict(list)
    for key, log in logs.items():
        _check_log(key, log, anomalies)
    if has_final_poll:
        _check_unseen(logs, anomalies)
    for ops in ops_by_process.values():
        _check_process(ops, logs, anomalies)

    acknowledged = sum(len(log.acknowledged_sends) for log in logs.values())
    anomaly_counts = {name: len(texts) for name, texts in anomalies.items()}
    details = {
        "acknowledged": acknowledged,
        "polled": sum(len(log.polled_offsets) for log in logs.values()),
        "keys": len(logs),
        "anomalies": anomaly_counts,
    }

    if anomalies:
        anomaly_list = listed(
            f"{name} ({instance_count})" for name, instance_count in anomaly_counts.items()
        )
        return CheckReport(
            False, f"The logs misbehaved: {anomaly_list}.", _interleave(anomalies), details
        )
    if not acknowledged:
        return CheckReport(
            None, "No send was acknowledged, so nothing can be said.", details=details
        )
    if not has_final_poll:
        summary = "No poll after recovery succeeded, so lost messages cannot be told."
        return CheckReport(None, summary, details=details)
    messages = count(acknowledged, "acknowledged message")
    summary = f"All {messages} were polled, in order and without holes."
    return CheckReport(True, summary, details=details)


def _interleave(anomalies: Anomalies) -> list[str]:
    """List one instance of each anomaly in turn, because a report shows only the first few."""
    findings = []
    for instances in zip_longest(*anomalies.values()):
        for name, text in zip(anomalies, instances, strict=True):
            if text is not None:
                findings.append(f"{name}: {text}")
    return findings


def _reconstruct_logs(history: History) -> dict[str, _Log]:
    logs: dict[str, _Log] = defaultdict(_Log)
    for op in history:
        if op.f == "send" and op.type == "ok":
            offset, message = op.result
            logs[op.key].observe(offset, canonical(message), f"sent by {op.process}")
            logs[op.key].acknowledged_sends.setdefault(offset, op)
        elif op.f == "send" and op.completed is not None:
            logs[op.key].send_errors[canonical(op.value)] = history.events[op.completed]["error"]
        elif op.f == "poll" and op.type == "ok":
            for key, pairs in op.result:
                for offset, message in pairs:
                    logs[key].observe(offset, canonical(message), f"polled by {op.process}")
                    logs[key].polled_offsets.add(offset)

    for log in logs.values():
        log.sorted_offsets = sorted(log.messages)
    return logs


def _quote(message: str) -> str:
    return shortened(message, MAX_MESSAGE_LENGTH)


def _check_log(key: str, log: _Log, anomalies: Anomalies) -> None:
    """Look for inconsistent offsets, duplicates, aborted reads and lost writes in one log."""
    for offset in log.sorted_offsets:
        messages = log.messages[offset]
        if len(messages) > 1:
            versions = [f"{_quote(message)} ({witness})" for message, witness in messages.items()]
            anomalies["inconsistent-offset"].append(
                f"offset {offset} of key {key} has {len(messages)} messages: {listed(versions)}"
            )

    for message, offsets in log.offsets_of.items():
        if len(offsets) > 1:
            anomalies["duplicate"].append(
                f"message {_quote(message)} of key {key} is at offsets {listed(sorted(offsets))}"
            )
        if message in log.send_errors and offsets & log.polled_offsets:
            anomalies["aborted-read"].append(
                f"message {_quote(message)} of key {key} was polled, but its send failed: "
                f"{log.send_errors[message]}"
            )

    highest_polled_offset = max(log.polled_offsets, default=-1)
    for offset, op in log.acknowledged_sends.items():
        if offset not in log.polled_offsets and offset < highest_polled_offset:
            anomalies["lost-write"].append(
                f"{op.process} was told that message {canonical(op.value)} of key {key} is at "
                f"offset {offset}; offset {highest_polled_offset} was polled, but {offset} never"
            )


def _check_unseen(logs: dict[str, _Log], anomalies: Anomalies) -> None:
    """Look for acknowledged messages beyond the highest offset that was ever polled."""
    for key, log in logs.items():
        highest_polled_offset = max(log.polled_offsets, default=-1)
        unseen_offsets = sorted(
            offset for offset in log.acknowledged_sends if offset > highest_polled_offset
        )
        if unseen_offsets:
            anomalies["unseen"].append(
                f"key {key}: {count(len(unseen_offsets), 'acknowledged message')} never came up in "
                f"a poll, not even after recovery (offsets {listed(unseen_offsets)})"
            )


def _check_process(ops: list[Op], logs: dict[str, _Log], anomalies: Anomalies) -> None:
    """Check the order of the offsets that one client saw."""
    last_polled_offsets: dict[str, int] = {}
    last_sent_offsets: dict[str, int] = {}
    for op in ops:
        if op.f == "assign":
            last_polled_offsets = {}
            last_sent_offsets = {}
        elif op.f == "send" and op.type == "ok":
            offset = op.result[0]
            if offset <= last_sent_offsets.get(op.key, -1):
                anomalies["nonmonotonic-send"].append(
                    f"{op.process} sent to key {op.key} and got offset {offset}, after offset "
                    f"{last_sent_offsets[op.key]}"
                )
            last_sent_offsets[op.key] = offset
        elif op.f == "poll" and op.type == "ok":
            _check_poll(op, last_polled_offsets, logs, anomalies)


def _check_poll(
    poll: Op, last_polled_offsets: dict[str, int], logs: dict[str, _Log], anomalies: Anomalies
) -> None:
    """Check that each offset of a poll follows the one before, and update `last_polled_offsets`."""
    for key, pairs in poll.result:
        subject = f"{poll.process} polled key {key}"
        for position, (offset, _) in enumerate(pairs):
            previous_offset = last_polled_offsets.get(key)
            last_polled_offsets[key] = offset
            if previous_offset is None:
                continue

            prefix = "internal " if position > 0 else ""
            if offset <= previous_offset:
                anomalies[f"{prefix}nonmonotonic-poll"].append(
                    f"{subject}: offset {offset} came after offset {previous_offset}"
                )
            elif skipped_offsets := logs[key].offsets_between(previous_offset, offset):
                anomalies[f"{prefix}poll-skip"].append(
                    f"{subject}: offset {offset} came after {previous_offset}; "
                    f"{listed(skipped_offsets)} exist"
                )
