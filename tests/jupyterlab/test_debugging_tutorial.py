"""A learner follows the instructions of the task "find the bug", and they lead to the bug."""

import pytest
from playwright.sync_api import expect

from labkit.catalog import cells
from tests.harness.lab import Lab
from tests.harness.suites import COURSE

CELLS = {cell.id: cell.source for cell in cells.read(COURSE.unit("remote-calls").solved).cells}
FAULTY = cells.without_solution(cells.standard_markers(CELLS["stubborn"]), errors=False)
FIX_AND_RUN = """source => {
  const notebook = window.jupyterapp.shell.currentWidget.content;
  notebook.widgets[2].model.sharedModel.setSource(source);
  window.jupyterapp.commands.execute("notebook:run-all-cells");
}"""


def follow(instruction: str) -> None:
    """Assert that the unit still gives the instruction that the test is about to follow."""
    assert instruction in CELLS["retry-text"]


@pytest.mark.audit  # tests/browser drives the debugger on a plain page.
def test_the_instructions_lead_from_the_verdict_to_the_stale_value(lab: Lab) -> None:
    path = lab.write("tutorial.ipynb", CELLS["imports"], CELLS["shop"], FAULTY, CELLS["retry"])
    page = lab.open(path, width=1366, height=650)
    lab.run_all(page)
    lab.wait_idle(page)
    report = page.locator(".labkit-result")
    debugger = report.frame_locator("iframe")
    marked_line = debugger.locator(".lk-marked-line")

    follow("Read the verdict")
    expect(report.locator(".said > strong")).to_contain_text("of 100 coffees")
    # She goes on getting coffees, so this is no stall.
    expect(report).not_to_contain_text("last progress", use_inner_text=True)

    follow("Click the step in which Ann goes on to the next coffee")
    debugger.locator(".lk-step-row").filter(has_text="Ann goes on to coffee").click()

    follow("One condition should have made her retry, but is `false`. Click that line")
    expect(marked_line).to_contain_text("while not self.served")
    expect(marked_line.get_by_text("false", exact=True)).to_be_in_viewport()
    marked_line.locator("code").first.click()
    value = marked_line.locator(".lk-value-chip").filter(has_text="served True")
    expect(value).to_be_in_viewport(ratio=1)

    follow("Click the step beside that value, to go back to the line that wrote it")
    value.get_by_role("link").click()
    expect(marked_line).to_contain_text("self.served = True")
    expect(marked_line).to_be_in_viewport(ratio=1)

    follow("Fix the code, and run both cells again")
    first_line = "await self.ask_for(number)"
    fixed = FAULTY.replace(first_line, f"self.served = False\n            {first_line}", 1)
    page.evaluate(FIX_AND_RUN, fixed)
    expect(report).to_contain_text("✓ Ann got all 100 coffees", timeout=60_000)
