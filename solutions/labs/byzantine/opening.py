"""The opening picture: a traitor proposes two blocks, yet all correct validators decide one."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

LATENCY = 0.02
TRAITOR = "n1"
TOLD = {"n2": "B1", "n3": "B1", "n4": "B2"}  # what the traitor proposes to each validator
COLOURS = {"B1": "tint1", "B2": "tint2"}


def replay(names):
    validators = dict.fromkeys(TOLD, names["Validator"])
    cluster = Cluster(nodes={TRAITOR: names["Puppet"]} | validators, latency=LATENCY)
    cluster.run(0)
    for node in TOLD:
        cluster.send(node, node, names["Start"](f"B-{node}"))
    cluster.run(1.5 * LATENCY)
    start = cluster.now
    for node, value in TOLD.items():
        for kind in ("Proposal", "Prevote"):
            cluster.send(TRAITOR, node, cluster.nodes[TRAITOR].sign(names[kind](0, value)))
    cluster.run(4.1 * LATENCY)

    return Replay(
        cluster,
        title="Your finished validators: the proposer lies, and the others still agree",
        ring=True,
        start=start,
        pictograms={TRAITOR: "venetian-mask"},
        watch=label,
        draw=draw,
        messages=tag,
        says={
            "step": caption_step,
            "decision": "Three precommits are a quorum, so every correct node decides B1.",
        },
        protocol="tendermint",
    )


def label(node, state):
    if node == TRAITOR:
        return "traitor", "violet"
    if state["decision"]:
        return f"decided {state['decision']}", "green"
    return "", None


def draw(node, state):
    if node == TRAITOR:
        return []
    votes = []
    if state.get("step") in ("prevote", "precommit"):
        votes.append(Item(f"prevote {TOLD[node]}", colour=COLOURS[TOLD[node]]))
    if value := state["locked_value"]:
        votes.append(Item(f"precommit {value}", colour=COLOURS[value]))
    return [Records(votes, capacity=2)]


def tag(flight):
    value = flight.message["value"]
    if flight.sender == TRAITOR:
        return Tag(value, COLOURS[value])
    # The validators' messages are too many to label. A forwarded copy of the other value stays
    # grey, so that it is not mistaken for its sender's vote.
    if flight.name == "Precommit" or value == TOLD[flight.sender]:
        return Tag("", COLOURS[value])
    return None


def caption_step(step):
    if step.changed["step"] == "prevote":
        return "The traitor has proposed B1 to n2 and n3, but B2 to n4."
    if step.changed["step"] == "precommit":
        return "With the traitor's prevote, B1 has three of four. All precommit B1."
    return None
