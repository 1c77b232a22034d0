"""The few browser tests that always run: a replay plays, and the live view plays and injects a
fault.
"""

import re
from itertools import pairwise

from playwright.sync_api import Page, expect

from labkit.view import Replay
from tests.browser.test_live_page import said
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


def test_play_asks_for_more_and_shows_the_leader(widget: Page):
    widget.select_option(".lk-pace", "even 1")
    widget.click(".lk-play")
    expect(widget.locator(".lk-node.lk-leader")).to_have_count(1)
    expect(widget.locator(".lk-pill-leader")).to_contain_text("leads term 1")
    asked = said(widget, "advance")
    assert len(asked) >= 2
    assert all(later["to"] > earlier["to"] for earlier, later in pairwise(asked))


def test_a_click_on_a_node_can_crash_it(seen: Page):
    seen.click(".lk-node[data-node=n2] .lk-ring")
    seen.evaluate("() => { view.model.answering = false; }")
    seen.click(".lk-danger")
    expect(seen.locator(".lk-node[data-node=n2]")).to_have_class(re.compile("lk-pending"))
    assert said(seen, "fault")[0]["action"] == "crash" and said(seen, "fault")[0]["args"] == ["n2"]
