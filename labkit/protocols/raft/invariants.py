"""Safety and liveness properties of Raft (Ongaro and Ousterhout 2014, Figure 3; Ongaro 2014).

They read these public attributes. Elections: `role` and `term`; votes are messages named `Vote(term, granted)`. The
log: `log` (a list of entries with a `term`), `commit_index` and `last_applied`, with indexes from 1. Compaction:
`discarded`, the number of entries before `log`. Membership: `members` (one group of ids, or two in a joint change).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any

from labkit import Cluster, Event, Trace
from labkit.check import ClusterState, Violation, events, events_with_state, show
from labkit.engine.state import CHANGING

DISTURBANCES = ("start", "crash", "partition", "heal", "link", "clock")
DEPOSED = "A leader that works stays. Does it give up, or does somebody depose it?"
LONGEST = 0.35  # seconds until somebody asks for votes, if there is no leader


def election_safety(trace: Trace) -> Violation | None:
    """Election Safety: at most one leader can be elected in a given term (Figure 3)."""
    leaders: dict[Any, str] = {}
    for event, moment in events_with_state(trace, "state"):
        node = str(event.node)
        state = moment.state[node]
        if state.get("role") == "leader" and (first := leaders.setdefault(state.get("term"), node)) != node:
            what = f"two leaders in term {state.get('term')}: {first} and {node}"
            hint = "Whoever leads has the votes of a majority, and nobody votes twice in a term"
            return Violation.at(event, "Election Safety", what, first, node, hint=hint)
    return None


def one_vote_per_term(trace: Trace) -> Violation | None:
    """Each server votes for at most one candidate in a given term, also across crashes (section 5.2)."""
    votes: dict[tuple[str, int], str] = {}
    booted: dict[str, int] = {}  # the event with which each server began
    since: dict[tuple[str, int], int] = {}  # when it voted, as an event's number
    for event in events(trace, "send", "state", "start"):
        node = str(event.node)
        if event.kind == "start":
            booted[node] = event.seq
            continue
        if event.kind == "send":
            if not _is_granted(event.data):
                continue
            term, candidate = event.data.get("term", 0), str(event.peer)
        elif event.data.get("role") == "candidate" and isinstance(event.data.get("term"), int):
            term, candidate = event.data["term"], node  # a candidate has voted for itself
        else:
            continue
        first = votes.setdefault((node, term), candidate)
        voted = since.setdefault((node, term), event.seq)
        if first != candidate:
            what = f"{node} voted for both {first} and {candidate} in term {term}"
            if voted < booted.get(node, 0):
                what += ". It had forgotten the first vote in a crash"
                hint = "A vote must be on the disk before anybody hears of it"
            else:
                what += ": both may have a majority now"
                hint = "A server has one vote in each term. Who stands for election gives it to itself"
            return Violation.at(event, "One vote per term", what, node, first, candidate, hint=hint)
    return None


def _is_granted(message: Any) -> bool:
    return message.get("$") == "Vote" and message.get("granted") is True


def elected_by_majority(trace: Trace) -> Violation | None:
    """A leader has the votes of a majority of all servers, its own among them (section 5.2)."""
    got: dict[tuple[str, int], set[str]] = {}
    refused: dict[str, list[tuple[str, int, bool]]] = {}  # answers that are no votes in the present term
    seen: set[tuple[str, Any]] = set()
    for event, moment in events_with_state(trace, "deliver", "state"):
        node = str(event.node)
        if event.kind == "deliver":
            if _is_granted(event.data):
                got.setdefault((node, event.data.get("term", 0)), {node}).add(str(event.peer))
            if event.data.get("$") == "Vote":
                answer = (str(event.peer), event.data.get("term", 0), _is_granted(event.data))
                refused.setdefault(node, []).append(answer)
        elif moment.state[node].get("role") == "leader":
            term = moment.state[node].get("term", 0)
            voters = got.get((node, term), {node})
            if (node, term) not in seen and 2 * len(voters) <= len(trace.nodes):
                names = ", ".join(sorted(voters))
                what = f"{node} leads term {term} with {len(voters)} of {len(trace.nodes)} votes ({names})"
                why, hint = _miscounted(term, refused.get(node, []))
                return Violation.at(event, "Elected by a majority", f"{what}. {why}", node, hint=hint)
            seen.add((node, term))
    return None


def _miscounted(term: int, answers: list[tuple[str, int, bool]]) -> tuple[str, str]:
    """What a leader without a majority may have taken for votes, and what to do about it."""
    if answers and (last := answers[-1])[1] == term and (not last[2] or last in answers[:-1]):
        answers = [answer for answer in answers if answer == last]  # it is no new vote, and yet it tipped the scales
    if old := [(voter, since) for voter, since, granted in answers if granted and since < term]:
        voter, since = old[-1]
        return f"{voter} voted for it in term {since}, which is over", "A vote counts in its own term only"
    yes = [voter for voter, since, granted in answers if granted and since == term]
    if twice := [voter for voter in yes if yes.count(voter) > 1]:
        return (
            f"{twice[0]}'s vote came twice",
            "The network may deliver a message twice: remember who has voted for you",
        )
    if no := [voter for voter, since, granted in answers if not granted and since == term]:
        return f"{no[-1]} answered no", "An answer is not a vote: count those that are granted"
    return "Another leader may have the votes of the rest", "Lead only with the votes of more than half of all servers"


def terms_only_grow(trace: Trace) -> Violation | None:
    """A server's term never goes back, also across crashes (section 5.1)."""
    highest: dict[str, int] = {}
    for event in events(trace, "state"):
        node, term = str(event.node), event.data.get("term")
        if isinstance(term, int):
            if term < highest.get(node, term):
                what = (
                    f"{node} went back from term {highest[node]} to term {term}, and can vote a second time in terms "
                    "that it has seen"
                )
                hint = "The term must be on the disk before anybody hears of it"
                return Violation.at(event, "Terms only grow", what, node, hint=hint)
            highest[node] = term
    return None


def leader_within(trace: Trace, seconds: float) -> Violation | None:
    """Liveness: a connected majority that has been undisturbed for `seconds` has exactly one leader.

    Checked once in each stable period of that length: no start, crash, partition or change of a link or a clock, and no
    link that loses messages.
    """
    moment, since, judged = ClusterState(), 0.0, False
    for event in events(trace):
        if event.time > since + seconds and not judged:
            judged = True
            if violation := _led(moment, trace, since, seconds):
                return replace(violation, time=since + seconds)
        if event.kind in DISTURBANCES:
            since, judged = event.time, False
        if event.kind in CHANGING:
            moment.apply(event)
        moment.event = event
    violation = _led(moment, trace, since, seconds) if not judged and trace.now >= since + seconds else None
    return violation and replace(violation, time=trace.now)


def _led(moment: ClusterState, trace: Trace, since: float, seconds: float) -> Violation | None:
    majority = moment.majority(trace.nodes)
    if not majority or not moment.clean:
        return None
    leaders = [id for id in majority if moment.state[id].get("role") == "leader"]
    stable_from = f"{seconds:g} s after the last disturbance (at {since:.3f} s)"
    if not leaders:
        what, hint = f"no leader {stable_from}, though {', '.join(majority)} can all talk", ""
        if not any(event.data.get("role") == "candidate" for event in events(trace, "state") if event.time >= since):
            what += ". Nobody has even stood for election"
            hint = "A server whose election timer runs out becomes a candidate"
        elif led := led_between(trace, since, since + seconds):
            what += f". {led[-1]} led for a while, and does so no more"
            hint = DEPOSED
        elif elected := _elected_in_vain(trace, since):
            what += f". {elected} got the votes of a majority, and didn't lead"
            hint = "How many servers are there? Don't count on five: `self.peers` has the names of all others"
        elif (number := _elections(trace, since)) < seconds / LONGEST:
            what += f". In that time, servers stood for election only {number} time{'s' * (number != 1)}"
            hint = "A candidate that doesn't win tries again. Does its timer run on?"
        return Violation.at(moment, "A leader in time", what, *majority, hint=hint)
    if len(leaders) > 1:
        return Violation.at(moment, "A leader in time", f"{' and '.join(leaders)} both lead {stable_from}", *leaders)
    return None


def _elected_in_vain(trace: Trace, since: float) -> str | None:
    """A candidate that got enough votes of its term, and did not lead then."""
    shown: dict[str, dict[str, Any]] = {}
    votes: dict[tuple[str, Any], set[str]] = {}
    vain: list[tuple[str, Any]] = []
    for event in events(trace, "start", "deliver", "state"):
        node, told = str(event.node), shown.setdefault(str(event.node), {})
        here = node, told.get("term")
        if event.kind == "start":
            shown[node] = {}
        elif event.kind == "state":
            told |= event.data
            vain = [one for one in vain if told.get("role") != "leader" or one != (node, told.get("term"))]
        elif _is_granted(event.data) and told.get("role") == "candidate" and event.data.get("term") == here[1]:
            votes.setdefault(here, {node}).add(str(event.peer))
            if event.time >= since and 2 * len(votes[here]) > len(trace.nodes):
                vain.append(here)
    return vain[0][0] if vain else None


def _elections(trace: Trace, since: float) -> int:
    """How often somebody has asked for votes since then."""
    asked = [event for event in events(trace, "send") if event.data.get("$") == "RequestVote" and event.time >= since]
    return len({(event.node, event.time) for event in asked})


def led_between(trace: Trace, since: float, until: float) -> list[str]:
    """The servers that began to lead in this time, one after the other."""
    told = events(trace, "state")
    return [str(event.node) for event in told if since < event.time < until and event.data.get("role") == "leader"]


def entry_in_words(entry: Any) -> str:
    """A log entry, as "put(x, 1) of term 3"."""
    if not isinstance(entry, dict):
        return repr(entry)
    command = entry.get("command")
    if isinstance(command, dict):
        fields = [show(v) for k, v in command.items() if k not in ("$", "serial") and v is not None]
        what = f"{str(command.get('$', 'command')).lower()}({', '.join(fields)})"
    else:
        what = "no-op" if command is None else show(command)
    return f"{what} of term {entry.get('term')}"


class _Logs:
    """The logs of all nodes, and a number for each different prefix of one: two prefixes are equal if their numbers
    are."""

    def __init__(self) -> None:
        self._numbers: dict[tuple[int, str], int] = {}
        self.logs: dict[str, list[Any]] = {}
        self.prefixes: dict[str, list[int]] = {}
        self._committed: list[Any] = []

    def update(self, node: str, log: list[Any], discarded: int = 0) -> int:
        """Take over a node's new log. Returns the first index (from 0) at which it is not what it was."""
        old, prefixes = self.logs.get(node, []), self.prefixes.get(node, [])
        if discarded:
            log = self._beginning(old, discarded) + log
        same = len(old) if log[: len(old)] == old else 0
        while same < len(old) and same < len(log) and old[same] == log[same]:
            same += 1
        prefixes = prefixes[:same]
        for entry in log[same:]:
            key = (prefixes[-1] if prefixes else -1, repr(entry))
            prefixes.append(self._numbers.setdefault(key, len(self._numbers)))
        self.logs[node], self.prefixes[node] = log, prefixes
        return same

    def _beginning(self, old: list[Any], discarded: int) -> list[Any]:
        """What a node has discarded: it was committed, so somebody had it."""
        known = (log[:discarded] for log in (self._committed, old, *self.logs.values()) if len(log) >= discarded)
        return next(known, old + [None] * (discarded - len(old)))

    def commit(self, node: str, index: int) -> None:
        """A node says that its log is committed up to this index."""
        if len(self._committed) < index <= len(self.logs[node]):
            self._committed = self.logs[node][:index]


def _log_changes(trace: Trace, logs: _Logs) -> Iterator[tuple[Event, ClusterState, str, int]]:
    """Each state event of a node that has a log, with the first index (from 0) that it changed."""
    for event, moment in events_with_state(trace, "state"):
        node, state = str(event.node), moment.state[str(event.node)]
        if isinstance(state.get("log"), list):
            changed = "log" in event.data or "discarded" in event.data
            same = logs.update(node, state["log"], state.get("discarded", 0)) if changed else len(logs.logs[node])
            yield event, moment, node, same
            if "discarded" in state:
                logs.commit(node, state["commit_index"])


def log_matching(trace: Trace) -> Violation | None:
    """Log Matching: if two logs contain an entry with the same index and term, then the logs are identical in all
    entries up through the given index (Figure 3)."""
    logs = _Logs()
    first: dict[tuple[int, Any], tuple[int, str]] = {}
    for _, moment, node, changed in _log_changes(trace, logs):
        for place in range(changed, len(logs.logs[node])):
            term = logs.logs[node][place]["term"]
            prefix, other = first.setdefault((place, term), (logs.prefixes[node][place], node))
            if prefix != logs.prefixes[node][place]:
                where = f"an entry of term {term} at index {place + 1}"
                what = f"{other} and {node} both have {where}, but their logs differ up to it"
                return Violation.at(moment, "Log Matching", what, other, node)
    return None


def leader_completeness(trace: Trace) -> Violation | None:
    """Leader Completeness: if a log entry is committed in a given term, then that entry will be present in the logs of
    the leaders for all higher-numbered terms (Figure 3)."""
    logs = _Logs()
    committed: dict[int, tuple[int, int, str, Any]] = {}  # index: in which term, prefix, who says so, entry
    leaders: dict[int, tuple[str, list[int]]] = {}  # term: who, and its log when elected
    roles: dict[str, Any] = {}
    known: dict[str, int] = {}
    for event, moment, node, _ in _log_changes(trace, logs):
        state = moment.state[node]
        term, log, prefixes = state.get("term", 0), logs.logs[node], logs.prefixes[node]
        elected = state.get("role") == "leader" and roles.get(node) != ("leader", term)
        roles[node] = (state.get("role"), term)
        if elected:
            leaders.setdefault(term, (node, prefixes))
            for index, (since, prefix, who, entry) in sorted(committed.items()):
                if since < term and (len(prefixes) <= index or prefixes[index] != prefix):
                    return _incomplete(moment, node, term, index, who, since, entry)
        if "log" not in event.data and "commit_index" not in event.data:
            continue
        commit = min(state.get("commit_index", 0), len(log))
        start = known.get(node, 0) if known.get(node, 0) <= commit else 0
        for index in range(start, commit):
            since, prefix, _, _ = committed.setdefault(index, (term, prefixes[index], node, log[index]))
            if term < since or prefix != prefixes[index]:
                committed[index] = (min(term, since), prefixes[index], node, log[index])
            for later, (leader, held) in sorted(leaders.items()):
                if later > term and (len(held) <= index or held[index] != prefixes[index]):
                    return _incomplete(moment, leader, later, index, node, term, log[index])
        known[node] = commit
    return None


def _incomplete(
    moment: ClusterState, leader: str, term: int, index: int, who: str, since: int, entry: Any
) -> Violation:
    what = (f"{who} committed index {index + 1} in term {since} ({entry_in_words(entry)}), "
            f"but {leader} was elected leader of term {term} without it")  # fmt: skip
    return Violation.at(moment, "Leader Completeness", what, who, leader)


def state_machine_safety(trace: Trace) -> Violation | None:
    """State Machine Safety: if a server has applied a log entry at a given index to its state machine, no other server
    will ever apply a different log entry for the same index (Figure 3)."""
    logs = _Logs()
    applied: dict[int, tuple[str, Any]] = {}
    reached: dict[str, int] = {}
    for _, moment, node, _ in _log_changes(trace, logs):
        last = moment.state[node].get("last_applied", 0)
        start = reached.get(node, 0) if last >= reached.get(node, 0) else 0
        for index in range(start, min(last, len(logs.logs[node]))):
            entry = logs.logs[node][index]
            first, other = applied.setdefault(index, (node, entry))
            if other != entry:
                what = (
                    f"at index {index + 1} {first} applied {entry_in_words(other)}, and {node} {entry_in_words(entry)}"
                )
                return Violation.at(moment, "State Machine Safety", what, first, node)
        reached[node] = last
    return None


def committed_entries_stay(trace: Trace) -> Violation | None:
    """A server never changes or forgets a log entry that it knows to be committed, also across crashes (section 5.3:
    committed entries are durable)."""
    logs = _Logs()
    sure: dict[str, list[int]] = {}
    for _, moment, node, changed in _log_changes(trace, logs):
        known, prefixes = sure.get(node, []), logs.prefixes[node]
        if changed < len(known) and prefixes[: len(known)] != known:
            place = next((i for i, p in enumerate(known) if len(prefixes) <= i or prefixes[i] != p), changed)
            what = f"{node} knew that index {place + 1} is committed, and then changed or dropped that entry"
            return Violation.at(moment, "Committed entries stay", what, node)
        commit = min(moment.state[node].get("commit_index", 0), len(prefixes))
        if commit > len(known):
            sure[node] = prefixes[:commit]
    return None


def sends_clients_on(trace: Trace) -> Violation | None:
    """A server that refuses a command because it does not lead names another one, or nobody (section 8)."""
    for event in events(trace, "ok"):
        refused = isinstance(event.data, dict) and event.data.get("$") == "Refused"
        if refused and event.data.get("leader") == event.peer:
            what = (
                f"{event.peer} refused {event.node}'s command, because it does not lead, and named itself as the leader"
            )
            return Violation.at(event, "Clients are sent on", what, event.peer)
    return None


def at_most_once(trace: Trace) -> Violation | None:
    """No command takes effect twice, however often its client asked (Ongaro 2014, section 6.3): a list that a client
    reads holds each element as often as clients appended it, repeats under one serial number not counted."""
    asked: dict[Any, set[Any]] = {}
    for event in events(trace, "invoke", "ok"):
        if event.kind == "invoke" and event.data["$"] == "Append":
            serial = event.data.get("serial")
            command = (event.node, event.id) if serial is None else (event.node, "serial", serial)
            asked.setdefault(event.data["value"], set()).add(command)
        elif event.kind == "ok" and isinstance(event.data, dict) and isinstance(event.data.get("value"), list):
            read = event.data["value"]
            for element in read:
                if read.count(element) > len(asked.get(element, ())):
                    times = f"{read.count(element)} times: {show(tuple(read))}"
                    what = f"{element!r} was appended once, but {event.node} reads it {times}"
                    return Violation.at(event, "At most once", what, event.peer)
    return None


def elected_by_members(trace: Trace) -> Violation | None:
    """A leader has the votes of a majority of its members; during a change, of a majority of the old ones and of a
    majority of the new ones (Ongaro 2014, sections 4.1 and 4.3)."""
    votes: dict[tuple[str, Any], set[str]] = {}
    leads: dict[str, Any] = {}
    for event, moment in events_with_state(trace, "deliver", "state"):
        node, state = str(event.node), moment.state.get(str(event.node), {})
        if event.kind == "deliver":
            if event.data.get("$") == "Vote" and event.data["granted"]:
                votes.setdefault((node, event.data["term"]), set()).add(str(event.peer))
            continue
        term = state.get("term")
        if state.get("role") == "leader" and leads.get(node) != term:
            leads[node] = term
            voters = votes.get((node, term), set()) | {node}
            for group in state["members"]:
                here = [server for server in group if server in voters]
                if 2 * len(here) <= len(group):
                    what = f"{node} leads term {term} with {len(here)} of the {len(group)} votes of {', '.join(group)}"
                    hint = "A majority is one of the members, and during a joint change one of each group"
                    return Violation.at(event, "Elected by the members", what, node, hint=hint)
    return None


def log_stays_small(most: int) -> Callable[[Trace], Violation | None]:
    """The property that no server keeps more than so many entries that it has applied (section 5.1 of the thesis)."""

    def the_log_stays_small(trace: Trace) -> Violation | None:
        for event, moment in events_with_state(trace, "state"):
            state = moment.state[str(event.node)]
            kept = state.get("last_applied", 0) - state.get("discarded", 0)
            if kept > most:
                what = f"{event.node} keeps {kept} entries in its log that it has applied; a snapshot would do for them"
                return Violation.at(event, "The log stays small", what, event.node)
        return None

    return the_log_stays_small


def leads_with_a_majority(trace: Trace, seconds: float = 0.7) -> Violation | None:
    """A leader that a partition has cut off from the majority steps down (section 6.2 of the thesis), so that its
    clients ask elsewhere."""
    apart = 0.0
    for event, moment in events_with_state(trace, "timer", "partition", "heal"):
        if event.kind != "timer":
            apart = event.time
            continue
        majority = moment.majority(trace.nodes)
        for node, state in moment.state.items():
            if majority and node not in majority and state.get("role") == "leader" and event.time > apart + seconds:
                what = f"{node} still leads {event.time - apart:.1f} s after it was cut off from the majority"
                return Violation.at(event, "Leads with a majority", what, node)
    return None


def undisturbed(trace: Trace) -> Violation | None:
    """Once there is a leader, no server begins another term. For runs in which the leader always reaches a majority
    (sections 4.2.3 and 9.6 of the thesis)."""
    led: tuple[Any, str] | None = None
    for event, moment in events_with_state(trace, "state"):
        state = moment.state[str(event.node)]
        if led is None and state.get("role") == "leader":
            led = state["term"], str(event.node)
        elif led is not None and state.get("term", 0) > led[0]:
            what = (
                f"{event.node} goes on to term {state['term']}, though {led[1]} leads term {led[0]} and has a majority"
            )
            hint = "Before a server begins a term, it asks the others whether they miss their leader"
            return Violation.at(event, "Undisturbed", what, str(event.node), led[1], hint=hint)
    return None


def leader_of(cluster: Cluster) -> str | None:
    """The id of the leader with the highest term, or None if no node is a leader."""
    nodes: Any = cluster.nodes
    leaders = [(node.term, id) for id, node in nodes.items() if node.role == "leader"]
    return max(leaders)[1] if leaders else None
