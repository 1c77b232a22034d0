"""The guarantees of the unit "Paxos".

Its nodes keep nothing on disk, so they may crash, but never restart.
"""

from labkit.authoring import Adversary, Past, Rule, Scenario, Step, Violation
from labkit.explore import Delays, Duplicates, MessageLoss, NodeLoss, Partitions, SystemModel
from notebooks.support.paxos.steps import (
    ACCEPTORS,
    PROPOSERS,
    highest_succeeds,
    only_what_is_chosen,
    promises_kept,
)

ROLES = dict.fromkeys(ACCEPTORS, "Faithful") | dict.fromkeys(PROPOSERS, "Asking")
# Proposers never retransmit, so they are sure to make progress only if no message is lost.
RELIABLE = SystemModel(
    clusters=ROLES, faults=(Delays(), Duplicates(), NodeLoss(of=ACCEPTORS, at_most=1))
)
LOSSY = SystemModel(clusters=ROLES, faults=(*RELIABLE.faults, MessageLoss(), Partitions()))

one_chosen_value = Rule("Agreement", "All proposals that a majority accepts have the same value.")


@one_chosen_value.on_change("accepted_n")
def _find_second_value(past: Past, step: Step) -> Violation | None:
    if not step.after["accepted_n"]:
        return None
    proposal = (step.after["accepted_n"], step.after["accepted_value"])
    past.memory.setdefault(proposal, set()).add(step.node)
    chosen = {value for (_, value), group in past.memory.items() if 2 * len(group) > len(ACCEPTORS)}
    if len(chosen) > 1:
        return Violation(f"{sorted(chosen)} are all chosen")
    return None


def stormy_morning(s: Scenario) -> None:
    """Some links are slow, so that proposals overlap, and an Accept can overtake its Prepare."""
    for proposer in PROPOSERS:
        for acceptor in ACCEPTORS:
            longest_latency = s.random.choice([0.01, 0.3])
            s.cluster.link(proposer, acceptor, latency=(0.001, longest_latency))
    s.attack(seconds=0.5)
    s.wait(2.0)


SAFETY = (one_chosen_value, only_what_is_chosen, promises_kept)
GUARANTEES = (
    Adversary(1, LOSSY, stormy_morning, SAFETY, runs=1000),
    Adversary(1, RELIABLE, stormy_morning, (*SAFETY, highest_succeeds), runs=1000),
)
