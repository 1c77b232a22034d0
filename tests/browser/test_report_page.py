"""A failure's report in its host page: the height of its replay, its evidence, and scrolling."""

import pytest
from playwright.sync_api import Page, expect

from labkit import Node
from labkit.explore import explore
from labkit.explore.counterexamples.counterexample_view import counterexample_html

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
    return counterexample_html(counterexample)


def test_the_frame_grows_and_shrinks_with_the_views_and_keeps_the_theme(page: Page, report) -> None:
    page.set_content(f'<!DOCTYPE html><body data-jp-theme-light="false">{report}</body>')
    frame = page.locator("iframe")
    player = page.frame_locator("iframe")
    fits = "() => Math.abs(innerHeight - document.querySelector('.labkit-view').scrollHeight) < 15"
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


def test_clicking_a_listed_step_brings_its_code_into_view(page: Page, report) -> None:
    page.set_viewport_size({"width": 1000, "height": 600})
    page.set_content(f'<!DOCTYPE html><div style="height:130px"></div>{report}')
    player = page.frame_locator("iframe")
    first_line = player.locator(".lk-ran").first
    first_line.wait_for()
    expect(first_line).not_to_be_in_viewport()

    player.locator(".lk-step-row").first.click()
    expect(first_line).to_be_in_viewport()
