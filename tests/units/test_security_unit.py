"""The guarantee, the limits and the problem of the unit on security."""

import pytest

from labkit import Cluster
from tests.harness.units import solved, violations


def ledgers(delay, payloads):
    """Return the followers' ledgers if the first packet for n3 is withheld for a while."""
    names = solved("security")
    nodes = dict.fromkeys(names["SERVERS"], names["Guarded"]) | {"router": names["Router"]}
    cluster = Cluster(nodes=nodes, latency=0.01)
    cluster.link("router", "n3", latency=delay)
    for payload in payloads:
        cluster.client("Ann").call("n1", names["Order"](payload))
        cluster.run(0.05)
        cluster.link("router", "n3", latency=None)
    cluster.run(delay)
    return [cluster.nodes[id].ledger for id in ("n2", "n3")]


def test_replay_protection_accepts_a_packet_that_was_withheld_for_a_month():
    assert ledgers(30 * 24 * 3600, ["250 to Bob"]) == [["250 to Bob"], ["250 to Bob"]]


def test_problem_1_reordering_alone_makes_the_ledgers_differ():
    assert ledgers(0.5, ["250 to Bob", "leader n2"]) == [["250 to Bob"], []]


@pytest.mark.usefixtures("sweep")
@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("class Guarded(Authenticating): pass", "twice"),
        ("def make_tag(key, p): return repr([p.sender, p.receiver, p.number])", "forged"),
    ],
)
def test_the_search_defeats_a_server_that_lacks_a_defence(code, expected):
    assert expected in violations("security", code)
