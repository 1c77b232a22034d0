"""The guide docs/graphs.md leads from a graph to a picture, a plot and a graded lab."""

import re

import matplotlib.pyplot as plt
import nbformat
import pytest

from labkit.catalog import current_course, use_course
from labkit.explore import Counterexample
from labkit.grade.grades import NEEDS_REVIEW
from labkit.grade.judging import grader
from labkit.grade.judging.grader import Job
from labkit.grade.results.anonymous import anonymous_run
from tests.harness import courses
from tests.harness.suites import REPOSITORY

PAGE = (REPOSITORY / "docs" / "graphs.md").read_text("utf-8")
GIVEN, ECHO, PICTURE, PLOT, CHECKS = re.findall(r"(?ms)^```python\n(.*?)^```", PAGE)

FICKLE = ECHO.replace("self.tokens += 1", "self.tokens += 1; self.parent = self.parent and sender")
SHORTCUT = ECHO.replace("self.send(self.parent,", 'self.send("n1",')
# This one turns off the check of links in its own process.
FORGER = SHORTCUT.replace(
    "self.tokens = 0", "self.tokens = 0; self._labkit_process.world.machines[self.id].reach = None"
)
# This one is right only if a link's weight arrives in the sandbox, and as an integer.
WEIGHER = ECHO.replace("self.tokens += 1", 'self.tokens += repr(self.weight(sender)) == "7"')
WEIGHTED_CHECKS = CHECKS.replace(
    "topology=small_world",
    "topology=lambda *draw: nx.Graph((*edge, {'weight': 7}) for edge in small_world(*draw).edges)",
)


@pytest.mark.usefixtures("slow")
def test_the_plot_has_the_numbers_that_the_text_quotes():
    figure = plt.figure()
    exec(GIVEN + ECHO + PICTURE + PLOT, {"__name__": "__main__"})
    last_counts = {line.get_label(): line.get_ydata()[-1] for line in figure.gca().lines}
    plt.close(figure)
    assert "{ring} messages on a ring and {complete} on".format(**last_counts) in PAGE


def release_lab(root, checks):
    draft = root.with_name("draft")
    courses.labkit("course", "new", draft)
    use_course(draft)
    courses.labkit("lab", "new", "echo")
    # This process has imported the sample's checks, and forgets them only for another course.
    lab = use_course(draft.rename(root)).lab("echo")
    notebook = nbformat.read(lab.solved, as_version=4)
    code_cells = [cell for cell in notebook.cells if cell.cell_type == "code"]
    for cell, source in zip(code_cells, (GIVEN, ECHO, PICTURE), strict=False):
        cell.source = source
    nbformat.write(notebook, lab.solved)
    (lab.folder / "checks.py").write_text(checks)
    result = courses.labkit("release")
    assert result.exit_code == 0, result.output
    return lab


@pytest.mark.usefixtures("subprocesses")
def test_the_lab_passes_its_audit(tmp_path):
    release_lab(tmp_path / "course", CHECKS)
    result = courses.labkit("audit", "echo")
    assert result.exit_code == 0, result.output


def test_the_grader_holds_a_program_to_the_graph(tmp_path, sandbox):
    lab = release_lab(tmp_path / "course", WEIGHTED_CHECKS)

    def grade(source):
        notebook = nbformat.read(lab.notebook, as_version=4)
        (cell,) = [cell for cell in notebook.cells if cell.id == "solution"]
        cell.source = source
        return grader.grade(Job("echo", notebook, "secret"), sandbox)

    right = grade(WEIGHER).verdict
    assert right.score == 10 and right.search_runs and not right.search_failed

    wrong = grade(FICKLE)
    assert wrong.verdict.score == 0
    example = Counterexample.from_json(wrong.evidence.counterexamples["tree"])
    assert example.picture["debugger"]["sources"]
    overview = anonymous_run(example, current_course(), lab, identities=["ann"])
    for picture in (example.picture, overview.document):
        assert [weight for *_, weight in picture["weights"]] == [7] * 12
        assert "parent" in picture["drawn"]["n1"]["arrows"]

    shortcut = grade(SHORTCUT).verdict
    assert shortcut.score == 0 and "has no link to n1" in shortcut.parts[0].message
    assert grade(FORGER).verdict.status == NEEDS_REVIEW
