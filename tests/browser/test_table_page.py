"""The table that compares the nodes' attributes in full."""

from dataclasses import replace
from typing import Any
from unittest.mock import Mock

import pytest
from playwright.sync_api import Locator, Page, expect

from labkit import Cluster, Node
from labkit.course.notebook.challenge_game import Game
from labkit.view.live import LiveView
from tests.browser.conftest import import_sources
from tests.browser.test_requests_page import show
from tests.harness.axe import violations
from tests.harness.challenge_page import show_without_jupyter
from tests.harness.challenges import COUNTING
from tests.view.test_tables import crowded

TEXTS = {
    "n1": "the quick brown fox jumps over the lazy dog, and runs back into the forest",
    "n2": "the quick brown fox jumps over the old dog, and runs back into the forest",
}
MARKED_TEXTS = """values => compare(values).map(items =>
  items.filter(item => item.differs).map(item => item.text()))"""


class Replica(Node):
    """The logs differ in their middle, and grow by one entry after a second."""

    def start(self):
        self.text = TEXTS.get(self.id, TEXTS["n1"])
        self.log = [*range(100), self.id, *range(100, 200)]
        self.disk["text"] = "a draft"
        self.after(1.0, self.grow)

    def grow(self):
        self.log.append("last")


def watch(page: Page, cluster: Cluster, monkeypatch) -> None:
    show(page, LiveView(cluster, Mock(time=lambda: 0.0), speed=None), monkeypatch)


def replicas(size: int = 2) -> Cluster:
    cluster = Cluster(Replica, size=size)
    cluster.run(0.1)
    return cluster


def heading(page: Page, name: str) -> Locator:
    return page.get_by_role("button", name=f"Compare {name} at all nodes").first


def values(page: Page) -> Locator:
    return page.locator(".lk-table td:last-child")


def test_what_another_node_lacks_or_has_in_another_order_is_marked(page: Page):
    cases: list[tuple[list[Any], list[list[str]]]] = [
        ([1, 1], [[], []]),
        ([1, "1", None], [["1"], ["'1'"], ["None"]]),
        ([1, True, [1]], [["1"], ["True"], ["[1]"]]),
        ([[], {}], [["[]"], ["{}"]]),
        (["None", None], [["'None'"], ["None"]]),
        ([0.1 + 0.2, 0.3], [["0.30000000000000004"], ["0.3"]]),
        (["a  b", "a b"], [["␣"], []]),
        (["a\tb", "a b"], [["a\\tb"], ["a", "b"]]),
        ([{"x": "a "}, {"x": "a"}], [["x: 'a␣'"], ["x: 'a'"]]),
        (["a b c", "a c"], [["b"], []]),
        ([[1, 2, 3], [1, 3, 2]], [["2", "3"], ["3", "2"]]),
        ([[7, 7], [7]], [["7"], []]),
        ([[1, 2, 3], []], [["1", "2", "3"], []]),
        ([[1, 2, 3], [4, 5, 6]], [["1", "2", "3"], ["4", "5", "6"]]),
        ([{"x": 1, "y": 2}, {"y": 2, "x": 3}], [["x: 1"], ["x: 3"]]),
        ([{"x": {"a": 1, "b": 2}, "y": 2}, {"y": 2, "x": {"b": 2, "a": 1}}], [[], []]),
        # These nodes divide the keys among them, and only the copies of "a" disagree.
        (
            [{"a": 1, "b": 1, "c": 1}, {"c": 1, "d": 1, "e": 1}, {"a": 2, "e": 1}],
            [["a: 1"], [], ["a: 2"]],
        ),
    ]
    import_sources(page, ["data/comparison.js"], "comparison")
    page.evaluate("() => { window.compare = comparison.compare; }")
    for held_values, marked in cases:
        assert page.evaluate(MARKED_TEXTS, held_values) == marked


@pytest.mark.parametrize("key", [None, "Enter", "Space"])
def test_a_heading_opens_the_whole_values_with_their_differences(page: Page, monkeypatch, key):
    watch(page, replicas(), monkeypatch)
    if key:
        page.locator("[data-node=n1]").press("Tab")
        expect(heading(page, "text")).to_be_focused()
        page.keyboard.press(key)
    else:
        heading(page, "text").click()
    expect(values(page)).to_have_text(list(TEXTS.values()))
    expect(page.locator(".lk-table mark")).to_have_text(["lazy", "old"])
    expect(page.locator(".lk-table")).to_be_focused()


def test_the_keyboard_goes_from_a_node_to_one_attribute_to_all_and_back(page: Page, monkeypatch):
    watch(page, replicas(), monkeypatch)
    page.locator("[data-node=n2]").press("Enter")
    menu = page.locator(".lk-inspector")
    menu.get_by_role("button", name="More…").press("Enter")
    menu.get_by_role("link", name="text", exact=True).press("Enter")
    expect(values(page)).to_have_text(list(TEXTS.values()))
    assert violations(page) == []

    page.get_by_role("link", name="show all").press("Enter")
    expect(values(page).locator("mark")).to_have_text(
        ["201 items, with 'n1'", "201 items, with 'n2'"]
    )
    page.locator(".lk-table").get_by_role("link", name="log").press("Enter")
    expect(values(page).locator("mark")).to_have_text(["'n1'", "'n2'"])

    page.get_by_role("button", name="Remove this view").press("Enter")
    expect(page.locator(".lk-table")).to_have_count(0)
    expect(page.locator(".labkit-view")).to_be_focused()


def test_the_count_of_omitted_attributes_opens_all_of_them(page: Page, monkeypatch):
    watch(page, crowded(size=5), monkeypatch)
    page.get_by_role("button", name="show all attributes of n2").click()
    expect(page.locator(".lk-table").get_by_role("link")).to_have_count(25)


def test_it_scrolls_to_the_first_difference_until_the_reader_scrolls(page: Page, monkeypatch):
    watch(page, replicas(), monkeypatch)
    heading(page, "log").click()
    table = page.locator(".lk-table")
    for part in (table.locator("mark").first, table.get_by_text("show all")):
        expect(part).to_be_in_viewport(ratio=0.9)

    position = table.evaluate("table => table.scrollLeft")
    table.evaluate("table => table.addEventListener('scrollend', () => window.hasScrolled = true)")
    table.press("ArrowLeft")
    page.wait_for_function("window.hasScrolled")
    table.evaluate("table => { table.scrollLeft = 100; }")
    assert position > 100
    page.locator(".lk-play").press("ArrowRight")
    expect(values(page).first).to_contain_text("'last'")
    assert table.evaluate("table => table.scrollLeft") == 100


def test_a_crashed_node_shows_its_disk_which_is_not_compared(page: Page, monkeypatch):
    cluster = replicas(size=3)
    cluster.crash("n2")
    watch(page, cluster, monkeypatch)
    heading(page, "text").click()
    expect(values(page)).to_have_text([TEXTS["n1"], "a draft (on disk)", TEXTS["n1"]])
    expect(page.locator(".lk-table mark")).to_have_count(0)


def test_a_laptop_shows_the_picture_with_five_rows(page: Page, monkeypatch):
    page.set_viewport_size({"width": 1366, "height": 650})
    watch(page, replicas(size=5), monkeypatch)
    heading(page, "log").click()
    expect(page.get_by_role("rowheader", name="n5")).to_be_in_viewport(ratio=0.9)
    picture = page.locator(".lk-picture").bounding_box()
    table = page.locator(".lk-view-table").bounding_box()
    assert table["y"] + table["height"] - picture["y"] <= 529  # what JupyterLab leaves


def test_a_challenge_keeps_the_attribute_through_a_move(page: Page):
    view = show_without_jupyter(page, Game(replace(COUNTING, speed=10)))
    view.play()
    view.expect_stop("Goal missed")
    heading(page, "count").click()
    view.press("Start again")
    expect(page.locator(".lk-table thead b")).to_have_text("count")
    page.get_by_role("button", name="Remove this view").click()
    expect(page.locator(".lk-table")).to_have_count(0)
