"""How servers stand for election, and stand down: a rule for each usual misconception (Ongaro and Ousterhout 2014,
section 5.2). Each speaks up as soon as a server goes wrong, long before the cluster is seen to have no leader."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterator
from typing import Any

from labkit import Event, Trace
from labkit.check import Violation, events, events_with_state
from labkit.protocols.raft.invariants import DISTURBANCES

SHORT = 0.1  # seconds: no election timer runs out so soon, as the exercise asks for 0.150 to 0.300
SILENT = 0.2  # seconds without a heartbeat, which comes every 0.050
AT_ONCE = 0.01  # seconds
STEADY = 0.5  # seconds: a leader that has led for so long is known to all who can hear it
TOGETHER = 3  # elections in a row in which the same servers stood at the same moment


def _turns(trace: Trace) -> Iterator[tuple[Event, dict[str, Any], dict[str, Any]]]:
    """Each change of a server's state, with all that it showed before and after."""
    shown: dict[str, dict[str, Any]] = {}
    for event in events(trace, "start", "state"):
        node = str(event.node)
        if event.kind == "start":
            shown[node] = {}
        else:
            before = shown.get(node, {})
            shown[node] = {**before, **event.data}
            yield event, before, shown[node]


def waits_for_the_leader(trace: Trace) -> Violation | None:
    """A follower that has just heard from its leader does not stand for election."""
    heard: dict[str, tuple[float, str]] = {}  # who heard from a leader: when, and from whom
    terms: dict[str, Any] = {}
    for event in events(trace, "start", "deliver", "state"):
        node = str(event.node)
        if event.kind == "start":
            heard.pop(node, None)
        elif event.kind == "deliver":
            if event.data.get("$") == "AppendEntries" and event.data.get("term", -1) >= terms.get(node, 0):
                heard[node] = event.time, str(event.peer)
        else:
            terms[node] = event.data.get("term", terms.get(node, 0))
            time, leader = heard.get(node, (-SHORT, ""))
            if event.data.get("role") == "candidate" and event.time < time + SHORT:
                what = (
                    f"{node} heard from the leader, {leader}, {1000 * (event.time - time):.0f} ms ago, and stood for "
                    "election all the same: a healthy leader is deposed"
                )
                hint = "A heartbeat says that the leader is alive. The wait for the next one begins anew"
                return Violation.at(event, "Followers wait for the leader", what, node, leader, hint=hint)
    return None


def candidates_give_way(trace: Trace) -> Violation | None:
    """A candidate that hears from the leader of its term follows it."""
    shown: dict[str, dict[str, Any]] = {}
    heard: dict[str, Event] = {}  # candidates that have just heard from a leader of their term
    for event in events(trace, "start", "crash", "deliver", "state"):
        node, first = str(event.node), next(iter(heard.values()), event)
        if event.time > first.time + AT_ONCE:
            what = f"{first.node} is a candidate, heard from {first.peer}, the leader of its term, and is one still"
            hint = "Somebody has won this election. A candidate that hears from the leader follows it"
            nodes = str(first.node), str(first.peer)
            return Violation("Candidates give way", what, event.seq - 1, first.time + AT_ONCE, nodes, hint=hint)
        if event.kind in ("start", "crash"):
            shown[node] = {}
            heard.pop(node, None)
        elif event.kind == "state":
            shown[node] = {**shown.get(node, {}), **event.data}
            heard.pop(node, None)
        elif event.data.get("$") == "AppendEntries":
            now = shown.get(node, {})
            if now.get("role") == "candidate" and now.get("term") == event.data.get("term"):
                heard.setdefault(node, event)
    return None


def stands_in_a_new_term(trace: Trace) -> Violation | None:
    """A node that stands for election begins a new term."""
    for event, before, now in _turns(trace):
        stands = before.get("role") == "follower" and now.get("role") == "candidate"
        if stands and now.get("term") == before.get("term"):
            what = (
                f"{event.node} stood for election in term {now.get('term')}, in which it was a follower until then. "
                "Votes of that term may be given away already"
            )
            hint = "A candidate begins a new term"
            return Violation.at(event, "A new term for each election", what, event.node, hint=hint)
    return None


def steps_down(trace: Trace) -> Violation | None:
    """A leader that hears of a higher term leads no more."""
    for event, before, now in _turns(trace):
        if before.get("role") == now.get("role") == "leader" and now.get("term") != before.get("term"):
            old, new = before.get("term"), now.get("term")
            what = (
                f"{event.node} was elected in term {old}, heard of term {new}, and leads on, though nobody elected it "
                f"in term {new}"
            )
            hint = "A server that hears of a higher term becomes a follower"
            return Violation.at(event, "An old leader steps down", what, event.node, hint=hint)
    return None


def leaders_do_not_stand(trace: Trace) -> Violation | None:
    """A leader does not stand against itself."""
    for event, before, now in _turns(trace):
        if before.get("role") == "leader" and now.get("role") == "candidate":
            what = f"{event.node} led term {before.get('term')}, and stood for election against itself"
            hint = "A leader doesn't wait for a leader. Does its election timer still run?"
            return Violation.at(event, "Leaders don't stand", what, event.node, hint=hint)
    return None


def leaders_speak_up(trace: Trace) -> Violation | None:
    """A leader sends heartbeats, sooner than the others' election timers run out."""
    spoke: dict[str, float] = {}  # who leads, and when it last said so
    for event in events(trace, "start", "crash", "pause", "send", "state"):
        for leader, time in spoke.items():
            if event.time > time + SILENT:
                what = (
                    f"{leader} leads, and said nothing for {1000 * SILENT:.0f} ms. The others take it for dead, and "
                    "elect somebody else"
                )
                hint = "A leader sends heartbeats all the time"
                return Violation("Leaders send heartbeats", what, event.seq - 1, time + SILENT, (leader,), hint=hint)
        node = str(event.node)
        if event.kind == "send":
            if node in spoke and event.data.get("$") == "AppendEntries":
                spoke[node] = event.time
        elif event.kind == "state" and event.data.get("role") == "leader":
            spoke[node] = event.time
        elif event.kind != "state" or "role" in event.data:
            spoke.pop(node, None)
    return None


def waits_differ(trace: Trace) -> Violation | None:
    """Servers do not stand at the same moment again and again."""
    stood: dict[tuple[str, Any], float] = {}  # by server and term: when it first asked for votes
    for event in events(trace, "send"):
        if event.data.get("$") == "RequestVote":
            stood.setdefault((str(event.node), event.data.get("term")), event.time)
    moments: dict[float, list[str]] = {}
    for (node, _), time in stood.items():
        moments.setdefault(time, []).append(node)
    row = 0
    last: list[str] = []
    for time, nodes in sorted(moments.items()):
        row = row + 1 if sorted(nodes) == last else 1
        last = sorted(nodes)
        if len(last) > 1 and row == TOGETHER:
            seq = next(event.seq for event in events(trace, "send") if event.time == time)
            what = (
                f"{', '.join(last[:-1])} and {last[-1]} stood for election at the same moment, {TOGETHER} times in a "
                "row. Each votes for itself, so nobody has a majority"
            )
            hint = "Wait for a random time, drawn anew each time"
            return Violation("Waits differ", what, seq, time, tuple(last), hint=hint)
    return None


def leader_stays(trace: Trace) -> Violation | None:
    """A leader that works stays: once it has led for a while and nothing goes wrong, it does not give up, and nobody
    who can hear it begins another term (section 5.2: a follower remains one as long as it receives heartbeats).

    For networks on which no message of an earlier time is still on its way by then.
    """
    stable_from = 0.0
    led: dict[str, tuple[int, float]] = {}  # who leads, in which term, since when
    for event, moment in events_with_state(trace, "state", *DISTURBANCES):
        node = str(event.node)
        if event.kind != "state":
            stable_from = event.time
            led.pop(node if event.kind in ("start", "crash") else "", None)
            continue
        majority, state = moment.majority(trace.nodes), moment.state[node]
        term = state["term"] if isinstance(state.get("term"), int) else 0
        leads = state.get("role") == "leader"
        for leader, (its, since) in led.items() if moment.clean and node in majority else ():
            gone = term > its or (node == leader and not leads)
            if gone and leader in majority and event.time > max(stable_from, since) + STEADY:
                did = f"goes on to term {term}" if term > its else "gives up"
                what = (
                    f"{node} {did} at {event.time:.3f} s, though {leader} has led term {its} since {since:.3f} s, and "
                    f"nothing has gone wrong for {event.time - stable_from:.1f} s. A leader that works stays"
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


def someone_led(trace: Trace) -> Violation | None:
    """Not a safety property, but a guard: a run in which nobody ever leads says nothing about elections."""
    if any(event.data.get("role") == "leader" for event in events(trace, "state")):
        return None
    return Violation.at_end(trace, "Somebody leads", "nobody became leader in the whole run")
