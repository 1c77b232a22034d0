"""The challenge of the unit "Byzantine faults": the learner is the traitor in a ballot."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster, Message, Node, on
from labkit.authoring import Action, Attempt, Challenge, Goal, Parameter
from labkit.view.director import Element, Focus, Label, NarratedStep, SendRecord, Tag, Tally

from .animations import TINTS, TRAITOR, decision_label, tag_order
from .officer import ORDERS

LOYAL = ("n1", "n2", "n3", "n4")
SIZE = len(LOYAL) + 1
LATENCY = 1.0  # a second on screen


class Vote(Message):
    """The sender's vote. Links are authenticated, so nobody can vote in another's name."""

    value: str


def ballot(quorum: int) -> Cluster:
    """Return the traitor, and four loyal nodes that wait for its proposal."""

    class Voter(Node):
        """Votes once, for the first value that the proposer sends, and decides with a quorum."""

        def start(self) -> None:
            self.quorum = quorum
            self.votes: dict[str, list[str]] = {order: [] for order in ORDERS}
            self.voted: str | None = None
            self.decision: str | None = None

        @on(Vote)
        def hear(self, msg: Vote, sender: str) -> None:
            self.count(msg.value, sender)
            if sender == "you" and self.voted is None:
                self.voted = msg.value
                self.count(msg.value, self.id)
                for other in LOYAL:
                    if other != self.id:
                        self.send(other, msg)

        def count(self, value: str, voter: str) -> None:
            if voter not in self.votes[value]:
                self.votes[value].append(voter)
            if self.decision is None and len(self.votes[value]) >= self.quorum:
                self.decision = value

    # The traitor's own program never acts, because nobody sends it anything.
    return Cluster(nodes=dict.fromkeys(("you", *LOYAL), Voter), latency=LATENCY)


def _vote_button(node: str, order: str) -> Action:
    def send(cluster: Cluster) -> None:
        cluster.send("you", node, Vote(order))

    return Action(f"Tell {node}: {order}", send)


def loyal_nodes_disagree(cluster: Cluster, quorum: int) -> str | None:
    """Describe how two loyal nodes have decided differently, if they have."""
    deciders = {cluster.nodes[id].decision: id for id in LOYAL}
    if not set(ORDERS) <= deciders.keys():
        return None
    return (
        f"{deciders['attack']} attacks and {deciders['retreat']} retreats, each with {quorum} of "
        f"{SIZE} votes. Two majorities always share a voter, but here that voter is you."
    )


def _tell_each_half_its_own_order(attempt: Attempt) -> None:
    attempt.say("Tell two nodes to attack.")
    attempt.press("Tell n1: attack")
    attempt.press("Tell n2: attack")
    attempt.run(2.5 * LATENCY)
    attempt.say("Tell the other two to retreat.")
    attempt.press("Tell n3: retreat")
    attempt.press("Tell n4: retreat")
    attempt.run(2.5 * LATENCY)


def _win_one_quorum_and_try_another(attempt: Attempt) -> None:
    attempt.say("A quorum for “attack” takes three loyal votes.")
    for node in ("n1", "n2", "n3"):
        attempt.press(f"Tell {node}: attack")
    attempt.run(2.5 * LATENCY)
    attempt.say("That leaves only one for “retreat”.")
    attempt.press("Tell n4: retreat")
    attempt.run(2.5 * LATENCY)


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    return decision_label(state["decision"]) if node in LOYAL else TRAITOR


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node not in LOYAL:
        return []
    return [
        Tally(state["votes"][order], needed=state["quorum"], out_of=SIZE, title=order)
        for order in ORDERS
    ]


def _tag(flight: SendRecord) -> Tag:
    if flight.sender in LOYAL:
        return Tag(colour=TINTS[flight.message["value"]])  # too many at once for a text
    return tag_order(flight)


def _caption_vote(step: NarratedStep) -> str:
    return f"{step.node} casts its only vote, for “{step.changed['voted']}”."


CHALLENGES = (
    Challenge(
        name="split the vote",
        cluster=ballot,
        goals=(
            Goal(
                "Make one loyal node attack and another retreat.",
                reached=loyal_nodes_disagree,
                hint="You can vote for both sides. How many loyal votes does each side need then?",
                solution=_tell_each_half_its_own_order,
            ),
            Goal(
                "Now split them although a quorum takes four votes.",
                reached=loyal_nodes_disagree,
                hint="Count the loyal votes that each side needs, and those that there are.",
                solution=_win_one_quorum_and_try_another,
                impossible=(
                    "Two quorums of four out of five share at least three voters. Only one of "
                    "them can be you, and a loyal node votes only once."
                ),
                settings={"quorum": 4},
            ),
        ),
        controls=(),
        actions=tuple(_vote_button(node, order) for node in LOYAL for order in ORDERS),
        parameters=(Parameter("quorum", "Quorum", values=(3, 4, 5), default=3),),
        focus=Focus(
            watch=_watch,
            draw=_draw,
            messages=_tag,
            says={"decision": "{node} has a quorum, and {decision}s.", "voted": _caption_vote},
        ),
        speed=1.0,
        horizon=5 * LATENCY,
    ),
)
