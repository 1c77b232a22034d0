"""The card "you" and the menu of a node, with this process as the kernel."""

import json
from typing import Any
from unittest.mock import Mock

import pytest
from playwright.sync_api import Page, expect

from labkit import Cluster, Fault, Message, Node, on
from labkit.view.live import LiveView
from labkit.view.requests import RequestButtons
from tests.harness.browser import drawn
from tests.harness.challenge_page import mount
from tests.harness.projector import Animation, Projector
from tests.view.test_requests import Store, click, listed, view_of

CLICK_THREE_TIMES = "button => { button.click(); button.click(); button.click(); }"


@pytest.fixture
def cluster() -> Cluster:
    return Cluster(Store, size=5, seed=1)


@pytest.fixture
def view(page: Page, cluster: Cluster, monkeypatch):
    return show(page, view_of(cluster), monkeypatch)


def show(page: Page, view: LiveView, monkeypatch) -> LiveView:
    def ask(request: dict[str, Any]) -> list[Any]:
        replies: list[Any] = []
        monkeypatch.setattr(view, "send", replies.append)
        view.answer(request)
        return replies

    mount(page, view, ask)
    return view


def test_fast_clicks_all_count_also_while_they_fork_the_run(page: Page, view, cluster: Cluster):
    put = page.get_by_role("button", name="Put (x,")
    requests = page.locator(".lk-request")
    page.get_by_role("button", name="Ask n2").press("Enter")
    put.evaluate(CLICK_THREE_TIMES)
    expect(requests).to_have_text(["n2 Put (x, 3)", "n2 Put (x, 2)", "n2 Put (x, 1)"])

    put.press("Home")
    expect(requests).to_have_count(0)
    put.evaluate(CLICK_THREE_TIMES)
    expect(page.locator(".lk-copy-notice")).to_be_visible()
    expect(requests).to_have_text(["n2 Put (x, 6)", "n2 Put (x, 5)", "n2 Put (x, 4)"])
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
    expect(page.locator(".lk-words")).to_contain_text("cuts n1 and n2 off from n3, n4 and n5")
    assert len(cluster.faults) == 2


@pytest.mark.usefixtures("view")
def test_inspect_leaves_the_picture_the_caption_and_the_button_where_they_are(page: Page):
    page.set_viewport_size({"width": 950, "height": 650})  # as beside JupyterLab's file browser
    play_to_rest(page)
    parts = [page.locator(part) for part in ("[data-node=n5]", ".lk-caption", ".lk-play")]
    boxes = [part.bounding_box() for part in parts]
    page.get_by_role("button", name="Inspect").click()
    expect(page.locator(".lk-inspector")).to_be_in_viewport(ratio=1)
    assert [part.bounding_box() for part in parts] == boxes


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


def hurry(page: Page) -> None:
    """Play faster, because this kernel runs the cluster only when the player renews its lease."""
    for _ in range(3):
        page.locator(".lk-play").press("+")


def leave_unstarted(page: Page) -> None:
    expect(page.locator(".lk-play")).to_have_text("Continue")


def play_to_rest(page: Page) -> None:
    hurry(page)
    page.get_by_role("button", name="Get x").click()
    expect(page.locator(".lk-outcome")).to_be_visible()
    expect(page.locator(".lk-play")).to_have_text("Pause")


def play_a_fork_to_rest(page: Page) -> None:
    play_to_rest(page)
    rewind(page)
    page.get_by_role("button", name="Get x").click()
    expect(page.locator(".lk-copy-notice")).to_be_visible()
    page.get_by_role("button", name="Continue").click()
    expect(page.locator(".lk-outcome")).to_be_visible()


def rewind(page: Page) -> None:
    page.locator(".lk-play").press("Home")
    expect(page.locator(".lk-request")).to_have_count(0)


def stage_a_race(page: Page) -> None:
    """Send two requests from a paused view, and check that both wait for Continue."""
    play = page.locator(".lk-play")
    expect(play).to_have_text("Continue")
    for number, node in enumerate(["n1", "n2"], start=1):
        page.get_by_role("button", name=f"Ask {node}").click()
        page.get_by_role("button", name="Put (x,").click()
        expect(page.locator(".lk-reply", has_text="waiting")).to_have_count(number)
        drawn(page)
        expect(play).to_have_attribute("aria-label", "Continue")

    hurry(page)
    play.click()
    expect(page.locator(".lk-reply", has_text="Done")).to_have_count(2)


def times_of_puts(view: LiveView) -> list[float]:
    events = view.recording().player_data()["events"]
    rows = zip(events["time"], events["kind"], events["data"], strict=True)
    return [time for time, kind, data in rows if kind == "send" and "Put" in str(data)]


@pytest.mark.usefixtures("view")
@pytest.mark.parametrize("prepare", [leave_unstarted, play_to_rest, play_a_fork_to_rest])
def test_a_request_plays_at_once_unless_the_reader_has_paused(page: Page, prepare):
    prepare(page)
    hurry(page)
    page.get_by_role("button", name="Put (x,").click()
    expect(page.locator(".lk-reply", has_text="Done")).to_be_visible()


def test_a_view_at_rest_can_be_paused_for_a_race(page: Page, view):
    play_to_rest(page)
    page.get_by_role("button", name="Pause").click()
    stage_a_race(page)
    first, second = times_of_puts(view)
    assert first == second


def test_the_main_button_pauses_a_playing_view_for_a_race(page: Page, view, cluster: Cluster):
    cluster.inject([Fault(1000.0, "crash", "n5")])  # so that the run does not come to rest
    hurry(page)
    page.get_by_role("button", name="Get x").click()
    expect(page.locator(".lk-reply")).to_contain_text("Value")
    page.get_by_role("button", name="Pause").click()
    stage_a_race(page)
    first, second = times_of_puts(view)
    assert first == second


def test_the_readers_pause_lasts_through_a_fork(page: Page, view):
    play_to_rest(page)
    rewind(page)
    stage_a_race(page)
    expect(page.locator(".lk-copy-notice")).to_be_visible()
    assert times_of_puts(view) == [0.0, 0.0]


@pytest.mark.usefixtures("view")
def test_continue_ends_a_pause_at_rest_in_which_nothing_was_sent(page: Page):
    play_to_rest(page)
    page.get_by_role("button", name="Pause").press("Enter")
    expect(page.get_by_role("button", name="Continue", disabled=False)).to_be_focused()
    page.keyboard.press("Enter")
    expect(page.locator(".lk-play")).to_have_text("Pause")


class Order(Message):
    contents: Any


class Echo(Node):
    @on(Order)
    def order(self, msg, sender):
        return msg


@pytest.mark.parametrize(
    ("contents", "size", "button_count"),
    [
        ({"oslo": {"ann": -10}, "rome": {"bob": 10}}, 2, 1),
        ("milk, eggs, tea, jam, apples, rolls, butter, honey and rice", 5, 1),
        ("milk, eggs, tea, jam, apples and rolls", 2, 6),
    ],
)
def test_long_requests_and_their_replies_can_be_read(page: Page, contents, size, button_count):
    cluster = Cluster(Echo, size=size, seed=1)
    buttons = RequestButtons([Order(contents)] * button_count, cluster)
    view = LiveView(cluster, Mock(time=lambda: 0.0), speed=None, buttons=buttons)
    for _ in range(4):
        click(view, "n1", 0)
    cluster.run(0.1)
    recording = json.dumps(view.recording().player_data())
    assert Projector(page).inspect(Animation(1, "orders", recording)) == []

    requests = page.locator(".lk-replies > li")
    expect(requests.first).to_be_in_viewport(ratio=0.9)
    requests.first.hover()
    page.mouse.wheel(0, -1000)
    expect(requests.last).to_be_in_viewport(ratio=0.9)
