"""Safety, liveness and cost of Raft log replication (Ongaro and Ousterhout 2014, sections 5.3 and 5.4). Each safety
rule targets a common misconception, and fires long before two servers apply different commands."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import wraps
from typing import Any, NamedTuple

from labkit import Event, Trace
from labkit.check import ClusterState, Violation, events, events_with_state, read_once, show
from labkit.protocols.raft.invariants import DEPOSED, DISTURBANCES, led_between

# --- safety of log replication
ATTRIBUTES = {"role": str, "term": int, "log": list, "commit_index": int, "applied": list}


class Step(NamedTuple):
    """A step of a server that changed something: what it showed before and after, and which message made it do so."""

    event: Event
    before: dict[str, Any]  # of the first step after a restart: what it showed when it crashed
    now: dict[str, Any]
    message: Event | None
    booted: bool

    @property
    def entries(self) -> dict[str, Any] | None:
        """The AppendEntries that it reacted to."""
        message = self.message
        return message.data if message is not None and message.data.get("$") == "AppendEntries" else None


@read_once
def steps(trace: Trace) -> list[Step]:
    """All steps in which a server changed what it shows."""
    shown: dict[str, dict[str, Any]] = {}
    heard: dict[str, Event] = {}
    booted: set[str] = set()
    found: list[Step] = []
    for event in events(trace, "start", "deliver", "timer", "state"):
        node = str(event.node)
        if event.kind == "start":
            booted.add(node)
            heard.pop(node, None)
        elif event.kind == "timer":
            heard.pop(node, None)
        elif event.kind == "deliver":
            heard[node] = event
        else:
            before, message = shown.get(node, {}), heard.get(node)
            shown[node] = {**({} if node in booted else before), **event.data}
            if message is not None and message.time < event.time:
                message = None
            found.append(Step(event, before, shown[node], message, node in booted))
            booted.discard(node)
    return found


def term_of(entry: Any) -> Any:
    """An entry's term. In a message it is an object, in a node's state plain data."""
    return entry.get("term") if isinstance(entry, dict) else getattr(entry, "term", None)


def named(log: list[Any], index: int) -> str:
    """An entry, as "“milk” (index 3)"."""
    command = log[index - 1].get("command") if index <= len(log) else None
    return f"index {index}" if command is None else f"{show(command)} (index {index})"


def ends(log: list[Any]) -> str:
    """How far a log reaches, in words."""
    return f"ends with index {len(log)} of term {term_of(log[-1])}" if log else "is empty"


@read_once
def shows_its_state(trace: Trace) -> Violation | None:
    """A server shows what the checks look at."""
    for step in steps(trace):
        node = str(step.event.node)
        for name, kind in ATTRIBUTES.items():
            value = step.now.get(name)
            if not isinstance(value, kind) or isinstance(value, bool):
                what = f"{node}'s attribute {name} is {value!r}" if name in step.now else f"{node} has no {name}"
                hint = f"The checks look at {', '.join(ATTRIBUTES)}. Set them in start, before anything else"
                return Violation.at(step.event, "Servers show their state", what, node, hint=hint)
        if any(not isinstance(entry, dict) or "term" not in entry for entry in step.now["log"][-1:]):
            what, hint = f"{node}'s log holds something that is no Entry", "The log is a list of entries: Entry(...)"
            return Violation.at(step.event, "Servers show their state", what, node, hint=hint)
        if any(not isinstance(one, list) or len(one) != 2 for one in step.now["applied"][-1:]):
            what = f"{node}'s applied ends with {step.now['applied'][-1]!r}"
            hint = "It is a list of pairs: apply adds (index, command)"
            return Violation.at(step.event, "Servers show their state", what, node, hint=hint)
    return None


def if_shown(rule: Callable[[Trace], Violation | None]) -> Callable[[Trace], Violation | None]:
    """A rule that reads the servers' logs, for runs in which all of them have one."""

    @wraps(rule)
    def asked(trace: Trace) -> Violation | None:
        return None if shows_its_state(trace) else rule(trace)

    return asked


def checks_what_comes_before(trace: Trace) -> Violation | None:
    """A follower takes entries only if it has the one before them (section 5.3, the consistency check)."""
    for step in steps(trace):
        told, log = step.entries, step.before.get("log", [])
        if told is None or step.now["log"] == log or not told["entries"] or step.booted:
            continue
        node, previous = str(step.event.node), told["previous_index"]
        if previous <= len(log) and (not previous or term_of(log[previous - 1]) == told["previous_term"]):
            continue
        leader = str(told["leader"])
        mine = f"an entry of term {term_of(log[previous - 1])}" if previous <= len(log) else "nothing"
        what = (
            f"{node} took entries from index {previous + 1} on. But at index {previous} {leader} has an entry of term "
            f"{told['previous_term']}, and {node} has {mine}"
        )
        hint = "Before you store anything, compare the entry before it: its index, and its term"
        return Violation.at(step.event, "Entries fit", what, node, leader, hint=hint)
    return None


def keeps_what_fits(trace: Trace) -> Violation | None:
    """A follower drops an entry only if the leader has another one in its place (Figure 2, AppendEntries, rule 3)."""
    for step in steps(trace):
        told, old, new = step.entries, step.before.get("log", []), step.now["log"]
        if told is None or new[: len(old)] == old or step.booted:
            continue
        node, previous = str(step.event.node), told["previous_index"]
        first = max(previous, 1)
        theirs = [told["previous_term"], *map(term_of, told["entries"])][first - previous :]
        if any(term_of(mine) != its for mine, its in zip(old[first - 1 :], theirs, strict=False)):
            if len(new) <= previous + len(told["entries"]):
                continue
            what = (
                f"{node} replaced an entry by the leader's, and kept {named(new, previous + len(told['entries']) + 1)}"
            )
            hint = "What follows a wrong entry is wrong, too: it came from the same leader, who had lost"
            return Violation.at(step.event, "What follows a wrong entry goes", what, node, hint=hint)
        gone = next(place for place, entry in enumerate(old, 1) if new[place - 1 : place] != [entry])
        what = f"{node} dropped {named(old, gone)}, though {step.message.peer}'s message has nothing else there"  # type: ignore[union-attr]
        hint = (
            "The message may be late, or carry only a few of the leader's entries. Drop an entry if the message has "
            "another one at its index, and only then"
        )
        return Violation.at(step.event, "Entries are not dropped for nothing", what, node, hint=hint)
    return None


def leaders_only_append(trace: Trace) -> Violation | None:
    """Leader Append-Only: a leader never overwrites or deletes entries in its log (Figure 3)."""
    for step in steps(trace):
        old, new, node = step.before.get("log", []), step.now["log"], str(step.event.node)
        leads = step.before.get("role") == step.now["role"] == "leader" and step.before["term"] == step.now["term"]
        if leads and not step.booted and new[: len(old)] != old:
            what = f"{node} leads term {step.now['term']}, and changed or dropped entries of its own log"
            hint = "A leader only appends. It's the followers' logs that are made to fit"
            return Violation.at(step.event, "Leaders only append", what, node, hint=hint)
    return None


class Answer(NamedTuple):
    """What a server answered, to which message, and what all servers showed just after that step."""

    event: Event
    asked: Event | None
    shown: dict[str, dict[str, Any]]


@read_once
def answers(trace: Trace) -> list[Answer]:
    """All answers to a leader's entries and to customers' commands."""
    shown: dict[str, dict[str, Any]] = {}
    heard: dict[tuple[str | None, str | None], Event] = {}
    given: list[tuple[Event, Event | None]] = []
    found: list[Answer] = []
    for event in events(trace, "deliver", "send", "state"):
        if event.kind == "state":
            shown = {**shown, str(event.node): {**shown.get(str(event.node), {}), **event.data}}
        if event.kind != "send":
            found += [Answer(answer, asked, shown) for answer, asked in given]
            given = []
        if event.kind == "deliver":
            heard[event.node, event.peer] = event
        elif event.kind == "send" and event.data.get("$") in ("Appended", "Proposed"):
            given.append((event, heard.get((event.node, event.peer))))
    return found


def remembers_its_log(trace: Trace) -> Violation | None:
    """What a server has told others that it has is still there after a restart."""
    sure = [(event.seq, str(event.node), event.data["index"]) for event in events(trace, "send") if _confirms(event)]
    for step in steps(trace):
        node, log, old = str(step.event.node), step.now["log"], step.before.get("log", [])
        if not step.booted or log[: len(old)] == old:
            continue
        counted = step.before["commit_index"] if step.before["role"] == "leader" else 0
        reach = max((index for seq, who, index in sure if who == node and seq < step.event.seq), default=0)
        old = old[: max(reach, counted)]
        if log[: len(old)] != old:
            left = f"only the first {len(log)}" if log else "none of them"
            what = (
                f"{node} had entries up to index {len(old)}, and others counted on that. It restarted, and has {left}"
            )
            hint = "The log must be on the disk before anybody hears of it"
            return Violation.at(step.event, "Logs survive a crash", what, node, hint=hint)
    return None


def _confirms(event: Event) -> bool:
    return bool(event.data.get("$") == "Appended" and event.data["success"])


def confirms_what_is_the_same(trace: Trace) -> Violation | None:
    """A follower that says "the same up to here" is right (Figure 2: matchIndex)."""
    for answer, asked, shown in answers(trace):
        if answer.data["$"] != "Appended":
            continue
        node, leader, index = str(answer.node), str(answer.peer), answer.data["index"]
        mine, theirs = shown[node]["log"][:index], shown.get(leader, {"term": 0})
        if not answer.data["success"] or theirs["term"] != answer.data["term"]:
            continue
        if len(mine) == index and mine == theirs["log"][:index]:
            continue
        hint = (
            "The message shows you the leader's log up to the last entry in it. What you have after that may be a "
            "leftover of an earlier leader"
        )
        previous = asked.data["previous_index"] if asked is not None and "previous_index" in asked.data else 0
        if mine[:previous] != theirs["log"][:previous]:
            hint = "Before you say yes, compare the entry before the new ones: its index, and its term"
        log = shown[node]["log"]
        if twice := next((one["command"] for one in log if one["command"] is not None and log.count(one) > 1), None):
            hint = f"{node} has {show(twice)} twice. A message may bring entries that are in the log already"
        what = f"{node} told {leader} that their logs are the same up to index {index}, and they aren't"
        return Violation.at(answer, "Followers confirm what is the same", what, node, leader, hint=hint)
    return None


def votes_for_complete_logs(trace: Trace) -> Violation | None:
    """A voter refuses a candidate whose log is less up-to-date than its own (section 5.4.1)."""
    logs: dict[str, list[Any]] = {}
    asked: dict[tuple[str, str], dict[str, Any]] = {}
    for event in events(trace, "deliver", "send", "state"):
        node, peer = str(event.node), str(event.peer)
        if event.kind == "state":
            logs[node] = event.data.get("log", logs.get(node, []))
        elif event.kind == "deliver" and event.data.get("$") == "RequestVote":
            asked[node, peer] = event.data
        elif event.kind == "send" and event.data.get("$") == "Vote" and event.data.get("granted") is True:
            log, its = logs.get(node, []), asked.get((node, peer))
            last = (term_of(log[-1]), len(log)) if log else (0, 0)
            if its is None or (its["last_term"], its["last_index"]) >= last:
                continue
            reach = f"index {its['last_index']} of term {its['last_term']}" if its["last_index"] else "nothing at all"
            what = f"{node} voted for {peer}, whose log ends with {reach}. Its own {ends(log)}"
            hint = (
                f"If {peer} wins, it may overwrite what is final. The log whose last entry has the later term is more "
                "up to date; if the terms are the same, the longer one"
            )
            return Violation.at(event, "Votes for complete logs", what, node, peer, hint=hint)
    return None


def commit_index_grows(trace: Trace) -> Violation | None:
    """While a server runs, its commit index never goes back (Figure 2: "increases monotonically")."""
    for step in steps(trace):
        old, new, node = step.before.get("commit_index", 0), step.now["commit_index"], str(step.event.node)
        if new < old and not step.booted:
            what = f"{node} knew that its log is final up to index {old}, and went back to {new}"
            hint = "What is committed stays committed. A late message may carry an old commit index"
            if step.now["role"] == "leader":
                hint = "What is committed stays committed, also when another server becomes the leader"
            return Violation.at(step.event, "The commit index only grows", what, node, hint=hint)
    return None


def commits_by_majority(trace: Trace) -> Violation | None:
    """A leader takes an entry for committed once a majority of the logs has it; a follower, once the leader says so and
    it has the same entry."""
    logs: dict[str, list[Any]] = {}
    for step in steps(trace):
        node, log, index = str(step.event.node), step.now["log"], step.now["commit_index"]
        logs[node] = log
        if index <= step.before.get("commit_index", 0) or step.booted:
            continue
        if index > len(log):
            what = f"{node} takes its log for final up to index {index}, and it {ends(log)}"
            hint = "The leader may know of more entries than it has sent. Commit only what you have"
            return Violation.at(step.event, "Committed by a majority", what, node, hint=hint)
        holders = [id for id, held in logs.items() if held[:index] == log[:index]]
        if step.now["role"] == "leader" and 2 * len(holders) <= len(trace.nodes):
            have = f"only {' and '.join(holders)} have it" if len(holders) > 1 else "nobody else has it"
            what = f"{node} takes {named(log, index)} for committed, and {have}"
            hint = f"Of {len(trace.nodes)} servers, {len(trace.nodes) // 2 + 1} must have it"
            return Violation.at(step.event, "Committed by a majority", what, node, hint=hint)
        leader = str(step.message.peer) if step.message is not None and step.entries is not None else node
        if log[:index] != logs.get(leader, log)[:index] and logs[leader][index - 1 :]:
            wrong = next(place for place in range(index) if logs[leader][place] != log[place]) + 1
            what = (
                f"{node} takes its {named(log, wrong)} for committed, and {leader}, the leader, has another entry there"
            )
            hint = (
                "The leader speaks of its own log. A message compares two logs up to its last entry, and not any "
                "further: what comes after that may be a leftover of an earlier leader"
            )
            return Violation.at(step.event, "Committed by a majority", what, node, leader, hint=hint)
    return None


def counts_only_its_own_term(trace: Trace) -> Violation | None:
    """A leader counts copies only of entries of its own term; what is older is committed with them (section 5.4.2)."""
    for step in steps(trace):
        node, log, index, term = str(step.event.node), step.now["log"], step.now["commit_index"], step.now["term"]
        rises = index > step.before.get("commit_index", 0) and step.before.get("role") == step.now["role"] == "leader"
        if rises and not step.booted and index <= len(log) and term_of(log[index - 1]) != term:
            what = (
                f"{node} leads term {term}, and takes {named(log, index)} of term {term_of(log[index - 1])} for "
                "committed, because a majority has it. A later leader may still overwrite it"
            )
            hint = (
                "This is Figure 8 of the paper. Count the copies of entries of your own term only: once one of them is "
                "committed, so is everything before it"
            )
            return Violation.at(step.event, "Counts only its own term", what, node, hint=hint)
    return None


def applies_in_order(trace: Trace) -> Violation | None:
    """Each server applies every committed command once, in the order of the log; and all apply the same."""
    first: dict[int, tuple[str, Any]] = {}
    for step in steps(trace):
        node, new = str(step.event.node), step.now["applied"]
        old = [] if step.booted else step.before.get("applied", [])
        last = old[-1][0] if old else 0
        for index, command in new[len(old) :]:
            if violation := _misapplied(step, last, index, command):
                return violation
            other, theirs = first.setdefault(index, (node, command))
            if theirs != command:
                what = f"at index {index} {other} applied {show(theirs)}, and {node} {show(command)}"
                return Violation.at(step.event, "All apply the same", what, other, node)
            last = index
    return None


def _misapplied(step: Step, last: int, index: int, command: Any) -> Violation | None:
    node, log, what, hint = str(step.event.node), step.now["log"], "", ""
    if command is None:
        what = f"{node} applied index {index}, which holds no command"
        hint = "A leader may begin its term with an entry that nobody asked for. There is nothing to apply"
    elif index <= last:
        what = f"{node} applied index {index} after index {last}"
        hint = "Each entry is applied once. Remember how far you have come: most messages say nothing new"
    elif index > step.now["commit_index"]:
        what = f"{node} applied {show(command)} (index {index}), and its commit index is {step.now['commit_index']}"
        hint = "What isn't committed may still be overwritten"
    elif index > len(log) or log[index - 1].get("command") != command:
        what = f"{node} applied {show(command)} as index {index}, and its log has something else there"
        hint = "The first entry has index 1"
    elif left := [place for place in range(last + 1, index) if log[place - 1].get("command") is not None]:
        what = f"{node} applied {show(command)} (index {index}), but not {named(log, left[0])}"
        hint = "The commit index may grow by several entries at once. Apply them all, in their order"
        if not last:
            hint = "After a restart, a server begins again with the first: what it had carried out was in its memory"
    return Violation.at(step.event, "Applied in order", what, node, hint=hint) if what else None


def promises_what_it_does(trace: Trace) -> Violation | None:
    """A server that tells a customer an index leads, and has the command there."""
    for answer, asked, shown in answers(trace):
        if answer.data["$"] != "Proposed":
            continue
        node, index, command = str(answer.node), answer.data["index"], asked and asked.data.get("command")
        role, log = shown[node]["role"], shown[node]["log"]
        if index is None:
            continue
        what = f"{node} said that {show(command)} will have index {index}"
        if role != "leader":
            what, hint = f"{what}, and it's a {role}", "Only a leader takes commands. Others return None"
        elif not 0 < index <= len(log) or log[index - 1].get("command") != command:
            what, hint = f"{what}, and its log has something else there", "The first entry has index 1"
        else:
            continue
        return Violation.at(answer, "Leaders keep their word", what, node, hint=hint)
    return None


# --- liveness and cost
SOON = 1.0  # seconds of calm in which everybody applies what a leader has accepted
COPIES = 3.0  # of each entry, on average, that a leader may send to a follower on a quiet network
REFUSALS = 12  # in a row, while a leader looks for the place where two logs part
IDLE, HEARTBEATS = 0.5, 15  # seconds, and how many messages a leader may send to a follower in them
ANSWER = 0.1  # seconds that a leader may take to answer a customer
PATIENCE, PAUSE = 2.0, 1.0  # seconds: how long customers ask in vain at most; whoever pauses so long has stopped asking


def leaders_take_commands(trace: Trace) -> Violation | None:
    """Whoever leads takes what customers propose, and says so at once."""
    leads: dict[str, bool] = {}
    asked: dict[tuple[str | None, str | None], Event] = {}
    for event in events(trace, "start", "crash", "state", "deliver", "send"):
        node, pair = str(event.node), (event.node, event.peer)
        if event.kind in ("start", "crash") or (event.kind == "state" and "role" in event.data):
            leads[node] = event.kind == "state" and event.data["role"] == "leader"
            asked = {key: one for key, one in asked.items() if leads[node] or key[0] != node}
        elif event.kind == "deliver" and event.data.get("$") == "Propose" and leads.get(node):
            asked[pair] = event
        elif event.kind == "send" and event.data.get("$") == "Proposed" and event.data["index"] is not None:
            asked.pop(pair, None)
        first = next(iter(asked.values()), event)
        if event.time > first.time + ANSWER:
            command = first.data["command"]
            what = f"{first.node} leads, and didn't take {show(command)} when {first.peer} proposed it"
            hint = "A leader puts the command into its log, and answers with the index that it has there"
            if _in_the_log(trace, str(first.node), command):
                what = f"{first.node} took {show(command)}, and {first.peer}, who proposed it, has no answer yet"
                hint = "Tell the index at once. It's a promise, not a result: a majority may not be there for long"
            return Violation.at(first, "Leaders take commands", what, first.node, hint=hint)
    return None


def _in_the_log(trace: Trace, node: str, command: Any) -> bool:
    logs = (event.data.get("log") for event in events(trace, "state") if event.node == node)
    return any(entry.get("command") == command for log in logs for entry in (log or ())[-20:])


def clients_make_progress(trace: Trace) -> Violation | None:
    """Progress: while customers go on proposing commands and nothing disturbs the servers, all servers that can talk
    apply something new, whoever leads."""
    asked: list[float] = []
    behind: set[str] = set()
    for event, moment in events_with_state(trace, "invoke", "state", *DISTURBANCES):
        if event.kind == "state":
            behind -= {str(event.node)} if event.data.get("applied") else set()
            asked = asked if behind else []
        elif event.kind != "invoke" or (asked and event.time > asked[-1] + PAUSE):
            asked = []
        elif not asked:
            behind = {*moment.majority(trace.nodes)} if moment.clean else set()
        if event.kind == "invoke" and behind:
            asked.append(event.time)
            if event.time > asked[0] + PATIENCE:
                return _in_vain(trace, event, asked, sorted(behind))
    return None


def _in_vain(trace: Trace, event: Event, asked: list[float], behind: list[str]) -> Violation:
    led = led_between(trace, asked[0], event.time)
    what = (
        f"customers have proposed {len(asked)} commands since {asked[0]:.2f} s, nothing was in the way, and "
        f"{behind[0]} has applied none of them"
    )
    hint = "What has to happen between `propose` and `apply`?"
    if len(led) > 1:
        what = f"{what}. Leaders came and went: {', '.join(led)}"
        hint = DEPOSED
    return Violation.at(event, "Customers get on", what, *behind, hint=hint)


def applied_everywhere(trace: Trace) -> Violation | None:
    """Progress: when a leader has accepted a command and nothing disturbs it, all who can hear it apply the command."""
    moment, since = ClusterState(), 0.0
    waiting: dict[tuple[str, int, int], Event] = {}  # leader, term and index: when it accepted a command
    for event in events(trace, "send", "state", *DISTURBANCES):
        while waiting and event.time > max(since, next(iter(waiting.values())).time) + SOON:
            leader, term, index = key = next(iter(waiting))
            accepted, state = waiting.pop(key), moment.state.get(leader, {})
            leads = moment.clean and state.get("role") == "leader" and state.get("term") == term
            if leads and (violation := _behind(moment, trace, leader, index, accepted)):
                return violation
        if event.kind != "send":
            moment.apply(event)
            since = event.time if event.kind != "state" else since
        elif event.data.get("$") == "Proposed" and event.data["index"] is not None:
            node = str(event.node)
            waiting[node, moment.state[node].get("term", 0), event.data["index"]] = event
    return None


def _behind(moment: ClusterState, trace: Trace, leader: str, index: int, accepted: Event) -> Violation | None:
    """Who hasn't applied an entry that the leader has had for long, and what that server lacks."""
    majority = moment.majority(trace.nodes)
    if leader not in majority:
        return None
    log = moment.state[leader]["log"]
    for node in sorted(majority, key=lambda id: id != leader):
        state = moment.state[node]
        if (
            any(place == index for place, _ in state["applied"])
            or index > len(log)
            or log[index - 1]["command"] is None
        ):
            continue
        mine, entry = state["log"], named(log, index)
        time = f"{accepted.time:.2f} s"
        if mine[:index] != log[:index]:
            what = f"{leader} took {entry} at {time}, and {node} still doesn't have it"
            hint = _unsent(trace, leader, node, accepted)
        elif node == leader and state["commit_index"] < index:
            what = f"{leader} took {entry} at {time}. A majority has it, and {leader} doesn't take it for committed"
            hint = "Each answer of a follower may be the one that makes a majority"
        elif state["commit_index"] < index:
            what = f"{entry} is committed, and {node}, which has it, doesn't know that"
            hint = _unheard(trace, leader, node)
        else:
            what = f"{node} knows that {entry} is committed, and hasn't applied it"
            hint = "Whenever the commit index grows, there is something to apply"
        return Violation("Everybody applies it", what, moment.event.seq, moment.event.time, (node, leader), hint=hint)  # type: ignore[union-attr]
    return None


def _unsent(trace: Trace, leader: str, node: str, accepted: Event) -> str:
    """Why a follower may lack an entry, as far as the messages tell."""
    sent = [
        event.data["entries"] for event in events(trace, "send")
        if event.time >= accepted.time and event.data.get("$") == "AppendEntries" and event[3:5] == (leader, node)
    ]  # fmt: skip
    if not sent:
        return f"{leader} has sent {node} nothing since then"
    if not any(sent[-5:]):
        return f"{leader} sends {node} empty heartbeats. Messages get lost, and servers come back: how does it notice?"
    if (lost := remembers_its_log(trace)) and node in lost.nodes:
        return f"{node} lost entries when it restarted. {lost.hint}"
    return f"{leader} sends {node} entries that it can't use. A refusal should make the leader go further back"


def _unheard(trace: Trace, leader: str, node: str) -> str:
    """Why a follower may not know what is committed."""
    answers = [
        event.data for event in events(trace, "send") if event.data.get("$") == "Appended" and event.node == node
    ]
    if answers and not answers[-1]["success"]:
        return f"{node} refuses {leader}'s messages: they begin after the end of its log. Does {leader} go back then?"
    return "The leader's messages say how far its log is committed, heartbeats too"


def each_entry_once(trace: Trace) -> Violation | None:
    """On a quiet network, a leader sends each entry to each follower about once."""
    copies: dict[tuple[str, str], int] = defaultdict(int)
    entries: dict[tuple[str, str], set[tuple[int, Any]]] = defaultdict(set)
    for event in events(trace, "send"):
        if event.data.get("$") != "AppendEntries":
            continue
        pair = str(event.node), str(event.peer)
        for index, entry in enumerate(event.data["entries"], event.data["previous_index"] + 1):
            copies[pair] += 1
            entries[pair].add((index, term_of(entry)))
    for (leader, follower), sent in copies.items():
        different = len(entries[leader, follower])
        if different >= 8 and sent > COPIES * different:
            what = f"{leader} sent {follower} {different} entries, each of them {sent / different:.1f} times on average"
            hint = "Remember what you have sent to whom, or what they have confirmed. Send what comes after that"
            return Violation.at_end(trace, "Each entry is sent once", what, leader, follower, hint=hint)
    return None


def few_when_idle(trace: Trace) -> Violation | None:
    """When nobody asks for anything, a leader sends only heartbeats."""
    times: dict[tuple[str, str], list[float]] = defaultdict(list)
    busy = max((event.time for event in events(trace) if event.kind in ("invoke", *DISTURBANCES)), default=0.0)
    for event in events(trace, "send"):
        if event.time < busy + IDLE or event.data.get("$") != "AppendEntries":
            continue
        sent = times[str(event.node), str(event.peer)]
        sent.append(event.time)
        if len(sent) > HEARTBEATS and event.time < sent[-HEARTBEATS - 1] + IDLE:
            what = (
                f"nobody has asked for anything since {busy:.2f} s, and {event.node} sent {event.peer} "
                f"{HEARTBEATS + 1} messages within {event.time - sent[-HEARTBEATS - 1]:.2f} s"
            )
            hint = (
                "One heartbeat every 0.050 s is enough. Does an answer make the leader send the next message at once?"
            )
            return Violation.at(event, "Few messages when idle", what, event.node, event.peer, hint=hint)
    return None


def repaired_quickly(trace: Trace) -> Violation | None:
    """A leader finds the place where two logs part in a few round trips (section 5.3, the last paragraphs)."""
    for event, answers in _refusals(trace):
        if len(answers) > REFUSALS:
            follower, leader = str(event.node), str(event.peer)
            what = f"{leader} has tried {len(answers)} times to find out where {follower}'s log parts from its own"
            hint = (
                "One step back at a time takes long. A refusal can say where to go on: at the end of a log that is too "
                "short, or before all the entries of a term that is wrong"
            )
            return Violation.at(event, "Logs are repaired quickly", what, leader, follower, hint=hint)
    return None


def _refusals(trace: Trace) -> Iterator[tuple[Event, list[int]]]:
    """Each refusal of a follower that is up to date with the term, with how many there were in a row."""
    row: dict[tuple[str, str], list[int]] = defaultdict(list)
    for event, _ in events_with_state(trace, "send"):
        if event.data.get("$") != "Appended":
            continue
        answers = row[str(event.node), str(event.peer)]
        if event.data["success"]:
            answers.clear()
        else:
            answers.append(event.seq)
            yield event, answers


def messages_per_command(trace: Trace) -> float:
    """AppendEntries for each command and follower, from the first command to the last that was applied."""
    asked = [event.time for event in events(trace, "invoke")]
    applied = [event for event in events(trace, "state") if event.data.get("applied")]
    if not asked or not applied:
        return float("inf")
    sent = [
        event for event in events(trace, "send")
        if asked[0] <= event.time <= applied[-1].time and event.data.get("$") == "AppendEntries"
    ]  # fmt: skip
    commands = max(len(event.data["applied"]) for event in applied)
    return len(sent) / commands / (len(trace.nodes) - 1)
