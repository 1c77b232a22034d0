"""Captions for Raft: candidates, votes and leaders; log entries, commits and snapshots."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import (
    HEADLINE,
    Caption,
    Narrator,
    Phrase,
    RunState,
    Step,
    duration,
    labels_only,
    short,
)

_ASKS = re.compile(
    r"(request|ask|get).*vote|vote.*(request|req)$|^(candidacy|canvass)", re.IGNORECASE
)
_HEARTBEAT = re.compile(r"^(append.?entries|heart.?beat)(request|args)?$", re.IGNORECASE)
_ANSWER = re.compile(r"^(appended|append.?(entries.?)?(reply|response|ack|result))$", re.IGNORECASE)


def granted(message: Mapping[str, Any]) -> bool | None:
    """Whether a message is a vote, and says yes."""
    name = message["$"].lower()
    # a pre-vote promises nothing
    if "vote" not in name or "transaction" in message or re.search("pre.?vote", name):
        return None
    return next(
        (
            bool(message[name])
            for name in ("granted", "vote_granted", "voteGranted")
            if name in message
        ),
        None,
    )


class ElectionNarrator(Narrator):
    """Raft's elections, and all that are like them: a candidate of a term needs the votes of a
    majority.
    """

    names = {
        "role": ("role", "state", "status"),
        "term": ("term", "current_term", "currentTerm", "epoch"),
        "vote": ("voted_for", "votedFor", "vote"),
        "members": ("members",),  # the servers that may vote, where that can change
    }
    needs = ("role", "term")
    types = {"term": int}

    def __init__(self, run: RunState):
        super().__init__(run)
        self._voters: dict[str, list[str]] = {}  # of each candidate, whose votes have reached it
        self._leader: tuple[int, str] | None = None  # the latest term that has one, and whom
        self._since = 0.0  # when the first candidate stood after that

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        return super().knows(node, attributes) and isinstance(
            self.get(node, "role", attributes), str
        )

    def wants(self, message: Mapping[str, Any]) -> bool:
        return granted(message) is not None

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        if _HEARTBEAT.match(message["$"]):
            return "heartbeats"
        return "" if _ANSWER.match(message["$"]) else None

    def votes(self) -> dict[str, tuple[list[str], int]]:
        return {
            candidate: (voters, self.majority_for(candidate))
            for candidate, voters in self._voters.items()
        }

    def tell(self, step: Step) -> Iterable[Caption] | None:
        node = step.node
        if step.kind == "start":
            return self.begin(step)
        if step.kind == "crash":
            return self.crash(step)
        role = self.change(step, "role")
        term = self.change(step, "term")
        now = self.get(node, "role")
        term_now = self.get(node, "term")
        if now == "candidate" and (role or term):
            return [self.stand(step, again=role is None)]
        vote = None if step.flight is None else granted(step.flight.message)
        if (
            vote
            and step.flight is not None
            and self.get(node, "term", step.flight.message) not in (None, term_now)
        ):
            vote = False  # it was given in another term
        if vote and node in self._voters and step.flight is not None:
            self._voters[node] = sorted({*self._voters[node], step.flight.sender})
        if role and now == "leader":
            return [self.lead(step)]
        if vote and now == "candidate" and node in self._voters:
            return [self.count(step)]
        if role and role[0] in ("leader", "candidate"):
            self._voters.pop(node, None)
            return [self.give_up(step)] if role[0] == "leader" else ()
        if self.change(step, "vote") or (
            step.flight is not None and _ASKS.search(step.flight.name)
        ):
            return self.cast_vote(step)
        if vote is not None and step.flight is not None:  # it comes too late
            return labels_only({}, step.flight.time)
        return () if role or term else None

    def begin(self, step: Step) -> Iterable[Caption] | None:
        """All wait for a leader."""
        if step.data != 1 or len(self.run.state) < len(self.run.nodes) or self._leader:
            return None
        if any(self.get(node, "role") == "leader" for node in self.run.state):
            return None
        return [
            Caption(
                ("There is no leader yet.",),
                ("Each node waits for its random election timeout.",),
                self.run.nodes,
            )
        ]

    def crash(self, step: Step) -> Iterable[Caption] | None:
        self._voters.pop(step.node, None)
        if self.get(step.node, "role", step.before) != "leader":
            return None
        words: Phrase = ("{}, the leader, crashes.", step.node)
        why: Phrase = ("The followers will notice that its heartbeats have stopped.",)
        return [
            Caption(words, why, [step.node], HEADLINE, "fault", chapter=("{} crashes", step.node))
        ]

    def stand(self, step: Step, again: bool) -> Caption:
        node = step.node
        term = self.get(step.node, "term")
        if not self._voters:
            self._since = step.time
        self._voters[node] = [node] if self.get(node, "vote") in (node, None) else []
        heard = None if self._leader is None else self.run.heard.get((node, self._leader[1]))
        if again and self._leader is not None and self._leader[0] == term - 1:
            why: Phrase = (
                "It hasn't heard that {} is the leader, so it tries again in term {}.",
                self._leader[1],
                term,
            )
        elif again:
            why = ("The previous term had no winner, so it tries again in term {}.", term)
        elif heard is None or self._leader is None:
            why = ("There is no leader yet, so it requests votes for term {}.", term)
        else:
            silence = duration(step.time - heard)
            why = (
                "It hasn't heard from {} for {}, so it requests votes for term {}.",
                self._leader[1],
                silence,
                term,
            )
        asks = {flight.id: "vote for me?" for flight in step.sent if _ASKS.search(flight.name)}
        standing = list(self._voters)
        title: Phrase = (
            ("{} request votes", standing) if len(standing) > 1 else ("{} requests votes", node)
        )
        words: Phrase = "{} stands for election.", node
        return Caption(words, why, [node], labels=asks, chapter=self.chapter(), title=title)

    def chapter(self) -> Phrase:
        """An election is a chapter, from the first candidate to the winner."""
        return "An election", self._since

    def cast_vote(self, step: Step) -> Iterable[Caption]:
        """A vote is given, or refused. It counts once it has arrived."""
        for flight in step.sent:
            vote = granted(flight.message)
            if vote is None:
                continue
            return labels_only({flight.id: f"yes, {flight.receiver}" if vote else "no"})
        return ()

    def count(self, step: Step) -> Caption:
        """A vote has reached a candidate that has not won yet."""
        node = step.node
        voters = self._voters[step.node]
        missing = self.majority_for(node) - len(voters)
        others = [voter for voter in voters if voter != node]
        why: Phrase = "{} voted for it, and it voted for itself.", others
        words: Phrase = "{} needs {} more votes to win.", node, missing
        if missing == 1:
            words = "{} needs one more vote to win.", node
        elif missing < 1:
            words = "{} has the votes of a majority.", node
        return Caption(words, why, [node, *others], chapter=self.chapter())

    def lead(self, step: Step) -> Caption:
        node = step.node
        term = self.get(step.node, "term")
        voters = self._voters.pop(node, [])
        self._leader = max(self._leader or (term, node), (term, node))
        members = self.members_for(node)
        why: Phrase = "{} of {} voted for it: {}.", len(voters), len(members), voters
        if len(voters) < self.majority_for(node):
            why = "Only {} of {} voted for it, which is not a majority!", len(voters), len(members)
        if not voters:  # it never stood, so nobody has counted
            why = ()
        tells = {
            flight.id: "I'm the leader" for flight in step.sent if _HEARTBEAT.match(flight.name)
        }
        words = ("{} becomes leader in term {}.", node, term)
        title = ("{} is elected", node)
        return Caption(
            words, why, [node, *voters], HEADLINE, labels=tells, chapter=self.chapter(), title=title
        )

    def give_up(self, step: Step) -> Caption:
        """A leader follows again."""
        term = self.change(step, "term")
        why: Phrase = ("It has seen a higher term, {}.", term[1]) if term else ()
        return Caption(("{} steps down as leader.", step.node), why, [step.node])


_COMMANDS = ("command", "cmd", "op", "operation", "entry", "data", "value")


def entry_words(entry: Any) -> str | None:
    """What an entry says: "x = 7"; None for one without a command, with which a leader begins its
    term.
    """
    if isinstance(entry, list) and len(entry) > 1:
        return entry_words(entry[1] if len(entry) == 2 else entry[1:])
    if not isinstance(entry, Mapping):
        return None if entry is None else short(entry, 16)
    if "key" in entry:
        key = short(entry["key"], 8)
        value = entry.get("value", entry.get("new"))
        return (
            f"{key} = {short(value, 8)}" if value is not None else f"{entry.get('$', 'read')} {key}"
        )
    held = next((entry[name] for name in _COMMANDS if name in entry), entry)
    return short(entry, 16) if held is entry else entry_words(held)


class LogNarrator(Narrator):
    """A log that a leader copies to the others. An entry is committed once a majority has it."""

    names = {
        "log": ("log", "entries", "journal"),
        "commit": ("commit_index", "commitIndex", "commit", "committed"),
        "role": ("role", "state", "status"),
        "discarded": ("discarded",),  # how many entries came before those in the log
        "members": ("members",),  # the servers whose logs count, where that can change
    }
    needs = ("log", "commit")
    types = {"log": list, "commit": int, "discarded": int}
    minor = (
        "next_index",
        "match_index",
        "nextIndex",
        "matchIndex",
        "last_applied",
        "lastApplied",
        "sessions",
        "store",
        "snapshot_sent",
        "discarded_term",
        "copies",
    )

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        known = super().knows(node, attributes)
        return (
            known
            and isinstance(self.get(node, "log", attributes), list)
            and self.upto(node, attributes) is not None
        )

    def upto(self, node: str, attributes: Mapping[str, Any] | None = None) -> int | None:
        """How many entries a node knows to be committed."""
        commit = self.get(node, "commit", attributes)
        return commit if isinstance(commit, int) and not isinstance(commit, bool) else None

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "log", of="log", upto="commit", discarded="discarded")

    def holders(self, index: int, entry: Any) -> list[str]:
        """The running nodes whose log has this entry at this place, counted from 0, or has
        discarded it.
        """
        members = [node for node in self.run.state if self.get(node, "log")]
        return [
            node
            for node in members
            if index < self.discarded(node) or self.held(node, index) == entry
        ]

    def discarded(self, node: str | None) -> int:
        return (self.get(node, "discarded") or 0) if node else 0

    def held(self, node: str | None, index: int) -> Any:
        """The entry that a running node has at a place, counted from 0; None if there is none."""
        log = (self.get(node, "log") or ()) if node else ()
        place = index - self.discarded(node)
        return log[place] if 0 <= place < len(log) else None

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.kind == "invoke":
            return self.ask(step)
        if step.kind == "ok":
            return ()
        commit = self.change(step, "commit")
        log = self.change(step, "log")
        if step.kind == "start" or not (commit or log):
            return None
        discarded = self.change(step, "discarded")
        if discarded and discarded[1] > (discarded[0] or 0):
            return self.discard(step, discarded[0] or 0, discarded[1])
        if commit and isinstance(commit[1], int) and commit[1] > (commit[0] or 0):
            return self.commit(step, commit[0] or 0, commit[1])
        return self.write(step, *log) if log else ()

    def ask(self, step: Step) -> Iterable[Caption] | None:
        """A client wants something stored."""
        to = step.data[0]
        command = next((flight.message for flight in step.sent), None)
        said = entry_words(command)
        if command is None or said is None or "value" not in command:
            return None
        labels = {flight.id: said for flight in step.sent}
        words: Phrase = "{} asks {} to store {}.", step.node, to, said
        return [
            Caption(
                words, (), [step.node, to], labels=labels, chapter=("A request to store {}", said)
            )
        ]

    def write(self, step: Step, before: list[Any] | None, log: list[Any]) -> Iterable[Caption]:
        """A node stores entries, or drops some."""
        node = step.node
        old = before or []
        same = next(
            (i for i, (one, other) in enumerate(zip(old, log, strict=False)) if one != other),
            min(len(old), len(log)),
        )
        if same < len(old):
            return [
                self.drop(step, same + self.discarded(node), entry_words(old[same]) or "an entry")
            ]
        said = next((words for words in map(entry_words, reversed(log[same:])) if words), None)
        if said is None:
            return ()
        labels = {flight.id: said for flight in step.sent if flight.message.get("entries")}
        if self.get(node, "role") == "leader":
            needed = self.majority_for(node)
            members = self.members_for(node)
            why: Phrase = (
                "The entry can be committed once {} of {} logs contain it.",
                needed,
                len(members),
            )
            words: Phrase = "{} appends {} to its log.", node, said
            return [
                Caption(words, why, [node], labels=labels, chapter=("A request to store {}", said))
            ]
        return labels_only({flight.id: "got it" for flight in step.sent})

    def drop(self, step: Step, index: int, gone: str) -> Caption:
        """An entry has to go, with all that follow it."""
        node = step.node
        leader = None if step.flight is None else step.flight.sender
        if index < (self.upto(node) or 0):
            return Caption(
                ("{} deletes {}, which was committed!", node, gone), (), [node], HEADLINE
            )
        other = self.held(leader, index) is not None
        why: Phrase = ("The entry conflicts with {}'s log.", leader) if other else ()
        return Caption(("{} deletes {} from its log.", node, gone), why, [node])

    def discard(self, step: Step, before: int, now: int) -> Iterable[Caption]:
        """A log gets shorter at the front, because a snapshot holds what that has led to."""
        node = step.node
        flight = step.flight
        if flight is not None and flight.message.get("last_index") == now:
            why: Phrase = ("Its state now covers the log up to index {}.", now)
            return [
                Caption(("{} installs {}'s snapshot.", node, flight.sender), why, [node], HEADLINE)
            ]
        return [
            Caption(
                ("{} takes a snapshot and discards {} entries.", node, now - before), (), [node]
            )
        ]

    def commit(self, step: Step, before: int, now: int) -> Iterable[Caption]:
        """A node learns that entries are committed; the leader is the first."""
        node = step.node
        entries = [self.held(node, index) for index in range(before, now)]
        new = [words for words in map(entry_words, entries) if words]
        if not new:
            return ()
        if self.get(node, "role") != "leader":
            return labels_only({})
        members = self.members_for(node)
        holders = [holder for holder in self.holders(now - 1, entries[-1]) if holder in members]
        why: Phrase = "{} of {} logs contain it, which is a majority.", len(holders), len(members)
        if len(holders) < self.majority_for(node):
            why = "Only {} of {} logs contain it now.", len(holders), len(members)
        title = "{} is committed", new[-1]
        words: Phrase = ("{} is committed.", new[-1])
        if len(new) > 1:
            words = "{} entries are committed, up to {}.", len(new), new[-1]
        answers = {
            flight.id: "done" for flight in step.sent if flight.receiver not in self.run.nodes
        }
        return [Caption(words, why, holders, HEADLINE, labels=answers, title=title)]
