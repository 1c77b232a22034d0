"""The animations of the unit "Global snapshots".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Element, Item, Label, NarratedStep, Records, SendRecord, Tag

COINS_PER_BRANCH = 100
ALL_COINS = 4 * COINS_PER_BRANCH  # in the bank that the auditor visits
# The auditor asks at 0.1 s. Her question takes longest to n2, so n1's payment overtakes it.
AUDITOR_LATENCIES = {"n1": 0.01, "n2": 0.025, "n3": 0.007, "n4": 0.005}
PAYMENT_TIME = 0.116
PICTOGRAMS = {"n*": "landmark", "auditor": "user-search"}


def quiet_day(branch: type, auditor: type, transfer: type) -> Cluster:
    """Return an audit with a single transfer: n1 pays n2 after its own report, and before n2's."""

    class Quiet(branch):  # type: ignore[misc]
        def start(self) -> None:
            self.money = COINS_PER_BRANCH
            if self.id == "n1":
                self.after(PAYMENT_TIME, self.pay)

        def pay(self) -> None:
            self.money -= 10
            self.send("n2", transfer(amount=10))

    nodes = dict.fromkeys(AUDITOR_LATENCIES, Quiet) | {"auditor": auditor}
    cluster = Cluster(nodes=nodes, latency=0.005)
    for id, latency in AUDITOR_LATENCIES.items():
        cluster.link("auditor", id, latency=latency)
    cluster.run(until=lambda cluster: hasattr(cluster.nodes["auditor"], "total"))
    return cluster


def audits(cluster: Cluster) -> Replay:
    """Two branches report the same coins, which travel between their reports."""
    total = cluster.nodes["auditor"].total

    def tag(flight: SendRecord) -> Tag | None:
        if flight.name == "Balance":
            return Tag(f"I have {flight.message['money']}")
        if flight.name != "Transfer":
            return Tag("balance?")
        return Tag(f"{flight.message['amount']} coins", colour="tint1")

    def caption_transfer(step: NarratedStep) -> str:
        return (
            f"10 coins that {step.sender} has reported reach {step.node}, which has yet to report."
        )

    return Replay(
        cluster,
        title="Do the balances add up?",
        ring=True,
        pictograms=PICTOGRAMS,
        watch=balance_label,
        draw=draw_audit,
        messages=tag,
        says={"Ask": "{node} reports {money} coins.", "Transfer": caption_transfer},
        start=0.099,
        outcome=(
            f"The auditor counts {total} coins in a bank of {ALL_COINS}.",
            "In this run, the branches make only one transfer.",
        ),
    )


def markers(cluster: Cluster, reports: Mapping[str, Any]) -> Replay:
    """The Chandy-Lamport algorithm records the balances, and the transfers in flight."""

    def caption_recording(step: NarratedStep) -> str:
        cause = "gets its first marker" if step.sender else "starts"
        return f"{step.node} {cause}, and records {reports[step.node].money} coins."

    def caption_channel(step: NarratedStep) -> str | None:
        amount = step.message.get("amount")
        if not amount:
            return None
        return f"{amount} coins arrive before {step.sender}'s marker, so {step.node} records them."

    coins_in_branches = sum(report.money for report in reports.values())
    coins_in_channels = sum(
        sum(amounts) for report in reports.values() for amounts in report.channels.values()
    )
    end = max(event.time for event in cluster.trace.select("state") if "channels" in event.data)
    return Replay(
        cluster,
        title=f"Can {len(reports)} branches count their {COINS_PER_BRANCH * len(reports)} coins?",
        ring=True,
        pictograms=PICTOGRAMS,
        watch=balance_label,
        draw=_draw_snapshot,
        messages=_tag_marker_or_transfer,
        says={"recorded": caption_recording, "channels": caption_channel},
        start=0.099,
        end=end,
        outcome=(
            f"{coins_in_branches} in the branches + {coins_in_channels} in the channels "
            f"= {coins_in_branches + coins_in_channels}."
        ),
    )


def report_times(cluster: Cluster) -> dict[str | None, float]:
    """Return when each branch last sent the auditor its balance."""
    sends = cluster.trace.select("send")
    return {event.node: event.time for event in sends if event.peer == "auditor"}


def balance_label(node: str, state: Mapping[str, Any]) -> Label:
    """Label a branch with its bare balance, which fits between two events of a still."""
    return str(state.get("money", "")), None


def draw_audit(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw what a branch has told the auditor, or the auditor's total."""
    if "reported" in state:
        return [Records([f"said {state['reported']}"])]
    if state.get("total") is None:
        return [Records([])]
    colour = "green" if state["total"] == ALL_COINS else "red"
    return [Records([Item(f"{state['total']} of {ALL_COINS}", colour=colour)])]


def _draw_snapshot(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw a branch's part of the snapshot: its own balance, and the coins in its channels."""
    if not state["recorded"]:
        return []
    name, money = next(iter(state["recorded"].items()))  # there is only one snapshot
    records = [Item(f"balance: {money}", colour="green")]
    for sender, amounts in state["channels"][name].items():
        if amounts:
            records.append(Item(f"from {sender}: {sum(amounts)}", colour="green"))
    return [Records(records, title="recorded", stacked=True)]


def _tag_marker_or_transfer(flight: SendRecord) -> Tag | None:
    if flight.name == "Marker":
        return Tag("marker", colour="tint1")
    if flight.name == "Report":
        return Tag("report")
    amount = flight.message.get("amount")
    return Tag(f"{amount} coins") if amount else None
