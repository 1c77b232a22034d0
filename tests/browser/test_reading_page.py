"""The reader has time to read: advancing by clicks, and a title that is never cut."""

from playwright.sync_api import Page, expect

from labkit.view import Replay
from tests.browser.test_story_page import raft_run
from tests.harness.browser import inspect
from tests.view.test_focus import village


def test_the_choice_to_advance_by_clicking_is_remembered_for_later_animations(page: Page):
    notebook = f"<!DOCTYPE html><meta charset='utf-8'>{Replay(village()).fragment()}"
    page.route(
        "http://localhost/", lambda route: route.fulfill(body=notebook, content_type="text/html")
    )
    page.goto("http://localhost/")
    player = page.frame_locator("iframe")
    inspect(player)
    player.get_by_label("Click to advance").check()
    main_button = player.locator(".lk-play")
    main_button.click()
    expect(player.locator(".lk-words")).not_to_have_text("The run begins.")
    expect(main_button).to_have_text("Continue")
    expect(main_button).to_be_focused()

    page.reload()
    expect(player.get_by_label("Click to advance")).to_be_checked()
    player.locator(".lk-timeline").press("a")
    expect(player.get_by_label("Click to advance")).not_to_be_checked()


def test_an_animation_that_waits_in_the_middle_of_a_run_says_where_it_starts(page: Page, tmp_path):
    page.goto(Replay(raft_run(), start=0.1).save(tmp_path / "raft.html").as_uri())
    expect(page.locator(".lk-words")).to_contain_text("The animation starts at 0.1")


def test_a_long_title_is_never_cut(page: Page, tmp_path):
    page.set_viewport_size({"width": 500, "height": 900})
    title = "Does the cluster find a new leader soon after the old one has crashed?"
    page.goto(Replay(raft_run(), title=title).save(tmp_path / "raft.html").as_uri())
    assert page.locator(".lk-title").evaluate("title => title.scrollWidth <= title.clientWidth")
