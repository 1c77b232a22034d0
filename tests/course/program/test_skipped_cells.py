"""A skipped cell or a restart gets one sentence that says what to run, and a typo does not."""

from collections.abc import Iterator
from pathlib import Path

import nbformat
import pytest

from labkit.catalog import CourseError, use_course
from labkit.course.files import sealed
from labkit.course.files.manifest import Manifest, with_manifest
from labkit.course.program import ipython_startup
from labkit.course.program.unrun_edits import code_sources
from tests.harness.courses import notebook, replace_in
from tests.harness.suites import COURSE, REPOSITORY

CELLS = {
    "imports": "from labkit import Cluster, Node\nfrom labkit.course import predict, step",
    "limit": "LIMIT = 1",
    "base": "class Base(Node):\n    def start(self):\n        self.limit = LIMIT",
    "child": "class Child(Base):\n    pass",
    "quiet run": "Cluster(Child, size=1, raise_errors=False).run(0.1)",
    "run": "Cluster(Child, size=1).run(0.1)",
    "task": "def double(x):\n    # YOUR CODE HERE\n    ...",
    "step": 'step("double")',
    "use": "double(2) + 1",
    "higher": "LIMIT = 2",
    "limit?": 'from labkit.course import run_prediction\nrun_prediction("Limit?")',
    "double?": 'from labkit.course import run_prediction\nrun_prediction("Double?")',
    "secret": "print(secret)",
}
PREDICTIONS = {
    "Limit?": 'secret = 1 / LIMIT\npredict("Limit?", answer=secret)',
    "Double?": 'predict("Double?", answer=double(2))',
}
RUN_ALL_ABOVE = "Run All Above Selected Cell"


class Kernel:
    """A new kernel that has run labkit's startup file, and nothing else."""

    def __init__(self, shell) -> None:
        self._shell = shell
        self._shown: list[str] = []
        shell._showtraceback = lambda kind, error, lines: self._shown.extend(lines)
        shell.colors = "nocolor"
        shell.safe_execfile(ipython_startup.__file__, shell.user_ns, raise_exceptions=True)

    def error_of(self, *names_or_sources: str) -> str:
        """Run cells, and return what the last one shows as its error."""
        for cell in names_or_sources:
            self._shown.clear()
            self._shell.run_cell(CELLS.get(cell, cell), store_history=True)
        return "\n".join(self._shown)


@pytest.fixture
def kernel(monkeypatch: pytest.MonkeyPatch) -> Iterator[Kernel]:
    monkeypatch.delenv("JPY_SESSION_NAME", raising=False)
    monkeypatch.chdir(REPOSITORY / "notebooks")
    use_course(REPOSITORY)
    with notebook() as session:
        monkeypatch.setattr("IPython.get_ipython", lambda: session.shell)
        yield Kernel(session.shell)


@pytest.fixture
def unit(kernel: Kernel, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Kernel:
    """The kernel of a notebook with `CELLS`."""
    saved_cells = [nbformat.v4.new_code_cell(source) for source in CELLS.values()]
    nbformat.write(nbformat.v4.new_notebook(cells=saved_cells), tmp_path / "unit.ipynb")
    monkeypatch.setenv("JPY_SESSION_NAME", str(tmp_path / "unit.ipynb"))
    monkeypatch.setattr(sealed, "prediction_code", PREDICTIONS.get)
    return kernel


@pytest.mark.parametrize(
    ("executed", "expected"),
    [
        (["step"], "forgotten or not yet run the cells above"),
        (["limit?"], RUN_ALL_ABOVE),
        (["imports", "run"], RUN_ALL_ABOVE),
        (["imports", "limit", "child"], "run the cell that begins with `class Base(Node):`"),
        (["imports", "limit", "class Child(Base):\n    edited = True"], "`class Base(Node):`"),
        (["imports", "limit", "limit?"], "run the cell `LIMIT = 2`"),
        (["imports", "task", "double?"], 'run the cell `step("double")`'),
        (["imports", "task", "use"], 'not written yet: run the cell `step("double")`'),
        (["imports", "higher", "secret"], "run the prediction “Limit?”"),
        (["Child  # in a new cell"], "from the top down to the cell that begins with `class Child"),
    ],
)
def test_a_skipped_cell_gets_one_sentence_that_says_what_to_run(unit, executed, expected):
    sentence = unit.error_of(*executed)
    assert expected in sentence
    assert sentence.startswith("This cell needs") and "\n" not in sentence


@pytest.mark.usefixtures("slow")
def test_a_node_that_crashes_for_a_skipped_cell_gets_the_sentence_too(unit, capsys):
    unit.error_of("imports", "base", "child")
    assert "needs `LIMIT`: run the cell `LIMIT = 1`" in unit.error_of("run")
    capsys.readouterr()
    unit.error_of("quiet run")
    assert "needs `LIMIT`: run the cell `LIMIT = 1`" in capsys.readouterr().out


def test_running_the_cell_that_the_sentence_names_helps(unit):
    assert unit.error_of("imports", "limit?")
    assert not unit.error_of("higher", "limit?")


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    "source", ["Chlid", "class Base(Child):\n    pass", "def f():\n    x += 1\nf()", "1 / 0"]
)
def test_a_mistake_keeps_its_traceback(unit, source):
    assert "Traceback" in unit.error_of("imports", source)


def test_a_cell_that_does_not_compile_shows_no_frames_of_ipython(unit):
    error = unit.error_of("def f(:\n    pass")
    assert "SyntaxError" in error and "interactiveshell" not in error


def test_the_startup_file_changes_nothing_outside_a_course(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with notebook() as session:
        shell = session.shell
        monkeypatch.setattr("IPython.get_ipython", lambda: shell)
        variables = dict(shell.user_ns)
        shell.safe_execfile(ipython_startup.__file__, shell.user_ns, raise_exceptions=True)
        shell.user_ns.pop("__file__", None)  # IPython removes it after a startup file
        assert shell.user_ns == variables
        assert not shell.custom_exceptions


def test_reading_a_saved_cell_does_not_repeat_its_warnings(recwarn):
    sealed.with_sealed_code(r'pattern = "\d"')
    assert not recwarn.list


def test_a_failing_prediction_shows_its_error_but_not_its_code(unit):
    error = unit.error_of("imports", "LIMIT = 0", "limit?")
    assert "ZeroDivisionError" in error and "uses the cells above" in error
    assert "secret" not in error


@pytest.mark.usefixtures("slow")
def test_a_host_that_does_not_name_the_file_gets_the_sentence_too(kernel):
    assert RUN_ALL_ABOVE in kernel.error_of('step("timeout")')


@pytest.mark.usefixtures("slow")
def test_a_step_names_the_skipped_cell_that_its_task_needs(kernel):
    imports = "from labkit import *\nfrom labkit.course import step"
    sentence = kernel.error_of(imports, 'step("silence")')
    assert "run the cell that begins with `class AreYouWell" in sentence


@pytest.mark.usefixtures("slow")
def test_a_check_names_the_skipped_cell_that_the_answer_needs(course, tmp_path, monkeypatch):
    lab = course.lab("first")
    answer = "class Replica(Node):\n    def start(self):\n        helper()"
    sources = ["def helper():\n    pass", answer, 'check("first")']
    saved_cells = [nbformat.v4.new_code_cell(source) for source in sources]
    nbformat.write(nbformat.v4.new_notebook(cells=saved_cells), tmp_path / "lab.ipynb")
    monkeypatch.setenv("JPY_SESSION_NAME", str(tmp_path / "lab.ipynb"))
    with notebook() as session:
        session.run_cells(lab.solved, "given")
        session.run(f"from labkit.course import check\n{answer}")
        with pytest.raises(CourseError, match=r"run the cell that begins with `def helper\(\):`"):
            session.run('check("first")')


def test_no_prediction_of_the_course_has_its_code_in_its_cell():
    for unit in COURSE.units:
        sources = code_sources(unit.notebook)
        assert not [source for source in sources if "answer=" in source], unit.name


@pytest.mark.usefixtures("slow")
def test_a_notebook_that_the_host_does_not_name_is_searched_for_once(kernel, monkeypatch):
    assert RUN_ALL_ABOVE in kernel.error_of('step("rumour")')
    monkeypatch.delattr("labkit.course.program.skipped_cells._notebook_containing")
    assert RUN_ALL_ABOVE in kernel.error_of('step("patience")')
    assert "This cell needs `Villager`" in kernel.error_of("Villager  # in a new cell")


@pytest.mark.usefixtures("slow")
def test_a_deleted_cell_is_quoted_from_the_notebooks_original(unit: Kernel, tmp_path: Path) -> None:
    files = {"course.toml": b"", "unit.ipynb": (tmp_path / "unit.ipynb").read_bytes()}
    for name, content in with_manifest(files, Manifest(labkit="")).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(content)
    use_course(tmp_path)
    replace_in(tmp_path / "unit.ipynb", "class Child(Base)", "if True")

    error = unit.error_of("imports", "limit", "base", "run")
    assert "`Child`, which the saved notebook no longer defines" in error
    assert error.endswith(CELLS["child"])
    assert "NameError" in unit.error_of("Chlid")
