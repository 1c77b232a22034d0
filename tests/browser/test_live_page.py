"""The live view on a page: it plays, asks, and tells the kernel what was clicked.

Keys stay within it.
"""

from itertools import pairwise

import pytest
from playwright.sync_api import Page, expect

from labkit import Cluster
from labkit.protocols.raft import RaftLog
from labkit.view import Replay
from labkit.view.layout import positions
from labkit.view.views import names
from tests.browser.conftest import import_sources, open_widget
from tests.harness.browser import drawn
from tests.view.runs import eventful_run

pytestmark = pytest.mark.slow


def said(page: Page, kind: str) -> list[dict]:
    return page.evaluate("kind => view.model.said.filter(message => message.type === kind)", kind)


def clock(page: Page) -> float:
    return float(page.inner_text(".lk-clock").split()[0])


def test_an_empty_view_says_what_to_do(widget: Page):
    expect(widget.locator(".lk-caption")).to_contain_text("Press play")
    expect(widget.locator(".lk-node").first).to_have_attribute("aria-label", "n1, not started")


def test_a_picture_that_is_quicker_than_its_cluster_waits_smoothly_and_says_so(page: Page):
    open_widget(page, known=0.0, openAt=0.0, speed=1, slow=0.004)
    page.click(".lk-play")
    expect(page.locator(".lk-why")).to_contain_text("The animation is waiting for the simulation")
    frames = """() => new Promise(done => {
      const seen = [];
      const look = stamp => {
        seen.push([stamp / 1000, parseFloat(view.find('.lk-clock').textContent)]);
        if (seen.length < 60) requestAnimationFrame(look); else done(seen);
      };
      requestAnimationFrame(look);
    })"""
    stamps, times = zip(*page.evaluate(frames), strict=True)
    assert list(times) == sorted(times) and times[-1] > times[0]
    moves = [later - earlier for earlier, later in pairwise(times)]
    # long, where the machine is slow
    frame = max(later - earlier for earlier, later in pairwise(stamps))
    assert sum(move > 0 for move in moves) > len(moves) / 2, "it stands, and then leaps"
    assert max(moves) <= frame + 0.002, "it runs faster than it was told to"
    expect(page.locator(".lk-play")).to_have_attribute("aria-label", "Pause")


def test_the_picture_and_the_table_never_contradict_each_other(page: Page):
    """The table is drawn less often than the picture, but a change of role draws both."""
    open_widget(page, known=0.0, openAt=0.0)
    watch = """() => new Promise(done => {
      const wrong = [], leaders = new Set();
      const look = () => {
        const drawn = [...view.all('.lk-node.lk-leader')].map(one => one.dataset.node).join();
        const listed = [...view.all('tr.lk-row-leader th')].map(one => one.textContent).join();
        if (drawn !== listed) wrong.push([drawn, listed]);
        leaders.add(drawn);
        if (leaders.size < 2) requestAnimationFrame(look); else setTimeout(() => done(wrong), 0);
      };
      view.find('.lk-play').click();
      requestAnimationFrame(look);
    })"""
    assert page.evaluate(watch) == []


def test_that_another_run_would_begin_is_said_when_somebody_reaches_for_a_fault(seen: Page):
    seen.focus(".lk-timeline")
    seen.keyboard.press("Home")
    expect(seen.locator(".lk-fault-row .lk-forks")).to_be_hidden()
    seen.hover("[data-name=split]")
    expect(seen.locator(".lk-fault-row .lk-forks")).to_be_visible()


def test_no_more_than_two_questions_wait_for_an_answer(widget: Page):
    widget.evaluate("() => { view.model.answering = false; }")
    widget.click(".lk-play")
    widget.wait_for_timeout(500)
    assert len(said(widget, "advance")) <= 2


def test_the_frames_stop_when_nothing_moves(seen: Page):
    count = """window.frames_ = 0; const real = window.requestAnimationFrame;
      window.requestAnimationFrame = callback => { window.frames_ += 1; return real(callback); };"""
    seen.evaluate(f"() => {{ {count} }}")
    seen.wait_for_timeout(300)
    assert seen.evaluate("window.frames_") == 0
    seen.click(".lk-play")
    seen.wait_for_function("window.frames_ > 3", polling=50)


def test_a_line_across_the_picture_splits_the_network(seen: Page):
    box = seen.locator(".lk-picture").bounding_box()
    x = box["x"] + box["width"] * 0.42
    seen.mouse.move(x, box["y"] + 8)
    seen.mouse.down()
    seen.mouse.move(x, box["y"] + box["height"] / 2)
    seen.mouse.move(x, box["y"] + box["height"] - 8)
    expect(seen.locator(".lk-cut-line")).to_have_count(1)
    seen.mouse.up()
    fault = said(seen, "fault")[0]
    assert fault["action"] == "partition"
    assert (
        sorted(id for side in fault["args"] for id in side) == ["n1", "n2", "n3", "n4", "n5"]
        and len(fault["args"]) == 2
    )


def test_a_partition_can_be_made_by_ticking_nodes_with_the_keyboard(seen: Page):
    seen.focus("[data-name=split]")
    seen.keyboard.press("Enter")
    for node in ("n1", "n3"):
        seen.focus(f".lk-node[data-node={node}]")
        seen.keyboard.press("Enter")
    expect(seen.locator(".lk-hint")).to_have_text("n1 n3 | n2 n4 n5")
    seen.focus("[data-name=apply]")
    seen.keyboard.press("Enter")
    assert said(seen, "fault")[0]["args"] == [["n1", "n3"], ["n2", "n4", "n5"]]


def test_what_is_done_in_the_past_begins_another_run(seen: Page):
    seen.focus(".lk-timeline")
    seen.keyboard.press("Home")
    seen.click(".lk-node[data-node=n1] .lk-ring")
    expect(seen.locator(".lk-inspector small").first).to_contain_text("forks a new run")
    seen.click(".lk-inspector .lk-danger, .lk-inspector .lk-primary")
    assert said(seen, "fault") == [] and said(seen, "fork")[0]["count"] == 0
    seen.keyboard.press("l")
    expect(seen.locator(".lk-inspector .lk-forks")).to_have_count(0)
    seen.click(".lk-danger")
    assert said(seen, "fault")[0]["action"] == "crash"


def test_everything_can_be_done_with_keys_and_none_leaks(seen: Page):
    seen.evaluate(
        "() => { window.leaked = []; document.addEventListener('keydown', event => "
        "leaked.push(event.key)); }"
    )
    seen.focus(".lk-timeline")
    seen.keyboard.press("Home")
    expect(seen.locator(".lk-clock")).to_have_text("0.000 s")
    seen.keyboard.press("n")
    expect(seen.locator(".lk-clock")).not_to_have_text("0.000 s")
    expect(seen.locator(".lk-aloud")).not_to_be_empty()
    seen.click("text=Step through")
    step = seen.locator(".lk-inspector header").text_content()
    seen.keyboard.press("ArrowRight")
    expect(seen.locator(".lk-inspector header")).not_to_have_text(step)
    seen.keyboard.press("ArrowLeft")
    expect(seen.locator(".lk-inspector header")).to_have_text(step)
    seen.keyboard.press("End")
    expect(seen.locator(".lk-clock")).to_have_text("0.850 s")
    seen.focus(".lk-node[data-node=n4]")
    seen.keyboard.press("Enter")
    expect(seen.locator(".lk-inspector header b")).to_have_text("n4")
    seen.keyboard.press("Escape")
    expect(seen.locator(".lk-node[data-node=n4]")).to_be_focused()
    seen.keyboard.press("x")
    assert seen.evaluate("leaked") == []
    missing = (
        "[...view.all('[tabindex], button, select')].filter(e => "
        "!e.dataset.lmSuppressShortcuts).length"
    )
    assert seen.evaluate(missing) == 0


def test_space_plays_and_pauses(seen: Page):
    seen.focus(".lk-timeline")
    seen.keyboard.press("Space")
    expect(seen.locator(".lk-play")).to_have_attribute("aria-label", "Pause")
    seen.keyboard.press("Space")
    expect(seen.locator(".lk-play")).to_have_attribute("aria-label", "Play")
    assert said(seen, "settled"), "a pause is told, so that a recording can be kept"


def test_a_run_in_a_cell_is_played_from_where_the_reader_stands(seen: Page):
    seen.evaluate(
        "() => { view.model.now = 0.95; view.model.tell({type: 'more', now: 0.95, length: "
        "view.model.length()}); }"
    )
    between = "(([at]) => at > 0.85 && at < 0.95)(view.find('.lk-clock').textContent.split(' '))"
    seen.wait_for_function(between, polling="raf")
    expect(seen.locator(".lk-play")).to_have_attribute("aria-label", "Play")
    assert clock(seen) == pytest.approx(0.95)
    assert said(seen, "advance") == [], "what was recorded is played, and no more is asked for"


def test_with_reduced_motion_flights_are_steps(browser, guard):
    context = browser.new_context(reduced_motion="reduce")
    guard.watch(context)
    page = open_widget(context.new_page(), known=0.85, openAt=0.0)
    drawn(page)
    assert clock(page) == pytest.approx(0.85), "it does not start to move by itself"
    page.focus(".lk-timeline")
    page.keyboard.press("Home")
    page.keyboard.press("n")
    page.wait_for_function("view.find('.lk-flights').spots.length")
    frames = """() => new Promise(done => {
      const frames = [];
      const look = () => {
        const places = view.find('.lk-flights').spots.map(({x, y}) => `${x} ${y}`);
        frames.push([view.find('.lk-clock').textContent, places.join()]);
        if (new Set(frames.map(([at]) => at)).size < 5) requestAnimationFrame(look);
        else done(frames);
      };
      view.find('.lk-play').click();
      requestAnimationFrame(look);
    })"""
    shown = page.evaluate(frames)
    events = [f"{time:.3f} s" for time in page.evaluate("view.model.events.time")]
    assert {at for at, _ in shown} <= set(events), "it stands at events, and never between them"
    for at in {at for at, _ in shown}:
        assert len({places for then, places in shown if then == at}) <= events.count(at), (
            "at one event nothing moves"
        )
    context.close()


def test_a_step_forward_at_now_makes_something_happen(seen: Page):
    before = clock(seen)
    seen.focus(".lk-timeline")
    seen.keyboard.press("ArrowRight")
    expect(seen.locator(".lk-clock")).not_to_have_text(f"{before:.3f} s")
    assert clock(seen) > before
    assert len(said(seen, "advance")) < 25
    expect(seen.locator(".lk-play")).to_have_attribute("aria-label", "Play")


def test_a_fault_that_changes_nothing_does_not_stay_pending(seen: Page):
    seen.click(".lk-node[data-node=n2] .lk-ring")
    seen.click(".lk-danger")
    expect(seen.locator(".lk-pending")).to_have_count(0)


def test_an_error_of_the_cluster_stops_the_play_and_is_told(seen: Page):
    seen.click(".lk-play")
    seen.evaluate(
        "() => view.model.answer({type: 'advance', have: 0}, {error: 'n1 sent 20000 messages at "
        "one instant.'})"
    )
    expect(seen.locator(".lk-alert")).to_have_text("n1 sent 20000 messages at one instant.")
    expect(seen.locator(".lk-play")).to_have_attribute("aria-label", "Play")


def test_two_views_on_a_page_are_independent(seen: Page):
    seen.set_viewport_size({"width": 1200, "height": 2200})  # what is out of sight is not drawn
    seen.evaluate(
        "run => { window.other = mount(run, {known: 0.5, openAt: 0.5}); }",
        seen.evaluate(
            "({...view.model.values.header, events: view.model.events, story: "
            "view.model.stories[0]})"
        ),
    )
    expect(seen.locator(".lk-clock")).to_have_text(["0.850 s", "0.500 s"])


def test_a_removed_view_frees_everything(seen: Page):
    seen.click(".lk-play")
    seen.evaluate("() => view.dispose()")
    assert seen.evaluate("[view.el.childElementCount, view.model.listeners.size]") == [0, 0]
    assert said(seen, "bye")
    before = len(said(seen, "advance"))
    seen.wait_for_timeout(200)
    assert len(said(seen, "advance")) == before


def test_a_silent_kernel_gives_its_place_to_the_recording(page: Page):
    page.clock.install()
    open_widget(page)
    page.evaluate("() => { view.model.answering = false; }")
    page.click(".lk-play")
    page.clock.run_for(8000)
    expect(page.locator(".lk-alert")).to_contain_text("The kernel is busy or disconnected")
    expect(page.locator(".labkit-live")).to_have_count(0)


def test_the_scene_is_a_pure_function_of_trace_and_time(seen: Page):
    import_sources(seen, ["trace.js", "scene.js"], "tools")
    pure = """run => {
      const {Trace, scene} = window.tools;
      const plain = (_, value) => value instanceof Map || value instanceof Set ? [...value] : value;
      const text = shown => JSON.stringify(shown, plain);
      const whole = new Trace(run); whole.append(run.events, run.now);
      const parts = new Trace(run);
      const columns = Object.entries(run.events);
      const cut = (from, to) => Object.fromEntries(columns.map(([name, values]) => [name, values.slice(from, to)]));
      for (let i = 0; i < run.events.time.length; i += 97) parts.append(cut(i, i + 97), run.now);
      const times = Array.from({length: 60}, (_, i) => run.now * ((i * 37) % 60) / 59);
      const first = times.map(time => text(scene(whole, time)));
      const again = times.map(time => text(scene(whole, time)));
      const pieces = times.map(time => text(scene(parts, time)));
      return [first.join() === again.join(), first.join() === pieces.join(), new Set(first).size];
    }"""
    again, pieces, different = seen.evaluate(pure, eventful_run())
    assert again and pieces and different > 40


def changing_run() -> Cluster:
    """Three nodes; at 0.5 s, n4 joins, and at 1 s, n2 is removed."""
    cluster = Cluster(RaftLog, size=3, seed=1)
    cluster.run(0.5)
    cluster.add("n4", peers=["n1"])
    cluster.run(0.5)
    cluster.remove("n2")
    cluster.run(0.5)
    return cluster


def shown(page: Page) -> list[str]:
    return page.evaluate(
        "() => view.all('.lk-node').values().filter((node) => node.style.display !== 'none')"
        ".map((node) => node.dataset.node).toArray()"
    )


def test_every_view_goes_on_while_nodes_join_and_leave(page: Page):
    errors: list[str] = []
    page.on("pageerror", lambda error: errors.append(str(error)))
    document = changing_run().trace.document()
    places = positions(document["nodes"], None)
    del document["joined"]
    document["nodes"] = document["nodes"][:3]  # all that the kernel knew when the view was opened
    widget = open_widget(page, document, views=list(names()), known=0.4, openAt=0.4)
    assert shown(widget) == ["n1", "n2", "n3"]
    widget.evaluate(
        "places => { const { model } = view; const answer = model.answer.bind(model);"
        " model.answer = (message) => answer(message, { positions: places }); }",
        places,
    )
    for now, there in ((0.9, ["n1", "n2", "n3", "n4"]), (1.4, ["n1", "n3", "n4"])):
        widget.evaluate(
            "now => { view.model.now = now; view.model.tell({ type: 'more', now, length: 1e9 }); }",
            now,
        )
        widget.wait_for_function(
            "now => parseFloat(view.find('.lk-clock').textContent) >= now", arg=now
        )
        expect(widget.locator(".lk-play")).to_have_attribute("aria-label", "Play")
        drawn(widget)
        assert shown(widget) == there
    assert errors == []


def test_a_replay_shows_a_node_from_when_it_joins_until_it_is_removed(page: Page, tmp_path):
    errors: list[str] = []
    page.on("pageerror", lambda error: errors.append(str(error)))
    for at, there in (
        (0.4, ["n1", "n2", "n3"]),
        (0.9, ["n1", "n2", "n3", "n4"]),
        (1.4, ["n1", "n3", "n4"]),
    ):
        page.goto(
            Replay(changing_run().trace, at=at, views=list(names()))
            .save(tmp_path / "replay.html")
            .as_uri()
        )
        page.wait_for_selector(".lk-node")
        drawn(page)
        visible = page.locator(".lk-node").filter(visible=True)
        assert [visible.nth(i).get_attribute("data-node") for i in range(visible.count())] == there
    assert errors == []
