"""A learner goes through a unit on a laptop with Shift+Enter, and clicks everything on the way."""

import nbformat
import pytest
from playwright.sync_api import Locator, Page, expect

from tests.harness.lab import Lab
from tests.harness.suites import COURSE

# This unit has every kind of output that can be clicked.
[UNIT] = [unit for unit in COURSE.units if unit.solved.stem == "consistency"]

NOTEBOOK = "window.jupyterapp.shell.currentWidget.content"
COUNT = f"index => {NOTEBOOK}.widgets[index].model.executionCount"


def run(page: Page, index: int) -> None:
    """Press Shift+Enter, and wait until that has run the code cell with this index."""
    old_count = page.evaluate(COUNT, index) or 0
    page.keyboard.press("Shift+Enter")
    page.wait_for_function(f"({COUNT})({index}) > {old_count}", polling=100, timeout=120_000)
    expect(page.locator(".jp-InputPrompt", has_text="*")).to_have_count(0)


def save(page: Page) -> None:
    with page.expect_response(
        lambda response: response.request.method == "PUT" and "/api/contents/" in response.url
    ):
        page.keyboard.press("ControlOrMeta+s")


def click_output(cell: Locator) -> str | None:
    """Check that a cell's output has come into view, click it, and return its kind."""
    if cell.locator(".labkit-fallback").count():
        widget = cell.locator(".lk-challenge, .labkit-questions, .labkit-editor").first
        expect(widget.get_by_role("button").first).to_be_visible()
        expect(widget).to_be_in_viewport(ratio=1)
        return click_widget(cell)
    if cell.locator(".labkit-result").count():
        expect(cell.locator(".labkit-result").first).to_be_in_viewport()
        cell.locator(".labkit-result").first.click()
        return "step"
    return None


def click_widget(cell: Locator) -> str:
    if cell.locator(".lk-challenge").count():
        cell.get_by_role("button", name="Start again").first.click()
        return "challenge"
    if cell.locator(".labkit-editor").count():
        cell.locator(".labkit-editor").get_by_role("button").first.click()
        return "editor"
    answers = cell.locator(".labkit-questions .answers")
    for field in answers.locator("input").all():
        field.fill("1")
    answers.get_by_role("button").first.click()
    expect(answers).to_have_count(0)
    if not cell.locator(".labkit-questions iframe").count():
        return "prediction"
    play_button = cell.frame_locator(".labkit-questions iframe").first.locator(".lk-play")
    expect(play_button).to_be_in_viewport(ratio=1)
    play_button.click()
    return "replay"


@pytest.mark.audit  # It goes through every cell of a unit.
def test_shift_enter_and_ctrl_s_work_after_every_click_in_a_unit(lab: Lab) -> None:
    cells = nbformat.read(UNIT.notebook, as_version=4).cells
    page = lab.open(UNIT.notebook, width=1366, height=650)
    page.evaluate("() => window.jupyterapp.shell.collapseLeft()")  # as `labkit start` does
    page.locator(".jp-Cell h1").first.click()

    clicked_kinds = set()
    for index, cell in enumerate(cells):
        page.wait_for_function(f"{NOTEBOOK}.activeCellIndex === {index}")
        if cell.cell_type != "code":
            page.keyboard.press("Shift+Enter")
            continue
        run(page, index)
        element = page.locator(f".jp-Cell[data-windowed-list-index='{index}']")
        if kind := click_output(element):
            if kind not in clicked_kinds:
                save(page)
            clicked_kinds.add(kind)
            run(page, index)

    assert clicked_kinds == {"challenge", "prediction", "replay", "editor", "step"}
    assert not any(cell["error"] or cell["stderr"] for cell in lab.cells(page))
    save(page)
    saved_cells = nbformat.read(lab.root / UNIT.notebook.name, as_version=4).cells[: len(cells)]
    assert [cell.id for cell in saved_cells] == [cell.id for cell in cells]
    assert all(cell.execution_count for cell in saved_cells if cell.cell_type == "code")
