"""Several views share one cursor, and the reader can open and close them."""

import re

import pytest
from playwright.sync_api import Page, expect

from labkit.view import Replay, views
from tests.browser import tour
from tests.browser.conftest import open_widget
from tests.harness.browser import inspect
from tests.view.runs import eventful_run


def shown(page: Page) -> list[str]:
    return page.eval_on_selector_all("[data-view]", "all => all.map(one => one.dataset.view)")


def test_a_page_shows_the_views_in_the_order_asked_for(page: Page, tmp_path):
    page.goto(
        Replay(eventful_run(), at=0.5, views=["spacetime", "table"])
        .save(tmp_path / "run.html")
        .as_uri()
    )
    page.wait_for_selector(".lk-view-table td")
    assert shown(page) == ["spacetime", "table"]
    expect(page.locator(".lk-words")).to_be_visible()
    expect(page.locator(".lk-fault-row")).to_be_hidden()


def test_the_menu_adds_and_removes_views_by_keys_alone(live_page: Page):
    live_page.evaluate(
        "() => { window.leaked = []; document.addEventListener('keydown', event => "
        "leaked.push(event.key)); }"
    )
    inspect(live_page)
    live_page.focus(".lk-menu-holder > button")
    live_page.keyboard.press("Enter")
    expect(live_page.locator(".lk-menu input").first).to_be_focused()
    before = live_page.inner_text(".lk-clock")
    live_page.keyboard.press("End")
    live_page.keyboard.press("Space")
    expect(live_page.locator("[data-view=table]")).to_have_count(0)
    assert shown(live_page) == ["cluster", "spacetime"]
    live_page.keyboard.press("Space")
    expect(live_page.locator("[data-view=table]")).to_have_count(1)
    expect(live_page.locator("[data-view=table] td").first).to_be_visible()
    live_page.keyboard.press("Escape")
    expect(live_page.locator(".lk-menu")).to_be_hidden()
    expect(live_page.locator(".lk-menu-holder > button")).to_be_focused()
    assert live_page.inner_text(".lk-clock") == before, (
        "the player's keys rest while the menu is open"
    )
    assert live_page.evaluate("leaked") == []


def test_the_chosen_views_are_sent_to_the_kernel(live_page: Page):
    inspect(live_page)
    live_page.click(".lk-menu-holder > button")
    live_page.locator(".lk-menu label", has_text="spacetime").click()
    assert live_page.evaluate("view.model.saved.views") == ["cluster", "table"]
    assert live_page.evaluate("view.model.sent.some(message => message.type === 'settled')")
    live_page.locator(".lk-title").click()
    expect(live_page.locator(".lk-menu")).to_be_hidden()


def test_the_menu_lists_the_same_views_as_python(empty_page: Page):
    inspect(empty_page)
    empty_page.click(".lk-menu-holder > button")
    assert empty_page.locator(".lk-menu code").all_inner_texts() == list(views.names())


def test_every_view_has_a_name_and_a_description_for_screen_readers(page: Page):
    open_widget(page, known=0.85, openAt=0.85)
    expect(page.locator("[data-view=cluster]")).to_have_attribute("aria-label", "Cluster")
    expect(page.locator("[data-view=cluster] .lk-said")).to_have_text(
        re.compile(r"5 nodes, 0 crashed, \d+ messages? in flight")
    )


@pytest.mark.parametrize("walk", [tour.beginnings, tour.steps])
def test_walking_through_the_views_and_steps_raises_no_error(page: Page, walk):
    """The `page` fixture fails the test if the page reports an error."""
    page.set_viewport_size({"width": 1100, "height": 1000})
    assert list(walk(page))
