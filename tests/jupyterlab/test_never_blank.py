"""Every widget shows something true with a busy kernel, a restarted one, and a slow reload."""

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.harness.lab import Lab
from tests.jupyterlab.test_coming_back import visible
from tests.jupyterlab.test_time_view import run_in_kernel

SETUP = """
from labkit import Cluster
from labkit.course import challenge, draw_history, predict
from labkit.debugger import debug
from tests.debugger.programs import failure
from tests.view.election import Raft
class Talker(Raft):
    def start(self):
        print("booted")
        super().start()
editor = draw_history("Ann: W(x)1")
"""
CELLS = {
    "setup": SETUP,
    "view": "cluster = Cluster(Talker, size=3, seed=7)\ncluster.run(0.6)\ncluster.view()",
    "question": "predict('Which is larger?', 10, 20, answer=20)",
    "editor": "editor",
    "challenge": "challenge('split the vote')",
    "session": "debug(failure('timetable'))",
    "replay": "failure('timetable').view()",
}
WIDGETS = ("view", "question", "editor", "challenge", "session")
PICTURE = ".lk-node, .op, .answers, img, svg, iframe"

KERNEL = "jupyterapp.shell.currentWidget.sessionContext.session.kernel"
BUSY_UNTIL_RELEASED = """
import pathlib, time
print("busy", flush=True)
while not pathlib.Path("released").exists():
    time.sleep(0.05)
pathlib.Path("released").unlink()
"""
RUN_UNTIL_IT_PRINTS = f"""code => new Promise((resolve) => {{
  {KERNEL}.requestExecute({{ code }}).onIOPub = ({{ content }}) => content.text && resolve();
}})"""
RUN_CELL = """index => {
  jupyterapp.shell.currentWidget.content.activeCellIndex = index;
  return jupyterapp.commands.execute("notebook:run-cell");
}"""
COUNT_WIDGETS = f"""async () => {{
  const {{ content }} = await {KERNEL}.requestCommInfo({{ target_name: "jupyter.widget" }});
  return Object.keys(content.comms).length;
}}"""
# anywidget imports a widget's script from a blob, and gives up on it after two seconds.
SLOW_SCRIPTS = """
window.Blob = class extends Blob {
  constructor(parts, options) {
    if (options?.type === "text/javascript" && parts[0].includes?.("labkit")) {
      const script = parts[0].replace("_handle_comm_msg", window.internalName ?? "$&");
      parts = ["await new Promise((resolve) => setTimeout(resolve, 2200));", script];
    }
    super(parts, options);
  }
};
"""


@pytest.fixture
def notebook(lab: Lab) -> Page:
    """A notebook in which every kind of widget is live."""
    lab.guard.allow("Failed to initialize model")  # anywidget logs this when it gives up.
    page = lab.open(lab.write("widgets.ipynb", *CELLS.values()), height=3600)
    lab.run_all(page)
    lab.wait_idle(page)
    expect_live(page)
    return page


def output(page: Page, name: str) -> Locator:
    return page.locator(".jp-Cell-outputArea").nth(list(CELLS).index(name))


def take_over_button(page: Page) -> Locator:
    return output(page, "replay").frame_locator("iframe").get_by_text("Take over from here")


def expect_live(page: Page) -> None:
    for name in WIDGETS:
        expect(output(page, name).locator(".labkit-shown")).to_be_visible()
    expect(page.locator("[data-live], .labkit-connection").filter(visible=True)).to_have_count(0)
    expect(take_over_button(page)).to_be_visible()


def expect_pictures_that_say(page: Page, sentence: str) -> None:
    for name in WIDGETS:
        expect(output(page, name).get_by_text(sentence)).to_be_visible()
        expect(output(page, name).locator(PICTURE).filter(visible=True)).not_to_have_count(0)
    expect(visible(page, "labkit doctor")).to_have_count(0)
    expect(take_over_button(page)).to_have_count(0)


def crash(view: Locator, node: str) -> None:
    view.locator(f".lk-node[data-node={node}] .lk-name").click()
    view.locator(".lk-inspector .lk-danger").click()


def test_clicks_wait_for_a_busy_kernel_and_the_pictures_outlive_a_restart(lab, notebook):
    view = output(notebook, "view")
    notebook.evaluate(RUN_UNTIL_IT_PRINTS, BUSY_UNTIL_RELEASED)
    crash(view, "n1")
    output(notebook, "question").get_by_role("button", name="10", exact=True).click()
    output(notebook, "challenge").get_by_role("button", name="Start again").first.click()
    output(notebook, "session").get_by_role("button", name="Back", exact=True).click()
    expect(visible(notebook, "Waiting for the kernel")).to_have_count(4)
    crash(view, "n2")
    expect(view.locator(".lk-node.lk-down")).to_have_count(0)

    (lab.root / "released").touch()
    expect(view.locator(".lk-node.lk-down")).to_have_count(2)
    expect(visible(notebook, "You predicted 10.")).to_have_count(1)
    expect(notebook.locator(".lk-steering-violation")).to_be_hidden()
    notebook.get_by_role("button", name="Reset this prediction").click()
    expect(notebook.get_by_role("button", name="10", exact=True)).to_be_enabled()
    expect_live(notebook)

    view.locator(".lk-play").click()
    expect(view.locator(".lk-play")).to_have_attribute("aria-label", "Pause")
    notebook.evaluate(f"{KERNEL}.restart()")
    expect_pictures_that_say(notebook, "The kernel has stopped or restarted")
    expect(view.locator(".lk-node.lk-down")).to_have_count(2)
    expect(view.locator(".lk-play")).not_to_have_attribute("aria-label", "Pause")
    expect(view.get_by_role("log")).to_contain_text("booted")
    expect(notebook.locator(".lk-steering")).to_have_count(0)
    expect(output(notebook, "editor").get_by_role("textbox")).not_to_be_editable()


def test_replaced_widgets_are_closed_and_the_others_survive_a_slow_reload(lab, notebook):
    widget_count = notebook.evaluate(COUNT_WIDGETS)
    notebook.evaluate("jupyterapp.shell.currentWidget.content.deselectAll()")
    for name in WIDGETS:
        notebook.evaluate(RUN_CELL, list(CELLS).index(name))
    expect_live(notebook)
    assert notebook.evaluate(COUNT_WIDGETS) == widget_count
    assert not any(cell["stderr"] for cell in lab.cells(notebook))

    lab.save(notebook)
    notebook.add_init_script(SLOW_SCRIPTS)
    lab.reload(notebook)
    expect_live(notebook)
    view = output(notebook, "view")
    crash(view, "n1")
    expect(view.locator(".lk-node.lk-down")).to_have_count(1)
    run_in_kernel(notebook, "assert not cluster.up('n1')")

    notebook.evaluate("jupyterapp.shell.currentWidget.sessionContext.shutdown()")
    expect_pictures_that_say(notebook, "The kernel has stopped or restarted")


def test_stills_remain_if_the_workaround_for_slow_scripts_fails(lab):
    for pattern in ("Failed to initialize model", "Exception handling comm msg"):
        lab.guard.allow(pattern)
    page = lab.open(lab.write("deaf.ipynb", *CELLS.values()), height=3600)
    page.evaluate(f"() => {{ window.internalName = 'renamed'; {SLOW_SCRIPTS} }}")
    lab.run_all(page)
    lab.wait_idle(page)
    expect_pictures_that_say(page, "This is a saved copy until the kernel answers")
