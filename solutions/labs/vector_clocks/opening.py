"""The opening picture: an answer overtakes its question, and waits for it."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

LATENCY = 0.1
MEMBERS = ("ann", "bob", "cleo")
TINTS = {"Lunch?": "tint1", "Yes!": "tint2"}
# The caption for each receiver and text.
ARRIVALS = {
    ("bob", "Lunch?"): "Bob reads the question, and answers.",
    ("cleo", "Yes!"): "The answer reaches Cleo first. Its timestamp shows that a cause is missing.",
    ("cleo", "Lunch?"): "The question arrives at last, and Cleo shows both in the right order.",
}


def replay(names):
    class Friend(names["Member"]):
        """A member that types by itself, so that the picture needs no clients."""

        def start(self):
            super().start()
            if self.id == "ann":
                self.after(0.2 * LATENCY, self.say, "Lunch?")
            if self.id == "bob":
                self.after(1.5 * LATENCY, self.say, "Yes!")

    cluster = Cluster(nodes=dict.fromkeys(MEMBERS, Friend), latency=LATENCY)
    cluster.link("ann", "cleo", latency=3.6 * LATENCY)
    cluster.run(4 * LATENCY)

    return Replay(
        cluster,
        title="Your finished chat: an answer waits for its question",
        columns=("ann bob", "cleo"),
        pictograms={"*": "smartphone"},
        watch=lambda node, state: (f"clock {vector(state['vt'])}", None),
        draw=draw,
        messages=tag,
        says={"Said": caption, "shown": caption},
        protocol="causal_delivery",
    )


def vector(timestamp):
    return str([timestamp[member] for member in MEMBERS])


def draw(node, state):
    items = [Item(message["text"], colour=TINTS[message["text"]]) for message in state["shown"]]
    elements = [Records(items, title="screen", stacked=True, capacity=2)]
    if node == "cleo":
        held = [
            Item(message["text"], colour="amber", tentative=True) for message in state["waiting"]
        ]
        elements.append(Records(held, title="held back", capacity=1))
    return elements


def tag(flight):
    text = flight.message["text"]
    return Tag(f"{text} {vector(flight.message['vt'])}", TINTS[text])


def caption(step):
    if step.flight:
        return ARRIVALS.get((step.node, step.message["text"]))
    if step.node == "ann" and step.sent:
        return "Ann asks a question. Her link to Cleo is slow."
    return None
