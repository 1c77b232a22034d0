"""The feedback page escapes all text, needs no network, and plays its replays."""

from html import unescape
from pathlib import Path

import pytest
from playwright.sync_api import Page

from labkit.grade.grades import MISSING, STATUS_OF, FeedbackDetails, Grade, Job
from labkit.grade.judging.grader import grade
from labkit.grade.results.feedback import EXPLANATIONS
from labkit.grade.results.marks import Mark
from labkit.grade.results.pages import feedback_page
from labkit.grade.sandboxing.sandbox import probe
from labkit.view.assets import packed_player, script_element
from tests.grade import echo

pytestmark = pytest.mark.usefixtures("echo_course")

HOSTILE = (
    "</script></pre><script>document.title='owned'</script><img src=x "
    "onerror=\"document.title='owned'\">"
)


MARKUP = f"""
HOSTILE = {HOSTILE!r}
{echo.wrong("True")}
    def start(self):
        self.note(HOSTILE)
        self.evil = HOSTILE
        setattr(self, HOSTILE, 1)
        print(HOSTILE)
"""


@pytest.mark.usefixtures("sandbox")
def test_the_pages_escape_everything_and_a_replay_plays(page: Page, tmp_path: Path) -> None:
    result = grade(Job("echo", echo.notebook(MARKUP), "secret"), probe())
    result.verdict.notes = [HOSTILE]
    result.verdict.ambiguous = True
    (mark,) = echo.report(tmp_path, "echo", {HOSTILE: result}, name=HOSTILE)
    page.goto((tmp_path / "review.html").as_uri())
    assert HOSTILE in page.locator("main").inner_text()
    assert page.locator("main img, main script").count() == 0

    page.goto((tmp_path / mark.page).as_uri())
    page.get_by_role("button", name="Debugger").first.click()
    page.frame_locator("iframe").first.get_by_text("Why now?").first.wait_for(timeout=15_000)
    assert all(inside.title() != "owned" for inside in page.frames)
    assert page.locator("main img[onerror], main img[src=x]").count() == 0
    scripts = page.locator("main script").evaluate_all("all => all.map(one => one.outerHTML)")
    assert set(scripts) == {script_element("host.js"), script_element("verdict.js")}
    assert HOSTILE in page.locator("main").inner_text()


@pytest.mark.parametrize("status", [status for status in STATUS_OF if status != MISSING])
def test_every_status_is_explained_on_a_page_that_needs_no_network(status: str) -> None:
    mark = Mark("ann", "", "echo", Grade(status=status, message="it went so"))
    html = unescape(feedback_page(mark, FeedbackDetails()))
    assert EXPLANATIONS[status][0] in html
    assert "It went so." in html
    assert "default-src 'none'" in html and "http://" not in html and "https://" not in html


@pytest.mark.usefixtures("sandbox")
def test_a_failure_has_a_replay_a_seed_and_the_code_that_was_graded() -> None:
    made, html = echo.graded(echo.wrong("True") + "Cluster(Echo, size=1).run(1)  # a trial")
    assert html.count("<iframe") == 1 and made.parts[0].seed in range(2)
    assert f'part="small", seed={made.parts[0].seed}, version="{made.version}")' in unescape(html)
    assert "-9 if True" in html and "a trial" not in html
    assert "When a check fails" in html


@pytest.mark.usefixtures("sandbox")
def test_a_page_has_one_player_and_a_kept_figure_equals_a_new_one(tmp_path: Path) -> None:
    results = {
        student: grade(Job("echo", echo.notebook(echo.wrong("True", answer)), "secret"), probe())
        for student, answer in (("ann", -8), ("bob", -9))
    }
    examples = results["ann"].evidence.counterexamples
    examples["adversary"] = results["bob"].evidence.counterexamples["small"]

    def pages(folder: str, results: dict) -> list[str]:
        marks = echo.report(tmp_path / folder, "echo", results)
        return [(tmp_path / folder / mark.page).read_text("utf-8") for mark in marks]

    (first_page,) = pages("again", {"ann": results["ann"]})
    assert first_page.count("<iframe") == 2 and first_page.count(packed_player()) == 1
    kept = {file: file.stat().st_mtime_ns for file in tmp_path.glob("again/results/figures/*")}
    assert pages("again", results) == pages("fresh", results)
    assert kept == {
        file: file.stat().st_mtime_ns for file in tmp_path.glob("again/results/figures/*")
    }
    assert len(kept) == 2


@pytest.mark.usefixtures("sandbox")
def test_the_error_of_a_cell_shows_the_students_lines_only() -> None:
    made, html = echo.graded("x = 1\nclass Echo(Nod):\n    pass")
    assert (made.status, made.score) == ("does not load", None) and "NameError" in made.message
    assert "line 2" in html and "child.py" not in html
