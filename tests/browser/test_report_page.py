"""A failure's report in its host page: the height of its replay, its evidence, and scrolling."""

import pytest
from playwright.sync_api import Page, expect

from labkit import Node
from labkit.explore import explore
from labkit.explore.counterexamples.counterexample_view import counterexample_html
from labkit.view import Replay
from tests.harness.browser import inspect
from tests.view.runs import eventful_run

# As much of JupyterLab as a report looks at. The cell begins at the lower edge of the window.
NOTEBOOK = """<!DOCTYPE html>
<div class="jp-WindowedPanel-outer" style="height:600px;overflow:auto">
  <div style="height:580px"></div>
  <div class="jp-Cell jp-CodeCell">
    <div class="jp-InputPrompt">{prompt}</div><div class="jp-OutputArea">{report}</div>
  </div>
  {later_cells}
</div>
"""
AFTER_SHIFT_ENTER = '<div class="jp-Cell jp-mod-active"></div>'
BEFORE_A_TALL_CELL = '<div class="jp-Cell jp-mod-active" style="height:3000px"></div>'
AFTER_RUN_ALL = f'<div class="jp-Cell"></div>{AFTER_SHIFT_ENTER}'


class Fragile(Node):
    def start(self):
        self.after(0.1, self.tick, 3)

    def tick(self, left):
        self.share = 1 / left
        self.after(0.1, self.tick, left - 1)


@pytest.fixture(scope="module")
def report() -> str:
    counterexample = explore(Fragile, runs=1, workers=1, progress=False).counterexample
    situation = [{"text": "n1 counts down.", "step": 1}]
    counterexample.picture["debugger"]["situation"] = situation
    return counterexample_html(counterexample)


def test_the_frame_grows_and_shrinks_with_the_views_and_keeps_the_theme(page: Page) -> None:
    replay = Replay(eventful_run()).fragment()
    page.set_content(f'<!DOCTYPE html><body data-jp-theme-light="false">{replay}</body>')
    frame = page.locator("iframe")
    player = page.frame_locator("iframe")
    fits = "() => Math.abs(innerHeight - document.querySelector('.labkit-view').scrollHeight) < 15"
    inspect(player)
    heights = []
    for _ in range(3):
        player.locator(".lk-node").first.wait_for()
        page.frames[1].wait_for_function(fits)
        heights.append(frame.bounding_box()["height"])
        player.get_by_role("button", name="Every variable").click()

    closed, opened, closed_again = heights
    assert closed == closed_again < opened
    expect(player.locator(".labkit-view")).to_have_css("color-scheme", "dark")


@pytest.mark.parametrize(
    ("prompt", "later_cells", "scrolls"),
    [
        pytest.param("[*]:", AFTER_SHIFT_ENTER, True, id="new"),
        pytest.param("[3]:", AFTER_SHIFT_ENTER, False, id="saved"),
        pytest.param("[*]:", AFTER_RUN_ALL, False, id="run all"),
    ],
)
def test_only_an_awaited_report_scrolls_into_view(page, report, prompt, later_cells, scrolls):
    page.set_content(NOTEBOOK.format(prompt=prompt, report="", later_cells=later_cells))
    page.locator(".jp-OutputArea").evaluate(
        "(area, html) => area.append(new Range().createContextualFragment(html))", report
    )
    distance = page.locator(".jp-WindowedPanel-outer").evaluate("element => element.scrollTop")
    assert (distance > 0) is scrolls


def test_the_verdict_the_list_and_the_code_share_the_window_and_stay_there(page: Page, report):
    page.set_content(NOTEBOOK.format(prompt="[*]:", report="", later_cells=BEFORE_A_TALL_CELL))
    page.locator(".jp-WindowedPanel-outer").evaluate("element => element.scrollTop = 2000")
    page.locator(".jp-OutputArea").evaluate(
        "(area, html) => area.append(new Range().createContextualFragment(html))", report
    )
    player = page.frame_locator("iframe")
    for link in (player.locator("[aria-current=step]"), page.get_by_role("button", name="step 1")):
        link.click()
        expect(page.locator(".said > strong")).to_be_in_viewport(ratio=1)
        expect(page.locator("iframe")).to_be_in_viewport(ratio=1)
        expect(player.locator(".lk-marked-line")).to_be_in_viewport()
    expect(player.locator(".lk-step > header")).to_contain_text("Step 1")


def test_the_evidence_is_listed_only_where_the_debugger_cannot_show_it(page: Page, report):
    page.set_content(f"<!DOCTYPE html>{report}")
    evidence = page.locator(".evidence")
    expect(evidence).to_have_count(1)
    expect(evidence).to_be_hidden()
    page.emulate_media(media="print")
    expect(evidence).to_be_visible()

    # An untrusted notebook loses the frame.
    page.emulate_media(media="screen")
    page.locator("iframe").evaluate("frame => frame.remove()")
    expect(evidence).to_be_visible()
