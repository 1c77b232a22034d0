"""A prediction's run plays before its answer appears, even without a kernel."""

import pytest
from playwright.sync_api import expect

from labkit.course.notebook.predictions import Prediction
from labkit.view.question import STYLE
from tests.harness.challenges import counters


@pytest.mark.parametrize("skips", [False, True])
def test_the_answer_waits_for_the_end_of_the_run_or_a_click(page, tmp_path, skips):
    prediction = Prediction("How many?", (1, 2), 2, (counters(size=3, step=1), "One each."))
    file = tmp_path / "prediction.html"
    file.write_text(f"<style>{STYLE}</style>{prediction.folded().html}", encoding="utf-8")
    page.emulate_media(reduced_motion="reduce")
    if skips:
        # The run stands still, or it could end before the click.
        page.add_init_script("if (parent !== window) window.requestAnimationFrame = () => 1")
    page.goto(file.as_uri())
    expect(page.locator(".labkit-replay")).to_be_hidden()

    page.locator(".answers summary").first.click()
    expect(page.get_by_text("The answer is 2.")).to_be_hidden()
    expect(page.get_by_text("One each.")).to_be_hidden()
    expect(page.locator(".labkit-hold img")).to_be_hidden()
    if skips:
        page.get_by_role("button", name="Skip to the answer").click()
    expect(page.get_by_text("The answer is 2.")).to_be_visible(timeout=60_000)
    expect(page.get_by_text("One each.")).to_be_visible()
