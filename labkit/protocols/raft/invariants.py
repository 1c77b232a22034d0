"""Safety and liveness properties of Raft (Ongaro and Ousterhout 2014, Figure 3; Ongaro 2014).

They read these public attributes. Elections: `role` and `term`; votes are messages named
`Vote(term, granted)`. The log: `log` (a list of entries with a `term`), `commit_index` and
`last_applied`, with indexes from 1. Compaction: `discarded`, the number of entries before `log`.
Membership: `members` (one group of ids, or two in a joint change).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import Any

from labkit import Cluster
from labkit.check import Call, Envelope, Finding, Past, Rule, Step, show
from labkit.engine.descriptions import brief
from labkit.protocols.raft.diagnose import double_vote, miscounted, mismatch, no_leader, unseated

STEADY = 0.5  # seconds after which a leader is known to all servers that can hear it

# --- elections

election_safety = Rule("Election Safety", "At most one leader is elected in a term.")


@election_safety.on_change("role", "term")
def _two_leaders(past: Past, step: Step) -> Finding | None:
    term = step.after["term"]
    if (
        step.after["role"] == "leader"
        and (first := past.memory.setdefault(term, step.node)) != step.node
    ):
        hint = (
            "A leader needs the votes of a majority in its term. Whose votes did each of them "
            "count?"
        )
        return Finding(
            f"two leaders in term {term}: {first} and {step.node}", [first, step.node], hint
        )
    return None


one_vote_per_term = Rule(
    "One vote per term", "A server votes for at most one candidate in a term, even across a crash."
)


def _vote(past: Past, step: Step, term: Any, candidate: str) -> Finding | None:
    first, earlier = past.memory.setdefault((step.node, term), (candidate, step))
    if first == candidate:
        return None
    text = f"{step.node} voted for both {first} and {candidate} in term {term}"
    diagnosis, hint = double_vote(past, earlier, first)
    return Finding(text, [step.node, first, candidate], hint, diagnosis)


@one_vote_per_term.on_send("Vote")
def _grants(past: Past, vote: Envelope) -> Finding | None:
    assert vote.step is not None
    return _vote(past, vote.step, vote["term"], vote.receiver) if vote["granted"] is True else None


@one_vote_per_term.on_change("role")
def _counts_its_own(past: Past, step: Step) -> Finding | None:
    return (
        _vote(past, step, step.after["term"], step.node) if step.after["role"] == "leader" else None
    )


elected_by_majority = Rule(
    "Elected by a majority",
    "A leader has the votes of a majority of the servers in its term.",
    memory=lambda: defaultdict(set),
)
elected_by_members = Rule(
    "Elected by a majority",
    "A leader has the votes of a majority of the members; in a joint configuration, of both the "
    "old and the new members.",
    memory=lambda: defaultdict(set),
)


@elected_by_majority.on_receive("Vote")
@elected_by_members.on_receive("Vote")
def _count(past: Past, step: Step) -> None:
    if (vote := step.message) is not None and vote["granted"] is True:
        past.memory[step.node, vote["term"]].add(vote.sender)


@elected_by_majority.on_change("role", "term")
def _too_few(past: Past, step: Step, group: Sequence[str] = ()) -> Finding | None:
    node = step.node
    term = step.after["term"]
    group = group or past.nodes
    voters = [id for id in group if id == node or id in past.memory[node, term]]
    if step.after["role"] != "leader" or 2 * len(voters) > len(group):
        return None
    diagnosis, hint = miscounted(past, step, len(voters), len(group))
    text = (
        f"{node} is the leader of term {term} with only {len(voters)} of {len(group)} votes "
        f"({', '.join(voters)})"
    )
    return Finding(text, [node], hint, diagnosis)


@elected_by_members.on_change("role", "term")
def _too_few_members(past: Past, step: Step) -> Finding | None:
    return next(
        filter(None, (_too_few(past, step, group) for group in step.after["members"] or [()])), None
    )


terms_only_grow = Rule("Monotonic terms", "A server's term never decreases, even across a crash.")


@terms_only_grow.on_change("term")
def _term_decreases(past: Past, step: Step) -> Finding | None:
    term = step.after["term"]
    node = step.node
    if isinstance(term, int) and term < (highest := past.memory.get(node, term)):
        text = f"{node} went back from term {highest} to term {term}"
        if step.cause == "boot":
            return Finding(
                f"{text} after a restart",
                [node],
                "The term must be on disk before it is used",
                "not-durable",
            )
        return Finding(text, [node], "Which message may change a server's term?", "decreased")
    past.memory[node] = term if isinstance(term, int) else 0
    return None


def leader_within(seconds: float) -> Rule:
    """The rule that a connected majority has exactly one leader after `seconds` of a stable period,
    and keeps it.
    """
    statement = (
        f"Once the network is stable, a majority elects one leader within {seconds:g} s, and "
        "keeps it."
    )
    rule = Rule("Stable leader", statement, "liveness")

    @rule.on_stable(seconds)
    def _none(past: Past) -> Finding | None:
        majority = past.majority()
        leaders = [id for id in majority if past.state[id]["role"] == "leader"]
        when = f"{seconds:g} s after the last fault"
        if len(leaders) > 1:
            hint = "What does a leader do when a message has a higher term than its own?"
            return Finding(
                f"{' and '.join(leaders)} are both leaders {when}", leaders, hint, "two-leaders"
            )
        if majority and not leaders:
            diagnosis, hint = no_leader(past, majority, past.now - seconds)
            return Finding(
                f"there is no leader {when}, although {', '.join(majority)} are connected",
                majority,
                hint,
                diagnosis,
            )
        return None

    @rule.on_change("role", "term")
    def _deposed(past: Past, step: Step) -> Finding | None:
        node = step.node
        term = step.after["term"] or 0
        for leader, (its, since) in past.memory.items() if past.stable_for > STEADY else ():
            ousted = term > its or (node == leader and step.after["role"] != "leader")
            settled = past.now > since + STEADY or past.stable_for > seconds
            if (
                ousted
                and settled
                and since >= past.up.get(leader, past.now)
                and {node, leader} <= {*past.majority()}
            ):
                what = f"moves to term {term}" if term > its else "steps down"
                text = f"{node} {what}, although {leader} is the leader of term {its}"
                text += f" and no fault has occurred for {past.stable_for:.1f} s"
                diagnosis, hint = unseated(past, step, leader)
                return Finding(text, [node, leader], hint, diagnosis)
        past.memory.pop(node, None)
        if step.after["role"] == "leader":
            past.memory[node] = term, past.now
        return None

    return rule


# --- the log


def entry_in_words(entry: Any) -> str:
    """A log entry, as "put(x, 1) of term 3"."""
    if not isinstance(entry, dict):
        return repr(entry)
    command = entry.get("command")
    if isinstance(command, dict):
        fields = [show(v) for k, v in command.items() if k not in ("$", "serial") and v is not None]
        what = f"{str(command.get('$', 'command')).lower()}({', '.join(fields)})"
    else:
        what = "no-op" if command is None else brief(show(command), 24)
    return f"{what} of term {entry.get('term')}"


class Logs:
    """The whole logs of all servers, with discarded entries restored.

    `prefixes[node][i]` numbers the first i + 1 entries of a log, so that two prefixes are equal if
    their numbers are. `committed` is the longest committed prefix.
    """

    def __init__(self) -> None:
        self.logs: dict[str, list[Any]] = defaultdict(list)
        self.prefixes: dict[str, list[int]] = defaultdict(list)
        self.committed: list[Any] = []
        self.facts: dict[Any, Any] = {}  # what a rule keeps beside them
        self._numbers: dict[tuple[int, str], int] = {}

    def update(self, step: Step) -> int:
        """Record a server's log after a step.

        Returns how many entries at its beginning are unchanged.
        """
        node = step.node
        old = self.logs[step.node]
        same = len(self.logs[step.node])
        if "log" in step.changed or "discarded" in step.changed:
            log = step.after["log"] or []
            discarded = step.after["discarded"] or 0
            if discarded:  # they were committed, so some server had them
                known = (
                    one
                    for one in (self.committed, old, *self.logs.values())
                    if len(one) >= discarded
                )
                log = next(known, old + [None] * discarded)[:discarded] + log
            if log[:same] != old:
                same = next(
                    place for place, entry in enumerate(old) if log[place : place + 1] != [entry]
                )
            prefixes = self.prefixes[node][:same]
            for entry in log[same:]:
                prefixes.append(
                    self._numbers.setdefault(
                        (prefixes[-1] if prefixes else -1, repr(entry)), len(self._numbers)
                    )
                )
            self.logs[node] = log
            self.prefixes[node] = prefixes
        if len(self.committed) < (index := step.after["commit_index"] or 0) <= len(self.logs[node]):
            self.committed = self.logs[node][:index]
        return same


LOG = ("log", "discarded", "commit_index")
log_matching = Rule(
    "Log Matching",
    "If two logs hold an entry with the same index and term, they are identical up to that index.",
    memory=Logs,
)


@log_matching.on_change(*LOG)
def _logs_differ(past: Past, step: Step) -> Finding | None:
    logs = past.memory
    node = step.node
    for place in range(logs.update(step), len(logs.logs[node])):
        term = (logs.logs[node][place] or {}).get("term")
        prefix = logs.prefixes[node][place]
        first, other = logs.facts.setdefault((place, term), (prefix, node))
        if first != prefix:
            who = f"{other} and {node} have each had" if other != node else f"{node} has twice had"
            diagnosis, hint = mismatch(step)
            text = (
                f"{who} an entry of term {term} at index {place + 1}, in logs that differ up to "
                "that index"
            )
            return Finding(text, [other, node], hint, diagnosis)
    return None


leader_append_only = Rule(
    "Leader Append-Only", "A leader never overwrites or deletes entries in its log.", memory=Logs
)


@leader_append_only.on_change(*LOG)
def _leader_rewrites(past: Past, step: Step) -> Finding | None:
    length = len(past.memory.logs[step.node])
    leads = step.after["role"] == "leader"
    if (
        (same := past.memory.update(step)) < length
        and leads
        and not {"role", "term"} & step.changed.keys()
    ):
        text = (
            f"{step.node}, the leader of term {step.after['term']}, changed or deleted its own "
            f"entry at index {same + 1}"
        )
        return Finding(
            text, [step.node], "A leader only appends. Only the followers' logs are overwritten"
        )
    return None


leader_completeness = Rule(
    "Leader Completeness",
    "An entry that is committed in a term is in the log of every leader of a later term.",
    memory=Logs,
)


@leader_completeness.on_change(*LOG, "role")
def _incomplete(past: Past, step: Step) -> Finding | None:
    logs = past.memory
    node = step.node
    term = step.after["term"] or 0
    logs.update(step)
    # by term
    commits = logs.facts.setdefault("commits", {})
    leaders = logs.facts.setdefault("leaders", {})
    index = min(step.after["commit_index"] or 0, len(logs.logs[node]))
    pairs: list[tuple[int, int]] = []
    if step.after["role"] == "leader" and term not in leaders:
        leaders[term] = node, logs.prefixes[node]
        pairs += [(since, term) for since in commits if since < term]
    if index > commits.get(term, (0,))[0]:
        commits[term] = index, logs.prefixes[node], logs.logs[node], node
        pairs += [(term, later) for later in leaders if later > term]
    for since, later in pairs:
        (index, prefixes, log, who), (leader, held) = commits[since], leaders[later]
        if held[index - 1 : index] != prefixes[index - 1 : index]:
            place = next(
                place for place in range(index) if held[place : place + 1] != [prefixes[place]]
            )
            text = (
                f"{who} committed index {place + 1} in term {since} "
                f"({entry_in_words(log[place])}), but {leader} was elected leader of term {later} "
                "although its log is missing that entry"
            )
            return Finding(
                text,
                [who, leader],
                "Was that entry stored on a majority? If so, why did one of those servers vote "
                f"for {leader}?",
            )
    return None


state_machine_safety = Rule(
    "State Machine Safety", "No two servers apply different entries at the same index.", memory=Logs
)


@state_machine_safety.on_change(*LOG, "last_applied")
def _applied_differently(past: Past, step: Step) -> Finding | None:
    logs = past.memory
    node = step.node
    logs.update(step)
    start = 0 if step.cause == "boot" else step.before["last_applied"] or 0
    for index, entry in enumerate(
        logs.logs[node][start : step.after["last_applied"] or 0], start + 1
    ):
        first, other = logs.facts.setdefault(index, (node, entry))
        if other != entry:
            text = (
                f"at index {index}, {first} applied {entry_in_words(other)}, but {node} applied "
                f"{entry_in_words(entry)}"
            )
            return Finding(text, [first, node])
    return None


committed_entries_stay = Rule(
    "Durable commits",
    "A server never changes or loses an entry that it knows to be committed.",
    memory=Logs,
)


@committed_entries_stay.on_change(*LOG)
def _committed_entry_lost(past: Past, step: Step) -> Finding | None:
    logs = past.memory
    node = step.node
    if (same := logs.update(step)) < logs.facts.get(node, 0):
        text = (
            f"{node} knew that index {same + 1} was committed, and then changed or lost that entry"
        )
        if step.cause == "boot":
            hint = "Entries must be on disk before they count towards a majority"
            if step.after["discarded"]:
                hint = (
                    "Which snapshot and log entries did it find on its disk, and which did it keep?"
                )
            return Finding(f"{text} after a restart", [node], hint, "not-durable")
        return Finding(text, [node], "When may a follower delete an entry?", "deleted")
    logs.facts[node] = max(
        logs.facts.get(node, 0), min(step.after["commit_index"] or 0, len(logs.logs[node]))
    )
    return None


# --- clients, compaction and availability (Ongaro 2014, chapters 4 to 6)

sends_clients_on = Rule(
    "Redirection",
    "A server that rejects a command because it is not the leader never names itself as the "
    "leader.",
)


@sends_clients_on.on_reply()
def _names_itself(past: Past, call: Call) -> Finding | None:
    if call.reply and call.reply["$"] == "Refused" and call.reply["leader"] == call.node:
        text = (
            f"{call.node} rejected {call.client}'s command because it is not the leader, but "
            "named itself as the leader"
        )
        return Finding(text, [call.node])
    return None


at_most_once = Rule(
    "At most once",
    "A command takes effect once, however often it is retried.",
    memory=lambda: defaultdict(set),
)


@at_most_once.on_request("Append")
def _appends(past: Past, call: Call) -> None:
    serial = call.request["serial"]
    past.memory[call.request["value"]].add(call.seq if serial is None else (call.client, serial))


@at_most_once.on_reply()
def _repeated(past: Past, call: Call) -> Finding | None:
    read = call.reply and call.reply["value"]
    for element in read if isinstance(read, list) else ():
        if (times := read.count(element)) > len(past.memory[element]):  # type: ignore[union-attr]
            text = (
                f"{element!r} was appended once, but {call.client} reads it {times} times: "
                f"{show(tuple(read))}"
            )  # type: ignore[arg-type]
            return Finding(text, [call.node])
    return None


def log_stays_small(most: int) -> Rule:
    """The rule that no server keeps more than `most` entries that it has applied (Ongaro 2014,
    section 5.1).
    """
    rule = Rule("Compaction", f"A server keeps at most {most} applied entries in its log.", "cost")

    @rule.on_change("last_applied", "discarded")
    def _too_long(past: Past, step: Step) -> Finding | None:
        if (kept := (step.after["last_applied"] or 0) - (step.after["discarded"] or 0)) > most:
            return Finding(
                f"{step.node} keeps {kept} applied entries in its log instead of a snapshot",
                [step.node],
            )
        return None

    return rule


leads_with_a_majority = Rule(
    "Check quorum", "A leader that is partitioned from the majority steps down.", "liveness"
)


@leads_with_a_majority.on_stable(0.7)
def _leads_alone(past: Past) -> Finding | None:
    majority = past.majority()
    for node in past.up if majority else ():
        if node not in majority and past.state[node]["role"] == "leader":
            return Finding(
                f"{node} is still the leader {past.stable_for:.1f} s after it was cut off from "
                "the majority",
                [node],
            )
    return None


undisturbed = Rule(
    "No disruption", "While a leader can reach a majority, no server starts a new term.", "liveness"
)


@undisturbed.on_change("role", "term")
def _disrupts(past: Past, step: Step) -> Finding | None:
    led = past.memory
    term = step.after["term"]
    if not led and step.after["role"] == "leader":
        led.update(term=term, leader=step.node)
    elif led and term > led["term"]:
        text = (
            f"{step.node} moves to term {term}, although {led['leader']} is the leader of term "
            f"{led['term']} and can reach a majority"
        )
        hint = (
            "Before a server starts a new term, it asks the others whether they have lost their "
            "leader (pre-vote)"
        )
        return Finding(text, [step.node, led["leader"]], hint)
    return None


def leader_of(cluster: Cluster) -> str | None:
    """The id of the leader with the highest term in `cluster`, or None if no node is a leader."""
    nodes: Any = cluster.nodes
    leaders = [(node.term, id) for id, node in nodes.items() if node.role == "leader"]
    return max(leaders)[1] if leaders else None
