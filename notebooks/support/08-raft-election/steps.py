"""What learners write in the unit "Raft: an election": a vote that is given once, and the night that shows why a vote
belongs on the disk."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Part, StepCheck
from labkit.check import Violation, events, events_with_state
from labkit.protocols.raft import RaftElection
from labkit.protocols.raft.invariants import election_safety

MORNINGS = range(1, 61)
MAJORITY = 3  # of five


def morning(cluster: Cluster) -> None:
    """Five servers are switched on, and nothing goes wrong."""
    cluster.run(0.6)


def one_leads(trace: Trace) -> Violation | None:
    """Nobody leads without a majority, and so never two."""
    yes: dict[str, set[str]] = {}  # who has said yes to whom
    leaders: list[str] = []
    for event in events(trace, "deliver", "state"):
        node = str(event.node)
        if event.kind == "deliver" and event.data.get("$") == "Yes":
            yes.setdefault(node, {node}).add(str(event.peer))
        elif event.kind == "state" and event.data.get("role") == "leader" and node not in leaders:
            leaders.append(node)
            if len(leaders) == 1 and len(yes.get(node, {node})) < MAJORITY:
                what = f"{node} leads with {len(yes.get(node, {node}))} of 5 votes, and another may get the rest"
                return Violation.at(event, "One leader", what, node, hint="How many votes does a leader need?")
            if len(leaders) == 2:
                both = yes.get(leaders[0], set()) & yes.get(node, set())
                what, hint = f"{leaders[0]} leads, and so does {node}", "How many votes does a leader need?"
                if both:
                    what = f"{what}: {min(both)} said yes to both"
                    hint = "A server has one vote. What must it remember when it has given it away?"
                return Violation.at(event, "One leader", what, *leaders, hint=hint)
    return None


def somebody_leads(trace: Trace) -> Violation | None:
    """Votes are given, and whoever gets a majority leads."""
    asked = sorted({str(event.node) for event in events(trace, "send") if event.data.get("$") == "Ask"})
    votes = Counter(str(event.node) for event in events(trace, "deliver") if event.data.get("$") == "Yes")
    if not asked or any(event.data.get("role") == "leader" for event in events(trace, "state")):
        return None
    one, number = votes.most_common(1)[0] if votes else (asked[0], 0)
    if not votes:
        what = f"{' and '.join(asked)} asked for votes, and nobody answered Yes"
        hint = "A handler that returns a message answers its sender: return Yes()"
    elif len(asked) == 1 or number + 1 >= MAJORITY:
        what = f"{one} got {number} vote{'s' * (number > 1)} besides its own, and doesn't lead"
        hint = f"Collect the senders in self.votes. With {MAJORITY} of them, set self.role"
    else:
        return None
    return Violation.at_end(trace, "Somebody leads", what, one, hint=hint)


def elected(trace: Trace) -> str:
    return f"{len(MORNINGS)} mornings, and never more than one leader."


def night(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """What happens to servers that forget, on a night that the learner has written; and to Raft."""
    forgot = _after(find("night"), find("Forgetful"))
    found = election_safety(forgot)
    if found is None:
        states = (moment.state[str(event.node)] for event, moment in events_with_state(forgot, "state"))
        several = len({state["term"] for state in states if state.get("role") == "leader"}) > 1
        raise AssertionError(
            "There were several leaders, each in a term of its own. Somebody must be asked for a vote a second time in "
            "the same term, and must have forgotten the first."
            if several
            else "Nobody else was ever elected. As long as the others hear from their leader, they don't vote."
        )
    if election_safety(_after(find("night"), RaftElection)) is not None:
        raise AssertionError(
            "That breaks Raft too: leave the servers' attributes and disks alone, and use only faults."
        )
    forgot.mark(found.seq, found.message)
    return (
        f"{found.message[0].upper()}{found.message[1:]}. A Raft that keeps its votes on disk survives your night.",
        forgot,
    )


def _after(night: Callable[[Cluster], Any], program: type) -> Trace:
    cluster = Cluster(program, size=5, seed=7)
    cluster.run(0.5)
    night(cluster)
    cluster.run(1.0)
    return cluster.trace


STEPS = (
    StepCheck(
        "one vote each",
        ("Voter",),
        Part("votes", "Never two leaders", 1, morning, (one_leads, somebody_leads)),
        elected,
        seeds=MORNINGS,
    ),
    StepCheck("a bad night", ("night",), night),
)
