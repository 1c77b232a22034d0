"""Replays that an earlier labkit has saved in notebooks still play, also beside a new one.

Commit 8fe972bee saved `saved-replay`. In `saved-replay-patches`, a log ends in patches.
"""

import shutil
from pathlib import Path
from urllib.request import Request, urlopen

from playwright.sync_api import Page, expect

from tests.harness.lab import Lab

SAMPLES = Path(__file__).with_name("samples")
RUN_IN_A_NEW_CELL = """async source => {
  const { commands, shell } = window.jupyterapp;
  await commands.execute("notebook:insert-cell-below");
  shell.currentWidget.content.activeCell.model.sharedModel.setSource(source);
  await commands.execute("notebook:run-cell");
}"""
NEW_CELL = """\
from labkit import Cluster, Node
from labkit.view import Replay
cluster = Cluster(Node, size=4)
cluster.run(1.0)
Replay(cluster, title="New")"""


def open_sample(lab: Lab, name: str) -> Page:
    shutil.unpack_archive(SAMPLES / f"{name}.zip", lab.root)
    trust = f"{lab.url}/api/contents/{name}.ipynb/trust?token={lab.server.token}"
    urlopen(Request(trust, method="POST")).close()  # as on the computer that saved it
    return lab.open(f"{name}.ipynb", height=2000)


def test_a_saved_replay_plays_beside_a_new_one(lab: Lab) -> None:
    page = open_sample(lab, "saved-replay")
    saved = page.frame_locator("iframe[title^='Saved']")
    expect(saved.locator(".lk-node")).to_have_count(3)

    page.evaluate(RUN_IN_A_NEW_CELL, NEW_CELL)
    expect(page.frame_locator("iframe[title^='New']").locator(".lk-node")).to_have_count(4)
    saved.get_by_role("slider").press("End")
    expect(saved.locator(".lk-node.lk-down[data-node=n2]")).to_have_count(1)


def test_a_saved_replay_with_patches_shows_the_whole_value(lab: Lab) -> None:
    saved = open_sample(lab, "saved-replay-patches").frame_locator("iframe[title^='Saved']")
    saved.get_by_role("slider").press("End")
    saved.locator(".lk-table").get_by_role("link", name="log").click()
    entries = ", ".join(str(2**60 + index) for index in range(200))
    expect(saved.locator(".lk-table td").last).to_have_text(entries)
