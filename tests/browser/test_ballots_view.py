"""The ballots view: promises, earlier acceptances, and the value that a majority accepted."""

import re

from playwright.sync_api import Page, expect

from labkit import Cluster, Node
from labkit.view import Replay
from tests.view.protocol_runs import rival_ballots
from tests.view.runs import eventful_run


def show(page: Page, tmp_path, document, at) -> None:
    page.goto(Replay(document, at=at, views=["ballots"]).save(tmp_path / "run.html").as_uri())
    page.wait_for_selector(".lk-clock")


def column(page: Page, number: int) -> dict[str, str]:
    """Return the cells of a ballot, by node."""
    heads = page.locator("[data-view=ballots] thead .lk-cell b").all_inner_texts()
    place = heads.index(f"ballot {number}")
    rows = page.locator("[data-view=ballots] tbody tr")
    return {
        row.locator("th span").inner_text(): row.locator("td").nth(place).inner_text()
        for row in rows.all()
    }


def test_empty_view_names_the_ballot_attributes_it_needs(page: Page, tmp_path):
    show(page, tmp_path, eventful_run(), 0.5)
    expect(page.locator("[data-view=ballots] .lk-empty")).to_contain_text("promised or accepted_n")


def test_promises_and_acceptances_match_the_trace(page: Page, tmp_path):
    document = rival_ballots()
    show(page, tmp_path, document, document["now"])
    page.wait_for_selector("[data-view=ballots] td")
    events = document["events"]
    value = {}
    accepted = {}
    for kind, node, data in zip(events["kind"], events["node"], events["data"], strict=True):
        if kind == "state":
            value[node] = data.get("accepted_value", value.get(node))
            if data.get("accepted_n"):
                accepted.setdefault(data["accepted_n"], {})[node] = value[node]
    assert len(accepted) > 1
    for number, nodes in accepted.items():
        cells = column(page, number)
        for node, text in cells.items():
            assert ("●" in text) == (node in nodes), (number, node, text)
            assert node not in nodes or nodes[node] in text
    assert any("had 8: pears" in text.replace("\n", " ") for text in column(page, 13).values())
    head = page.locator("[data-view=ballots] thead .lk-cell", has_text="ballot 15")
    expect(head).to_contain_text("✓ pears chosen")
    expect(page.locator("[data-view=ballots] .lk-said")).to_contain_text(
        "ballot 15 by n1: pears chosen by 4"
    )


def test_clicking_a_promise_seeks_to_it_and_marks_later_ballots_as_future(page: Page, tmp_path):
    document = rival_ballots()
    show(page, tmp_path, document, document["now"])
    page.locator("[data-view=ballots] tr:has(th[data-row=n5]) td").first.locator(".lk-cell").click()
    page.click("text=Single events")
    expect(page.locator(".lk-inspector")).to_contain_text("promised = 5")
    expect(page.locator("[data-view=ballots] thead .lk-cell", has_text="ballot 15")).to_have_class(
        re.compile("lk-is-future")
    )


class Promiser(Node):
    def start(self):
        self.promised = 1


def test_promises_without_acceptances_are_not_shown_as_ballots(page: Page, tmp_path):
    cluster = Cluster(Promiser, size=3)
    cluster.run(0.1)
    show(page, tmp_path, cluster.trace.document(), 0.1)
    expect(page.locator("[data-view=ballots] .lk-empty")).to_contain_text("a single decision only")
