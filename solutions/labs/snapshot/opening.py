"""The opening picture: a snapshot of three branches counts a transfer that is in flight."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

LATENCY = 0.1
SNAPSHOT = "n1/1"
AMOUNT = 30


def replay(names):
    class Branch(names["Bank"]):
        """A branch that acts by itself, so that the picture needs no clients."""

        def start(self):
            super().start()
            if self.id == "n2":
                self.after(0.2 * LATENCY, self.pay, names["Pay"]("n3", AMOUNT), None)
            if self.id == "n1":
                self.after(0.7 * LATENCY, self.begin, SNAPSHOT)

    cluster = Cluster(Branch, size=3, latency=LATENCY, fifo=True)
    cluster.link("n2", "n3", one_way=True, latency=2 * LATENCY)
    cluster.run(until=lambda cluster: cluster.nodes["n1"].snapshots)

    return Replay(
        cluster,
        title="Your finished bank: a snapshot finds all 300 coins, even those in flight",
        columns=("n1", "n2 n3"),
        pictograms={"n*": "landmark"},
        watch=lambda node, state: (f"{state['money']} coins", None),
        draw=draw,
        messages=tag,
        says={"money": caption_transfer, "recorded": caption_record, "snapshots": caption_total},
        protocol="chandy_lamport",
    )


def coins_in_flight(channels):
    return sum(sum(amounts) for amounts in channels.values())


def draw(node, state):
    items = []
    if SNAPSHOT in state["recorded"]:
        items.append(Item(str(state["recorded"][SNAPSHOT]), colour="blue"))
        if coins := coins_in_flight(state["channels"][SNAPSHOT]):
            items.append(Item(f"{coins} in flight", colour="amber"))
    elements = [Records(items, title="recorded", capacity=2 if node == "n3" else 1)]
    if node == "n1":
        totals = [Item(" + ".join(terms), colour="green") for terms in sums(state["snapshots"])]
        elements.append(Records(totals, title="snapshot", capacity=1))
    return elements


def sums(snapshots):
    """Yield the terms of each snapshot's total: the balances, and then the coins in flight."""
    for reports in snapshots.values():
        balances = [str(reports[branch]["money"]) for branch in sorted(reports)]
        in_flight = sum(coins_in_flight(report["channels"]) for report in reports.values())
        yield [*balances, str(in_flight)]


def tag(flight):
    if flight.name == "Transfer":
        return Tag(f"{flight.message['amount']} coins", "amber", pictogram="banknote")
    if flight.name == "Marker":
        return Tag("marker", "blue")
    return Tag("report", "green")


def caption_transfer(step):
    if step.time == 0:
        return None
    if step.node == "n2":
        return f"n2 pays n3 {AMOUNT} coins, over a slow link."
    return "The coins are in no recorded balance, so n3 records them as in flight."


def caption_record(step):
    if step.node == "n1" and step.sent:
        return "n1 starts a snapshot. Its markers make the others record their balances."
    return None


def caption_total(step):
    if step.changed["snapshots"]:
        return "n1 has all reports, and they add up to exactly 300 coins."
    return None
