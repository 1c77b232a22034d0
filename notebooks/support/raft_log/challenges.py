"""The challenge of the unit "Raft: log replication": the longest log may not be the most recent."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.authoring import Action, Attempt, Challenge, Goal, Highlight, Loss, Parameter
from labkit.view.director import Element, Focus, NarratedStep, Records, join_names, plain

from .animations import caption_leader, entry_item, label_role, tag_write
from .opening import OPENING, leaders
from .whole_logs import Done, Entry, OwnTermRule, RequestVote, Vote, Write

SERVERS = ("n1", "n2", "n3")
GUESTS = ("Max", "Kim", "Rosa", "Joe", "Ali", "Eva", "Tom", "Liz")
# The picture keeps room for this many entries of each log. More would squeeze the servers together.
ENTRIES_SHOWN = 3
LATENCY = 0.02
# Long enough for the four messages of a write, and shorter than any election timeout. So a name is
# only ever saved in the term in which it was typed, and Figure 8 is left for the next task.
WRITE_TIMEOUT = 0.1
START_TIME = 0.5  # the first election is over
ELECTION_SECONDS = 1.5  # long enough for several elections


class Saved(Done):
    entry: Entry


class ByLastTerm(OwnTermRule):
    def start(self) -> None:
        super().start()
        self.overwritten: list[str] = []  # the names that the last change of the log removed
        self.was_outdated = False  # whether a voter with the new log would refuse the old one

    def store_log(self, log: list[Entry]) -> None:
        old_log = self.log
        super().store_log(log)
        self.overwritten = [entry.command for entry in old_log if entry not in log]
        self.was_outdated = not self.may_lead(old_log)

    def done(self, entry: Entry) -> Saved:
        super().done(entry)
        return Saved(entry=entry)

    def on_request_vote(self, msg: RequestVote, sender: str) -> Vote | None:
        if msg.term <= self.term or self.role == "leader" or self.may_lead(msg.log):
            return super().on_request_vote(msg, sender)
        # As in Raft, a refusal leaves the election timeout running. Otherwise a candidate that
        # cannot win would keep the other server from standing, often for many terms.
        self.term = self.disk["term"] = msg.term
        self.voted_for = self.disk["voted_for"] = None
        self.role = "follower"
        return None


class ByLength(ByLastTerm):
    def may_lead(self, log: list[Entry]) -> bool:
        return len(log) >= len(self.log)


PROGRAMS = {"length": ByLength, "last term, then length": ByLastTerm}


def wedding(compare: str) -> Cluster:
    """Three servers with empty logs, which have just elected their first leader."""
    cluster = Cluster(PROGRAMS[compare], size=len(SERVERS), seed=7, latency=LATENCY)
    cluster.run(START_TIME)
    return cluster


def _typing_at(server: str) -> Action:
    def type_name(cluster: Cluster) -> None:
        write = Write(command=GUESTS[len(cluster.history)])
        cluster.client("ann").invoke(server, write, timeout=WRITE_TIMEOUT)

    def can_type(cluster: Cluster) -> bool:
        writes = cluster.history
        is_waiting = any(write.outcome == "pending" for write in writes)
        return server in leaders(cluster) and len(writes) < len(GUESTS) and not is_waiting

    return Action(
        f"Type a name at {server}", type_name, enabled=can_type, at=server, text="Type a name"
    )


def _find_missing_entry(cluster: Cluster) -> tuple[str, Entry] | None:
    """Return a leader, and an entry that it lacks although that was saved in an earlier term."""
    saved_entries = [write.reply.entry for write in cluster.history if write.outcome == "ok"]
    for id in leaders(cluster):
        leader = cluster.nodes[id]
        for entry in saved_entries:
            if leader.term > entry.term and entry not in leader.log:
                return id, entry
    return None


def leader_lacks_saved_name(cluster: Cluster) -> str | None:
    missing = _find_missing_entry(cluster)
    if missing is None:
        return None
    id, entry = missing
    return (
        f"{id} leads term {cluster.nodes[id].term} without {entry.command}, who was saved in term "
        f"{entry.term}. A log can be long enough to win, and still be out of date."
    )


def _highlight_missing_entry(cluster: Cluster) -> list[Highlight]:
    missing = _find_missing_entry(cluster)
    assert missing is not None
    id, entry = missing
    text = entry_item({"command": entry.command, "term": entry.term}).text
    return [Highlight("ann", text), Highlight(id, text, is_lost=True)]


def _prompt(cluster: Cluster) -> str | None:
    """Describe the situation whenever the leaders change, or Ann can type again."""
    writes = cluster.history
    ids = leaders(cluster)
    if not ids or any(write.outcome == "pending" for write in writes):
        return None
    situation = join_names([f"{id} leads term {cluster.nodes[id].term}" for id in ids])
    if not writes:
        return f"{situation}. Ann has typed nothing yet."
    verb = "was saved" if writes[-1].outcome == "ok" else "got no reply"
    return f"{situation}. The last name, {writes[-1].request.command}, {verb}."


def _describe_overwrite(cluster: Cluster) -> str | None:
    """Say how the last running server with a diverging log has lost it, if that has happened."""
    for id, node in cluster.nodes.items():
        if not node.overwritten or any(other.log != node.log for other in cluster.nodes.values()):
            continue
        names = join_names(node.overwritten)
        if node.was_outdated:
            flaw = "was shorter" if isinstance(node, ByLength) else "ended in an older term"
            return (
                f"{id} gave up {names} for a newer leader's log. Its old log {flaw}, so "
                f"no server with that leader's log would have voted for {id}."
            )
        return (
            f"{id} heard from a newer leader before it could win an election, and gave up "
            f"{names}. No saved name was lost."
        )
    return None


def _why_nothing_is_lost(cluster: Cluster) -> Loss:
    saved = [write.reply.entry for write in cluster.history if write.outcome == "ok"]
    newest_leader = max(leaders(cluster), key=lambda id: cluster.nodes[id].term, default=None)
    if not saved:
        reason = (
            "Ann was never told “saved”. For that, a name must reach two of the three servers "
            "while she is still waiting."
        )
    elif overwrite := _describe_overwrite(cluster):
        reason = overwrite
    elif newest_leader is None or cluster.nodes[newest_leader].term < saved[-1].term:
        reason = "No new leader is running. A candidate needs the vote of one other server."
    else:
        names = join_names([entry.command for entry in saved])
        reason = f"{newest_leader} leads, and has every saved name: {names}."

    # Every fault can be undone, but a new try needs a name for each side of a partition.
    has_names_left = len(cluster.history) + 2 <= len(GUESTS)
    return Loss(reason, rewind_to=None if has_names_left else START_TIME)


def _draw_log(node: str, state: Mapping[str, Any]) -> list[Element]:
    if "log" not in state:
        saved_entries = [reply["entry"] for reply in state["replies"]]
        return [_records(saved_entries, "told “saved”", is_stacked=True)]
    return [_records(plain(state["log"]), "log")]


def _records(entries: list[dict[str, Any]], title: str, *, is_stacked: bool = False) -> Records:
    items = [entry_item(entry) for entry in entries]
    return Records(items, title=title, stacked=is_stacked, durable=True, capacity=ENTRIES_SHOWN)


def _caption_write(step: NarratedStep) -> str:
    name = step.message["command"]
    if "log" not in step.changed:
        return f"{step.node} no longer leads, and ignores {name}."
    return f"{step.node} appends {name} to its log."


def _caption_overwrite(step: NarratedStep) -> str | None:
    log = plain(step.changed["log"])
    erased = [entry["command"] for entry in plain(step.before["log"]) if entry not in log]
    return f"{step.sender} overwrites {join_names(erased)} at {step.node}." if erased else None


def _caption_saved(step: NarratedStep) -> str:
    return f"Ann is told that {plain(step.data)['entry']['command']} is saved."


def grow_a_stale_log(attempt: Attempt) -> None:
    (old_leader,) = leaders(attempt.cluster)
    attempt.say(f"Cut {old_leader} off, and type two names there. Neither is saved.")
    attempt.partition({old_leader})
    for _ in range(2):
        attempt.press(f"Type a name at {old_leader}")
        attempt.next_turn()

    attempt.run(until=lambda cluster: len(leaders(cluster)) == 2, limit=ELECTION_SECONDS)
    (new_leader,) = set(leaders(attempt.cluster)) - {old_leader}
    attempt.say(f"Type one name at {new_leader}.")
    attempt.press(f"Type a name at {new_leader}")
    attempt.next_turn()

    attempt.say(f"Crash {new_leader}, and only then heal the partition.")
    attempt.crash(new_leader)
    attempt.heal()
    attempt.finish()


CHALLENGES = (
    OPENING,
    Challenge(
        name="lose a saved name",
        cluster=wedding,
        goals=(
            Goal(
                "Get a new leader elected whose log lacks a name that was saved.",
                reached=leader_lacks_saved_name,
                hint=(
                    "A leader that is cut off still appends names to its log. Make that log the "
                    "longest, save a name on the other side, and crash the leader there before "
                    "you heal."
                ),
                solution=grow_a_stale_log,
                highlights=_highlight_missing_entry,
                turn=_prompt,
                is_lost=lambda cluster: _describe_overwrite(cluster) is not None,
                why_lost=_why_nothing_is_lost,
                settings={"compare": "length"},
            ),
            Goal(
                "Do it again, when voters first compare the terms of the last entries.",
                reached=leader_lacks_saved_name,
                hint="Try the same faults. Whose vote does the server with the long log need?",
                solution=grow_a_stale_log,
                turn=_prompt,
                is_lost=lambda cluster: _describe_overwrite(cluster) is not None,
                why_lost=_why_nothing_is_lost,
                impossible=(
                    "Here a name is saved in the term in which it was typed, on two of the three "
                    "servers. A log without it ends in an older term, or is shorter. Every "
                    "majority includes one of those two servers, which refuses such a log."
                ),
                settings={"compare": "last term, then length"},
            ),
        ),
        controls=("crash", "restart", "partition"),
        actions=tuple(_typing_at(server) for server in SERVERS),
        parameters=(
            Parameter("compare", "Voters compare", values=tuple(PROGRAMS), default="length"),
        ),
        focus=Focus(
            title="Can a new leader lack a saved name?",
            watch=label_role,
            draw=_draw_log,
            messages=tag_write,
            says={
                "role": caption_leader,
                "Write": _caption_write,
                "log": _caption_overwrite,
                "ok": _caption_saved,
            },
        ),
        horizon=ELECTION_SECONDS,
    ),
)
