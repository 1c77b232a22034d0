"""The player narrates a run: captions, chapters, message labels, and the reader's questions."""

import re

import pytest
from playwright.sync_api import Page, expect

from labkit import Cluster
from labkit.catalog import current_course
from labkit.protocols.load_balancing import shop
from labkit.protocols.mutual_exclusion import Peterson
from labkit.protocols.raft.nodes import log as raft_log
from labkit.protocols.sessions import Put
from labkit.shared_memory import run_together
from labkit.view import Replay
from labkit.view.director import story
from tests.browser.conftest import open_widget
from tests.harness.browser import drawn, inspect
from tests.harness.references import reference_module
from tests.view import test_course_captions as course

banks = reference_module(current_course().lab("two-phase-commit"))


def leader(cluster: Cluster) -> str:
    return max((node.term, id) for id, node in cluster.nodes.items() if node.role == "leader")[1]


def raft_run() -> Cluster:
    """Run Raft through two elections, a write and a crash."""
    cluster = Cluster(raft_log.RaftLog, size=5, seed=4, title="Raft")
    cluster.run(0.6)
    first = leader(cluster)
    cluster.client("c1").call(first, Put(key="x", value=7, serial=1))
    cluster.run(0.2)
    cluster.crash(first)
    cluster.run(1.0)
    return cluster


@pytest.fixture
def raft(page: Page, tmp_path) -> Page:
    page.set_viewport_size({"width": 1440, "height": 900})
    page.goto(Replay(raft_run().trace).save(tmp_path / "raft.html").as_uri())
    page.wait_for_selector(".lk-words")
    drawn(page)
    return page


def seek_to(page: Page, words: str) -> None:
    """Jump from caption to caption until one begins with the given words."""
    page.locator(".lk-timeline").focus()
    page.keyboard.press("Home")
    drawn(page)
    for _ in range(40):
        if page.inner_text(".lk-words").replace("\n", " ").replace("\xa0", " ").startswith(words):
            return
        page.keyboard.press("n")
        drawn(page)
    raise AssertionError(f"nothing begins with {words!r}")


def test_the_caption_has_a_headline_and_an_explanation(raft: Page):
    seek_to(raft, "n4 stands for election")
    expect(raft.locator(".lk-why")).to_contain_text("There is no leader yet")
    size = raft.locator(".lk-words").evaluate("one => parseFloat(getComputedStyle(one).fontSize)")
    assert size >= 16
    place = raft.locator(".lk-words").bounding_box()
    seek_to(raft, "n4 becomes leader")
    assert raft.locator(".lk-words").bounding_box()["y"] == place["y"], (
        "the sentence stays in its place"
    )


def test_play_shows_each_vote_long_enough_and_the_whole_run_in_about_a_minute(raft: Page):
    """The test drives 20 frames per second itself, so the machine's speed does not matter."""
    watch = """async () => {
      const labels = {}, words = [], due = [], play = document.querySelector('.lk-play');
      const last = new Promise(requestAnimationFrame);
      window.requestAnimationFrame = callback => due.push(callback);
      const start = await last;
      let now = start;
      play.click();
      do {
        now += 50;
        for (const callback of due.splice(0)) callback(now);
        for (const one of document.querySelectorAll('.lk-label')) {
          const key = `${one.dataset.seq} ${one.textContent}`;
          (labels[key] ??= [now, now])[1] = now;
        }
        const text = document.querySelector('.lk-words').textContent;
        if (words.at(-1)?.[0] !== text) words.push([text, now, now]);
        words.at(-1)[2] = now;
      } while (play.ariaLabel === 'Pause' && now - start < 90000);
      return { labels, words, whole: now - start };
    }"""
    seen = raft.evaluate(watch)
    votes = [last - first for name, (first, last) in seen["labels"].items() if "yes, n" in name]
    # A vote is visible for another 100 ms as a plain symbol, while it enters the node.
    assert len(votes) >= 4 and min(votes) >= 650, votes
    assert all(last - first > 1100 for _, first, last in seen["words"][1:-1]), seen["words"]
    assert seen["whole"] < 75_000


def test_the_play_button_changes_in_the_next_frame(raft: Page):
    toggle = """async () => {
      const play = document.querySelector('.lk-play'), labels = [];
      while (labels.length < 4) {
        play.click();
        await new Promise(requestAnimationFrame);
        labels.push(play.ariaLabel);
      }
      return labels;
    }"""
    assert raft.evaluate(toggle) == ["Pause", "Continue", "Pause", "Continue"]


def test_a_violation_is_captioned_even_if_its_time_was_rounded_down(page: Page, tmp_path):
    trace = raft_run().trace
    event = next(one for one in trace.select("deliver") if 0.5 < round(one.time, 9) < one.time)
    mark = {
        "kind": "violation",
        "seq": event.seq,
        "time": event.time,
        "nodes": [],
        "label": "Ann waits",
    }
    page.goto(Replay(trace, marks=[mark]).save(tmp_path / "raft.html").as_uri())
    page.wait_for_selector(".lk-words")
    drawn(page)
    assert "waits" in page.inner_text(".lk-words")


def test_a_candidates_votes_are_counted_towards_the_quorum(raft: Page, tmp_path):
    seek_to(raft, "n4 needs one more vote")
    expect(raft.locator("[data-disc=n4] .lk-disc-votes")).to_have_text("votes 2/5")

    raft.goto(Replay(raft_run().trace, ring=True, show=[]).save(tmp_path / "cards.html").as_uri())
    raft.wait_for_selector(".lk-words")
    drawn(raft)
    seek_to(raft, "n4 needs one more vote")
    expect(raft.locator("[data-node=n4] .lk-tally .lk-block:not(.lk-block-open)")).to_have_text(
        ["n2", "n4"]
    )
    expect(raft.locator("[data-node=n4] .lk-tally .lk-empty-cell")).to_have_count(3)
    expect(raft.locator("[data-node=n4] .lk-tally .lk-element-note")).to_have_text("needs 3")
    expect(raft.locator(".lk-node[data-node=n4]")).to_have_attribute(
        "aria-label", re.compile(r"votes: n2, n4 \(3 needed\)")
    )


def test_log_entries_in_a_card_are_dashed_until_committed(raft: Page):
    seek_to(raft, "n4 appends x = 7 to its log")
    expect(raft.locator("[data-node=n4] .lk-cells .lk-block-open text")).to_have_text("x=7")
    seek_to(raft, "n4, the leader, crashes")
    expect(
        raft.locator("[data-node=n1] .lk-cells .lk-block:not(.lk-block-open) text")
    ).to_have_text(["–", "x=7"])


def test_a_chapter_shows_the_time_of_the_event_that_it_names(raft: Page):
    seek_to(raft, "x = 7 is committed")
    seconds = float(raft.inner_text(".lk-clock").split()[0])
    expect(raft.locator(".lk-current")).to_have_attribute(
        "title", f"x = 7 is committed · {seconds:.3f} s"
    )


def test_clicking_the_timeline_seeks_to_that_place(raft: Page):
    raft.locator(".lk-chapter[title^='x = 7 is committed']").click(position={"x": 2, "y": 12})
    expect(raft.locator(".lk-words")).to_contain_text("asks n4 to store x = 7")
    expect(raft.locator(".lk-timeline")).to_have_attribute(
        "aria-valuetext", re.compile(r"^x = 7 .*0\.60\d s of")
    )


def test_why_now_highlights_the_causes_in_order(raft: Page):
    seek_to(raft, "n4 becomes leader")
    inspect(raft)
    raft.click("text=Why now?")
    causes = raft.locator(".lk-causes-list li")
    expect(causes.first).to_contain_text("n4's timer start_election fires")
    expect(causes.last).to_contain_text("n4 receives Vote")
    expect(raft.locator(".lk-cause-number")).to_have_count(causes.count() - 1)
    causes.first.locator("button").click()
    expect(raft.locator(".lk-words")).to_contain_text("stands for election")
    expect(raft.locator(".lk-cause-number")).to_have_count(0)


@pytest.mark.parametrize("size", [(1440, 700), (390, 760)])
def test_the_player_fits_one_screen_without_overlaps(page: Page, tmp_path, size):
    page.set_viewport_size({"width": size[0], "height": size[1]})
    page.goto(Replay(raft_run().trace).save(tmp_path / "raft.html").as_uri())
    page.locator(".lk-timeline").focus()
    for _ in range(12):
        page.keyboard.press("n")
        drawn(page)
        assert page.evaluate("document.documentElement.scrollHeight") <= size[1]
        assert page.evaluate("document.documentElement.scrollWidth") <= size[0]
        assert page.evaluate(OVERLAPS) == []


OVERLAPS = """() => {
  const all = ['.lk-header', '.lk-headline', '.lk-why', '.lk-play',
    '.lk-timeline', '.lk-avatar', '.lk-element', '.lk-label rect'].flatMap(kind =>
      [...document.querySelectorAll(kind)]
        .map(element => [kind, element.textContent, element.getBoundingClientRect()]));
  const found = [];
  all.forEach(([kind, text, a], i) => all.slice(i + 1).forEach(([other, words, b]) => {
    if (kind === '.lk-avatar' || other === '.lk-avatar') {  // a circle has no corners
      const [ring, box] = kind === '.lk-avatar' ? [a, b] : [b, a];
      const [x, y, r] = [ring.x + ring.width / 2, ring.y + ring.height / 2, ring.width / 2];
      const near = [
        Math.min(Math.max(x, box.left), box.right),
        Math.min(Math.max(y, box.top), box.bottom),
      ];
      if (kind !== other && Math.hypot(near[0] - x, near[1] - y) >= r - 2) return;
    }
    const across = Math.min(a.right, b.right) - Math.max(a.left, b.left);
    const down = Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top);
    if (Math.min(across, down) > 2) found.push(`${kind} ${text} / ${other} ${words}`);
  }));
  return found;
}"""


def test_a_banks_undecided_transaction_is_dashed(page: Page, tmp_path):
    cluster = Cluster(
        nodes={
            "coordinator": banks.Coordinator,
            "oslo": banks.Participant,
            "rome": banks.Participant,
        }
    )
    changes = {"oslo": {"ann": -20}, "rome": {"bob": 20}}
    cluster.client("ann").invoke("coordinator", banks.Transfer(changes=changes))
    cluster.run(until=lambda cluster: cluster.nodes["oslo"].in_doubt)
    cluster.crash("coordinator")
    cluster.run(0.01)
    replay = Replay(cluster.trace, at=cluster.now, protocol="two_phase_commit")
    page.goto(replay.save(tmp_path / "banks.html").as_uri())
    expect(page.locator("[data-node=oslo] .lk-records .lk-block-open")).to_have_text("1.1?")


def test_a_shared_memory_shows_its_registers(page: Page, tmp_path):
    cluster = run_together(Peterson, 2, seed=1)
    cluster.run(1.0)
    page.goto(Replay(cluster.trace, at=0.9).save(tmp_path / "memory.html").as_uri())
    expect(page.locator("[data-node=memory] .lk-records .lk-block")).to_have_count(3)
    expect(page.locator(".lk-words")).to_contain_text(re.compile(r"^p\d "))


def test_a_customers_request_can_be_followed_from_tier_to_tier(page: Page, tmp_path):
    cluster = Cluster(nodes=shop(), seed=2)
    cluster.run(2.0)
    page.goto(Replay(cluster.trace).save(tmp_path / "shop.html").as_uri())
    page.wait_for_selector(".lk-avatar")
    left = {
        id: page.locator(f".lk-node[data-node={id}] .lk-avatar").bounding_box()["x"]
        for id in ("crowd", "balancer", "s1", "s4")
    }
    assert left["crowd"] < left["balancer"] < left["s1"] == left["s4"]
    told = story(cluster.trace)["captions"]
    assert any("Request 1" in label for caption in told for _, label in caption.get("messages", []))
    page.click(".lk-play")
    # The label passes by itself, and `expect` looks only once a second.
    page.wait_for_function(
        """[...document.querySelectorAll(".lk-label")]
          .some(label => label.textContent.includes("Request 1") && label.checkVisibility())"""
    )


@pytest.mark.filterwarnings("ignore::labkit.view.director.CaptionWarning")
@pytest.mark.parametrize("live", [True, False], ids=["live", "replay"])
def test_an_error_in_a_narrator_is_shown_below_the_caption(page: Page, tmp_path, monkeypatch, live):
    course.use_captions(tmp_path, monkeypatch, course.EXAMPLE.replace(course.CAPTION, "1 / 0"))
    trace = course.run_cluster().trace
    if live:
        open_widget(page, trace.document(), known=0.5, openAt=0.5)
    else:
        page.goto(Replay(trace).save(tmp_path / "run.html").as_uri())
    expect(page.locator(".lk-problems")).to_be_visible()
    expect(page.locator(".lk-problems")).to_contain_text(
        "TokenNarrator failed at 0.100 s with ZeroDivisionError"
    )
