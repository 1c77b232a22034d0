"""The reader has time to read: advancing by clicks, and names that are never cut."""

from playwright.sync_api import Page, expect

from labkit.view import Replay
from tests.browser.test_story_page import raft_run
from tests.harness.browser import drawn
from tests.view.test_focus import village

CUT_NAMES = """() => {
  const timeline = document.querySelector('.lk-timeline').getBoundingClientRect();
  return [...document.querySelectorAll('.lk-chapter:not([data-cut]) > *')].filter(name => {
    const text = name.getBoundingClientRect(), block = name.parentElement.getBoundingClientRect();
    return text.left < timeline.left || text.right > Math.min(timeline.right, block.right) ||
      text.bottom > block.bottom;
  }).map(name => name.textContent);
}"""


def test_the_choice_to_advance_by_clicking_is_remembered_for_later_animations(page: Page):
    notebook = f"<!DOCTYPE html><meta charset='utf-8'>{Replay(village()).fragment()}"
    page.route(
        "http://localhost/", lambda route: route.fulfill(body=notebook, content_type="text/html")
    )
    page.goto("http://localhost/")
    player = page.frame_locator("iframe")
    player.get_by_label("Click to advance").check()
    player.get_by_role("button", name="Next").click()
    expect(player.locator(".lk-words")).not_to_have_text("The run begins.")
    expect(player.get_by_role("button", name="Next")).to_be_focused()

    page.reload()
    expect(player.get_by_role("button", name="Next")).to_be_visible()
    player.locator(".lk-timeline").press("a")
    expect(player.get_by_role("button", name="Play")).to_be_visible()


def test_a_long_title_and_the_names_of_chapters_are_never_cut(page: Page, tmp_path):
    page.set_viewport_size({"width": 500, "height": 900})
    title = "Does the cluster find a new leader soon after the old one has crashed?"
    page.goto(Replay(raft_run(), title=title).save(tmp_path / "raft.html").as_uri())
    assert page.locator(".lk-title").evaluate("title => title.scrollWidth <= title.clientWidth")
    page.locator(".lk-timeline").focus()
    for _ in range(10):
        page.keyboard.press("n")
        drawn(page)
        assert page.evaluate(CUT_NAMES) == []
        expect(page.locator(".lk-current b")).to_be_visible()
    signs = page.locator(".lk-chapter[data-cut]").evaluate_all(
        "blocks => blocks.map(block => getComputedStyle(block, '::after').content)"
    )
    assert signs
    assert all("‹" in sign or "›" in sign for sign in signs)
