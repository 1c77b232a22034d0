"""Views are composed on one cursor; the reader adds and removes them, by keys too, and the kernel
hears of it.
"""

import re

import pytest
from playwright.sync_api import Page, expect

from labkit.view import Replay, views
from tests.browser import tour
from tests.browser.conftest import open_widget
from tests.view.runs import eventful_run

pytestmark = pytest.mark.slow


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


def test_the_menu_adds_and_removes_views_by_keys_alone(seen: Page):
    seen.evaluate(
        "() => { window.leaked = []; document.addEventListener('keydown', event => "
        "leaked.push(event.key)); }"
    )
    seen.focus(".lk-menu-holder > button")
    seen.keyboard.press("Enter")
    expect(seen.locator(".lk-menu input").first).to_be_focused()
    before = seen.inner_text(".lk-clock")
    seen.keyboard.press("End")
    seen.keyboard.press("Space")
    expect(seen.locator("[data-view=table]")).to_have_count(0)
    assert shown(seen) == ["cluster", "spacetime"]
    seen.keyboard.press("Space")
    expect(seen.locator("[data-view=table]")).to_have_count(1)
    expect(seen.locator("[data-view=table] td").first).to_be_visible()
    seen.keyboard.press("Escape")
    expect(seen.locator(".lk-menu")).to_be_hidden()
    expect(seen.locator(".lk-menu-holder > button")).to_be_focused()
    assert seen.inner_text(".lk-clock") == before, "the player's keys rest while the menu is open"
    assert seen.evaluate("leaked") == []


def test_the_kernel_hears_which_views_the_reader_chose(seen: Page):
    seen.click(".lk-menu-holder > button")
    seen.locator(".lk-menu label", has_text="spacetime").click()
    assert seen.evaluate("view.model.saved.views") == ["cluster", "table"]
    assert seen.evaluate("view.model.said.some(message => message.type === 'settled')")
    seen.locator(".lk-title").click()
    expect(seen.locator(".lk-menu")).to_be_hidden()


def test_the_menu_lists_every_view_by_the_name_python_knows(widget: Page):
    widget.click(".lk-menu-holder > button")
    assert widget.locator(".lk-menu code").all_inner_texts() == list(views.names())


def test_every_view_is_named_and_tells_what_it_shows(page: Page):
    open_widget(page, known=0.85, openAt=0.85)
    expect(page.locator("[data-view=cluster]")).to_have_attribute("aria-label", "Cluster")
    expect(page.locator("[data-view=cluster] .lk-said")).to_have_text(
        re.compile(r"5 nodes, 0 crashed, \d+ messages? in flight")
    )


@pytest.mark.slow
@pytest.mark.parametrize("walk", [tour.beginnings, tour.steps])
def test_walking_through_the_views_and_step_units_raises_no_error(page: Page, walk):
    """The `page` fixture fails the test if the page reports an error."""
    page.set_viewport_size({"width": 1100, "height": 1000})
    assert list(walk(page))
