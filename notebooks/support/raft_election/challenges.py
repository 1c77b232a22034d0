"""The challenge of the unit "Raft: an election": two leaders at once."""

from __future__ import annotations

from collections.abc import Collection
from itertools import combinations

from labkit import Cluster
from labkit.authoring import Attempt, Challenge, Goal, Parameter
from labkit.protocols.raft import RaftElection

from .animations import MAJORITY, RAFT, SERVERS

ELECTION_SECONDS = 0.6  # long enough for a timeout to expire and the votes to arrive


def election(votes_needed: int) -> Cluster:
    """Five Raft servers that have just elected their first leader."""

    class Server(RaftElection):
        def start(self) -> None:
            super().start()
            self.votes_needed = votes_needed

        def is_majority(self, servers: Collection[str]) -> bool:
            return len(servers) >= self.votes_needed

    cluster = Cluster(Server, size=SERVERS, seed=7)
    cluster.run(0.5)
    return cluster


def _leaders(cluster: Cluster) -> dict[str, int]:
    """Return the term of each running server that believes that it leads."""
    return {id: node.term for id, node in cluster.nodes.items() if node.role == "leader"}


def two_leaders(cluster: Cluster) -> str | None:
    terms = _leaders(cluster)
    if len(terms) < 2:
        return None
    old = min(terms, key=terms.__getitem__)
    new = max(terms, key=terms.__getitem__)
    if terms[old] == terms[new]:
        return two_leaders_in_one_term(cluster)
    return (
        f"{new} leads term {terms[new]}, while {old} still leads term {terms[old]}. "
        "A leader cannot tell by itself that it has been replaced."
    )


def two_leaders_in_one_term(cluster: Cluster) -> str | None:
    terms = _leaders(cluster)
    for first, second in combinations(terms, 2):
        if terms[first] == terms[second]:
            return (
                f"{first} and {second} both lead term {terms[first]}. Their voters have no server "
                "in common: quorums that need not overlap allow a split brain."
            )
    return None


def cut_off_the_leader(attempt: Attempt) -> None:
    (leader,) = _leaders(attempt.cluster)
    attempt.say(f"Cut {leader} off, so that its heartbeats reach nobody.")
    attempt.partition({leader})
    attempt.run(ELECTION_SECONDS)


def hold_two_elections(attempt: Attempt) -> None:
    (leader,) = _leaders(attempt.cluster)
    followers = [id for id in attempt.cluster.ids if id != leader]
    attempt.say("Split off two followers. They hold an election for term 2.")
    attempt.partition(followers[:2])
    attempt.run(ELECTION_SECONDS)
    attempt.say("Restart the leader, so that its side holds one too.")
    attempt.restart(leader)
    attempt.run(ELECTION_SECONDS)


def shrink_the_quorum(attempt: Attempt) -> None:
    attempt.set("votes_needed", 2)
    hold_two_elections(attempt)


CHALLENGES = (
    Challenge(
        name="two leaders",
        cluster=election,
        goals=(
            Goal(
                "Make two servers believe that they lead, at the same time.",
                reached=two_leaders,
                hint=(
                    "A crashed leader believes nothing. How else can you keep its heartbeats from "
                    "the followers?"
                ),
                solution=cut_off_the_leader,
            ),
            Goal(
                "Now get two leaders in the same term.",
                reached=two_leaders_in_one_term,
                hint="Each side of a partition can hold its own election. Count the votes.",
                solution=hold_two_elections,
                impossible=(
                    "Two leaders need three votes each, and there are only five servers. One would "
                    "have to vote twice in the same term, and it never does, even after a restart."
                ),
                settings={"votes_needed": MAJORITY},
            ),
            Goal(
                "Change the number of votes needed, and get two leaders in the same term.",
                reached=two_leaders_in_one_term,
                hint=(
                    "With two votes, both sides of a partition can elect a leader. The side with "
                    "the old leader needs a reason to hold an election."
                ),
                solution=shrink_the_quorum,
            ),
        ),
        controls=("crash", "restart", "partition"),
        parameters=(Parameter("votes_needed", "Votes needed", values=(2, 3, 4), default=MAJORITY),),
        focus=RAFT,
        horizon=5.0,
    ),
)
