"""Chandy-Lamport snapshots count all the money exactly once."""

import pytest

from labkit import Cluster
from labkit.protocols import chandy_lamport
from labkit.protocols.chandy_lamport import total


def audit(program, seed, size=4, names=("first", "second")):
    """A bank in which every other branch begins snapshots while all trade; then calm."""

    class Auditor(program):
        def start(self):
            super().start()
            if self.id in ("n1", "n3"):
                for number, name in enumerate(names):
                    self.after(0.3 + 0.02 * number, self.begin, name)

    cluster = Cluster(Auditor, size=size, seed=seed)
    cluster.link(reorder=0.3)
    cluster.run(1.5)
    return cluster


@pytest.mark.parametrize("seed", range(12))
def test_every_snapshot_holds_all_the_money_though_several_are_under_way(seed):
    cluster = audit(chandy_lamport.Branch, seed)
    for id in ("n1", "n3"):
        snapshots = cluster.nodes[id].snapshots
        assert sorted(snapshots) == [f"{id} first", f"{id} second"]
        assert [total(snapshot) for snapshot in snapshots.values()] == [400, 400]


@pytest.mark.usefixtures("slow")
def test_money_is_in_the_channels_when_a_snapshot_is_taken():
    snapshots = [
        s
        for seed in range(5)
        for s in audit(chandy_lamport.Branch, seed).nodes["n1"].snapshots.values()
    ]
    assert any(
        any(report.channels.values()) for snapshot in snapshots for report in snapshot.values()
    )


class Overtaking(chandy_lamport.Branch):
    """Markers may overtake money, and be overtaken."""

    def in_order(self, msg, sender):
        return [msg]


class NoChannels(chandy_lamport.Branch):
    """Only the branches are recorded."""

    def receive_transfer(self, msg, sender):
        self.money += msg.amount


class RecordsLate(chandy_lamport.Branch):
    """The state is recorded when all markers have come, not at the first."""

    def finish(self, snapshot):
        self.recorded = self.recorded | {snapshot: self.money}
        super().finish(snapshot)


class ForgetsToStop(chandy_lamport.Branch):
    """What comes after the marker is still taken for money under way."""

    def receive_transfer(self, msg, sender):
        self.money += msg.amount
        for snapshot in self._open:
            recorded = self.channels[snapshot]
            self.channels = self.channels | {
                snapshot: recorded | {sender: [*recorded[sender], msg.amount]}
            }


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    "broken",
    [Overtaking, NoChannels, RecordsLate, ForgetsToStop],
    ids=lambda program: program.__name__,
)
def test_without_one_of_its_rules_a_snapshot_loses_or_makes_money(broken):
    totals = [
        total(s) for seed in range(8) for s in audit(broken, seed).nodes["n1"].snapshots.values()
    ]
    assert totals and any(money != 400 for money in totals)


def test_a_branch_that_does_not_send_markers_leaves_the_snapshot_open_for_ever():
    class Silent(chandy_lamport.Branch):
        def receive_marker(self, msg, sender):
            pass

    assert audit(Silent, 1).nodes["n1"].snapshots == {}
