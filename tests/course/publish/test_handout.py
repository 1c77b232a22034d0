"""`labkit release`: generated files, handouts, and the answers that they must not reveal."""

import ast
import shutil
from dataclasses import replace
from pathlib import Path

import nbformat
import pytest

from labkit import LabkitError
from labkit.catalog import Course, cells, use_course
from labkit.course.publish import handout
from tests.harness.audit import every_nth, sampled
from tests.harness.courses import labkit, notebook, replace_in, snapshot
from tests.harness.leaks import revealing_code
from tests.harness.suites import COURSE, LABS, lab_suite


@pytest.mark.usefixtures("slow")
def test_the_generated_files_of_the_stock_course_are_up_to_date() -> None:
    result = labkit("release", "--check")
    assert (result.exit_code, result.output) == (0, "")


@pytest.mark.usefixtures("slow")
def test_release_updates_generated_files_but_keeps_one_that_was_edited(course: Course) -> None:
    lab = course.lab("first")
    replace_in(lab.solved, "Several replicas", "3 replicas")
    assert "first.ipynb is out of date" in labkit("release", "--check").output
    assert labkit("release").exit_code == 0 and "3 replicas" in lab.notebook.read_text()

    replace_in(lab.notebook, "# YOUR CODE HERE", "mine = 1")
    replace_in(lab.solved, "3 replicas", "Some replicas")
    result = labkit("release")
    assert result.exit_code == 2 and "first.ipynb was edited" in result.output
    assert "mine = 1" in lab.notebook.read_text()
    lab.notebook.unlink()
    assert labkit("release").exit_code == 0 and "Some replicas" in lab.notebook.read_text()


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        (
            "from labkit.course import check",
            "from labkit.explore import explore",
            "imports labkit.explore",
        ),
        (
            '"role": "solution"',
            '"role": "solution", "continues": "zero"',
            "Add it to `builds_on`",
        ),
        ("# END SOLUTION", "", "cell 'solution': line 13: # BEGIN SOLUTION inside"),
        ('"role": "given"', '"role": "givn"', "there is no role 'givn'"),
        ('check(\\"first', 'check(\\"other', "it checks the lab 'other'"),
        ("## Your task", "# BEGIN SOLUTION", "Put the answer in a code cell"),
        ('"cells"', '"cells', "cannot be read as a notebook"),
    ],
)
def test_release_reports_the_problem_in_an_invalid_solved_notebook(
    old, new, problem, course: Course
) -> None:
    replace_in(course.lab("first").solved, old, new)
    result = labkit("release")
    assert result.exit_code == 2 and "first.ipynb" in result.output and problem in result.output


@pytest.mark.usefixtures("subprocesses")
def test_a_handout_contains_only_due_labs_and_released_answers(
    course: Course, tmp_path: Path
) -> None:
    labkit("lab", "new", "second")
    course.file.write_text(course.file.read_text() + 'week = 2\nreveals = ["first"]\n')
    out = tmp_path / "out"
    result = labkit("release", "--handout", out, "--week", 1)
    assert {path.name for path in out.rglob("*.ipynb")} == {"00-start.ipynb", "first.ipynb"}
    assert "Warning" not in result.output
    warning = "Warning: given code shows part of the answer to first (in second), so students"
    assert warning in labkit("release", "--handout", out, "--week", 2).output

    course.lab("first").solved.with_name("questions.md").write_text("For the staff only.")
    replace_in(course.file, "\nreleased = false", "\nreleased = true")
    assert "Warning" not in labkit("release", "--handout", out).output
    assert [path.name for path in snapshot(out / "solutions")] == ["first.ipynb"]
    replace_in(course.file, "\nreleased = true", "\nreleased = false")
    labkit("release", "--handout", out, "--week", 2)
    assert not (out / "solutions").exists()


@pytest.mark.parametrize("command", [["release", "--handout"], ["site"]])
@pytest.mark.parametrize(("week", "remedy"), [(3, "Add `--week 2`"), (1, "a later `week`")])
def test_a_course_that_reveals_an_answer_is_refused_without_a_week(
    course: Course, tmp_path: Path, command: list[str], week: int, remedy: str
) -> None:
    labkit("lab", "new", "second")
    course.file.write_text(course.file.read_text() + f'week = {week}\nreveals = ["first"]\n')
    before = snapshot(tmp_path)
    result = labkit(*command, tmp_path / "out")
    assert result.exit_code == 2
    assert "the answer to first (in second)" in result.output and remedy in result.output
    assert snapshot(tmp_path) == before


@pytest.mark.usefixtures("subprocesses")
def test_a_handout_is_never_written_over_other_work(course: Course, tmp_path: Path) -> None:
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine" / "notes.txt").write_text("mine")
    before = snapshot(tmp_path)
    for target in ("mine", "mine/notes.txt", "course", "course/exercises/out", "."):
        assert labkit("release", "--handout", tmp_path / target).exit_code == 2, target
    assert snapshot(tmp_path) == before


@pytest.mark.usefixtures("subprocesses")
def test_stray_answers_in_the_instructors_folders_stay_out_of_a_handout(
    course: Course, tmp_path: Path
) -> None:
    lab = course.lab("first")
    out = tmp_path / "out"
    for name in (
        "first-Copy1.ipynb",
        ".ipynb_checkpoints/first.ipynb",
        "../unlisted/answer.py",
        "../../my-code/first.py",
    ):
        (lab.folder / name).parent.mkdir(exist_ok=True)
        shutil.copy(lab.solved, lab.folder / name)
    assert labkit("release", "--handout", out).exit_code == 0
    answer = b"self.broadcast(Largest("
    assert answer in lab.solved.read_bytes()
    assert not any(answer in content for content in snapshot(out).values())
    assert labkit("course", "new", tmp_path / "copy", "--from", course.root).exit_code == 0
    assert not list(tmp_path.glob("copy/**/first.py"))
    assert "my-code/" in (tmp_path / "copy/.gitignore").read_text().split()
    use_course(course.root)

    (lab.folder / "draft.py").write_text(f"{cells.BEGIN}\nanswer = 1\n{cells.END}\n")
    replace_in(lab.folder / "checks.py", "\nfrom labkit", "\nfrom . import draft\nfrom labkit")
    assert (
        "draft.py would be handed out, but it contains a solution"
        in labkit("release", "--handout", out).output
    )
    (lab.folder / "draft.py").write_text("")
    replace_in(course.file, "include = []", 'include = ["./solutions/labs/first"]')
    assert "`include` cannot name" in labkit("release", "--handout", out).output
    replace_in(course.file, "./solutions/labs/first", "my-code")
    assert "`include` cannot name" in labkit("release", "--handout", out).output


@pytest.mark.usefixtures("subprocesses")
def test_a_handout_has_only_what_is_imported_or_included(course: Course, tmp_path: Path) -> None:
    labkit("lab", "new", "second")
    course.file.write_text(course.file.read_text() + "week = 2\n")
    replace_in(course.file, "include = []", 'include = ["exercises/second/data"]')
    files = {
        "first/my_try.py": "raise SystemExit('This has run.')",
        "first/answer.txt": "42",
        "first/rules.py": "from .tools.clock import NOW",
        "first/tools/clock.py": "NOW = 1",
        "first/display.py": "",
        "second/data/runs.csv": "",
    }
    for name, text in files.items():
        (course.root / "exercises" / name).parent.mkdir(exist_ok=True)
        (course.root / "exercises" / name).write_text(text)
    lab = course.lab("first")
    replace_in(lab.folder / "checks.py", "\nfrom labkit", "\nfrom . import rules\nfrom labkit")
    replace_in(lab.solved, 'check(\\"first', 'import exercises.first.display; check(\\"first')

    def handed_out(*options: object) -> list[str]:
        result = labkit("release", "--handout", tmp_path / "out", *options)
        assert result.exit_code == 0 and result.output.count("is not handed out") == 2
        assert "my_try.py is not" in result.output and "answer.txt is not" in result.output
        return [name for name in files if (tmp_path / "out" / "exercises" / name).exists()]

    imported = ["first/rules.py", "first/tools/clock.py", "first/display.py"]
    assert handed_out("--week", 1) == imported
    assert handed_out() == [*imported, "second/data/runs.csv"]


@pytest.mark.usefixtures("subprocesses")
def test_an_answer_that_contains_an_unreleased_one_is_refused(tmp_path: Path) -> None:
    labs = [replace(lab, released=lab.name == "raft-log") for lab in COURSE.labs]
    with pytest.raises(LabkitError, match="builds on the solution to raft-election"):
        handout.write(replace(COURSE, labs=tuple(labs)), tmp_path / "out")
    assert not (tmp_path / "out").exists()


# --- the stock course, with no answer released


@pytest.fixture(scope="module")
def stock(subprocesses: None, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("handout")
    week = max(entry.week for entry in COURSE.entries)
    result = labkit("release", "--course", COURSE.root, "--handout", folder, "--week", week)
    assert result.exit_code == 0, result.output
    return folder


def definitions(source: str) -> set[str]:
    """Return the code that is distinctive enough to reveal an answer, in a normalized layout.

    That is the functions of three statements or more, and the long assignments.
    """
    return {
        ast.unparse(node)
        for node in ast.walk(ast.parse(source))
        if (isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and len(node.body) >= 3)
        or (isinstance(node, ast.Assign) and len(ast.unparse(node)) > 200)
    }


def test_the_stock_handout_contains_no_answer(stock: Path) -> None:
    assert not (stock / "solutions").exists()
    sources = [path.read_text("utf-8") for path in stock.rglob("*.py")]
    for path in stock.rglob("*.ipynb"):
        code = [
            cell for cell in nbformat.read(path, as_version=4).cells if cell.cell_type == "code"
        ]
        assert not any(cells.has_solution(cell.source) for cell in code)
        with_output = {cell.id for cell in code if cell.outputs and not cells.is_diagram(cell)}
        assert with_output <= {"overview", "opening"}
        sources += [cells.python_only(cell.source) for cell in code]
    shipped = set().union(*map(definitions, sources))
    for name in LABS:
        suite = lab_suite(name)
        stub = cells.read_sources(COURSE.lab(name).notebook)[1]
        public = definitions(stub) | definitions(revealing_code(name))
        answers = (
            set().union(*(definitions(str(program)) for program in suite.correct.values())) - public
        )
        assert answers and not answers & shipped, name


@pytest.mark.parametrize("name", every_nth(4, LABS))
def test_in_the_stock_handout_check_works_or_names_the_lab_to_continue(
    name: str, stock: Path
) -> None:
    lab = use_course(stock).lab(name)
    with notebook() as session:
        session.run("from labkit.course import check")
        if not lab.builds_on:
            session.run_cells(lab.notebook, "given", "solution")
            assert session.run(f"check({name!r}, seeds=1)").score == 0
            return
        advice = f"Do the lab ({'|'.join(lab.builds_on)}) first"
        with pytest.raises(LabkitError, match=advice):
            session.run_cells(lab.notebook, "given", "solution")
        with pytest.raises(LabkitError, match="Run the cell that defines it"):
            session.run(f"check({name!r})")


@pytest.mark.parametrize("name", sampled(LABS, always=["primary-backup"]))
def test_a_student_can_pass_a_lab_of_the_stock_handout_without_the_others(
    name: str, stock: Path
) -> None:
    answer = lab_suite(name).solution
    lab = use_course(stock).lab(name)
    with notebook() as session:
        session.run_cells(lab.notebook, "given")
        session.run("from labkit.course import check")
        session.run(answer)
        # One run of each part shows that no file is missing. The solved notebook makes all.
        result = session.run(f"check({name!r}, seeds=1)")
    assert result.score == result.max == lab.points


def test_a_handout_has_no_toml_that_the_browser_edition_cannot_read(course: Course) -> None:
    course.file.write_text(course.file.read_text() + "due = 2027-03-01T23:59\n")  # TOML 1.1
    files = handout.build(use_course(course.root))
    assert b"due = 2027-03-01T23:59:00" in files["course.toml"]
