"""The console below a live picture, with this process as the kernel."""

from typing import Any
from unittest.mock import Mock

import pytest
from playwright.sync_api import Page, expect

from labkit import Cluster, Node, on
from labkit.protocols.sessions import Get, Put
from labkit.view.console import run_by_view
from labkit.view.requests import RequestButtons
from tests.harness.challenge_page import PATIENCE_MILLISECONDS, mount
from tests.view.test_live import FakeView

# What JupyterLab leaves of a window that is 650 pixels high.
NOTEBOOK_HEIGHT = 529


class Store(Node):
    def start(self):
        self.data = {}
        self.every(1.0, self.data.clear)  # Only an exception can then pause the view.

    @on(Put)
    def put(self, msg, sender):
        print(f"<put {msg.value}>")

    @on(Get)
    def get(self, msg, sender):
        print("searching\n" * 60, end="")
        return self.data[msg.key]


@pytest.fixture
def cluster() -> Cluster:
    return Cluster(Store, size=5, latency=0.01)


@pytest.fixture(autouse=True)
def view(page: Page, cluster: Cluster) -> FakeView:
    with run_by_view(cluster):
        buttons = RequestButtons(lambda n: [Put("x", n), Get("x")], cluster)
    view = FakeView(cluster, Mock(time=lambda: 0.0), speed=0.2, buttons=buttons)

    def ask(request: dict[str, Any]) -> list[Any]:
        view.sent = []
        view.answer(request)
        return view.sent

    page.set_viewport_size({"width": 1366, "height": 650})
    mount(page, view, ask)
    return view


def test_the_console_ends_at_the_moment_shown_and_forgets_an_abandoned_future(page: Page):
    put = page.get_by_role("button", name="Put (x,")
    console = page.get_by_role("log")
    expect(put).to_be_visible()
    expect(console).to_have_count(0)
    put.click()
    expect(console).to_have_text("0.010 sn1<put 1>", timeout=PATIENCE_MILLISECONDS)
    put.press("Home")
    expect(console).to_have_text("Nothing was printed up to this moment.")
    put.click()
    expect(page.locator(".lk-copy-notice")).to_be_visible()
    page.get_by_role("button", name="Continue").click()  # Going back has paused the view.
    expect(console).to_have_text("0.010 sn1<put 2>", timeout=PATIENCE_MILLISECONDS)


def test_an_exception_pauses_the_view_with_its_line_in_sight(page: Page, cluster, monkeypatch):
    monkeypatch.setitem(globals(), "Store", type("Store", (Node,), {}))
    page.get_by_role("button", name="Get x").click()
    exception = page.locator(".lk-exception")
    expect(exception).to_contain_text("KeyError: 'x'", timeout=PATIENCE_MILLISECONDS)
    expect(exception.get_by_text("return self.data[msg.key]")).to_be_in_viewport()
    expect(page.get_by_text("Not shown: 10 more lines")).to_be_in_viewport()
    expect(page.locator(".lk-earlier-code")).to_contain_text("Store has a new definition")
    expect(page.locator(".lk-play")).to_have_text("Continue")
    assert cluster.now == 0.01
    assert page.locator(".lk-frame").bounding_box()["height"] <= NOTEBOOK_HEIGHT

    page.locator(".lk-play").click()
    expect(page.locator(".lk-clock")).not_to_have_text("0.010 s")


def test_a_page_that_has_missed_lines_asks_for_them(page: Page, cluster: Cluster, view):
    put = page.get_by_role("button", name="Put (x,")
    expect(put).to_be_visible()
    for value in (7, 8):
        cluster.send("n2", "n1", Put("x", value))
    cluster.run(0.02)
    view.answer({"type": "pull"})  # The page never gets this answer.
    put.click()
    expect(page.locator(".lk-console-line")).to_have_count(3, timeout=PATIENCE_MILLISECONDS)
