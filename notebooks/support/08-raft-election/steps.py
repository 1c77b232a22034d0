"""The tasks of the unit "Raft: an election": voting once, and a counterexample for votes that are
not durable.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Finding, Part, Past, Rule, Step, StepCheck
from labkit.protocols.raft import RaftElection
from labkit.protocols.raft.invariants import election_safety

MORNINGS = range(1, 61)
MAJORITY = 3  # of five


def morning(cluster: Cluster) -> None:
    """Five servers are switched on, and nothing goes wrong."""
    cluster.run(0.6)


def voters(past: Past, node: str) -> set[str]:
    """The node itself, and the servers whose Yes it has received."""
    return {node, *(vote.sender for vote in past.received(node, "Yes"))}


one_leads = Rule(
    "Election Safety", "A leader has the votes of a majority, so there is at most one."
)


@one_leads.on_change("role")
def _second_leader(past: Past, step: Step) -> Finding | None:
    if step.after["role"] != "leader":
        return None
    node = step.node
    votes = voters(past, step.node)
    hint = "How many votes does a leader need?"
    first = past.memory.setdefault("leader", node)
    if first == node:
        text = (
            f"{node} became leader with only {len(votes)} of 5 votes, so the others could elect a "
            "second leader"
        )
        return Finding(text, [node], hint, "no-majority") if len(votes) < MAJORITY else None
    text = f"{first} and {node} are both leaders"
    if both := votes & voters(past, first):
        hint = "A server has one vote. What must it remember once it has cast it?"
        return Finding(f"{text}: {min(both)} voted for both", [first, node], hint, "voted-twice")
    return Finding(text, [first, node], hint, "no-majority")


somebody_leads = Rule(
    "Progress", "Servers vote, and a candidate with a majority becomes leader.", "liveness"
)


@somebody_leads.on_end
def _no_leader(past: Past) -> Finding | None:
    asked = sorted({request.sender for request in past.sent(kind="Ask")})
    if not asked or any(step.after["role"] == "leader" for step in past.steps()):
        return None
    best = max(asked, key=lambda node: len(voters(past, node)))
    if not (votes := len(voters(past, best)) - 1):
        hint = "To reply to the sender, return a message from the handler: return Yes()"
        return Finding(
            f"{' and '.join(asked)} asked for votes, but no server replied Yes",
            [best],
            hint,
            "no-votes",
        )
    if len(asked) == 1 or votes + 1 >= MAJORITY:
        text = (
            f"{best} got {votes} vote{'s' * (votes > 1)} besides its own, but did not become leader"
        )
        return Finding(
            text,
            [best],
            f"Collect the senders in self.votes. Set self.role once there are {MAJORITY}",
        )
    return None


def elected(trace: Trace) -> str:
    return f"In {len(MORNINGS)} runs, there was never more than one leader."


def night(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """Check that the learner's faults break election safety for `Forgetful`, but not for Raft."""
    forgot = _after(find("night"), find("Forgetful"))
    found = election_safety(forgot)
    if found is None:
        steps = Past.of(forgot).steps()
        several = len({step.after["term"] for step in steps if step.after["role"] == "leader"}) > 1
        raise AssertionError(
            "There were several leaders, but in different terms. A server must be asked to vote "
            "again in the same term, after it has forgotten its first vote."
            if several
            else (
                "No second leader was elected. Followers don't start an election while they "
                "receive heartbeats."
            )
        )
    if election_safety(_after(find("night"), RaftElection)) is not None:
        raise AssertionError(
            "That breaks correct Raft too. Inject only faults, and don't change the servers' "
            "attributes or disks."
        )
    forgot.mark(found.seq, found.message)
    return (
        f"{found.message[0].upper()}{found.message[1:]}. The servers forgot their votes and voted "
        "again. Raft survives the same faults because its votes are durable.",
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
