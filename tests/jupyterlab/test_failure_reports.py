"""What a learner sees of a failure on a laptop, after Shift+Enter."""

import nbformat
from playwright.sync_api import Locator, Page, expect

from labkit.catalog import cells
from labkit.explore.counterexamples.counterexample_view import counterexample_html
from tests.harness.lab import Lab
from tests.harness.suites import COURSE
from tests.jupyterlab.test_two_cells import do
from tests.labs.test_stages import program_after
from tests.view.failures import failure

GIVEN, SOLUTION = cells.read_sources(COURSE.lab("raft-election").solved)
FAULTY = SOLUTION.replace("self.votes = {self.id}", "self.votes = {self.name}")
SETUP = f"""{GIVEN}

{FAULTY}

import pathlib, time
from labkit.course import check, step
from labkit.explore import explore

class Shop(Node): pass
class RetryingClient(Node):
    def start(self):
        self.cups = 0
"""
CHECK = 'check("raft-election", part="quiet")'
STEP = 'step("retry")'
EXPLORE = "explore(Raft, runs=1, workers=1)"
SLOW_CHECK = f'while not pathlib.Path("go-on").exists(): time.sleep(0.05)\n{CHECK}'
PAGE_OF_TEXT = "#\n" * 50

SCROLLER = ".jp-WindowedPanel-outer"
SELECT = """index => {
  const notebook = window.jupyterapp.shell.currentWidget.content;
  notebook.activeCellIndex = index;
  notebook.activeCell.node.focus({ preventScroll: true });
}"""


def shift_enter(page: Page, index: int, position: str) -> Locator:
    """Scroll a cell to the "start", "center" or "end" of the window, run it, and return it."""
    cell = page.locator(".jp-Cell").nth(index)
    page.keyboard.press("Escape")
    page.evaluate(SELECT, index)
    for _ in range(2):  # Cells get their real heights only once they are near the window.
        cell.evaluate("(cell, block) => cell.scrollIntoView({ block })", position)
        page.evaluate("() => new Promise(requestAnimationFrame)")
    page.keyboard.press("Shift+Enter")
    return cell


def wait_for_diagram(cell: Locator) -> None:
    cell.locator(".lkf-toolbar").wait_for(timeout=60_000)


def test_a_new_verdict_comes_into_view_unless_the_learner_has_scrolled_away(lab: Lab) -> None:
    calls = [(CHECK, "start"), (CHECK, "end"), (STEP, "center"), (EXPLORE, "end")]
    sources = [SETUP]
    for call, _ in [*calls, (SLOW_CHECK, "center")]:
        sources += [call, PAGE_OF_TEXT]
    page = lab.open(lab.write("failures.ipynb", *sources), width=1366, height=650)
    shift_enter(page, 0, "start")

    for number, (_, position) in enumerate(calls):
        cell = shift_enter(page, 1 + 2 * number, position)
        wait_for_diagram(cell)
        expect(cell.locator(".said > strong").first).to_be_in_viewport(ratio=1)
        expect(cell.locator(".lk-failure")).to_be_in_viewport(ratio=1)

    cell = shift_enter(page, len(sources) - 2, "center")
    expect(cell.locator(".jp-InputPrompt")).to_contain_text("*")
    page.mouse.move(800, 400)
    page.mouse.wheel(0, -100_000)
    first_prompt = page.locator(".jp-InputPrompt").first
    expect(first_prompt).to_be_in_viewport()
    (lab.root / "go-on").touch()
    cell.locator(".next").wait_for(state="attached")
    expect(cell.locator(".jp-InputPrompt")).not_to_contain_text("*")
    assert page.locator(SCROLLER).evaluate("scroller => scroller.scrollTop") == 0


def test_a_labs_check_shows_its_track_and_task_once_and_then_the_diagram(lab: Lab) -> None:
    code = f"{GIVEN}\n\n{program_after('raft-election', 1)}"
    call = 'from labkit.course import check\ncheck("raft-election")'
    sources = [code, call, call, PAGE_OF_TEXT]
    page = lab.open(lab.write("stages.ipynb", *sources), width=1366, height=650)
    shift_enter(page, 0, "start")
    cell = shift_enter(page, 1, "end")
    cell.locator(".lk-task").wait_for(timeout=60_000)
    expect(cell.locator(".lk-track")).to_contain_text("points so far")
    for part in (".lk-track", ".lk-news", ".lk-task"):
        expect(cell.locator(part)).to_be_in_viewport(ratio=1)
    cell.locator(".lk-folds > details > summary").click()
    expect(cell.locator(".lk-folds details[open] > div")).to_be_visible()
    # With its long title, this stage's track is wider than the window.
    assert cell.locator(".lk-track").bounding_box()["height"] < 30

    do(page, "run-cell", 0, f"{code}\nRaft.edited = True")
    cell = shift_enter(page, 2, "center")
    wait_for_diagram(cell)
    for part in (".lk-track .done", ".lk-goal", ".lk-failure img"):
        expect(cell.locator(part)).to_be_in_viewport(ratio=1)


def test_the_notebooks_keys_work_after_a_click_on_an_event(lab: Lab) -> None:
    sources = ["from tests.view.failures import failure\nfailure('restart')", "6 * 7"]
    page = lab.open(lab.write("keys.ipynb", *sources), width=1366, height=650)
    cell = shift_enter(page, 0, "start")
    wait_for_diagram(cell)
    cell.get_by_role("radio", name="n1 restarts").click()
    page.keyboard.press("ArrowUp")
    expect(cell.locator(".lkf-pane:visible")).to_contain_text("def put(")

    page.keyboard.press("Shift+Enter")
    expect(cell.locator(".jp-InputPrompt")).to_have_text("[2]:")
    page.keyboard.press("Shift+Enter")
    expect(page.locator(".jp-OutputArea-output").last).to_have_text("42")


def test_an_untrusted_notebook_shows_the_figure_and_one_listing_without_controls(lab: Lab) -> None:
    path = lab.write("untrusted.ipynb", "check()")
    notebook = nbformat.read(lab.root / path, as_version=4)
    data = {"text/html": counterexample_html(failure("restart"))}
    notebook.cells[0].outputs = [nbformat.v4.new_output("display_data", data)]
    nbformat.write(notebook, lab.root / path)

    output = lab.open(path, width=1366, height=650).locator(".jp-OutputArea-output")
    expect(output.get_by_role("img", name="A space-time diagram")).to_be_visible()
    expect(output.locator("style, script")).to_have_count(0)
    expect(output.locator(":is(input, button, iframe):visible")).to_have_count(0)
    header, body = output.locator("pre:visible").inner_text().splitlines()
    assert header.index("def get(") < body.index("return Value(")
