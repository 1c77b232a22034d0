"""What `check` learns from JupyterLab about cells that have not been saved."""

from playwright.sync_api import Page

from labkit.catalog import cells
from tests.harness.lab import Lab
from tests.harness.suites import COURSE

GIVEN, SOLUTION = cells.read_sources(COURSE.lab("rpc").solved)
PROGRAM = f"{GIVEN}\n{SOLUTION}\nStore.version = lambda: version()"
ONE = "def version(): return 1"
TWO = "def version(): return 2"
CHECK = """from labkit.course import check
print(check("rpc", part="store", seed=0).texts("warning"))"""

COMMAND = """async ([command, index, source]) => {
  const notebook = window.jupyterapp.shell.currentWidget.content;
  notebook.activeCellIndex = index < 0 ? notebook.widgets.length + index : index;
  const cell = notebook.activeCell;
  await cell.ready;
  if (source !== null) cell.model.sharedModel.setSource(source);
  if (cell.editor.lineCount > 1) cell.editor.setCursorPosition({ line: 1, column: 0 });
  await window.jupyterapp.commands.execute(`notebook:${command}`);
  return cell.isDisposed ? '' : JSON.stringify(cell.model.outputs.toJSON());
}"""


def do(page: Page, command: str, index: int, source: str | None = None) -> str:
    """Give a command for a cell, with the cursor in its second line, and return its outputs."""
    return page.evaluate(COMMAND, [command, index, source])


def test_a_second_definition_is_reported_until_its_cell_is_deleted(lab: Lab) -> None:
    page = lab.open(lab.write("two.ipynb", PROGRAM, f"{ONE}\nOTHER = 0", "pass", CHECK))

    def warns() -> bool:
        outputs = do(page, "run-cell", -1)
        assert '"output_type":"error"' not in outputs, outputs
        return "more than once" in outputs

    do(page, "run-cell", 0)
    do(page, "run-cell", 1)
    do(page, "run-cell", 2, TWO)
    assert warns()

    do(page, "delete-cell", 2)
    do(page, "run-cell", 1)
    assert not warns()

    do(page, "split-cell-at-cursor", 1)
    do(page, "run-cell", 1, TWO)
    assert not warns()
