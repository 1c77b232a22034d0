"""The player's picture of a graph."""

import networkx as nx
from playwright.sync_api import Page, expect

from labkit import Message, Node
from labkit.explore import SystemModel, explore
from labkit.view import Replay
from tests.view.test_graph_pictures import Router, run


def test_arrows_follow_the_pointer_the_faults_and_the_timeline(page: Page, tmp_path):
    graph = nx.path_graph(4)
    nx.set_edge_attributes(graph, 7, "weight")
    cluster = run(Router, graph)
    cluster.crash("n1")
    cluster.run(0.1)
    replay = Replay(cluster, at=cluster.now, arrows=["next_hop.n1", "next_hop.n4"])
    page.goto(replay.save(tmp_path / "replay.html").as_uri())
    expect(page.locator(".lk-weights text")).to_have_text(["7"] * 3)
    expect(page.locator(".lk-pointer")).to_have_count(3)
    expect(page.locator(".lk-pointer.lk-stale")).to_have_attribute("data-arrow", "n2>n1")

    page.locator("[data-disc=n3]").hover()
    expect(page.locator(".lk-pointer.lk-minor")).to_have_attribute("data-arrow", "n3>n4")
    page.locator(".lk-timeline").press("Home")
    expect(page.locator(".lk-pointer")).to_have_count(0)


class Hello(Message):
    pass


class Shortcut(Node):
    def start(self):
        if self.id == "n3":
            self.after(0.01, self.greet)

    def greet(self):
        self.send("n1", Hello())


def test_an_exception_marks_its_node_and_not_the_peers_that_it_mentions(page: Page, tmp_path):
    model = SystemModel(topology=nx.path_graph(4))
    example = explore(Shortcut, None, model=model, runs=1, workers=1).counterexample
    assert "its peers are n2, n4" in example.violation.message
    page.goto(example.view().save(tmp_path / "failure.html").as_uri())
    page.get_by_text("Picture", exact=True).click()
    expect(page.locator(".lk-marked[data-disc]")).to_have_attribute("data-disc", "n3")
