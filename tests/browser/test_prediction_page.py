"""A prediction's run plays before its answer appears, even without a kernel."""

import re

import pytest
from playwright.sync_api import expect

from labkit.course.notebook.predictions import Prediction
from labkit.view.question import STYLE
from tests.harness.browser import inspect
from tests.harness.challenges import counters

# Every frame has the same time until the test says otherwise, so the run cannot end too early.
STOP_TIME = """{
  const request = window.requestAnimationFrame;
  window.requestAnimationFrame = (draw) => request((time) => draw(window.timePasses ? time : 0));
}"""


@pytest.mark.parametrize("skips", [False, True])
def test_the_answer_waits_for_the_end_of_the_run_or_a_click(page, tmp_path, skips):
    cluster = counters(size=3, step=1)
    cluster.crash("n3")
    cluster.run(0.5)
    cluster.trace.mark(len(cluster.trace) - 1, "a ping is missing")
    prediction = Prediction("How many?", (1, 2), 2, (cluster, "One each."))
    file = tmp_path / "prediction.html"
    file.write_text(f"<style>{STYLE}</style>{prediction.folded().html}", encoding="utf-8")
    page.emulate_media(reduced_motion="reduce")
    page.add_init_script(STOP_TIME)
    page.goto(file.as_uri())
    expect(page.locator(".labkit-replay")).to_be_hidden()

    page.locator(".answers summary").first.click()
    player = page.frame_locator("iframe")
    expect(player.locator(".lk-play")).to_have_attribute("aria-label", "Pause")
    expect(player.locator(".lk-chapter").last).to_have_attribute("title", "what comes next")
    expect(player.locator(".lk-chapter-fault")).to_have_count(0)
    expect(player.locator(".lk-banner")).to_be_hidden()
    expect(page.get_by_text("The answer is 2.")).to_be_hidden()
    expect(page.get_by_text("One each.")).to_be_hidden()
    expect(page.locator(".labkit-hold img")).to_be_hidden()

    if skips:
        page.get_by_role("button", name="Skip to the answer").click()
    else:
        inspect(player)
        player.locator(".lk-pace").select_option("8")
        player.locator("body").evaluate("() => { window.timePasses = true; }")
    expect(page.get_by_text("The answer is 2.")).to_be_visible()
    expect(page.get_by_text("One each.")).to_be_visible()
    expect(player.locator(".lk-chapter-fault")).to_have_attribute("title", re.compile("n3"))
    expect(player.locator(".lk-chapter-open")).to_have_count(0)
    expect(player.locator(".lk-banner")).to_be_visible()
