"""JupyterLab as a learner meets it: it opens the first unit, and runs every cell under Run All."""

import shutil

from playwright.sync_api import Page, expect

from tests.harness.lab import Lab
from tests.harness.suites import COURSE


def test_a_click_on_the_start_page_chooses_a_plan_that_is_remembered(lab: Lab) -> None:
    root = lab.root / "planned"
    (root / "notebooks").mkdir(parents=True)
    for file in (COURSE.file, COURSE.units[0].notebook):
        shutil.copy(file, root / file.relative_to(COURSE.root))
    setup = "from labkit.catalog import use_course\nuse_course('planned');"
    page = lab.open(lab.write("start.ipynb", setup, "from labkit.course import *\noverview()"))
    course_map = page.locator(".labkit-questions .labkit-overview")
    lab.run_all(page)
    page.get_by_role("button", name="Build a store").click()
    expect(course_map).to_contain_text("Your plan, “Build a store”")

    lab.run_all(page)
    lab.wait_idle(page)
    expect(course_map).to_contain_text("Your plan, “Build a store”")
    page.get_by_role("button", name="The whole course").click()
    expect(course_map).not_to_contain_text("Your plan, “Build a store”")

    course_map.get_by_role("link", name="Unit 1: Introduction to distributed systems").click()
    expect(page.get_by_role("tab", name="01-welcome.ipynb")).to_be_visible()


def test_run_all_goes_on_after_a_cell_that_drives_a_coroutine(lab: Lab) -> None:
    """The original nest_asyncio lost the cells queued behind such a cell."""
    patch = "import asyncio, nest_asyncio2\nnest_asyncio2.apply()\nawait asyncio.sleep(0)"
    drive = f"{patch}\nasyncio.run(asyncio.sleep(0.3))"
    page = lab.open(lab.write("nested.ipynb", drive, *(f"{number} + 1" for number in range(5))))
    lab.run_all(page)
    lab.wait_idle(page)
    assert [cell["count"] for cell in lab.cells(page)] == [1, 2, 3, 4, 5, 6]
    assert_reaches_this_machine_only(lab, page)


def assert_reaches_this_machine_only(lab: Lab, page: Page) -> None:
    reached = page.evaluate("() => fetch('https://example.org/').then(() => true, () => false)")
    outside = lab.guard.outside.copy()
    lab.guard.outside.clear()
    lab.guard.allow("ERR_NAME_NOT_RESOLVED")
    assert (reached, outside) == (False, ["https://example.org/"])
