"""What an election of a leader must keep to, whatever happens (Ongaro and Ousterhout 2014, Figure 3 and section 5.2).

The nodes tell their `role` and `term` as public attributes, and vote with messages named `Vote(term, granted)`.
"""

from __future__ import annotations

from collections import defaultdict, deque
from dataclasses import replace
from typing import Any

from labkit.check.invariants import Violation
from labkit.check.reading import events, moments_of
from labkit.engine.moment import CHANGING
from labkit.engine.trace import Event, Moment, Trace

DISTURBANCES = ("start", "crash", "partition", "heal", "link", "clock")
DEPOSED = "A leader that works stays. Does it give up, or does somebody depose it?"
LONGEST = 0.35  # seconds until somebody asks for votes, if there is no leader
STEADY = 0.5  # seconds: a leader that has led for so long is known to all who can hear it


def election_safety(trace: Trace) -> Violation | None:
    """Election Safety: at most one leader can be elected in a given term (Figure 3)."""
    leaders: dict[Any, str] = {}
    for event, moment in moments_of(trace, "state"):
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
    for event, moment in moments_of(trace, "deliver", "state"):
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
    """Progress: when nothing has disturbed a majority that can talk for `seconds`, it has exactly one leader.

    Judged once for each calm that lasts so long: no boot, crash, partition or change of a link, and no link that loses
    messages.
    """
    moment, since, judged = Moment(), 0.0, False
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


def _led(moment: Moment, trace: Trace, since: float, seconds: float) -> Violation | None:
    majority = moment.majority(trace.nodes)
    if not majority or not moment.clean:
        return None
    leaders = [id for id in majority if moment.state[id].get("role") == "leader"]
    calm = f"{seconds:g} s after the last disturbance (at {since:.3f} s)"
    if not leaders:
        what, hint = f"no leader {calm}, though {', '.join(majority)} can all talk", ""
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
        return Violation.at(moment, "A leader in time", f"{' and '.join(leaders)} both lead {calm}", *leaders)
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


def leader_stays(trace: Trace) -> Violation | None:
    """A leader that works stays: once it has led for a while and nothing goes wrong, it does not give up, and nobody
    who can hear it begins another term (section 5.2: a follower remains one as long as it receives heartbeats).

    For networks on which no message of an earlier time is still on its way by then.
    """
    calm = 0.0
    led: dict[str, tuple[int, float]] = {}  # who leads, in which term, since when
    for event, moment in moments_of(trace, "state", *DISTURBANCES):
        node = str(event.node)
        if event.kind != "state":
            calm = event.time
            led.pop(node if event.kind in ("start", "crash") else "", None)
            continue
        majority, state = moment.majority(trace.nodes), moment.state[node]
        term = state["term"] if isinstance(state.get("term"), int) else 0
        leads = state.get("role") == "leader"
        for leader, (its, since) in led.items() if moment.clean and node in majority else ():
            gone = term > its or (node == leader and not leads)
            if gone and leader in majority and event.time > max(calm, since) + STEADY:
                did = f"goes on to term {term}" if term > its else "gives up"
                what = (
                    f"{node} {did} at {event.time:.3f} s, though {leader} has led term {its} since {since:.3f} s, and "
                    f"nothing has gone wrong for {event.time - calm:.1f} s. A leader that works stays"
                )
                hint = "As long as the leader's heartbeats arrive, nobody stands for election"
                return Violation.at(event, "The leader stays", what, node, leader, hint=hint)
        if not leads:
            led.pop(node, None)
        elif led.get(node, (None,))[0] != term:
            led[node] = (term, event.time)
    return None


def heartbeats_in_measure(trace: Trace, most: int = 15, seconds: float = 0.5) -> Violation | None:
    """A leader sends nobody more than so many heartbeats in so many seconds; at one every 0.050 s it sends 10."""
    sent: dict[tuple[str, str], deque[float]] = defaultdict(lambda: deque(maxlen=most + 1))
    for event in events(trace, "send"):
        if event.data.get("$") != "AppendEntries":
            continue
        times = sent[str(event.node), str(event.peer)]
        times.append(event.time)
        if len(times) > most and event.time < times[0] + seconds:
            what = (
                f"{event.node} sent {event.peer} {len(times)} heartbeats within {event.time - times[0]:.2f} s; "
                "one every 0.050 s is enough"
            )
            hint = "Does a timer of an earlier election still run?"
            return Violation.at(event, "Heartbeats in measure", what, event.node, event.peer, hint=hint)
    return None


def one_leader(trace: Trace, grace: float = 0.0) -> Violation | None:
    """At no time do two running nodes both lead, for longer than `grace` seconds (which the news of a new leader may
    take). Terms are not asked for: this is for elections that have none."""
    leading: dict[str, Event] = {}  # who leads, and the event that told so
    for event in events(trace):
        first, *later = sorted(leading, key=lambda id: leading[id].time) or [""]
        if later and event.time > leading[later[0]].time + grace:
            return _both_lead(leading[later[0]], first, later[0])
        node = str(event.node)
        if event.kind in ("start", "crash") or (event.kind == "state" and event.data.get("role", "leader") != "leader"):
            leading.pop(node, None)
        elif event.kind == "state" and event.data.get("role") == "leader":
            others = [id for id in leading if id != node]
            leading[node] = event
            if others and not grace:
                return _both_lead(event, others[0], node)
    return None


def _both_lead(event: Event, first: str, second: str) -> Violation:
    return Violation.at(event, "One leader", f"{first} still leads, and {second} leads too", first, second)


def someone_led(trace: Trace) -> Violation | None:
    """Not a safety property, but a guard: a run in which nobody ever leads says nothing about elections."""
    if any(event.data.get("role") == "leader" for event in events(trace, "state")):
        return None
    return Violation.at_end(trace, "Somebody leads", "nobody became leader in the whole run")
