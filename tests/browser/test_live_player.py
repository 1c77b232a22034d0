"""The player of `cluster.view()`, with this process as the kernel.

Where time matters, the page's clock stands still except when a test moves it.
"""

from unittest.mock import Mock

import pytest
from playwright.sync_api import Page, expect

from labkit import Cluster, Node
from labkit.view.live import LiveView
from tests.browser.test_requests_page import play_to_rest, show
from tests.view.test_requests import Store, view_of

RECORD_REQUESTS = """() => {
  const { answer } = window;
  window.requests = [];
  window.answer = async (json) => {
    const replies = await answer(json);
    requests.push(JSON.parse(json));
    return replies;
  };
}"""


class Ticker(Node):
    def start(self):
        self.ticks = 0
        self.after(0.02, self.tick)

    def tick(self):
        self.ticks += 1
        self.after(10.0, self.tick)


@pytest.fixture
def cluster() -> Cluster:
    cluster = Cluster(Ticker, size=2)
    cluster.run(0.01)
    return cluster


def watch(page: Page, cluster: Cluster, monkeypatch) -> None:
    """Show a paused view, and stop the page's clock. `requests` lists the answered requests."""
    page.clock.install(time=0)
    show(page, LiveView(cluster, Mock(time=lambda: 0.0), speed=None), monkeypatch)
    expect(page.locator(".lk-clock")).to_have_text(f"{cluster.now:.3f} s")
    page.clock.pause_at(3600)
    page.evaluate(RECORD_REQUESTS)


def play(page: Page, milliseconds: int = 50) -> None:
    page.locator(".lk-play").press("Enter")
    page.clock.run_for(milliseconds)


def wait_for_request(page: Page, **fields: object) -> None:
    page.wait_for_function(
        """fields => requests.some(request =>
          Object.entries(fields).every(([name, value]) => request[name] === value))""",
        arg=fields,
    )


def test_the_kernel_hears_of_a_new_pace_at_once(page: Page, cluster: Cluster, monkeypatch):
    watch(page, cluster, monkeypatch)
    play(page)
    wait_for_request(page, type="play", pace=1)
    page.keyboard.press("+")
    page.clock.run_for(50)
    wait_for_request(page, type="play", pace=2)


def test_the_cluster_stops_when_its_view_leaves_the_screen(
    page: Page, cluster: Cluster, monkeypatch
):
    watch(page, cluster, monkeypatch)
    play(page)
    wait_for_request(page, type="play")
    page.evaluate("() => { document.body.style.paddingTop = '9999px'; scrollTo(0, 0); }")
    wait_for_request(page, type="stop")


def test_a_step_runs_the_cluster_no_further_than_the_picture(
    page: Page, cluster: Cluster, monkeypatch
):
    watch(page, cluster, monkeypatch)
    page.clock.resume()
    page.locator(".lk-play").press("ArrowRight")
    expect(page.locator(".lk-clock")).to_have_text("0.020 s")
    assert cluster.now == pytest.approx(0.02)


def test_playing_on_does_not_repeat_earlier_captions(page: Page, cluster: Cluster, monkeypatch):
    cluster.crash("n2")
    cluster.run(0.1)
    watch(page, cluster, monkeypatch)
    expect(page.locator(".lk-words")).to_contain_text("n1")
    play(page)
    expect(page.locator(".lk-play")).to_have_text("Pause")
    expect(page.locator(".lk-words")).not_to_contain_text("crashes")


def test_a_change_is_highlighted_for_a_moment_of_real_time(
    page: Page, cluster: Cluster, monkeypatch
):
    cluster.run(5.0)
    watch(page, cluster, monkeypatch)
    page.locator(".lk-heading-button").first.press("Enter")
    page.locator(".lk-play").press("Home")
    highlighted = page.locator(".lk-table .lk-changed")
    play(page, milliseconds=400)  # Both nodes tick after about half of that.
    expect(highlighted).to_have_count(2)
    page.clock.run_for(600)
    expect(highlighted).to_have_count(1)  # That of the latest step stays.


def test_the_space_bar_does_what_the_main_button_says(page: Page, monkeypatch):
    show(page, view_of(Cluster(Store, size=2, seed=1)), monkeypatch)
    play_to_rest(page)
    for text in ("Continue", "Pause"):
        page.locator(".lk-timeline").press("Space")
        expect(page.locator(".lk-play")).to_have_text(text)
