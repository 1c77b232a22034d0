"""A lecturer stages a run with the menus of nodes and links, with this process as the kernel."""

import networkx as nx
import pytest
from playwright.sync_api import Page, expect

from labkit import Cluster, Fault
from tests.browser.test_requests_page import show
from tests.harness.browser import inspect
from tests.view.test_requests import Store, view_of


class TimedStore(Store):
    def start(self):
        super().start()
        self.after(50.0, self.ring)
        self.every(60.0, self.tick)

    def ring(self):
        pass

    def tick(self):
        pass


@pytest.fixture
def cluster(page: Page, monkeypatch) -> Cluster:
    cluster = Cluster(TimedStore, size=5, seed=1)
    cluster.run(0.5)
    show(page, view_of(cluster), monkeypatch)
    expect(page.locator(".lk-clock")).to_have_text("0.500 s")
    return cluster


def choose(page: Page, node: str, text: str) -> None:
    menu = page.locator(".lk-inspector")
    page.locator(f"[data-node={node}]").press("Enter")
    menu.get_by_role("button", name=text, exact=True).click()
    expect(menu).to_be_hidden()


def test_timeouts_share_an_instant_and_are_shown_as_python(page: Page, cluster: Cluster):
    choose(page, "n1", "Time out now: ring")
    expect(page.locator(".lk-words")).to_contain_text("“ring” is made to expire early")
    choose(page, "n1", "Time out now")
    expect(page.locator(".lk-words")).to_contain_text("“tick” is made to expire early")
    inspect(page)
    page.get_by_role("button", name="Moves as Python").click()
    expect(page.locator(".lk-code")).to_contain_text(
        'scene.expire_timer("n1", timer="ring")\nscene.expire_timer("n1", timer="tick")'
    )
    assert cluster.now == 0.5


@pytest.mark.usefixtures("cluster")
def test_cutting_off_or_reconnecting_a_node_leaves_the_others_where_they_are(page: Page):
    for node, text, caption in [
        ("n1", "Cut off", "cuts n1 off from n2, n3, n4 and n5"),
        ("n2", "Cut off", "n1 | n2 | n3 n4 n5"),
        ("n1", "Reconnect", "cuts n2 off from n1, n3, n4 and n5"),
        ("n2", "Reconnect", "The network heals"),
    ]:
        choose(page, node, text)
        expect(page.locator(".lk-words")).to_contain_text(caption)


@pytest.mark.usefixtures("cluster")
def test_the_menu_of_a_link_closes_after_a_cut(page: Page):
    page.locator("[data-node=n1]").press("Enter")
    page.get_by_role("button", name="More…").click()
    page.get_by_label("A link of n1").select_option("n1>n2")
    page.get_by_role("button", name="Cut", exact=True).click()
    expect(page.locator(".lk-words")).to_contain_text("blocks all messages")
    expect(page.locator(".lk-inspector")).to_be_hidden()


def test_a_fault_under_click_to_advance_reaches_the_notebooks_cluster(page: Page, cluster: Cluster):
    cluster.inject([Fault(0.501, "crash", "n5")])
    inspect(page)
    page.get_by_label("Click to advance").check()
    page.locator(".lk-play").click()
    expect(page.locator(".lk-words")).to_contain_text("n5 crashes")
    expect(page.locator(".lk-play")).to_have_attribute("aria-label", "Continue")
    assert cluster.now > 0.501

    page.locator("[data-node=n1]").press("Enter")
    page.locator(".lk-inspector").get_by_role("button", name="Crash").click()
    expect(page.locator(".lk-words")).to_contain_text("n1 crashes")
    assert not cluster.up("n1")


def test_the_menus_offer_no_missing_link_and_no_reordering_of_a_fifo_link(page: Page, monkeypatch):
    cluster = Cluster(TimedStore, topology=nx.path_graph(4), fifo=True)
    cluster.run(0.5)
    show(page, view_of(cluster), monkeypatch)
    inspect(page)
    page.locator("[data-node=n2]").first.press("Enter")
    links = page.get_by_label("A link of n2")
    expect(links.locator("option")).to_have_text(["Link…", "to n1", "to n3"])
    links.select_option("n2>n3")
    expect(page.locator(".lk-inspector")).to_contain_text("duplicated")
    expect(page.locator(".lk-inspector")).not_to_contain_text("reordered")
