"""A cluster is the graph that it was given, or refuses it."""

import json
import math

import networkx as nx
import numpy as np
import pytest

from labkit import Cluster, Message, Node, Trace, on
from labkit.errors import LabkitError, NodeError, UnknownNode
from labkit.transport import TcpCluster


class Offer(Message):
    cost: float


class Seller(Node):
    def start(self):
        self.offers = {}
        for peer in self.peers:
            self.send(peer, Offer(self.weight(peer)))

    @on(Offer)
    def offer(self, msg, sender):
        self.offers[sender] = msg.cost


def weighted(weight, kind=nx.Graph):
    return kind([(1, 2, {"weight": weight, "answer": "secret"}), (2, 3)])


def placed(*positions):
    graph = nx.path_graph(2)
    nx.set_node_attributes(graph, dict(enumerate(positions)), "pos")
    return graph


@pytest.mark.parametrize(
    ("path", "ids"),
    [
        ([1, 3, 2], ["n1", "n3", "n2"]),
        (np.array([7, 0, 2]), ["n8", "n1", "n3"]),
        (np.array(["b", "a", "c"]), ["b", "a", "c"]),
        ([5, "hub", 1], ["n5", "hub", "n1"]),
        ([(1, 1), (0, 1), -4], ["n1", "n2", "n3"]),
    ],
)
def test_vertices_keep_their_names(path, ids):
    trace = Cluster(Node, topology=nx.path_graph(list(path))).trace
    assert nx.utils.graphs_equal(trace.graph(), nx.path_graph(ids))
    assert set(map(type, trace.nodes)) == {str}


@pytest.mark.parametrize(
    ("graph", "words"),
    [
        (nx.MultiDiGraph([(1, 2)]), "multigraph"),
        (nx.Graph(), "no vertices"),
        (nx.Graph([(1, 1)]), "edge to itself"),
        (nx.Graph([(1, "n1")]), "would both be the node n1"),
        (nx.cycle_graph, "must be a graph"),
        *[(weighted(bad), "has weight=") for bad in ("3", None, True, math.nan, math.inf, 9**999)],
        *[(placed((0, 0), bad), "1 has pos=") for bad in (None, "12", (1, 2, 3), (1, math.nan))],
        (placed((0, 0), [0.0, 0.0]), "hide the other"),
    ],
)
def test_a_graph_that_no_cluster_can_be_is_refused(graph, words):
    with pytest.raises(LabkitError, match=words):
        Cluster(Node, topology=graph)


@pytest.mark.parametrize("weight", [0, -2, np.int8(7), np.float32(0.5)])
def test_both_ends_of_a_link_know_its_weight(weight):
    cluster = Cluster(Seller, topology=weighted(weight))
    cluster.run(1)
    assert cluster.nodes["n1"].offers == {"n2": weight}
    assert cluster.nodes["n2"].offers == {"n1": weight, "n3": 1}


def test_a_missing_link_has_no_weight_and_cannot_be_cut():
    cluster = Cluster(Node, topology=weighted(2))
    cluster.run(0)
    with pytest.raises(UnknownNode, match="'n3' is not among them"):
        cluster.nodes["n1"].weight("n3")
    with pytest.raises(LabkitError, match="no link between n1 and n3"):
        cluster.link("n1", "n3", cut=True)


@pytest.mark.parametrize("topology", [None, nx.path_graph(3)])
@pytest.mark.parametrize("ends", [("c1", "n1"), ("n1", "c1")])
def test_a_clients_link_can_be_cut_before_its_first_request(topology, ends):
    cluster = Cluster(Node, size=3, topology=topology)
    cluster.client("c1")
    cluster.link(*ends, cut=True)
    assert cluster.network.links.obstacle("c1", "n1") == "cut"


def test_a_program_may_have_a_weight_of_its_own():
    class Thrower(Node):
        def start(self):
            self.weight = 0.5

    cluster = Cluster(Thrower, size=1)
    cluster.run(0)
    assert cluster.trace.at(0).state == {"n1": {"weight": 0.5}}


def test_a_reply_needs_a_link_back():
    class Haggler(Seller):
        @on(Offer)
        def offer(self, msg, sender):
            return msg

    with pytest.raises(NodeError, match=r"b has no link to a.*no peers.*even a reply"):
        Cluster(Haggler, topology=nx.DiGraph(["ab"])).run(1)


def test_a_saved_trace_and_a_fork_keep_the_graph_but_not_its_other_attributes(tmp_path):
    graph = weighted(np.int64(4), nx.DiGraph)
    nx.set_node_attributes(graph, {vertex: np.array([vertex, 2]) for vertex in graph}, "pos")
    cluster = Cluster(Seller, topology=graph)
    graph.clear()
    cluster.run(1)
    cluster.trace.save(tmp_path / "run.jsonl")

    assert "secret" not in json.dumps(cluster.trace.header())
    for trace in (Trace.open(tmp_path / "run.jsonl"), cluster.fork(0.5).trace):
        assert dict(trace.graph()["n1"]) == {"n2": {"weight": 4}}
        assert list(trace.graph()["n2"]) == ["n3"]
        assert trace.graph().nodes["n3"] == {"pos": (3, 2)}


def test_the_first_row_of_a_grid_is_at_the_top():
    positions = Cluster(Node, topology=nx.grid_2d_graph(2, 2)).trace.topology.positions
    assert positions == {"n1": (0, 0), "n2": (1, 0), "n3": (0, -1), "n4": (1, -1)}


@pytest.mark.usefixtures("slow")
def test_weights_and_directions_hold_over_tcp():
    with TcpCluster(Seller, topology=weighted(4, nx.DiGraph)) as cluster:
        nodes = cluster.nodes
        cluster.run(until=lambda _: nodes["n2"].offers and nodes["n3"].offers)
        assert [node.offers for node in nodes.values()] == [{}, {"n1": 4}, {"n2": 1}]
