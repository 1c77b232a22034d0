"""The tasks, guarantees and problems of the unit on primary-backup replication."""

import pytest

from labkit import Cluster
from tests.harness.units import rejection, solved, violations
from notebooks.support.primary_backup.challenges import OFFICES, Backup, Fan

UNIT = "primary-backup"
STOPS_WAITING = """
class Careful(Office):
    @on(Buy)
    async def buy(self, msg, sender):
        self.sold += 1
        number = self.sold
        for _ in range(8):
            try:
                await self.call("backup", Sold(number=number), timeout=0.05)
                break
            except TimeoutError:
                pass
        return Seat(number=number)
"""
ACKNOWLEDGES_FREE_SEATS = """
class Firm(Backup):
    @on(Sold)
    def hear(self, msg, sender):
        if msg.number > self.sold:
            return super().hear(msg, sender)
"""


@pytest.mark.usefixtures("sweep")
def test_a_backup_that_lets_the_old_office_sell_free_seats_is_rejected():
    assert "had taken over" in rejection(UNIT, "one seller", ACKNOWLEDGES_FREE_SEATS)


@pytest.mark.usefixtures("sweep")
def test_an_office_that_replies_after_some_attempts_is_rejected():
    assert "both have seat" in rejection(UNIT, "wait for the backup", STOPS_WAITING)


@pytest.mark.usefixtures("sweep")
def test_the_search_catches_a_split_brain():
    assert "Unique seats" in violations(UNIT, "class Firm(Backup): pass")


@pytest.mark.parametrize(
    ("replication", "latency", "exposed"), [("asynchronous", 0.02, 2), ("synchronous", 0.1, 0)]
)
def test_latency_and_exposed_seats_are_as_calculated(replication, latency, exposed):
    nodes = {"office": OFFICES[replication], "backup": Backup, "ann": Fan}
    cluster = Cluster(nodes=nodes, latency=0.01)
    cluster.link("office", "backup", latency=0.04)
    cluster.run(0.005)  # so that each sample falls between two arrivals
    unknown_counts = []
    for _ in range(100):
        cluster.run(0.01)
        unknown_counts.append(len(cluster.nodes["ann"].seats) - cluster.nodes["backup"].sold)
    assert len(cluster.nodes["ann"].seats) == round(1 / latency)
    assert max(unknown_counts) == exposed


def test_a_restarted_office_sells_the_first_seat_again():
    names = solved(UNIT)
    cluster = Cluster(nodes={"office": names["Careful"], "backup": names["Firm"]}, seed=1)
    assert cluster.client("ann").call("office", names["Buy"]()).number == 1
    cluster.restart("office")
    assert cluster.client("bob").call("office", names["Buy"]()).number == 1


GIVES_UP_LATE = """
class Careful(Office):
    @on(Buy)
    async def buy(self, msg, sender):
        self.sold += 1
        number = self.sold
        for _ in range({attempts}):
            try:
                await self.call("backup", Sold(number=number), timeout=0.05)
                break
            except TimeoutError:
                pass
        return Seat(number=number)
"""


@pytest.mark.usefixtures("sweep")
@pytest.mark.parametrize("attempts", [20, 100])
def test_an_office_that_no_firm_backup_could_stop_is_rejected(attempts):
    code = GIVES_UP_LATE.format(attempts=attempts)
    assert "had not heard" in rejection("primary-backup", "wait for the backup", code)
