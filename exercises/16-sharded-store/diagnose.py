"""Explain why a transaction got a wrong reply, or none. Diagnoses cost no points."""

from __future__ import annotations

from itertools import pairwise

from labkit.authoring import Call, Past
from labkit.check import first_violation
from labkit.protocols.sharded_store.invariants import one_owner, owned

from ..shards.rules import PROBE, SHARDS, is_server, orders, owner, shard_of, shards_of

LOCKS_QUESTION = (
    "Do its keys stay locked, even against reads, until the group learns the global decision?"
)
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
    "fractured": LOCKS_QUESTION,
}
AFTER_A_MOVE = {
    "applied-twice": "Does the record of what was executed move with the data?",
    "lost": (
        "When does the old owner stop serving, when does the new one start, and how does it "
        "recognize a stale copy?"
    ),
    "fractured": "Do prepared transactions and their locks move with the data?",
}
# A move that began up to this many seconds before a transaction may have overlapped with it.
MOVE_DURATION = 1.0
RIVAL_QUESTIONS = {
    "abandoned": "Its client has given up. If its coordinator has crashed, who finishes it?",
    "contended": "Can two transactions wait for each other's locks?",
}


def group_of(server: str) -> str:
    """Return the group of a server: "a" for "a1"."""
    return server[:-1]


def _last_move_time(past: Past, shard: int) -> float | None:
    """Return when a shard was last given a new owner."""
    history = [(call.time, call.reply["owners"][shard]) for call in orders(past) if call.reply]
    move_times = [time for (_, old), (time, new) in pairwise(history) if old != new]
    return move_times[-1] if move_times else None


def anomaly(past: Past, kind: str, write: Call, key: str) -> tuple[str, str]:
    """Return the diagnosis and hint for an anomaly of the transaction `write` at this key."""
    lost_prepared_write = kind == "lost" and len(shards_of(write)) > 1
    hint = QUESTIONS[kind]
    if lost_prepared_write:
        hint += f" {LOCKS_QUESTION}"
    if kind not in AFTER_A_MOVE:
        return kind, hint

    if violation := first_violation(past.trace, [one_owner], before=past.seq):
        return "two-owners", (
            f"According to the `owns` attribute, {violation.message} at {violation.time:.3f} s. "
            f"{violation.hint}"
        )
    shard = shard_of(key)
    moved_at = _last_move_time(past, shard)
    if moved_at is None or moved_at <= write.time - MOVE_DURATION:
        return kind, hint
    if lost_prepared_write:
        hint = AFTER_A_MOVE["fractured"]
    fact = f"Shard {shard} changed owners at {moved_at:.3f} s"
    return f"{kind}-in-move", f"{fact}. {AFTER_A_MOVE[kind]} {hint}"


def no_reply(past: Past, call: Call) -> tuple[str, str]:
    """Explain what a transaction may be waiting for: a shard, a group or another transaction."""
    if call.client == PROBE:
        hint = "Does its group wait for the other shards before it serves this one?"
        return "blocked-by-move", hint

    shards_by_group = owned(past)  # group -> the shards that it claims to serve
    served_anywhere = {shard for shards in shards_by_group.values() for shard in shards}
    misplaced_shards = [
        shard for shard in SHARDS if shard not in shards_by_group.get(owner(past, shard), ())
    ]
    if misplaced_shards and served_anywhere:
        unserved_shards = [shard for shard in misplaced_shards if shard not in served_anywhere]
        shard = (unserved_shards or misplaced_shards)[0]
        return "shard-missing", (
            f"Shard {shard} belongs to group {owner(past, shard)}, whose `owns` attribute does not "
            "list it. Who resends a transfer if the leader changes, and when is a copy deleted?"
        )

    groups = {group_of(node) for node in past.nodes if is_server(node)}
    running_groups = {group_of(node) for node in past.up if is_server(node)}
    if len(groups) > 1 and len(running_groups) == 1:
        return "needs-others", (
            f"Only the group that owns shard {shards_of(call)[0]} is running. Which other nodes "
            "does it need?"
        )

    question = f"Which group is {call.node} waiting for, and what does apply return there?"
    return _blame_rivals(past, call) or ("no-reply", question)


def _keys(call: Call) -> set[str]:
    return {command["key"] for command in call.request["commands"]}


def _blame_rivals(past: Past, call: Call) -> tuple[str, str] | None:
    """Blame unanswered transactions on several shards that share a key with this one."""
    last_call_by_client = {other.client: other for other in past.calls if other.kind == "Transact"}
    rivals = {}  # a key of RIVAL_QUESTIONS -> a client
    for client, other in last_call_by_client.items():
        if client == call.client or other.reply:
            continue
        if len(shards_of(other)) > 1 and _keys(call) & _keys(other):
            rivals["abandoned" if other.ended else "contended"] = client
    if not rivals:
        return None
    kinds = sorted(rivals)
    hints = [
        f"{rivals[kind]}'s transaction shares a key with it, and has no reply either. "
        f"{RIVAL_QUESTIONS[kind]}"
        for kind in kinds
    ]
    return "-".join(kinds), " ".join(hints)
