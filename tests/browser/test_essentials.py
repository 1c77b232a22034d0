"""A replay plays, and the live view injects a fault."""

import re
from itertools import pairwise

from playwright.sync_api import Page, expect

from labkit.view import Replay
from tests.browser.conftest import open_widget
from tests.browser.test_live_page import sent_messages
from tests.view.runs import eventful_run


def test_a_saved_page_opens_at_the_violation_and_plays(page: Page, tmp_path):
    path = Replay(eventful_run()).save(tmp_path / "replay.html")
    page.goto(path.as_uri())
    expect(page.locator(".lk-banner")).to_contain_text("two leaders at once")
    expect(page.locator(".lk-node.lk-marked").first).to_be_visible()
    before = page.inner_text(".lk-clock")
    page.click(".lk-play")
    expect(page.locator(".lk-clock")).not_to_have_text(before)
    expect(page.locator(".lk-fault-row")).to_be_hidden()


def test_play_advances_the_cluster_and_shows_the_leader(page: Page):
    # The run ends before its partition, so the first leader stays however late the test looks.
    end = 0.85
    open_widget(page, eventful_run() | {"now": end}, speed=1)
    page.click(".lk-play")
    expect(page.locator(".lk-node.lk-leader")).to_have_count(1)
    expect(page.locator(".lk-pill-leader")).to_contain_text("leads term 1")
    asked = [request for request in sent_messages(page, "advance") if request["to"] < end]
    assert len(asked) >= 2
    assert all(later["to"] > earlier["to"] for earlier, later in pairwise(asked))


def test_a_click_on_a_node_can_crash_it(live_page: Page):
    live_page.click(".lk-node[data-node=n2] .lk-name")
    live_page.evaluate("() => { view.model.answering = false; }")
    live_page.click(".lk-danger")
    expect(live_page.locator(".lk-node[data-node=n2]")).to_have_class(re.compile("lk-pending"))
    request = sent_messages(live_page, "fault")[0]
    assert request["action"] == "crash"
    assert request["args"] == ["n2"]
