"""The opening picture: a server crashes with orders in its queue, yet every order is done."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Item, Queue, Records, Tag

LATENCY = 0.1
SERVERS = ("s1", "s2", "s3")
ORDERS = 10
ORDER_INTERVAL = 0.015  # Orders arrive faster than the servers work, so that queues form.
RETRY_TIME = 1.0  # Only retries are sent after this time.


def replay(names):
    nodes = {"crowd": names["Crowd"], "balancer": names["Balancer"]}
    nodes |= dict.fromkeys(SERVERS, names["Server"])
    cluster = Cluster(nodes=nodes, latency=LATENCY, seed=1)
    cluster.run(0)
    for number in range(ORDERS):
        cluster.send("crowd", "balancer", names["Order"](number))
        cluster.run(ORDER_INTERVAL)
    cluster.run(2 * LATENCY)  # The last order has just reached its server.
    cluster.crash("s2")
    cluster.run(1.6)

    return Replay(
        cluster,
        title="Your finished balancer: a server crashes, and no order is lost",
        columns=("crowd", "balancer", "s*"),
        pictograms={"crowd": "users", "balancer": "split"},
        watch=lambda node, state: ("", None),
        draw=draw,
        messages=tag,
        says={
            "Order": caption_order,
            "crash": "s2 crashes, and loses the orders in its queue.",
            "done": caption_done,
        },
        protocol="load_balancing",
    )


def draw(node, state):
    if node == "crowd":
        return [Queue([Item(colour="green")] * state["done"], title="done", capacity=ORDERS)]
    if node == "balancer":
        counts = [f"{server}: {count}" for server, count in state["open"].items()]
        return [Records(counts, title="unanswered", stacked=True)]
    orders = [Item(colour="amber")] * (state["queue"] + state["active"])
    return [Queue(orders, title="orders", capacity=5)]


def tag(flight):
    if flight.name == "Done":
        return Tag(colour="green")
    return Tag(colour="amber", retry=flight.time > RETRY_TIME)


def caption_order(step):
    if step.time > RETRY_TIME:
        return "s2 stays silent, so its orders are sent elsewhere."
    return f"The balancer spreads {ORDERS} orders over the servers."


def caption_done(step):
    if step.changed["done"] == ORDERS:
        return f"All {ORDERS} orders are done, and no client has seen an error."
    return None
