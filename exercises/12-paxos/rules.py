"""Safety, liveness and cost of a Paxos log (Lamport 2001, section 2.2), and the workload that exercises it.

Each acceptor and proposer rule targets a common misconception, and fires long before two values are chosen. A server
may count its own vote without sending a message, so the rules allow for whatever it may have done locally.
"""

from __future__ import annotations

import random
from collections import defaultdict
from collections.abc import Mapping, Sequence
from itertools import combinations
from typing import Any, NamedTuple

from labkit import Cluster, Event, LabkitError, Trace
from labkit.authoring import CHANGING, request
from labkit.check import ClusterState, Violation, events, read_once, show

Reported = dict[int, tuple[int, Any]]  # slot: number and value of what was accepted there


class Proposal(NamedTuple):
    """The first time that a server proposes something: which promises had reached it, and what they told."""

    event: Event
    slot: int
    n: int
    value: Any
    told: dict[str, Reported]


def majority(trace: Trace) -> int:
    return len(trace.nodes) // 2 + 1


def listed(names: Any) -> str:
    """ "n1, n2 and n3"; "nobody"."""
    names = sorted(names)
    return " and ".join(filter(None, [", ".join(names[:-1]), *names[-1:]])) or "nobody"


def reported(promise: dict[str, Any]) -> Reported:
    """What a Promise says, with the highest number for each slot. In a message it is objects, elsewhere plain data."""
    found: Reported = {}
    for one in promise["accepted"]:
        slot, n, value = (one.get(name) if isinstance(one, dict) else getattr(one, name, None) for name in FIELDS)
        if isinstance(slot, int) and isinstance(n, int) and n > found.get(slot, (0,))[0]:
            found[slot] = n, value
    return found


FIELDS = ("slot", "n", "value")


@read_once
def proposals(trace: Trace) -> list[Proposal]:
    """What was proposed, each proposal once for each who made it and each value."""
    told: dict[tuple[str, int], dict[str, Reported]] = defaultdict(dict)
    seen: list[Any] = []
    found: list[Proposal] = []
    for event in events(trace, "deliver", "send"):
        node, data = str(event.node), event.data
        if event.kind == "deliver" and data.get("$") == "Promise":
            told[node, data["n"]].setdefault(str(event.peer), reported(data))
        elif event.kind == "send" and data.get("$") == "Accept":
            key = node, data["slot"], data["n"], data["value"]
            if key not in seen[-200:]:
                seen.append(key)
                found.append(Proposal(event, *key[1:], dict(told[node, data["n"]])))
    return found


def one_value_for_each_number(trace: Trace) -> Violation | None:
    """A number and a slot stand for one value, whoever proposes it."""
    first: dict[tuple[int, int], Proposal] = {}
    for one in proposals(trace):
        other = first.setdefault((one.slot, one.n), one)
        if other.value == one.value:
            continue
        who, before = str(one.event.node), str(other.event.node)
        what = f"{before} proposed {show(other.value)} for slot {one.slot} with number {one.n}, and "
        if who != before:
            what += f"{who} {show(one.value)} with the same number"
            hint = "No two servers may ever use the same number. Can a server's place among all servers be part of it?"
        else:
            what += f"later {show(one.value)} with the same number"
            hint = "Whoever has promised this number may have accepted either of them. Ask again, with a higher number"
            if any(event.node == who and event.seq > other.event.seq for event in events(trace, "start")):
                hint = "It has restarted. How does it know which numbers it has used?"
        return Violation.at(one.event, "One value for each number", what, who, before, hint=hint)
    return None


def asks_first(trace: Trace) -> Violation | None:
    """Nobody proposes before a majority has promised. (Whoever has the lowest number of all has nothing to ask.)"""
    numbers = [event.data["n"] for event in events(trace, "send") if event.data.get("$") in ("Prepare", "Accept")]
    for one in proposals(trace):
        node = str(one.event.node)
        if len({*one.told, node}) >= majority(trace) or one.n == min(numbers):
            continue
        others = one.told.keys() - {node}
        heard = f"only {listed(others)} had promised" if others else "nobody had promised"
        what = f"{node} proposed {show(one.value)} for slot {one.slot} with number {one.n}, and {heard} that number"
        hint = (
            f"{majority(trace)} of {len(trace.nodes)} must promise, itself included. Otherwise something may have been "
            "chosen by servers that it hasn't asked"
        )
        return Violation.at(one.event, "Ask a majority first", what, node, hint=hint)
    return None


def stays_with_the_newest(trace: Trace) -> Violation | None:
    """A proposer proposes the value of the highest number that a majority has told it of (P2c); its own if there is
    none. It may have more promises than it needs, and go by some of them."""
    own: dict[tuple[str, int], list[tuple[int, Any]]] = defaultdict(list)  # what a server may have accepted itself
    made = {one.event.seq: one for one in proposals(trace)}
    for event in events(trace, "deliver", "send"):
        if event.data.get("$") != "Accept":
            continue
        node, slot, value = str(event.node), event.data["slot"], event.data["value"]
        one = made.get(event.seq)
        if one is not None:
            others = [(said.get(slot, (0, None)), who) for who, said in one.told.items()]
            heard = sorted(others, key=lambda each: each[0][0], reverse=True)
            spare = len({*one.told, node}) - majority(trace)
            (newest, theirs), who = heard[max(0, spare)] if len(heard) > spare >= 0 else ((0, None), "")
            possible = [said[1] for said, _ in heard[: spare + 1]] + [mine for n, mine in own[node, slot] if n > newest]
            if newest and value not in possible:
                return _not_the_newest(one, heard, newest, theirs, who)
        own[node, slot].append((event.data["n"], value))
    return None


def _not_the_newest(one: Proposal, heard: Any, newest: int, theirs: Any, who: str) -> Violation:
    node = str(one.event.node)
    what = (
        f"{who} told {node} that it had accepted {show(theirs)} for slot {one.slot} (number {newest}), and {node} "
        f"proposed {show(one.value)}"
    )
    hint = f"{show(theirs)} may have been chosen already. {node} can't know, so it must stay with it"
    older = next((said[0] for said, _ in heard if said[0] and said[1] == one.value), None)
    if older is not None:
        what += f", of which it had heard as well, with number {older}"
        hint = "Only the one with the highest number can have been chosen"
    return Violation.at(one.event, "Stay with the newest", what, node, who, hint=hint)


class Acceptor:
    """What others know of an acceptor: what it has promised and accepted, and when."""

    def __init__(self) -> None:
        self.promises: list[tuple[int, Reported | None, str, int]] = []  # number, what it told, whom, and when
        self.accepted: dict[int, dict[int, str]] = defaultdict(dict)  # slot, number: how that is known
        self.asked: dict[tuple[int, int], int] = {}  # slot and number: when it was first asked to accept
        self.booted: list[int] = []
        self.forgotten = 0


def promises_kept(trace: Trace) -> Violation | None:
    """What an acceptor has accepted below a number that it promises, it tells; and it accepts no more of that."""
    acceptors: dict[str, Acceptor] = defaultdict(Acceptor)
    made = {one.event.seq: one for one in proposals(trace)}
    votes: dict[tuple[int, int], set[str]] = defaultdict(set)  # slot and number: who has accepted
    said: set[int] = set()  # slots of which somebody knows what was chosen
    for event in events(trace, "start", "deliver", "send"):
        node, data, violation = acceptors[str(event.node)], event.data, None
        kind = f"{event.kind} {data['$'] if event.kind != 'start' else ''}"
        if event.kind == "start":
            node.booted.append(event.seq)
        elif kind == "deliver Forget":
            node.forgotten = max(node.forgotten, data["slot"])
        elif kind == "deliver Accept":
            node.asked.setdefault((data["slot"], data["n"]), event.seq)
        elif kind == "send Accepted":
            votes[data["slot"], data["n"]].add(str(event.node))
            violation = _accepts(event, node, data["n"])
        elif kind == "send Promise":
            violation = _promises(event, node)
        elif event.seq in made:
            one = made[event.seq]
            if len(one.told.keys() - {event.node}) == majority(trace) - 1:  # so it counts on itself
                node.promises.append((one.n, None, "", event.seq))
        elif kind == "send Chosen" and data["slot"] not in said:
            said.add(data["slot"])
            if own := _own_vote(trace, event, votes):
                violation = _accepts(event, node, own, counted=True)
        if violation is not None:
            return violation
    return None


def _own_vote(trace: Trace, event: Event, votes: Mapping[tuple[int, int], set[str]]) -> int | None:
    """The number of a server's own proposal, if the value can be chosen only because it has accepted that itself."""
    name, slot = str(event.node), event.data["slot"]
    if any(len(who) >= majority(trace) for (each, _), who in votes.items() if each == slot):
        return None
    own = {one.n for one in proposals(trace) if one.slot == slot and one.event.node == name}
    enough = [n for n in own if len(votes.get((slot, n), set()) | {name}) >= majority(trace)]
    return enough[0] if len(enough) == 1 else None


def _accepts(event: Event, node: Acceptor, n: int, counted: bool = False) -> Violation | None:
    name, slot = str(event.node), event.data["slot"]
    known = n in node.accepted[slot]
    for promised, said, whom, when in node.promises:
        before = known or counted or node.asked.get((slot, n), 0) < when  # it may have accepted that before
        told = before if said is None else said.get(slot, (0,))[0] >= n
        if promised > n and not told and slot > node.forgotten:
            what = (
                f"{name} promised {whom} number {promised}" if whom else f"{name} counted on its own promise {promised}"
            )
            what += f", and then {'counted itself among those that ' * counted}accepted proposal {n} for slot {slot}"
            hint = "A promise means: I accept nothing with a lower number any more"
            if counted:
                hint += ". That goes for its own proposals, too"
            return Violation.at(event, "Promises are kept", what, name, hint=_after_a_crash(node, event, hint))
    node.accepted[slot].setdefault(n, f"{name} {'counted itself among those that ' * counted}accepted")
    return None


def _promises(event: Event, node: Acceptor) -> Violation | None:
    name, n, said = str(event.node), event.data["n"], reported(event.data)
    for slot, numbers in node.accepted.items():
        highest = max((one for one in numbers if one < n), default=0)
        if slot > node.forgotten and said.get(slot, (0,))[0] < highest:
            what = f"{numbers[highest]} proposal {highest} for slot {slot}, and doesn't tell {event.peer}"
            hint = f"{event.peer} will believe that nothing can have been chosen there, and propose something else"
            if slot in said:
                what += f", but speaks of proposal {said[slot][0]}"
                hint = "The one with the highest number counts. Having accepted it, take nothing lower any more"
            hint = _after_a_crash(node, event, hint)
            return Violation.at(event, "Promises tell what was accepted", what, name, str(event.peer), hint=hint)
    node.promises.append((n, said, str(event.peer), event.seq))
    return None


def _after_a_crash(node: Acceptor, event: Event, hint: str) -> str:
    if len(node.booted) > 1:
        return (
            f"{hint}. {event.node} has restarted: whatever others count on must be on its disk before they hear of it"
        )
    return hint


def says_what_is_chosen(trace: Trace) -> Violation | None:
    """A value is chosen when a majority has accepted one proposal of it. Nobody says so before."""
    if len(trace.nodes) == 1:
        return None  # it needn't say anything to itself
    accepted: dict[tuple[int, int], set[str]] = defaultdict(set)
    made = {one.event.seq: one for one in proposals(trace)}
    known: dict[int, list[Proposal]] = defaultdict(list)
    for event in events(trace, "send"):
        kind, node = event.data.get("$"), str(event.node)
        if event.seq in made:
            one = made[event.seq]
            accepted[one.slot, one.n].add(node)
            known[one.slot].append(one)
        elif kind == "Accepted":
            accepted[event.data["slot"], event.data["n"]].add(node)
        elif kind == "Chosen" and node in trace.nodes:
            slot, value = event.data["slot"], event.data["value"]
            groups = [accepted[slot, one.n] for one in known[slot] if one.value == value]
            if all(len(group) < majority(trace) for group in groups):
                return _not_chosen(event, list(groups), majority(trace))
    return None


def _not_chosen(event: Event, groups: list[set[str]], needed: int) -> Violation:
    node, slot, value = str(event.node), event.data["slot"], show(event.data["value"])
    what = f"{node} tells {event.peer} that {value} was chosen for slot {slot}, and "
    if not groups:
        what += "nobody has proposed that"
        hint = "What a customer would like is not chosen yet. First ask for promises, then propose it"
    else:
        most = max(groups, key=len)
        what += f"only {listed(most)} can have accepted it"
        hint = f"It takes {needed} servers that accept the same proposal"
        if len(set().union(*groups)) >= needed:
            what += " with the same number"
            hint += ". Those that accepted it with another number don't count: they may still accept something else"
    return Violation.at(event, "Chosen by a majority", what, node, hint=hint)


RULES = (one_value_for_each_number, asks_first, stays_with_the_newest, promises_kept, says_what_is_chosen)


# --- guarantees to clients, and cost
WAIT = 3.0  # seconds that a customer waits at most, once a majority of the servers can talk undisturbed
DISTURBANCES = frozenset({"start", "crash", "partition", "heal", "link"})
LEFT = 2  # old values that late messages may bring back
Question = tuple[str | None, int | None]  # the customer, and the number of the request


def told_the_same(trace: Trace) -> Violation | None:
    """All who ask for a slot are told the same, and it is something that a customer wanted there."""
    name = "All are told the same"
    asked: dict[Question, dict[str, Any]] = {}
    wanted: dict[int, list[Any]] = defaultdict(list)
    first: dict[int, Event] = {}
    for event in events(trace, "invoke", "ok"):
        if event.kind == "invoke":
            asked[event.node, event.id] = event.data
            if event.data["$"] == "Propose":
                wanted[event.data["slot"]].append(event.data["value"])
            continue
        question, server = asked[event.node, event.id], str(event.peer)
        if question["$"] != "Propose":
            continue
        slot, answer = question["slot"], event.data if isinstance(event.data, dict) else {"$": repr(event.data)}
        if answer["$"] != "Chosen" or answer["slot"] != slot:
            said = f"Chosen for slot {answer['slot']}" if answer["$"] == "Chosen" else answer["$"]
            what = f"{event.node} asked {server} what was chosen for slot {slot}, and the answer is {said}"
            return Violation.at(event, "Customers get an answer", what, server)
        value = answer["value"]
        if value not in wanted[slot]:
            what = f"{server} told {event.node} that {show(value)} was chosen for slot {slot}, and nobody wanted that"
            return Violation.at(event, name, what, server)
        other = first.setdefault(slot, event)
        if other.data["value"] != value:
            return _contradicts(trace, slot, other, event)
    return None


def _contradicts(trace: Trace, slot: int, first: Event, event: Event) -> Violation:
    server, other = str(event.peer), str(first.peer)
    what = f"{other} told {first.node} that {show(first.data['value'])} was chosen for slot {slot}, and "
    what += f"{'later ' if server == other else f'{server} '}told {event.node} that it was {show(event.data['value'])}"
    hint = "What has been chosen stays chosen"
    if any(one.node == server and first.seq < one.seq < event.seq for one in events(trace, "start")):
        hint += f". {server} has restarted in between: is what it had accepted on its disk, and does it stay with that?"
    return Violation.at(event, "All are told the same", what, other, server, hint=hint)


def answered(trace: Trace) -> Violation | None:
    """Whoever asks a server that can talk to a majority has an answer in time."""
    moment, since = ClusterState(), 0.0
    waiting: dict[Question, Event] = {}
    for event in [*events(trace, "invoke", "ok", "info", *CHANGING, *DISTURBANCES), None]:
        now = trace.now if event is None else event.time
        for asked in waiting.values():
            if now <= max(since, asked.time) + WAIT:
                break  # the others have waited for less
            if moment.clean and asked.peer in moment.majority(trace.nodes):
                return _waits(trace, asked, max(since, asked.time))
        if event is None:
            break
        key = event.node, event.id
        if event.kind == "invoke":
            if event.data["$"] == "Propose" and event.peer in moment.state:
                waiting[key] = event
        elif event.kind in ("ok", "info"):
            waiting.pop(key, None)
        else:
            moment.apply(event)
            if event.kind in DISTURBANCES:
                since = event.time
            if event.kind == "crash":
                waiting = {key: asked for key, asked in waiting.items() if asked.peer != event.node}
    return None


def _waits(trace: Trace, asked: Event, since: float) -> Violation:
    server, slot = str(asked.peer), asked.data["slot"]
    long = f"{since:.2f} s" if since == asked.time else f"{since:.2f} s, when a majority could talk again"
    what = f"{asked.node} asked {server} for slot {slot}, and has had no answer since {long}: {{}}"
    why, hint = _stuck(trace, server, slot, since)
    end = since + WAIT
    seq = max((event.seq for event in events(trace) if event.time <= end), default=0)
    return Violation("Customers get an answer", what.format(why), seq, end, (server,), hint=hint)


def _stuck(trace: Trace, server: str, slot: int, since: float) -> tuple[str, str]:
    """How far a server has come with a slot since then, and what may be missing."""
    if len(trace.nodes) == 1:
        return f"{server} is alone", "A group of one has its majority as soon as it has promised, and accepted, itself"
    sent = [event for event in events(trace, "send") if since <= event.time <= since + WAIT]
    mine = [event.data for event in sent if event.node == server]
    asked = list(dict.fromkeys(data["n"] for data in mine if data["$"] == "Prepare"))
    proposed = [data["n"] for data in mine if data["$"] == "Accept" and data["slot"] == slot]
    said = {kind: defaultdict(set) for kind in ("Promise", "Accepted")}  # type: ignore[var-annotated]
    for event in sent:
        if event.data["$"] == "Promise" or (event.data["$"] == "Accepted" and event.data["slot"] == slot):
            said[event.data["$"]][event.data["n"]].add(event.node)
    enough = majority(trace) - 1
    if any(len(said["Accepted"][n] - {server}) >= enough for n in proposed):
        return f"a majority has accepted {server}'s proposal", f"Count {server} itself, too. Who waits for this slot?"
    if len(asked) > 3:
        return (
            f"{server} has asked for promises {len(asked)} times since then",
            "If servers keep outbidding each other, nobody gets done. Wait for a random time before you try again, "
            "long enough for the other to finish, and longer each time",
        )
    if proposed:
        return (
            f"{server} has proposed something, and too few have accepted",
            "A proposal may get lost, or be refused. Sooner or later, begin again with a higher number",
        )
    if any(len(said["Promise"][n] - {server}) >= enough for n in asked):
        return f"a majority has promised {server} what it asked for, and it proposes nothing for this slot", ""
    if asked:
        return (
            f"{server} asked for promises with number {asked[-1]}, and too few have promised",
            "Others may have promised a higher number. How does it find out, and what does it do then?",
        )
    return f"{server} has not even asked for promises since then", (
        "Messages get lost, and servers restart. As long as a customer waits, try again from time to time"
    )


def forgets(trace: Trace) -> Violation | None:
    """What nobody will ask for again is gone, at the latest when there is more to forget: from memory, as far as
    that is shown, and from the disk."""
    kept: dict[str, dict[str, dict[str, Any]]] = defaultdict(lambda: {"state": {}, "disk": {}})
    values: dict[int, Any] = {}
    done: dict[str, int] = {}  # server: up to which slot it was to forget
    for event in events(trace, "ok", "start", "state", "disk"):
        node = str(event.node)
        if event.kind == "start":
            kept[node]["state"] = {}
        elif event.kind in ("state", "disk"):
            kept[node][event.kind] |= event.data
        elif event.data.get("$") == "Chosen":
            values[event.data["slot"]] = event.data["value"]
        elif event.data.get("$") == "Forgotten":
            server = str(event.peer)
            old = [repr(value) for slot, value in values.items() if slot <= done.get(server, 0)]
            if left := _remembers(server, kept[server], done.get(server, 0), old):
                hint = "Delete what was accepted and chosen there, in memory and on the disk. Keep the promise"
                return Violation.at(event, "What is old is forgotten", left, server, hint=hint)
            done[server] = event.data["slot"]
    return None


def _remembers(node: str, kept: Mapping[str, Mapping[str, Any]], slot: int, old: Sequence[str]) -> str:
    """Where too many of the old values are left, in words; "" if nowhere."""
    for place, where in (("disk", "on its disk"), ("state", "in its memory")):
        for name, held in kept[place].items():
            text = str(held)
            left = sum(value in text for value in old)
            if left > LEFT:
                return (
                    f"{node} was told that nobody will ask for slots up to {slot} again, and {left} of their values "
                    f"are still {where}, in {name!r}"
                )
    return ""


def messages_per_decision(trace: Trace) -> float:
    """Messages between servers for each slot that somebody was told about."""
    slots = {event.data["slot"] for event in events(trace, "ok") if event.data.get("$") == "Chosen"}
    sent = sum(event.node in trace.nodes and event.peer in trace.nodes for event in events(trace, "send"))
    return sent / len(slots) if slots else float("inf")


# --- the workload
STABLE = WAIT + 0.2  # seconds
LATE = 1.5  # seconds that messages take, unless the judge brings them sooner


class Workload:
    """They want something for a slot, and ask any server what was chosen. No two want the same."""

    def __init__(self, cluster: Cluster, part: str):
        self.cluster, self.rng = cluster, random.Random(f"{part}/{cluster.seed}")
        self.number = 0
        self.gone: set[str] = set()

    def ask(self, server: str, slot: int) -> Any:
        """Somebody new asks a server, and waits for as long as it takes."""
        self.number += 1
        propose = request(self.cluster, "Propose", slot=slot, value=f"x{self.number}")
        return self.cluster.client(f"c{self.number}").invoke(server, propose, timeout=None)

    def wait(self, seconds: float) -> None:
        self.cluster.advance(self.cluster.now + seconds)

    def until(self, asked: Sequence[Any], seconds: float = STABLE) -> None:
        """Run until all of these have an answer, or for so many seconds."""
        end = self.cluster.now + seconds
        while self.cluster.now < end and any(one.outcome == "pending" for one in asked):
            self.wait(0.01)

    def carry(self, sender: str, kind: str, *to: str) -> None:
        """While all messages are late: bring these as soon as they are there, and the answers to a Prepare."""
        end = self.cluster.now + 0.4
        for server in to:
            while not self._deliver(sender, server, kind) and self.cluster.now < end:
                self.wait(0.005)
            self._deliver(server, sender, "Promise")

    def _deliver(self, sender: str, to: str, kind: str, lose: bool = False) -> bool:
        try:
            (self.cluster.drop if lose else self.cluster.deliver)(sender, to, kind)
        except LabkitError:
            return False
        self.wait(0.001)
        return True

    def decide(self, slot: int, *servers: str) -> None:
        """Somebody asks each of these servers, one after the other."""
        for server in servers:
            self.until([self.ask(server, slot)])

    def compete(self, slot: int, servers: Sequence[str], within: float) -> None:
        """Somebody asks each of these servers, all within so many seconds."""
        asked = []
        for server in servers:
            asked.append(self.ask(server, slot))
            self.wait(self.rng.uniform(0, within / len(servers)))
        self.until(asked)

    def some(self, count: int) -> list[str]:
        """Some servers, of those that aren't gone for good."""
        return self.rng.sample([id for id in self.cluster.ids if id not in self.gone], count)

    def lose_two(self) -> None:
        """Two servers crash for good. With a few seeds it's everybody's turn, so that nobody can count on anybody."""
        ids, first = self.cluster.ids, self.cluster.seed
        self.gone = {ids[place % len(ids)] for place in (first, first + 2)}
        for id in sorted(self.gone):
            self.cluster.crash(id)

    def forget(self, slot: int) -> None:
        """Tell every running server that nobody will ask for the slots up to this one again."""
        asked = []
        for server in filter(self.cluster.up, self.cluster.ids):
            message = request(self.cluster, "Forget", slot=slot)
            asked.append(self.cluster.client(f"{server}'s").invoke(server, message, timeout=0.3))
        self.until(asked, 0.35)

    # --- the judge as the adversary

    def hold(self) -> None:
        """From now on, messages between servers arrive when the judge brings them, or much later."""
        for one, other in combinations(self.cluster.ids, 2):
            self.cluster.link(one, other, latency=LATE)

    def release(self, *together: str) -> None:
        """Messages take their usual time again, at first only between these servers."""
        self.cluster.partition(set(together))
        self.cluster.link(latency=None)
        self.wait(0.5)
        self.cluster.heal()

    def late_proposal(self, slot: int) -> None:
        """What the learner does to us in “uninvited”. A first server has its promises, and its proposal is late. A
        second one has promises from others, and its proposal reaches somebody who has promised the first. Then the late
        one comes, and the first server asks again."""
        third, fourth, fifth = self.some(3)
        first, second = [id for id in self.cluster.ids if id not in (third, fourth, fifth)]
        self.hold()
        asked = [self.ask(first, slot)]
        self.carry(first, "Prepare", third, fourth)
        asked.append(self.ask(second, slot))
        self.carry(second, "Prepare", third, fifth)
        self.carry(second, "Accept", fourth, fifth)
        self.carry(first, "Accept", fourth)
        self.release(first, third, fourth)
        self.until(asked)

    def forgotten_promise(self, slot: int) -> None:
        """What the learner does to us in “crash”. Somebody has promised two servers, and restarts; then comes the
        proposal that the second promise forbids."""
        third, fourth, fifth = self.some(3)
        first, second = [id for id in self.cluster.ids if id not in (third, fourth, fifth)]
        self.hold()
        asked = [self.ask(first, slot)]
        self.carry(first, "Prepare", third, fourth)
        asked.append(self.ask(second, slot))
        self.carry(second, "Prepare", fourth, fifth)
        self.cluster.restart(fourth)
        self.carry(first, "Accept", third, fourth)
        self.carry(second, "Accept", fourth, fifth)
        self.release(first, third, fourth)
        self.until(asked)

    def late_answer(self, slot: int) -> None:
        """Somebody accepts a server's proposal, and the answer is late. So the server asks again, and somebody else
        accepts its next proposal. Then it gets both answers."""
        first, second, third, fourth, _ = self.some(5)
        self.hold()
        asked = [self.ask(first, slot)]
        self.carry(first, "Prepare", second, third, fourth)
        self.carry(first, "Accept", second)
        for acceptor in (third, fourth):
            self._deliver(first, acceptor, "Accept", lose=True)
        self.carry(first, "Prepare", third, fourth)
        self.carry(first, "Accept", third)
        for acceptor in (second, third):
            self._deliver(acceptor, first, "Accepted")
        self.release(first, second, third, fourth)
        self.until(asked)
