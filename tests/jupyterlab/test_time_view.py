"""Time in JupyterLab: a reader goes back, does something else there, and pastes it into a cell."""

import pytest
from playwright.sync_api import expect

from labkit import Cluster, Fault, Faults
from tests.harness.browser import click_flight, inspect
from tests.view.election import Raft

CELLS = [
    "from labkit import Cluster, Fault, Faults\nfrom tests.view.election import Raft",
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


@pytest.mark.audit  # tests/browser drops a message on a plain page.
def test_a_manual_message_fault_can_be_pasted_into_a_cell_and_repeated(lab):
    path = lab.write("message.ipynb", *(cell.replace("at=0.4", "") for cell in CELLS))
    page = lab.open(path)
    lab.run_all(page)
    lab.wait_idle(page)
    view = page.locator(".labkit-live")
    expect(view.locator(".lk-clock")).to_have_text("0.600 s")
    click_flight(view)
    view.locator(".lk-inspector >> text=Drop").click()
    expect(view.locator(".lk-inspector dl").last).to_contain_text(
        "it was dropped by an injected fault"
    )
    inspect(view)
    view.locator("[data-name=copy]").click()
    faults = eval(
        view.locator(".lk-code").inner_text().removeprefix("faults = "),
        {"Fault": Fault, "Faults": Faults},
    )
    again = Cluster(Raft, size=5, seed=7, faults=faults)
    again.run(faults[0].time)
    (lost,) = again.trace.select("drop")
    assert (lost.time, lost.data, faults[0].args[2]) == (
        0.6,
        "fault",
        type(again.trace.message(lost)).__name__,
    )
