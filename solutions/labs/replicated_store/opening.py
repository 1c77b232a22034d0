"""The opening picture: the leader crashes, and Ann's list goes on growing on the other servers."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

SEED = 1
LATENCY = 0.02
TINTS = {"milk": "tint1", "eggs": "tint2"}
ROLE_COLOURS = {"leader": "blue", "candidate": "amber"}


def replay(names):
    servers = names["SERVERS"]
    nodes = {"clerk": names["Clerk"]} | dict.fromkeys(servers, names["Server"])
    cluster = Cluster(nodes=nodes, seed=SEED, latency=LATENCY)
    ann = cluster.client("ann")

    def append(word):
        ann.call("clerk", names["Append"]("list", f"{word} "), timeout=5)
        cluster.run(4 * LATENCY)  # The followers learn of the commit.

    ann.call("clerk", names["Get"]("list"), timeout=5)  # The clerk finds the first leader.
    cluster.run(LATENCY)
    start = cluster.now
    append("milk")
    first_leader = cluster.nodes[servers[0]].raft.leader
    cluster.crash(first_leader)
    append("eggs")

    return Replay(
        cluster,
        title="Your finished store: the leader crashes, and Ann's list survives",
        columns=("ann", "clerk", "n*"),
        pictograms={"clerk": "laptop"},
        start=start,
        watch=label_role,
        draw=draw,
        messages=tag,
        says={
            "Reply": caption_reply,
            "role": caption_leader,
            "crash": "The leader crashes, and Ann asks for eggs.",
            "drop": "",
        },
        protocol=("raft", "rpc"),
    )


def label_role(node, state):
    if "role" not in state:
        return "", None
    return state["role"], ROLE_COLOURS.get(state["role"])


def draw(node, state):
    if "store.data" not in state:
        return []
    words = state["store.data"].get("list", "").split()
    return [Records([Item(word, colour=TINTS[word]) for word in words], title="list", capacity=2)]


def tag(flight):
    if flight.name == "RequestVote":
        return Tag("vote?", "amber")
    if flight.name == "Reply" and (words := flight.message["answer"].split()):
        return Tag("added", TINTS[words[-1]], pictogram="check")
    if word := word_in(flight.message):
        return Tag(word, TINTS[word], pictogram=word.removesuffix("s"))
    return None


def word_in(message):
    """Return the word that a message appends, however deeply its command is wrapped."""
    while message and "value" not in message:
        entries = message.get("entries") or [None]
        message = message.get("request") or message.get("command") or entries[-1]
    return message["value"].strip() if message else None


def caption_reply(step):
    if step.node != "clerk":
        return None
    if "eggs" in step.message["answer"]:
        return "The clerk has retried at another server. The list has the milk and the eggs."
    return "A majority has stored the milk, so Ann gets her reply."


def caption_leader(step):
    if step.changed["role"] != "leader":
        return None
    return f"{step.node} is elected, and its store has the milk too."
