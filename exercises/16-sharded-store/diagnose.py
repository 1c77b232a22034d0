"""Why a transaction got a wrong reply, or none. These explain violations, and cost no points."""

from __future__ import annotations

from labkit.authoring import Call, Past
from labkit.check import first_violation
from labkit.protocols.sharded_store.invariants import one_owner, owned

from ..shards.rules import PROBE, SHARDS, is_server, orders, owner, shard_of, shards_of

LOCKS = "Do its keys stay locked, even against reads, until the group learns the global decision?"
QUESTIONS = {
    "needless-abort": (
        "Is it aborted because a key is locked or a shard is moving? Does a retry get the first "
        "outcome?"
    ),
    "claim-ignored": "What does the coordinator decide if one shard votes no?",
    "applied-twice": (
        "A command may be in the log twice. How does apply recognize one that it has already "
        "executed?"
    ),
    "aborted-write": (
        "Does a shard apply its part before all shards have voted yes? Do all coordinators reach "
        "the same decision?"
    ),
    "lost": "Does every read and write go through the log?",
    "fractured": LOCKS,
}
AFTER_A_MOVE = {
    "applied-twice": "Does the record of what was executed move with the data?",
    "lost": (
        "When does the old owner stop serving, when does the new one start, and how does it "
        "recognize a stale copy?"
    ),
    "fractured": "Do prepared transactions and their locks move with the data?",
}


def anomaly(past: Past, kind: str, write: Call, key: str) -> tuple[str, str]:
    """The diagnosis and hint for an anomaly that concerns the transaction `write` and one of its
    keys.
    """
    hint = QUESTIONS[kind] + f" {LOCKS}" * (kind == "lost" and len(shards_of(write)) > 1)
    if kind not in AFTER_A_MOVE:
        return kind, hint
    if both := first_violation(past.trace, [one_owner], before=past.seq):
        return (
            "two-owners",
            f"According to the `owns` attribute, {both.message} at {both.time:.3f} s. {both.hint}",
        )
    shard = shard_of(key)
    told = [call for call in orders(past) if call.reply]
    owners = [call.reply["owners"][shard] for call in told if call.reply]
    moves = [
        call.time
        for call, old, new in zip(told[1:], owners, owners[1:], strict=False)
        if old != new
    ]
    if moves and moves[-1] > write.time - 1.0:
        prepared = kind == "lost" and len(shards_of(write)) > 1
        question = f"{AFTER_A_MOVE[kind]} {AFTER_A_MOVE['fractured'] if prepared else hint}"
        return f"{kind}-in-move", f"Shard {shard} changed owners at {moves[-1]:.3f} s. {question}"
    return kind, hint


def no_reply(past: Past, call: Call) -> tuple[str, str]:
    """What a transaction may be waiting for: a shard, or another transaction."""
    if call.client == PROBE:
        return (
            "blocked-by-move",
            "Does its group wait for the other shards before it serves this one?",
        )
    shown = owned(past)
    misplaced = [shard for shard in SHARDS if shard not in shown.get(owner(past, shard), ())]
    if misplaced and any(shown.values()):
        shard = min(misplaced, key=lambda shard: any(shard in shards for shards in shown.values()))
        fact = (
            f"Shard {shard} belongs to group {owner(past, shard)}, whose `owns` attribute does "
            "not list it"
        )
        return (
            "shard-missing",
            f"{fact}. Who resends a transfer if the leader changes, and when is a copy deleted?",
        )
    if (
        len({id[0] for id in past.up if is_server(id)})
        == 1
        < len({id[0] for id in past.nodes if is_server(id)})
    ):
        return (
            "needs-others",
            f"Only the group that owns shard {shards_of(call)[0]} is running. Which other nodes "
            "does it need?",
        )
    keys = {command["key"] for command in call.request["commands"]}
    others = {
        one.client: one
        for one in past.calls
        if one.kind == "Transact" and one.client != call.client
    }
    rivals = [
        one
        for one in others.values()
        if not one.reply
        and len(shards_of(one)) > 1
        and keys & {command["key"] for command in one.request["commands"]}
    ]
    facts = {
        "abandoned"
        if one.ended
        else "contended": f"{one.client}'s transaction shares a key with it, and has no reply"
        for one in rivals
    }
    questions = {
        "abandoned": "Its client has given up. If its coordinator has crashed, who finishes it?",
        "contended": "Can two transactions wait for each other's locks?",
    }
    if facts:
        return "-".join(sorted(facts)), " ".join(
            f"{facts[kind]} either. {questions[kind]}" for kind in sorted(facts)
        )
    return "no-reply", f"Which group is {call.node} waiting for, and what does apply return there?"
