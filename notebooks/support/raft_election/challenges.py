"""The challenges of the unit "Raft: leader election": two leaders at once."""

from __future__ import annotations

from collections.abc import Callable, Collection
from itertools import combinations
from typing import Any

from labkit import Cluster
from labkit.authoring import Attempt, Challenge, Goal, Highlight, Loss, Parameter, Past
from labkit.protocols.raft import RaftElection
from labkit.view.director import join_names

from .animations import MAJORITY, MORNING, RAFT, SERVERS

MORNING_SEED = 7  # Without a fault, the first announcement arrives before any other timeout.
MORNING_START = 0.12  # shortly before the first timeout can expire
# The followers' timeouts are far apart at this moment. Other random numbers do not move a timer
# that is set, so a split vote here would defeat a right idea after every rewind.
RAFT_START = 1.62
HORIZON = 1.2  # enough for an election after three split votes


# --- The first to speak


def morning(find: Callable[[str], Any]) -> Cluster:
    """Five servers that have just been switched on."""
    cluster = Cluster(find("Hasty"), size=SERVERS, seed=MORNING_SEED)
    cluster.run(MORNING_START)
    return cluster


def _in_role(cluster: Cluster, role: str) -> list[str]:
    return [id for id, node in cluster.nodes.items() if node.role == role]


def both_lead(cluster: Cluster) -> str | None:
    leaders = _in_role(cluster, "leader")
    if len(leaders) < 2:
        return None
    verdict = f"{join_names(leaders)} both lead."
    if Past.of(cluster.trace).sent(kind="RequestVote"):
        return verdict  # In a rematch, the learner's election fails for another reason.
    return f"{verdict} Hearing of no leader does not mean that there is none."


def _highlight_leaders(cluster: Cluster) -> list[Highlight]:
    return [Highlight(id) for id in _in_role(cluster, "leader")]


def before_anyone_hears(cluster: Cluster) -> str | None:
    first_message = next(cluster.trace.select("send"), None)
    if first_message is None or any(cluster.trace.select("deliver", "drop")):
        return None
    return f"{first_message.node} is the first to speak. Nobody has heard it yet."


def why_one_leads(cluster: Cluster) -> Loss:
    leaders = _in_role(cluster, "leader")
    if not leaders:
        reason = "No running server leads. A server that has heard “I lead” never speaks up."
    elif len(cluster.nodes) == 1:
        reason = f"Only {leaders[0]} is still running, and a crashed server does not lead."
    else:
        reason = (
            f"Only {leaders[0]} leads. Every other running server heard “I lead” before its own "
            "timeout expired."
        )
    return Loss(reason, rewind_to=MORNING_START)


def describe_vote(cluster: Cluster) -> str:
    leaders = _in_role(cluster, "leader")
    sentences = [f"Only {leaders[0]} leads." if leaders else "No running server leads."]
    if candidates := _in_role(cluster, "candidate"):
        sentences.append(f"{join_names(candidates)} stood for election without winning it.")
    return " ".join(sentences)


def everyone_has_decided(cluster: Cluster) -> bool:
    """Return whether every running server leads, or has heard that another does."""
    informed = {event.node for event in cluster.trace.select("deliver")}
    return informed.issuperset(_in_role(cluster, "waiting"))


def cut_off_the_speaker(attempt: Attempt) -> None:
    attempt.next_turn()
    speaker = attempt.in_flight()[0].sender
    attempt.say(f"Cut {speaker} off, so that nobody hears it.")
    attempt.partition({speaker})
    attempt.finish()


# --- Raft


def election(votes_needed: int) -> Cluster:
    """Five Raft servers that have just elected their first leader."""

    class Server(RaftElection):
        def start(self) -> None:
            super().start()
            self.votes_needed = votes_needed

        def is_majority(self, servers: Collection[str]) -> bool:
            return len(servers) >= self.votes_needed

    cluster = Cluster(Server, size=SERVERS, seed=7)
    cluster.run(RAFT_START)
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


def _highlight_leaders_of_one_term(cluster: Cluster) -> list[Highlight]:
    terms = _leaders(cluster)
    return [Highlight(id) for id, term in terms.items() if list(terms.values()).count(term) > 1]


def who_leads(cluster: Cluster) -> str | None:
    """Describe the leaders, so that the picture pauses whenever they change."""
    claims = [f"{id} leads term {term}" for id, term in _leaders(cluster).items()]
    if not claims:
        return "No server leads at the moment."
    return f"{join_names(claims)}."


def _split_vote(cluster: Cluster) -> str | None:
    """Describe the split vote that has put one leader in a later term than another, if any."""
    terms = _leaders(cluster)
    if len(terms) < 2:
        return None
    behind = min(terms, key=terms.__getitem__)
    ahead = max(terms, key=terms.__getitem__)
    term = terms[behind]

    trace = cluster.trace
    requests = set()  # (candidate, receiver)
    for event in trace.select("deliver"):
        message = trace.message(event)
        if type(message).__name__ == "RequestVote" and message.term == term:
            requests.add((event.peer, event.node))
    for first, second in combinations(sorted(cluster.nodes[ahead].votes - {behind}), 2):
        if {(first, second), (second, first)} <= requests:
            return (
                f"The vote was split: {first} and {second} both stood for term {term}, which "
                f"{behind} leads, so their side went on to term {terms[ahead]}. Try the same again."
            )
    return None


def is_out_of_reach(cluster: Cluster, votes_needed: int) -> bool:
    """Return whether a split vote has spoilt an attempt that could have succeeded."""
    return votes_needed < MAJORITY and _split_vote(cluster) is not None


def why_no_rival(cluster: Cluster, votes_needed: int) -> Loss:
    if votes_needed < MAJORITY and (split_vote := _split_vote(cluster)):
        return Loss(split_vote, rewind_to=RAFT_START, is_bad_luck=True)

    terms = _leaders(cluster)
    candidates = _in_role(cluster, "candidate")
    if len(terms) > 1:
        reason = (
            f"{join_names(terms)} lead different terms, {join_names(terms.values())}. A new "
            "election always has a new term, so two sides must each hold one."
        )
    elif candidates:
        strongest = max(candidates, key=lambda id: len(cluster.nodes[id].votes))
        vote_count = len(cluster.nodes[strongest].votes)
        leadership = f"Only {join_names(terms)} leads" if terms else "No server leads"
        reason = (
            f"{leadership}. {strongest} stands for election, but has only {vote_count} of the "
            f"{votes_needed} votes that it needs."
        )
    elif not terms:
        reason = "No running server leads, or stands for election."
    else:
        reason = f"Only {join_names(terms)} leads, and no running server stands against it."
        if any(cluster.trace.select("crash")):
            reason += " A server that crashes forgets its role."
    return Loss(reason, rewind_to=RAFT_START)


def cut_off_the_leader(attempt: Attempt) -> None:
    (leader,) = _leaders(attempt.cluster)
    attempt.say(f"Cut {leader} off, so that its heartbeats reach nobody.")
    attempt.partition({leader})
    attempt.finish()


def hold_two_elections(attempt: Attempt, side: Collection[int] = (0, 1)) -> None:
    """Split off the followers with the indexes `side`, and restart the leader."""
    (leader,) = _leaders(attempt.cluster)
    followers = [id for id in attempt.cluster.ids if id != leader]
    attempt.say("Split off two followers, and restart the leader. Both sides hold an election.")
    attempt.partition([followers[index] for index in side])
    attempt.restart(leader)
    attempt.run(until=two_leaders_in_one_term, limit=HORIZON / 2)


def shrink_the_quorum(attempt: Attempt) -> None:
    attempt.set("votes_needed", 2)
    attempt.say("Let two votes be enough.")
    # Any two would do. These elect their leader late enough for a still to omit the heartbeats.
    hold_two_elections(attempt, side=(0, 3))


CHALLENGES = (
    Challenge(
        name="first to speak",
        cluster=morning,
        goals=(
            Goal(
                "Make two servers lead at the same time.",
                reached=both_lead,
                hint="What does a server do if the announcement never reaches it?",
                solution=cut_off_the_speaker,
                highlights=_highlight_leaders,
                turn=before_anyone_hears,
                is_lost=everyone_has_decided,
                why_lost=why_one_leads,
            ),
        ),
        controls=("drop", "crash", "link", "partition"),
        focus=MORNING,
        horizon=HORIZON,
        preview=Attempt.finish,
    ),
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
                highlights=_highlight_leaders,
                settings={"votes_needed": MAJORITY},
                turn=who_leads,
                why_lost=why_no_rival,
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
                turn=who_leads,
                why_lost=why_no_rival,
            ),
            Goal(
                "Change the number of votes needed, and get two leaders in the same term.",
                reached=two_leaders_in_one_term,
                hint=(
                    "With two votes, both sides of a partition can elect a leader. The side with "
                    "the old leader needs a reason to hold an election."
                ),
                solution=shrink_the_quorum,
                highlights=_highlight_leaders_of_one_term,
                turn=who_leads,
                is_lost=is_out_of_reach,
                why_lost=why_no_rival,
            ),
        ),
        controls=("crash", "restart", "partition"),
        parameters=(Parameter("votes_needed", "Votes needed", values=(2, 3, 4), default=MAJORITY),),
        focus=RAFT,
        horizon=HORIZON,
    ),
)
