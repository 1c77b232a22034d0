"""Feedback as a notebook or as comments says why points were lost, and keeps text as text."""

import ast
from pathlib import Path

import pytest

from labkit.catalog import current_course
from labkit.course.notebook.unit_work import TaskWork, UnitWork
from labkit.course.program import source_file
from labkit.course.program.assembly import lab_of
from labkit.grade.grades import FeedbackDetails, Grade, GradingResult, Job, PartGrade
from labkit.grade.judging.grader import grade
from labkit.grade.results.attachments import attachment
from labkit.grade.results.figures import Figures
from labkit.grade.sandboxing.sandbox import probe
from labkit.grade.submissions.candidates import NOT_A_PROGRAM
from labkit.grade.submissions.collect import collect
from labkit.grade.submissions.returned import FEEDBACK_ERROR, is_feedback
from tests.grade import echo
from tests.grade.results.test_overview import unit_class
from tests.harness.lab import Lab

__all__ = ["unit_class"]

pytestmark = pytest.mark.usefixtures("echo_course")

MARKUP = (
    r"*stars* _lines_ [link](x) ![image](x) <b>tag</b> &amp; $x^2$ $$y$$ \(z\) "
    r"\begin{align}a\end{align} @@0@@ ~T ~~struck~~ ``` www.example.org"
)
LINES = "x\n\nimport os\rimport os\x0c\0\u2028\n# coding: none\nlabkit lab: other\n\n# heading"


def attached(name: str, result: GradingResult, folder: Path, lab: str = "echo") -> bytes:
    (mark,) = echo.report(folder, lab, {"ann": result}, name=name)
    return attachment(name, folder / mark.page, mark, current_course(), Figures())


def failure() -> GradingResult:
    return grade(Job("echo", echo.notebook(echo.wrong("True")), "secret"), probe())


@pytest.mark.usefixtures("sandbox")
def test_jupyterlab_shows_the_reason_the_figure_and_the_replay(lab: Lab, tmp_path: Path) -> None:
    result = failure()
    result.verdict.notes = [MARKUP, LINES]
    result.evidence.traceback = f"{MARKUP}\n\n{MARKUP}"
    file = tmp_path / "echo.ipynb"
    file.write_bytes(attached(file.name, result, tmp_path))

    page = lab.open(file, height=2000, kernel=False)
    cells = page.locator(".jp-RenderedMarkdown")
    figure = cells.locator("img")
    figure.wait_for()
    page.wait_for_function("image => image.naturalWidth > 0", arg=figure.element_handle())
    text = "\n".join(cells.all_inner_texts())
    assert "echo: 0 of 4 points" in text and "The answer differs." in text
    assert f'check("echo", part="small", seed={result.verdict.parts[0].seed}, ' in text
    assert text.count(MARKUP) == 3
    assert cells.locator("b, del, mjx-container, p a, h1:has-text('heading')").count() == 0
    assert not lab.cells(page)


@pytest.mark.usefixtures("sandbox")
def test_comments_have_the_reason_the_steps_and_the_replay(tmp_path: Path) -> None:
    result = failure()
    result.verdict.is_file = True
    text = attached("echo.py", result, tmp_path).decode()
    assert "✗ Small numbers (0 of 3)" in text and "The answer differs." in text
    assert "Answer(n=-9)" in text
    assert "labkit check echo my-code/echo.py --part small --seed " in text


@pytest.mark.parametrize("text", [MARKUP, LINES, "coding: none", "labkit lab: other"])
def test_no_text_escapes_from_a_comment(text: str, tmp_path: Path) -> None:
    part = PartGrade("small", text, points=0, max=3, passed=False, message=text)
    verdict = Grade(status="wrong", score=0, max=4, ran=True, parts=[part], notes=[text])
    result = GradingResult(verdict, FeedbackDetails(slip=text, traceback=text, code=[(text, text)]))
    content = attached("echo.py", result, tmp_path)
    assert not ast.parse(content).body
    notebook = source_file.as_notebook(content, "echo.py")
    assert is_feedback(notebook) and not lab_of(notebook)
    assert not is_feedback(source_file.as_notebook(content + b"class Echo: pass", "echo.py"))


@pytest.mark.parametrize("name", ["echo.ipynb", "echo.py", "echo.txt"])
def test_feedback_has_the_graded_code_and_is_still_no_answer(name: str, tmp_path: Path) -> None:
    code = '# labkit lab: echo\nclass Echo(Node):\n\n\tlimit = 7\ncheck("echo")'
    verdict = Grade(status="ok", score=4, max=4, ran=True)
    result = GradingResult(verdict, FeedbackDetails(code=[("cell 3", code)]))
    content = attached(name, result, tmp_path / "grades")
    assert b"2  class Echo(Node):" in content and b"4          limit = 7" in content

    (tmp_path / name).write_bytes(content)
    collection = collect([tmp_path / name], current_course(), lab="echo", authors=["ann"])
    assert collection.submissions["ann"].error in (FEEDBACK_ERROR, NOT_A_PROGRAM)


@pytest.mark.parametrize("name", ["intro.ipynb", "intro.py"])
def test_feedback_on_units_says_which_task_fails(
    name: str, unit_class: object, tmp_path: Path
) -> None:
    tasks = [
        TaskWork(title="first", state="passed"),
        TaskWork(title="second", state="failed", message="it gives up"),
    ]
    work = UnitWork(unit="intro", tasks=tasks, votes=[], challenges={})
    result = GradingResult(Grade(status="wrong", score=0.5, max=1, ran=True, units=[work]))
    text = attached(name, result, tmp_path / "grades", "unit-intro").decode()
    assert "1 of 2 done: 0.5 of 1 point" in text and "✗ Task: Be patient – It gives up." in text
