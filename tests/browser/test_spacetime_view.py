"""The space-time diagram: an event's causal past and future, and incremental painting."""

import pytest
from playwright.sync_api import Page, expect

from labkit.view import Replay
from tests.browser.conftest import import_sources, open_widget
from tests.harness.browser import drawn, inspect
from tests.view.protocol_runs import rival_ballots
from tests.view.runs import big_run, eventful_run

NO_EVENT = {
    "set",
    "cancel",
    "retime",
    "duplicate",
    "corrupt",
    "wait",
    "drop",
    "partition",
    "heal",
    "link",
}


def happened_before(document: dict) -> tuple[list[int], dict[int, set[int]]]:
    """Return the events, and for each its causal past, computed directly from the definition."""
    events = document["events"]
    seqs = [
        seq
        for seq, (kind, node, data) in enumerate(
            zip(events["kind"], events["node"], events["data"], strict=True)
        )
        if kind not in NO_EVENT and node is not None and (kind != "state" or data)
    ]
    past: dict[int, set[int]] = {}
    last: dict[str, int] = {}
    sent: dict[int, int] = {}
    for seq in seqs:
        node, kind, id = (events[name][seq] for name in ("node", "kind", "id"))
        causes = [last[node]] if node in last else []
        if kind == "deliver" and id in sent:
            causes.append(sent[id])
        past[seq] = {seq}.union(*(past[cause] for cause in causes))
        last[node] = seq
        if kind == "send":
            sent[id] = seq
    return seqs, past


@pytest.mark.parametrize("run", [eventful_run, rival_ballots])
def test_causal_past_future_and_vector_clock_match_happened_before(page: Page, run):
    document = run()
    seqs, past = happened_before(document)
    node = document["events"]["node"]
    page.set_content("<!DOCTYPE html><body></body>")
    import_sources(page, ["data/trace.js", "data/causality.js"], "light")
    chosen = seqs[:: max(1, len(seqs) // 40)]
    found = page.evaluate(
        """([{ events, ...header }, seqs, chosen]) => {
          const trace = new light.Trace(header);
          trace.append(events);
          return chosen.map((seq) => {
            const lit = light.lightConeOf(trace, seq);
            const stands = seqs.map((other) => light.relation(trace, lit, other));
            return { clock: Object.fromEntries(lit.clock), counts: lit.counts, stands };
          });
        }""",
        [document, seqs, chosen],
    )
    for seq, lit in zip(chosen, found, strict=True):
        stands = [
            "here"
            if other == seq
            else "past"
            if other in past[seq]
            else "future"
            if seq in past[other]
            else "concurrent"
            for other in seqs
        ]
        assert lit["stands"] == stands
        assert lit["counts"] == {
            name: stands.count(name) for name in ("past", "future", "concurrent")
        }
        clock = {
            id: sum(node[other] == id for other in past[seq])
            for id in {node[other] for other in past[seq]}
        }
        assert lit["clock"] == clock


def test_key_c_highlights_the_causes_of_the_event_at_the_cursor(page: Page, tmp_path):
    page.goto(
        Replay(eventful_run(), at=0.6, views=["spacetime"]).save(tmp_path / "run.html").as_uri()
    )
    page.focus(".lk-timeline")
    page.keyboard.press("c")
    words = page.locator(".lk-causes")
    expect(words).to_contain_text("in its past")
    expect(words).to_contain_text("vector clock: n1 ")
    before = words.inner_text()
    page.keyboard.press("ArrowRight")
    expect(words).not_to_have_text(before)
    inspect(page)
    page.locator(".lk-chip").first.click()
    expect(page.locator(".lk-inspector header span")).to_contain_text("→")
    expect(words).to_contain_text("in its future")
    page.focus(".lk-timeline")
    page.keyboard.press("c")
    expect(words).to_be_hidden()


def test_the_note_on_causes_changes_when_playback_starts(page: Page, tmp_path):
    page.goto(
        Replay(eventful_run(), at=0.6, views=["spacetime"]).save(tmp_path / "run.html").as_uri()
    )
    page.focus(".lk-timeline")
    page.keyboard.press("c")
    page.keyboard.press("Home")
    note = page.locator(".lk-causes")
    expect(note).to_contain_text("There is no node event here")
    page.keyboard.press("Space")
    expect(note).to_contain_text("Pause to see")


def test_on_a_phone_the_diagram_buttons_are_visible_and_cover_nothing(browser, guard, tmp_path):
    context = browser.new_context(
        viewport={"width": 390, "height": 800}, has_touch=True, is_mobile=True
    )
    guard.watch(context)
    page = context.new_page()
    page.goto(
        Replay(eventful_run(), at=0.6, views=["spacetime"]).save(tmp_path / "run.html").as_uri()
    )
    page.tap(".lk-zoom >> text=Causes")
    expect(page.locator(".lk-causes")).to_contain_text("in its past")
    canvas, zoom = (
        page.locator(f".lk-spacetime {part}").bounding_box() for part in ("canvas", ".lk-zoom")
    )
    assert zoom["y"] >= canvas["y"] + canvas["height"] - 1
    context.close()


def test_incremental_painting_matches_a_full_repaint(page: Page):
    """The diagram scrolls while the run grows, and must end up as if painted in one go."""
    document = big_run(5, 4.0)
    open_widget(page, document, speed=1)
    page.focus(".lk-timeline")
    page.keyboard.press("Space")
    page.wait_for_function("parseFloat(view.find('.lk-clock').textContent) > 2.5", timeout=30_000)
    page.keyboard.press("Space")
    drawn(page)
    page.mouse.move(0, 0)
    assert page.evaluate(DIFFERENCE) < 0.001, "a message is painted twice, or not at all"


DIFFERENCE = """async () => {
  const frames = async (count) => {
    for (let i = 0; i < count; i += 1) await new Promise(requestAnimationFrame);
  };
  const canvas = view.find('.lk-spacetime canvas');
  // Compare only the area left of the cursor and above the axis.
  const [wide, high] = [canvas.width * 0.84, canvas.height - 20];
  const pixels = () => canvas.getContext('2d').getImageData(0, 0, wide, high).data.slice();
  const before = pixels();
  const causes = view.find('.lk-zoom button');
  causes.click();
  await frames(3);
  causes.click();
  await frames(3);
  const after = pixels();
  return before.filter((value, i) => Math.abs(value - after[i]) > 60).length / before.length;
}"""
