"""Properties of Raft log compaction (Ongaro and Ousterhout 2014, section 7): entries keep their indexes, only entries
in a snapshot are discarded, each command is applied once, storage stays bounded, and every server catches up.

Servers publish the remaining `log` and the number of entries `discarded` before it. The state machine is a chat, which
publishes its `count` of messages and the last ten as `applied`, in (index, command) pairs.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable
from functools import wraps
from itertools import pairwise
from typing import Any

from msgspec import json

from labkit import Event, Trace
from labkit.check import ClusterState, Violation, events, events_with_state, read_once, show
from labkit.protocols.raft.invariants import DISTURBANCES

from ..raft_log import rules
from ..raft_log.rules import Answer, Step, steps, term_of

# --- the compacted log
NUMBERS = {
    "discarded": "how many entries came before those in the log",
    "count": "how many messages the chat has seen",
}
LATE = "A snapshot may come late. A server that has more already has no use for it"
IN_PLACE = "Every entry keeps its index"


def last_index(state: dict[str, Any]) -> int:
    """How far a server's log reaches, what is discarded included."""
    return state.get("discarded", 0) + len(state.get("log", ()))


def entry_at(state: dict[str, Any], index: int) -> Any:
    """A server's entry at an index, if it is still there."""
    place = index - state.get("discarded", 0) - 1
    return state["log"][place] if 0 <= place < len(state.get("log", ())) else None


def named(entry: Any, index: int) -> str:
    """An entry, as "“milk” (index 3)"."""
    command = entry and entry["command"]
    return f"index {index}" if command is None else f"{show(command)} (index {index})"


@read_once
def committed(trace: Trace) -> list[Any]:
    """All entries that were ever committed; the first has index 1."""
    found: list[Any] = [None]
    for step in steps(trace):
        while len(found) <= step.now["commit_index"]:
            entry = entry_at(step.now, len(found)) or entry_at(step.before, len(found))
            if entry is None:
                break
            found.append(entry)
    return found


@read_once
def shows_its_log(trace: Trace) -> Violation | None:
    """A server shows what the checks look at."""
    if violation := rules.shows_its_state(trace):
        return violation
    for step in steps(trace):
        node = str(step.event.node)
        for name, meaning in NUMBERS.items():
            value = step.now.get(name)
            if not isinstance(value, int) or isinstance(value, bool) or value < 0:
                what = f"{node}'s {name} is {value!r}" if name in step.now else f"{node} has no {name}"
                hint = f"`{name}` says {meaning}. At first, that's 0"
                return Violation.at(step.event, "Servers show their state", what, node, hint=hint)
    return None


def if_shown(rule: Callable[[Trace], Violation | None]) -> Callable[[Trace], Violation | None]:
    """A rule that reads the servers' logs, for runs in which all of them have one."""

    @wraps(rule)
    def asked(trace: Trace) -> Violation | None:
        return None if shows_its_log(trace) else rule(trace)

    return asked


def no_errors(trace: Trace) -> Violation | None:
    """No server raises an error. When a log has just become shorter, there is a usual reason."""
    known: set[str] = set()
    restarting: set[str] = set()
    late: set[str] = set()  # servers that are looking at a snapshot older than their own
    for event, moment in events_with_state(trace, "start", "state", "error", "deliver", "timer"):
        node = str(event.node)
        if event.kind in ("deliver", "timer"):
            late.discard(node)
            if event.kind == "deliver" and event.data.get("$") == "InstallSnapshot":
                discarded = moment.state[node].get("discarded")
                if isinstance(discarded, int) and event.data["last_index"] < discarded:
                    late.add(node)
        elif event.kind == "start":
            restarting |= known & {node}
            known.add(node)
        elif event.kind == "state":
            restarting.discard(node)
        else:
            said, hint = event.data["error"], ""
            if node in restarting:
                hint = (
                    "It was restarting. The crash may have come between two writes. What does it find on its disk then?"
                )
            elif node in late:
                hint = f"It was sent a snapshot that is older than its own. {LATE}"
            elif "IndexError" in said:
                hint = (
                    "Do you look for an entry that is discarded, or in the wrong place? The first one that is left has "
                    "index `discarded + 1`, and place 0 in the list"
                )
            return Violation.at(event, "No errors", f"{node} raised {said} ({event.data['where']})", node, hint=hint)
    return None


def stays_in_place(trace: Trace) -> Violation | None:
    """What has an index keeps it, however much is discarded before it."""
    places: dict[str, int] = {}
    for step in steps(trace):
        went_back = not step.booted and step.now["discarded"] < step.before.get("discarded", 0)
        if went_back or not {"log", "discarded"} & set(step.event.data):
            continue
        for index, entry in enumerate(step.now["log"], step.now["discarded"] + 1):
            if entry["command"] is not None and places.setdefault(str(entry["command"]), index) != index:
                return _misplaced(step, entry["command"], index, places[str(entry["command"])])
    return None


def _misplaced(step: Step, command: Any, index: int, right: int) -> Violation:
    node, discarded = str(step.event.node), step.now["discarded"]
    what = (
        f"{node} has discarded {discarded} entries and the next one in its log is {show(command)}, so that has index "
        f"{index} now. It had index {right}"
    )
    hint = f"`discarded` and `log` belong together: the first entry in the list has index {discarded + 1}"
    if index > discarded + 1:
        what = f"{node} has {show(command)} at index {index} ({discarded} are discarded). It had index {right}"
    if step.booted:
        hint = "After a restart, how does the server know with which index the log on its disk begins?"
    elif discarded == step.before.get("discarded", 0) and step.entries is not None:
        hint = f"{hint}. Where in the list do the entries of this message belong?"
    return Violation.at(step.event, IN_PLACE, what, node, hint=hint)


def drops_only_the_beginning(trace: Trace) -> Violation | None:
    """A server discards what is applied, and keeps what follows (section 7: "it removes only the prefix of its log that
    the snapshot replaces")."""
    for step in steps(trace):
        old, new, node = step.before, step.now, str(step.event.node)
        if step.booted or not {"log", "discarded"} & set(step.event.data):
            continue
        snapshot = _snapshot(step)
        if new["discarded"] < old.get("discarded", 0):
            what = f"{node} had discarded its log up to index {old['discarded']}, and went back to {new['discarded']}"
            return Violation.at(step.event, "Only the beginning is discarded", what, node, hint=LATE)
        grew = new["discarded"] > old.get("discarded", 0)
        if grew and new["discarded"] > new["commit_index"] and snapshot is None:
            what = f"{node} discarded its log up to index {new['discarded']}, and only {new['commit_index']} are final"
            hint = "A snapshot holds what was applied, and nothing else may be discarded"
            return Violation.at(step.event, "Only the beginning is discarded", what, node, hint=hint)
        gone = max(last_index(new), new["discarded"]) + 1
        if gone <= last_index(old) and not _replaced(step, snapshot):
            what = f"{node} dropped {named(entry_at(old, gone), gone)}, which is in no snapshot"
            hint = (
                f"The snapshot goes up to index {new['discarded']}. It replaces the entries up to there. What "
                "follows is still needed: others may count on it"
            )
            return Violation.at(step.event, "Only the beginning is discarded", what, node, hint=hint)
    return None


def _snapshot(step: Step) -> dict[str, Any] | None:
    """The InstallSnapshot that a server reacted to."""
    message = step.message
    return message.data if message is not None and message.data.get("$") == "InstallSnapshot" else None


def _replaced(step: Step, snapshot: dict[str, Any] | None) -> bool:
    """Whether the message says that the server has a wrong entry, so that what follows it has to go."""
    old = step.before
    if snapshot is not None:
        mine = entry_at(old, snapshot["last_index"])
        return mine is not None and mine["term"] != snapshot["last_term"]
    told = step.entries or {"entries": (), "previous_index": 0}
    pairs = [(entry_at(old, index), one) for index, one in enumerate(told["entries"], told["previous_index"] + 1)]
    return any(mine is not None and mine["term"] != rules.term_of(one) for mine, one in pairs)


def remembers_its_log(trace: Trace) -> Violation | None:
    """What a server has told others that it has is still there after a restart, in the log or in a snapshot."""
    sure: dict[str, int] = {}
    said = events(trace, "send")
    answer = next(said, None)
    for step in steps(trace):
        node = str(step.event.node)
        while answer is not None and answer.seq < step.event.seq:
            if answer.data.get("$") == "Appended" and answer.data["success"]:
                sure[str(answer.node)] = max(answer.data["index"], sure.get(str(answer.node), 0))
            answer = next(said, None)
        reach = min(sure.get(node, 0), last_index(step.before))
        if step.booted and last_index(step.now) < reach:
            what = (
                f"{node} had everything up to index {reach}, and told the leader so. It restarted, and its log ends "
                f"with {last_index(step.now)}"
            )
            hint = "Both must be on the disk: the snapshot, and the log that follows it"
            return Violation.at(step.event, "Logs survive a crash", what, node, hint=hint)
    return None


# --- indexes and terms in messages
OFTEN = 10  # snapshots for followers that have confirmed more
NAME = "Indexes count from the first command ever"
STILL_COUNTS = "The last entry that was discarded still counts: keep its index and its term with the snapshot"


@read_once
def _sent(trace: Trace) -> dict[str, list[Answer]]:
    """All messages by class, each with what its sender last heard from there, and what all showed after that step."""
    shown: dict[str, dict[str, Any]] = {}
    heard: dict[tuple[str | None, str | None], Event] = {}
    waiting: list[tuple[Event, Event | None]] = []
    found: dict[str, list[Answer]] = defaultdict(list)
    for event in events(trace, "deliver", "timer", "send", "state", "crash"):
        if event.kind == "send":
            waiting.append((event, heard.get((event.node, event.peer))))
            continue
        if event.kind == "state":
            shown = {**shown, str(event.node): {**shown.get(str(event.node), {}), **event.data}}
        elif event.kind == "deliver":
            heard[event.node, event.peer] = event
        for sent, asked in waiting if event.kind != "crash" else ():  # a crash leaves no time to show anything
            found[str(sent.data.get("$"))].append(Answer(sent, asked, shown))
        waiting = []
    return found


def _term(trace: Trace, state: dict[str, Any], index: int) -> Any:
    """The term of an entry, also of a discarded one; None if nobody can tell."""
    entry = entry_at(state, index)
    if entry is None and 0 < index <= state.get("discarded", 0) and index < len(committed(trace)):
        entry = committed(trace)[index]
    return 0 if index == 0 else entry and entry["term"]


def promises_the_right_index(trace: Trace) -> Violation | None:
    """A leader that takes a command says which index it has, counted from the first one ever."""
    for answer, asked, shown in _sent(trace)["Proposed"]:
        node, index, command = str(answer.node), answer.data["index"], asked and asked.data.get("command")
        if index is None or command is None:
            continue
        log, discarded = shown[node]["log"], shown[node]["discarded"]
        right = next((place for place, one in enumerate(log, discarded + 1) if one["command"] == command), index)
        if index != right:
            what = f"{node} said that {show(command)} will have index {index}, and it has index {right}"
            hint = f"{discarded} entries are discarded. They still count"
            return Violation.at(answer, NAME, what, node, hint=hint)
    return None


def candidates_tell_the_truth(trace: Trace) -> Violation | None:
    """A candidate says how far its log reaches, also if all of it is discarded."""
    for asked, _, shown in _sent(trace)["RequestVote"]:
        node, state, said = str(asked.node), shown[str(asked.node)], asked.data
        last = last_index(state)
        term, what = _term(trace, state, last), ""
        if said["last_index"] != last:
            what, hint = (
                f"ends with index {said['last_index']}. It ends with index {last}",
                "Discarded entries count, too",
            )
        elif term is not None and said["last_term"] != term:
            what = f"ends with an entry of term {said['last_term']}. Index {last} is of term {term}"
            hint = STILL_COUNTS
        if what:
            what = f"{node} stands for election, and says that its log {what}"
            return Violation.at(asked, NAME, what, node, hint=hint)
    return None


def votes_for_complete_logs(trace: Trace) -> Violation | None:
    """A voter compares the candidate's log with all that it has had, not only with what is left (section 5.4.1)."""
    for vote, asked, shown in _sent(trace)["Vote"]:
        if not vote.data["granted"] or asked is None or asked.data["$"] != "RequestVote":
            continue
        node, candidate, state = str(vote.node), str(vote.peer), shown[str(vote.node)]
        last = last_index(state)
        term = _term(trace, state, last)
        if term is not None and (asked.data["last_term"], asked.data["last_index"]) < (term, last):
            what = (
                f"{node} voted for {candidate}, whose log ends with index {asked.data['last_index']} of term "
                f"{asked.data['last_term']}. Its own ends with index {last} of term {term}"
            )
            hint = (
                f"{state['discarded']} entries of {node}'s log are discarded. They still count, and so does their term"
            )
            return Violation.at(vote, "Votes for complete logs", what, node, candidate, hint=hint)
    return None


def leaders_send_what_they_have(trace: Trace) -> Violation | None:
    """A leader's message names the entry before the new ones rightly, and puts each entry where it belongs."""
    for sent, _, shown in _sent(trace)["AppendEntries"]:
        node, follower, state, message = str(sent.node), str(sent.peer), shown[str(sent.node)], sent.data
        previous = message["previous_index"]
        for index, entry in enumerate(message["entries"], previous + 1):
            right = entry_at(state, index) or next(iter(committed(trace)[index : index + 1]), None)
            if right is not None and (right["term"], right["command"]) != (term_of(entry), _command(entry)):
                return _wrongly_placed(sent, state, index, right, _command(entry))
        term = _term(trace, state, previous)
        if term is not None and message["previous_term"] != term:
            what = (
                f"{node} told {follower} that index {previous} is of term {message['previous_term']}. It is of term "
                f"{term}"
            )
            return Violation.at(sent, NAME, what, node, follower, hint=STILL_COUNTS)
    return None


def _command(entry: Any) -> Any:
    return entry.get("command") if isinstance(entry, dict) else entry.command


def _wrongly_placed(sent: Event, state: dict[str, Any], index: int, right: Any, command: Any) -> Violation:
    node, follower, discarded = str(sent.node), str(sent.peer), state["discarded"]
    said = "an entry without a command" if command is None else show(command)
    what = f"{node} sent {follower} {said} as index {index}. What belongs there is {named(right, index)}"
    hint = f"{discarded} entries are discarded, so index {index} is not at place {index - 1} in the list"
    if index <= discarded:
        what = f"{what}, and {node} has discarded that"
        hint = "If the next entry that a follower needs is discarded, no entry can help it. Send the snapshot"
    return Violation.at(sent, NAME, what, node, follower, hint=hint)


def followers_confirm_what_they_have(trace: Trace) -> Violation | None:
    """A follower confirms no more than it has."""
    for answer, asked, shown in _sent(trace)["Appended"]:
        node, index, last = str(answer.node), answer.data["index"], last_index(shown[str(answer.node)])
        if answer.data["success"] and index > last:
            what = f"{node} told {answer.peer} that it has everything up to index {index}, and its log ends with {last}"
            hint = "The leader counts on it. Has the log lost more than its beginning, when it was made shorter?"
            if asked is not None and asked.data["$"] == "InstallSnapshot":
                hint = "The leader counts on it. First take over the snapshot, and then confirm it"
            return Violation.at(answer, "Followers confirm what they have", what, node, str(answer.peer), hint=hint)
    return None


def snapshots_are_needed(trace: Trace) -> Violation | None:
    """A leader sends a snapshot only if it has discarded the next entry that the follower needs."""
    confirmed: dict[tuple[str, str], tuple[int, int]] = {}  # leader and follower: in which term, and up to which index
    needless = 0  # an answer may come late, so that one or two of them say nothing
    for event in events(trace, "deliver", "send"):
        message, pair = event.data, (str(event.node), str(event.peer))
        if event.kind == "deliver" and message.get("$") == "Appended" and message["success"]:
            confirmed[pair] = max(confirmed.get(pair, (0, 0)), (message["term"], message["index"]))
        elif event.kind == "send" and message.get("$") == "InstallSnapshot":
            term, index = confirmed.get(pair, (0, 0))
            needless += term == message["term"] and index >= message["last_index"]
            if needless > OFTEN:
                leader, follower = pair
                what = (
                    f"{follower} told {leader} that it has everything up to index {index}, and {leader} sent it the "
                    f"snapshot up to {message['last_index']}. That's the {needless}th that nobody needed"
                )
                hint = (
                    f"Go on with the entry that {follower} needs next. A snapshot is for those who are too far behind"
                )
                return Violation.at(event, "Snapshots are for those who need them", what, leader, follower, hint=hint)
    return None


# --- the state machine
SHOWN = 10  # messages of the chat
APPLIED_ONCE = "Every command is applied once"


def applies_once(trace: Trace) -> Violation | None:
    """A server's state is what all commands up to some index have led to, each of them once."""
    final = [
        [index, one["command"]] for index, one in enumerate(committed(trace)) if one and one["command"] is not None
    ]
    for step in steps(trace):
        applied = step.now["applied"]
        if not {"applied", "count", "discarded"} & set(step.event.data):
            continue
        last = applied[-1][0] if applied else 0
        right = [one for one in final if one[0] <= last]
        missing = [one for one in final if last < one[0] <= step.now["discarded"]]
        if applied != right[-SHOWN:] or step.now["count"] != len(right) or missing:
            what, hint = _cause(step, final, missing)
            return Violation.at(step.event, APPLIED_ONCE, what, str(step.event.node), hint=hint)
    return None


def _cause(step: Step, final: list[Any], missing: list[Any]) -> tuple[str, str]:
    """What went wrong with a server's state, and what to do about it."""
    node, now, before = str(step.event.node), step.now, step.before.get("applied", [])
    applied, discarded = now["applied"], now["discarded"]
    state = f"ends with {_said(applied[-1])}" if applied else "is empty"
    right = [one for one in final if not applied or one[0] <= applied[-1][0]]
    if applied == right[-SHOWN:] and not missing:
        times = "Some were applied twice" if now["count"] > len(right) else "Some were left out"
        hint = (
            "After a snapshot, the next command to apply is the one behind it. Where does the log on the disk begin, "
            "if the server crashed before that was made shorter?"
        )
        if step.message is not None and step.message.data.get("$") == "InstallSnapshot":
            hint = "The number of messages belongs to the state, too: does `restore` take it from the snapshot?"
        what = (
            f"{node} has counted {now['count']} messages up to {_said(applied[-1])}. There were {len(right)}. {times}"
        )
        return what, hint
    if step.booted:
        return (
            f"{node} has restarted. Its log is discarded up to index {discarded}, and the chat {state}",
            "The commands are gone, so the state that they have led to must be on the disk before they are discarded. "
            "After a restart, hand it to `restore`",
        )
    if step.message is not None and step.message.data.get("$") == "InstallSnapshot":
        index, leader = step.message.data["last_index"], step.message.peer
        if before and (not applied or applied[-1][0] < before[-1][0]):
            return (
                f"{node} had applied everything up to {_said(before[-1])}. An old snapshot came from {leader}, and now "
                f"the chat {state}",
                "A snapshot may come late. A server that has applied more already has no use for it",
            )
        return (
            f"{node} took {leader}'s snapshot, which goes up to index {index}, and the chat {state}",
            "Whoever takes over a snapshot goes on from its state: hand it to `restore`",
        )
    for (index, _), (following, command) in pairwise(applied):
        if following <= index:
            return (
                f"{node} applied {_said([following, command])} again, after index {index}",
                "What a snapshot holds is done. The next command to apply is the one behind it",
            )
    return _unlike(step, final, missing, state)


def _unlike(step: Step, final: list[Any], missing: list[Any], state: str) -> tuple[str, str]:
    """The same, where the commands themselves are the wrong ones."""
    node, applied = str(step.event.node), step.now["applied"]
    if missing:
        return (
            f"{node} has discarded its log up to index {step.now['discarded']}, and the chat {state}",
            f"{_said(missing[0])} isn't applied yet, so no snapshot holds it. Discard only what is applied",
        )
    if len(applied) > SHOWN:
        return f"{node}'s chat shows {len(applied)} messages", "It shows the last ten. Who needs the others?"
    wrong = next((one for one in applied if one not in final), None)
    if wrong is not None:
        there = next((one for one in final if one[0] == wrong[0]), None)
        if wrong[0] <= step.now["discarded"]:
            return (
                f"{node} applied {_said(wrong)}, and what belongs there is discarded already",
                "`compact(index, state)` discards the log up to this index. The state must hold all commands up to it",
            )
        other = f", where others have {show(there[1])}" if there else ", which is not committed"
        return (
            f"{node} applied {_said(wrong)}{other}",
            f"Is it looking in the right place? Its log has {step.now['discarded']} entries less than there were",
        )
    skipped = next((one for one in final if applied[0][0] < one[0] < applied[-1][0] and one not in applied), None)
    if skipped is not None:
        return (
            f"{node} applied {_said(applied[-1])}, and never {_said(skipped)}",
            "Commands are applied in their order. What is no longer in the log has to come in a snapshot",
        )
    return (
        f"{node}'s chat shows only {len(applied)} messages, and there were more",
        "It shows the last ten, before and after a snapshot",
    )


def _said(one: Any) -> str:
    return f"{show(one[1])} (index {one[0]})"


# --- bounded storage and liveness
SOON = 1.0  # seconds of calm in which everybody applies what a leader has accepted
MOST = 40  # entries that are applied, and still in the log
ON_DISK = MOST + 2 * SHOWN  # commands on a disk: those in the log, those in the chat, and some on their way


def stays_small(trace: Trace) -> Violation | None:
    """What a server keeps doesn't grow with the number of commands."""
    disks: dict[str, dict[str, Any]] = defaultdict(dict)
    up: dict[str, bool] = {}
    for event in events(trace, "disk", "start", "crash"):
        if event.kind == "disk":
            disks[str(event.node)] |= event.data
        else:
            up[str(event.node)] = event.kind == "start"
    for step in steps(trace):
        done = step.now["applied"][-1][0] if step.now["applied"] else 0
        if done > step.now["discarded"] + MOST:
            node, left = str(step.event.node), done - step.now["discarded"]
            what = f"{node} has applied its log up to index {done}, and still keeps the last {left} of these entries"
            hint = "When the log has grown long, call `compact` with the state that the commands have led to"
            return Violation.at(step.event, "The log stays small", what, node, hint=hint)
    final = {entry["command"] for entry in committed(trace) if entry}
    for node in filter(up.get, disks):  # a server that crashed may have been about to tidy up
        disk = disks[node]
        kept = {name: final & set(re.findall(r"x\d+", json.encode(value).decode())) for name, value in disk.items()}
        if (commands := len(set().union(*kept.values()))) > ON_DISK:
            largest = max(kept, key=lambda name: len(kept[name]))
            what = f"{node} still has {commands} old commands on its disk, most of them in {largest!r}"
            hint = "Who needs them? What counts is what they have led to"
            return Violation.at_end(trace, "The log stays small", what, node, hint=hint)
    return None


def snapshots_sent(trace: Trace) -> float:
    """How often one server sent another a whole state."""
    return sum(event.data.get("$") == "InstallSnapshot" for event in events(trace, "send"))


def everybody_gets_on(trace: Trace) -> Violation | None:
    """Progress: when a leader has accepted a command and nothing disturbs it, all who can hear it apply the command."""
    moment, since = ClusterState(), 0.0
    waiting: dict[tuple[str, int, int], Event] = {}  # leader, term and index: when it accepted a command
    for event in events(trace, "send", "state", *DISTURBANCES):
        while waiting and event.time > max(since, next(iter(waiting.values())).time) + SOON:
            leader, term, index = next(iter(waiting))
            accepted, state = waiting.pop((leader, term, index)), moment.state.get(leader, {})
            leads = moment.clean and (state.get("role"), state.get("term")) == ("leader", term)
            if leads and (late := _late(moment, trace, leader, index)):
                what = f"{leader} accepted a command at {accepted.time:.2f} s. {late[1]}"
                return Violation.at(moment, "Everybody gets on", what, late[0], leader, hint=late[2])
        if event.kind != "send":
            moment.apply(event)
            since = event.time if event.kind != "state" else since
        elif event.data.get("$") == "Proposed" and event.data["index"] is not None:
            node = str(event.node)
            waiting[node, moment.state[node].get("term", 0), event.data["index"]] = event
    return None


def _late(moment: ClusterState, trace: Trace, leader: str, index: int) -> tuple[str, str, str] | None:
    """Which server hasn't applied an entry that the leader has had for long, what it lacks, and a hint."""
    majority = moment.majority(trace.nodes)
    if leader not in majority:
        return None
    ahead = moment.state[leader]
    entry = named(entry_at(ahead, index), index)
    for node in sorted(majority, key=lambda id: (last_index(moment.state[id]) >= index, id != leader)):
        state = moment.state[node]
        last, done = last_index(state), state["applied"][-1][0] if state["applied"] else 0
        if max(done, state["discarded"]) >= index:
            continue
        what, hint = f"{node} knows that {entry} is final, and hasn't applied it", "Is it looking in the right place?"
        if last < ahead["discarded"]:
            what = f"{node}'s log ends with index {last}, and {leader} has discarded all up to {ahead['discarded']}"
            hint = _unhelped(trace, leader, node)
        elif last < index:
            what = f"{node}'s log still ends with index {last}, and {leader}'s with {last_index(ahead)}"
            hint = _refused(trace, leader, node)
        elif state["commit_index"] < index:
            what = f"{node} has {entry}, and takes its log for final only up to index {state['commit_index']}"
            hint = "The commit index, too, counts from the first command ever"
        return node, what, hint
    return None


def _unhelped(trace: Trace, leader: str, node: str) -> str:
    """Why a follower may lack entries that are discarded."""
    sent = [event for event in _sent_to(trace, leader, node) if event.data["$"] == "InstallSnapshot"]
    if sent:
        return f"{leader} sent a snapshot at {sent[-1].time:.2f} s. Did it arrive, and what did {node} do with it?"
    return f"{leader} can't send what comes between. What can it send instead?"


def _refused(trace: Trace, leader: str, node: str) -> str:
    """Why a follower may lack entries that the leader has."""
    answers = [event.data for event in _sent_to(trace, node, leader) if event.data["$"] == "Appended"]
    if answers and not answers[-1]["success"]:
        return (
            f"{node} refuses what {leader} sends. It compares the entry before the new ones, and that may be the last "
            "one that was discarded: its index and its term are still needed"
        )
    return f"What does {leader} send {node}, and from which index on?"


def _sent_to(trace: Trace, node: str, peer: str) -> list[Event]:
    return [event for event in events(trace, "send") if (event.node, event.peer) == (node, peer)]
