"""The review and a student's feedback can be read on a phone, without scrolling sideways."""

from pathlib import Path

import pytest
from playwright.sync_api import Page

from labkit.grade.grades import FeedbackDetails, Grade, GradingResult, PartGrade
from labkit.tracing.diagram import Average
from tests.grade import echo
from tests.grade.results.test_hostile_diagrams import stored

pytestmark = pytest.mark.usefixtures("echo_course", "slow")

LONG_NAME = "wolfeschlegelsteinhausenbergerdorff_" * 3
OVERFLOWING = """() => [...document.querySelectorAll("html, main, main *")]
  .filter(element => element.clientWidth && element.scrollWidth > element.clientWidth + 1)
  .map(element => element.tagName)"""


def test_nothing_is_cut_off_and_the_diagram_keeps_its_size(page: Page, tmp_path: Path) -> None:
    part = PartGrade(name="small", title="A part", points=0, max=4, passed=False, message="")
    cost = PartGrade(name="cost", title="Cost", points=0, max=1, passed=False, message="")
    verdict = Grade(status="wrong", score=0, max=4, ran=True, parts=[part, cost], ambiguous=True)
    evidence = FeedbackDetails(
        counterexamples={"small": stored(has_exception=False)},
        averages={"cost": Average(values=(9.0, None), target=4, unit="messages")},
        code=[("cell 1", LONG_NAME)],
    )
    results = {f"{LONG_NAME}@example.org": GradingResult(verdict, evidence)}
    (mark,) = echo.report(tmp_path, "echo", results, name=LONG_NAME)

    page.set_viewport_size({"width": 390, "height": 800})
    for file in ("review.html", mark.page):
        page.goto((tmp_path / file).as_uri())
        assert page.evaluate(OVERFLOWING) == []
    diagrams = page.locator("figure img:visible")
    scales = diagrams.evaluate_all("all => all.map(image => image.width / image.naturalWidth)")
    assert len(scales) == 2 and min(scales) > 0.9
    assert page.locator(".narrow-diagram .violation").first.is_visible()

    page.set_viewport_size({"width": 1366, "height": 650})
    assert diagrams.evaluate_all("all => all.map(image => image.width > 500)") == [True, True]
