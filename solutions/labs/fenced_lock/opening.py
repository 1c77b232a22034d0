"""The opening picture: a holder is paused, and the storage refuses the write that it sends late."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

LATENCY = 0.02
WORK = 0.01  # the seconds that each job takes
# Each job fits between two of its worker's periodic retries. Bob's comes after n3's lease.
ANNS_JOB = 0.085
BOBS_JOB = 0.585
ROLES = {"n1": "LockServer", "n2": "Storage", "n3": "Worker", "n4": "Worker"}


def replay(names):
    cluster = Cluster(nodes={node: names[role] for node, role in ROLES.items()}, latency=LATENCY)
    cluster.run(ANNS_JOB)
    cluster.client("ann").invoke("n3", names["Job"]("Ann pays", WORK), timeout=5)
    cluster.run(3 * LATENCY + WORK / 2)
    cluster.pause("n3")
    cluster.run(BOBS_JOB - cluster.now)
    cluster.client("bob").invoke("n4", names["Job"]("Bob pays", WORK), timeout=5)
    cluster.run(6.1 * LATENCY + WORK)  # Bob has his reply.
    cluster.resume("n3")
    cluster.run(1.5 * LATENCY)

    return Replay(
        cluster,
        title="Your finished lock: a holder wakes up late, and does no harm",
        start=ANNS_JOB,
        columns=("ann bob", "n3 n4", "n1 n2"),
        pictograms={"n1": "lock", "n2": "database"},
        watch=label,
        draw=draw,
        messages=tag,
        says={
            "invoke": caption_job,
            "pause": "n3 is paused in the middle of its work, and its lease runs out.",
            "resume": "n3 wakes up, and sends its line with the old token.",
            "Write": caption_write,
        },
        protocol="lease_lock",
    )


def label(node, state):
    if node == "n1":
        return (f"granted to {state['holder']}", "blue") if state["holder"] else ("free", None)
    return ("holds the lock", "blue") if state.get("holding") else ("", None)


def draw(node, state):
    if node == "n2":
        lines = [Item(f"{token}: {text}", colour="green") for token, text in state["lines"]]
        return [Records(lines, "ledger", capacity=2, stacked=True)]
    if node in ("n3", "n4"):
        tokens = [Item(f"token {state['token']}", colour="blue")] if state["holding"] else []
        return [Records(tokens, capacity=1)]
    return []


def tag(flight):
    if flight.name == "Granted":
        return Tag(f"token {flight.message['token']}", "blue", pictogram="key")
    if flight.name == "Write":
        colour = "red" if flight.sender == "n3" else "amber"  # n3 writes only after its pause.
        return Tag(f"write, token {flight.message['token']}", colour)
    tags = {
        "Job": Tag("job"),
        "Acquire": Tag("lock?"),
        "Written": Tag("written", "green"),
        "Release": Tag("release"),
        "Done": Tag("done", "green", pictogram="check"),
    }
    return tags[flight.name]


def caption_job(step):
    if step.node == "ann":
        return "The worker n3 gets a job, and asks for the lock."
    return "The worker n4 gets a job too, and takes over the lock."


def caption_write(step):
    if "lines" in step.changed:
        return None
    token = step.message["token"]
    return f"The storage refuses the line, because token {token} is out of date."
