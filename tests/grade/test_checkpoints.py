"""Checkpoints, ties and scaling, with the real judge on a lab of three stages."""

import json
import re
import zipfile
from pathlib import Path

import pytest

from labkit.authoring.exercise import PUBLIC_SECRET
from labkit.authoring.seeds import seeds_from
from labkit.catalog import use_course
from labkit.grade.gradescope import autograder
from tests.grade import echo
from tests.grade.course import hand_in
from tests.grade.results.test_marks import table
from tests.grade.results.test_stages_on_pages import text_of
from tests.harness.audit import in_audit
from tests.harness.courses import labkit, replace_in
from tests.harness.lms import canvas_marks

STAGED = """
def ask(number):
    return lambda s: s.call("c1", "n1", "Ask", n=number)

def any_number(s):
    s.call("c1", "n1", "Ask", n=s.cluster.seed + 10)

exercise = Exercise("Echo", ("Echo",), (
    Part("zero", "Zero", 0, ask(0), (echoes,), size=2, runs=1),
    Part("one", "One", 1, ask(1), (echoes,), size=2, runs=1),
    Part("any", "Any number", 1, any_number, (echoes,), size=2, runs=1),
    Part("three", "Three", 1, ask(3), (echoes,), size=2, runs=1),
), stages={"nothing": ("zero",), "small": ("one", "any"), "the rest": ("three",)})
"""
TEXT = "".join(
    f"## Stage {number}: {title}\n\n**Echo.**\n\n"
    for number, title in enumerate(("nothing", "small", "the rest"), 1)
)
EXPORT = """\
Student,ID,Section,Lab 1: echo (7),Echo: stages 1-2 (8)
Points Possible,,,100,10
Ann,1,A,,
Bo,2,A,,
"""
POINTS = {7: 100.0, 8: 10.0}


@pytest.fixture(autouse=True)
def course(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("LABKIT_ADVERSARY_RUNS")
    monkeypatch.chdir(tmp_path)
    echo.course(tmp_path, echo.CHECKS.partition("exercise =")[0] + STAGED, TEXT)
    replace_in(Path("course.toml"), '"echo"', '"echo"\npoints = 8')
    use_course(tmp_path)
    Path("export.csv").write_text(EXPORT)
    submit("ann_1_11_echo", wrong_if="n == 3")


def submit(name: str, *, wrong_if: str) -> None:
    hand_in(Path("in", f"{name}.ipynb"), echo.notebook(echo.wrong(wrong_if)))


def grade(*options: str, status: int = 0) -> str:
    result = labkit("grade", "in", "--roster", "export.csv", "--jobs", "1", *options)
    assert result.exit_code == status, result.output
    return result.output


@pytest.mark.usefixtures("sandbox")
def test_a_checkpoint_has_its_own_marks_and_shows_nothing_of_later_stages() -> None:
    submit("bo_2_12_early", wrong_if="n == 3")
    submit("bo_2_13_late", wrong_if="n == 1 or n > 3")
    assert "echo, stages 1 to 2: 2 graded" in grade("--stage", "2")
    checkpoint = Path("grades/echo/stage-2")
    assert canvas_marks(checkpoint / "upload.csv", POINTS) == {(1, 8): 10, (2, 8): 10}
    page = text_of(checkpoint / "feedback/1.html")
    assert "covers only stages 1 to 2" in page and "Any number" in page
    with zipfile.ZipFile(checkpoint / "feedback.zip") as archive:
        attached = archive.read("ann_1_11_feedback.ipynb").decode()
    for text in (page, attached, text_of(checkpoint / "review.html")):
        assert not re.search("Three|the rest", text)

    Path("in/bo_2_12_early.ipynb").unlink()
    grade()
    assert canvas_marks(Path("grades/echo/upload.csv"), POINTS) == {(1, 7): 66.67, (2, 7): 33.33}
    assert table("echo stage 2", "grades/all.csv") == ["5.33", "5.33"]
    assert table("echo", "grades/all.csv") == ["5.33", "2.67"]
    early, final = (
        json.loads((folder / "grades.json").read_bytes())["grades"][0]
        for folder in (checkpoint, checkpoint.parent)
    )
    assert early["version"] == final["version"]
    assert early["seeds"] and set(early["seeds"]).isdisjoint(final["seeds"])


@pytest.mark.usefixtures("sandbox")
def test_a_checkpoint_and_the_whole_lab_never_take_each_others_column() -> None:
    Path("export.csv").write_text(EXPORT.replace("Echo: stages 1-2", "Echo checkpoint"))
    assert "is for echo stage 2? Name one with --column" in grade("--stage", "2", status=2)
    grade("--stage", "2", "--column", "checkpoint")
    assert "for 'Echo checkpoint (8)'" in grade("--stage", "2")
    Path("course.fingerprint").unlink()
    Path("course.key").rename("moved.key")
    assert "key" in grade("--stage", "2", status=2)
    assert "for 'Lab 1: echo (7)'" in grade("--key", "moved.key")


def test_the_whole_lab_does_not_take_a_column_that_names_a_stage() -> None:
    Path("export.csv").write_text(EXPORT.replace("Lab 1: echo", "Project"))
    assert "A checkpoint needs --stage" in grade(status=2)


@pytest.mark.parametrize(
    ("stage", "reason"), [("1", "no points in stage 1"), ("4", "give a number from 1 to 3")]
)
def test_a_checkpoint_needs_a_stage_and_points(stage: str, reason: str) -> None:
    assert reason in grade("--stage", stage, status=2)
    assert reason in labkit("export", "gradescope", "echo", "--stage", stage).output


def test_a_lab_without_stages_has_no_checkpoint(monkeypatch: pytest.MonkeyPatch) -> None:
    Path("plain").mkdir()
    monkeypatch.chdir("plain")
    echo.course(Path.cwd())
    result = labkit("grade", "../in", "--stage", "1")
    assert result.exit_code == 2 and "echo has no stages" in result.output


@pytest.mark.usefixtures("sandbox")
def test_gradescope_grades_a_checkpoint(tmp_path: Path) -> None:
    said = labkit("export", "gradescope", "echo", "--stage", "2").output
    assert "with 5.33 autograder points" in said
    with zipfile.ZipFile("echo-stage-2-gradescope.zip") as archive:
        archive.extractall("root/source")
    Path("in").rename("root/submission")
    autograder.main([str(tmp_path / "root")], standalone_mode=False)
    results = json.loads(Path("root/results/results.json").read_text())
    assert results["score"] == 5.33 and len(results["tests"]) == 3
    assert "checkpoint" in results["output"]


@pytest.mark.usefixtures("sandbox")
@pytest.mark.parametrize("names", [("b", "a"), in_audit(("a", "b"))])
def test_the_runs_of_submit_break_a_tie(names: tuple[str, str]) -> None:
    (seed,) = seeds_from(PUBLIC_SECRET, "any", range(1))
    submit(f"bo_2_12_{names[0]}", wrong_if=f"n == {seed + 10}")
    submit(f"bo_2_12_{names[1]}", wrong_if="n < 0")
    grade()
    assert table("submission")[1] == f"bo_2_12_{names[1]}.ipynb"
    assert "tie" not in table("review")[1]
