"""The live view in JupyterLab: an election is watched, its leader crashed with a click, the
recording kept.
"""

import json

from playwright.sync_api import expect

from labkit.view.shared_player import holds_player
from tests.jupyterlab.test_live_view import CELLS, RECORDING_HAS_THE_CRASH


def test_a_crashed_leader_is_followed_by_another_and_the_saved_notebook_holds_the_run(lab):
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
