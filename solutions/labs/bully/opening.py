"""The opening picture: the leader crashes, and the highest remaining node takes over."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Tag

LATENCY = 0.02
NODES = 4
ROLE_COLOURS = {"leader": "blue", "candidate": "amber"}


def replay(names):
    cluster = Cluster(names["Bully"], size=NODES, latency=LATENCY)
    cluster.run(0.2)  # The first election is over, and the followers send their pings.
    start = cluster.now
    cluster.run(2.5 * LATENCY)
    cluster.crash("n4")
    cluster.run(until=lambda cluster: cluster.nodes["n3"].role == "leader")
    cluster.run(1.1 * LATENCY)

    return Replay(
        cluster,
        title="Your finished nodes: the leader crashes, and the next highest takes over",
        ring=True,
        start=start,
        watch=label,
        draw=lambda node, state: [],
        messages=tag,
        says={
            "role": lambda step: caption_role(step) if step.time > start else None,
            "crash": "The leader {node} crashes, and nobody is notified.",
            "drop": "",
        },
        protocol="bully",
    )


def label(node, state):
    role = state["role"]
    text = f"follows {state['leader']}" if role == "follower" else role
    return text, ROLE_COLOURS.get(role)


def tag(flight):
    tags = {
        "Election": Tag("are you up?", "amber"),
        "Answer": Tag("yes", "green"),
        "Coordinator": Tag("I lead", "blue"),
        "Ping": Tag("ping"),
        "Pong": Tag("pong"),
    }
    return tags[flight.name]


def caption_role(step):
    if step.changed["role"] == "candidate":
        return "The pings get no reply, so each node asks the higher nodes."
    if step.changed["role"] == "leader":
        return f"No higher node answers {step.node}, so it takes over."
    return None
