"""The rules of Raft's log compaction (Ongaro and Ousterhout 2014, section 7 and Figure 13).

A server shows the remaining `log`, and how many entries it has `discarded` before it. `compaction`
lets the rules of the lab raft-log see whole logs, so it comes before them. The state machine is a
chat, which shows the `count` of its messages and the last ten as `applied`.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from labkit.authoring import (
    Amount,
    Cause,
    Envelope,
    Evidence,
    Fields,
    Past,
    Rule,
    Step,
    Violation,
    cite,
    count_of,
    hash_key,
)
from labkit.protocols.raft.invariants import cite_entry, cite_last_write, command_in_words

from ..raft_log.diagnose import LEADERS_LOG, whole_log
from ..raft_log.rules import cite_change, describe_entry, entry_at, last_term

CHAT_LENGTH = 10  # the number of messages that the chat keeps in `applied`
LOG_LIMIT = 40  # the number of applied entries that may still be in the log
LATE_SNAPSHOT_HINT = (
    "A snapshot may arrive late. Does a server ignore it if it has already applied more entries?"
)


@dataclass
class HighWaterMarks:
    """The highest commit index of any server so far, and the highest term that had a leader."""

    commit_index: int = 0
    leader_term: int = 0


compaction = Rule(
    "Compaction",
    "A snapshot replaces a committed prefix of the log. All later entries stay, at their indexes.",
    memory=HighWaterMarks,
)


def _received_snapshot(step: Step) -> Envelope | None:
    return step.message if step.message and step.message.kind == "InstallSnapshot" else None


def _may_load_snapshot(step: Step) -> bool:
    """Return whether a step may take its state from a snapshot: on its disk, or in a message."""
    return step.cause == "boot" or _received_snapshot(step) is not None


def _cite_snapshot_origin(past: Past, step: Step) -> list[Evidence]:
    """Cite where the snapshot that a server has after a step comes from."""
    node = step.node
    if snapshot := _received_snapshot(step):
        sent = cite(
            snapshot, f"{snapshot.sender} sends its snapshot up to index {snapshot['last_index']}"
        )
        return [sent, *_cite_compaction(past, snapshot.sender, snapshot.seq)]
    if step.cause == "boot":
        return [*_cite_compaction(past, node, step.seq), *cite_last_write(past, node, before=step)]
    return _cite_compaction(past, node, step.first)


def _cite_compaction(past: Past, node: str, before_seq: int) -> list[Evidence]:
    """Cite the last step before an event in which a running server discarded entries."""
    compactions = [
        step
        for step in past.steps(node)
        if step.first < before_seq and step.cause != "boot" and step.changed.get("discarded")
    ]
    return [
        cite(step, f"{node} discards up to index {step.after['discarded']}", attribute="discarded")
        for step in compactions[-1:]
    ]


def _wrong_log(past: Past, step: Step, text: str, cause: Cause, outcome: str = "") -> Violation:
    """Return the violation for a step that has left a server with the wrong log.

    The `outcome` says what is wrong after the step. By default, it describes the whole log.
    """
    first_index = step.after["discarded"] + 1
    outcome = (
        outcome
        or f"its log then has {count_of(len(step.after['log']), 'entry')}, from index {first_index}"
    )
    evidence = [cite_change(step, "log", outcome), *_cite_snapshot_origin(past, step)]
    return cause.violation(text, [step.node], evidence)


@compaction.on_change("log", "discarded", "role", "commit_index")
def _wrong_compaction(past: Past, step: Step) -> Violation | None:
    high_water_marks: HighWaterMarks = past.memory
    high_water_marks.commit_index = max(high_water_marks.commit_index, step.after["commit_index"])
    leaders_log = past.shared.get(LEADERS_LOG, [])

    finding = _wrong_prefix(past, step, leaders_log, high_water_marks.commit_index)
    has_compacted = step.after["discarded"] != (step.before["discarded"] or 0)
    if finding is None and (has_compacted or _may_load_snapshot(step)):
        finding = _moved_entry(past, step, leaders_log) or _wrong_suffix(past, step, leaders_log)
    if finding:
        return finding

    if step.after["role"] == "leader" and step.after["term"] >= high_water_marks.leader_term:
        high_water_marks.leader_term = step.after["term"]
        past.shared[LEADERS_LOG] = whole_log(past, step.after)
    return None


def _wrong_prefix(
    past: Past, step: Step, leaders_log: list[Any], highest_commit_index: int
) -> Violation | None:
    """Check how many entries a server has discarded, given the highest commit index so far."""
    node = step.node
    discarded_count = step.after["discarded"]
    # A loaded snapshot may go beyond `committed`: if a crash interrupted the step that took it, the
    # trace does not record that step's commit index.
    limit = (
        len(leaders_log)
        if _may_load_snapshot(step)
        else min(highest_commit_index, len(leaders_log))
    )
    if not 0 <= discarded_count <= limit:
        text = f"{node} has discarded its log up to index {discarded_count}, which is not committed"
        hint = "A snapshot covers only applied entries"
        return _wrong_log(past, step, text, Cause("uncommitted", hint))

    discarded_before = step.before["discarded"] or 0
    snapshot = _received_snapshot(step)
    if (
        discarded_count < discarded_before
        and snapshot
        and snapshot["last_index"] == discarded_count
    ):
        text = (
            f"{node} had discarded its log up to index {discarded_before}, but went back to index "
            f"{discarded_count}"
        )
        own_snapshot = _cite_compaction(past, node, step.first)
        return _wrong_log(past, step, text, Cause("old-snapshot", LATE_SNAPSHOT_HINT, own_snapshot))
    return None


def _moved_entry(past: Past, step: Step, leaders_log: list[Any]) -> Violation | None:
    """Check that the entries after a snapshot have kept their indexes."""
    node = step.node
    discarded_count = step.after["discarded"]
    old_log = whole_log(past, step.before)
    new_log = whole_log(past, step.after)
    for index, entry in enumerate(new_log[discarded_count:], start=discarded_count + 1):
        is_recognizable = entry["command"] and old_log.count(entry) == 1
        if not is_recognizable or entry in (entry_at(old_log, index), entry_at(leaders_log, index)):
            continue

        command = command_in_words(entry["command"])
        old_index = old_log.index(entry) + 1
        text = f"{node}'s entry {command} has moved from index {old_index} to index {index}"
        if step.cause == "boot":
            text += " in a restart"
        hint = f"The first entry of `log` must be the one with index {discarded_count + 1}"
        # The log's picture should show the entry where it is now.
        origin = [
            replace(fact, key=index - 1 - discarded_count)
            for fact in cite_entry(past, node, old_index, at=past.steps(node)[-2])
        ]
        outcome = f"has {command} at index {index}, while `discarded` is {discarded_count}"
        return _wrong_log(past, step, text, Cause("moved", hint, origin), outcome)
    return None


def _wrong_suffix(past: Past, step: Step, leaders_log: list[Any]) -> Violation | None:
    """Check that the entries after a snapshot are kept, unless they conflict with it."""
    node = step.node
    discarded_count = step.after["discarded"]
    old_log = whole_log(past, step.before)
    new_log = whole_log(past, step.after)

    if step.cause == "boot":
        index = step.after["commit_index"]
        if new_log[:index] == leaders_log[:index]:
            return None
        text = f"{node} restarted with commit index {index}, but its log does not reach that index"
        return _wrong_log(past, step, text, Cause("log-behind-snapshot", _crash_hint(past, step)))

    # The index of the first entry that the server may have dropped.
    first_dropped_index = len(new_log) + 1
    if (
        first_dropped_index <= len(old_log)
        and old_log[:first_dropped_index] == leaders_log[:first_dropped_index]
    ):
        text = (
            f"{node} dropped {describe_entry(old_log, first_dropped_index)}, "
            f"although its snapshot ends at index {discarded_count}"
        )
        hint = "Keep the entries after a snapshot: a leader may rely on them"
        origin = cite_entry(past, node, first_dropped_index)
        outcome = f"drops its entry {first_dropped_index} too"
        return _wrong_log(past, step, text, Cause("drops-suffix", hint, origin), outcome)

    has_conflict = entry_at(old_log, discarded_count) != entry_at(leaders_log, discarded_count)
    suffix = new_log[discarded_count:]
    kept_suffix = suffix and suffix == old_log[discarded_count:]
    suffix_is_wrong = suffix != leaders_log[discarded_count : len(old_log)]
    if _received_snapshot(step) and has_conflict and kept_suffix and suffix_is_wrong:
        text = (
            f"{node} installed a snapshot that conflicts with its entry at index "
            f"{discarded_count}, but kept the entries after it"
        )
        hint = (
            "Keep the rest of the log only if it contains the snapshot's last entry, "
            "with the same term"
        )
        origin = cite_entry(past, node, discarded_count)
        return _wrong_log(past, step, text, Cause("keeps-conflict", hint, origin))
    return None


def _crash_hint(past: Past, boot: Step) -> str:
    """Point out a crash in the middle of a step that wrote to the disk, if there was one."""
    earlier_steps = [step for step in past.steps(boot.node) if step.seq < boot.first]
    if not (earlier_steps and earlier_steps[-1].interrupted and earlier_steps[-1].written):
        return ""
    keys = ", ".join(map(repr, earlier_steps[-1].written))
    return f"It crashed in the middle of a step, in which it had written only {keys} to its disk"


true_positions = Rule(
    "Indexes and terms",
    "The indexes and terms in a message are those of its sender's log, including discarded "
    "entries.",
)


class Misstatement(NamedTuple):
    """What a message wrongly says about its sender's log."""

    text: str  # continues a sentence whose subject is the message
    diagnosis: str
    hint: str


def _misstatement(past: Past, message: Envelope, state: Fields) -> Misstatement | None:
    """Return what is wrong with a message, assuming that its sender was in this state."""
    log = whole_log(past, state)
    discarded_count = state["discarded"] or 0
    is_append = message.kind == "AppendEntries"
    index = message["previous_index" if is_append else "last_index"]
    term = message["previous_term" if is_append else "last_term"]
    entries = message["entries"] or []

    if message.kind == "RequestVote" and index != len(log):
        text = f"says that its log ends at index {index}, but it ends at index {len(log)}"
        hint = ""
        if discarded_count and index == len(log) - discarded_count:
            hint = f"That index leaves out the {count_of(discarded_count, 'discarded entry')}"
        return Misstatement(text, "wrong-index", hint)
    if type(index) is not int or not 0 <= index <= len(log):
        return None
    if is_append and index < discarded_count and not entries:
        return None  # a heartbeat about a discarded index can only be refused, so it does no harm

    true_term = last_term(log[:index])
    entries_differ = entries != log[index : index + len(entries)]
    if entries and index < discarded_count and (entries_differ or term != true_term):
        text = f"claims to hold the entries after index {index}, which are gone"
        hint = (
            f"It has discarded the entries up to index {discarded_count}. "
            "A follower that needs one of them must get the snapshot"
        )
        return Misstatement(text, "discarded-entries", hint)
    if entries_differ:
        text = f"holds entries that differ from those after index {index}"
        hint = ""
        if discarded_count and entries == state["log"][index : index + len(entries)]:
            hint = f"They are at that position in the list, but {discarded_count} are discarded"
        return Misstatement(text, "wrong-entries", hint)
    if term != true_term:
        text = f"says that the entry at index {index} has term {term}, but it has term {true_term}"
        hint = ""
        if message.kind == "InstallSnapshot" or 0 < index <= discarded_count:
            hint = "Does a snapshot keep the term of the last entry that it replaces?"
        return Misstatement(text, "wrong-term", hint)
    return None


def _describe_position(message: Envelope) -> str:
    """Say which place in its sender's log a message is about."""
    sending = f"{message.sender} sends {message.receiver} {message.written_name}"
    if message.kind == "AppendEntries":
        return f"{sending} with the previous index {message['previous_index']}"
    return f"{sending} with the last index {message['last_index']} of term {message['last_term']}"


def _cite_rejection(step: Step) -> list[Evidence]:
    """Cite the follower's rejection that a leader handles in this step, if it handles one."""
    reply = step.message
    if reply is None or reply.kind != "Appended" or reply["success"]:
        return []
    text = f"{reply.sender} asks for the entries after index {reply['index']}"
    return [cite(reply.original or reply, text)]


@true_positions.on_send("RequestVote", "AppendEntries", "InstallSnapshot")
def _misstates_log(past: Past, message: Envelope) -> Violation | None:
    step = message.step
    if step is None or step.interrupted:
        return None
    misstatement = _misstatement(past, message, step.after)
    if misstatement is None:
        return None
    # The step may have sent the message first, and changed its log afterwards.
    if step.cause != "boot" and step.changed and not _misstatement(past, message, step.before):
        return None
    text = f"{message.sender}'s {message.written_name} to {message.receiver} {misstatement.text}"
    evidence = [
        cite(message, _describe_position(message), attribute="log"),
        *_cite_rejection(step),
        *_cite_compaction(past, step.node, step.seq),
    ]
    if step.after["discarded"]:
        fact = (
            f"{step.node} has discarded {count_of(step.after['discarded'], 'entry')} from here on"
        )
        latest = past.cite(step.node, "discarded", fact)
        if latest.seq != evidence[-1].seq:  # It has restarted since its last compaction.
            evidence.append(latest)
    cause = Cause(misstatement.diagnosis, misstatement.hint)
    return cause.violation(text, [message.sender, message.receiver], evidence)


applies_once = Rule(
    "State Machine Safety",
    "A server's state is the result of all commands up to some committed index, each once.",
)


def _last_applied(state: Fields) -> int:
    """Return the index of the last command in a server's chat, or 0 if it is empty."""
    return state["applied"][-1][0] if state["applied"] else 0


@applies_once.on_change("applied", "count", "discarded")
def _wrong_last_applied(past: Past, step: Step) -> Violation | None:
    node = step.node
    index = _last_applied(step.after)
    old_index = _last_applied(step.before)
    commit_index = step.after["commit_index"]
    if not _may_load_snapshot(step) and index > max(commit_index, old_index):
        text = f"{node} applied index {index}, but its commit index is {commit_index}"
        hint = "An entry that is not committed may still be overwritten"
        return _wrong_state(past, step, text, Cause("uncommitted", hint))
    if step.cause != "boot" and index < old_index:
        text = f"{node} had applied index {old_index}, but went back to index {index}"
        if _received_snapshot(step):
            return _wrong_state(past, step, text, Cause("old-snapshot", LATE_SNAPSHOT_HINT))
        return _wrong_state(past, step, text, Cause("went-back"))
    return _wrong_chat(past, step)


def _wrong_state(past: Past, step: Step, text: str, cause: Cause) -> Violation:
    """Return the violation for a step that has left a server with the wrong chat."""
    outcome = (
        f"then counts {count_of(step.after['count'], 'message')} up to index "
        f"{_last_applied(step.after)}"
    )
    evidence = [cite_change(step, "count", outcome), *_cite_snapshot_origin(past, step)]
    return cause.violation(text, [step.node], evidence)


def _wrong_chat(past: Past, step: Step) -> Violation | None:
    """Compare a server's chat with the commands that it has applied or discarded."""
    node = step.node
    log = whole_log(past, step.after)
    last_applied = _last_applied(step.after)
    discarded_count = step.after["discarded"]
    command_count = step.after["count"]
    expected = [
        [index, entry["command"]]
        for index, entry in enumerate(log[: max(last_applied, discarded_count)], start=1)
        if entry["command"] is not None
    ]
    shows_last_commands = hash_key(step.after["applied"]) == hash_key(expected[-CHAT_LENGTH:])
    if shows_last_commands and command_count == len(expected):
        return None

    if expected and last_applied < expected[-1][0]:
        text = (
            f"{node} has discarded its log up to index {discarded_count}, "
            f"but its chat ends at index {last_applied}"
        )
    elif command_count != len(expected):
        text = (
            f"{node} counts {count_of(command_count, 'message')} up to index {last_applied}, but "
            f"there are {len(expected)}"
        )
    else:
        text = (
            f"{node}'s chat does not show the last {CHAT_LENGTH} commands up to index "
            f"{last_applied}"
        )
    return _wrong_state(past, step, text, _why_wrong_chat(past, step, log))


def _why_wrong_chat(past: Past, step: Step, log: list[Any]) -> Cause:
    """Explain why a step has left a server with the wrong chat."""
    if step.cause == "boot":
        return Cause("after-restart", _crash_hint(past, step))
    if _received_snapshot(step):
        return Cause("after-install")

    added_pairs = [pair for pair in step.after["applied"] if pair not in step.before["applied"]]
    wrong_indexes = [
        index
        for index, command in added_pairs
        if not 0 < index <= len(log) or log[index - 1]["command"] != command
    ]
    if any(0 < index <= step.after["discarded"] for index in wrong_indexes):
        hint = "It applied an index that was discarded"
        return Cause("discarded-too-early", hint)
    if wrong_indexes:
        hint = "Its log has a different command at that index"
        return Cause("wrong-place", hint)

    # If the whole chat is new, more commands may have been applied than it shows.
    count_increase = step.after["count"] - step.before["count"]
    if len(added_pairs) < CHAT_LENGTH and count_increase > len(added_pairs):
        hint = "It reapplied commands"
        if step.after["discarded"]:
            hint += ". With which entry does it continue after a snapshot?"
        return Cause("twice", hint)
    return Cause("wrong-state")


short_log = Rule(
    "Log limit", f"A server keeps at most {LOG_LIMIT} applied entries in its log.", "limit"
)


@short_log.on_change("applied")
def _log_too_long(past: Past, step: Step) -> Violation | None:
    last_applied = _last_applied(step.after)
    applied_in_log = _applied_in_log(step.after)
    if applied_in_log <= LOG_LIMIT:
        return None
    text = (
        f"{step.node} has applied its log up to index {last_applied}, "
        f"but still holds the last {applied_in_log} of those entries"
    )
    evidence = [
        cite(step, f"{step.node} applies index {last_applied}", attribute="log"),
        cite(step, f"Its log then begins at index {step.after['discarded'] + 1}"),
        *_cite_compaction(past, step.node, step.seq),
    ]
    history = [
        (own.time, _applied_in_log(own.after))
        for own in past.steps(step.node)
        if "applied" in own.changed or "discarded" in own.changed
    ]
    amount = Amount.of_history(history, LOG_LIMIT, "applied entries")
    return Violation(text, [step.node], diagnosis="too-long", evidence=evidence, amount=amount)


def _applied_in_log(state: Fields) -> int:
    """Return how many of the entries that a server has applied are still in its log."""
    discarded: int = state["discarded"]
    return max(0, _last_applied(state) - discarded)
