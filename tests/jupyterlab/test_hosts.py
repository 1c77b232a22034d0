"""What must hold in every host: keys stay in the view, an untrusted notebook shows the still,
Notebook 7 works too.
"""

import json

import pytest
from playwright.sync_api import expect

from tests.harness.browser import inspect

CELLS = [
    "from labkit import Cluster\nfrom tests.view.election import Raft",
    "cluster = Cluster(Raft, size=5, seed=7)\ncluster.view()",
    "cluster.run(1.0)\ncluster",
]


@pytest.mark.parametrize("host", ["lab", "notebooks"])
def test_run_all_shows_the_live_view_and_its_keys_do_not_reach_the_notebook(lab, host):
    path = lab.write(f"{host}.ipynb", *CELLS)
    page = lab.open(path, host=host)
    lab.run_all(page)
    lab.wait_idle(page)
    view = page.locator(".labkit-live")
    expect(view.locator(".lk-node.lk-leader")).to_have_count(1)
    states = page.locator(".labkit-still table").last
    expect(states).to_contain_text("n5")
    # the host's own tables stand to the right
    expect(states.locator("td").last).to_have_css("text-align", "left")

    inspect(view)
    view.get_by_role("button", name="Every variable").click()
    for place in (".lk-timeline", ".lk-node", ".lk-table", ".lk-play"):
        view.locator(place).first.focus()
        for key in ("x", "d", "d", "a", "0", "0"):
            page.keyboard.press(key)
    assert len(lab.cells(page)) == len(CELLS)
    assert page.evaluate(
        "() => window.jupyterapp.shell.currentWidget.content.widgets.length"
    ) == len(CELLS)
    view.locator(".lk-timeline").focus()
    page.keyboard.press("Home")
    expect(view.locator(".lk-clock")).to_have_text("0.000 s")

    if host == "lab":
        lab.save(page)
        outputs = [cell["outputs"] for cell in json.loads((lab.root / path).read_text())["cells"]]
        assert any("text/html" in output.get("data", {}) for output in outputs[1])


def test_an_untrusted_notebook_shows_stills_until_their_cells_are_run_again(lab):
    lab.guard.allow("widget model not found")
    cluster = "cluster = Cluster(Raft, size=5, seed=7)\ncluster.run(0.5)\ncluster"
    # The first two replays hold the players, and the last one must find them.
    replay = "from labkit.view import Replay\nReplay(cluster)"
    path = lab.write("stranger.ipynb", CELLS[0], cluster, replay, replay, replay)
    page = lab.open(path, height=3000)
    lab.run_all(page)
    lab.wait_idle(page)
    lab.save(page)
    page.close()
    notebook = json.loads((lab.root / path).read_text())
    notebook["metadata"]["title"] = "This change makes the signature invalid"
    (lab.root / path).write_text(json.dumps(notebook))

    page = lab.open(path, height=3000)
    expect(page.locator(".labkit-still table").first).to_be_visible()
    expect(page.get_by_text("run its cell again").filter(visible=True)).to_have_count(3)
    expect(page.locator("iframe[srcdoc]")).to_have_count(0)
    pictures = page.locator(".labkit-still img")
    expect(pictures).to_have_count(4)
    for picture in pictures.all():
        assert picture.evaluate("img => img.decode().then(() => img.naturalWidth)") > 100

    page.locator(".jp-CodeCell .cm-content").last.click()
    page.keyboard.press("Control+Enter")
    expect(page.frame_locator(".labkit-replay iframe").locator(".lk-node")).to_have_count(5)
