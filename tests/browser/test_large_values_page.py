"""The player shows a value that reaches it as patches, wherever the reader moves the cursor."""

import json
from pathlib import Path
from unittest.mock import Mock

import pytest
from playwright.sync_api import Page, expect

from labkit import Cluster, Node
from labkit.engine.data.large import recording
from labkit.engine.trace.patch_column import with_patch_column
from labkit.view import Replay, live
from tests.browser.test_requests_page import show
from tests.harness.browser import drawn

ENTRIES = 300
BIG = 2**60
PERIOD = 0.01


class Journal(Node):
    """Every node appends the same entries, but n2 has another one in the middle."""

    def start(self):
        self.count = 0
        self.log = []
        self.every(PERIOD, self.append)

    def append(self):
        self.log.append(entry(self.id, self.count))
        self.count += 1
        self.disk["log"] = self.log


def entry(node: str, index: int) -> int:
    return -1 if (node, index) == ("n2", 250) else BIG + index


def scrub_to(page: Page, fraction: float) -> None:
    box = page.locator(".lk-chapters").bounding_box()
    assert box is not None
    page.mouse.click(box["x"] + fraction * box["width"], box["y"] + box["height"] / 2)
    drawn(page)


@pytest.mark.parametrize("is_live", [False, True], ids=["saved", "live"])
def test_scrubbing_shows_the_log_of_each_moment(
    page: Page, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, is_live: bool
):
    monkeypatch.setattr(recording, "BUDGET_BYTES", 0)
    cluster = Cluster(Journal, size=2)
    cluster.run((ENTRIES + 0.5) * PERIOD)
    patches = with_patch_column(cluster.trace.columns())["patches"]
    assert str(BIG + ENTRIES // 4) in json.dumps(patches), "the log is no longer large"

    page.set_viewport_size({"width": 1366, "height": 650})
    views = ["cluster", "table"]
    if is_live:
        monkeypatch.setattr(live, "EVENTS_PER_MESSAGE", 500)
        view = live.LiveView(cluster, Mock(time=lambda: 0.0), speed=None, views=views)
        show(page, view, monkeypatch)
    else:
        page.goto(Replay(cluster, at=cluster.now, views=views).save(tmp_path / "run.html").as_uri())
    table = page.locator(".lk-table")
    logs = table.locator("td:last-child")
    expect(logs.first).to_contain_text(f"{ENTRIES} items")

    table.get_by_role("link", name="log").click()
    expect(table.locator("mark")).to_have_text([f"{BIG + 250}", "-1"])
    expect(table.get_by_role("link", name="150 more")).to_have_count(2)
    table.get_by_role("link", name="150 more").first.press("Enter")

    counts = []
    for fraction in (0.8, 0.6, 0.7, 0.1, 0.99):
        scrub_to(page, fraction)
        time = float(page.get_by_role("slider", name="Time").get_attribute("aria-valuenow") or 0)
        for node, text in zip(cluster.nodes, logs.all_inner_texts(), strict=True):
            shown = [int(item) for item in text.split(",")]
            assert shown == [entry(node, index) for index in range(len(shown))]
            assert len(shown) == pytest.approx(time / PERIOD, abs=1.1)
        counts.append(len(shown))
    assert counts[3] < counts[1] < counts[2] < counts[0] < counts[4]
    assert counts[1] > ENTRIES // 4, "these moments are no longer among the patches"
