"""Explain why a transaction got a wrong reply, or none. Diagnoses cost no points."""

from __future__ import annotations

from itertools import pairwise

from labkit.authoring import Call, Cause, Evidence, Past, Step, cite, describe_call
from labkit.check import first_violation
from labkit.protocols.sharded_store.invariants import one_owner, owned

from ..shards.rules import PROBE, SHARDS, is_server, orders, owner, shard_of, shards_of

# The anomalies that a faulty move of a shard can cause.
ANOMALIES_OF_MOVES = ("applied-twice", "lost", "fractured")
# A move that began up to this many seconds before a transaction may have overlapped with it.
MOVE_DURATION = 1.0
RIVAL_HINTS = {
    "abandoned": "and its client has stopped waiting. Which server finishes that transaction?",
    "contended": "and has no reply either. Does each hold a lock that the other one needs?",
}


def group_of(server: str) -> str:
    """Return the group of a server: "a" for "a1"."""
    return server[:-1]


def _last_move(past: Past, shard: int) -> Call | None:
    """Return the administrator's request that last gave a shard a new owner."""
    history = [(call, call.reply["owners"][shard]) for call in orders(past) if call.reply]
    moves = [call for (_, old), (call, new) in pairwise(history) if old != new]
    return moves[-1] if moves else None


def _cite_last_changes(past: Past, shard: int) -> list[Evidence]:
    """Cite each group's last change in serving a shard, at the server that made it first."""
    changes: dict[str, Step] = {}  # by group
    for step in past.steps():
        old_shards = step.before["owns"]
        if step.cause == "boot" or not isinstance(step.changed.get("owns"), list):
            continue
        is_served = shard in step.after["owns"]
        group = group_of(step.node)
        was_served = group in changes and shard in changes[group].after["owns"]
        has_changed = is_served != (isinstance(old_shards, list) and shard in old_shards)
        if has_changed and is_served != was_served:
            changes[group] = step

    facts = []
    for step in sorted(changes.values(), key=lambda step: step.seq, reverse=True):
        verb = "begins to serve" if shard in step.after["owns"] else "stops serving"
        facts.append(cite(step, f"{step.node} {verb} shard {shard}", attribute="owns", key=shard))
    return facts


def _with_doubt_about_log(past: Past, cause: Cause) -> Cause:
    """Add a question if a server has changed `owns` in a step in which it applied no command.

    That is only a doubt, because a correct program may update this attribute in a loop.
    """
    for step in past.steps():
        if step.cause != "boot" and "owns" in step.changed and "index" not in step.changed:
            question = (
                f"{step.node} changed `owns` without applying a command. Do all servers of a group "
                "adopt a configuration at the same place in their log?"
            )
            hint = f"{cause.hint}. {question}" if cause.hint else question
            return Cause(f"{cause.diagnosis}-outside-log", hint, cause.evidence)
    return cause


def anomaly(past: Past, kind: str, write: Call, key: str) -> Cause:
    """Explain an anomaly of the transaction `write` at this key."""
    if kind not in ANOMALIES_OF_MOVES:
        return Cause(kind)

    if violation := first_violation(past.trace, [one_owner], before=past.seq):
        hint = f"According to the `owns` attribute, {violation.message} at {violation.time:.3f} s"
        return Cause("two-owners", hint, violation.evidence)
    shard = shard_of(key)
    move = _last_move(past, shard)
    if move is None or move.time <= write.time - MOVE_DURATION:
        return _with_doubt_about_log(past, Cause(kind))
    hint = f"Shard {shard}, which holds {key}, changed owners at {move.time:.3f} s"
    in_move = Cause(f"{kind}-in-move", hint, _cite_last_changes(past, shard))
    return _with_doubt_about_log(past, in_move)


def no_reply(past: Past, call: Call) -> Cause:
    """Explain what a transaction may be waiting for: a shard, a group or another transaction."""
    if call.client == PROBE:
        hint = "Is its shard served even while other shards cannot move?"
        return Cause("blocked-by-move", hint)

    shards_by_group = owned(past)  # group -> the shards that it claims to serve
    served_anywhere = {shard for shards in shards_by_group.values() for shard in shards}
    misplaced_shards = [
        shard for shard in SHARDS if shard not in shards_by_group.get(owner(past, shard), ())
    ]
    if misplaced_shards and served_anywhere:
        unserved_shards = [shard for shard in misplaced_shards if shard not in served_anywhere]
        shard = (unserved_shards or misplaced_shards)[0]
        hint = (
            f"Shard {shard} belongs to group {owner(past, shard)}, whose `owns` attribute does not "
            "list it"
        )
        missing = Cause("shard-missing", hint, _cite_last_changes(past, shard))
        return _with_doubt_about_log(past, missing)

    groups = {group_of(node) for node in past.nodes if is_server(node)}
    running_groups = {group_of(node) for node in past.up if is_server(node)}
    if len(groups) > 1 and len(running_groups) == 1:
        hint = f"Only the group that owns shard {shards_of(call)[0]} is running"
        return Cause("needs-others", hint)
    return _blame_rivals(past, call) or Cause("no-reply")


def _keys(call: Call) -> set[str]:
    return {command["key"] for command in call.request["commands"]}


def _blame_rivals(past: Past, call: Call) -> Cause | None:
    """Blame unanswered transactions on several shards that share a key with this one."""
    last_call_by_client = {other.client: other for other in past.calls if other.kind == "Transact"}
    rivals = {}  # by whether its client has given up
    for client, other in last_call_by_client.items():
        if client == call.client or other.reply:
            continue
        if len(shards_of(other)) > 1 and _keys(call) & _keys(other):
            rivals["abandoned" if other.ended else "contended"] = other
    if not rivals:
        return None
    kinds = sorted(rivals)
    hints = [
        f"{rivals[kind].client}'s transaction shares a key with it, {RIVAL_HINTS[kind]}"
        for kind in kinds
    ]
    facts = [cite(rivals[kind], describe_call(rivals[kind])) for kind in kinds]
    return Cause("-".join(kinds), " ".join(hints), facts)
