"""Time in JupyterLab: a reader goes back, does something else there, and pastes it into a cell."""

import pytest
from playwright.sync_api import expect

from tests.harness.browser import inspect

CELLS = [
    "from labkit import Cluster\nfrom tests.view.election import Raft",
    "cluster = Cluster(Raft, size=5, seed=7)\ncluster.run(0.6)\ncluster.view(at=0.4)",
]


def run_in_kernel(page, code: str) -> None:
    """Execute code as a cell would, without scrolling away from the view."""
    page.evaluate(
        """async (code) => {
          const { kernel } = window.jupyterapp.shell.currentWidget.sessionContext.session;
          const { content } = await kernel.requestExecute({ code }).done;
          if (content.status !== "ok") throw new Error(content.evalue);
        }""",
        code,
    )


@pytest.mark.audit  # tests/browser forks a run on a plain page.
def test_a_fault_in_the_past_shows_a_copy_until_a_cell_changes_the_cluster(lab):
    path = lab.write("past.ipynb", *CELLS)
    page = lab.open(path)
    lab.run_all(page)
    lab.wait_idle(page)
    view = page.locator(".labkit-live")
    expect(view.locator(".lk-clock")).to_have_text("0.400 s")
    leader = view.locator(".lk-node.lk-leader")
    expect(leader).to_have_count(1)
    first = leader.get_attribute("data-node")
    leader.click()
    expect(view.locator(".lk-inspector .lk-past-notice")).to_be_visible()
    view.locator(".lk-inspector .lk-danger").click()
    expect(view.locator(".lk-copy-notice")).to_be_visible()
    expect(view.locator(f".lk-node.lk-down[data-node={first}]")).to_have_count(1)
    inspect(view)
    view.locator(".lk-pace").select_option("4")
    # The new run plays until the caption of its fault has been read, and then pauses.
    expect(view.locator(".lk-play")).to_have_attribute("aria-label", "Continue")
    view.locator(".lk-play").click()
    expect(view.locator(f".lk-node.lk-leader:not([data-node={first}])")).to_have_count(1)

    lab.save(page)
    lab.reload(page, ".labkit-live")
    expect(view.locator(".lk-copy-notice")).to_be_visible()
    expect(view.locator(f".lk-node.lk-down[data-node={first}]")).to_have_count(1)

    run_in_kernel(page, f"assert cluster.now == 0.6 and cluster.up('{first}')")
    expect(view.locator(".lk-copy-notice")).to_be_visible()
    run_in_kernel(page, "cluster.run(0.05)")
    expect(view.locator(".lk-copy-notice")).to_have_count(0)
    expect(view.locator(".lk-clock")).to_have_text("0.650 s")
    expect(view.locator(f".lk-node.lk-leader[data-node={first}]")).to_have_count(1)


RAFT_CELL = """
from labkit import Cluster
from labkit.protocols import raft, sessions

servers = Cluster(raft.RaftLog, size=5, seed=7, title="Raft")
servers.run(0.35)
servers.view(requests=lambda n: [sessions.Put("x", n), sessions.Get("x")])
"""


@pytest.mark.audit  # tests/browser makes such moves on a plain page.
def test_a_split_vote_by_mouse_has_the_same_digest_in_a_new_kernel(lab):
    page = lab.open(lab.write("split.ipynb", RAFT_CELL))
    lab.run_all(page)
    lab.wait_idle(page)
    view = page.locator(".labkit-live")
    expect(view.locator(".lk-clock")).to_have_text("0.350 s")
    for follower in ("n2", "n3", "n4", "n5"):
        view.locator(f"[data-disc={follower}] .lk-avatar").click()
        view.get_by_role("button", name="Time out now").click()
        expect(view.locator(".lk-words")).to_contain_text(f"{follower} stands for election")
    view.locator(".lk-play").click()
    expect(view.locator(".lk-words")).to_contain_text("leader in term 3", timeout=60_000)
    view.get_by_role("button", name="Put (x,").click()
    expect(view.locator(".lk-request")).to_have_count(1)
    inspect(view)
    view.get_by_role("button", name="Moves as Python").click()
    code = view.locator(".lk-code").inner_text()
    run_in_kernel(page, "with open('digest', 'w') as file: file.write(servers.trace.digest())")
    digest = (lab.root / "digest").read_text()

    page = lab.open(lab.write("again.ipynb", code, f"assert scene.trace.digest() == '{digest}'"))
    lab.run_all(page)
    lab.wait_idle(page)
    assert [cell["error"] for cell in lab.cells(page)] == ["", ""]
    expect(page.locator(".labkit-live .lk-clock")).to_have_text("0.000 s")
