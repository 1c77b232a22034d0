"""The guarantees, the small Dynamo and the problems of the unit on quorums."""

import pytest

from labkit import Cluster
from labkit.catalog import import_file
from tests.harness.suites import COURSE
from tests.harness.units import judge, passes, rejection, solved, violations

SHORTCUT = """
class Honest(Sure):
    async def newest(self):
        gates = await self.ask(3, Read())
        gate = max(gates, key=lambda gate: gate.version)
        if gates.count(gate) < {enough}:
            await self.ask({write_back}, gate)
        return gate
"""


def two_reads(code, updated):
    """Return what is read after a partial write, first at the first servers, then at the last."""
    names = solved("quorums", code)
    servers = names["SERVERS"]
    phones = dict.fromkeys(("first", "last"), names["Honest"])
    cluster = Cluster(nodes=dict.fromkeys(servers, names["Server"]) | phones, latency=0.01)
    for position, server in enumerate(servers):
        # Ann's write-back reaches a server only long after the one before it has replied.
        cluster.link("first", server, latency=3.0**position)
        cluster.link("last", server, latency=0.01 * (len(servers) - position))
    for server in updated:
        cluster.client("Dora").call(server, names["Gate"](version=2, number=40))
    ann = cluster.client("Ann")
    return [ann.call(phone, names["Read"](), timeout=1000).number for phone in phones]


@pytest.mark.parametrize(("write_back", "expected"), [(4, [40, 12]), (5, [40, 40])])
def test_problem_1_a_write_back_needs_five_of_seven_servers(write_back, expected):
    code = SHORTCUT.format(enough=4, write_back=write_back) + "SERVERS += ['n6', 'n7']"
    assert two_reads(code, updated=["n1"]) == expected


@pytest.mark.usefixtures("sweep")
def test_problem_2_two_equal_replies_do_not_replace_the_write_back():
    code = SHORTCUT.format(enough=2, write_back=3)
    assert two_reads(code, updated=["n1", "n2"]) == [40, 12]
    assert "then Bob's phone shows" in rejection("quorums", "write back", code)


def test_three_equal_replies_replace_the_write_back():
    assert passes(judge("quorums", "write back", SHORTCUT.format(enough=3, write_back=3)))


def test_a_sloppy_write_is_missed_and_then_reaches_every_replica():
    dynamo = import_file(COURSE.unit("quorums"), "dynamo")
    cluster, bobs_gate = dynamo.split_airport()
    assert bobs_gate == 12
    assert [cluster.nodes[id].gate for id in dynamo.HOMES] == [40, 40, 40]
    assert not any(cluster.nodes[id].hints for id in dynamo.STAND_INS)


def test_a_stand_in_without_a_copy_counts_towards_a_read_quorum():
    dynamo = import_file(COURSE.unit("quorums"), "dynamo")
    cluster = Cluster(nodes=dynamo.NODES, latency=dynamo.LATENCY)
    bob = cluster.client("Bob")
    cluster.crash("n1")
    cluster.crash("n2")
    assert bob.call("phone3", dynamo.Read()).number == 12
    cluster.crash("n3")
    assert bob.call("phone3", dynamo.Read()) == dynamo.NotFound()


@pytest.mark.usefixtures("sweep")
def test_the_search_finds_a_missing_write_back():
    assert "stale gate" in violations("quorums", "class Honest(Sure): pass", depth=0.1)


@pytest.mark.usefixtures("sweep")
def test_a_phone_that_would_crash_on_the_later_slow_links_is_rejected():
    code = """
class Sure(Sure):
    async def newest(self):
        return await asyncio.wait_for(super().newest(), 2.2)
"""
    assert "TimeoutError" in rejection("quorums", "ask enough", code)
