"""The live view in JupyterLab: an election is watched, its leader crashed with a click, the
recording kept.
"""

import json

from playwright.sync_api import expect

from labkit.view.shared_player import holds_player
from tests.jupyterlab.test_live_view import CELLS

RECORDING_HAS_THE_CRASH = """() => {
  const { outputs } = window.jupyterapp.shell.currentWidget.model.cells.get(1);
  return outputs.toJSON().some(output => /Replay of .* crashed/.test(output.data?.["text/plain"]));
}"""


def test_a_crashed_leader_is_followed_by_another_and_the_saved_notebook_holds_the_run(lab):
    # the reopened notebook has no kernel, and so no widget
    lab.guard.allow("widget model not found")
    path = lab.write("election.ipynb", *CELLS)
    page = lab.open(path)
    lab.run_all(page)
    lab.wait_idle(page)

    page.click(".labkit-live .lk-play")
    leader = page.locator(".lk-node.lk-leader")
    expect(leader).to_have_count(1)
    first = leader.get_attribute("data-node")
    leader.click()
    page.click(".lk-inspector .lk-danger")
    expect(page.locator(f".lk-node.lk-leader:not([data-node={first}])")).to_have_count(1)
    expect(page.locator(f".lk-node.lk-down[data-node={first}]")).to_have_count(1)

    page.click(".lk-play")
    page.wait_for_function(RECORDING_HAS_THE_CRASH, polling=100)
    lab.save(page)
    outputs = json.loads((lab.root / path).read_text())["cells"][1]["outputs"]
    recording = [output for output in outputs if not holds_player(output)][-1]["data"]
    assert "text/html" in recording
    assert "crashed" in "".join(recording["text/plain"])
    page.close()
    lab.server.end_kernels()

    again = lab.open(path, kernel=False)
    replay = again.frame_locator(".labkit-replay iframe")
    expect(replay.locator(f".lk-node.lk-down[data-node={first}]")).to_have_count(1)
    expect(again.get_by_text("Error displaying widget")).to_be_hidden()
