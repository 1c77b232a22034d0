"""The rules of Raft's log compaction (Ongaro and Ousterhout 2014, section 7 and Figure 13).

A server shows the remaining `log`, and how many entries it has `discarded` before it. `compaction`
lets the rules of the lab raft-log see whole logs, so it comes before them. The state machine is a
chat, which shows the `count` of its messages and the last ten as `applied`.
"""

from __future__ import annotations

from typing import Any

from labkit.authoring import Envelope, Fields, Finding, Past, Rule, Step

from ..raft_log.diagnose import whole_log
from ..raft_log.rules import last, named

SHOWN = 10  # messages of the chat
MOST = 40  # applied entries that may still be in the log
LATE = "A snapshot may arrive late. A server that has already applied more entries must ignore it"

compaction = Rule(
    "Compaction",
    "A snapshot replaces a committed prefix of the log. All later entries stay, at their indexes.",
)


def _installs(step: Step) -> Envelope | None:
    return step.message if step.message and step.message.kind == "InstallSnapshot" else None


@compaction.on_change("log", "discarded", "role", "commit_index")
def _compacts(past: Past, step: Step) -> Finding | None:
    node = step.node
    after = step.after
    known = past.shared.get("leader's log", [])
    discarded = after["discarded"]
    earlier = step.before["discarded"] or 0
    committed = past.memory["committed"] = max(
        past.memory.get("committed", 0), after["commit_index"]
    )
    # the snapshot may stem from a step that a crash has hidden
    if step.cause == "boot" or _installs(step):
        committed = len(known)
    if not 0 <= discarded <= min(committed, len(known)):
        text = f"{node} has discarded its log up to index {discarded}, which is not committed"
        return Finding(
            text,
            [node],
            "A snapshot covers only applied entries. Which index do you assign to it?",
            "uncommitted",
        )
    if (
        discarded < earlier
        and (snapshot := _installs(step))
        and snapshot["last_index"] == discarded
    ):
        text = (
            f"{node} had discarded its log up to index {earlier}, but went back to index "
            f"{discarded}"
        )
        return Finding(text, [node], LATE, "old-snapshot")
    if (discarded != earlier or step.cause == "boot" or _installs(step)) and (
        found := _damage(past, step, known)
    ):
        return found
    if after["role"] == "leader" and after["term"] >= past.memory.get("term", 0):
        past.memory["term"], past.shared["leader's log"] = after["term"], whole_log(past, after)
    return None


def _damage(past: Past, step: Step, known: list[Any]) -> Finding | None:
    """What a step with a snapshot has done to the entries after it.

    known: the latest leader's log.
    """
    node = step.node
    discarded = step.after["discarded"]
    old = whole_log(past, step.before)
    new = whole_log(past, step.after)
    for index, entry in enumerate(new[discarded:], discarded + 1):
        unique = entry["command"] and old.count(entry) == 1
        if unique and [entry] not in (old[index - 1 : index], known[index - 1 : index]):
            text = f"{node} has discarded {discarded} entries, so it now has {named(new, index)}"
            hint = f"The first entry of `log` has index {discarded + 1}. Does the list begin there?"
            if step.cause == "boot":
                hint = (
                    "After a restart, how does the server know at which index the log on its "
                    "disk begins?"
                )
            return Finding(
                f"{text}. That entry had index {old.index(entry) + 1}", [node], hint, "moved"
            )
    if step.cause == "boot" and new[: (index := step.after["commit_index"])] != known[:index]:
        text = f"{node} restarted with commit index {index}, but its log does not reach that index"
        hint = (
            "The crash may have come between two writes. Does the log on its disk match the "
            "snapshot on its disk?"
        )
        return Finding(text, [node], hint, "log-behind-snapshot")
    gone = len(new) + 1
    if step.cause != "boot" and gone <= len(old) and old[:gone] == known[:gone]:
        text = f"{node} dropped {named(old, gone)}, although its snapshot ends at index {discarded}"
        return Finding(
            text,
            [node],
            "Keep the entries after a snapshot: a leader may rely on them",
            "drops-suffix",
        )
    conflicts = (
        _installs(step) and old[discarded - 1 : discarded] != known[discarded - 1 : discarded]
    )
    if (
        conflicts
        and new[discarded:]
        and new[discarded:] == old[discarded:] != known[discarded : len(old)]
    ):
        text = (
            f"{node} installed a snapshot that conflicts with its entry at index {discarded}, but "
            "kept the entries after it"
        )
        hint = (
            "Keep the rest of the log only if it contains the snapshot's last entry, with the "
            "same term"
        )
        return Finding(text, [node], hint, "keeps-conflict")
    return None


true_positions = Rule(
    "Indexes and terms",
    "The indexes and terms in a message are those of its sender's log, including discarded "
    "entries.",
)


def _term_at(log: list[Any], index: Any) -> int | None:
    return None if type(index) is not int or not 0 <= index <= len(log) else last(log[:index])[0]


def _untrue(past: Past, message: Envelope, state: Fields) -> tuple[str, str, str] | None:
    """What is wrong with a message if its sender is in this state, with a diagnosis and a hint."""
    log = whole_log(past, state)
    discarded = state["discarded"] or 0
    prefix = "previous" if message.kind == "AppendEntries" else "last"
    index = message[f"{prefix}_index"]
    term = message[f"{prefix}_term"]
    entries = message["entries"] or []
    if message.kind == "RequestVote" and index != len(log):
        hint = "Do the discarded entries count?" if discarded else "Is your first index 1?"
        return (
            f"says that its log ends at index {index}, but it ends at index {len(log)}",
            "wrong-index",
            hint,
        )
    if (true := _term_at(log, index)) is None or (
        prefix == "previous" and index < discarded and not entries
    ):
        return None  # such a heartbeat can only be refused
    if (entries and entries != log[index : index + len(entries)]) or (
        term != true and index < discarded and entries
    ):
        if index < discarded:
            hint = (
                f"It has discarded the entries up to index {discarded}. "
                "A follower that needs one of them must get the snapshot"
            )
            return (
                f"claims to hold the entries after index {index}, which are gone",
                "discarded-entries",
                hint,
            )
        hint = (
            f"{discarded} entries have been discarded. Where in the list is the entry with index "
            f"{index + 1}?"
        )
        return f"holds entries that differ from those after index {index}", "wrong-entries", hint
    if term != true:
        hint = "Which entry's term does it look up?"
        if message.kind == "InstallSnapshot" or 0 < index <= discarded:
            hint = (
                "A snapshot keeps the term of the last entry that it replaces. Where does this "
                "term come from?"
            )
        return (
            f"says that the entry at index {index} has term {term}, but it has term {true}",
            "wrong-term",
            hint,
        )
    return None


@true_positions.on_send("RequestVote", "AppendEntries", "InstallSnapshot")
def _misstates(past: Past, message: Envelope) -> Finding | None:
    step = message.step
    if step is None or step.interrupted or not (found := _untrue(past, message, step.after)):
        return None
    if step.cause != "boot" and step.changed and not _untrue(past, message, step.before):
        return None
    text, diagnosis, hint = found
    text = f"{message.sender}'s {message.kind} to {message.receiver} {text}"
    return Finding(text, [message.sender, message.receiver], hint, diagnosis)


applies_once = Rule(
    "State Machine Safety",
    "A server's state is the result of all commands up to some committed index, each once.",
)


@applies_once.on_change("applied", "count", "discarded")
def _wrong_state(past: Past, step: Step) -> Finding | None:
    node = step.node
    after = step.after
    log = whole_log(past, step.after)
    applied = after["applied"]
    discarded = after["discarded"]
    end = _end(after)
    reach = max(_end(after), discarded)
    right = [
        [index, one["command"]]
        for index, one in enumerate(log[:reach], 1)
        if one["command"] is not None
    ]
    from_snapshot = step.cause == "boot" or _installs(step)
    if not from_snapshot and end > max(after["commit_index"], _end(step.before)):
        text = f"{node} applied index {end}, but its commit index is {after['commit_index']}"
        return Finding(
            text, [node], "An entry that is not committed may still be overwritten", "uncommitted"
        )
    if step.cause != "boot" and end < _end(step.before):
        text = f"{node} had applied index {_end(step.before)}, but went back to index {end}"
        found = (
            ("old-snapshot", LATE)
            if _installs(step)
            else ("went-back", "Which command follows a snapshot?")
        )
        return Finding(text, [node], found[1], found[0])
    if repr(applied) == repr(right[-SHOWN:]) and after["count"] == len(right):
        return None
    if right and end < right[-1][0]:
        text = (
            f"{node} has discarded its log up to index {discarded}, but its chat ends at index "
            f"{end}"
        )
    elif after["count"] != len(right):
        text = (
            f"{node} counts {after['count']} messages up to index {end}, but there are {len(right)}"
        )
    else:
        text = f"{node}'s chat does not show the last {SHOWN} commands up to index {end}"
    diagnosis, hint = _cause(step, log)
    return Finding(text, [node], hint, diagnosis)


def _end(state: Fields) -> int:
    return state["applied"][-1][0] if state["applied"] else 0


def _cause(step: Step, log: list[Any]) -> tuple[str, str]:
    """Why a step has left a server with the wrong state."""
    after = step.after
    if step.cause == "boot":
        return "after-restart", (
            "It has just restarted, perhaps between two writes. "
            "Is the snapshot on disk before the log is truncated, and does `restore` get it?"
        )
    if _installs(step):
        return (
            "after-install",
            "It has just received a snapshot. What does it contain, and does `restore` get all "
            "of it?",
        )
    new = [pair for pair in after["applied"] if pair not in step.before["applied"]]
    if any(
        0 < index <= after["discarded"] and log[index - 1]["command"] != command
        for index, command in new
    ):
        return (
            "discarded-too-early",
            "It applied an index that was discarded. Which index does the state cover?",
        )
    if any(
        not 0 < index <= len(log) or log[index - 1]["command"] != command for index, command in new
    ):
        return (
            "wrong-place",
            "Its log has a different command at that index. Where in the list does it look?",
        )
    if after["count"] - step.before["count"] > len(new) < SHOWN:
        return (
            "twice",
            "It reapplied commands. After a snapshot, continue with the first entry that follows "
            "it",
        )
    return (
        "wrong-state",
        "Is each command applied once, and before it is discarded? Only None means that there is "
        "no command",
    )


short_log = Rule("Log limit", f"A server keeps at most {MOST} applied entries in its log.", "cost")


@short_log.on_change("applied")
def _too_long(past: Past, step: Step) -> Finding | None:
    if (kept := _end(step.after) - step.after["discarded"]) <= MOST:
        return None
    text = (
        f"{step.node} has applied its log up to index {_end(step.after)}, but still holds the "
        f"last {kept} of those entries"
    )
    return Finding(text, [step.node], "When does it call `compact`?", "too-long")
