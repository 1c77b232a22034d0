"""Questions, animations and the history editor after a reload, without a kernel, and without the
widget extension.
"""

import re

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.harness.audit import in_audit
from tests.harness.lab import Lab

CELLS = [
    "from labkit import Cluster\nfrom labkit.course import *\nfrom tests.view.election import Raft",
    "predict('How many?', 10, 20, answer=20, show='Twice $2 \\\\times 5$.')",
    "predict('How long?', answer=3)",
    "draw_history('Ann: W(x)1')",
    "Cluster(Raft, size=3, seed=7).view()",
]


def visible(page: Page, text: str) -> Locator:
    return page.locator(".jp-OutputArea").get_by_text(text).filter(visible=True)


def expect_working_static_versions(page: Page) -> None:
    expect(visible(page, "This is a saved copy.")).to_have_count(4)
    expect(
        page.get_by_text(re.compile("model not found|Error displaying|Loading widget")).filter(
            visible=True
        )
    ).to_have_count(0)
    expect(visible(page, "To try another history")).to_have_count(1)
    expect(page.frame_locator(".labkit-replay iframe").locator(".lk-node")).to_have_count(3)
    expect(visible(page, "The answer is")).to_have_count(0)
    expect(visible(page, "Explanation")).to_have_count(0)
    page.locator("summary", has_text="10").click()
    expect(visible(page, "You predicted 10. The answer is 20.")).to_have_count(1)
    visible(page, "Explanation").click()
    expect(visible(page, "Twice")).to_have_count(1)


def test_predictions_survive_a_reload_and_a_restart_and_work_when_reopened_without_a_kernel(
    lab: Lab,
) -> None:
    lab.guard.allow("widget model not found")
    path = lab.write("predictions.ipynb", *CELLS)
    page = lab.open(path, height=2000)
    lab.run_all(page)
    lab.wait_idle(page)
    lab.save(page)

    lab.reload(page)
    page.get_by_role("button", name="10", exact=True).click()
    expect(visible(page, "You predicted 10.")).to_have_count(1)
    expect(page.locator(".labkit-widget mjx-container")).to_have_count(1)
    page.get_by_label("Your prediction").fill("3")
    page.keyboard.press("Enter")
    expect(visible(page, "Correct: 3.")).to_have_count(1)
    expect(visible(page, "This is a saved copy.")).to_have_count(0)
    lab.save(page)
    assert "Correct: 3." in (lab.root / path).read_text()

    page.evaluate("() => window.jupyterapp.shell.currentWidget.sessionContext.restartKernel()")
    expect(visible(page, "The kernel has stopped")).to_have_count(4)
    expect(visible(page, "You predicted 10.")).to_have_count(1)
    lab.run_all(page)
    expect(visible(page, "The kernel has stopped")).to_have_count(0)
    lab.wait_idle(page)
    resets = page.get_by_role("button", name="Reset this prediction")
    expect(resets).to_have_count(2)
    expect(visible(page, "You predicted 10.")).to_have_count(1)
    resets.first.click()
    expect(page.get_by_role("button", name="20", exact=True)).to_be_enabled()
    resets.click()
    expect(resets).to_have_count(0)
    kinds_left = {file.name.split("-")[0] for file in lab.server.progress.glob("*.json")}
    assert kinds_left == {"ChosenPlan", "FirstVote"}
    lab.save(page)
    page.close()
    lab.server.end_kernels()

    expect_working_static_versions(lab.open(path, height=2000, kernel=False))


@pytest.mark.parametrize(
    "missing", ["anywidget", in_audit("anywidget @jupyter-widgets/jupyterlab-manager")]
)
def test_without_the_widget_extension_the_static_versions_work(lab: Lab, missing: str) -> None:
    for pattern in ("anywidget", "jupyter.widget", "Exception opening new comm"):
        lab.guard.allow(pattern)
    lab.server.disable_extensions(missing.split())
    page = lab.open(lab.write("bare.ipynb", *CELLS), height=2000)
    lab.run_all(page)
    lab.wait_idle(page)
    expect_working_static_versions(page)
