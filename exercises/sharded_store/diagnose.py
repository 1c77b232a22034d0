"""Explain why a transaction got a wrong reply, or none. Diagnoses cost no points."""

from __future__ import annotations

from itertools import combinations
from typing import NamedTuple

from labkit.authoring import Call, Cause, Evidence, Past, Step, cite, describe_value
from labkit.checkers import first_violation
from labkit.protocols.sharded_store.invariants import one_owner, owned
from labkit.view.director import join_names

from ..shards.rules import (
    PROBE,
    SHARDS,
    cite_last_move,
    describe_request,
    is_server,
    last_move,
    owner,
    shard_of,
    shards_of,
)
from .logs import Entry, applied_entries, cite_copy, entries_for, first_of_each_kind, group_of

# The anomalies that a faulty move of a shard can cause.
ANOMALIES_OF_MOVES = ("applied-twice", "lost", "fractured")
# A move that began up to this many seconds before a transaction may have overlapped with it.
MOVE_DURATION = 1.0
RIVAL_HINTS = {
    "abandoned": "and its client has stopped waiting. Which server finishes that transaction?",
    "contended": "and has no reply either. Does each hold a lock that the other one needs?",
}


# The commands of a write, and the first one of the read that missed it, with their transactions.
Commands = list[tuple[Entry, Call]]


class Account(NamedTuple):
    """What the logs show about an anomaly."""

    evidence: list[Evidence]
    hint: str = ""
    explains_move: bool = False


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
        text = f"Group {group_of(step.node)} {verb} shard {shard}"
        facts.append(cite(step, text, attribute="owns", key=shard))
    return facts


def _with_doubt_about_log(past: Past, cause: Cause) -> Cause:
    """Add a question if a server has changed `owns` in a step in which it applied no command.

    That is only a doubt, because a correct program may update this attribute in a loop. And only
    a server that builds on `Replica` is sure to show, in `index`, when it applies a command.
    """
    if not applied_entries(past):
        return cause
    for step in past.steps():
        if step.cause != "boot" and "owns" in step.changed and "index" not in step.changed:
            question = (
                f"{step.node} changed `owns` without applying a command. Do all servers of a group "
                "adopt a configuration at the same place in their log?"
            )
            hint = f"{cause.hint}. {question}" if cause.hint else question
            return Cause(f"{cause.diagnosis}-outside-log", hint, cause.evidence)
    return cause


def anomaly(past: Past, kind: str, write: Call, read: Call, key: str) -> Cause:
    """Explain what the transaction `read` has seen of the transaction `write` at this key."""
    if not key:
        return Cause(kind)  # A needless abort is about no key.
    account = _account(past, kind, write, read, key)
    in_logs = Cause(kind, account.hint, account.evidence)
    if kind not in ANOMALIES_OF_MOVES:
        return in_logs

    shard = shard_of(key)
    with_owners = [*in_logs.evidence, *_cite_last_changes(past, shard)]
    if violation := first_violation(past.trace, [one_owner], before=past.seq):
        hint = f"According to the `owns` attribute, {violation.message} at {violation.time:.3f} s"
        if shard not in [fact.key for fact in violation.evidence]:
            hint += f". {key} is in shard {shard}"
        return Cause("two-owners", hint, with_owners if in_logs.evidence else violation.evidence)
    move = last_move(past, shard)
    if move is None or move.time <= write.time - MOVE_DURATION:
        return _with_doubt_about_log(past, in_logs)
    hint = f"Shard {shard}, which holds {key}, changed owners at {move.time:.3f} s"
    cause = in_logs if account.explains_move else Cause(kind, hint, with_owners)
    return _with_doubt_about_log(past, cause._replace(diagnosis=f"{kind}-in-move"))


def _account(past: Past, kind: str, write: Call, read: Call, key: str) -> Account:
    """Cite the commands that have led to an anomaly."""
    entries = applied_entries(past)
    writes = first_of_each_kind(entries_for(entries, write, key))
    if not writes:
        return Account([])
    if kind == "applied-twice":
        return _repeated_command(entries, write, key)
    if kind == "aborted-write":
        return _write_before_abort(entries, write, key)
    reads = [] if read is write else first_of_each_kind(entries_for(entries, read, key))[:1]
    commands = [*((entry, write) for entry in writes), *((entry, read) for entry in reads)]
    return (
        (_wrong_shard(commands, key) if kind == "lost" else None)
        or _old_copy(past, entries, commands, key)
        or _overlapping_write(past, entries, write, key)
        or _other_group(commands)
    )


def _repeated_command(entries: list[Entry], write: Call, key: str) -> Account:
    own_entries = [entry for entry in entries_for(entries, write, key) if not entry.is_refused]
    for first, second in combinations(own_entries, 2):
        if first.command == second.command and first.names(key):
            hint = "That command is applied twice. How does `apply` recognize the second copy?"
            return Account([first.cite(write), second.cite(write, " again")], hint)
    return Account([entry.cite(write) for entry in first_of_each_kind(own_entries)])


def _write_before_abort(entries: list[Entry], write: Call, key: str) -> Account:
    """Cite the results at the key's shard, and at the last shard that the transaction reached."""
    at_key = first_of_each_kind(entries_for(entries, write, key))
    own_entries = [entry for entry in entries if entry.belongs_to(write) and not entry.is_refused]
    votes = [entry for entry in own_entries if entry.kind == at_key[0].kind]
    facts = []
    for entry in (*at_key, votes[-1]):
        outcome = f", and returns {describe_value(entry.result)}" if entry.is_answered else ""
        facts.append(entry.cite(write, outcome))
    hint = f"{key} has changed although the transaction aborted. When may a shard write?"
    return Account(facts, hint)


def _wrong_shard(commands: Commands, key: str) -> Account | None:
    """Detect a finished transaction that has sent its command for a key only to another shard."""
    shard = shard_of(key)
    facts = []
    hint = ""
    # A command without a field `shard` may have reached any shard.
    untraced_calls = [call for entry, call in commands if entry.shard is None and entry.names(key)]
    for entry, call in commands:
        if entry.shard in (None, shard) or not entry.names(key) or call in untraced_calls:
            facts.append(entry.cite(call))
        else:
            facts.append(entry.cite(call, f", but {key} is in shard {shard}"))
            hint = f"No command of {describe_request(call)} has reached shard {shard} so far"
    return Account(facts, hint) if hint else None


def _old_copy(past: Past, entries: list[Entry], commands: Commands, key: str) -> Account | None:
    """Detect that a group has applied a copy of the key without the write, after that write."""
    first_entry, write = commands[0]
    word = f"{write.client}{write.request['serial']}"
    copies = [
        entry
        for entry in entries
        if entry.step.seq > first_entry.step.seq and not entry.is_refused
        if (value := entry.copy_of(key)) is not None and word not in value.split()
    ]
    if not copies:
        return None
    writes = [entry.cite(write) for entry, call in commands if call is write]
    hint = f"A command with an older copy of {key} was applied after the write"
    return Account([*cite_copy(past, copies[0], key, word), *writes], hint, explains_move=True)


def _other_group(commands: Commands) -> Account:
    """Cite the commands, and point out if the read has gone to another group than the write."""
    facts = [entry.cite(call) for entry, call in commands]
    first_entry, write = commands[0]
    last_entry, read = commands[-1]
    writing_group = group_of(first_entry.step.node)
    if read is not write and group_of(last_entry.step.node) != writing_group:
        facts[-1] = last_entry.cite(read, f", whereas the write went to group {writing_group}")
    return Account(facts)


def _overlapping_write(past: Past, entries: list[Entry], write: Call, key: str) -> Account | None:
    """Detect that the commands of two transactions on a key alternate in a log."""
    own_entries = first_of_each_kind(entries_for(entries, write, key))
    for rival in _last_attempts(past):
        if rival.client == write.client or key not in _keys(rival):
            continue
        rival_entries = first_of_each_kind(entries_for(entries, rival, key))
        if not rival_entries or not _overlap(own_entries, rival_entries):
            continue
        transactions = [(own_entries, write), (rival_entries, rival)]
        transactions.sort(key=lambda transaction: entries.index(transaction[0][0]))
        (early_entries, early), ((intruder, *late_entries), late) = transactions
        facts = [entry.cite(early) for entry in early_entries]
        clash = f", although {early.client}'s needs {key} too, and has not had its "
        facts.append(intruder.cite(late, clash + early_entries[-1].kind))
        facts += [entry.cite(late) for entry in late_entries]
        hint = (
            f"The commands of {describe_request(early)} and {describe_request(late)} alternate, "
            f"and both transactions name {key}"
        )
        return Account(facts, hint)
    return None


def _overlap(first: list[Entry], second: list[Entry]) -> bool:
    """Return whether each of two transactions begins at a shard before the other one ends there."""
    return first[0].step.seq < second[-1].step.seq and second[0].step.seq < first[-1].step.seq


def _last_attempts(past: Past) -> list[Call]:
    """Return the last attempt at each transaction."""
    calls = [call for call in past.calls if call.kind == "Transact"]
    return list({(call.client, call.request["serial"]): call for call in calls}.values())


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
        evidence = [*cite_last_move(past, shard), *_cite_last_changes(past, shard)]
        missing = Cause("shard-missing", hint, evidence)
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
    unanswered = [
        other
        for other in last_call_by_client.values()
        if other.reply is None and len(shards_of(other)) > 1
    ]
    rivals = {}  # by whether its client has given up
    for other in unanswered:
        if other.client != call.client and _keys(call) & _keys(other):
            rivals["abandoned" if other.ended else "contended"] = other
    if not rivals:
        return None
    kinds = sorted(rivals)
    hints = [
        f"The transaction of {rivals[kind].client} shares a key with it, {RIVAL_HINTS[kind]}"
        for kind in kinds
    ]
    waits = _follow_waits(past, call, unanswered)
    return Cause("-".join(kinds), waits.hint or " ".join(hints), waits.evidence)


def _follow_waits(past: Past, call: Call, unanswered: list[Call]) -> Account:
    """Follow a chain of transactions, each of which a shard refuses after it has applied the next.

    The chain ends at a transaction that waits for no other, or it closes into a deadlock. Its
    middle is not cited, because those transactions merely queue.
    """
    entries = applied_entries(past)
    chain = [call]
    links: list[list[Evidence]] = []
    while link := _wait_of(entries, chain[-1], unanswered):
        holder, facts = link
        links.append(facts)
        clients = [other.client for other in chain]
        if holder.client in clients:
            start = clients.index(holder.client)
            hint = (
                f"The transactions of {join_names(clients[start:])} each need a key that another "
                "of them has reached first. Do all transactions take their locks in the same order?"
            )
            return Account([fact for facts in links[start:] for fact in facts], hint)
        chain.append(holder)
    if not links:
        return Account([])

    last = chain[-1]
    hint = f"The transaction of {last.client} has reached that key first, and is not finished"
    if not last.ended:
        return Account([*links[-1], *links[0]], hint)
    endings = [cite(last, f"{last.client} gives up, and has not retried since")]
    for fault in past.faults:
        if (fault.kind, fault.node) == ("crash", last.node) and last.time < fault.time < last.ended:
            endings[1:] = [
                cite(fault, f"{last.node}, which coordinates {last.client}'s transaction, crashes")
            ]
    hint += ". Its client has stopped waiting, so which server finishes it?"
    return Account([*links[-1], *endings, *links[0]], hint)


def _wait_of(
    entries: list[Entry], call: Call, unanswered: list[Call]
) -> tuple[Call, list[Evidence]] | None:
    """Return a transaction that this one may be waiting for at a shard, and the evidence."""
    own_entries = [entry for entry in entries if entry.is_answered and entry.belongs_to(call)]
    refusals = [entry for entry in own_entries if entry.is_refused]
    if not refusals:
        return None
    shard = refusals[-1].shard
    at_shard = [entry for entry in own_entries if entry.shard == shard]
    if not at_shard[-1].is_refused:
        return None

    for holder in unanswered:
        keys = sorted(key for key in _keys(call) & _keys(holder) if shard_of(key) == shard)
        if holder.client == call.client or not keys:
            continue
        key = keys[0]
        received = [entry for entry in entries_for(entries, holder, key) if entry.shard == shard]
        applied = [entry for entry in received if not entry.is_refused]
        # Any other command may be the decision, which ends the transaction at this shard.
        if applied and all(entry.command == applied[0].command for entry in received):
            grant = (
                f"Shard {shard} prepares {describe_request(holder)} on {key}, and never gets a "
                "decision"
            )
            refusal = f"Shard {shard} refuses {describe_request(call)}, which needs {key} too"
            return holder, [cite(applied[0].step, grant), cite(at_shard[-1].step, refusal)]
    return None
