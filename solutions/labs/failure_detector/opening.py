"""The opening picture: a cut link causes no suspicion, and a crash is noticed by everybody.

The messages have no labels, because the protocol is the learner's to design.
"""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Tag

LATENCY = 0.05
MEMBERS = 5
VICTIM = "n3"


def replay(names):
    cluster = Cluster(names["Detector"], size=MEMBERS, seed=1, latency=LATENCY)
    period = names["Detector"].PERIOD
    cluster.run(period - LATENCY)
    start = cluster.now
    cluster.run(LATENCY)
    cluster.link("n1", "n4", cut=True)  # n1 is about to use this link.
    cluster.run(period - LATENCY)
    cluster.crash(VICTIM)
    cluster.run(until=all_suspect_the_victim)

    return Replay(
        cluster,
        title="Your finished detector: it tells a crash from a broken link",
        ring=True,
        start=start,
        watch=label,
        draw=lambda node, state: [],
        messages=lambda flight: Tag(),
        says={
            "link": "The link between n1 and n4 breaks. Both are running, so neither is suspected.",
            "crash": "{node} crashes, without a word to the others.",
            "drop": "",
            "suspects": caption_suspects,
        },
        protocol="failure_detector",
    )


def all_suspect_the_victim(cluster):
    return all(VICTIM in node.suspects for id, node in cluster.nodes.items() if id != VICTIM)


def label(node, state):
    if state["suspects"]:
        return (f"suspects {', '.join(state['suspects'])}", "amber")
    return ("trusts all", "green")


def caption_suspects(step):
    if step.changed["suspects"]:
        return f"Soon every member suspects {VICTIM}, and nobody else."
    return None
