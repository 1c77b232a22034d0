"""The player follows an animation's focus: its captions, colours, outcome and violation."""

import pytest
from playwright.sync_api import Page, expect

from labkit.view import Replay
from tests.browser.conftest import open_widget
from tests.harness.browser import drawn
from tests.view.test_focus import village
from notebooks.support.welcome.animations import rumour

PLAY = """async () => {
  const frames = [], due = [], play = document.querySelector('.lk-play');
  const last = new Promise(requestAnimationFrame);
  window.requestAnimationFrame = callback => due.push(callback);
  let now = await last;
  play.click();
  do {
    now += 50;
    for (const callback of due.splice(0)) callback(now);
    const tintedNodes = document.querySelectorAll('[data-colour=tint1]');
    const tinted = [...tintedNodes].map(node => node.dataset.node);
    frames.push([document.querySelector('.lk-words').textContent, tinted]);
  } while (play.ariaLabel === 'Pause' && frames.length < 1000);
  return frames;
}"""
FITS = (
    "document.documentElement.scrollHeight <= innerHeight && "
    "document.documentElement.scrollWidth <= innerWidth"
)


def test_a_caption_appears_only_once_its_node_has_changed_colour(page: Page, tmp_path):
    page.goto(Replay(village()).save(tmp_path / "village.html").as_uri())
    page.wait_for_selector(".lk-words")
    drawn(page)
    frames = page.evaluate(PLAY)
    heard = [(words, tinted) for words, tinted in frames if "“heard” is now" in words]
    assert heard and all(words.split("'")[0] in tinted for words, tinted in heard)
    assert frames[-1] == [
        "In the end, “heard” is True at n1, n3, n4 and n5.",
        ["n1", "n3", "n4", "n5"],
    ]


@pytest.mark.parametrize("width", [1100, 360])
def test_the_first_animation_fits_its_frame_and_has_only_three_buttons(page: Page, width):
    page.set_viewport_size({"width": width, "height": 700})
    page.set_content(rumour(village()).fragment())
    player = page.frame_locator("iframe")
    player.locator(".lk-timeline").press("End")
    expect(player.locator(".lk-words")).to_have_text("n2 never hears the rumour.")
    expect(player.locator(".lk-named")).to_have_attribute("data-node", "n2")
    # The main button, Inspect and Full screen
    expect(player.locator("button:visible, select:visible")).to_have_count(3)
    assert page.frames[1].evaluate(FITS)


def test_a_compact_replay_states_the_violation_without_blaming_its_last_step(page: Page):
    cluster = village()
    cluster.client("joe").invoke(
        "n1", cluster.trace.message(next(cluster.trace.select("send"))), timeout=0.1
    )
    cluster.run(0.2)
    event = next(cluster.trace.select("invoke"))
    label = "n1 ignores joe, and so does n2"
    mark = {
        "kind": "violation",
        "seq": event.seq,
        "time": event.time,
        "nodes": ["n3"],
        "label": label,
    }
    page.set_content(Replay(cluster, marks=[mark], layout="compact").fragment())
    player = page.frame_locator("iframe")
    expect(player.locator(".lk-words")).to_contain_text(label)
    expect(player.locator(".labkit-view")).not_to_contain_text("Violated here")
    expect(player.locator(".lk-marked:not([data-disc]) .lk-name")).to_have_text(["joe", "n1", "n2"])
    expect(player.locator(".lk-marked:not([data-disc])")).to_have_count(3)
    assert page.locator("iframe").bounding_box()["height"] <= 420 and page.frames[1].evaluate(FITS)


def test_a_live_run_stops_at_its_outcome(page: Page):
    open_widget(page, village().trace.document(), speed=1.0)
    page.evaluate(
        """() => {
          const story = view.model.story.bind(view.model);
          const outcome = { from: 0.5, phrases: [["The end."]] };
          view.model.story = (request) => ({ ...story(request), outcome });
        }"""
    )
    page.click(".lk-play")
    expect(page.locator(".lk-words")).to_have_text("The end.")
    expect(page.locator(".lk-play")).to_have_attribute("aria-label", "Start again")
    expect(page.locator(".lk-clock")).to_have_text("0.500 s")
