"""Outputs on a page that behaves like VS Code's: it sees only its own wheel and real keys."""

import pytest
from playwright.sync_api import Frame, FrameLocator, Page, expect

from labkit.explore.counterexamples.counterexample_view import verdict_html
from labkit.view import Replay
from tests.harness.browser import drawn
from tests.view.runs import eventful_run

NOTEBOOK = """<!DOCTYPE html><body data-vscode-theme-kind="vscode-light" style="margin:0">
<script>
  const seen = {{ keys: [], wheel: [], clicks: 0 }};
  addEventListener("keydown", ({{ key, isTrusted }}) => isTrusted && seen.keys.push(key));
  addEventListener("wheel", ({{ wheelDeltaY }}) => seen.wheel.push(wheelDeltaY));
</script>
<div class="cell_container" onclick="seen.clicks++">{output}</div></body>"""

ADD_PANE = """body => {
  const pane = body.appendChild(document.createElement("div"));
  pane.id = "pane";
  pane.style = "position: fixed; inset: 0; z-index: 99; overflow: auto";
  pane.innerHTML = "<div style='height: calc(100% + 500px)'></div>";
}"""
# VS Code moves the page within a window, and never scrolls the page itself.
SHOW_IN_WINDOW = """([html, top]) => {
  const page = document.body.appendChild(document.createElement("iframe"));
  page.style = `position: fixed; top: ${top}px; width: 100%; height: 5000px; border: 0`;
  page.srcdoc = html;
}"""
TRACK = "<div data-awaited style='height:40px'></div>"
TALL_VERDICT = verdict_html("<div id='tall' style='height:700px'></div>")
# An output scrolls after its height has stayed the same for half a second.
UNTIL_SETTLED_MILLISECONDS = 1200


@pytest.fixture
def replay(page: Page) -> FrameLocator:
    page.set_content(NOTEBOOK.format(output=Replay(eventful_run(), at=0.5, marks=[]).fragment()))
    replay = page.frame_locator("iframe")
    replay.locator(".lk-node").first.wait_for()
    return replay


def test_after_a_click_the_player_and_the_notebook_each_get_their_keys(page: Page, replay):
    replay.locator(".lk-clock").click()
    expect(page.locator(".labkit-hold")).to_be_focused()
    assert page.evaluate("seen.clicks") == 1, "the click selects the replay's cell"

    for key in ("Home", "b", "Control+s", "Shift+Enter"):
        page.keyboard.press(key)
    expect(replay.locator(".lk-clock")).to_have_text("0.000 s")
    assert page.evaluate("seen.keys") == ["Control", "s", "Enter"]


def test_a_text_field_keeps_the_focus_until_a_key_of_the_notebook(page: Page, replay):
    replay.locator(".labkit-view").evaluate("root => root.prepend(document.createElement('input'))")
    field = replay.locator(".labkit-view > input")
    field.click()
    drawn(page)
    page.keyboard.type("milk", delay=20)
    expect(field).to_have_value("milk")

    page.keyboard.press("Control+s")
    expect(page.locator(".labkit-hold")).to_be_focused()


def test_the_wheel_reaches_the_notebook_once_a_pane_is_at_its_end(page: Page, replay):
    replay.locator("body").evaluate(ADD_PANE)
    pane = replay.locator("#pane")
    pane.hover()
    page.mouse.wheel(0, 100)
    expect(pane).to_have_js_property("scrollTop", 100)
    pane.evaluate("pane => { pane.scrollTop = 500; }")
    page.mouse.wheel(0, 100)
    page.wait_for_function("seen.wheel.length")
    assert page.evaluate("seen.wheel") == [-120]


def show_above_the_window(page: Page, output: str) -> Frame:
    """Show a notebook whose first 242 pixels are out of sight."""
    page.evaluate(SHOW_IN_WINDOW, [NOTEBOOK.format(output=output), -242])
    return page.locator("iframe").element_handle().content_frame()


@pytest.mark.parametrize("verdicts", [1, 2])
def test_verdicts_that_have_grown_out_of_the_window_scroll_back_once(page: Page, verdicts: int):
    notebook = show_above_the_window(page, TRACK + TALL_VERDICT * verdicts)
    notebook.wait_for_function("typeof seen === 'object' && seen.wheel.length")
    page.wait_for_timeout(UNTIL_SETTLED_MILLISECONDS)
    # With its margin, that is 250 pixels, or five notches of 120 units.
    assert notebook.evaluate("seen.wheel") == [600]


@pytest.mark.parametrize(
    "output",
    [
        TALL_VERDICT + "<script>dispatchEvent(new Event('pointerdown'))</script>",
        f"<div class='labkit-shown' data-awaited>{TALL_VERDICT}</div>",
    ],
    ids=["the learner clicks", "it is within a widget"],
)
def test_a_verdict_does_not_scroll_the_page_away_from_the_learner(page: Page, output: str):
    notebook = show_above_the_window(page, output)
    notebook.locator("#tall").wait_for()
    page.wait_for_timeout(UNTIL_SETTLED_MILLISECONDS)
    assert notebook.evaluate("seen.wheel") == []
