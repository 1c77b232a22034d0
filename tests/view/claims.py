"""Checks the claim of each caption against the trace.

A claim is compared with the nodes' state at its moment, and with the messages that had arrived by
then. The checks do not use the director, only the meaning of the protocols' attributes.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from labkit.engine.trace.descriptions import brief
from labkit.engine.trace.state import Event
from labkit.engine.trace.trace import Trace
from labkit.protocols.bully.invariants import rank
from labkit.view.director import say, short, story
from labkit.view.parts import inner, inner_state

# The captions of one instant are spread over at most this many virtual seconds.
INSTANT = 1e-4


class Facts:
    """The run just after an event. `node` is the one that a sentence is about."""

    def __init__(self, trace: Trace, seq: int, node: str):
        self.trace = trace
        self.seq = seq
        self.node = node
        self.time = trace[seq].time if seq >= 0 else 0.0
        self.state = {
            id: inner_state(state, self.part(id)) for id, state in trace.after(seq).shown.items()
        }

    def part(self, node: str) -> str | None:
        """The part of a node that the picture shows, such as the Raft in a server."""
        return self.trace.drawn.get(node, {}).get("part")

    def name(self, event: Event) -> str:
        """Return a message's name without the prefix of the node's part."""
        return inner(type(self.trace.message(event)).__name__, self.part(event.node))

    def of(self, node: str, *names: str) -> Any:
        """Return the value of the first of these attributes that a node has."""
        state = self.state.get(node, {})
        return next((state[name] for name in names if name in state), None)

    def all(self, name: str) -> dict[str, Any]:
        return {node: values[name] for node, values in self.state.items() if name in values}

    def happened(self, kind: str, node: str | None = None) -> bool:
        """Whether there is an event of a kind at this moment, at a node."""
        return any(
            abs(event.time - self.time) < 1e-4 for event in self.trace.select(kind, node=node)
        )

    def last_heard(self, node: str, other: str) -> float | None:
        """How long ago a node heard from another."""
        heard = self.trace.select("deliver", node=node)
        times = [event.time for event in heard if event.peer == other and event.seq <= self.seq]
        return self.time - times[-1] if times else None

    def heard_from(self, node: str) -> set[str]:
        """Return the names of the messages from a node that arrived at this moment."""
        now = [
            event
            for event in self.trace.select("deliver")
            if event.peer == node and event.seq <= self.seq
        ]
        return {self.name(event) for event in now if event.time >= self.time - INSTANT}

    def granted(self, candidate: str) -> set[str]:
        """Return the nodes whose votes for its term have reached a candidate, and itself."""
        term = self.of(candidate, "term")
        voters = {candidate}
        for event in self.trace.select("deliver", node=candidate):
            if event.seq <= self.seq:
                message = self.trace.message(event)
                if self.name(event) == "Vote" and message.term == term and message.granted:
                    voters.add(event.peer)
        return voters

    def shards(self, node: str) -> set[int]:
        """The numbers of the shards that a server holds."""
        return {int(shard) for shard in self.of(node, "stores", "shards") or ()}

    def owners(self) -> set[str]:
        """The owners of shards in the newest configuration that the node shows."""
        # it may have crashed
        configs = self.of(self.node, "configs", "configurations", "history") or [{"owners": []}]
        return {*(list(configs.values()) if isinstance(configs, dict) else configs)[-1]["owners"]}

    @property
    def majority(self) -> int:
        if members := self.of(self.node, "members"):  # the latest list that the node has adopted
            return len(members[-1]) // 2 + 1
        # A server counts even if it has never started, but not before it joins.
        present = self.trace.members(self.trace.after(self.seq))
        there = {node for node in present if not node.startswith("client")}
        clients = {node for node, state in self.state.items() if "role" not in state}
        return len(there - clients if len(clients) < len(self.state) else there) // 2 + 1


def holds(item: Any, text: str) -> bool:
    """Return whether a value matches a caption's text for it, such as "x = 7"."""
    if isinstance(item, float):
        return math.isclose(item, float(text.lstrip("≈")), rel_tol=1e-5 if "≈" in text else 0)
    parts = text.strip("“”").replace(" = ", " ").replace(" += ", " Append ").split()
    shown = f"{item} {brief(item, 10_000)}"  # messages are shown as calls of their class
    return all(piece in shown for part in parts for piece in part.split("…"))


def _committed(facts: Facts, said: str) -> bool:
    discarded = facts.all("discarded")
    return any(
        any(
            holds(entry, said)
            for entry in facts.of(node, "log")[
                : facts.of(node, "commit_index") - discarded.get(node, 0)
            ]
        )
        for node, role in facts.all("role").items()
        if role == "leader"
    )


def _chosen(facts: Facts, value: str) -> bool:
    numbers = [
        facts.of(node, "accepted_n")
        for node, has in facts.all("accepted_value").items()
        if has == value
    ]
    return any(numbers.count(number) >= facts.majority for number in numbers)


def _know(facts: Facts, rumour: str) -> int:
    return sum(rumour in known for known in facts.all("rumours").values())


def _suspects(value: Any) -> set[str]:
    """Return the nodes that a value of `suspects` names. A dict has a flag for each peer."""
    return {node for node in value if not isinstance(value, dict) or value[node] is not False}


def _suspect(facts: Facts, other: str) -> int:
    return sum(other in _suspects(value) for value in facts.all("suspects").values())


def _decided(decision: str) -> Callable[[Facts, str], bool]:
    return lambda facts, number: any(
        known.get(number) == decision for known in facts.all("decision").values()
    )


def _has_recorded(facts: Facts, node: str, record: str) -> bool:
    return record in ("its state", f"a balance of {facts.of(node, 'money')}")


def _owned(facts: Facts) -> set[str]:
    """Return the shards that a node's group is responsible for."""
    return {str(shard) for shard in facts.of(facts.node, "owns")}


def _signs(kind: str) -> Callable[[Facts, str, str, int], bool]:
    def claim(facts: Facts, node: str, value: str, round: int) -> bool:
        now = (
            one.data
            for one in facts.trace.select("send", node=node)
            if abs(one.time - facts.time) < INSTANT
        )
        own = (
            one
            for one in now
            if type(one).__name__ == kind and one.signer in ("", node.removesuffix("'"))
        )
        return any(one.round == round and holds(one.value, value) for one in own)

    return claim


CAPTIONS: dict[str, Callable[..., bool]] = {
    "There is no leader yet.": lambda facts: "leader" not in facts.all("role").values(),
    "{} stands for election.": lambda facts, node: facts.of(node, "role") == "candidate",
    "{} needs one more vote to win.": lambda facts, node: (
        len(facts.granted(node)) == facts.majority - 1
    ),
    "{} needs {} more votes to win.": lambda facts, node, n: (
        len(facts.granted(node)) == facts.majority - n
    ),
    "{} becomes leader in term {}.": lambda facts, node, term: (
        (facts.of(node, "role"), facts.of(node, "term")) == ("leader", term)
    ),
    "{} leads.": lambda facts, node: facts.of(node, "role") == "leader",
    "{} steps down as leader.": lambda facts, node: facts.of(node, "role") != "leader",
    # it may win at once
    "{} holds an election.": lambda facts, node: facts.of(node, "role") != "follower",
    "{} hold elections.": lambda facts, nodes: all(
        facts.of(node, "role") != "follower" for node in nodes
    ),
    "{}, the leader, crashes.": lambda facts, node: facts.happened("crash", node),
    "{}, the coordinator, crashes.": lambda facts, node: facts.happened("crash", node),
    "{} crashes.": lambda facts, node: facts.happened("crash", node),
    "{} crash.": lambda facts, nodes: all(facts.happened("crash", node) for node in nodes),
    "{} restarts.": lambda facts, node: facts.happened("start", node),
    "{} starts as a twin of {}.": lambda facts, twin, node: (
        facts.happened("add", twin) and twin == f"{node}'"
    ),
    "{} proposes {} in round {}.": _signs("Proposal"),
    "{} prevotes for {} in round {}.": _signs("Prevote"),
    "{} precommits {} in round {}.": _signs("Precommit"),
    "{} prevotes nil in round {}.": lambda facts, node, round: _signs("Prevote")(
        facts, node, "None", round
    ),
    "{} precommits nil in round {}.": lambda facts, node, round: _signs("Precommit")(
        facts, node, "None", round
    ),
    "{} decides {}.": lambda facts, node, value: holds(facts.of(node, "decision"), value),
    "{} joins the cluster.": lambda facts, node: facts.happened("add", node),
    "{} is removed from the cluster.": lambda facts, node: facts.happened("remove", node),
    "{} is paused.": lambda facts, node: facts.happened("pause", node),
    "{} appends {} to its log.": lambda facts, node, said: any(
        holds(entry, said) for entry in facts.of(node, "log")
    ),
    "{} resumes.": lambda facts, node: facts.happened("resume", node),
    "{} is committed.": _committed,
    "{} more commands are committed, up to {}.": lambda facts, _, said: _committed(facts, said),
    "The value {} is chosen.": _chosen,
    "The value {} is chosen, but {} was already chosen!": lambda facts, now, before: (
        now != before and _chosen(facts, now)
    ),
    "{} accepts {}.": lambda facts, node, value: facts.of(node, "accepted_value") == value,
    "{} tries to become the leader.": lambda facts, node: facts.of(node, "role") == "candidate",
    "{} takes a snapshot and discards {} entries.": lambda facts, node, n: (
        facts.of(node, "discarded") >= n > 0
    ),
    "{} installs {}'s snapshot.": lambda facts, node, other: (
        "InstallSnapshot" in facts.heard_from(other)
    ),
    "{} catches up to command {}.": lambda facts, node, count: len(facts.of(node, "log")) == count,
    "Command {} is chosen: {}.": lambda facts, number, said: any(
        len(log) >= number and (said == "a no-op" or holds(log[number - 1], said))
        for log in facts.all("log").values()
    ),
    "{} has copied chunk {} from {}.": lambda facts, node, chunk, source: (
        facts.of(node, "chunks")[chunk] == facts.of(source, "chunks")[chunk]
    ),
    "{} creates chunk {}.": lambda facts, node, chunk: facts.of(node, "chunks")[chunk] == "",
    "{} deletes chunk {}.": lambda facts, node, chunk: chunk not in facts.of(node, "chunks"),
    "{} declares {} dead.": lambda facts, node, lost: all(
        lost not in servers for servers in facts.of(node, "replicas").values()
    ),
    "Transaction {} commits.": _decided("commit"),
    "Transaction {} aborts.": _decided("abort"),
    "{} learns that transaction {} {}.": lambda facts, node, number, what: (
        facts.of(node, "decision")[number] == what.removesuffix("s")
    ),
    "{} acquires the lock.": lambda facts, node: node in facts.all("holder").values(),
    "The lock is free.": lambda facts: None in facts.all("holder").values(),
    "{}'s lease expires.": lambda facts, node: not facts.of(node, "holding"),
    "{} now has shard {}.": lambda facts, node, shards: facts.shards(node) >= {*shards},
    "{} now has shards {}.": lambda facts, node, shards: facts.shards(node) >= {*shards},
    "{} drops shard {}.": lambda facts, node, shards: not facts.shards(node) & {*shards},
    "{} drops shards {}.": lambda facts, node, shards: not facts.shards(node) & {*shards},
    "Configuration {}: all shards start on {}.": lambda facts, number, servers: (
        facts.owners() == {*servers}
    ),
    "Configuration {}: {} shards go to {}.": lambda facts, number, count, to: (
        facts.owners() >= {*to}
    ),
    "Configuration {}: shard {} goes to {}.": lambda facts, number, shard, to: (
        facts.owners() >= {*to}
    ),
    "Configuration {} begins, and no shard has to move.": lambda facts, number: bool(
        facts.owners()
    ),
    "{} becomes the primary.": lambda facts, node: node in facts.all("primary").values(),
    "{} becomes the backup for {}.": lambda facts, backup, primary: any(
        (facts.of(node, "primary"), facts.of(node, "backup")) == (primary, backup)
        for node in facts.state
    ),
    "{} becomes the primary, with {} as its backup.": lambda facts, *both: any(
        (facts.of(node, "primary"), facts.of(node, "backup")) == both for node in facts.state
    ),
    "Group {} hands off shard {}.": lambda facts, _, gone: not _owned(facts) & {*gone},
    "Group {} hands off shards {}.": lambda facts, _, gone: not _owned(facts) & {*gone},
    "Group {} now owns shard {}.": lambda facts, _, come: {*come} <= _owned(facts),
    "Group {} now owns shards {}.": lambda facts, _, come: {*come} <= _owned(facts),
    "{} coordinates {}'s transaction.": lambda facts, _, client: (
        "Transact" in facts.heard_from(client)
    ),
    "{} removes {} from the chain.": lambda facts, master, node: (
        node not in facts.of(master, "chain")
    ),
    "{} joins the end of the chain.": lambda facts, node: any(
        node in chain for chain in facts.all("chain").values()
    ),
    "{} is now the head.": lambda facts, node: facts.of(node, "predecessor") is None,
    "{} is now the tail.": lambda facts, node: facts.of(node, "successor") is None,
    "{}'s successor is now {}.": lambda facts, node, other: facts.of(node, "successor") == other,
    "{} has reached the tail, {}.": lambda facts, said, node: (
        facts.of(node, "successor") is None and facts.of(node, "number") > 0
    ),
    "{} suspects that {} has crashed.": lambda facts, node, other: (
        other in _suspects(facts.of(node, "suspects"))
    ),
    "{} of {} nodes suspect {}.": lambda facts, count, _, other: _suspect(facts, other) == count,
    "{} trusts {} again.": lambda facts, node, others: (
        not set(others) & _suspects(facts.of(node, "suspects"))
    ),
    "{} is the first to hear “{}”.": lambda facts, node, rumour: _know(facts, rumour) == 1,
    "Half of the nodes know “{}”.": lambda facts, rumour: (
        2 * _know(facts, rumour) >= len(facts.trace.nodes)
    ),
    "All {} nodes know “{}”.": lambda facts, count, rumour: _know(facts, rumour) == count,
    "“{}” spreads: {} of {} nodes know it.": lambda facts, rumour, count, _: (
        _know(facts, rumour) == count
    ),
    "{} applies an update, and now has {}.": lambda facts, node, said: (
        short(facts.of(node, "value"), 40) == said
    ),
    "{} merges the state of {}, and now has {}.": lambda facts, node, other, said: (
        "State" in facts.heard_from(other) and short(facts.of(node, "value"), 40) == said
    ),
    "Served so far: {}. Waiting: {}.": lambda facts, served, waiting: (
        (facts.of("crowd", "served", "done"), sum(facts.all("queue").values())) == (served, waiting)
    ),
    "{} tells {}.": lambda facts, _, node: bool(facts.of(node, "rumours")),
    "The queue length reaches {} at {}.": lambda facts, count, node: (
        facts.of(node, "queue") == count
    ),
    "{} delivers {}.": lambda facts, node, texts: all(
        any(holds(item, text) for item in facts.of(node, "delivered", "shown")) for text in texts
    ),
    "{} enters the critical section.": lambda facts, node: facts.of(node, "phase") == "critical",
    "{} leaves the critical section.": lambda facts, node: facts.of(node, "phase") == "exiting",
    "{} wants to enter the critical section.": lambda facts, node: (
        facts.of(node, "phase") == "trying"
    ),
    "{} returns {}.": lambda facts, node, value: str(facts.of(node, "result")) == value,
    "{} sets {} to {}.": lambda facts, node, name, value: (
        "[" in name
        or value.endswith(" items")
        or holds(facts.of(node, name), value)
        or holds(facts.of("memory", name), value)
    ),
    "Number {} is discarded at {}.": lambda facts, number, node: facts.of(node, "number") > number,
    "{}'s clock advances to {}.": lambda facts, node, said: all(
        part in str(facts.of(node, "vt")) for part in said.strip("[]").split(", ")
    ),
    "{} holds {} back.": lambda facts, node, said: holds(
        [facts.of(node, name) for name in ("delayed", "held", "waiting", "pending")], said
    ),
    "{} finds that {}'s clock is {} ahead.": lambda facts, node, _, span: _about(
        facts.of(node, "offset"), span
    ),
    "{} finds that {}'s clock is {} behind.": lambda facts, node, _, span: _about(
        -facts.of(node, "offset"), span
    ),
    "{} starts a snapshot and records {}.": _has_recorded,
    "{} receives a marker and records {}.": _has_recorded,
    "{}'s snapshot is complete.": lambda facts, node: bool(facts.of(node, "snapshots")),
}

# The kinds of event that a gap does not have, according to its caption.
DENIED_KINDS = {
    "Nothing happens for {}.": {"send", "deliver", "state", "crash"},
    "Nothing changes for {}.": {"state"},
    "For {}, nothing changes. The nodes exchange {} message(s) ({}).": {"state"},
}

# These templates make no claim about a node's state. They report a message, a reply or a fault.
REPORTS = {
    "{} is told in {}'s name: {} for round {}.",
    "{} sends {} in {}'s name.",
    "{}'s transaction is committed.",
    "{}'s transaction is aborted.",
    "In {}, the nodes exchange {} message(s) ({}).",
    "For {}, nothing changes. The nodes exchange {} message(s) ({}).",
    "Nothing changes for {}.",
    "Time advances by {}.",
    "Nothing happens for {}.",
    "{} receives {} from {}.",
    "{}'s timer “{}” expires.",
    "{} updates its state.",
    "The network loses {} from {} to {}.",
    "{} sends {} to {}.",
    "{} receives the reply {}.",
    "{} receives no reply.",
    "{} asks {} to store {}.",
    "{} asks {} to write {}.",
    "{} asks {} to read {}.",
    "{} asks {} for the time.",
    "{} asks {}: {}.",
    "{} starts phase 1 with ballot {}.",
    "{} proposes {}.",
    "{} queries the other replicas.",
    "{} sends {} to the other replicas.",
    "{}'s write is acknowledged.",
    "{} reads {}.",
    "{} reads {} and gets {}.",
    "{} sends {} a full copy of its state.",
    "{} forwards the request to {}.",
    "{} calls {}.{}({}), which returns {}.",
    "{} asks the participants to prepare {}.",
    "{} asks the others for the decision.",
    "{} transfers its state to {}.",
    "{} forwards the update to {}.",
    "{} writes to {}.",
    "{} rejects {}'s request.",
    "{} says {}.",
    "{} forwards {}.",
    "{} sends its number around the ring.",
    "{} send their numbers around the ring.",
    "Request {} is sent to {}.",
    "{} routes request {} to {}.",
    "{} starts processing request {}.",
    "{} finishes request {}.",
    "Request {} is complete.",
    "{} asks {} for {}.",
    "{} sends {} the update {}.",
    "{} proposes {} for slot {}.",
    "{} sends shard {} to {}.",
    "{} sends shards {} to {}.",
    "Configuration {} begins.",
}
CAPTIONS["{}'s “{}” is now {}."] = CAPTIONS["{} sets {} to {}."]

WHYS: dict[str, Callable[..., bool]] = {
    "Its variable “{}” is now {}.": lambda facts, name, value: CAPTIONS["{} sets {} to {}."](
        facts, facts.node, name, value
    ),
    "{} of {} nodes voted for it: {}.": lambda facts, count, size, voters: (
        count == len(voters) >= facts.majority and facts.granted(facts.node) >= set(voters)
    ),
    "Only {} of {} nodes voted for it, which is not a majority!": lambda facts, count, size: (
        count < facts.majority and len(facts.granted(facts.node)) == count
    ),
    "It hasn't heard from {} for {}, so it requests votes for term {}.": (
        lambda facts, other, span, term: (
            facts.of(facts.node, "term") == term
            and _about(facts.last_heard(facts.node, other), span)
        )
    ),
    "It hasn't heard from {} for {}.": lambda facts, other, span: _about(
        facts.last_heard(facts.node, other), span
    ),
    "It has never heard from {}.": lambda facts, other: facts.last_heard(facts.node, other) is None,
    "But {} has not crashed: it is only slow or unreachable.": lambda facts, other: (
        other in facts.state
    ),
    "{} of {} logs contain it, which is a majority.": lambda facts, count, size: count > size / 2,
    "At least {} of {} logs contain it: a majority.": lambda facts, count, size: count > size / 2,
    "The critical section is empty.": lambda facts: "critical" not in facts.all("phase").values(),
    "No other process is in it.": lambda facts: (
        list(facts.all("phase").values()).count("critical") == 1
    ),
    "{} is in the critical section.": lambda facts, nodes: all(
        facts.of(node, "phase") == "critical" for node in nodes
    ),
    "{} are in the critical section.": lambda facts, nodes: all(
        facts.of(node, "phase") == "critical" for node in nodes
    ),
    "All replicas now have this value.": lambda facts: all(
        facts.of(node, "value") == facts.of(facts.node, "value") for node in facts.trace.nodes
    ),
    "It has the highest id.": lambda facts: facts.node == max(facts.trace.nodes, key=rank),
    "Its fencing token, {}, is higher than all earlier ones.": lambda facts, token: all(
        (event.data.get("token") or 0) <= token
        for event in facts.trace.select("state")
        if event.seq <= facts.seq
    ),
    "{} has released it.": lambda facts, node: "Release" in facts.heard_from(node),
    "{} of {} acceptors have accepted it, so every majority includes one of them.": (
        lambda facts, count, size: count > size / 2
    ),
    "The queue at {} is empty.": lambda facts, nodes: all(
        facts.of(node, "queue") == 0 for node in nodes
    ),
}


def _about(seconds: float | None, said: str) -> bool:
    """Return whether a duration matches its text in a caption, to the digits shown."""
    number, unit = said.split()
    told = float(number) / (1000 if unit == "ms" else 1)
    return seconds is not None and abs(seconds - told) <= (0.0006 if unit == "ms" else 0.006 * told)


def tell(trace: Trace) -> list[dict[str, Any]]:
    """The captions of a run."""
    return story(trace)["captions"]


def false_claims(trace: Trace, captions: Sequence[dict[str, Any]]) -> list[str]:
    """Return the sentences of a story that are true after none of the events of their instant."""
    return [
        f"{caption['from']:.4f} s: {say(caption['words'])} {say(caption.get('why', ()))}"
        for caption in captions
        if _denies_an_event(trace, caption)
        or not any(_is_true(caption, facts) for facts in _instant(trace, caption))
    ]


def _denies_an_event(trace: Trace, caption: dict[str, Any]) -> bool:
    """Return whether a gap's caption says that there is no event of a kind, although there is."""
    denied_kinds = DENIED_KINDS.get(caption["words"][0])
    if denied_kinds is None:
        return False
    events = (trace[seq] for seq in range(trace.count(caption["from"]), trace.count(caption["to"])))
    return any(
        event.kind in denied_kinds and event.time < caption["to"]
        for event in events
        if event.kind != "state" or event.data  # An empty one changes nothing.
    )


def _instant(trace: Trace, caption: dict[str, Any]) -> Iterator[Facts]:
    """Return the facts after each event of a caption's instant, the last event first."""
    time = caption.get("at", caption["from"])
    last = trace.count(time) - 1
    node = next(iter(caption.get("nodes", ())), "")
    yield Facts(trace, last, node)
    for seq in range(last - 1, -1, -1):
        if trace[seq].time < time - INSTANT:
            break
        yield Facts(trace, seq, node)


def _is_true(caption: dict[str, Any], facts: Facts) -> bool:
    both = (CAPTIONS, caption["words"]), (WHYS, caption.get("why") or [""])
    return all(claims[words[0]](facts, *words[1:]) for claims, words in both if words[0] in claims)
