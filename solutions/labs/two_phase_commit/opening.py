"""The opening picture: a bank crashes after its vote, yet the transfer commits at both banks."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Gauge, Item, Records, Tag

LATENCY = 0.04
CHANGES = {"oslo": {"ann": -200}, "rome": {"bob": 200}}
OPENING_BALANCE = 500


def replay(names):
    banks = dict.fromkeys(CHANGES, names["Participant"])
    cluster = Cluster(nodes={"coordinator": names["Coordinator"]} | banks, latency=LATENCY)
    cluster.client("ann").invoke("coordinator", names["Transfer"](CHANGES), timeout=1)
    cluster.run(3.5 * LATENCY)  # The decision is halfway.
    cluster.crash("rome")
    cluster.run(2 * LATENCY)
    cluster.restart("rome")
    cluster.run(7.5 * LATENCY)  # Rome's acknowledgement is halfway.

    return Replay(
        cluster,
        title="Your finished banks: a crash in the middle, and no money is lost",
        columns=("ann", "coordinator", "oslo rome"),
        pictograms={"oslo rome": "landmark"},
        watch=label,
        draw=draw,
        messages=tag,
        says={
            "invoke": "Ann pays Bob 200 euros. Both banks are asked to vote.",
            "crash": "Rome crashes, and misses the decision.",
            "drop": lambda step: None,
            "start": caption_restart,
            "accounts": caption_commit,
        },
        protocol="two_phase_commit",
    )


def label(node, state):
    return ("in doubt", "amber") if state.get("in_doubt") else ("", None)


def draw(node, state):
    if node == "ann":
        is_paid = bool(state.get("replies"))
        item = Item("committed", colour="green") if is_paid else Item("pay Bob", tentative=True)
        return [Records([item], capacity=1)]
    if node not in CHANGES:
        return []
    ((owner, amount),) = CHANGES[node].items()
    balance = state["accounts"][owner]
    entries = []
    if state["in_doubt"]:
        entries.append(Item(f"{amount:+} promised", colour="amber", tentative=True))
    elif balance != OPENING_BALANCE:
        entries.append(Item(f"{amount:+} committed", colour="green"))
    return [
        Gauge(balance, 2 * OPENING_BALANCE, f"{owner.title()} has", unit="euros", durable=True),
        Records(entries, capacity=1, durable=True),
    ]


def tag(flight):
    tags = {
        "Transfer": Tag("200 euros", pictogram="banknote"),
        "Prepare": Tag("prepare"),
        "Vote": Tag("yes", "amber"),
        "Decision": Tag("commit", "green"),
        "Outcome": Tag("committed", "green", pictogram="check"),
        "DecisionRequest": Tag("decided?"),
        "Acknowledged": Tag("done", "green"),
    }
    return tags[flight.name]


def caption_restart(step):
    if step.time > 0:
        return "Rome restarts, remembers its promise, and asks what was decided."
    return None


def caption_commit(step):
    if step.node == "rome":
        return "Rome commits too. Bob gets exactly what Ann has paid."
    return None
