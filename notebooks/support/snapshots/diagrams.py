"""The space-time diagram of the Chandy-Lamport algorithm, for the unit "Global snapshots"."""

from __future__ import annotations

from typing import TYPE_CHECKING

from labkit import Cluster, Event
from labkit.protocols import chandy_lamport
from labkit.view.figures import event_diagram, use_style

if TYPE_CHECKING:
    from matplotlib.figure import Figure

# The time and the amount of each branch's transfers.
TRANSFERS = {"n1": [(0.3, 10)], "n2": [(2.5, 30)]}
SNAPSHOT_TIME = 1.4


class Branch(chandy_lamport.Branch):
    """Makes only the transfers of `TRANSFERS`."""

    def start(self) -> None:
        super().start()
        for time, amount in TRANSFERS[self.id]:
            self.after(time, self.transfer, self.peers[0], amount)
        if self.id == "n1":
            self.after(SNAPSHOT_TIME, self.begin, "audit")

    def trade(self) -> None:
        """Make no random transfers."""


def run() -> Cluster:
    """Return a snapshot of two branches, with one transfer in flight."""
    bank = Cluster(Branch, size=2, latency=2.0)
    bank.run(6.0)
    return bank


def _is_marker(event: Event) -> bool:
    return isinstance(event.data, chandy_lamport.Marker)


def _name(send: Event) -> str | None:
    if isinstance(send.data, chandy_lamport.Transfer):
        return f"{send.data.amount} coins"
    return "Marker" if _is_marker(send) else None


def markers() -> Figure:
    """Draw that snapshot."""
    bank = run()
    reports = bank.nodes["n1"].snapshots["n1 audit"]
    first, second = filter(_is_marker, bank.trace.select("send"))
    last_arrival = next(event for event in bank.trace.select("deliver") if event.id == second.id)

    use_style()
    return event_diagram(
        bank.trace,
        name=_name,
        arrow=lambda send: "strong" if _is_marker(send) else "plain",
        notes=[
            (send.node, send.time, f"records {reports[send.node].money}")
            for send in (first, second)
        ],
        spans=[("n1", first.time, last_arrival.time, "records the channel")],
        height=3.0,
    )
