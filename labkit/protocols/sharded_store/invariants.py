"""Invariants of a sharded store, which hold through shard moves and crashes.

A server's public attribute `owns` lists the shards that its group serves, as of the log position
`index`, or else `raft.last_applied`.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from string import digits
from typing import Any

from labkit.check import VIOLATED, Finding, Past, Rule, Step, Undecided, session_history

SHARDS = range(10)
SETTLED = 3.0  # seconds of a stable period in which every shard must reach an owner


def steps(request: Any, reply: Any) -> dict[str, Any] | None:
    """A transaction's `request` and `reply` as the appends and reads of a history.

    Other commands are omitted.
    """
    if type(request).__name__ != "Transact":
        return None
    committed = getattr(reply, "committed", False)
    answers = reply.answers if committed else [None] * len(request.commands)
    asked: list[Any] = []
    done: list[Any] = []
    for command, answer in zip(request.commands, answers, strict=True):
        if type(command).__name__ == "Append":
            asked.append(["append", command.key, command.value])
            done.append(asked[-1])
        elif type(command).__name__ == "Get":
            asked.append(["r", command.key, None])
            done.append(["r", command.key, (answer and answer.value) or []])
    said = {"f": "txn", "value": asked, "result": done}
    return said if reply is None or committed else said | {"type": "fail"}


def strict_serializability(meaning: Callable[[Any, Any], dict[str, Any] | None]) -> Rule:
    """The rule that the store looks to clients like one server that runs one transaction at a time.

    meaning: translates a request and its reply into appends and reads, as `steps` does.
    """
    rule = Rule(
        "Strict serializability",
        "Each transaction takes effect once, atomically, at an instant between its invocation "
        "and its reply.",
    )

    @rule.on_end
    def _history(past: Past) -> Finding | None:
        from labkit.check.transactions import serializable

        history = session_history(past.trace, meaning)
        verdict = serializable(
            history, "list-append", consistency="strict-serializable", max_steps=5_000_000
        )
        if verdict:
            return None
        if verdict.outcome != VIOLATED:
            raise Undecided(f"Strict serializability: {verdict.why}")
        anomaly = verdict.anomalies[0]
        named = verdict.transactions
        words = (
            "; ".join(step.words for step in anomaly.steps if step.kind in ("ww", "wr", "rw"))
            or anomaly.words
        )
        text = re.sub(r"\bT\d+\b", lambda name: str(named[name[0]].process), words).removesuffix(
            "."
        )
        last = max(named[name].end or 0.0 for name in anomaly.transactions)
        call = min(
            (one for one in past.calls if one.reply), key=lambda one: abs((one.ended or 0.0) - last)
        )
        hint = "Is there one order of the transactions that explains all of these replies?"
        return Finding(text, [call.client, call.node], hint, "no-serial-order", call)

    return rule


strictly_serializable = strict_serializability(steps)


def owned(past: Past) -> dict[str, list[Any]]:
    """The shards of each group, according to its server that has applied the most log entries in
    `past`.
    """
    latest: dict[str, tuple[int, list[Any]]] = {}
    for step in past.steps():
        _note(latest, step)
    return {group: shards for group, (_, shards) in latest.items()}


def _note(latest: dict[str, tuple[int, list[Any]]], step: Step) -> None:
    group = step.node.rstrip(digits)
    owns = step.after["owns"]
    applied = step.after.get("index", step.after["raft.last_applied"])
    if (
        isinstance(applied, int)
        and isinstance(owns, list)
        and applied >= latest.get(group, (0, []))[0]
    ):
        latest[group] = applied, owns


one_owner = Rule("One owner", "No two groups serve the same shard at the same time.")


@one_owner.on_change("owns", "index", "raft.last_applied")
def _two_owners(past: Past, step: Step) -> Finding | None:
    _note(past.memory, step)
    group = step.node.rstrip(digits)
    for other, (_, shards) in (
        past.memory.items() if "owns" in step.changed and group in past.memory else ()
    ):
        if other != group and (
            both := [shard for shard in shards if shard in past.memory[group][1]]
        ):
            hint = (
                "Does the old owner stop before it sends a shard, and does the new one wait for "
                "exactly that copy?"
            )
            return Finding(
                f"groups {group} and {other} both serve shard {both[0]}", [step.node], hint
            )
    return None


all_owned = Rule(
    "Every shard is owned",
    f"Every shard has an owner after {SETTLED:g} s without a fault.",
    "liveness",
)


@all_owned.on_end
def _orphan(past: Past) -> Finding | None:
    if past.stable_for < SETTLED or not past.connected(*past.nodes):
        return None
    served = [shard for shards in owned(past).values() for shard in shards]
    if served and (lost := [shard for shard in SHARDS if shard not in served]):
        return Finding(
            f"no group serves shard {lost[0]}, after {past.stable_for:.1f} s without a fault"
        )
    return None
