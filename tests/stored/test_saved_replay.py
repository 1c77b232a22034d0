"""A replay that commit 8fe972bee has saved in a notebook still plays, also beside a new one."""

import shutil
from pathlib import Path
from urllib.request import Request, urlopen

from playwright.sync_api import expect

from tests.harness.lab import Lab

SAMPLE = Path(__file__).with_name("samples") / "saved-replay.zip"
NOTEBOOK = "saved-replay.ipynb"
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


def test_a_saved_replay_plays_beside_a_new_one(lab: Lab) -> None:
    shutil.unpack_archive(SAMPLE, lab.root)
    trust = f"{lab.url}/api/contents/{NOTEBOOK}/trust?token={lab.server.token}"
    urlopen(Request(trust, method="POST")).close()  # as on the computer that saved it
    page = lab.open(NOTEBOOK, height=2000)
    saved = page.frame_locator("iframe[title^='Saved']")
    expect(saved.locator(".lk-node")).to_have_count(3)

    page.evaluate(RUN_IN_A_NEW_CELL, NEW_CELL)
    expect(page.frame_locator("iframe[title^='New']").locator(".lk-node")).to_have_count(4)
    saved.get_by_role("slider").press("End")
    expect(saved.locator(".lk-node.lk-down[data-node=n2]")).to_have_count(1)
