"""The opening picture: tasks move from waiting to done, although a worker crashes."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

LATENCY = 0.04  # A fetch must still return within the workers' timeout.
WORKERS = ("w1", "w2", "w3")
CHUNKS = {f"map{number}": "to be or not to be" for number in range(1, 6)}
REDUCES = ["reduce1", "reduce2"]
STATE_COLOURS = {"waiting": None, "running": "amber", "done": "green"}


def replay(names):
    nodes = {"coord": names["Coordinator"]} | dict.fromkeys(WORKERS, names["Worker"])
    cluster = Cluster(nodes=nodes, latency=LATENCY, seed=1)
    cluster.run(0)
    for worker in WORKERS:  # A `Load` would add a wire from the client to every worker.
        cluster.nodes[worker].disk["chunks"] = CHUNKS
        cluster.nodes[worker].disk["reduces"] = REDUCES
    ann = cluster.client("ann")
    job = ann.invoke("coord", names["Run"](list(CHUNKS), REDUCES), timeout=10)
    cluster.run(0.4)
    cluster.crash("w2")
    cluster.run(until=lambda cluster: job.completed)

    return Replay(
        cluster,
        title="Your finished coordinator: a worker crashes, and every task gets done",
        columns=("ann", "coord", "w*"),
        watch=label,
        draw=draw,
        messages=tag,
        says={
            "invoke": "ann asks for a word count: five map tasks, and two reduce tasks.",
            "Map": caption_map,
            "crash": "w2 crashes in the middle of map2.",
            "Reduce": "All chunks are mapped, so the reduce tasks begin.",
            "Result": "ann gets the count of every word.",
        },
    )


def label(node, state):
    task = state.get("task")
    return (task, "amber") if task else ("", None)


def draw(node, state):
    if node == "coord":
        return [tasks_in(state["tasks"], name) for name in STATE_COLOURS]
    if node in WORKERS:
        output = [Item(short(task), colour="green") for task in state.get("output", [])]
        return [Records(output, title="output")]
    return []


def tasks_in(tasks, state_name):
    colour = STATE_COLOURS[state_name]
    items = [Item(short(task), colour=colour) for task in tasks if tasks[task] == state_name]
    return Records(items, title=state_name)


def short(task):
    return task[0] + task[-1]


def tag(flight):
    if flight.name in ("Map", "Reduce"):
        return Tag(flight.message["task"], "amber")
    if flight.name in ("Mapped", "Reduced", "Result"):
        return Tag(colour="green")
    return Tag()


def caption_map(step):
    if step.flight.message["task"] == "map2" and step.node != "w2":
        return f"{step.node} has nothing else to do, and runs map2 too."
    return None
