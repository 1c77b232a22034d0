"""The atomic commit view: each node's state in a transaction, and how long it is in doubt."""

import re

from playwright.sync_api import Page, expect

from labkit import Cluster, Node
from labkit.view import Replay
from tests.view.protocol_runs import commits
from tests.view.runs import eventful_run


def show(page: Page, tmp_path, document, at) -> None:
    page.goto(Replay(document, at=at, views=["commit"]).save(tmp_path / "run.html").as_uri())
    page.wait_for_selector(".lk-clock")


def cells(page: Page, node: str) -> list[str]:
    row = page.locator(f"[data-view=commit] tr:has(th[data-row={node}]) td")
    return [" ".join(text.split()) for text in row.all_inner_texts()]


def test_votes_and_logs_are_not_mistaken_for_transactions(page: Page, tmp_path):
    show(page, tmp_path, eventful_run(), 0.5)
    expect(page.locator("[data-view=commit] .lk-empty")).to_contain_text("No transaction yet")


class Proposer(Node):
    def start(self):
        self.votes = {1: [self.id]}
        self.status = "ready"
        self.promised = 1


def test_a_log_of_slots_is_offered_neither_as_transactions_nor_as_ballots(page: Page, tmp_path):
    cluster = Cluster(Proposer, size=3)
    cluster.run(0.1)
    page.goto(Replay(cluster).save(tmp_path / "run.html").as_uri())
    expect(page.get_by_role("button", name="Every variable")).to_be_visible()
    expect(page.get_by_role("button", name="Atomic commit")).to_have_count(0)
    expect(page.get_by_role("button", name="Ballots")).to_have_count(0)


def test_table_shows_decided_and_in_doubt_nodes_at_the_cursor(page: Page, tmp_path):
    show(page, tmp_path, commits(), 1.2)
    page.wait_for_selector("[data-view=commit] td")
    assert cells(page, "n2") == ["✓ commit", "✓ commit", "✗ abort", "? in doubt"]
    assert cells(page, "n1")[3] == "× crashed"
    expect(page.locator("[data-view=commit] thead .lk-cell").nth(3)).to_contain_text("? undecided")
    expect(page.locator("[data-view=commit] .lk-said")).to_contain_text(
        "T4: ? undecided (n1 crashed, n2 in doubt"
    )


def test_a_transaction_is_drawn_along_time_with_its_votes(page: Page, tmp_path):
    show(page, tmp_path, commits(), 0.2)
    view = page.locator("[data-view=commit]")
    expect(view.locator(".lk-phase-vote")).to_have_count(3)  # The fourth triggers the decision.
    expect(view.locator(".lk-phase-doubt")).to_have_count(4)
    expect(view.locator(".lk-phase-commit")).to_have_count(5)
    view.locator("thead .lk-cell", has_text="T4").click()
    expect(view.locator(".lk-note").first).to_contain_text("T4 over time")
    expect(view.locator(".lk-phase-abort")).to_have_count(4)
    expect(view.locator(".lk-phase-down")).to_have_count(1)
    view.locator(".lk-phase-down").click()
    page.click("text=Single events")
    expect(page.locator(".lk-inspector")).to_contain_text("n1 crashes")


def test_conflicting_decisions_are_flagged(page: Page, tmp_path):
    columns = {name: [] for name in ("time", "kind", "node", "peer", "id", "due", "data")}
    words = [("a", "yes"), ("b", "prepared"), ("a", "committed"), ("b", "aborted")]
    for number, (node, word) in enumerate(words):
        for name, value in zip(
            columns, (number / 10, "state", node, None, None, None, {"state": word}), strict=True
        ):
            columns[name].append(value)
    head = {
        "format": "labkit-trace",
        "version": 1,
        "title": "Split",
        "seed": 0,
        "nodes": ["a", "b"],
        "edges": None,
    }
    show(page, tmp_path, head | {"now": 0.4, "events": columns}, 0.4)
    expect(page.locator("[data-view=commit] thead .lk-cell")).to_have_class(
        re.compile("lk-is-alarm")
    )
    expect(page.locator("[data-view=commit] thead .lk-cell")).to_contain_text("‼ commit and abort")
