"""The card "you" and the menu of a node, with this process as the kernel."""

from typing import Any

import pytest
from playwright.sync_api import Page, expect

from labkit import Cluster, Fault
from tests.harness.challenge_page import mount
from tests.view.test_requests import Store, listed, view_of

CLICK_THREE_TIMES = "button => { button.click(); button.click(); button.click(); }"


@pytest.fixture
def cluster() -> Cluster:
    return Cluster(Store, size=5, seed=1)


@pytest.fixture
def view(page: Page, cluster: Cluster, monkeypatch):
    view = view_of(cluster)

    def ask(request: dict[str, Any]) -> list[Any]:
        replies: list[Any] = []
        monkeypatch.setattr(view, "send", replies.append)
        view.answer(request)
        return replies

    mount(page, view, ask)
    return view


def test_fast_clicks_all_count_also_while_they_fork_the_run(page: Page, view, cluster: Cluster):
    put = page.get_by_role("button", name="Put x=")
    requests = page.locator(".lk-request")
    page.get_by_role("button", name="Ask n2").press("Enter")
    put.evaluate(CLICK_THREE_TIMES)
    expect(requests).to_have_text(["n2 Put x=3", "n2 Put x=2", "n2 Put x=1"])

    put.press("Home")
    expect(requests).to_have_count(0)
    put.evaluate(CLICK_THREE_TIMES)
    expect(page.locator(".lk-copy-notice")).to_be_visible()
    expect(requests).to_have_text(["n2 Put x=6", "n2 Put x=5", "n2 Put x=4"])
    expect(put).to_be_focused()
    assert len(listed(view.recording())) == len(cluster.history) == 3


@pytest.mark.usefixtures("view")
def test_the_menus_of_two_nodes_cut_both_off_and_close(page: Page, cluster: Cluster):
    menu = page.locator(".lk-inspector")
    for node, text in {"n1": "Cut off", "n2": "Cut off with n1"}.items():
        page.locator(f"[data-node={node}]").press("Enter")
        expect(menu.get_by_role("button", name="Crash")).to_be_focused()
        expect(menu.locator("dl")).to_be_hidden()
        menu.get_by_role("button", name=text, exact=True).click()
        expect(menu).to_be_hidden()
    expect(page.locator(".lk-words")).to_contain_text("separates n1 and n2 from n3, n4 and n5")
    assert len(cluster.faults) == 2


@pytest.mark.usefixtures("view")
def test_the_first_move_starts_the_run_and_a_click_on_the_timeline_pauses_it(
    page: Page, cluster: Cluster
):
    cluster.inject([Fault(100.0, "crash", "n5")])  # so that the run does not come to rest
    play = page.locator(".lk-play")
    page.locator("[data-node=n1]").press("Enter")
    page.locator(".lk-inspector").get_by_role("button", name="Crash").click()
    expect(play).to_have_attribute("aria-label", "Pause")
    page.locator(".lk-timeline").click()
    expect(play).to_have_attribute("aria-label", "Continue")
