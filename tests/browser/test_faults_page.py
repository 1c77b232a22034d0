"""The player describes every kind of fault, and shows messages that are held back."""

import pytest
from playwright.sync_api import Page, expect

from labkit import Cluster, Fault
from labkit.view import Replay
from tests.engine.faults.broken_nodes import Keeper
from tests.harness.browser import inspect

FAULTS = [
    Fault(0.0, "disk", "n2", survive="none", torn=1.0),
    Fault(0.1, "pause", "n3"),
    Fault(0.3, "link", "n1", "n2", corrupt=1.0, checksum=False),
    Fault(0.5, "resume", "n3"),
    Fault(0.6, "slow", "n3", seconds=0.01),
    Fault(0.7, "crash", "n2", when=("write", "n2", 2)),
    Fault(0.8, "restart", "n2"),
    Fault(0.9, "partition", ["n1"], ["n2", "n3"], one_way=True),
    Fault(1.0, "pause", "n1"),
]
WORDS = {
    "pause": "n3 is paused",
    "resume": "n3 resumes",
    "slow": "n3 takes 0.01 s to handle each event",
    "faulty": "n2's disk is faulty: survive=none, torn=1.0",
    "link": "the network corrupts 100% of the messages",
    "wait": "waits: the node is paused",
    "corrupt": "the network corrupts",
    "damage": "leaves a half-written value at",
    "partition": "the network blocks all messages from n1 to n2 and n3",
}


@pytest.fixture(scope="module")
def run() -> Cluster:
    cluster = Cluster(Keeper, size=3, seed=1, faults=FAULTS, title="Keeper")
    cluster.run(1.2)
    return cluster


@pytest.mark.parametrize("kind", WORDS)
def test_the_player_describes_every_kind_of_fault(page: Page, tmp_path, run: Cluster, kind: str):
    event = next(run.trace.select(kind))
    page.goto(Replay(run.trace.document(), at=event.seq).save(tmp_path / "replay.html").as_uri())
    # A step is announced when the reader steps into it, so leave it and come back.
    for key in ("ArrowLeft", "ArrowRight"):
        page.locator(".labkit-view").press(key)
    expect(page.locator(".lk-aloud")).to_contain_text(WORDS[kind])


def test_a_paused_node_is_marked_and_messages_wait_beside_it(page: Page, tmp_path, run: Cluster):
    page.goto(Replay(run.trace.document(), at=1.19).save(tmp_path / "replay.html").as_uri())
    inspect(page)
    expect(page.locator(".lk-pill", has_text="n1 paused")).to_be_visible()
    expect(page.locator("[data-node=n1]")).to_contain_text("paused")
    assert len(list(run.trace.select("wait", node="n1"))) > 2


def test_faulty_and_cut_links_have_colours_of_their_own(page: Page, tmp_path):
    cluster = Cluster(Keeper, size=4, seed=1)
    cluster.link("n1", "n2", loss=0.5)
    cluster.link("n1", "n3", cut=True)
    cluster.run(0.5)
    page.goto(Replay(cluster, at=0.4).save(tmp_path / "replay.html").as_uri())
    ordinary = ".lk-link:not(.lk-troubled, .lk-severed)"
    colours = {
        page.locator(selector).first.evaluate("line => getComputedStyle(line).stroke")
        for selector in (".lk-troubled:not(.lk-severed)", ".lk-severed", ordinary)
    }
    assert len(colours) == 3
