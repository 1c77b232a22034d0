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
    pane = report.locator(".lkf-pane:visible")

    follow("Read the verdict")
    expect(report.locator(".said > strong")).to_contain_text("of 100 coffees")
    follow("The red one violates the rule")
    expect(report.get_by_role("radio", name="Ann goes on to coffee")).to_be_checked()

    follow("One condition should have made Ann retry, but is `false`")
    follow("The value that it read stands beside it")
    condition = pane.locator("span").filter(has_text="while not self.served")
    expect(condition.locator("em")).to_have_text("false · self.served = True")
    expect(condition).to_be_in_viewport(ratio=1)

    follow("Click Ann's earlier step in the diagram, and find the line that wrote this value")
    report.get_by_role("radio", name="Ann orders coffee 2").click()
    write = pane.locator(".ran").filter(has_text="self.served = True", has_not_text="while")
    expect(write).to_be_in_viewport(ratio=1)

    follow("the button **Debugger** opens the whole run")
    report.get_by_role("button", name="Debugger").click()
    expect(report.frame_locator("iframe").locator(".lk-step-body")).to_contain_text("self.served")

    follow("Fix the code, and run both cells again")
    first_line = "await self.ask_for(number)"
    fixed = FAULTY.replace(first_line, f"self.served = False\n            {first_line}", 1)
    page.evaluate(FIX_AND_RUN, fixed)
    expect(report).to_contain_text("✓ Ann got all 100 coffees", timeout=60_000)
